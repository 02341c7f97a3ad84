"""The real implementations of `ports.py`: the clock, threads, subprocesses, user names and network of this machine."""

from __future__ import annotations

import getpass
import os
import secrets
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from typing import IO, Any

from portkey_migrate.core.ports import NOT_EXECUTABLE, NOT_FOUND, TIMED_OUT, Attended, CommandResult, HttpReply, PortReply
from portkey_migrate.systems.local import http_get, local_attended_process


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
        except (OSError, UnicodeError):  # behind a proxy, only the proxy has to know the name
            return ()

    def fetch(self, address: str, host: str, path: str, timeout: float, port: int = 443) -> HttpReply:
        return http_get.fetch(address, host, path, timeout, port)

    def try_port(self, address: str, port: int, tls_name: str, timeout: float, listen: float) -> PortReply:
        return http_get.try_port(address, port, tls_name, timeout, listen)

    def get(self, url: str, headers: Mapping[str, str], timeout: float) -> HttpReply:
        return http_get.get(url, headers, timeout)


class RealRun:
    def __call__(
        self, argv: Sequence[str], timeout: float, stdin: str | IO[bytes] = "", attended: Attended | None = None, stdout: IO[bytes] | None = None
    ) -> CommandResult:
        """Runs a command without a shell. A timeout kills its process group, because an `rbd` that still runs keeps the image open."""
        if attended is not None:
            return local_attended_process.run(argv, timeout, attended)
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
            _kill(process)
            out, err = process.communicate()
            return CommandResult(TIMED_OUT, out or "", f"{err}timed out after {timeout:.0f} s")
        except BaseException:
            _kill(process)
            raise
        return CommandResult(process.returncode, out or "", err)


def _kill(process: subprocess.Popen[str]) -> None:
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)


class RealIds:
    def hex(self, length: int) -> str:
        return secrets.token_hex((length + 1) // 2)[:length]

    def who(self) -> str:
        try:
            return getpass.getuser()
        except (KeyError, OSError):  # in a container, the user can have no name
            return str(os.getuid())

    def host(self) -> str:
        return socket.gethostname()

    def pid(self) -> int:
        return os.getpid()
