"""A client for an API server. It uses only the standard library, so that the lab and a real server get the same requests."""

import base64
import http.client
import json
import socket
import ssl
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlencode, urlsplit

import yaml

HANG = 120.0  # seconds after which a silent server counts as dead; no reply is expected to be slow
MERGE, JSON_PATCH, _JSON = "application/merge-patch+json", "application/json-patch+json", "application/json"


class Response(NamedTuple):
    status: int
    body: Any  # parsed JSON, or text
    headers: dict[str, str]  # with lower-case names

    @property
    def reason(self) -> str:
        return str(self.body.get("reason", ""))

    @property
    def message(self) -> str:
        return str(self.body.get("message", ""))

    @property
    def version(self) -> str:
        return str(self.body["metadata"]["resourceVersion"])


class Api:
    """A cluster from a kubeconfig: that of the given context, or of the current one."""

    def __init__(self, kubeconfig: Path, *, token: str | None = None, context: str = "") -> None:
        config = yaml.safe_load(kubeconfig.read_text())
        context_entry = next(entry["context"] for entry in config["contexts"] if entry["name"] == (context or config["current-context"]))
        cluster = next(entry["cluster"] for entry in config["clusters"] if entry["name"] == context_entry["cluster"])
        user = next(entry["user"] for entry in config["users"] if entry["name"] == context_entry["user"])
        server = urlsplit(cluster["server"])
        self.host, self.port = server.hostname or "", server.port or 443
        self.kubeconfig = kubeconfig
        self.token = user.get("token", "") if token is None else token
        self.tls = ssl.create_default_context(cafile=cluster.get("certificate-authority"), cadata=_text(cluster, "certificate-authority-data"))
        if cluster.get("insecure-skip-tls-verify"):
            self.tls.check_hostname, self.tls.verify_mode = False, ssl.CERT_NONE
        if token is None and "client-certificate-data" in user:
            with tempfile.TemporaryDirectory() as folder:  # ssl reads certificates only from files
                pair = [Path(folder, name) for name in ("cert", "key")]
                for path, name in zip(pair, ("client-certificate-data", "client-key-data"), strict=True):
                    path.write_text(_text(user, name) or "")
                self.tls.load_cert_chain(str(pair[0]), str(pair[1]))
        elif token is None and "client-certificate" in user:
            self.tls.load_cert_chain(user["client-certificate"], user["client-key"])
        self._kept: http.client.HTTPSConnection | None = None

    @contextmanager
    def as_user(self, token: str) -> Iterator[Api]:
        """The same server with another bearer token. An empty string means no token."""
        client = Api(self.kubeconfig, token=token)
        try:
            yield client
        finally:
            client.close()

    def __call__(
        self, method: str, path: str, body: Any = None, *, content: str = _JSON, accept: str = _JSON, raw: bytes | None = None, **query: Any
    ) -> Response:
        if self._kept is None:
            self._kept = self._connection()
        payload = raw if raw is not None else json.dumps(body).encode() if body is not None else None
        try:
            self._kept.request(method, _target(path, query), payload, self._headers(content, accept))
            response = self._kept.getresponse()
        except http.client.HTTPException, ConnectionError, ssl.SSLEOFError:
            self.close()  # the server may have closed the connection meanwhile
            self._kept = self._connection()
            self._kept.request(method, _target(path, query), payload, self._headers(content, accept))
            response = self._kept.getresponse()
        text = response.read()
        headers = {key.lower(): value for key, value in response.getheaders()}
        if response.will_close:
            self.close()
        return Response(response.status, json.loads(text) if "json" in headers.get("content-type", "") else text.decode(), headers)

    def get(self, path: str, **query: Any) -> Response:
        return self("GET", path, **query)

    def post(self, path: str, body: Any, **query: Any) -> Response:
        return self("POST", path, body, **query)

    def put(self, path: str, body: Any, **query: Any) -> Response:
        return self("PUT", path, body, **query)

    def merge(self, path: str, body: Any, **query: Any) -> Response:
        return self("PATCH", path, body, content=MERGE, **query)

    def delete(self, path: str, body: Any = None, **query: Any) -> Response:
        return self("DELETE", path, body, **query)

    @contextmanager
    def watch(self, path: str, **query: Any) -> Iterator[Watch]:
        """Open a watch on a separate connection."""
        raw = socket.create_connection((self.host, self.port), timeout=HANG)
        with self.tls.wrap_socket(raw, server_hostname=self.host) as sock:
            lines = [f"GET {_target(path, {'watch': 'true', **query})} HTTP/1.1", f"Host: {self.host}:{self.port}"]
            lines += [f"{name}: {value}" for name, value in self._headers(_JSON, _JSON).items()]
            sock.sendall("\r\n".join((*lines, "", "")).encode())
            yield Watch(sock)

    def close(self) -> None:
        if self._kept is not None:
            self._kept.close()
            self._kept = None

    def _connection(self) -> http.client.HTTPSConnection:
        return http.client.HTTPSConnection(self.host, self.port, timeout=HANG, context=self.tls)

    def _headers(self, content: str, accept: str) -> dict[str, str]:
        authorization = {"Authorization": f"Bearer {self.token}"} if self.token else {}
        return {"Accept": accept, "Content-Type": content, **authorization}


class Watch:
    """The events of an open watch. It reads the socket itself, because `events` must not wait for the next event."""

    def __init__(self, sock: ssl.SSLSocket) -> None:
        self.sock = sock
        self.unread = b""
        self.text = b""
        self.status = 0
        self.seen: list[dict[str, Any]] = []
        self.ended = False

    def events(self) -> list[dict[str, Any]]:
        """Return all events until now. After the response header, this waits at most 0.25 s."""
        self.sock.settimeout(0.25 if self.status else HANG)
        try:
            while not self.ended and (data := self.sock.recv(65536)):
                self.unread += data
                self._read()
                self.sock.settimeout(0.03)
            self.ended = True
        except TimeoutError:
            pass
        return self.seen

    def _read(self) -> None:
        if not self.status:
            header, end, rest = self.unread.partition(b"\r\n\r\n")
            if not end:
                return
            self.status, self.unread = int(header.split()[1]), rest
        while True:
            size, end, rest = self.unread.partition(b"\r\n")
            if not end or len(rest) < int(size, 16) + 2:
                break
            length = int(size, 16)
            self.text, self.unread = self.text + rest[:length], rest[length + 2 :]
            if not length:
                self.ended = True
                break
        *lines, self.text = self.text.split(b"\n")
        self.seen += [json.loads(line) for line in lines if line.strip()]

    @property
    def types(self) -> list[str]:
        """The types of all events except bookmarks."""
        return [event["type"] for event in self.events() if event["type"] != "BOOKMARK"]


def _target(path: str, query: dict[str, Any]) -> str:
    return f"{path}?{urlencode(query)}" if query else path


def _text(holder: dict[str, Any], name: str) -> str | None:
    return base64.b64decode(holder[name]).decode() if name in holder else None
