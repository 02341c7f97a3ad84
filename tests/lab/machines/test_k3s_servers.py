"""K3s servers that are switched off, removed and brought back (facts/k3s#removing-a-server)."""

import pytest

from portkey_migrate.lab.api.message import Request
from portkey_migrate.lab.calls import Call
from tests.lab.machines.conftest import Home

REMOVE = {"metadata": {"annotations": {"etcd.k3s.cattle.io/remove": "true"}}}
REJOINS = {"config": {"server": "https://192.168.0.11:6443"}, "database": None}


def remove(home: Home, name: str) -> None:
    """Of three servers: power off, then delete the Node."""
    home.disk(name).content["enabled"] = False
    home.power(name, "shutdown")
    home.delete_node(name)
    home.wait_until(lambda: home.node(name) is None)


def test_processes_of_a_machine_that_is_off_are_dead(home: Home) -> None:
    """Unlike those of a frozen one: its volume loses its watcher after 30 s, and its Pod starts again elsewhere or after the boot."""
    (image,) = home.world.ceph.images.values()
    name = next(iter(image.clients))[1]
    assert home.world.environment.users.serving_cluster(home.world, "vaultwarden") == "source"
    home.power(name, "stop")
    assert home.world.environment.users.serving_cluster(home.world, "vaultwarden") == "none"
    assert len(home.world.ceph.watchers(home.world, image)) == 1
    home.wait(31)
    assert home.world.ceph.watchers(home.world, image) == []
    home.wait(25)
    assert not home.is_ready(name)
    home.power(name, "start")
    home.wait_until(lambda: home.is_ready(name))
    home.wait(60)
    assert home.world.environment.users.serving_cluster(home.world, "vaultwarden") == "source"
    assert all(pod["status"]["phase"] == "Running" for pod in home.pods_on(name))


def test_pods_of_a_deleted_node_are_deleted_and_start_elsewhere(home: Home) -> None:
    remove(home, "metal2")
    assert home.pods_on("metal2")
    home.wait(90)
    assert home.pods_on("metal2") == []


def test_first_of_three_servers_is_removed_without_a_gap(home: Home) -> None:
    remove(home, "metal2")
    assert (home.members(), home.accepts_writes(), home.world.control_planes.outages) == (["metal0", "metal1"], True, [])


def test_removed_server_rejoins_with_a_new_member(home: Home) -> None:
    remove(home, "metal2")
    home.disk("metal2").content.update(enabled=True, **REJOINS)
    home.power("metal2", "start")
    home.wait_until(lambda: home.is_ready("metal2"), within=200)
    assert home.members() == ["metal0", "metal1", "metal2"]
    assert not any(one.learner for one in home.etcd.members.values())
    assert home.world.k3s.second_clusters == []


def test_server_that_starts_on_the_data_of_a_removed_member_rejoins_later(home: Home) -> None:
    """It notes the removal, ends, and moves its data aside at the next start."""
    remove(home, "metal2")
    home.disk("metal2").content["enabled"] = True
    home.power("metal2", "start")
    home.wait_until(lambda: home.is_ready("metal2"), within=300)
    assert len(home.disk("metal2").content["aside"]) == 1


def test_removed_first_server_founds_a_second_cluster(home: Home) -> None:
    """Its configuration says cluster-init and names no other server (k3s-io/k3s#13623)."""
    remove(home, "metal0")
    home.disk("metal0").content["enabled"] = True
    home.power("metal0", "start")
    home.wait_until(lambda: home.world.k3s.second_clusters, within=300)
    assert home.node("metal0") is None


