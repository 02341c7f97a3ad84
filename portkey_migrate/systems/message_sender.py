"""Sends messages, and creates silences in Alertmanager. `messenger.py` starts it as a process of its own.

It reads one job a line, as JSON, and writes the result of each. Each destination has a thread: its messages arrive in order, and one that does not
answer delays no other.
"""

import base64
import json
import os
import queue
import sys
import threading
import time
import urllib.request
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import Any
from urllib.parse import unquote, urlsplit, urlunsplit

from portkey_migrate.core.errors import MigrateError
from portkey_migrate.systems.local.real import RealRun
from portkey_migrate.systems.settings import resolve_secret

#: Seconds for one request, and for everything that is left when the command has ended.
TIMEOUT = 10.0
#: The destination of silences. No channel can have this name.
ALERTMANAGER = "@alertmanager"
_REFERENCES = ("env:", "file:", "cmd:")


class SendFailed(Exception):
    """The text names no address, because that is a secret."""


class _Destination(threading.Thread):
    def __init__(self, name: str, address: str, where: str) -> None:
        super().__init__(daemon=True)
        self.jobs: queue.Queue[Mapping[str, Any] | None] = queue.Queue()
        self._name, self._reference, self._where = name, address, where
        self._address = ""
        self._silences: dict[str, str] = {}  # app → the id of its silence

    def run(self) -> None:
        while (job := self.jobs.get()) is not None:
            try:
                self._send(job)
                error = ""
            except (SendFailed, MigrateError) as failure:
                error = str(failure)
            except Exception as failure:  # noqa: BLE001 - its text could contain the address
                error = type(failure).__name__
            os.write(sys.stdout.fileno(), json.dumps({"n": job["n"], "error": error}).encode() + b"\n")  # one call, so that threads do not mix lines

    def _send(self, job: Mapping[str, Any]) -> None:
        if not self._address:
            is_reference = self._reference.startswith(_REFERENCES)
            self._address = resolve_secret(self._reference, RealRun(), self._where) if is_reference else self._reference
        if self._name == ALERTMANAGER:
            self._silences[job["app"]] = _silence(self._address, job, self._silences.get(job["app"], ""))
        else:
            _notify(self._address, job["title"], job["text"])


def _notify(address: str, title: str, text: str) -> None:
    try:
        import apprise  # noqa: PLC0415 - a missing extra has to fail here
    except ModuleNotFoundError:
        raise SendFailed("portkey-migrate[notify] is not installed") from None
    # Without a picture, which the recipients would load from another server.
    asset = apprise.AppriseAsset(app_id="migrate", app_desc="migrate", image_url_mask="", image_url_logo="")
    channel = apprise.Apprise(asset=asset)
    if not channel.add(address):
        raise SendFailed("apprise does not know this kind of URL")
    if not channel.notify(body=text, title=title, body_format=apprise.NotifyFormat.TEXT):
        raise SendFailed("the service refused the message or did not answer")


def _silence(address: str, job: Mapping[str, Any], known: str) -> str:
    """Creates the silence of an app, or extends it. Returns its id. Alertmanager ends it by itself."""
    now = datetime.now(UTC)
    body = {
        "matchers": job["matchers"],
        "startsAt": now.isoformat(),
        "endsAt": (now + timedelta(seconds=job["seconds"])).isoformat(),
        "createdBy": "migrate",
        "comment": f"{job['app']} is being moved",
        **({"id": known} if known else {}),
    }
    url = urlsplit(address)
    if url.scheme not in ("http", "https"):
        raise SendFailed("the URL should begin with http:// or https://")
    login, _, host = url.netloc.rpartition("@")
    headers = {"Content-Type": "application/json"}
    if login:
        headers["Authorization"] = f"Basic {base64.b64encode(unquote(login).encode()).decode()}"
    place = urlunsplit((url.scheme, host, f"{url.path.rstrip('/')}/api/v2/silences", "", ""))
    request = urllib.request.Request(place, json.dumps(body).encode(), headers)  # noqa: S310 - the scheme was checked
    try:
        with urllib.request.urlopen(request, timeout=TIMEOUT) as reply:  # noqa: S310 - as above
            return str(json.load(reply)["silenceID"])
    except OSError as error:  # also an HTTP error
        status = getattr(error, "code", None)
        raise SendFailed(f"Alertmanager answered {status}" if status else "Alertmanager did not answer") from None


def main() -> None:
    """Ends when stdin is closed, after at most `TIMEOUT` seconds."""
    addresses = json.loads(sys.stdin.readline())
    destinations: dict[str, _Destination] = {}
    delayed: dict[int, threading.Timer] = {}
    for line in sys.stdin:
        job = json.loads(line)
        if "cancel" in job:
            delayed.pop(job["cancel"]).cancel()
            continue
        name = job["to"]
        if name not in destinations:
            destinations[name] = _Destination(name, *addresses[name])
            destinations[name].start()
        if job["after"]:
            timer = delayed[job["n"]] = threading.Timer(job["after"], destinations[name].jobs.put, [job])
            timer.daemon = True
            timer.start()
        else:
            destinations[name].jobs.put(job)
    for timer in delayed.values():
        timer.cancel()
    ends = time.monotonic() + TIMEOUT
    for destination in destinations.values():
        destination.jobs.put(None)
    for destination in destinations.values():
        destination.join(max(0.0, ends - time.monotonic()))
    os._exit(0)  # does not wait for a destination that hangs


if __name__ == "__main__":
    main()
