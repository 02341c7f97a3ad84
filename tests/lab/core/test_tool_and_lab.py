"""HTTP requests against the lab's process: virtual time, order, faults and interrupted clients."""

import http.client
import json
import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.lab.api.rights import ADMIN, User
from portkey_migrate.lab.connection.client import Lab
from portkey_migrate.lab.connection.frames import pack
from portkey_migrate.lab.connection.server import Server
from portkey_migrate.lab.faults import PlannedFault
from portkey_migrate.lab.objects.store import Writer
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds import catalog as worlds

HEADERS = {"Authorization": "Bearer t", "Content-Type": "application/json", "User-Agent": "portkey-migrate/test"}


def new_world(seed: int = 1) -> Simulation:
    simulation = Simulation(seed, "test")
    simulation.store.add_cluster("source")
    simulation.tokens = {"source": {"t": User("tool", (), (ADMIN,))}}
    simulation.hosts = {"source.lab": "source"}
    simulation.releases = {"source": "v1.33.6+k3s1"}
    simulation.store.create(
        "source", "Namespace", {"metadata": {"name": "a"}, "spec": {"finalizers": ["kubernetes"]}, "status": {"phase": "Active"}}, Writer("test")
    )
    return simulation


class Api:
    """One HTTP connection to the lab."""

    def __init__(self, lab: Lab, timeout: float = 60.0) -> None:
        self.connection = http.client.HTTPConnection("source.lab", 6443, timeout=timeout)
        self.connection.sock = lab.transport.connect("source.lab", 6443, timeout)

    def __call__(self, method: str, path: str, body: Any = None, token: str = "") -> tuple[int, Any]:
        content = json.dumps(body) if body is not None else None
        content_type = {"Content-Type": "application/merge-patch+json"} if method == "PATCH" else {}
        self.connection.request(method, path, content, {**HEADERS, **content_type, "X-Portkey-Step": token})
        response = self.connection.getresponse()
        return response.status, json.loads(response.read())


def config_map(name: str, **data: str) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "a"}, "data": data}


MAPS = "/api/v1/namespaces/a/configmaps"


@contextmanager
def running_lab(world: Simulation, folder: Path) -> Iterator[tuple[Server, str]]:
    """Run the lab in a thread. The calling thread is the client."""
    socket_path = str(folder / "lab.sock")
    control, control_of_server = socket.socketpair()
    server = Server(world, socket_path, None)
    server.read_control_requests(control_of_server)
    thread = threading.Thread(target=server.serve, daemon=True)
    thread.start()
    try:
        yield server, socket_path
    finally:
        control.sendall(pack({"do": "quit"}))
        thread.join(10)
        control.close()
        server.close()


@pytest.fixture
def run(tmp_path: Path) -> Callable[..., Any]:
    def run_client(client: Callable[[Lab], Any], world: Simulation | None = None) -> tuple[Any, Simulation]:
        world = world or new_world()
        with running_lab(world, tmp_path) as (_, socket_path):
            lab = Lab(socket_path)
            result = client(lab)
            lab.connection.close()
        return result, world

    return run_client


def test_call_takes_virtual_time_and_a_connection_is_reused(run: Callable[..., Any]) -> None:
    def client(lab: Lab) -> list[Any]:
        api = Api(lab)
        started = lab.clock.monotonic()
        return [api("POST", MAPS, config_map("x", k="v"))[0], api("GET", f"{MAPS}/x")[1]["data"], lab.clock.monotonic() - started]

    (status, data, took), _ = run(client)
    assert (status, data) == (201, {"k": "v"})
    assert 0.007 < took < 0.1


def test_sleeping_for_a_week_takes_no_real_time(run: Callable[..., Any]) -> None:
    def client(lab: Lab) -> float:
        started = lab.clock.monotonic()
        lab.clock.sleep(7 * 86400)
        return lab.clock.monotonic() - started

    assert run(client)[0] == 7 * 86400


def test_parallel_tasks_run_one_at_a_time_in_a_fixed_order(run: Callable[..., Any]) -> None:
    """Eight threads create objects. The ledger has the same order in each run."""

    def client(lab: Lab) -> list[Any]:
        def job(n: int) -> Callable[[], Any]:
            return lambda: [Api(lab)("POST", MAPS, config_map(f"n{n}-{m}"))[0] for m in range(3)]

        return lab.tasks.run_all([(f"job{n}", job(n)) for n in range(8)])

    statuses, first_world = run(client)
    _, second_world = run(client)
    assert statuses == [[201, 201, 201]] * 8
    assert [(line["t"], line["name"]) for line in first_world.store.ledger] == [(line["t"], line["name"]) for line in second_world.store.ledger]


def test_failed_task_returns_its_exception_and_the_others_their_results(run: Callable[..., Any]) -> None:
    def bad() -> None:
        raise ValueError("no")

    results, _ = run(lambda lab: lab.tasks.run_all([("bad", bad), ("good", lambda: 1)]))
    assert isinstance(results[0], ValueError)
    assert results[1] == 1


def test_watch_reports_a_change_by_another_thread_at_once(run: Callable[..., Any]) -> None:
    def client(lab: Lab) -> list[Any]:
        def watch() -> tuple[str, float]:
            api = Api(lab)
            api.connection.request("GET", f"{MAPS}?watch=true&resourceVersion=0&timeoutSeconds=30", headers=HEADERS)
            line = json.loads(api.connection.getresponse().readline())
            return line["object"]["metadata"]["name"], lab.clock.monotonic()

        def write() -> float:
            lab.clock.sleep(5)
            Api(lab)("POST", MAPS, config_map("late"))
            return lab.clock.monotonic()

        return lab.tasks.run_all([("watch", watch), ("write", write)])

    ((name, seen), written), _ = run(client)
    assert name == "late"
    assert abs(seen - written) < 0.05