def test_annotation_removes_the_member_of_a_running_server(home: Home) -> None:
    """Of two servers. The process ends soon after, and systemd does not restart it."""
    remove(home, "metal2")
    home.machine("metal1").processes["no-restart"] = True
    home.wait(10)
    home.patch_node("metal1", REMOVE)
    home.wait_until(lambda: home.members() == ["metal0"])
    home.wait_until(home.accepts_writes, within=10)
    home.wait(60)
    assert "etcd.k3s.cattle.io/removed-node-name" in home.node("metal1")["metadata"]["annotations"]
    assert not home.world.k3s.is_active("metal1")
    assert home.pods_on("metal1"), "its containers continue"


def test_removed_server_that_systemd_restarts_comes_back(home: Home) -> None:
    """That is why the restart has to be switched off first."""
    remove(home, "metal2")
    home.wait(10)
    home.patch_node("metal1", REMOVE)
    home.wait_until(lambda: home.members() == ["metal0"])
    home.wait_until(lambda: home.members() == ["metal0", "metal1"], within=200)


def test_two_servers_stop_when_one_is_switched_off(home: Home) -> None:
    """Until it is back."""
    remove(home, "metal2")
    home.power("metal1", "stop")
    assert not home.accepts_writes()
    home.power("metal1", "start")
    home.wait_until(home.accepts_writes)
    (outage,) = home.world.control_planes.outages
    assert outage.end is not None
    assert not outage.planned


def test_last_server_ends_as_planned_and_starts_as_it_was(home: Home) -> None:
    remove(home, "metal2")
    home.wait(10)
    home.machine("metal1").processes["no-restart"] = True
    home.patch_node("metal1", REMOVE)
    home.wait_until(lambda: home.members() == ["metal0"])
    home.wait_until(home.accepts_writes)
    home.power("metal0", "shutdown")
    assert "source.lab" in home.world.refused_hosts
    assert home.world.control_planes.outages[-1].planned
    home.power("metal0", "start")
    home.wait_until(home.accepts_writes)
    assert home.members() == ["metal0"]


def test_disabled_k3s_does_not_start_at_boot(home: Home) -> None:
    home.disk("metal2").content["enabled"] = False
    home.power("metal2", "shutdown")
    home.power("metal2", "start")
    home.wait(200)
    assert (home.machine("metal2").running, home.world.k3s.is_active("metal2"), home.is_ready("metal2")) == ("k3s", False, False)


def request(home: Home, method: str, path: str, body: bytes = b"") -> Call:
    """A request of `migrate`, which has been sent."""
    token = next(iter(home.world.tokens["source"]))
    headers = {"authorization": f"Bearer {token}", "content-type": "application/merge-patch+json"}
    call = Call(1, "session", "main", "api", "source", Request.of(method, path, headers, body), mutating=method != "GET")
    home.world.send(call)
    return call


@pytest.mark.parametrize(
    ("path", "seconds", "status"),
    [("/version", 1.0, 200), ("/api/v1/nodes?resourceVersion=0", 1.0, 200), ("/api/v1/nodes", 16.0, 500), ("/api/v1/nodes/metal1", 16.0, 500)],
)
def test_only_the_memory_of_the_api_server_answers_without_a_quorum(path: str, seconds: float, status: int, home: Home) -> None:
    """Other requests fail after 15 s (facts/etcd#without-a-quorum)."""
    remove(home, "metal2")
    home.power("metal1", "stop")
    call = request(home, "GET", path)
    home.wait(seconds)
    assert call.response.status == status
    assert status == 200 or b"etcdserver: request timed out" in call.response.body


def test_change_waits_for_a_short_election(home: Home) -> None:
    remove(home, "metal2")
    home.wait(10)
    leader = home.etcd.members[home.etcd.leader].name.partition("-")[0]
    home.machine(leader).processes["no-restart"] = True
    home.patch_node(leader, REMOVE)
    home.wait_until(lambda: not home.accepts_writes())
    call = request(home, "PATCH", "/api/v1/nodes/metal0", b'{"metadata": {"labels": {"a": "b"}}}')
    took = home.wait_until(lambda: call.response is not None, within=11)
    assert (call.response.status, took > 4) == (200, True)
