"""Tests cannot use the network, subprocesses or `sleep`, and cannot see the settings of the user.

An audit hook blocks these events of the interpreter, however the code under test causes them. A test that needs one declares it, for example with
`@pytest.mark.world("subprocess")`. This also applies to its fixtures. An unintended call fails at once, so it cannot block a build or reach a real
cluster.
"""

import gc
import os
import shlex
import shutil
import sys
import tempfile
import time
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import Any

import pytest
from hypothesis import settings

pytest.register_assert_rewrite("tests.support", "tests.commands.report.golden_files")  # so that a failure shows the difference

# Each run uses the same random values, so that a failure can be repeated.
settings.register_profile("reproducible", derandomize=True, deadline=None, database=None, print_blob=False)
settings.load_profile("reproducible")

#: Audit events, and the permission that a test needs for them.
BLOCKED_EVENTS = {
    "subprocess.Popen": "subprocess",
    "os.system": "subprocess",
    "os.posix_spawn": "subprocess",
    "os.exec": "subprocess",
    "os.fork": "fork",
    "os.forkpty": "fork",
    "socket.connect": "network",
    "socket.bind": "network",
    "socket.sendto": "network",
    "socket.getaddrinfo": "network",
    "socket.gethostbyname": "network",
    "time.sleep": "sleep",
}
#: These modules call `sleep` while they wait for a process. A test that may start a process may also wait for it.
MODULES_THAT_WAIT = frozenset({"subprocess", "multiprocessing.popen_fork", "multiprocessing.connection"})
LOOPBACK = ("127.", "::1", "localhost")


class NotIsolated(BaseException):  # BaseException, so that the code under test does not catch it with `except Exception`
    """A test has used something that it has not declared."""


_permissions: set[str] | None = None  # None: no test is running, for example during the collection


def _is_local(args: tuple[Any, ...], event: str) -> bool:
    """Whether the address is a loopback address or a Unix socket."""
    address = args[0] if event in ("socket.getaddrinfo", "socket.gethostbyname") else args[1]
    if isinstance(address, tuple):
        address = address[0]
    return address in (None, "") or isinstance(address, bytes) or str(address).startswith(("/", "\0", *LOOPBACK))


def _is_harmless_sleep(seconds, module):
    return float(seconds) <= 0 or ("subprocess" in _permissions and module in MODULES_THAT_WAIT)


def _check_event(event: str, args: tuple[Any, ...]) -> None:
    permission = BLOCKED_EVENTS.get(event)
    if permission is None or _permissions is None or permission in _permissions:
        return
    if permission == "network" and _is_local(args, event):
        return
    if permission == "sleep" and _is_harmless_sleep(args[0], sys._getframe(1).f_globals.get("__name__")):
        return
    raise NotIsolated(f'{event}{args!r:.200}: a test that needs this declares it with @pytest.mark.world("{permission}")')


sys.addaudithook(_check_event)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Give the test and its fixtures the permissions that it declares."""
    global _permissions  # noqa: PLW0603 - an audit hook cannot be removed, so its state is global
    permissions = {permission for mark in item.iter_markers("world") for permission in mark.args}
    if item.get_closest_marker("strace"):
        permissions.add("subprocess")
    if unknown := permissions - set(BLOCKED_EVENTS.values()):
        raise pytest.UsageError(f"{item.nodeid}: the marker `world` does not know {', '.join(sorted(unknown))}")
    _permissions = permissions
    try:
        return (yield)
    finally:
        _permissions = None


VARIABLES_OF_TOOLS = ("PORTKEY_MIGRATE_", "_MIGRATE_", "KUBE", "PROXMOX", "PM_", "TALOS", "XDG_")
VARIABLES_OF_TERMINALS = ("COLUMNS", "LINES", "NO_COLOR", "FORCE_COLOR", "CLICOLOR", "CLICOLOR_FORCE", "TERM", "CI", "PAGER")


@pytest.fixture(scope="session")
def own_homes(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """`mktemp` lists all earlier folders for each new one, which is slow with one for each test."""
    return tmp_path_factory.mktemp("homes")


@pytest.fixture(autouse=True)
def _own_home(own_homes: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Replace the user's folders, kubeconfig, terminal settings and time zone."""
    home = Path(tempfile.mkdtemp(dir=own_homes))
    for name in list(os.environ):
        if name.startswith(VARIABLES_OF_TOOLS) or name in VARIABLES_OF_TERMINALS or name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)
    monkeypatch.setenv("HOME", str(home))
    for name, folder in {"XDG_CONFIG_HOME": ".config", "XDG_CACHE_HOME": ".cache", "XDG_DATA_HOME": ".data", "XDG_STATE_HOME": ".state"}.items():
        monkeypatch.setenv(name, str(home / folder))
    monkeypatch.setenv("TZ", "UTC")
    monkeypatch.setenv("TERM", "dumb")
    time.tzset()


MEMORY = "/dev/shm"  # noqa: S108 - only as the parent of a folder with a random name


@pytest.fixture
def folder_in_memory() -> Iterator[Path]:
    """A folder in which `fsync` does not wait for a disk, for tests that use a journal but do not test it. It may forbid running programs."""
    with tempfile.TemporaryDirectory(prefix="portkey-test-", dir=MEMORY if os.access(MEMORY, os.W_OK) else None) as folder:
        yield Path(folder).resolve()


@pytest.fixture(scope="session")
def repo() -> Path:
    """The root folder of this repository."""
    return Path(__file__).resolve().parent.parent


# ---- the garbage collector ----

gc.set_threshold(20_000)  # with the default of 700 it visits all modules and tests again and again


def pytest_collection_finish() -> None:
    gc.freeze()


# ---- suites that run only on request ----

#: `make test-lab` and `make e2e` run them.
ON_REQUEST = ("e2e", "long", "servers")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Ignores these folders unless the command line names them or something in them."""
    tests = Path(__file__).parent
    if collection_path.parent != tests or collection_path.name not in ON_REQUEST:
        return None
    named = [Path(config.invocation_params.dir, str(arg).partition("::")[0]).resolve() for arg in config.args]
    return None if any(path == collection_path or collection_path in path.parents for path in named) else True


# ---- tests that need strace ----

_skipped_without_strace: list[str] = []


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Skip tests that need strace if it is not installed. With REQUIRE_STRACE=1 they fail."""
    if item.get_closest_marker("strace") and shutil.which("strace") is None:
        if os.environ.get("REQUIRE_STRACE"):
            pytest.fail("strace is not installed, but REQUIRE_STRACE is set", pytrace=False)
        _skipped_without_strace.append(item.nodeid)
        pytest.skip("strace is not installed")


def command_to_repeat(nodeid: str, seed: int) -> str:
    if nodeid.startswith("tests/e2e/"):
        return f"sudo --preserve-env=PATH tests/e2e/run {shlex.quote(nodeid)} -s"
    return f".venv/bin/python -m pytest {shlex.quote(nodeid)} --randomly-seed={seed}"


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    """Print the commands that repeat the failed tests, and the tests that were skipped because strace is not installed."""
    failed = [report.nodeid for outcome in ("failed", "error") for report in terminalreporter.stats.get(outcome, ())]
    if failed:
        terminalreporter.section("to repeat the failed tests")
        for nodeid in dict.fromkeys(failed):
            terminalreporter.line(command_to_repeat(nodeid, config.getoption("randomly_seed", 0)))
    if _skipped_without_strace:
        terminalreporter.section("skipped because strace is not installed")
        for nodeid in _skipped_without_strace:
            terminalreporter.line(nodeid)
