"""Users: they ask each address of an app by its name, five times a second, and remember every answer."""

import base64
import json
import socket
import ssl
import threading
import time
import uuid
from collections import Counter
from contextlib import closing
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPException
from urllib.parse import urlsplit

from tests.e2e.site.waiting import Repeated

PATIENCE = 30  # seconds; a busy computer must not look like an app that is down
PORTS = {"http": 80, "https": 443}
ANY_CERTIFICATE = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # Traefik makes its default certificate itself
ANY_CERTIFICATE.check_hostname, ANY_CERTIFICATE.verify_mode = False, ssl.CERT_NONE


@dataclass(frozen=True)
class Answer:
    sent: float
    ended: float
    status: int  # 0: no answer
    content: dict
    client_port: int = 0

    @property
    def node(self):
        return self.content.get("node")


def ask(method, url, *, at=None, headers=None, body=None, patience=PATIENCE):
    """One request on a connection of its own, for which the name is looked up again. `at`: the address to connect to instead."""
    sent, parts = time.time(), urlsplit(url)
    login, _, host = parts.netloc.rpartition("@")
    headers = {**({"Authorization": f"Basic {base64.b64encode(login.encode()).decode()}"} if login else {}), **(headers or {})}
    client_port = 0
    try:
        with closing(HTTPConnection(host)) as connection:
            connection.sock = socket.socket()
            connection.sock.settimeout(patience)
            try:
                connection.sock.connect((at or parts.hostname, parts.port or PORTS[parts.scheme]))
            finally:
                client_port = connection.sock.getsockname()[1]
            if parts.scheme == "https":
                connection.sock = ANY_CERTIFICATE.wrap_socket(connection.sock, server_hostname=parts.hostname)
            connection.request(method, parts._replace(scheme="", netloc="").geturl() or "/", body, headers)
            response = connection.getresponse()
            status, text = response.status, response.read().decode(errors="replace")
        content = json.loads(text) if text.startswith("{") else {"text": text.strip()}
        if "Location" in response.headers:
            content["location"] = response.headers["Location"]
    except (OSError, HTTPException) as error:
        status, content = 0, {"error": type(error).__name__}
    return Answer(sent, time.time(), status, content, client_port)


class User:
    """Sends a POST to an address again and again, and does not wait for one answer before the next request."""

    def __init__(self, url, at=None, rate=5):
        """`at`: the address to connect to, whatever the name leads to. `rate`: requests a second."""
        self.url, self.at = url, at
        self.answers = []
        self._requests = []
        self._sender = Repeated(self._send, 1 / rate)

    def _send(self):
        headers = {"Request-Id": uuid.uuid4().hex}
        request = threading.Thread(target=lambda: self.answers.append(ask("POST", self.url, at=self.at, headers=headers)), daemon=True)
        request.start()
        self._requests = [*(earlier for earlier in self._requests if earlier.is_alive()), request]

    def saved_ids(self):
        """The writes that the app has acknowledged."""
        return {answer.content["id"] for answer in list(self.answers) if answer.status == 200 and "id" in answer.content}

    def faulty_writes(self):
        """A sentence if the app has lost acknowledged writes, and one if it has got a request twice."""
        saved = self.saved_ids()
        stored = ask("GET", f"{self.url.rstrip('/')}/ids", at=self.at).content.get("ids", ()) if saved else ()
        if lost := saved - set(stored):
            yield f"lost writes: {self.url} lacks {len(lost)} of {len(saved)} acknowledged writes"
        arrivals = Counter(key.partition(".")[0] for key in stored)
        if doubled := [request for request, count in arrivals.items() if request and count > 1]:
            yield f"doubled writes: {self.url} has saved {len(doubled)} of its requests more than once"

    def wait_for_answers(self):
        """Returns when each request that was sent so far has ended."""
        for request in self._requests:
            request.join()

    def stop(self):
        self._sender.stop()
        self.wait_for_answers()
