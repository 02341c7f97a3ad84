"""A machine leaves K3s with replicas of Longhorn only while another one has the same data."""

from dataclasses import replace

import pytest

from portkey_migrate.core.items import Check
from portkey_migrate.core.model import Change, Observation
from portkey_migrate.machines.drain import Drain
from portkey_migrate.machines.recipes import convert
from tests.machines.k3s.test_machine_data import context_of, run
from tests.machines.k3s.test_node_checks import budget
from tests.machines.k3s.three_servers import MACHINE, NODE, pod, server
from tests.support.longhorn import LATER, VOLUME, replica
from tests.support.manifests import manifest

TWO = [VOLUME, replica("metal2"), replica("metal1")]
AT_RISK = {
    "last replica": TWO[:2],
    "unknown replicas": [VOLUME],
    "other replica has failed": [*TWO, replica("metal1", failedAt=LATER)],
    "other machine is not Ready": [*TWO, server("metal1", ready=False)],
    "other machine is cordoned": [*TWO, server("metal1") | {"spec": {"unschedulable": True}}],
}


def before_the_drain(objects, **plan):
    context = context_of(objects, **plan)
    context.key = ""
    return run(context)


def test_machine_may_leave_while_others_have_healthy_replicas():
    result = before_the_drain([*TWO, replica("metal0")])
    assert (result.verdict, result.for_the_question) == ("ok", "")


def test_question_names_the_volumes_that_keep_one_replica():
    result = before_the_drain(TWO)
    assert (result.verdict, result.for_the_question) == ("ok", "Without metal2, Longhorn has only one healthy replica of notes/data.")


@pytest.mark.parametrize("objects", AT_RISK.values(), ids=AT_RISK)
def test_volume_without_a_known_healthy_replica_elsewhere_blocks(objects):
    result = run(context_of(objects))
    assert result.verdict == "block"
    assert result.message.endswith("No other node is known to keep a healthy replica of notes/data")
    assert "kubectl --context talos get replicas.longhorn.io" in result.fix


def test_replicas_are_no_copy_when_k3s_ends():
    last_server = context_of(TWO)
    last_server.machine = replace(MACHINE, other_servers=())
    assert run(last_server).verdict == "block"
    assert run(context_of(TWO, all_at_once=True)).verdict == "block"
    assert run(context_of(TWO), "data-on-machines-is-in-the-plan").verdict == "block"


def test_last_replica_that_may_be_lost_blocks_until_longhorns_policy_lets_the_drain_end():
    result = before_the_drain(TWO[:2], leave_behind={"claims": ["notes/data"]})
    assert result.verdict == "block"
    assert '{"value":"allow-if-replica-is-stopped"}' in result.fix
    policy = manifest("Setting.longhorn.io/longhorn-system/node-drain-policy", value="allow-if-replica-is-stopped")
    result = before_the_drain([*TWO[:2], policy], leave_behind={"claims": ["notes/data"]})
    assert (result.verdict, "left behind" in result.for_the_question) == ("ok", True)


@pytest.mark.parametrize("others", [1, 2])
def test_replicas_are_read_again_after_the_drain(others):
    assert convert(NODE, replace(MACHINE, other_servers=MACHINE.other_servers[:others]))["removed"][0] == Check("node-disk-has-no-data")


@pytest.mark.parametrize("check", ["pods-fit-on-other-nodes", "drained-pods-come-back"])
@pytest.mark.parametrize("kind", ["InstanceManager", "ShareManager"])
def test_pods_of_longhorn_are_not_placed_or_restarted(home, check, kind):
    home.source.put(pod("engines", owner=kind, volumes=[{"hostPath": {"path": "/dev"}}]), budget("engines"))
    assert run(home.context(), check).verdict == "ok"


@pytest.mark.parametrize(("field", "evicts"), [("protected", False), ("pods", True)])
def test_drain_waits_for_longhorn_and_then_evicts_its_pod(home, field, evicts):
    context, step = home.context(), Drain("source", "metal2")
    context.get = lambda _: Observation({"pods": [], "blocked": [], "ending": [], field: ["longhorn-system/engines"]})
    result = step.verify(Change(step.ref(context), {}, {"pods": []}), context)
    assert (result.verdict, result.send_again) == ("not-yet", evicts)


def test_only_attacher_blocks_until_the_drain_has_begun(home):
    home.source.put(pod("csi-attacher", serviceAccountName="longhorn-service-account"), budget("csi-attacher"))
    before, begun = (run(replace(home.context(), key=key), "drained-pods-come-back") for key in ("", "pm-1a2b-7"))
    assert (before.verdict, begun.verdict) == ("block", "ok")
    assert before.fix == "kubectl --context talos -n csi-attacher scale deploy/csi-attacher --replicas=2"


def on_talos(home, objects, other_servers=()):
    home.target.put(server("metal1"), server("metal2"), *objects)
    home.machine = replace(MACHINE, other_servers=other_servers)
    return run(home.context(), "longhorn-volumes-are-redundant")


@pytest.mark.parametrize("risk", [risk for risk in AT_RISK if "cordoned" not in risk])
def test_question_of_the_last_server_names_degraded_volumes_of_talos(home, risk):
    result = on_talos(home, AT_RISK[risk])
    assert result.verdict == "warn"
    assert "a second healthy replica of notes/data" in result.for_the_question
    assert on_talos(home, AT_RISK[risk], MACHINE.other_servers).verdict == "skip"


@pytest.mark.parametrize("state", ["running", "stopped"])
def test_two_replicas_on_talos_are_enough(home, state):
    """The third one needs the machine that is being converted."""
    assert on_talos(home, [VOLUME, replica("metal1", state), replica("metal2", state), replica("", "stopped", healthyAt="")]).verdict == "ok"
