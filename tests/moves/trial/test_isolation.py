"""No code of a tried app runs without the policy. tests/e2e/areas/trials/test_trials.py shows that on Cilium, but in no sample."""

from dataclasses import replace

import pytest

from portkey_migrate.core.cluster.names import COPY_LABEL
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Change, Observation
from portkey_migrate.core.model.results import ok
from portkey_migrate.core.model.trials import JUDGING_STEP
from portkey_migrate.inspection.network.network_policies import applies_to
from portkey_migrate.moves.trial.isolation import TO_RECEIVERS, Isolation
from portkey_migrate.moves.trial.pods import PROBE, behind_probe
from portkey_migrate.moves.trial.steps import RemoveFromTrial, StartTrialPod
from tests.support.fake_clock import FakeClock
from tests.support.manifests import manifest
from tests.support.two_clusters import TwoClusters

ISOLATION = Isolation({"192.0.2.1:6443": "the K3s API server"}, "10.96.0.10:53", {"k8s-app": "kube-dns"})


def test_probe_holds_back_even_the_init_containers_of_the_app():
    first, second = behind_probe({"initContainers": [{"name": "greet"}]}, "python", ISOLATION.settings)["initContainers"]
    assert (first["name"], second["name"]) == (PROBE, "greet")
    assert "hold" in first["startupProbe"]["exec"]["command"]


def test_policy_lets_each_pod_reach_only_its_namespace_and_dns():
    policy = ISOLATION.policy
    own, dns = policy["egress"]
    assert (policy["podSelector"], policy["policyTypes"], own) == ({}, ["Ingress", "Egress"], {"to": [{"podSelector": {}}]})
    assert {port["port"] for port in dns["ports"]} == {53}


def test_policy_that_has_come_since_the_proof_keeps_the_app_from_starting():
    context = TwoClusters([], [manifest("NetworkPolicy/pm-try-wiki/generated", {"egress": [{}]})]).context()
    with pytest.raises(Blocked, match="the policy generated"):
        StartTrialPod("pm-try-wiki", "Pod", "wiki", {}, {}, ISOLATION, {}).first_change(Observation(None), context)


def test_removal_waits_for_a_pod_that_is_still_ending():
    pod, step = manifest("Pod/pm-try-wiki/wiki"), RemoveFromTrial("pm-try-wiki", "Pod", "wiki")
    pod["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    contexts = [TwoClusters([], on_talos).context() for on_talos in ([pod], [])]
    contexts = [replace(context, clock=FakeClock()) for context in contexts]
    assert [step.verify(Change(step.ref(context), {}, None), context).verdict for context in contexts] == ["not-yet", "ok"]


@pytest.mark.parametrize(("phase", "verdict"), [("Pending", "not-yet"), ("Running", "not-yet"), ("Succeeded", "ok"), ("Failed", "ok")])
def test_after_a_verdict_the_removal_waits_only_until_the_containers_have_ended(phase, verdict):
    pod = manifest("Pod/pm-try-wiki/wiki", status={"phase": phase})
    pod["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    context = replace(TwoClusters([], [pod]).context(), clock=FakeClock(), results={JUDGING_STEP: ok()})
    step = RemoveFromTrial("pm-try-wiki", "Pod", "wiki")
    assert step.verify(Change(step.ref(context), {}, None), context).verdict == verdict


def test_policy_for_the_copies_opens_no_pod_of_the_app():
    policy = {"spec": TO_RECEIVERS}
    assert applies_to(policy, {COPY_LABEL: "pm-copy-1"})
    assert not applies_to(policy, {"app": "wiki"})
    assert TO_RECEIVERS["policyTypes"] == ["Ingress"]
