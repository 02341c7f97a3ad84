"""`migrate init` carries VLANs and flags in patches, and `preflight` names the rest once."""

import pytest
import yaml

from portkey_migrate.lab.machines import talos_config
from portkey_migrate.systems.k3s import hardware
from portkey_migrate.systems.talos.configuration import Setup
from tests.homes.remedies import add_patch
from tests.support.loaded_home import fresh_talos
from tests.support.tuned_machine import ANNOTATIONS, annotations, link, printed, vlan

MACHINES = ("attic", "cellar", "porch")
OPTIONS, NETWORK = "talos-gets-the-options", "network-fits-talos"


def described(home, name, more, card=None):
    """`more` gets the last number of the machine's address, and returns its other links."""
    machine = home.world.machines.machines[name]
    own = link("eth0", machine.address, mac=machine.mac, is_leased=True, **(card or {}))
    return printed([own, *more(machine.address.rpartition(".")[2])], [{"dst": "default", "gateway": "192.0.2.1", "dev": "eth0"}])


def give_links(home, more):
    home.ssh = lambda name, line: described(home, name, more) if line == hardware.LINE else None


def three_vlans(number):
    return [vlan(10, f"10.10.0.{number}"), vlan(20, f"10.20.0.{number}", is_leased=True), vlan(30)]


def result_of(home, check):
    return next(found for found in home.preflight() if found["check"] == check)


def patches(home, name):
    texts = [home.read(file) for file in home.plan.nodes[name].machine.patches]
    return [*yaml.safe_load_all("---\n".join(texts))]


def node(home, name):
    return home.k3s.objects["Node", "", name]


def accept(home, result):
    (line,) = (line for line in result["fix"].splitlines() if line.startswith("- "))
    home.edit("phases/migration.yaml", "\naccept-losses:", f"\naccept-losses:\n  {line}\n#")


def test_vlans_are_written_and_pass(load):
    home = load("boards")
    give_links(home, three_vlans)
    home.init()
    common = {"apiVersion": "v1alpha1", "kind": "VLANConfig", "parent": "net0"}
    assert patches(home, "cellar") == [
        {**common, "name": "vlan10", "vlanID": 10, "addresses": [{"address": "10.10.0.12/24"}]},
        {**common, "name": "vlan20", "vlanID": 20},
        {"apiVersion": "v1alpha1", "kind": "DHCPv4Config", "name": "vlan20", "routeMetric": 2048, "ignoreHostname": True},
        {**common, "name": "vlan30", "vlanID": 30},
    ]
    assert result_of(home, NETWORK)["verdict"] == "ok"
    assert talos_config.parse(yaml.safe_dump_all(patches(home, "cellar"))) == patches(home, "cellar")  # so a rehearsal accepts them


def test_cards_keep_their_settings_beside_the_patch_and_one_with_only_a_vlan_gets_a_name(load):
    home = load("boards")

    def trunk(_):
        return [link("eth1", mac="02:00:00:00:01:01", mtu=9000), vlan(10, "10.10.0.5", parent="eth1")]

    give_links(home, trunk)
    home.init()
    (written,) = patches(home, "cellar")
    assert (written["parent"], written["mtu"]) == ("net1", 1500)
    found = hardware.parse(described(home, "cellar", trunk, {"mtu": 1400}))
    setup = Setup.of(home.plan.nodes["cellar"], home.plan, address="192.0.2.12/24", mac=found.links[0].mac, disk="/dev/sda", hardware=found)
    assert {part["name"]: part["mtu"] for part in setup.node_parts() if part.get("kind") == "LinkConfig"} == {"net0": 1400, "net1": 9000}


