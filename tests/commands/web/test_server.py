"""`migrate serve` shows the page only to those who may see it, and never delays the command that moves apps."""

import contextlib
import http.client
import json
import os
import signal
import socket
import ssl
import struct
import subprocess
import sys
from collections.abc import Callable, Generator, Iterator
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.commands.cli.main import main
from portkey_migrate.commands.web import qr_code, server
from portkey_migrate.commands.web.server import Address
from portkey_migrate.systems.local import installation
from tests.support.migration_journals import REPOSITORY, Migration

SECRET = "portkey"  # the name of the plan, which is on every page
CLIENTS = 50


class Served:
    """A running `migrate serve`."""

    def __init__(self, process: subprocess.Popen[str], log: Path) -> None:
        assert process.stdout is not None
        self.process, self.log = process, log
        self.link = process.stdout.readline().strip()
        _, _, self.host, *path = self.link.split("/")
        self.port = int(self.host.rpartition(":")[2])
        self.token = path[0]

    def send(self, request: str) -> str:
        """The reply to a request that is sent as it is."""
        with self.connect() as client:
            client.sendall(request.encode("latin-1"))
            reply = b""
            with contextlib.suppress(ConnectionError):
                while len(reply) < 1_000_000 and (part := client.recv(65536)):
                    reply += part
        return reply.decode("latin-1")

    def get(self, path: str, *, host: str = "", method: str = "GET", more: str = "") -> str:
        return self.send(f"{method} {path} HTTP/1.1\r\nHost: {host or self.host}\r\nConnection: close\r\n{more}\r\n")

    def connect(self) -> socket.socket:
        return socket.create_connection(("127.0.0.1", self.port), timeout=60)

    def updates(self) -> Generator[str]:
        """The main part of the page, whenever it changes."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)) as connection:
            connection.request("GET", f"/{self.token}/events" if self.token else "/events")
            with connection.getresponse() as reply:
                yield from (json.loads(line.removeprefix(b"data: ")) for line in iter(reply.readline, b"") if line.startswith(b'data: "'))


@pytest.fixture
def serve(tmp_path: Path) -> Iterator[Callable[..., Served]]:
    """Starts `migrate serve` on a free port of this machine."""
    running: list[subprocess.Popen[str]] = []

    def start(*arguments: str, state: Path) -> Served:
        command = [
            sys.executable,
            "-c",
            "import sys; from portkey_migrate.commands.cli.main import main; sys.exit(main())",
            "serve",
            "--port",
            "0",
            *arguments,
        ]
        env = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "PYTHONPATH": str(REPOSITORY), "PYTHONUNBUFFERED": "1"}
        log = tmp_path / "stderr"
        with log.open("w") as stderr:
            process = subprocess.Popen([*command, "--state", str(state)], cwd=REPOSITORY, env=env, stdout=subprocess.PIPE, stderr=stderr, text=True)
        running.append(process)
        return Served(process, log)

    yield start
    for process in running:
        if process.poll() is None:
            process.send_signal(signal.SIGINT)
            assert process.wait(60) == 0
        assert process.stdout is not None
        process.stdout.close()


def status(reply: str) -> int:
    return int(reply.split(" ")[1]) if reply.startswith("HTTP/") else 0


@pytest.mark.world("subprocess")
def test_only_the_link_opens_the_page(serve: Callable[..., Served], tmp_path: Path) -> None:
    """Neither another host name nor another token, path or method does. The token is in the link and nowhere else."""
    served = serve("--lan", "--address", "127.0.0.1", state=tmp_path / "none")
    host, port, token = served.host, served.port, served.token
    assert (status(served.get(f"/{token}/")), status(served.get(f"/{token}"))) == (200, 200)
    assert SECRET in served.get(f"/{token}/")
    assert "referrer-policy: no-referrer" in served.get(f"/{token}/").lower()
    assert status(served.get(f"/{token}/", host=f"LOCALHOST:{port}")) == 200

    hosts = ("evil.example", f"evil.example:{port}", "127.0.0.1", "127.0.0.1:1", f"{host}.evil.example", f"{host}@evil.example", f"[::1]:{port}", " ")
    refused = [served.get(f"/{token}/", host=name) for name in hosts]
    refused += [
        served.get(f"/{token}/", host="evil.example", more=f"X-Forwarded-Host: {host}\r\nForwarded: host={host}\r\n"),
        served.send(f"GET /{token}/ HTTP/1.1\r\nHost: evil.example\r\nHost: {host}\r\nConnection: close\r\n\r\n"),
        served.send(f"GET /{token}/ HTTP/1.0\r\n\r\n"),
    ]
    tokens = ("", token[:-1], token + "0", token.upper() if token.upper() != token else "0", "0" * 32, "%00", "*", "..", f"%2F{token}", f" {token}")
    refused += [served.get(f"/{name}{rest}") for name in tokens for rest in ("", "/", "/events")]
    paths = (
        "/..",
        "/../",
        "/%2e%2e/",
        "/events/",
        "/events/..",
        "//",
        "/static/../",
        "/page.html",
        "/../../../etc/passwd",
        "/%2fetc%2fpasswd",
        "/;x",
        "/\\..",
    )
    refused += [served.get(f"/{token}{path}") for path in paths]
    refused += [served.get(f"http://{host}/{token}/"), served.get(f"//{token}/"), served.get("/events"), served.get("/")]
    refused += [served.get(f"/{token}/", method=method) for method in ("POST", "PUT", "DELETE", "PATCH", "HEAD", "OPTIONS", "TRACE", "CONNECT", "x")]
    assert [reply[:200] for reply in refused if SECRET in reply or status(reply) not in (0, 400, 404, 405, 421)] == []

    assert token not in served.log.read_text()


@pytest.mark.world("subprocess")
def test_slow_and_broken_clients_do_not_disturb_a_move(serve: Callable[..., Served], tmp_path: Path) -> None:
    """The command that moves apps can write and clean up its journal, and other readers still see its progress."""
    migration = Migration(tmp_path / "state")
    served = serve(state=tmp_path / "state")
    assert served.link == f"http://127.0.0.1:{served.port}/"
    requests = (
        b"GET / HT",
        b"GET /events HTTP/1.1\r\nHost: " + served.host.encode() + b"\r\n\r\n",
        b"\x16\x03\x01\x02",
        b"GET / HTTP/1.1\r\nX: " + b"x" * 70_000,
    )
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(served.connect()) for _ in range(CLIENTS)]
        for n, client in enumerate(clients):
            client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1024)
            client.sendall(requests[n % len(requests)])
            if n % 5 == 0:
                client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # closing resets the connection
                client.close()
        updates = stack.enter_context(contextlib.closing(served.updates()))
        assert "speedtest" in next(updates)
        migration.advance("speedtest", "committed")
        migration.advance("grocy", "routed", stop_at="scale-up:target")
        assert next(main_ for main_ in updates if "grocy is not available" in main_)
        busy, left, copied = migration.journal._commits.db.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()
        assert (busy, left, copied) == (0, 0, 0)
    migration.journal.close()


@pytest.mark.world("subprocess")
def test_ctrl_c_is_quiet_while_a_page_is_open(serve: Callable[..., Served], tmp_path: Path) -> None:
    served = serve(state=tmp_path / "none")
    updates = served.updates()
    next(updates)
    served.process.send_signal(signal.SIGINT)
    assert served.process.wait(60) == 0
    updates.close()
    assert "uvicorn" not in served.log.read_text()
    assert "Exception" not in served.log.read_text()


@pytest.mark.world("subprocess")
def test_unreadable_journal_is_shown_and_does_not_end_the_server(serve: Callable[..., Served], tmp_path: Path) -> None:
    (tmp_path / "state").mkdir(mode=0o700)
    served = serve(state=tmp_path / "state")
    journal = tmp_path / "state" / "journal.db"
    journal.write_text("no journal")
    with contextlib.closing(served.updates()) as updates:
        assert next(main_ for main_ in updates if "The status cannot be read" in main_)
        journal.unlink()
        assert next(main_ for main_ in updates if "No app is down" in main_)


@pytest.mark.world("subprocess")
def test_certificate_encrypts_the_connection(serve: Callable[..., Served], tmp_path: Path) -> None:
    pem = str(REPOSITORY / "tests" / "systems" / "loopback.pem")  # the certificate and its key
    served = serve("--lan", "--address", "127.0.0.1", "--cert", pem, "--key", pem, state=tmp_path / "none")
    assert served.link.startswith("https://127.0.0.1:")
    trusted = ssl.create_default_context(cafile=pem)
    with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", served.port, timeout=60, context=trusted)) as connection:
        connection.request("GET", f"/{served.token}/")
        with connection.getresponse() as reply:
            assert (reply.status, SECRET in reply.read().decode()) == (200, True)
    assert "not encrypted" not in served.log.read_text()


def test_token_is_compared_in_constant_time(monkeypatch: pytest.MonkeyPatch) -> None:
    compared: list[tuple[bytes, bytes]] = []
    monkeypatch.setattr(server.hmac, "compare_digest", lambda *pair: compared.append(pair))  # type: ignore[attr-defined]  # the module imports it
    assert Address("192.0.2.1", 8642, token="secret").inner_path("/secre/events") is None
    assert compared == [(b"secre", b"secret")]


@pytest.mark.parametrize(
    ("address", "link", "accepted"),
    [
        (Address("127.0.0.1", 8642), "http://127.0.0.1:8642/", ["127.0.0.1:8642", "localhost:8642"]),
        (Address("192.0.2.1", 80, token="t"), "http://192.0.2.1:80/t/", ["192.0.2.1", "192.0.2.1:80"]),
        (Address("2001:db8::1", 8642, token="t"), "http://[2001:db8::1]:8642/t/", ["[2001:db8::1]:8642"]),
        (
            Address("192.0.2.1", 443, "status.example", "t", "c", "k"),
            "https://status.example:443/t/",
            ["status.example", "192.0.2.1", "Status.Example:443"],
        ),
    ],
)
def test_host_header_has_to_name_the_server(address: Address, link: str, accepted: list[str]) -> None:
    """Browsers leave out the default port."""
    assert address.link == link
    assert [host for host in accepted if not address.accepts(host)] == []
    assert [
        host for host in ("", "evil.example", "localhost.evil.example:8642", "192.0.2.1:1", "192.0.2.1:8642.example") if address.accepts(host)
    ] == []


def test_qr_code_contains_the_link() -> None:
    """Each character shows two squares. Cameras need a light border."""
    import segno

    text = "http://192.0.2.1:8642/0123456789abcdef0123456789abcdef/"
    expected = [[bool(cell) for cell in row] for row in segno.make(text, error="l", micro=False).matrix]
    for inverted in (False, True):
        lines = qr_code.lines(text, inverted=inverted)
        halves = {" ": (0, 0), "▄": (0, 1), "▀": (1, 0), "█": (1, 1)}
        squares = [[bool(halves[char][half]) != inverted for char in line] for line in lines for half in (0, 1)]
        assert [row[4:-4] for row in squares[4 : 4 + len(expected)]] == expected
        assert not any(squares[0] + squares[3])


def test_missing_packages_are_named_in_one_line(migrate_serve: Callable[..., Any], monkeypatch: pytest.MonkeyPatch) -> None:
    import portkey_migrate.commands.web

    for name in ("qr_code", "server"):
        monkeypatch.delitem(sys.modules, f"portkey_migrate.commands.web.{name}")
        monkeypatch.delattr(portkey_migrate.commands.web, name)
    monkeypatch.setitem(sys.modules, "starlette.responses", None)
    monkeypatch.setitem(sys.modules, "segno", None)
    code, err = migrate_serve()
    assert code == 2
    assert "`migrate serve` needs portkey-migrate[serve], which is not installed" in err.splitlines()[0]
    assert installation.command_for_extras() in err


@pytest.mark.parametrize(
    "arguments",
    [
        ["--cert", "x"],
        ["--cert", __file__, "--key", __file__],
        ["--cert", "x", "--key", "x"],
        ["--address", "127.0.0.1"],
        ["--lan", "--address", "no"],
    ],
)
def test_unusable_options_are_refused_before_a_link_is_printed(migrate_serve: Callable[..., Any], arguments: list[str]) -> None:
    code, err = migrate_serve(*arguments)
    assert code == 2
    assert "http" not in err


@pytest.fixture
def migrate_serve(capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Callable[..., tuple[int, str]]:
    """Runs the command in this process. Returns its exit status and its messages."""

    def run(*arguments: str) -> tuple[int, str]:
        code = main(["serve", *arguments, "-C", str(REPOSITORY), "--state", str(tmp_path / "none")])
        return code, capsys.readouterr().err

    return run
