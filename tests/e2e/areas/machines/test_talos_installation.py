"""From the disks and the network that a real sshd, lsblk and ip report to the installation on real Talos."""

import re
import subprocess
from contextlib import suppress
from copy import deepcopy
from dataclasses import replace
from json import loads
from pathlib import Path

import pytest
import yaml
from cryptography.hazmat.primitives.asymmetric import rsa

from portkey_migrate.core.errors import Conflict, SendRefused
from portkey_migrate.core.items import Confirm, Question
from portkey_migrate.core.model import Change, MachineSettings, Observation, Ref
from portkey_migrate.core.steps import OnRollback
from portkey_migrate.machines.k3s.virtual_address import TakeOverK3sAddress
from portkey_migrate.machines.talos.steps import MakeSecrets
from portkey_migrate.moves.order.max_pods import MOST_PODS, patch_for
from portkey_migrate.systems.k3s.token_signer import signer_of
from portkey_migrate.systems.talos import existing_volumes, signing_key
from portkey_migrate.systems.talos.talosctl import parse_resources
from tests.e2e import programs
from tests.e2e.conversion import FACTS, PI_HOLE, Conversion, K3s, connect_talos
from tests.e2e.site import hardware
from tests.e2e.site.k3s_host import UNIT
from tests.e2e.site.network import COMPUTER, ip, run
from tests.e2e.site.talos_machine import PATCH
from tests.e2e.site.talos_root import FIRST_ID
from tests.e2e.site.waiting import wait_for
from tests.support import demanding_app
from tests.support.tokens import ISSUER, private_key
from tests.support.tuned_machine import ANNOTATIONS, written_patches

BY_ID = "/dev/disk/by-id/ata-Test_SSD_"


def data_disk(name="sdb", serial="S300"):
    return hardware.Disk(name, serial, format="gpt", partitions=[hardware.Partition(f"{name}1", hardware.GIB, "ext4", "77aa", mount="/srv/photos")])


@pytest.fixture
def conversion(k3s_host, talos, tmp_path):
    talos.disks = deepcopy(talos.disks)  # several tests have the same parameters
    return lambda *facts, **settings: Conversion(k3s_host, talos, tmp_path, *facts, **settings)


# ---- disks ----


@pytest.mark.parametrize("install_disk", ["", "/dev/sda"])
def test_only_disk_is_erased_after_a_typed_question_although_a_stick_is_there(conversion, talos, install_disk):
    move = conversion(install_disk=install_disk)
    (question,) = move.recipe["detached"]
    assert (question.typed, move.step.on_rollback is OnRollback.IMPOSSIBLE) == (True, True)
    assert "replace K3s on /dev/sda (275 GB, Test SSD, serial S100, K3s)" in question.question
    (start,) = (item.question for item in move.recipe["installed"] if isinstance(item, Question))
    assert all(words in start for words in ("remove the stick", talos.machine.address, talos.machine.mac))
    move.start_iso()
    move.install()
    assert talos.system_disk.serial == "S100"


@pytest.mark.parametrize("disks", [[hardware.k3s_disk(), hardware.empty_disk()]])
@pytest.mark.parametrize("install_disk", ["/dev/sdb", f"{BY_ID}S200"])
def test_chosen_disk_is_found_although_talos_swaps_the_names(conversion, talos, install_disk):
    move = conversion(install_disk=install_disk)
    assert ([(type(item), item.typed) for item in move.recipe["detached"]], move.step.on_rollback is OnRollback.IMPOSSIBLE) == (
        [(Confirm, False)],
        False,
    )
    move.start_iso(sda="sdb", sdb="sda")
    move.install()
    assert talos.system_disk.serial == "S200"


@pytest.mark.parametrize(
    ("disks", "proposed"),
    [([hardware.k3s_disk(), data_disk()], "/dev/disk/by-id/NAME"), ([hardware.k3s_disk(), data_disk(), hardware.empty_disk("sdc")], f"{BY_ID}S200")],
)
def test_disk_with_content_is_never_proposed(conversion, proposed):
    result = conversion().check("disk-for-talos-is-certain")
    assert (result.verdict, result.fix.partition("install-disk: ")[2]) == ("block", proposed)
    assert "/dev/sdb (275 GB, Test SSD, serial S300, ext4 at /srv/photos)" in result.message