@pytest.mark.parametrize("more", [three_vlans, lambda _: [vlan(10)]])
def test_vlans_without_a_patch_are_named_once(load, more):
    home = load("boards")
    home.init()
    give_links(home, more)
    result = result_of(home, NETWORK)
    assert (result["verdict"], result["why"].count("vlan10"), result["fix"].count("migrate init --replan")) == ("block", 1, 1)
    assert all(name in result["why"] for name in MACHINES)
    replanned = home.migrate("init", "--replan")
    assert (replanned.code, result_of(home, NETWORK)["verdict"]) == (0, "ok"), replanned.text


def test_vlan_that_the_owner_has_removed_from_the_patch_is_a_loss(load):
    home = load("boards")
    give_links(home, three_vlans)
    home.init()
    file = home.folder / "talos/vlans-porch.yaml"
    file.write_text(file.read_text().partition("---\n")[2])
    result = result_of(home, NETWORK)
    assert (result["verdict"], result["why"]) == ("block", "porch: the patch with the VLANs lacks vlan10 (vlan)")
    accept(home, result)
    assert result_of(home, NETWORK)["verdict"] == "ok"


def test_patch_that_configures_links_has_to_have_the_other_cards_too(load):
    home = load("boards")
    give_links(home, lambda _: [link("eth1", master="bond1"), link("bond1", "10.50.0.5", "bond"), link("eth2", "10.60.0.5", mac="02:00:00:00:01:02")])
    home.init()
    bond = "{apiVersion: v1alpha1, kind: BondConfig, name: bond1, bondMode: active-backup, links: [enp2s0], addresses: [{address: 10.50.0.5/24}]}"
    add_patch(home, bond)
    result = result_of(home, NETWORK)
    assert (result["verdict"], result["why"].endswith("routes of eth2"), "- node/porch:links:eth2" in result["fix"]) == ("block", True, True)
    add_patch(home, f"{bond}\n---\n{{apiVersion: v1alpha1, kind: LinkConfig, name: enp3s0, addresses: [{{address: 10.60.0.5/24}}]}}")
    assert result_of(home, NETWORK)["verdict"] == "ok"


def test_bond_is_named_once_with_lines_to_paste_although_vlans_have_a_patch(load):
    home = load("boards")
    give_links(home, lambda number: [vlan(10), link("eth1", master="bond1"), link("bond1", f"10.50.0.{number}", "bond")])
    home.init()
    assert home.read("phases/migration.yaml").count("bond1") == 1
    result = result_of(home, NETWORK)
    assert (result["verdict"], result["why"].count("bond1"), result["fix"].count("kind: BondConfig")) == ("block", 1, 1)
    assert len(result["fix"].splitlines()) <= 8


def test_each_control_plane_gets_the_flags_of_the_server_and_only_its_machine_those_of_the_kubelet(load):
    home = load("boards")
    node(home, "attic")["metadata"]["annotations"] = ANNOTATIONS
    home.init()
    oidc = {"oidc-issuer-url": "https://login.home.arpa", "oidc-client-id": "kubernetes", "oidc-username-prefix": "-"}
    for name in MACHINES:
        assert patches(home, name)[0]["cluster"]["apiServer"] == {"extraArgs": {**oidc, "service-node-port-range": "8000-32767"}}
    assert [name for name in MACHINES if "container-log-max-files" in str(patches(home, name))] == ["attic"]
    assert result_of(home, OPTIONS)["verdict"] == "ok"


def test_flags_without_their_patch_lead_to_a_new_plan(load):
    home = load("boards")
    home.init()
    node(home, "attic")["metadata"]["annotations"] = ANNOTATIONS
    result = result_of(home, OPTIONS)
    assert (result["verdict"], result["fix"].count("migrate init --replan")) == ("block", 1)
    replanned = home.migrate("init", "--replan")
    assert (replanned.code, result_of(home, OPTIONS)["verdict"]) == (0, "ok"), replanned.text


