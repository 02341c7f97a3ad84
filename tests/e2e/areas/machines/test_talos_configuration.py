"""The real talosctl makes and validates the machine configurations. It needs no machine and no network for that."""

import json
import os
import subprocess
from dataclasses import replace

import pytest
import yaml
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from portkey_migrate.commands.session.talos import write_folder
from portkey_migrate.core.model.versions import PROPOSED_TALOS
from portkey_migrate.core.plan import rules
from portkey_migrate.core.ports import CommandResult
from portkey_migrate.machines.talos.links import BOND_LINES, VLAN_LINES
from portkey_migrate.machines.talos.patch_files import Machine
from portkey_migrate.machines.talos.steps import MakeSecrets
from portkey_migrate.moves import registry
from portkey_migrate.systems.k3s.token_signer import signer_of
from portkey_migrate.systems.talos import existing_volumes, longhorn_disks, network, signing_key
from portkey_migrate.systems.talos.configuration import Setup, installer_of
from portkey_migrate.systems.talos.install_disk import own_install
from tests.e2e import programs
from tests.e2e.talos_page import by_name, follow
from tests.machines.talos.conftest import Home
from tests.support.demanding_app import all_at_once, first_yaml, home_with, setting
from tests.support.tokens import ISSUER, private_key
from tests.support.tuned_machine import written_patches

pytestmark = pytest.mark.world("subprocess")
UUID = "7d1f3c52-9a0e-4b6d-8c27-5e4a1b90f3db"
EARLIER = "v1.12.3"  # its talosctl is a later release of 1.12


def run(argv, timeout, stdin=""):
    ran = subprocess.run(argv, input=stdin, capture_output=True, text=True, timeout=10 * timeout, check=False)
    return CommandResult(ran.returncode, ran.stdout, ran.stderr)


@pytest.fixture(params=[PROPOSED_TALOS, EARLIER])
def version(request):
    return request.param


@pytest.fixture
def operator(tmp_path, monkeypatch, version):
    """The plan has this version of Talos and no installer."""
    talosctl = programs.earlier_talosctl() if version == EARLIER else programs.find("talosctl")
    monkeypatch.setenv("PATH", str(talosctl.parent), prepend=":")
    out = Home(tmp_path)
    nodes = {name: replace(node, machine=replace(node.machine, installer="")) for name, node in out.plan.nodes.items()}
    out.plan = replace(out.plan, nodes=nodes, target=replace(out.plan.target, facts={**out.plan.target.facts, "talos": version}))
    out.talosctl = run
    out.systems["talos"] = out.new_talos()
    return out


def patch(operator, *documents):
    (operator.folder / "patch.yaml").write_text("\n---\n".join(json.dumps(document) for document in documents))
    node = operator.plan.nodes["metal2"]
    operator.plan.nodes["metal2"] = replace(node, machine=replace(node.machine, patches=("patch.yaml",)))


def validated(operator):
    return registry.check_by_id("talos-configuration-is-valid").run(operator.context("metal2"))


def generated(operator, **changes):
    """The documents of the configuration of metal2, by kind."""
    setup = Setup.of(operator.plan.nodes["metal2"], operator.plan, address="192.168.0.12/24", mac="bc:24:11:00:00:02", disk="/dev/sda")
    text = operator.systems["talos"].configuration(replace(setup, **changes))
    return {document.get("kind", "machine"): document for document in yaml.safe_load_all(text)}


def give_own_configuration(operator):
    """Gives metal2 what talosctl generates by default, and returns that file."""
    own = run(["talosctl", "gen", "config", "own", "https://192.168.0.99:6443", "--output-types", "controlplane", "--output", "-"], 60)
    (operator.folder / "own.yaml").write_text(own.stdout)
    operator.plan.nodes["metal2"] = replace(operator.plan.nodes["metal2"], config="own.yaml")
    return operator.folder / "own.yaml"


def test_control_planes_and_workers_are_valid(operator):
    assert registry.check_by_id("talos-configuration-is-valid").run(operator.context()).message == "valid for metal1, metal2, metal3"


def test_default_installer_is_that_of_talosctl_in_the_version_of_the_plan(operator, version):
    image = generated(operator)["machine"]["machine"]["install"]["image"]
    give_own_configuration(operator)
    repository = installer_of(operator.plan.nodes["metal2"], operator.plan).partition(":")[0]
    assert image == f"{repository.replace('/metal-', '/nocloud-')}:{version}"  # metal2 is a VM