@pytest.mark.parametrize("disks", [[hardware.k3s_disk(), data_disk()]])
def test_disk_with_data_is_named_in_a_typed_question(conversion):
    move = conversion(install_disk="/dev/sdb")
    (question,) = move.recipe["detached"]
    assert (question.typed, "ext4 at /srv/photos" in question.question, move.step.on_rollback is OnRollback.IMPOSSIBLE) == (True, True, False)


@pytest.mark.parametrize("disks", [[hardware.k3s_disk(), data_disk()]])
def test_disk_with_the_data_folder_of_k3s_counts_as_that_of_k3s(conversion, k3s_host):
    unit = UNIT.format(name="k3s.service", arguments="server --data-dir /srv/photos/k3s")
    k3s_host.systemd.install("k3s.service", unit, active=True)
    assert conversion(install_disk="/dev/sdb").step.on_rollback is OnRollback.IMPOSSIBLE


USED = hardware.empty_disk()
USED.format, USED.partitions = "gpt", hardware.talos_partitions(USED)


@pytest.mark.parametrize(
    ("disks", "reason"),
    [
        ([hardware.k3s_disk(), hardware.Disk("sdb", "0123456789"), hardware.Disk("sdc", "0123456789")], "could be confused with another disk"),
        ([hardware.k3s_disk(), hardware.boot_stick("sdb")], "has no disk /dev/sdb"),
        ([hardware.k3s_disk(), USED], "the Talos ISO would halt"),
    ],
)
def test_unusable_disk_is_refused_while_k3s_runs(conversion, reason):
    result = conversion(install_disk="/dev/sdb").check("disk-for-talos-is-certain")
    assert (result.verdict, reason in result.message) == ("block", True), result.message


@pytest.mark.parametrize("disks", [[hardware.k3s_disk(), hardware.empty_disk()]])
@pytest.mark.parametrize(("change", "reason"), [({"format": "ext4"}, "is not empty any more"), ({"serial": "S9", "wwid": ""}, "cannot identify")])
def test_disk_that_has_changed_since_is_not_erased(conversion, talos, change, reason):
    move = conversion(install_disk="/dev/sdb")
    talos.disks[1] = replace(talos.disks[1], **change)
    move.start_iso()
    result = move.check("install-disk-is-known")
    assert (result.verdict, reason in result.message) == ("block", True), result.message


# ---- network ----


def test_prefix_routes_and_other_cards_reach_the_installed_machine(conversion, talos, machine):
    """The plan has no gateway, the card has no permanent MAC address, and K3s has virtual addresses and routes of its own on it."""
    machine.add_card("10.10.0.30/24")
    ip(
        machine.enter,
        "address flush dev eth0 scope global",
        f"address add {machine.address}/22 dev eth0",
        "address add 192.168.1.100/32 dev eth0",
        "address add 192.168.1.101/22 dev eth0",
        f"route replace default via {COMPUTER}",
        "route add 10.9.0.0/24 via 192.168.1.2",
        "route add 10.42.1.0/24 via 192.168.1.31",
        "link set eth1 mtu 9000",
        "link add cni0 type bridge",
        "address add 10.42.0.1/24 dev cni0",
    )
    talos.has_permanent_mac = False
    move = conversion()
    assert move.check("network-fits-talos").passes
    move.start_iso()
    move.install()
    links = {link["ifname"]: link for link in loads(run(*talos.enter, "ip", "-json", "-4", "address"))}
    addresses = {name: ["{local}/{prefixlen}".format_map(address) for address in links[name]["addr_info"]] for name in ("net0", "net1")}
    assert (addresses, links["net1"]["mtu"]) == ({"net0": [f"{machine.address}/22"], "net1": ["10.10.0.30/24"]}, 9000)
    routes = {route["dst"]: route["gateway"] for route in loads(run(*talos.enter, "ip", "-json", "route")) if "gateway" in route}
    assert routes == {"default": COMPUTER, "10.9.0.0/24": "192.168.1.2"}


def test_network_that_talos_would_not_get_is_refused(conversion, machine):
    ip(machine.enter, "link add ceph link eth0 type macvlan", "address add 10.10.0.30/24 dev ceph")
    result = conversion().check("network-fits-talos")
    assert result.verdict == "block"
    assert result.message == "shed: `migrate` cannot write a patch for ceph (macvlan)"


