"""The ports for programs and for requests to apps, with a line in the log for each use."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import PurePath
from typing import IO, Any
from urllib.parse import urlsplit

from portkey_migrate.core.ports import Attended, Clock, CommandResult, HttpReply, PortReply, Ports, RunAttended, Transport
from portkey_migrate.systems.local import log


def logged(ports: Ports) -> Ports:
    return replace(ports, run=LoggedRun(ports.run, ports.clock), transport=LoggedTransport(ports.transport, ports.clock))


@dataclass(frozen=True)
class LoggedRun:
    """Logs only the name of a program. A command in the operator's settings can have a password among its arguments."""

    run: RunAttended
    clock: Clock

    def __call__(
        self, argv: Sequence[str], timeout: float, stdin: str | IO[bytes] = "", attended: Attended | None = None, stdout: IO[bytes] | None = None
    ) -> CommandResult:
        with log.request(self.clock, "command", program=PurePath(argv[0]).name) as logged_values:
            result = self.run(argv, timeout, stdin, attended, stdout)
            logged_values["status"] = result.code
            return result


@dataclass(frozen=True)
class LoggedTransport:
    """The clients of Kubernetes and Proxmox log their own requests, because they get only a connection from here."""

    transport: Transport
    clock: Clock

    def connect(self, host: str, port: int, timeout: float) -> Any | None:
        return self.transport.connect(host, port, timeout)

    def resolve(self, host: str) -> Sequence[str]:
        return self.transport.resolve(host)

    def fetch(self, address: str, host: str, path: str, timeout: float, port: int = 443) -> HttpReply:
        with log.request(self.clock, "http", method="GET", address=address, host=host, path=path.partition("?")[0]) as logged_values:
            reply = self.transport.fetch(address, host, path, timeout, port)
            logged_values["status"] = reply.status
            return reply

    def try_port(self, address: str, port: int, tls_name: str, timeout: float, listen: float) -> PortReply:
        with log.request(self.clock, "tcp", address=address, port=port, host=tls_name) as logged_values:
            reply = self.transport.try_port(address, port, tls_name, timeout, listen)
            logged_values["status"] = reply.connection
            return reply

    def get(self, url: str, headers: Mapping[str, str], timeout: float) -> HttpReply:
        parts = urlsplit(url)
        with log.request(self.clock, "http", method="GET", host=parts.hostname, path=parts.path) as logged_values:
            reply = self.transport.get(url, headers, timeout)
            logged_values["status"] = reply.status
            return reply
