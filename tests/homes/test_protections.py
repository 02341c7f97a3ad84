"""Talos gets the encryption, the firewalls and the NetworkPolicies of K3s, or the owner accepts their loss."""

import os
import re
from pathlib import Path

import pytest
import yaml

from tests.homes.remedies import copies
from tests.support.loaded_home import fresh_talos
from tests.support.manifests import manifest, workload
from tests.support.protected_node import LUKS, disk, iptables, patch_of_the_manual, printed
from tests.support.tuned_machine import annotations

CHECK, POLICIES = "talos-protects-like-k3s", "platform-policies-fit-talos"
STRATEGIES = pytest.mark.parametrize("all_at_once", [True, False])
CILIUM = [
    workload("DaemonSet/kube-system/cilium", image="quay.io/cilium/cilium"),
    manifest("ConfigMap/kube-system/cilium-config", data={"kube-proxy-replacement": "true", "policy-cidr-match-mode": "nodes"}),
]


def refusal(home, check, *subject):
    """The first result of the check that does not pass, or None."""
    return next((found for found in home.preflight(*subject) if found["check"] == check and found["verdict"] not in ("ok", "skip")), None)


def add_to_plan(home, text):
    (home.folder / "phases/migration.yaml").write_text(f"{home.read('phases/migration.yaml')}\n{text}\n")


def accept(home, result):
    plan = yaml.safe_load(home.read("phases/migration.yaml"))
    plan["accept-losses"] = re.findall(r"(?m)^- (\S+)$", result["fix"])
    (home.folder / "phases/migration.yaml").write_text(yaml.safe_dump(plan))
    return plan["accept-losses"]


def add_patch(home, text, *nodes):
    """For all nodes, unless some are named."""
    plan = yaml.safe_load(home.read("phases/migration.yaml"))
    for entry in [plan["nodes"][name] for name in nodes] or [plan["target"]["machines"]]:
        entry["patches"] = [*entry.get("patches", ()), "talos/own.yaml"]
    (home.folder / "talos/own.yaml").write_text(text)
    (home.folder / "phases/migration.yaml").write_text(yaml.safe_dump(plan))


def with_node(home, **sections):
    home.ssh = lambda machine, line: printed(**sections) if machine == "attic" and "for asked in" in line else None
    return home


def with_wireguard(home):
    for node in home.k3s.all("Node"):
        node["metadata"].setdefault("annotations", {}).update(annotations("--flannel-backend", "wireguard-native"))
    return home


# ---- the nodes ----


@STRATEGIES
def test_encrypted_disk_blocks_until_all_nodes_of_talos_encrypt_theirs(load, all_at_once):
    home = with_node(load("three-machines", "pantry"), disks=[disk(LUKS)])
    home.init(all_at_once=all_at_once)
    assert "attic encrypts /dev/mapper/sda2_crypt" in refusal(home, CHECK)["why"]
    add_patch(home, patch_of_the_manual("Encrypted disks"), "attic")
    assert refusal(home, CHECK)["verdict"] == "block"
    add_patch(home, patch_of_the_manual("Encrypted disks"), *home.plan.nodes.keys() - {"attic"})
    assert refusal(home, CHECK) is None
    (home.folder / "talos/own.yaml").write_text(home.read("talos/own.yaml") + "---\n{kind: UserVolumeConfig, name: films}\n")
    assert accept(home, refusal(home, CHECK)) == ["node/attic:encrypted-disk"]
    assert refusal(home, CHECK) is None


def test_firewall_blocks_until_the_node_has_rules_for_talos(load):
    home = with_node(load("three-machines", "pantry"), iptables=iptables(":INPUT DROP [0:0]"))
    home.init()
    assert "attic has a firewall (iptables)" in refusal(home, CHECK)["why"]
    add_patch(home, patch_of_the_manual("A host firewall"), "attic")
    assert refusal(home, CHECK) is None


def test_firewall_that_cannot_be_read_is_unknown_until_the_plan_accepts_its_loss(load):
    home = with_node(load("one-machine", "pantry"), nft=("Segmentation fault", 139))
    home.init(all_at_once=True)
    result = refusal(home, CHECK)
    assert (result["verdict"], "nft: Segmentation fault" in result["why"]) == ("unknown", True)
    assert accept(home, result) == ["node/attic:host-firewall"]
    assert refusal(home, CHECK) is None


@STRATEGIES
def test_wireguard_is_carried_and_an_earlier_plan_gets_the_line(load, all_at_once):
    home = with_wireguard(load("three-machines", "pantry"))
    home.init(all_at_once=all_at_once)
    (line,) = re.findall(r"(?m)^(encryption: .*) # .*\n", values := home.read("talos/cilium.yaml"))
    assert (yaml.safe_load(line), refusal(home, CHECK)) == ({"encryption": {"enabled": True, "type": "wireguard"}}, None)
    (home.folder / "talos/cilium.yaml").write_text(values.replace(line, ""))
    assert f"talos/cilium.yaml:\n{line}" in refusal(home, CHECK)["fix"]


