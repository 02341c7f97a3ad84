"""A small stand-in for the servers of ntfy and Alertmanager. `tests/servers/services` uses the real ones."""

import compileall
import json
import threading
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import pytest


class MessageServer:
    """Accepts every message and every silence, in the order in which they arrive."""

    def __init__(self) -> None:
        self.messages: list[dict[str, Any]] = []
        self.silences: list[dict[str, Any]] = []
        self.logins: list[str] = []
        self.status = 200
        self.answers = threading.Event()  # cleared: requests get no answer
        self.answers.set()
        received = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                received.logins.append(self.headers.get("Authorization", ""))
                silence = self.path.endswith("/api/v2/silences")
                (received.silences if silence else received.messages).append(body)
                received.answers.wait()
                reply = json.dumps({"silenceID": body.get("id") or "silence-1"} if silence else {"id": "1"}).encode()
                self.send_response(received.status)
                self.send_header("Content-Length", str(len(reply)))
                self.end_headers()
                with suppress(BrokenPipeError):  # the client has given up
                    self.wfile.write(reply)

            def log_message(self, format: str, *args: Any) -> None:  # noqa: A002 - the name in the base class
                pass

        self._server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self._thread = threading.Thread(target=self._server.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True)
        self._thread.start()

    @property
    def address(self) -> str:
        return f"127.0.0.1:{self._server.server_port}"

    @property
    def titles(self) -> list[str]:
        return [message["title"] for message in self.messages]

    def stop(self) -> None:
        self.answers.set()
        self._server.shutdown()
        self._server.server_close()
        self._thread.join()


@cache
def _compile_apprise() -> None:
    """In a new .venv, the first sender would spend its time limit on compiling the plugins."""
    compileall.compile_dir(Path(find_spec("apprise").origin).parent, quiet=1)


@pytest.fixture
def server() -> Iterator[MessageServer]:
    _compile_apprise()
    running = MessageServer()
    yield running
    running.stop()
