"""The log of a command: its events, each attempt of a step, and each request. Only this module imports `structlog`.

Each line carries the subject, the transition, the step and the attempt that its thread works on. A request is logged without what can hold a secret:
bodies, headers, queries, the arguments and the output of a program, and the text and the traceback of an exception.

A command that keeps no log does not import `structlog`, which takes twelve times as long as an empty Python process.
"""

from collections.abc import Callable, Iterator, Mapping, MutableMapping, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import PurePath
from types import SimpleNamespace
from typing import IO, Any, TextIO
from urllib.parse import urlsplit

lazy import structlog

from portkey_migrate.core.ports import Attended, Clock, CommandResult, HttpReply, PortReply, Ports, RunAttended, Transport

_loggers: list[Any] = []


def to_file(file: TextIO) -> AbstractContextManager[None]:
    """Writes each line as JSON. Nothing is synced: the journal is the record, and a sync would add to a downtime."""
    return _writing(structlog.WriteLogger(file), structlog.processors.JSONRenderer(default=str))


def to_screen(show: Callable[[str], None]) -> AbstractContextManager[None]:
    """Shows each line as its time, its event and `key=value` pairs. `show` has to escape it."""
    pairs = structlog.processors.LogfmtRenderer(key_order=("subject", "transition", "step", "attempt"), drop_missing=True, bool_as_flag=False)

    def render(logger: Any, level: str, line: MutableMapping[str, Any]) -> str:
        time, event = line.pop("at")[len("2026-01-01T") :].partition("+")[0][: len("00:00:00.000")], line.pop("event")
        shown = {key: round(value, 3) if isinstance(value, float) else value for key, value in line.items() if value != ""}
        return f"{time} {event} {pairs(logger, level, shown)}"

    return _writing(SimpleNamespace(msg=show), render)


@contextmanager
def _writing(output: Any, render: Any) -> Iterator[None]:
    logger = structlog.BoundLogger(output, [structlog.contextvars.merge_contextvars, render], {})
    _loggers.append(logger)
    try:
        yield
    finally:
        _loggers[:] = [other for other in _loggers if other is not logger]


def bound(**values: Any) -> AbstractContextManager[None]:
    """Adds values to each line that this thread writes inside the block."""
    return structlog.contextvars.bound_contextvars(**values)


def attempt(clock: Clock, number: int, **values: Any) -> None:
    """Logs an attempt of the step that is bound. Later lines of the step carry its number."""
    structlog.contextvars.bind_contextvars(attempt=number)
    write(clock, "attempt", **values)


def write(clock: Clock, /, event: str, **values: Any) -> None:
    """A full disk or a closed stderr must not look like a request that has failed, or end a move in its downtime."""
    for logger in tuple(_loggers):
        with suppress(OSError):
            logger.msg(event, at=clock.now().isoformat(), **values)


@contextmanager
def request(clock: Clock, system: str, **values: Any) -> Iterator[dict[str, Any]]:
    """Logs a request when it has ended. The caller adds its `status` to the values."""
    if not _loggers:
        yield values
        return
    began = clock.monotonic()
    try:
        yield values
    except Exception as error:
        values["error"] = type(error).__name__
        raise
    finally:
        write(clock, "request", system=system, **values, took=round(clock.monotonic() - began, 4))


# ---- ports that log each program and each request to an app ----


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
        with request(self.clock, "command", program=PurePath(argv[0]).name) as logged_values:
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

    def fetch(self, address: str, host: str, path: str, timeout: float, port: int = 443, headers: Mapping[str, str] | None = None) -> HttpReply:
        with request(self.clock, "http", method="GET", address=address, host=host, path=path.partition("?")[0]) as logged_values:
            reply = self.transport.fetch(address, host, path, timeout, port, headers)
            logged_values["status"] = reply.status
            return reply

    def try_port(self, address: str, port: int, tls_name: str, timeout: float, listen: float) -> PortReply:
        with request(self.clock, "tcp", address=address, port=port, host=tls_name) as logged_values:
            reply = self.transport.try_port(address, port, tls_name, timeout, listen)
            logged_values["status"] = reply.connection
            return reply

    def get(self, url: str, headers: Mapping[str, str], timeout: float) -> HttpReply:
        parts = urlsplit(url)
        with request(self.clock, "http", method="GET", host=parts.hostname, path=parts.path) as logged_values:
            reply = self.transport.get(url, headers, timeout)
            logged_values["status"] = reply.status
            return reply