def test_own_configuration_names_its_disk_and_takes_an_address_and_a_data_disk(operator, version):
    file = give_own_configuration(operator)
    assert own_install(operator.plan.nodes["metal2"], operator.plan.home)["disk"] == "/dev/sda"
    address = network.virtual_address_patch("192.168.0.100", "eth0", [*yaml.safe_load_all(file.read_text())])
    disk = existing_volumes.patch(UUID, version, mounted=True)
    patched = run(["talosctl", "machineconfig", "patch", file, "--patch", address, "--patch", disk, "--output", file], 60)
    assert (patched.stderr, validated(operator).message) == ("", "valid for metal2")


@pytest.mark.parametrize("role", ["controlplane", "worker"])
def test_local_path_and_longhorn_get_their_folders(operator, role):
    made = generated(operator, role=role)
    assert (made["UserVolumeConfig"]["name"], made["UserVolumeConfig"]["volumeType"]) == ("local-path-provisioner", "directory")
    (mount,) = made["machine"]["machine"]["kubelet"]["extraMounts"]
    assert (mount["source"], mount["options"]) == ("/var/lib/longhorn", ["bind", "rshared", "rw"])


def test_folders_that_a_patch_defines_are_left_to_it(operator):
    partition = {"diskSelector": {"match": "!system_disk"}, "minSize": "20GB"}
    mount = {"destination": "/var/lib/longhorn", "type": "bind", "source": "/var/mnt/fast", "options": ["bind", "rshared", "rw"]}
    patch(
        operator,
        {"machine": {"kubelet": {"extraMounts": [mount]}}},
        {"apiVersion": "v1alpha1", "kind": "UserVolumeConfig", "name": "local-path-provisioner", "provisioning": partition},
    )
    assert validated(operator).verdict == "ok"
    assert generated(operator)["machine"]["machine"]["kubelet"]["extraMounts"] == [mount]


@pytest.mark.parametrize(
    ("document", "reason"),
    [
        ({"machine": {"network": {"hostname": "attic"}}}, "metal2: static hostname is already set in v1alpha1 config"),
        ([{"op": "add", "path": "/machine/type", "value": "worker"}], "JSON6902 patches are not supported"),
        ({"machine": {"tokn": "canary", "install": {"disc": "canary"}}}, "during decoding: machine.install.disc, machine.tokn"),
        ({"machine": {"install": {"wipe": "canary"}}}, "!!str … into bool"),
    ],
)
def test_refused_patch_is_explained_without_its_values(operator, document, reason):
    patch(operator, document)
    result = validated(operator)
    assert (result.verdict, reason in result.message, "canary" in result.message) == ("block", True, False), result.message


@pytest.mark.parametrize("version", [EARLIER])
def test_versions_that_talos_would_refuse_after_the_drain_are_refused_before(operator):
    node = operator.plan.nodes["metal2"]
    operator.plan.nodes["metal2"] = replace(node, machine=replace(node.machine, installer="factory.talos.dev/nocloud-installer/abc:v1.11.5"))
    operator.plan = replace(operator.plan, target=replace(operator.plan.target, facts={**operator.plan.target.facts, "kubernetes": "v1.36.0"}))
    problems = ["Talos v1.12.3 runs Kubernetes 1.30 to 1.35, not v1.36.0", "the installer has Talos v1.11.5, and the plan has v1.12.3"]
    assert (validated(operator).verdict, validated(operator).message) == ("block", "; ".join(problems))
    assert [warning.message for warning in rules.warnings(operator.plan) if warning.rule == "settings-fit-talos"] == problems


def test_card_with_dhcp_keeps_it(operator):
    cards = [{"mac": f"bc:24:11:00:00:0{number}", "mtu": 0, "dhcp": number == 3, "addresses": [], "routes": []} for number in (2, 3)]
    setup = Setup.of(operator.plan.nodes["metal2"], operator.plan, address="192.168.0.12/24", mac="bc:24:11:00:00:02", disk="/dev/sda")
    assert operator.systems["talos"].refusal_of(replace(setup, cards=tuple(cards))) == ""
    assert generated(operator, cards=cards)["DHCPv4Config"]["name"] == "net1"


