"""The real implementations of `ports.py`: the clock, threads, subprocesses, user names and network of this machine."""

import getpass
import os
import secrets
import selectors
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from typing import IO, Any

from portkey_migrate.core.ports import INTERRUPTED, NOT_EXECUTABLE, NOT_FOUND, TIMED_OUT, Attended, CommandResult
from portkey_migrate.systems.local import http_get

# ---- a command that may take minutes ----

_TICK = 0.25  # seconds
#: Seconds between SIGINT and SIGKILL. Helm and Ansible need some to write what they have done.
GRACE = 30.0


def run_attended_process(argv: Sequence[str], timeout: float, attended: Attended, stdin: str = "") -> CommandResult:
    """Runs one command that may take minutes: passes on its output, and interrupts it on request or after its time.

    Returns the exit status: 130 if it was interrupted, 124 if it took too long. No process of its group is left.
    """
    try:
        # In a session of its own, so that only `migrate` gets the Ctrl-C of the terminal and decides what happens.
        process = subprocess.Popen(  # noqa: S603 (the operator has confirmed the command, and no shell reads it)
            list(argv), stdin=subprocess.PIPE if stdin else subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.PIPE if attended.returns_stdout else subprocess.STDOUT, start_new_session=True, cwd=attended.folder,
            env={**os.environ, **attended.environment}, pass_fds=() if attended.lock is None else (attended.lock,),
        )  # fmt: skip
    except FileNotFoundError as error:
        return CommandResult(NOT_FOUND, "", f"{error.filename}: not found")
    except OSError as error:
        return CommandResult(NOT_EXECUTABLE, "", f"{argv[0]}: {error.strerror}")
    assert process.stdout is not None  # noqa: S101 (a pipe, see above)
    shown = process.stderr or process.stdout
    with ThreadPoolExecutor(1) as pool, process.stdout, shown:
        stdout = pool.submit(process.stdout.read if attended.returns_stdout else bytes)
        try:
            if process.stdin is not None:  # a pipe holds only so much, and the command may write before it reads
                threading.Thread(target=_write_input, args=(process.stdin, stdin), daemon=True).start()
            interrupted = _attend(process, shown, time.monotonic() + timeout, attended)
        finally:
            # A process that it left in the background would keep the lock. While there is one, no other group can get this id.
            _signal_group(process, signal.SIGKILL)
            status = process.wait()
        return CommandResult(interrupted or status, stdout.result().decode(errors="replace"), "")


def _signal_group(process: subprocess.Popen[Any], number: signal.Signals) -> None:
    with suppress(ProcessLookupError, PermissionError):  # macOS refuses a signal to a group that has ended
        os.killpg(process.pid, number)


def _write_input(pipe: IO[bytes], text: str) -> None:
    with suppress(BrokenPipeError), pipe:
        pipe.write(text.encode())


def _attend(process: subprocess.Popen[bytes], shown: IO[bytes], ends: float, attended: Attended) -> int:
    """Passes on the output until the command ends. Returns 0, or the status for the reason why it was interrupted."""
    rest, reason, killed_at = b"", 0, 0.0
    with selectors.DefaultSelector() as selector:
        selector.register(shown, selectors.EVENT_READ)
        while True:
            ended = process.poll() is not None  # its output can stay open in a process that it left in the background
            if selector.select(0 if ended else _TICK):
                data = os.read(shown.fileno(), 1 << 16)
                rest = _pass_on(rest + (data or b"\n"), attended)
                if not data:
                    selector.unregister(shown)
            elif ended:
                _pass_on(rest + b"\n", attended)
                return reason
            else:
                attended.output("")
            now = time.monotonic()
            if not reason and not ended and (attended.stopping() or now >= ends):
                reason, killed_at = (INTERRUPTED if attended.stopping() else TIMED_OUT), now + GRACE
                _signal_group(process, signal.SIGINT)
            elif reason and not ended and now >= killed_at:
                _signal_group(process, signal.SIGKILL)


