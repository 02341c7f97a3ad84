"""Interfaces to time, threads, network, subprocesses, ids, the operator and the external systems.

All other packages use these interfaces. Only `commands/session/connections.py` chooses between the real implementations and those of the lab.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from datetime import datetime
from typing import IO, Any, Protocol, TypedDict

from portkey_migrate.core.errors import UnknownName
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.core.model.answers import Certificate


class Clock(Protocol):
    def now(self) -> datetime:
        """The current time, timezone-aware, in UTC."""
        ...

    def monotonic(self) -> float:
        """Seconds since an arbitrary point."""
        ...

    def sleep(self, seconds: float) -> None: ...


class Tasks(Protocol):
    def run_all(self, jobs: Sequence[tuple[str, Callable[[], Any]]]) -> list[Any]:
        """Runs named jobs in parallel. Returns their results or exceptions in the order of the jobs."""
        ...

    def repeating(self, job: Callable[[], None], interval: float) -> AbstractContextManager[None]:
        """Runs a job in the background every `interval` seconds. It can fall behind or not run at all, as while a laptop sleeps."""
        ...


@dataclass(frozen=True)
class HttpReply:
    """The reply to an HTTP request. `status` 0: there was none, and `error` says why."""

    status: int
    headers: Mapping[str, str]  # lower-case names
    body: bytes  # the first 64 KiB
    certificate: str = ""  # SHA-256 of the DER certificate that was served for the name; "" without TLS
    error: str = ""
    certificate_details: Certificate | None = None  # None: there was none, or it cannot be parsed

    @property
    def succeeded(self) -> bool:
        return 200 <= self.status < 300  # noqa: PLR2004 (HTTP statuses)

    @property
    def result(self) -> str:
        """For a message that begins with what was asked."""
        return f"answers {self.status}" if self.status else f"does not answer ({self.error})"


@dataclass(frozen=True)
class PortReply:
    """What a TCP port has done with a new connection."""

    connection: str  # `CLOSED`, `GREETS` or `WAITS` of `core/model/answers.py`
    error: str = ""
    certificate_details: Certificate | None = None


class Transport(Protocol):
    def connect(self, host: str, port: int, timeout: float) -> Any | None:
        """A socket-like object (`sendall makefile settimeout close`) that already carries plain HTTP/1.1 to that API.

        None: use the real network and its TLS.
        """
        ...

    def resolve(self, host: str) -> Sequence[str]:
        """The IP addresses of a name, or of an address; none if it does not resolve."""
        ...

    def fetch(self, address: str, host: str, path: str, timeout: float, port: int = 443, headers: Mapping[str, str] | None = None) -> HttpReply:
        """Sends one GET to an address, with `host` as SNI and Host header. On port 80 it uses HTTP, on any other HTTPS.

        It does not follow redirects and does not verify the certificate, which is part of the reply. `headers` go with the request.
        """
        ...

    def try_port(self, address: str, port: int, tls_name: str, timeout: float, listen: float) -> PortReply:
        """Opens a connection, with a TLS handshake if there is a name for it, and sends nothing.

        It returns when the server sends something or closes the connection, or after `listen` seconds.
        """
        ...

    def get(self, url: str, headers: Mapping[str, str], timeout: float) -> HttpReply:
        """Sends a GET to an HTTPS URL, through this computer's proxy. It verifies the certificate, and follows redirects without `Authorization`."""
        ...


@dataclass(frozen=True)
class DnsReply:
    """What a DNS server has answered to a query for the addresses of a name."""

    code: str  # such as NOERROR or NXDOMAIN; "": there was no answer, and `error` says why
    has_address: bool = False
    error: str = ""


class HomeNetwork(Protocol):
    """The network as this computer sees it."""

    def query(self, address: str, port: int, name: str, timeout: float) -> DnsReply:
        """Asks one server over UDP."""
        ...

    def name_servers(self) -> Sequence[str]:
        """The addresses of the servers that this computer asks."""
        ...

    def is_in_hosts_file(self, name: str) -> bool:
        """Whether this computer has an address for a name without any server."""
        ...

    def tunnel_to(self, address: str) -> str:
        """The name of the VPN device through which this computer reaches an address, or ""."""
        ...


