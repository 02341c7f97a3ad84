"""The client of the lab: implements the ports of `migrate` over the lab's socket, with the standard library only.

Each thread of `migrate` has its own connection. `tell` sends a message without an answer. `ask` sends a message and waits for the lab's answer,
so at most one thread runs at a time. The lab's time advances only while all threads wait.
"""

import contextlib
import io
import itertools
import os
import random
import socket
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from typing import IO, Any

from portkey_migrate.core.model.answers import CLOSED, WAITS
from portkey_migrate.core.ports import Attended, CommandResult, HttpReply, PortReply
from portkey_migrate.lab.connection.frames import Frame, Header, Unpacker, pack

_CHUNK = 1 << 18


class LabDisconnected(ConnectionError):
    """The lab has ended, or has ended this command."""


class LabConnection:
    """The connection of one thread."""

    def __init__(self, path: str, session: str, actor: str, talos: str = "") -> None:
        self._sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self._sock.connect(path)
        self._unpacker = Unpacker()
        self._frames: list[Frame] = []
        self._queued = b""
        self._last_id = 0
        self.actor = actor
        self.now = 0.0
        self.hello, _ = self.ask({"do": "hello", "session": session, "actor": actor, "pid": os.getpid(), "talos": talos})

    def tell(self, header: Header, body: bytes = b"") -> None:
        messages = self._queued + pack(header, body)
        self._queued = b""
        self._sock.sendall(messages)

    def queue(self, header: Header, body: bytes) -> None:
        """Sends this message with the next one. The lab's clock stands until this thread waits, so waking its process earlier only costs time."""
        self._queued += pack(header, body)

    def ask(self, header: Header, body: bytes = b"") -> Frame:
        """Waits for the answer to this message. It skips the answer to an earlier message that Ctrl-C interrupted."""
        self._last_id += 1
        self.tell({**header, "id": self._last_id}, body)
        while True:
            while not self._frames:
                data = self._sock.recv(_CHUNK)
                if not data:
                    raise LabDisconnected("the lab has ended")
                self._frames += self._unpacker.feed(data)
            answer, rest = self._frames.pop(0)
            if answer.get("id") == self._last_id:
                self.now = answer["now"]
                return answer, rest

    def close(self) -> None:
        """What is queued still arrives, as from the buffer of a socket."""
        with self._sock, contextlib.suppress(OSError):
            if self._queued:
                self._sock.sendall(self._queued)


class Lab:
    """The ports of one command in the lab."""

    def __init__(self, path: str, session: str = "", actor: str = "main", talos: str = "") -> None:
        """`talos`: the version in the plan, which the operator of the lab has installed."""
        self._path = path
        self._thread = threading.local()
        self.channel_numbers = itertools.count(1)
        connection = LabConnection(path, session, actor, talos)
        self._thread.connection = connection
        self.session: str = connection.hello["session"]
        self.world: str = connection.hello["world"]
        self.clock = LabClock(self)
        self.tasks = LabTasks(self)
        self.transport = LabTransport(self)
        self.ids = LabIds(self.session, connection.hello)
        self.prompt: LabPrompt | None = LabPrompt(self) if connection.hello["answers_questions"] else None

    @property
    def connection(self) -> LabConnection:
        """This thread's connection."""
        connection: LabConnection = self._thread.connection
        return connection

    def run(
        self, argv: Sequence[str], timeout: float, stdin: str | IO[bytes] = "", attended: Attended | None = None, stdout: IO[bytes] | None = None
    ) -> CommandResult:
        text = stdin if isinstance(stdin, str) else stdin.read().decode()
        answer, _ = self.connection.ask({"do": "run", "argv": list(argv), "timeout": timeout, "stdin": text})
        if attended is not None:
            for line in (("" if attended.returns_stdout else answer["stdout"]) + answer["stderr"]).splitlines():
                attended.output(line)
        if stdout is not None:
            stdout.write(answer["stdout"].encode())
            return CommandResult(answer["code"], "", answer["stderr"])
        return CommandResult(answer["code"], answer["stdout"], answer["stderr"])

    def hears(self, prompt: Callable[[str], str]) -> Callable[[str], str]:
        """The same prompt, but what the operator has done also happens in the lab, such as plugging a device into another machine."""

        def ask(question: str) -> str:
            reply = prompt(question)
            if reply.strip().lower() in ("y", "yes"):
                self.connection.ask({"do": "question", "kind": "answer", "question": question})
            return reply

        return ask

    def committed(self) -> None:
        """Reports a commit of the journal, and waits: the lab may copy the simulation and `state/` now."""
        self.connection.ask({"do": "committed"})

    @contextlib.contextmanager
    def as_actor(self, name: str) -> Iterator[None]:
        """Gives this thread its own connection."""
        connection = LabConnection(self._path, self.session, name)
        self._thread.connection = connection
        try:
            yield
        finally:
            with contextlib.suppress(OSError):
                connection.tell({"do": "bye"})
            connection.close()