def _pass_on(output: bytes, attended: Attended) -> bytes:
    """Passes on all complete lines, and returns the rest. A progress bar ends its lines with a carriage return."""
    *lines, rest = output.replace(b"\r", b"\n").split(b"\n")
    for line in filter(None, lines):
        attended.output(line.decode(errors="replace"))
    return rest


# ---- the ports ----


class RealClock:
    def now(self) -> datetime:
        return datetime.now(UTC)

    def monotonic(self) -> float:
        return time.monotonic()

    def sleep(self, seconds: float) -> None:
        time.sleep(max(0.0, seconds))


class RealTasks:
    def run_all(self, jobs: Sequence[tuple[str, Callable[[], Any]]]) -> list[Any]:
        """Runs each job in a thread. The result of a failed job is its exception."""
        if not jobs:
            return []

        def caught(job: Callable[[], Any]) -> Any:
            try:
                return job()
            except Exception as error:  # noqa: BLE001 (returned to the caller)
                return error

        with ThreadPoolExecutor(len(jobs), thread_name_prefix="subject") as pool:
            return list(pool.map(caught, [job for _, job in jobs]))

    @contextmanager
    def repeating(self, job: Callable[[], None], interval: float) -> Iterator[None]:
        ended = threading.Event()

        def repeat() -> None:
            while not ended.wait(interval):
                job()

        thread = threading.Thread(target=repeat, name="repeating", daemon=True)
        thread.start()
        try:
            yield
        finally:
            ended.set()
            thread.join()


class RealTransport:
    def connect(self, host: str, port: int, timeout: float) -> None:
        """Returns None, so that the library opens its own connection with TLS."""

    def resolve(self, host: str) -> Sequence[str]:
        try:
            return sorted({str(address[0]) for *_, address in socket.getaddrinfo(host, None)})
        except OSError, UnicodeError:  # behind a proxy, only the proxy has to know the name
            return ()

    fetch = staticmethod(http_get.fetch)
    try_port = staticmethod(http_get.try_port)
    get = staticmethod(http_get.get)


class RealRun:
    def __call__(
        self, argv: Sequence[str], timeout: float, stdin: str | IO[bytes] = "", attended: Attended | None = None, stdout: IO[bytes] | None = None
    ) -> CommandResult:
        """Runs a command without a shell. A timeout kills its process group, because an `rbd` that still runs keeps the image open."""
        if attended is not None:
            return run_attended_process(argv, timeout, attended, stdin if isinstance(stdin, str) else "")
        try:
            # A new session, so that Ctrl-C does not interrupt an rbd command. Not in the current folder, which can be a cloned repository:
            # Ceph's commands would read a ceph.conf there (docs.ceph.com/en/latest/rados/configuration/ceph-conf).
            process = subprocess.Popen(  # noqa: S603 (the arguments are from a recipe or from the operator's settings, and no shell reads them)
                list(argv), stdin=subprocess.PIPE if isinstance(stdin, str) else stdin, stdout=stdout or subprocess.PIPE, stderr=subprocess.PIPE,
                text=True, errors="replace", start_new_session=True, cwd="/",
            )  # fmt: skip
        except FileNotFoundError:
            return CommandResult(NOT_FOUND, "", f"{argv[0]}: not found")
        except OSError as error:
            return CommandResult(NOT_EXECUTABLE, "", f"{argv[0]}: {error.strerror}")
        try:
            out, err = process.communicate(stdin if isinstance(stdin, str) else None, timeout)
        except subprocess.TimeoutExpired:
            _signal_group(process, signal.SIGKILL)
            out, err = process.communicate()
            return CommandResult(TIMED_OUT, out or "", f"{err}timed out after {timeout:.0f} s")
        except BaseException:
            _signal_group(process, signal.SIGKILL)
            raise
        return CommandResult(process.returncode, out or "", err)


class RealIds:
    def hex(self, length: int) -> str:
        return secrets.token_hex((length + 1) // 2)[:length]

    def who(self) -> str:
        try:
            return getpass.getuser()
        except KeyError, OSError:  # in a container, the user can have no name
            return str(os.getuid())

    def host(self) -> str:
        return socket.gethostname()

    def pid(self) -> int:
        return os.getpid()