def test_patches_of_init_reach_the_installed_machine(conversion, machine, tmp_path):
    """The kernel of a test need not have VLANs, so Talos is asked what it would create."""
    for name, documents in written_patches(machine.address).items():
        (tmp_path / name).write_text(yaml.safe_dump_all(documents))
    (tmp_path / "max-pods.yaml").write_text(yaml.safe_dump(patch_for(MOST_PODS)))
    (tmp_path / "issuer.yaml").write_text(yaml.safe_dump(signing_key.patch(signer_of({}).flags)))
    move = conversion(machine=MachineSettings(patches=(str(PATCH), "max-pods.yaml", "vlans.yaml", "flags.yaml", "issuer.yaml")))
    move.context.systems["source"].node["metadata"]["annotations"] = ANNOTATIONS
    assert move.check("talos-gets-the-options").verdict == "ok"
    key = private_key(rsa.generate_private_key(65537, 2048))
    key_file = move.host.path("/var/lib/rancher/k3s/server/tls/service.key")
    key_file.parent.mkdir(exist_ok=True)
    key_file.write_text(key + private_key())
    move.send(move.recipe["drained"][0])
    move.start_iso()
    move.install()
    system = move.context.systems["talos"]

    def specs(kind):
        printed = run(*system.command(machine.address, ["get", kind, "--output", "json"]))
        return {found["metadata"]["id"]: found["spec"] for found in parse_resources(printed)}

    vlan = wait_for("the VLAN", lambda: specs("linkspecs").get("vlan20"))
    assert (vlan["parentName"], vlan["vlan"]["vlanID"], vlan["mtu"]) == ("net0", 20, 1400)
    wait_for("its address", lambda: "vlan20/10.20.0.12/24" in specs("addressspecs"))
    assert [route["dst"] for route in specs("routespecs").values() if route["outLinkName"] == "vlan20"] == ["10.9.0.0/24"]
    assert [operator["linkName"] for operator in specs("operatorspecs").values() if operator["operator"] == "dhcp4"] == ["vlan30"]

    bootstrap = Change(Ref("talos", "Etcd", machine.address, machine.name), None, {})
    wait_for("etcd to wait for its bootstrap", lambda: system.services(machine.address).get("etcd", {}).get("state") == "Preparing")
    wait_for("the bootstrap", lambda: is_accepted(system, bootstrap))

    def running():
        pods = specs("staticpodstatus").values()
        return [pod for pod in pods if any("running" in container["state"] for container in pod.get("containerStatuses") or ())]

    wait_for("the three programs of the control plane", lambda: len(running()) == 3)
    processes = run(*system.command(machine.address, ["processes"]))
    for flag in ("--oidc-client-id=kubernetes", "--node-monitor-grace-period=20s", "--quota-backend-bytes=4294967296", "--container-log-max-files=7"):
        assert flag in processes
    assert f"--service-account-issuer={ISSUER}" in processes
    assert signing_key.key_in(system.running_configuration(machine.address)) == key
    assert specs("kubeletspecs")["kubelet"]["config"]["maxPods"] == MOST_PODS


def is_accepted(system, change):
    with suppress(Conflict):
        return system.send(change, Observation(None), "1.1#1")


def test_addresses_that_do_not_fit_the_machine_are_refused(conversion, machine):
    def problem(*facts, **settings):
        result = conversion(*facts, **settings).check("network-fits-talos")
        assert result.verdict == "block"
        return result.message

    assert re.search(r"VIP 192.168.2.99 .*192.168.1.0/24", problem({"vip": "192.168.2.99"}))
    assert problem({"vip": machine.address}) == f"the VIP {machine.address} is the IP address of shed"
    assert re.search(r"pods\b.*192.168.0.0/16", problem({"pods": "192.168.0.0/16"}))
    assert problem(machine=MachineSettings(gateway="192.168.2.1")).startswith("the gateway 192.168.2.1 is not in the network")
    assert problem(machine=MachineSettings(nameserver=PI_HOLE)).startswith(f"the DNS server {PI_HOLE} is on K3s")
    assert problem(mac="02:00:00:00:00:99").endswith(f"is {machine.mac}, not 02:00:00:00:00:99")


