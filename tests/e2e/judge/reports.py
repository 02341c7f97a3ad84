"""Compares what `migrate status` and `migrate guard` say about each app with what its users see."""

import json
import re
import subprocess
from urllib.parse import urlsplit

from tests.e2e.judge.users import PATIENCE, ask

NOBODY, UNKNOWN = "none", "unknown"
GLANCE = 5  # seconds after which an answer counts as unknown
#: The states between the stop of an app and its switchover.
BETWEEN_CLUSTERS = ("quiesced", "transferred", "started")


def _is_moving(app):
    """In a move or a rollback, a downtime is announced before it begins, and users can reach either cluster. A commit is no such move."""
    return app["state"] in BETWEEN_CLUSTERS or bool(re.search(r"-> (?!committed)\w+( \(rollback\))?, step \d", app["note"]))


def _disagreements(name, app, sides, guard):
    """`sides`: who has answered at the app's addresses. `guard`: its exit status and its output, or None if it has not run."""
    status, said = guard or (None, "")
    if sides == {NOBODY} and app["serves"] == "target" and status == 0:
        yield f"wrong guard: it finds nothing, but {name} does not answer"
    if sides <= {"source", "target"}:
        if app["serves"] not in sides:
            yield f"wrong status: it says that {app['serves']} serves {name}, but users reach {' and '.join(sorted(sides))}"
        if alarm := re.search(rf"(?m)^{re.escape(name)} (is down|does not work).*", said):
            yield f"wrong guard: it says {alarm[0]!r}, but users are served"


class Reports:
    def __init__(self, case):
        self._case = case
        self._guarded = None  # what `status` said and users saw at the last run of `guard`
        self.faults = []

    def apps(self):
        """The apps of `migrate status` by name. There are none while another command runs, or without a journal that can be read."""
        report = json.loads(self._run("status", "-o", "json").stdout)
        return {} if report.get("holder") else {app["subject"].removeprefix("app/"): app for app in report.get("apps", ())}

    def compare(self, command, apps):
        """Users look before and after `guard`, and a disagreement counts only if they still see the same some requests later."""
        apps = {name: app for name, app in apps.items() if name in self._case.judge.apps and not _is_moving(app)}
        seen = {name: self._sides(name) for name in apps}
        situation = {name: (app["state"], app["status"], app["serves"], seen[name]) for name, app in apps.items()}
        has_work = any(app["serves"] != "source" for app in apps.values()) and self._case.target.runs
        guard = self._guard() if has_work and situation != self._guarded else None
        self._guarded = situation
        for name, app in apps.items():
            patience = GLANCE
            if seen[name] == {UNKNOWN} and guard and guard[0] == 0:  # behind a relay, a dead app looks slow until the wait is over
                patience = self._case.connection_wait + PATIENCE
                seen[name] = self._sides(name, patience)
            if (faults := list(_disagreements(name, app, seen[name], guard))) and self._sides(name, patience) == seen[name]:
                self._case.judge.wait_for_requests()
                self.faults += [f"{fault}, after `migrate {command}`" for fault in faults if self._sides(name, patience) == seen[name]]

    def _sides(self, app, patience=GLANCE):
        """An address belongs to an app if it fails with it, or has its name. A slow answer shows nothing, because the computer can be busy."""
        case = self._case
        clusters = {"source": case.source, "target": case.target}
        side_of = {node.machine.name: side for side, cluster in clusters.items() if cluster for node in cluster.nodes if node.runs}
        urls = (url for url, owner in case.judge.addresses.items() if app in (owner, urlsplit(url).hostname.partition(".")[0]))
        answers = (ask("GET", url, patience=patience) for url in urls)
        return {
            side_of.get(answer.node, UNKNOWN) if answer.status == 200 or answer.content.get("error") == "TimeoutError" else NOBODY
            for answer in answers
        }

    def _guard(self):
        """`guard` tells each finding once. So it runs without its record, and the test's own runs get theirs back."""
        record = self._case.folder / "state" / "guard.json"
        kept = record.rename(self._case.folder.parent / record.name) if record.exists() else None
        result = self._run("guard")
        record.unlink(missing_ok=True)
        if kept:
            kept.rename(record)
        return result.returncode, result.stdout

    def _run(self, *arguments):
        place = {"cwd": self._case.folder, "env": self._case.environment}
        return subprocess.run(["migrate", *arguments], **place, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