def test_vlans_and_flags_of_k3s_are_valid(operator):
    patches = written_patches("192.168.0.12")
    patch(operator, *patches["vlans.yaml"], *patches["flags.yaml"])
    assert validated(operator).message == "valid for metal2"
    made = generated(operator)
    assert made["machine"]["cluster"]["apiServer"]["extraArgs"]["oidc-username-prefix"] == "-"
    assert made["machine"]["machine"]["kubelet"]["extraConfig"] == {"allowedUnsafeSysctls": ["net.ipv4.ip_forward"]}
    assert (made["VLANConfig"]["parent"], made["DHCPv4Config"]["name"]) == ("net0", "vlan30")


@pytest.mark.parametrize("key", [rsa.generate_private_key(65537, 2048), None], ids=["RSA", "ECDSA"])
def test_signing_key_and_issuer_of_k3s_are_valid(operator, key):
    """The owner's own key can be in PKCS #8."""
    pem = signing_key.first_key(private_key(key, serialization.PrivateFormat.PKCS8))
    operator.run(MakeSecrets())
    secrets = operator.credentials / "secrets.yaml"
    secrets.write_text(signing_key.with_key(secrets.read_text(), pem))
    patch(operator, signing_key.patch(signer_of({}).flags))
    made = [generated(operator)["machine"]]
    assert (validated(operator).message, signing_key.key_in(made) == pem, signing_key.issuer_in(made)) == ("valid for metal2", True, ISSUER)


@pytest.mark.parametrize("lines", [BOND_LINES, VLAN_LINES], ids=["bond", "vlan"])
def test_printed_lines_for_a_link_are_valid_with_the_owners_values(operator, lines):
    text = "\n".join(line.to_copy for line in lines)
    values = {"NAME": "storage", "MODE": "active-backup", "CARD, CARD": "eth1, eth2", "TAG": "10", "ADDRESS/PREFIX": "10.10.0.2/24"}
    for blank, value in values.items():
        text = text.replace(blank, value)
    patch(operator, yaml.safe_load(text))
    assert validated(operator).message == "valid for metal2"


def test_own_configuration_needs_its_secrets(operator):
    """With other secrets, `migrate` could not reach the machine after its disk was erased. The printed commands mend it."""

    def secrets_fit():
        return registry.check_by_id("talos-secrets-fit").run(operator.context("metal2"))

    give_own_configuration(operator)
    assert secrets_fit().message.startswith("`migrate` lacks the secrets of your own machine configuration own.yaml")
    operator.run(MakeSecrets())
    assert (secrets_fit().verdict, secrets_fit().message.partition(" than ")[0]) == ("block", "own.yaml was generated from different secrets")
    install, _, generate = secrets_fit().fix.splitlines()
    subprocess.run(f"{generate} && {install.replace('YOUR/', '')}", shell=True, cwd=operator.folder, check=True)  # noqa: S602 (as the operator does)
    assert secrets_fit().verdict == "ok"


def test_cluster_that_exists_needs_its_secrets(operator):
    operator.systems["target"] = object()
    result = registry.check_by_id("talos-secrets-fit").run(operator.context("metal3"))
    assert (result.verdict, "the Talos cluster that already exists" in result.message) == ("block", True)