def test_running_machine_gets_a_second_virtual_address(conversion, talos, machine):
    move = conversion({"takes_over_vip": "192.168.1.100"})
    move.start_iso()
    move.install()
    move.context.systems["target"] = K3s(machine)  # it has the same node
    step, system = TakeOverK3sAddress(machine.address, "192.168.1.100"), move.context.systems["talos"]
    assert move.check("talos-accepts-k3s-address").passes
    assert not move.context.exists(step.ref(move.context))
    assert "IP" in system.try_virtual_address(machine.address, "no-address")

    system.send(Change(step.ref(move.context), None, {}), Observation(None), "1.1#1")
    assert move.context.exists(step.ref(move.context))
    wait_for("the stored configuration", lambda: len(talos.documents("Layer2VIPConfig")) > 1)
    first, second = talos.documents("Layer2VIPConfig")
    assert (first["name"], second["name"], second["link"]) == (FACTS["vip"], "192.168.1.100", first["link"])
    (main,) = talos.documents()
    assert all("192.168.1.100" in names for names in (main["machine"]["certSANs"], main["cluster"]["apiServer"]["certSANs"]))
    running = yaml.safe_dump_all(system.running_configuration(machine.address))
    run(programs.find("talosctl"), "validate", "--config", "/dev/stdin", "--mode", "metal", input=running)


def test_apps_can_run_programs_from_the_volumes_of_local_path(conversion, machine):
    move = conversion()
    move.start_iso()
    move.install()
    read = move.context.systems["talos"].command(machine.address, ["read", "/proc/mounts"])
    mounts = wait_for("the volume", lambda: [line for line in run(*read).splitlines() if " /var/mnt/local-path-provisioner " in line])
    assert "noexec" not in mounts[-1]


def remedy_for_a_sysctl(move, nodes):
    """The texts to copy. `nodes`: those of the plan."""
    machine = move.host.machine
    pods = {**demanding_app.setting("net.ipv4.ip_forward"), "nodeName": machine.name}
    home = demanding_app.home_with(pods=pods, target=[demanding_app.node(machine.name, machine.address)])
    home.plan = replace(home.plan, nodes=nodes)
    home.systems["talos"] = move.context.systems["talos"]
    home.systems["target"].kubelet_settings = lambda _: {}
    return demanding_app.pasted(home.check("target-allows-the-sysctls"))


def paste_patch(move, patch, folder):
    """Saves it, runs the printed command, and returns what talosctl says."""
    (folder / "sysctls.yaml").write_text(patch)
    command = remedy_for_a_sysctl(move, move.context.plan.nodes)[1]
    return subprocess.run(["bash", "-c", command], cwd=folder, capture_output=True, text=True, check=False).stderr


def wait_for_the_sysctl(move):
    command = move.context.systems["talos"].command(move.host.machine.address, ["get", "kubeletconfigs", "--output", "yaml"])
    wait_for("the sysctl in the settings for the kubelet", lambda: "net.ipv4.ip_forward" in run(*command))


def test_printed_command_allows_a_sysctl_on_a_running_machine(conversion, tmp_path):
    move = conversion()
    move.start_iso()
    move.install()
    assert "without a reboot" in paste_patch(move, remedy_for_a_sysctl(move, move.context.plan.nodes)[0], tmp_path)
    wait_for_the_sysctl(move)