#: Exit statuses as a shell and timeout(1) use them.
TIMED_OUT, NOT_EXECUTABLE, NOT_FOUND, INTERRUPTED = 124, 126, 127, 130


@dataclass(frozen=True)
class CommandResult:
    code: int
    stdout: str
    stderr: str


@dataclass(frozen=True)
class Attended:
    """For a command that may run for minutes: what it gets, and what happens while it runs."""

    environment: Mapping[str, str]  # in addition to that of `migrate`
    folder: str  # in which it runs
    output: Callable[[str], None] = lambda _: None  # called with each line, and with "" while there is none
    stopping: Callable[[], bool] = lambda: False  # True: it is interrupted
    lock: int | None = None  # a file descriptor that it inherits, so that the file stays locked while it runs
    returns_stdout: bool = False  # its standard output goes into the result, and not to `output`


class RunCommand(Protocol):
    def __call__(self, argv: Sequence[str], timeout: float, stdin: str = "") -> CommandResult: ...


class RunAttended(Protocol):
    """A `RunCommand` that can also run a command for minutes, and use files as its stdin and stdout. That output is not part of the result."""

    def __call__(
        self, argv: Sequence[str], timeout: float, stdin: str | IO[bytes] = "", attended: Attended | None = None, stdout: IO[bytes] | None = None
    ) -> CommandResult: ...


class Ids(Protocol):
    def hex(self, length: int) -> str: ...

    def who(self) -> str: ...

    def host(self) -> str: ...

    def pid(self) -> int: ...


class OperatorPrompt(Protocol):
    """Asks the operator. `-y`, `--confirm` or the lab's policy can answer instead."""

    def can_answer(self, *, severe: bool, name: str = "") -> bool:
        """Whether a question can be answered: there is a terminal, or `-y` if it is not severe, or `--confirm` with that name."""
        ...

    def confirm(self, question: str) -> bool:
        """Asks y/N."""
        ...

    def confirm_typed(self, question: str, name: str) -> bool:
        """Asks the operator to type the name. `--confirm` can give it instead."""
        ...

    def answer(self, question: str, name: str = "") -> str | None:
        """The answer to an `ask` task, which `-y` cannot give. "": the answer was no. None: there is no terminal to ask on.

        `name`: `--confirm` with it answers yes. An `OpenQuestion` that has closed gets None too.
        """
        ...


class Authorization(TypedDict):
    """Whether a system allows a request."""

    allowed: bool
    reason: str


class System(Protocol):
    """A system with an API, for example a cluster, Ceph or Proxmox. One without lists, watches or manual commands can inherit these methods."""

    def read(self, ref: Ref) -> Observation:
        """Reads one object. Raises `Unreachable` if the system does not answer."""
        ...

    def list(self, kind: str, namespace: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        """All objects of a kind (in a namespace) and the version of the list, for a watch. Raises `Unreachable`."""
        raise UnknownName(f"{type(self).__name__} has no list of {kind} {namespace}")

    def watch(self, kind: str, namespace: str, since: str, timeout: float) -> None:
        """Waits until an object of that kind changes after version `since`, until the watch ends, or for `timeout` seconds."""
        return  # a system without a watch is polled by the caller

    def send(self, change: Change, observed: Observation, token: str) -> str:
        """Sends one change, which fails if the object was changed since `observed`. Returns the uid of a created object, or "".

        `token` identifies the row and the attempt. A second call with the same token raises an error.

        Raises `Conflict`, `NoReply` (the change may have been made) or `SendRefused` (it was not made).
        """
        ...

    def manual_commands(self, change: Change) -> Sequence[Sequence[str]]:
        """The commands that make the change and show its result, for the rollback runbook."""
        return []


@dataclass(frozen=True)
class Ports:
    """The implementations that the session has chosen."""

    clock: Clock
    tasks: Tasks
    transport: Transport
    run: RunAttended
    ids: Ids
    operator: OperatorPrompt
    committed: Callable[[], None] = lambda: None  # called after each commit of the journal, where the lab can stop the program
    network: HomeNetwork | None = None  # None: the lab, which has no DNS server and no VPN