def test_written_files_give_the_configuration_of_each_machine(operator, version):
    """metal2 has another installer, and a patch of the owner that replaces a part of that of `migrate`."""
    patch(
        operator, {"machine": {"certSANs": ["own.lan"], "kubelet": {"extraMounts": [{"destination": "/var/lib/longhorn", "source": "/var/mnt/a"}]}}}
    )
    operator.run(MakeSecrets())
    machines = [
        Machine(Setup.of(node, operator.plan, address=f"{operator.addresses[name]}/24", mac=operator.macs[node.vm], disk="/dev/vdb"))
        for name, node in operator.plan.nodes.items()
    ]
    machines[1] = Machine(replace(machines[1].setup, installer=f"registry.example/installer:{version}"), [UUID], "192.168.0.100")
    folder, talos = operator.folder / "the owner's" / "machines", operator.systems["talos"]
    talos.access("192.168.0.11")

    write_folder(folder, machines, operator.plan, operator.credentials)

    for machine in machines:
        applied = talos.configuration(machine.setup)
        if machine.data_disks:
            later = [
                "--patch",
                existing_volumes.patch(UUID, version, mounted=True),
                "--patch",
                network.virtual_address_patch("192.168.0.100", "net0"),
            ]
            applied = run(["talosctl", "machineconfig", "patch", "/dev/stdin", *later], 60, applied).stdout
        follow(folder, os.environ, machine.setup.name, blanks={"talosctl apply-config": "true"})
        assert by_name((operator.credentials / f"node-{machine.setup.name}.yaml").read_text()) == by_name(applied)

    blanks = {
        "its-name": "123",
        "its-address": "192.168.0.15",
        "its-hardware-address": "02:00:00:00:00:15",
        "its-disk": "sda",
        "talosctl get": "true",
    }
    blanks['apply-config --insecure --nodes "$ADDRESS" \\\n  --file'] = "validate --mode metal --config"
    for heading, has_address in (("As a worker", False), ("As a control plane", True)):
        assert "is valid" in follow(folder, os.environ, "Add a machine", heading, blanks=blanks)
        new = (operator.credentials / "node-123.yaml").read_text()
        assert ("192.168.0.100" in new, "own.lan" in new, UUID in new, "<" in new) == (has_address, False, False, False)
        assert (operator.credentials / "node-123.yaml").stat().st_mode & 0o077 == 0
        (folder / "nodes/123.yaml").write_text("edited: true\n")
        with pytest.raises(AssertionError, match="exist"):
            follow(folder, os.environ, "Add a machine", heading, blanks=blanks)
        assert (folder / "nodes/123.yaml").read_text() == "edited: true\n"
        (folder / "nodes/123.yaml").unlink()

    follow(folder, os.environ, "Upgrade Talos", "Upgrade Kubernetes", blanks={"--nodes": "--help --nodes"})  # talosctl knows each option
    described = json.loads(run(["talosctl", "config", "info", "--output=json", "--talosconfig", operator.credentials / "talosconfig"], 60).stdout)
    assert described["endpoints"] == ["192.168.0.11", "192.168.0.12"]
    assert f"| `talosctl` | {described['certNotAfter'][:10]} |" in (folder / "README.md").read_text()


def test_printed_patches_for_sysctls_and_labels_add_to_those_of_the_owner(operator):
    labels = {"node-role.kubernetes.io/master": "true"}
    home = all_at_once(home_with(pods={**setting("net.ipv4.ip_forward"), "nodeSelector": labels}), operator.folder)
    files = {
        "earlier.yaml": {"machine": {"kubelet": {"extraConfig": {"allowedUnsafeSysctls": ["kernel.msg*"]}}}},
        "sysctls.yaml": first_yaml(home.check("target-allows-the-sysctls")),
        "labels.yaml": first_yaml(home.check("node-selectors-match")),
    }
    for name, document in files.items():
        (operator.folder / name).write_text(json.dumps(document))
    node = operator.plan.nodes["metal2"]
    operator.plan.nodes["metal2"] = replace(node, machine=replace(node.machine, patches=tuple(files)))
    assert validated(operator).passes
    machine = generated(operator)["machine"]["machine"]
    assert machine["kubelet"]["extraConfig"]["allowedUnsafeSysctls"] == ["kernel.msg*", "net.ipv4.ip_forward"]
    assert labels.items() <= machine["nodeLabels"].items()


@pytest.mark.parametrize("role", ["controlplane", "worker"])
def test_longhorn_gets_a_second_disk(operator, role):
    disks = [{"path": f"{longhorn_disks.mount_point(UUID)}/longhorn", "allowScheduling": True}]
    patch(operator, *longhorn_disks.patch(disks, ["fast"], [UUID]))
    operator.plan.nodes["metal2"] = replace(operator.plan.nodes["metal2"], becomes=role)
    made = generated(operator)
    folder, machine = f"/var/mnt/{made['ExistingVolumeConfig']['name']}", made["machine"]["machine"]
    assert validated(operator).message == "valid for metal2"
    assert [mount["source"] for mount in machine["kubelet"]["extraMounts"]] == ["/var/lib/longhorn", folder]
    assert json.loads(machine["nodeAnnotations"][longhorn_disks.DISKS])[0]["path"] == f"{folder}/longhorn"