class LabClock:
    def __init__(self, lab: Lab) -> None:
        self._lab = lab

    def now(self) -> datetime:
        return datetime.fromtimestamp(self._lab.connection.now, UTC)

    def monotonic(self) -> float:
        return self._lab.connection.now

    def sleep(self, seconds: float) -> None:
        self._lab.connection.ask({"do": "sleep", "seconds": seconds})


class LabTasks:
    """Runs jobs in real threads. The lab lets one run at a time, in the given order."""

    def __init__(self, lab: Lab) -> None:
        self._lab = lab

    def run_all(self, jobs: Sequence[tuple[str, Callable[[], Any]]]) -> list[Any]:
        connection = self._lab.connection
        names = [f"{connection.actor}/{n}:{name}" for n, (name, _) in enumerate(jobs)]
        out: list[Any] = [None] * len(jobs)

        def work(n: int) -> None:
            with self._lab.as_actor(names[n]):
                try:
                    out[n] = jobs[n][1]()
                except Exception as error:  # noqa: BLE001 (the port hands every job's exception to the caller)
                    out[n] = error

        connection.tell({"do": "fork", "actors": names})
        threads = [threading.Thread(target=work, args=(n,), name=names[n]) for n in range(len(jobs))]
        for thread in threads:
            thread.start()
        connection.ask({"do": "join", "actors": names})
        for thread in threads:
            thread.join()
        return out

    def repeating(self, job: Callable[[], None], interval: float) -> contextlib.AbstractContextManager[None]:
        """The job never runs. A thread that always waits for the clock would make it advance while the operator reads a question."""
        return contextlib.nullcontext()


class LabTransport:
    def __init__(self, lab: Lab) -> None:
        self._lab = lab

    def connect(self, host: str, port: int, timeout: float) -> LabSocket:
        chan = next(self._lab.channel_numbers)
        answer, _ = self._lab.connection.ask({"do": "open", "chan": chan, "host": host, "port": port})
        if answer.get("error"):
            raise ConnectionRefusedError(f"{host}:{port}: {answer['error']}")
        return LabSocket(self._lab, chan, timeout)

    def resolve(self, host: str) -> tuple[str, ...]:
        """The API servers of the lab have names, and no addresses."""
        answer, _ = self._lab.connection.ask({"do": "resolve", "host": host})
        return (answer["address"],) if answer["address"] else ()

    def fetch(self, address: str, host: str, path: str, timeout: float, port: int = 443, headers: Mapping[str, str] | None = None) -> HttpReply:
        """No app of the lab reads `headers`."""
        header = {"do": "fetch", "address": address, "host": host, "path": path, "timeout": timeout, "port": port}
        answer, body = self._lab.connection.ask(header)
        return HttpReply(answer["status"], answer["headers"], body, answer["certificate"], answer["error"])

    def try_port(self, address: str, port: int, tls_name: str, timeout: float, listen: float) -> PortReply:
        """In the lab, the operator's computer reaches only the ports of ingress controllers."""
        reply = self.fetch(address, tls_name or address, "/", timeout, port) if port in (80, 443) else HttpReply(0, {}, b"", error="refused")
        return PortReply(WAITS if reply.status else CLOSED, reply.error)

    def get(self, url: str, headers: Mapping[str, str], timeout: float) -> HttpReply:
        """Only registries are asked by URL, and those of the lab need no token."""
        host, _, path = url.removeprefix("https://").partition("/")
        return self.fetch("registry", host, f"/{path}", timeout)


