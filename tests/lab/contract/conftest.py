"""Runs the contract tests against the lab or a real API server. Only `eventually` and the connection differ.

    pytest tests/lab/contract                          the lab
    KUBECONFIG=… pytest tests/lab/contract             a real API server, as administrator; `-m "not controllers"` without a controller-manager

On a real server, most objects are in a namespace `contract-…`, which is deleted at the end.
"""

import os
import queue
import selectors
import socket
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Protocol

import pytest

from tests.lab.contract.client import HANG, Api

KUBECONFIG = os.environ.get("KUBECONFIG", "")  # read at import, because the tests run without this variable
COMPACT_REQUEST = os.environ.get("CONTRACT_FORGET", "")


class Eventually(Protocol):
    def __call__(self, condition: Callable[[], object], within: float = 15.0) -> None: ...


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "controllers: needs a controller-manager (or the lab's)")
    config.addinivalue_line("markers", "lab_users: needs a user without rights, whose token the lab gives")


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """The tests of a real server need the network, and wait."""
    for item in items:
        if KUBECONFIG and Path(__file__).parent in item.path.parents:
            item.add_marker(pytest.mark.world("network", "sleep"))
            if item.get_closest_marker("lab_users") and "CONTRACT_WEAK_TOKEN" not in os.environ:
                item.add_marker(pytest.mark.skip("CONTRACT_WEAK_TOKEN is not set: the token of a user with few permissions"))


class _Lab:
    """The lab behind an HTTPS server, in a thread. Its time advances only when a test asks for it."""

    def __init__(self, folder: Path) -> None:
        from portkey_migrate.lab.api.rights import ADMIN, Rule, User
        from portkey_migrate.lab.connection.https_server import HttpsServer
        from portkey_migrate.lab.controllers.budgets import Quotas
        from portkey_migrate.lab.controllers.deletion import GarbageCollector, Namespaces, Protection
        from portkey_migrate.lab.initial_objects import kubeconfig_text
        from portkey_migrate.lab.objects.store import Writer
        from portkey_migrate.lab.world import Simulation

        self.world = Simulation(1, "contract")
        self.world.store.add_cluster("lab")
        self.world.tokens["lab"] = {
            "admin": User("admin", ("system:authenticated",), (ADMIN,)),
            "weak": User("system:serviceaccount:default:weak", ("system:authenticated",), (Rule(("get",), ("",), ("configmaps",)),)),
        }
        self.world.releases["lab"] = "v1.35.4"
        for name in ("default", "kube-system"):
            self.world.store.create("lab", "Namespace", {"metadata": {"name": name}, "status": {"phase": "Active"}}, Writer("world"))
        self.controllers = [make("lab") for make in (Namespaces, GarbageCollector, Protection, Quotas)]
        for controller in self.controllers:
            self.world.add(controller)
        self.selector = selectors.DefaultSelector()
        self.https_server = HttpsServer(self.world, self.selector)
        self.kubeconfig = folder / "kubeconfig"
        self.kubeconfig.write_text(kubeconfig_text({"lab": (self.https_server.kubeconfig_cluster("lab"), "admin")}))
        self._calls: queue.SimpleQueue[tuple[Callable[[], Any], queue.SimpleQueue[Any]]] = queue.SimpleQueue()
        self._wakeup_sender, receiver = socket.socketpair()
        self._wakeup_receiver = receiver
        self.selector.register(receiver, selectors.EVENT_READ, self.ready)
        self._running = True
        self._thread = threading.Thread(target=self._loop, name="lab")
        self._thread.start()

    def ready(self) -> None:
        """Run a call that another thread has sent."""
        self._wakeup_receiver.recv(1)
        call, results = self._calls.get()
        results.put(call())

    def _loop(self) -> None:
        while self._running:
            for key, _ in self.selector.select():
                key.data()
            self.https_server.send_watch_events()
        self.https_server.close()

    def _run(self, call: Callable[[], Any]) -> Any:
        results: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self._calls.put((call, results))
        self._wakeup_sender.send(b"!")
        return results.get(timeout=HANG)

    def advance(self, until: float) -> bool:
        """Advance to the next event or to the end of a watch, but not beyond `until`. Return False if there is none."""

        def advanced() -> bool:
            ends = [connection.watch.until for connection in self.https_server.connections if connection.watch is not None]
            times = [time_ for time_ in (self.world.next_time, *ends) if time_ is not None and time_ >= self.world.now]
            time_ = min(times, default=None)
            if time_ is None or time_ > until:
                return False
            self.world.run_until(time_)
            return True

        return bool(self._run(advanced))

    @property
    def now(self) -> float:
        return float(self._run(lambda: self.world.now))

    def compact(self) -> None:
        """Forget all changes, so that an older watch gets a 410."""
        store = self.world.store
        self._run(lambda: store.oldest_version.update(store.versions))

    def close(self) -> None:
        def stop() -> None:
            self._running = False

        self._run(stop)
        self._thread.join(timeout=10)
        self.selector.close()
        self._wakeup_sender.close()
        self._wakeup_receiver.close()


