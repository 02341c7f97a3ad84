"""The steps on K3s' nodes and machines: what they change, and when they are complete."""

from dataclasses import replace
from typing import Any

import pytest

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, Unreachable
from portkey_migrate.core.migration import PlannedCall
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.core.steps import Step
from portkey_migrate.machines.drain import Drain, RestartPod
from portkey_migrate.machines.k3s.hosts import CopyK3sEtcdSnapshot, DisableK3s, JoinThrough, K3sEtcdSnapshot, KeepK3sStopped, StartK3s, StopK3s
from portkey_migrate.machines.k3s.reboots import LockKured, stop_updates
from portkey_migrate.machines.nodes import Cordon, RestoreLabelsAndTaints
from portkey_migrate.moves.checks import permissions
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.systems.k3s.k3s_service import K3sService
from tests.machines.k3s.three_servers import Home, server

MACHINE = "metal2@192.168.0.13"


class Objects:
    """A system with one object."""

    def __init__(self, **values: Any) -> None:
        self.values = values

    def read(self, ref: Ref) -> Observation:
        return Observation(self.values or None)

    def kubectl(self):
        return ("kubectl", "--context", "k3s")


def looked(context: Context, system: str, step: Step, after: dict[str, Any] | None, **values: Any) -> str:
    """The verdict of a step's verification for an object with these values."""
    context.systems = {**context.systems, system: Objects(**values)}  # type: ignore[dict-item]  # a step only reads
    return step.verify(Change(Ref(system, "X", "", "x"), {}, after), context).verdict


def test_k3s_is_disabled_kept_stopped_and_stopped(home: Home) -> None:
    """The unit is the one that the machine has. Later steps use the recorded one, because the machine can be off."""
    context, seen = home.context(), Observation({"enabled": True})
    assert DisableK3s("metal2").ref(context) == Ref("hosts", "Unit", MACHINE, "k3s.service")
    assert [step.desired(seen, context) for step in (DisableK3s("metal2"), KeepK3sStopped("metal2"), StopK3s("metal2"))] == [
        {"enabled": False}, {"restarts": False}, {"active": False},
    ]  # fmt: skip
    home.answers["service"] = K3sService(unit="k3s-node.service")
    context.changes = {"disable-k3s:metal2": Change(DisableK3s("metal2").ref(context), {}, {})}
    del home.answers["service"]
    assert StartK3s("metal2").ref(context).name == "k3s-node.service"
    with pytest.raises(Blocked, match="has no k3s-node"):
        DisableK3s("metal2").desired(Observation(None), context)


def test_server_joins_through_another_one_that_is_ready(home: Home) -> None:
    home.source.put(server("metal0", ready=False))
    step = JoinThrough("metal2")
    assert step.sent_only(home.context()) == {"server": "192.168.0.12", "service": home.answers["service"]._asdict()}
    home.source.put(server("metal1", ready=False))
    with pytest.raises(Blocked, match="no other Ready K3s server"):
        step.sent_only(home.context())


def test_rollback_joins_only_a_server_that_was_removed(home: Home) -> None:
    """The last server keeps its database, and K3s that was never disabled needs no start."""
    change = Change(Ref("source", "Node", "", "metal2"), {}, None)
    assert not JoinThrough("metal2").rolls_back({"disable-k3s:metal2": change})
    assert JoinThrough("metal2").rolls_back({"delete-node:source/metal2": change})
    assert JoinThrough("metal2").rolls_back({"remove-etcd-member:metal2": change})
    assert StartK3s("metal2").rolls_back({"disable-k3s:metal2": change})
    assert not StartK3s("metal2").rolls_back({"cordon:source/metal2": change})


def test_lost_taints_are_added_when_the_node_has_started(home: Home) -> None:
    """A controller that removes its own taint meanwhile would look like somebody else's change."""
    slow, step = {"key": "slow", "effect": "NoSchedule"}, RestoreLabelsAndTaints("metal2")
    home.machine = replace(home.machine, labels={"rack": "top", "kubernetes.io/hostname": "old"}, taints=(slow,))
    context, spec = home.context(), home.source.objects["Node", "", "metal2"]["spec"]
    spec["taints"] = [{"key": "node.kubernetes.io/not-ready", "effect": "NoExecute"}]
    with pytest.raises(Unreachable, match="still has the taint"):
        step.observe(step.ref(context), context, attempted=False)
    spec["taints"] = [gpu := {"key": "gpu", "effect": "NoSchedule"}]
    observed = step.observe(step.ref(context), context, attempted=False)
    assert step.desired(observed, context) == {"metadata.labels.rack": "top", "spec.taints": [gpu, slow]}


def test_snapshot_is_copied_from_the_server_that_has_taken_it(home: Home) -> None:
    """Even if another server is the first one by then."""
    context = home.context()
    ref = K3sEtcdSnapshot().ref(context)
    assert ref == Ref("hosts", "EtcdSnapshot", "metal0@192.168.0.11", context.key)
    context.changes = {"k3s-etcd-snapshot": Change(ref, None, {})}
    home.source.put(server("metal0", ready=False))
    assert CopyK3sEtcdSnapshot().ref(context.refresh()) == Ref("hosts", "SnapshotCopy", "metal0@192.168.0.11", context.key)


@pytest.mark.parametrize(
    ("pods", "blocked", "ending", "verdict"),
    [([], [], [], "ok"), ([], [], ["web/a"], "not-yet"), (["web/a"], [], [], "not-yet"), ([], ["web/a"], [], "block")],
)
def test_drain_ends_when_all_pods_have_ended(home: Home, pods: list[str], blocked: list[str], ending: list[str], verdict: str) -> None:
    assert looked(home.context(), "source", Drain("source", "metal2"), {"pods": []}, pods=pods, blocked=blocked, ending=ending) == verdict


def test_updates_are_stopped_only_where_they_exist(home: Home) -> None:
    context = home.context()
    for step in (*stop_updates("metal2"), LockKured()):
        assert step.desired(Observation(None), context) is None
        assert step.desired(Observation({}), context)


def test_drain_needs_the_permission_to_evict(home: Home) -> None:
    """A role for `pods` does not include it."""
    context, step = home.context(), Drain("source", "metal2")
    context.migration.planned_calls = lambda: [PlannedCall(verb, ref) for verb, ref in step.possible_calls(context)]
    assert [str(one) for one in permissions.needed_for(context.migration.planned_calls())] == [
        "create Pod/eviction in the cluster on K3s", "list PodDisruptionBudget in the cluster on K3s",
    ]  # fmt: skip


@pytest.mark.parametrize(
    "step", [Cordon("source", "metal2"), Drain("source", "metal2"), RestartPod("source", "metal2"), JoinThrough("metal2"), CopyK3sEtcdSnapshot()]
)
def test_step_is_created_again_from_the_journal(step: Step) -> None:
    assert stored_items.step_from_data(step.data()) == step
