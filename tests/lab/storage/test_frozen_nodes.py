"""Frozen nodes. Their silence does not prove that their Pods have ended (facts/kubernetes#silent-nodes, facts/ceph#frozen-writers)."""

from typing import Any

import pytest

from portkey_migrate.lab.machines.nodes import freeze, freeze_nodes_of
from portkey_migrate.lab.verdict import data_audit
from portkey_migrate.lab.world import Simulation

Operator = Any
APP = "vaultwarden"


def node_of(operator: Operator, cluster: str = "source") -> str:
    return str(operator.pods(cluster)[0]["spec"]["nodeName"])


def test_frozen_client_is_listed_as_a_watcher_for_thirty_seconds(operator: Operator, world: Simulation) -> None:
    """The volume stays attached after that."""
    freeze(world, "source", node_of(operator), 100.0)
    operator.wait(29)
    assert len(operator.watchers()) == 1
    operator.wait(2)
    assert operator.watchers() == []
    assert operator.objects("source", "VolumeAttachment")


def test_frozen_node_serves_no_users(operator: Operator, world: Simulation) -> None:
    """Requests hang until the node continues."""
    freeze(world, "source", node_of(operator), 20.0)
    assert operator.serving_cluster() == "none"
    operator.wait(21)
    assert operator.serving_cluster() == "source"
    assert data_audit.lost_writes(world, APP, world.started) == 0


def test_pod_and_attachment_exist_until_a_frozen_node_continues(operator: Operator, world: Simulation) -> None:
    """See facts/kubernetes#silent-nodes."""
    operator.pause_sync("source")
    operator.scale("source", 0)
    operator.wait_until(lambda: "deletionTimestamp" in operator.pods("source")[0]["metadata"])
    freeze_nodes_of(world, "source", APP, 40.0)
    operator.wait(39)
    assert operator.pods("source")
    assert operator.objects("source", "VolumeAttachment")
    operator.wait_until(lambda: not operator.objects("source", "VolumeAttachment"))


def start_target_beside_frozen_writer(operator: Operator, world: Simulation, *, add_to_blocklist: bool) -> None:
    """Start the target while the source's writer is frozen and no longer listed as a watcher."""
    operator.prepare_target()
    operator.pause_sync("source")
    (address,) = operator.watchers()
    freeze(world, "source", node_of(operator), 100.0)
    operator.wait(31)
    assert operator.watchers() == []
    if add_to_blocklist:
        assert operator.run("ceph", "osd", "blocklist", "add", address, "604800")["code"] == 0
    operator.fence("target", "10")
    operator.scale("target", 1)
    operator.wait_until(operator.watchers)
    operator.wait(100)


def test_frozen_writer_continues_to_write_beside_the_target(operator: Operator, world: Simulation) -> None:
    """An empty list of watchers does not prove that there is no writer."""
    start_target_beside_frozen_writer(operator, world, add_to_blocklist=False)
    assert len(operator.watchers()) == 2
    assert data_audit.two_writer_seconds(world, APP, world.started).same_image > 20


def test_blocklisted_writer_cannot_write_after_it_continues(operator: Operator, world: Simulation) -> None:
    """Its writes fail with error 108, even after the entry was removed (facts/ceph#blocklist)."""
    start_target_beside_frozen_writer(operator, world, add_to_blocklist=True)
    assert len(operator.watchers()) == 1
    assert data_audit.two_writer_seconds(world, APP, world.started) == (0.0, 0.0)
    listed = next(iter(world.ceph.blocked_addresses(world.now)))
    assert operator.run("ceph", "osd", "blocklist", "rm", listed)["code"] == 0
    assert len(operator.watchers()) == 1


def test_volume_is_detached_from_a_silent_node_after_six_minutes(operator: Operator, world: Simulation) -> None:
    """The Pod object still exists, and its process may still write."""
    operator.pause_sync("source")
    operator.scale("source", 0)
    operator.wait_until(lambda: "deletionTimestamp" in operator.pods("source")[0]["metadata"])
    freeze_nodes_of(world, "source", APP, 400.0)
    took = operator.wait_until(lambda: not operator.objects("source", "VolumeAttachment"), within=390)
    assert took == pytest.approx(360.0, abs=1.0)
    assert operator.pods("source")
    operator.wait(45)
    assert not operator.pods("source")


def test_silent_node_renews_no_lease_and_its_pods_become_unready(operator: Operator, world: Simulation) -> None:
    """The Pods become unready after about 50 s (facts/kubernetes#silent-nodes)."""
    node = node_of(operator)
    before = operator.get("source", "Lease", node, "kube-node-lease")["spec"]["renewTime"]
    freeze(world, "source", node, 100.0)
    operator.wait(45)
    assert world.environment.silent_nodes
    ready = [condition["status"] for condition in operator.pods("source")[0]["status"]["conditions"] if condition["type"] == "Ready"]
    assert ready == ["True"]
    operator.wait(10)
    ready = [condition["status"] for condition in operator.pods("source")[0]["status"]["conditions"] if condition["type"] == "Ready"]
    assert ready == ["False"]
    assert operator.get("source", "Lease", node, "kube-node-lease")["spec"]["renewTime"] <= max(before, "2026-01-10T13:30:10")
    operator.wait(60)
    assert operator.serving_cluster() == "source"