@pytest.fixture(scope="session")
def _lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[_Lab | None]:
    if KUBECONFIG:
        yield None
        return
    lab = _Lab(tmp_path_factory.mktemp("door"))
    yield lab
    lab.close()


@pytest.fixture(scope="session")
def api(_lab: _Lab | None) -> Iterator[Api]:
    """The client of an administrator."""
    client = Api(Path(KUBECONFIG) if _lab is None else _lab.kubeconfig)
    yield client
    client.close()


@pytest.fixture
def restricted_api(api: Api) -> Iterator[Api]:
    """A client that can only get ConfigMaps."""
    with api.as_user(os.environ.get("CONTRACT_WEAK_TOKEN", "") if KUBECONFIG else "weak") as client:
        yield client


@pytest.fixture
def compact(_lab: _Lab | None) -> Callable[[], None]:
    """Make the server compact its history."""
    if _lab is not None:
        return _lab.compact
    if not COMPACT_REQUEST:
        pytest.skip("a real server needs a restart: this test creates the file CONTRACT_FORGET and waits until somebody deletes it")

    def request_restart() -> None:
        Path(COMPACT_REQUEST).touch()
        deadline = time.monotonic() + HANG
        while Path(COMPACT_REQUEST).exists():
            assert time.monotonic() < deadline, "the server was not restarted"
            time.sleep(0.05)

    return request_restart


@pytest.fixture
def eventually(_lab: _Lab | None) -> Eventually:
    """Wait for a condition. The lab's time advances event by event, and a real server is polled. `within` is in seconds of the lab's time."""

    def poll(condition: Callable[[], object], pause: Callable[[], None]) -> None:
        until = time.monotonic() + HANG
        while not condition():
            assert time.monotonic() < until, f"not within {HANG:.0f} s"
            pause()

    def wait_in_lab(condition: Callable[[], object], within: float = 15.0) -> None:
        assert _lab is not None
        until = _lab.now + within
        while not condition():
            if not _lab.advance(until):
                poll(condition, os.sched_yield)  # the last response may not have arrived yet
                return

    def wait_on_server(condition: Callable[[], object], within: float = 15.0) -> None:
        poll(condition, lambda: time.sleep(0.05))

    return wait_on_server if _lab is None else wait_in_lab


@pytest.fixture(scope="session")
def namespace(api: Api) -> Iterator[str]:
    """The namespace of this run."""
    name = f"contract-{os.getpid()}"
    created = api.post("/api/v1/namespaces", {"metadata": {"name": name}})
    assert created.status == 201
    yield name
    api.delete(f"/api/v1/namespaces/{name}")


@pytest.fixture
def name(request: pytest.FixtureRequest) -> str:
    """A name that no other test uses."""
    return str(request.node.name).replace("_", "-").replace("[", "-").replace("]", "").lower()[:50].strip("-.")


@pytest.fixture
def maps(namespace: str) -> str:
    """The path of the ConfigMaps of this run."""
    return f"/api/v1/namespaces/{namespace}/configmaps"


@pytest.fixture
def deployments(namespace: str) -> str:
    return f"/apis/apps/v1/namespaces/{namespace}/deployments"


@pytest.fixture
def pods(namespace: str) -> str:
    return f"/api/v1/namespaces/{namespace}/pods"