def test_machine_in_the_new_form_of_the_configuration_gets_an_address_and_a_data_disk(conversion, talos, machine, tmp_path):
    """The owner has made this cluster with the defaults of talosctl."""
    move = conversion()
    move.start_iso()
    move.send(MakeSecrets())
    system, link = move.context.systems["talos"], {"kind": "LinkConfig", "name": "eth0", "addresses": [{"address": f"{machine.address}/24"}]}
    options = ("--with-secrets", tmp_path / "private/secrets.yaml", "--config-patch", yaml.safe_dump({"apiVersion": "v1alpha1", **link}))
    own = run(talos.talosctl, "gen", "config", "own", f"https://{machine.address}:6443", *options, "--output-types", "controlplane", "--output", "-")
    run(talos.talosctl, "apply-config", "--insecure", "--nodes", machine.address, "--file", "/dev/stdin", input=own)
    wait_for("Talos on its disk", move.runs_from_its_disk)

    assert system.try_virtual_address(machine.address, "192.168.1.100") == ""
    address = TakeOverK3sAddress(machine.address, "192.168.1.100").ref(move.context)
    disk = Ref("talos", existing_volumes.EXISTING_VOLUME, machine.address, "7d1f3c52-9a0e-4b6d-8c27-5e4a1b90f3db")
    for ref in (address, disk):
        system.send(Change(ref, None, {}), Observation(None), "1.1#1")
    running = {document.get("kind"): document for document in system.running_configuration(machine.address)}
    assert "192.168.1.100" in running["KubeAPIServerConfig"]["certExtraSANs"]
    assert (running["ExistingVolumeConfig"]["mount"], system.is_mounted(machine.address, disk.name)) == ({"secure": False}, False)
    system.send(Change(disk, {}, None), Observation({}), "1.1#2")
    assert [system.read(ref).object is not None for ref in (address, disk)] == [True, False]

    as_field, _, as_document = remedy_for_a_sysctl(move, {})
    assert "kubelet config is already set" in paste_patch(move, as_field, tmp_path)
    assert "without a reboot" in paste_patch(move, as_document, tmp_path)
    wait_for_the_sysctl(move)


def test_machine_that_cannot_be_read_blocks(conversion, k3s_host):
    k3s_host.stop()
    result = conversion().check("disk-for-talos-is-certain")
    assert (result.verdict, "shed cannot be reached" in result.message) == ("unknown", True), result.message


# ---- stages ----


def test_a_control_plane_waits_for_its_bootstrap_and_takes_only_one(conversion, machine):
    move = conversion(machine=MachineSettings(patches=(str(PATCH),)))
    move.start_iso()
    move.install()
    system, etcd = move.context.systems["talos"], Ref("talos", "Etcd", machine.address, machine.name)
    assert (move.stage(), system.read(etcd).object) == ("booting", None)

    def bootstrap():
        try:
            return system.send(Change(etcd, None, {}), Observation(None), "1.1#1")
        except Conflict as refusal:
            return str(refusal)

    wait_for("the bootstrap", lambda: bootstrap() == machine.address)
    wait_for("the data of etcd", lambda: system.read(etcd).object)
    assert "AlreadyExists" in bootstrap()


def test_machine_without_the_folder_of_etcd_has_no_data(conversion, talos, machine):
    """`talosctl etcd leave` deletes that folder."""
    move = conversion()
    move.start_iso()
    move.install()
    folder = talos.var / "lib/etcd"
    wait_for("the folder of etcd", folder.exists)
    folder.rmdir()
    assert not move.context.systems["talos"].has_etcd_data(machine.address)
    assert not folder.exists()


def test_a_kubernetes_that_talos_does_not_support_is_refused_and_nothing_is_erased(conversion, talos):
    move = conversion({"kubernetes": "v1.38.0"})
    move.start_iso()
    with pytest.raises(SendRefused, match=r"desc = kubelet image is not valid: version of Kubernetes 1\.38\.0 is too new"):
        move.send(move.step)
    assert (move.stage(), talos.system_disk) == ("maintenance", None)


def test_talos_cannot_change_the_computer_that_runs_the_tests(talos):
    talos.start_from_iso()
    (machined,) = run("pgrep", "--uid", FIRST_ID, "--exact", "init").split()
    for kind in ("cgroup", "ipc", "mnt", "net", "pid", "user", "uts"):
        assert Path(f"/proc/{machined}/ns/{kind}").readlink() != Path(f"/proc/self/ns/{kind}").readlink()


# ---- credentials ----


def test_printed_command_works_and_other_secrets_are_named_as_the_reason(conversion, tmp_path):
    move = conversion()
    move.start_iso()
    move.install()
    assert "booting" in run("sh", "-c", move.check("machine-is-in-maintenance").fix)

    (tmp_path / "private/secrets.yaml").unlink()
    system = move.context.systems["talos"]
    system.send(Change(MakeSecrets().ref(move.context), None, {}), Observation(None), "1.1#2")
    move.context.systems["talos"] = connect_talos(move.talos, move.context.plan, tmp_path)
    assert re.search(r"shed .*not made from the secrets", move.check("talos-runs-from-its-disk").message)
