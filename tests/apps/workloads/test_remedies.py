"""The remedy for a Pod that Talos cannot run is that of the unmet demand, and the check passes once it is followed."""

from dataclasses import replace

import pytest

from portkey_migrate.apps.workloads import sysctls
from portkey_migrate.apps.workloads.pod_remedies import admit_pod, run_pod
from portkey_migrate.core.model import Member
from portkey_migrate.inspection.workloads.pod_security import needs_privileged
from tests.support.demanding_app import ROLE, all_at_once, first_yaml, home_with, node, pasted, setting

HOSTNAME = "kubernetes.io/hostname"
SELECTORS = "node-selectors-match"
SYSCTLS = "target-allows-the-sysctls"
FORWARD = "net.ipv4.ip_forward"


def test_name_and_label_each_get_their_own_remedy():
    home = home_with(pods={"nodeSelector": {HOSTNAME: "attic", "disk": "large"}})
    label, name = pasted(home.check(SELECTORS))
    assert name == "node-names: { attic: cellar }\n"
    assert label.replace("\\", "").split()[-4:] == ["label", "node", "cellar", "disk=large"]
    home.plan = replace(home.plan, node_names={"attic": "cellar"})
    assert pasted(home.check(SELECTORS)) == [label]
    home.systems["target"].put(node("cellar", labels={"disk": "large"}))
    assert home.check(SELECTORS).verdict == "ok"


def test_wrong_name_in_the_plan_is_corrected():
    home = home_with(pods={"nodeName": "attic"})
    home.plan = replace(home.plan, node_names={"attic": "celar"})
    home.plan = replace(home.plan, node_names=first_yaml(home.check(SELECTORS))["node-names"])
    assert home.check(SELECTORS).verdict == "ok"


@pytest.mark.parametrize("cellar", [{"labels": {"disk": "small"}}, {"taints": [{"key": "reserved", "effect": "NoSchedule"}]}])
def test_label_goes_to_a_node_on_which_it_helps_and_replaces_none(cellar):
    home = home_with(pods={"nodeSelector": {"disk": "large"}}, target=[node("cellar", **cellar), node("shed")])
    assert "label node shed" in home.check(SELECTORS).fix


@pytest.mark.parametrize("selector", [{ROLE: "true"}, {"kubernetes.io/arch": "arm64"}])
def test_label_that_talos_decides_on_is_not_proposed(selector):
    assert home_with(pods={"nodeSelector": selector}).check(SELECTORS).fix.startswith("remove the selector")


def test_label_that_ends_with_k3s_is_a_loss_until_a_patch_has_it(tmp_path):
    home = all_at_once(home_with(pods={"nodeSelector": {"disk": "large", "node-role.kubernetes.io/master": "true"}}), tmp_path, "labels.yaml")
    result = home.check(SELECTORS)
    assert result.verdict == "block"
    assert "disk" not in result.message
    patch, acceptance = pasted(result)
    assert acceptance == "- app/wiki:node-labels:wiki\n"
    (tmp_path / "labels.yaml").write_text(patch)
    assert home.check(SELECTORS).verdict == "ok"


@pytest.mark.parametrize(
    ("name", "allowed", "verdict"),
    [
        (FORWARD, {"cellar": [], "shed": []}, "block"),
        (FORWARD, {"cellar": [FORWARD], "shed": []}, "block"),
        (FORWARD, {"cellar": [FORWARD], "shed": ["net.*"]}, "ok"),
        ("net/ipv4/ip_forward", {"cellar": [FORWARD], "shed": ["net/*"]}, "ok"),
        (FORWARD, {}, "warn"),
        ("net.ipv4.ip_unprivileged_port_start", {}, "skip"),
    ],
)
def test_each_node_that_can_get_the_pod_has_to_allow_its_sysctls(name, allowed, verdict):
    home = home_with(pods=setting(name), target=[node("shed"), node("loft", taints=[{"key": "reserved", "effect": "NoSchedule"}])])
    home.systems["target"].kubelet_settings = {on: {"allowedUnsafeSysctls": patterns} for on, patterns in allowed.items()}.get
    assert home.check(SYSCTLS).verdict == verdict
    assert needs_privileged(setting(name)) == (verdict != "skip")


def test_unread_kubelet_blocks_the_pods_of_an_operator_because_no_placeholder_tests_them(monkeypatch):
    home = home_with()
    home.systems["target"].kubelet_settings = lambda _: None
    monkeypatch.setattr(sysctls, "_pods", lambda _: [(Member("Pad.home.example", "pad", 1, "wiki"), setting(FORWARD))])
    assert home.check(SYSCTLS).fix.endswith("- app/wiki:untried:pad")


def test_sysctls_block_a_move_of_everything_until_the_plan_has_the_patch(tmp_path):
    home = all_at_once(home_with(pods=setting(FORWARD, "net.core.somaxconn")), tmp_path)
    result = home.check(SYSCTLS)
    assert result.verdict == "block"
    assert "add sysctls.yaml to the list `target.machines.patches`" in result.fix
    (tmp_path / "sysctls.yaml").write_text(pasted(result)[0])
    assert all_at_once(home, tmp_path, "sysctls.yaml").check(SYSCTLS).verdict == "ok"

    (tmp_path / "own.yaml").write_text("machine: {kubelet: {extraArgs: {allowed-unsafe-sysctls: net.core.somaxconn}}}")
    assert "add the names there" in all_at_once(home, tmp_path, "own.yaml", "sysctls.yaml").check(SYSCTLS).fix


@pytest.mark.parametrize(
    ("taint", "problem", "remedy"),
    [
        ("reserved", "1 node(s) had untolerated taint(s).", "reserved:NoSchedule-"),
        (ROLE, "1 node(s) had untolerated taint(s).", "allowSchedulingOnControlPlanes: true"),
        ("", "1 Insufficient memory. preemption: none", "give Talos more memory,"),
        ("", "1 Insufficient gpu.intel.com/i915.", "the device plugin that offers gpu.intel.com/i915 on"),
        ("", "1 node(s) didn't match pod anti-affinity rules.", "a node for each Pod"),
        ("", "container web: ErrImagePull: not found", "for this registry"),
    ],
)
def test_refused_placeholder_gets_the_remedy_of_its_cause(taint, problem, remedy):
    home = home_with(target=[node("cellar", taints=[{"key": taint, "effect": "NoSchedule"}] if taint else [])])
    inventory = home.inventory()
    assert remedy in " ".join(map(str, run_pod(home.context(inventory), inventory.members[0], {}, problem)))


@pytest.mark.parametrize(
    ("refusal", "remedy"),
    [
        ('violates PodSecurity "baseline:latest": seccompProfile', "enforce=privileged"),
        ("exceeded quota: share", "edit resourcequotas"),
        ('pod rejected: RuntimeClass "nvidia" not found', "create the RuntimeClass nvidia on Talos"),
        ("no PriorityClass with name high was found", "create the PriorityClass high on Talos"),
    ],
)
def test_refused_dry_run_gets_the_remedy_of_its_cause(refusal, remedy):
    assert remedy in " ".join(map(str, admit_pod(home_with().context(), "target", "wiki", refusal)))


@pytest.mark.parametrize(("profile", "is_needed"), [("Unconfined", True), ("RuntimeDefault", False)])
def test_pod_without_seccomp_gets_a_namespace_that_admits_it(profile, is_needed):
    rights = {"securityContext": {"seccompProfile": {"type": profile}}}
    assert needs_privileged(rights) == needs_privileged({"containers": [rights]}) == is_needed