@pytest.mark.parametrize(
    ("option", "values", "lost"),
    [
        ("kubelet-arg", ["config=/etc/canary.yaml", "image-gc-high-threshold=70"], "image-gc-high-threshold"),
        ("etcd-arg", ["heartbeat-interval=600"], "heartbeat-interval"),
        ("kube-apiserver-arg", ["oidc-client-id=canary", "oidc-ca-file=/etc/ca.crt"], "oidc-client-id"),
        ("kube-apiserver-arg", ["oidc-client-id=canary", "oidc-required-claim=a=1", "oidc-required-claim=b=2"], "oidc-client-id"),
        ("kube-proxy-arg", ["nodeport-addresses=canary"], "nodeport-addresses"),
        ("cluster-domain", ["canary.home"], "dnsDomain"),
    ],
)
def test_unsafe_flag_is_a_known_loss_with_one_line_for_all_machines(load, option, values, lost):
    home = load("boards")
    for name in MACHINES:
        node(home, name)["metadata"]["annotations"] = annotations(*(f"--{option}={value}" for value in values))
    home.init()
    assert [name for name in MACHINES if home.plan.nodes[name].machine.patches] == []
    result = result_of(home, OPTIONS)
    assert (result["verdict"], result["why"].count(lost), "canary" in str(result)) == ("block", 1, False)
    accept(home, result)
    assert result_of(home, OPTIONS)["verdict"] == "ok"


def test_setting_in_the_owners_patch_replaces_a_flag(load):
    home = load("boards")
    node(home, "porch")["metadata"]["annotations"] = annotations("--kubelet-arg", "cpu-manager-policy=static")
    home.init()
    (home.folder / "own.yaml").write_text("machine: {kubelet: {extraConfig: {cpuManagerPolicy: static}}}")
    home.edit("phases/migration.yaml", "    gateway:", "    patches: [own.yaml]\n    gateway:")
    assert result_of(home, OPTIONS)["verdict"] == "ok"


@pytest.mark.parametrize(
    ("words", "verdict"),
    [("--etcd-s3", "block"), ("--selinux", "block"), ("--default-runtime=nvidia", "block"), ("--selinux=false --default-runtime=crun", "ok")],
)
def test_feature_of_k3s_that_ends_is_a_known_loss(load, words, verdict):
    home = load("boards")
    node(home, "attic")["metadata"]["annotations"] = annotations(*words.split())
    home.init()
    result = result_of(home, OPTIONS)
    assert result["verdict"] == verdict
    if verdict == "block":
        accept(home, result)
        assert result_of(home, OPTIONS)["verdict"] == "ok"


def test_drop_in_of_the_kubelet_blocks_until_a_patch_has_its_settings(load):
    home = load("boards")
    lines = ("00-k3s-defaults.conf:clusterDomain: cluster.local", "50-own.conf:kind: KubeletConfiguration", "50-own.conf:seccompDefault: true")
    files = "".join(f"/var/lib/rancher/k3s/agent/etc/kubelet.conf.d/{line}\n" for line in lines)
    home.ssh = lambda name, line: files if name == "porch" and "kubelet.conf.d" in line else None
    home.init()
    assert result_of(home, OPTIONS)["why"].endswith("Talos does not get seccompDefault from the kubelet's drop-in files on porch")
    add_patch(home, "machine: {kubelet: {extraConfig: {seccompDefault: true}}}")
    assert result_of(home, OPTIONS)["verdict"] == "ok"


def test_taint_of_a_control_plane_is_a_known_loss(load):
    home = load("boards")
    node(home, "attic")["spec"] = {"taints": [{"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}]}
    home.init()
    result = result_of(home, OPTIONS)
    assert (result["verdict"], "apps can run on attic" in result["why"]) == ("block", True)
    accept(home, result)
    assert result_of(home, OPTIONS)["verdict"] == "ok"


def test_flags_are_a_doubt_if_talos_exists(load):
    home = load("boards", talos=fresh_talos())
    node(home, "attic")["metadata"]["annotations"] = ANNOTATIONS
    home.init()
    assert "K3s runs with kube-apiserver-arg (oidc-issuer-url" in home.read("phases/migration.yaml")