def test_watch_sends_its_response_header_before_the_first_event(run: Callable[..., Any], monkeypatch: pytest.MonkeyPatch) -> None:
    """This also applies to a change between the request and the header.

    Otherwise the client reads the event as a status line and closes the watch.
    """
    world = new_world()
    fixed = {"watch-line": 0.001, "api-reply": 0.005}
    original_latency = world.latency
    monkeypatch.setattr(world, "latency", lambda name, purpose="": fixed.get(name) or original_latency(name, purpose))

    def client(lab: Lab) -> list[Any]:
        def watch() -> list[str]:
            seen = []
            for _ in range(40):
                api = Api(lab)
                version = api("GET", MAPS)[1]["metadata"]["resourceVersion"]
                api.connection.request("GET", f"{MAPS}?watch=true&resourceVersion={version}&timeoutSeconds=30", headers=HEADERS)
                seen.append(json.loads(api.connection.getresponse().readline())["type"])
                api.connection.close()
            return seen

        def write(name: str) -> None:
            api = Api(lab)
            api("POST", MAPS, config_map(name))
            for n in range(100):
                api("PATCH", f"{MAPS}/{name}", {"data": {"n": str(n)}})

        writers = [(name, lambda name=name: write(name)) for name in ("a", "b", "c")]
        return lab.tasks.run_all([("watch", watch), *writers])

    (seen, *_), _ = run(client, world)
    assert not isinstance(seen, Exception), seen
    assert len(seen) == 40
    assert set(seen) <= {"ADDED", "MODIFIED"}


def test_watch_without_events_ends_after_timeout_seconds(run: Callable[..., Any]) -> None:
    def client(lab: Lab) -> tuple[bytes, float]:
        api, started = Api(lab), lab.clock.monotonic()
        api.connection.request("GET", f"{MAPS}?watch=true&resourceVersion=101&timeoutSeconds=30", headers=HEADERS)
        return api.connection.getresponse().read(), lab.clock.monotonic() - started

    (body, took), _ = run(client)
    assert body == b""
    assert 30 <= took < 30.1


def test_lost_reply_raises_a_connection_error_and_keeps_the_effect(run: Callable[..., Any]) -> None:
    world = new_world()
    world.faults.planned = [PlannedFault("reply-lost", 1)]
    world.faults.silent = True  # the client gets an error and does not wait for a timeout

    def client(lab: Lab) -> int:
        with pytest.raises(ConnectionResetError):
            Api(lab)("POST", MAPS, config_map("x"))
        return Api(lab)("GET", f"{MAPS}/x")[0]

    assert run(client, world)[0] == 200
    assert world.faults.planned[0].hit[0]["at"].startswith("POST a/configmaps@source")


@pytest.mark.parametrize(("lands_after", "second_status"), [("look", 409), ("send", 201)])
def test_delayed_duplicate_takes_effect_after_the_next_read(run: Callable[..., Any], lands_after: str, second_status: int) -> None:
    """The read returns 404. The first request then takes effect before the second one or after it."""
    world = new_world()
    world.faults.planned, world.faults.lands_after = [PlannedFault("delayed-duplicate", 1)], lands_after

    def client(lab: Lab) -> tuple[int, int]:
        with pytest.raises(ConnectionResetError):
            Api(lab)("POST", MAPS, config_map("x", who="first"))
        api = Api(lab)
        return api("GET", f"{MAPS}/x")[0], api("POST", MAPS, config_map("x", who="second"))[0]

    assert run(client, world)[0] == (404, second_status)
    world.run_until(world.now + 100)
    assert [line["status"] for line in world.store.ledger if line["kind"] == "ConfigMap"] == [201, 409]


def test_conflict_fault_returns_409_and_changes_nothing(run: Callable[..., Any]) -> None:
    world = new_world()
    world.faults.planned = [PlannedFault("conflict", 1)]
    status, _ = run(lambda lab: Api(lab)("POST", MAPS, config_map("x")), world)[0]
    assert status == 409
    assert world.store.get("source", "ConfigMap", "a", "x") is None


def test_client_timeout_uses_virtual_time_and_keeps_the_effect(run: Callable[..., Any]) -> None:
    def client(lab: Lab) -> bool:
        with pytest.raises(TimeoutError):
            Api(lab, timeout=0.001)("POST", MAPS, config_map("x"))
        lab.clock.sleep(1)
        return Api(lab)("GET", f"{MAPS}/x")[0] == 200

    assert run(client)[0]


def test_connection_to_an_unknown_host_is_refused(run: Callable[..., Any]) -> None:
    def client(lab: Lab) -> None:
        with pytest.raises(ConnectionRefusedError):
            lab.transport.connect("nowhere.lab", 6443, 1)

    run(client)


def test_request_of_a_killed_client_still_takes_effect(tmp_path: Path) -> None:
    world = new_world()
    with running_lab(world, tmp_path) as (_, socket_path):
        killed = Lab(socket_path)
        api = Api(killed)
        api.connection.request("POST", MAPS, json.dumps(config_map("x")), HEADERS)
        killed.connection.close()
        lab = Lab(socket_path)
        lab.clock.sleep(1)
        assert Api(lab)("GET", f"{MAPS}/x")[0] == 200
        lab.connection.close()


def test_fetch_interrupted_by_a_fault_reports_a_cut_connection(run: Callable[..., Any]) -> None:
    world = worlds.make("small", 1)
    world.faults.planned = [PlannedFault("server-error", 1, "any")]
    reply, _ = run(lambda lab: lab.transport.fetch("192.168.0.224", "speedtest.themainfreak.com", "/", 5.0), world)
    assert (reply.status, reply.error) == (0, "the connection was cut")