class LabSocket:
    """A socket for http.client and urllib3. The lab receives the bytes, and time-outs use the lab's time."""

    def __init__(self, lab: Lab, chan: int, timeout: float | None) -> None:
        self._lab, self._channel, self._timeout = lab, chan, timeout
        self._buffer = b""
        self._end = ""  # "eof" or "reset", once the lab has reported it
        self._open_files = 0
        self._closed = False

    def settimeout(self, timeout: float | None) -> None:
        self._timeout = timeout

    def gettimeout(self) -> float | None:
        return self._timeout

    def setsockopt(self, *_: Any) -> None:
        """TCP options have no meaning here."""

    def sendall(self, data: Any) -> None:
        if self._end:
            raise ConnectionResetError("the connection was reset")
        self._lab.connection.queue({"do": "data", "chan": self._channel}, bytes(data))

    def recv(self, size: int) -> bytes:
        if not self._buffer:
            if self._end == "eof":
                return b""
            answer, body = self._lab.connection.ask({"do": "want", "chan": self._channel, "timeout": self._timeout})
            status = answer["got"]
            if status == "timeout":
                raise TimeoutError("timed out")
            if status != "bytes":
                self._end = status
            if status == "reset":
                raise ConnectionResetError("the connection was reset")
            self._buffer = body
        out, self._buffer = self._buffer[:size], self._buffer[size:]
        return out

    def makefile(self, mode: str = "rb", *_: Any, **__: Any) -> io.BufferedReader:
        self._open_files += 1
        return io.BufferedReader(_SocketFile(self))

    def fileno(self) -> int:
        """-1, as for a closed socket: there is no file descriptor."""
        return -1

    def shutdown(self, how: int) -> None:
        self._close_channel()

    def close(self) -> None:
        """The channel is closed with its last open file, as a socket is."""
        self._closed = True
        if not self._open_files:
            self._close_channel()

    def file_closed(self) -> None:
        self._open_files -= 1
        if self._closed and not self._open_files:
            self._close_channel()

    def _close_channel(self) -> None:
        if self._end != "shut":
            self._end = "shut"
            with contextlib.suppress(OSError, AttributeError):
                self._lab.connection.tell({"do": "shut", "chan": self._channel})


class _SocketFile(io.RawIOBase):
    def __init__(self, sock: LabSocket) -> None:
        self._sock = sock

    def readable(self) -> bool:
        return True

    def readinto(self, into: Any) -> int:
        data = self._sock.recv(len(into))
        into[: len(data)] = data
        return len(data)

    def close(self) -> None:
        if not self.closed:
            super().close()
            self._sock.file_closed()


class LabIds:
    """Random ids that repeat with the seed.

    The process id is the real one in a lab that `lab up` started, so that the operator can end a process that hangs.
    """

    def __init__(self, session: str, hello: Header) -> None:
        self._rng = random.Random(f"{hello['world']}:ids:{session}")  # noqa: S311 (a simulation's ids, repeatable by the seed)
        self._pid: int = hello["pid"]

    def hex(self, length: int) -> str:
        return f"{self._rng.getrandbits(4 * length):0{length}x}"

    def who(self) -> str:
        return "operator"

    def host(self) -> str:
        return "lab"

    def pid(self) -> int:
        return self._pid


class LabPrompt:
    """The lab answers the questions. Its clock does not advance meanwhile."""

    def __init__(self, lab: Lab) -> None:
        self._lab = lab

    def can_answer(self, severe: bool, name: str = "") -> bool:  # noqa: FBT001 (the port's own signature)
        return True

    def confirm(self, question: str) -> bool:
        return bool(self._ask("confirm", question))

    def confirm_typed(self, question: str, name: str) -> bool:
        return bool(self._ask("confirm_typed", question))

    def answer(self, question: str, name: str = "") -> str | None:
        reply = self._ask("answer", question)
        return None if reply is None else str(reply)

    def _ask(self, kind: str, question: str) -> Any:
        answer, _ = self._lab.connection.ask({"do": "question", "kind": kind, "question": question})
        return answer["said"]