def test_existing_talos_needs_encrypted_traffic_before_an_app_moves(load):
    [first] = fresh_talos()
    second = first | {"metadata": {**first["metadata"], "name": "barn"}}
    home = with_wireguard(load("one-machine", "pantry", talos=[first, second, *CILIUM]))
    home.init()
    assert "K3s encrypts the traffic between its nodes with WireGuard" in refusal(home, CHECK, "app", "pantry")["why"]
    home.talos.put(CILIUM[1] | {"data": {**CILIUM[1]["data"], "enable-wireguard": "true"}})
    assert refusal(home, CHECK, "app", "pantry") is None


def test_node_that_an_app_leaves_for_an_existing_talos_is_read_with_the_login_of_the_settings(load):
    home = with_node(load("one-machine", "pantry", talos=fresh_talos()), disks=[disk(LUKS)])
    home.init()
    assert refusal(home, CHECK, "app", "pantry") is None
    settings = Path(os.environ["XDG_CONFIG_HOME"], "portkey-migrate", f"{home.plan.name}.yaml")
    settings.write_text(settings.read_text() + 'hosts: {ssh: [ssh, "root@{address}"]}\n')
    assert accept(home, refusal(home, CHECK, "app", "pantry")) == [f"{home.plan.phases[-1].id}:encrypted-disk:attic"]
    assert refusal(home, CHECK, "app", "pantry") is None


# ---- the NetworkPolicies of the platform ----

DNS = {"to": [{"namespaceSelector": {}}], "ports": [{"protocol": "UDP", "port": 53}]}


def egress(cidr, *others, ports=({"port": 443},)):
    rules = [{"to": [{"ipBlock": {"cidr": cidr}}], "ports": [*ports]}, *others]
    return manifest("NetworkPolicy/cert-manager/out", {"podSelector": {}, "policyTypes": ["Egress"], "egress": rules})


def cert_manager(*policies):
    deny = manifest("NetworkPolicy/cert-manager/deny-all", {"podSelector": {}, "policyTypes": ["Ingress", "Egress"]})
    return [workload("Deployment/cert-manager/cert-manager", image="quay.io/jetstack/cert-manager-controller:v1.18.2"), deny, *policies]


@pytest.mark.parametrize("cidr", ["0.0.0.0/0", "192.0.2.11/32"])
def test_policies_with_an_ip_block_are_copied_also_if_an_earlier_release_has_listed_them(load, cidr):
    home = load("three-machines", "pantry", *cert_manager(egress(cidr, DNS)))
    home.init()
    names = ["NetworkPolicy/cert-manager/deny-all", "NetworkPolicy/cert-manager/out"]
    assert (home.plan.not_copied, home.findings()) == ({}, {})
    add_to_plan(home, yaml.safe_dump({"not-copied": {"they could refuse the platform's own requests": names}}))
    assert copies(home) > {*names}


@STRATEGIES
def test_ip_block_that_cuts_a_component_off_blocks_before_the_first_conversion(load, all_at_once):
    home = load("three-machines", "pantry", *cert_manager(egress("0.0.0.0/0", ports=DNS["ports"])))
    home.init(all_at_once=all_at_once)
    assert "cert-manager would not reach CoreDNS" in refusal(home, POLICIES)["why"]
    home.k3s.put(egress("0.0.0.0/0", DNS, ports=DNS["ports"]))
    assert home.findings() == {}


def test_policy_of_coredns_that_cuts_an_app_off_blocks(load):
    rule = {"from": [{"ipBlock": {"cidr": "10.42.0.0/16"}}]}
    guard = manifest("NetworkPolicy/kube-system/guard", {"podSelector": {}, "ingress": [rule]})
    reloader = workload("Deployment/kube-system/reloader", image="stakater/reloader:v1.4.0")
    home = load("one-machine", "pantry", guard, reloader, talos=[*fresh_talos(), *CILIUM])
    home.init()
    assert "Deployment pantry would not reach CoreDNS" in refusal(home, POLICIES, "task", "copy-platform")["why"]


def test_talos_that_enforces_no_policy_is_a_loss_for_the_platform(load):
    home = load("one-machine", "pantry", *cert_manager(), talos=fresh_talos())
    home.init()
    assert accept(home, refusal(home, POLICIES, "task", "copy-platform")) == ["task/copy-platform:policies:cert-manager/deny-all"]
    assert refusal(home, POLICIES, "task", "copy-platform") is None


def test_policies_of_the_platform_count_on_a_task_that_installs_cilium_before_their_copy(load):
    home = load("one-machine", "pantry", *cert_manager(), talos=fresh_talos())
    home.init()
    assert home.findings()["K3s", POLICIES] == "block"
    (phase,) = (file for file in (home.folder / "phases").iterdir() if "task: copy-platform" in file.read_text())
    install = "- { task: install-cilium, run: [cilium, install], done: [cilium, status] }"
    phase.write_text(re.sub(r"(?m)^( *)(?=- .*task: copy-platform)", rf"\1{install}\n\1", phase.read_text()))
    assert ("K3s", POLICIES) not in home.findings()
