"""The steps that turn the VM of a K3s node into one for Talos, and back."""

from collections.abc import Iterable
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, Conflict, NoReply, SendRefused, Unreachable
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Change, Cluster, MachineSettings, Node, NodeInventory, Observation, Plan, Ref
from portkey_migrate.core.model.hardware import Hardware, Link
from portkey_migrate.core.ports import CommandResult, HttpReply
from portkey_migrate.core.steps import Step
from portkey_migrate.machines.proxmox.checks import privileges_for
from portkey_migrate.machines.proxmox.steps import (
    ConfigureForTalos,
    CreateVm,
    DeleteK3sDisk,
    DetachDisk,
    EjectIso,
    PowerOff,
    PowerOn,
    prefix_length,
    prepare_for_talos,
)
from portkey_migrate.systems.proxmox import http_client, proxmox_of
from portkey_migrate.systems.proxmox.api import Proxmox
from tests.machines.proxmox.fake_vms import K3S, FakeVms
from tests.support.fake_clock import FakeClock
from tests.support.journals import EMPTY_PLAN

KEY, ISO = "pm-1a2b-7", "local:iso/talos-v1.12.3-nocloud-amd64.iso"
SETTINGS = MachineSettings(iso=ISO, installer="x", storage="local-lvm", disk=50, gateway="192.168.0.1", nameserver="192.168.0.1")
INVENTORY = NodeInventory("metal2", "192.168.0.13", host="gondor", server=True, etcd=True, disk="scsi0", volume="local-lvm:vm-104-disk-0")


class NoNetwork:
    def connect(self, host: str, port: int, timeout: float) -> None:
        raise AssertionError("the fake has no network")

    def fetch(self, address: str, host: str, path: str, timeout: float, port: int = 443) -> HttpReply:
        raise AssertionError("the fake has no network")


def context_for(fake: FakeVms, node: Node | None = None, inventory: NodeInventory = INVENTORY) -> Context:
    clock, network = FakeClock(datetime(2026, 1, 10, tzinfo=UTC)), NoNetwork()
    proxmox = Proxmox("https://pve:8006", "migrate@pve!portkey=x", network, clock, fingerprint="ab" * 32)
    proxmox.http = fake  # type: ignore[assignment]  # it has the methods that the adapter uses
    context = Context(
        "node/metal2", KEY, clock, {"proxmox": proxmox}, network.fetch, lambda *_: CommandResult(0, "", ""), plan=EMPTY_PLAN, migration=NothingBegun()
    )
    context.node, context.machine = node or Node("metal2", 104, "controlplane", machine=SETTINGS), inventory
    return context


def change_of(step: Step, context: Context) -> tuple[Change, Observation]:
    """The change, as the engine computes it."""
    ref = step.ref(context)
    seen = context.get(ref)
    after = step.desired(seen, context)
    before = None if seen.object is None else seen.fields(list(after)) if after is not None else {}
    return Change(ref, before, after, step.sent_only(context)), seen


def run(steps: Iterable[Step], context: Context) -> list[Change]:
    """Runs steps and returns their undos, the last one first."""
    undos: list[Change] = []
    for step in steps:
        change, seen = change_of(step, context)
        if not change.is_noop:
            undos = [*step.rollback(change, context), *undos]
            context.systems["proxmox"].send(change, seen, step.name)
        assert step.verify(change, context).verdict == "ok", step.name
    return undos


def undo(changes: Iterable[Change], context: Context) -> None:
    for n, change in enumerate(changes):
        seen = context.get(change.ref)
        assert change.compare(seen) == "before", change
        context.systems["proxmox"].send(change, seen, f"undo-{n}")
        assert change.compare(context.get(change.ref)) == "after", change


@pytest.mark.parametrize("boot_first", [True, False])
def test_vm_boots_the_talos_iso_and_gets_everything_back(boot_first: bool) -> None:  # noqa: FBT001 (a parameter of the test)
    """The K3s disk is only detached. The disk for Talos is destroyed by its undo."""
    fake = FakeVms(boot_first=boot_first)
    context = context_for(fake)
    undos = run([DetachDisk(104), *prepare_for_talos(104)], context)
    config = fake.vms["104"]
    assert config["unused0"] == "local-lvm:vm-104-disk-0"
    assert config["scsi0"] == f"local-lvm:vm-104-disk-1,discard=on,serial={KEY},size=50G,ssd=1"
    assert config["ide2"].startswith(ISO)
    assert config["boot"] == "order=scsi0;ide2"
    assert config["ipconfig0"] == "ip=192.168.0.13/24,gw=192.168.0.1"
    assert (config["agent"], config["balloon"], config["cpu"], config["scsihw"]) == ("0", "0", "host", "virtio-scsi-pci")
    assert fake.destroyed == []
    undos = run([EjectIso(104)], context) + undos
    assert config["ide2"] == "none,media=cdrom"
    undo(undos, context)
    assert {key: str(value) for key, value in config.items()} == {key: str(value) for key, value in K3S.items()}
    assert fake.destroyed == ["local-lvm:vm-104-cloudinit", "local-lvm:vm-104-disk-1"]


def test_vm_without_a_boot_order_gets_its_old_boot_disk_back() -> None:
    """Proxmox removes `bootdisk` when it gets a boot order."""
    fake = FakeVms()
    fake.vms["104"] = {**{key: value for key, value in K3S.items() if key not in ("boot", "ide2")}, "bootdisk": "scsi0"}
    original, context = dict(fake.vms["104"]), context_for(fake)
    undos = run([DetachDisk(104), *prepare_for_talos(104)], context)
    assert "bootdisk" not in fake.vms["104"]
    undo(undos, context)
    assert {key: str(value) for key, value in fake.vms["104"].items()} == {key: str(value) for key, value in original.items()}


def test_only_the_recorded_disk_is_detached() -> None:
    """Otherwise a second run could detach the disk of Talos."""
    fake = FakeVms()
    fake.vms["104"]["scsi0"] = "local-lvm:vm-104-disk-7,size=50G"
    with pytest.raises(Blocked, match="a different system disk"):
        change_of(DetachDisk(104), context_for(fake))


def test_edit_of_a_changed_configuration_is_refused() -> None:
    fake = FakeVms()
    context = context_for(fake)
    change, seen = change_of(DetachDisk(104), context)
    fake.vms["104"]["memory"] = "30000"
    with pytest.raises(Conflict):
        context.systems["proxmox"].send(change, seen, "1")
    assert fake.vms["104"]["scsi0"] == K3S["scsi0"]


def test_vm_that_does_not_shut_down_is_stopped_by_the_undo_of_its_start() -> None:
    """It has no K3s disk at that time."""
    fake = FakeVms()
    context = context_for(fake)
    undos = run([PowerOn(104)], context)
    assert fake.status == {"104": "running"}
    undo(undos, context)
    assert fake.sent == [("POST", "status", "start"), ("POST", "status", "shutdown", "forced")]


def test_failed_shutdown_is_reported_with_the_error_of_its_task() -> None:
    """`migrate` does not cut the power of K3s."""
    fake = FakeVms(status={"104": "running"}, task_error="VM quit/powerdown failed - got timeout")
    context, step = context_for(fake), PowerOff(104)
    change, seen = change_of(step, context)
    context.systems["proxmox"].send(change, seen, "1")
    result = step.verify(change, context)
    assert (result.verdict, result.message) == ("block", "VM 104: VM quit/powerdown failed - got timeout")


def test_locked_vm_is_waited_for() -> None:
    fake = FakeVms()
    fake.replies["cluster", "resources"] = [{"vmid": 104, "node": "gondor", "lock": "backup"}]
    with pytest.raises(Unreachable, match=r"locked \(backup\)"):
        context_for(fake).get(Ref("proxmox", "VMConfig", "", "104"))


def test_detached_disk_is_deleted_by_its_volume() -> None:
    """The number of `unusedN` can change."""
    fake = FakeVms()
    fake.vms["104"] |= {"unused0": "local-lvm:vm-104-disk-8", "unused1": "local-lvm:vm-104-disk-9"}
    context = context_for(fake)
    context.plan = Plan("portkey", "UTC", Cluster("k3s"), Cluster("talos"), {"metal2": Node("metal2", 104, "worker")}, {}, {}, (), {}, "", "")
    context.migration.recorded = lambda _: replace(INVENTORY, volume="local-lvm:vm-104-disk-9")
    run([DeleteK3sDisk("metal2")], context)
    assert fake.destroyed == ["local-lvm:vm-104-disk-9"]
    assert "unused0" in fake.vms["104"]


def test_iso_gets_the_address_on_the_card_and_with_the_prefix_that_it_had():
    """Also if the operator's own file for cloud-init describes the network."""
    fake = FakeVms()
    fake.vms["104"] |= {"net1": "virtio=BC:24:11:00:00:77,bridge=vmbr1", "cicustom": "network=local:snippets/net.yaml"}
    before = dict(fake.vms["104"])
    links = (Link("ens19", "bc:24:11:00:00:77", addresses=("192.168.0.13/22",)),)
    context = context_for(fake, inventory=replace(INVENTORY, hardware=Hardware(links=links)))
    (undo,) = run([ConfigureForTalos(104)], context)
    assert (fake.vms["104"]["ipconfig1"], fake.vms["104"].get("ipconfig0")) == ("ip=192.168.0.13/22,gw=192.168.0.1", before.get("ipconfig0"))
    assert "cicustom" not in fake.vms["104"]
    context.systems["proxmox"].send(undo, context.get(undo.ref), "undo")
    assert fake.vms["104"] == {**before, "balloon": "0"}  # it was a number


def test_new_vm_is_created_with_the_iso_and_can_be_deleted() -> None:
    fake = FakeVms()
    new = {"host": "rivendell", "ip": "192.168.0.14", "cpu": 4, "memory": 10240}
    settings = replace(SETTINGS, bridge="vmbr7", vlan=20)
    context = context_for(fake, Node("metal3", 114, "worker", new, machine=settings), NodeInventory("metal3", "192.168.0.14", host="rivendell"))
    change, seen = change_of(CreateVm(114), context)
    context.systems["proxmox"].send(change, seen, "1")
    config = fake.vms["114"]
    assert (config["cores"], config["memory"], config["boot"], config["description"]) == ("4", "10240", "order=scsi0;ide2", KEY)
    assert (config["ipconfig0"], config["net0"]) == ("ip=192.168.0.14/24,gw=192.168.0.1", "virtio,bridge=vmbr7,tag=20")
    created = context.get(change.ref)
    assert created.uid == "new-114"
    context.systems["proxmox"].send(change.inverse, created, "2")
    assert "114" not in fake.vms


def test_running_task_of_the_vm_is_waited_for() -> None:
    """For example one of a `migrate` that was killed. Its result may make the call unnecessary, so nothing is sent."""
    fake = FakeVms(busy=2)
    context = context_for(fake)
    change, seen = change_of(PowerOn(104), context)
    with pytest.raises(Conflict, match="another task"):
        context.systems["proxmox"].send(change, seen, "1")
    assert fake.sent == []
    context.systems["proxmox"].send(change, seen, "2")
    assert fake.status["104"] == "running"
    fake.busy = 10_000
    with pytest.raises(SendRefused, match="UPID:gondor:0002"):
        context.systems["proxmox"].send(change, seen, "3")


def test_missing_setting_is_named() -> None:
    context = context_for(FakeVms(), Node("metal2", 104, "controlplane"))
    with pytest.raises(Blocked, match="which iso the Talos machines get"):
        change_of(prepare_for_talos(104)[1], context)


@pytest.mark.parametrize(("gateway", "length"), [("192.168.0.1", 24), ("192.168.1.1", 23), ("10.0.0.1", 0)])
def test_prefix_contains_the_gateway(gateway: str, length: int) -> None:
    assert prefix_length("192.168.0.13", gateway) == length


@pytest.mark.parametrize(
    ("message", "error"),
    [
        ("checksum mismatch (file change by other user?)", Conflict),
        ("unable to create VM 114 - VM 114 already exists on node 'gondor'", Conflict),
        ("VM 104 is running - destroy failed", SendRefused),
        ("VM is locked (backup)", SendRefused),
        ("unexpected", NoReply),
    ],
)
def test_error_says_whether_the_request_had_an_effect(message: str, error: type[Exception]) -> None:
    raised = http_client.ResourceException(500, message, "")  # type: ignore[attr-defined]  # of proxmoxer, whose import turns off warnings
    assert isinstance(http_client._send_error("PUT", Ref("proxmox", "VMConfig", "", "104"), raised), error)


def test_system_disk_and_mac_of_a_vm_are_read() -> None:
    """A node's inventory contains them."""
    answer = proxmox_of(context_for(FakeVms())).vm(104)
    assert answer == {
        "firmware": "bios", "efi_volume": "", "protected": False, "under_ha": False, "macs": ["bc:24:11:ad:b2:f3"],
        "host": "gondor", "status": "stopped", "uuid": "0f6c7a52-35f7-4ad2-9d23-000000000104", "mac": "bc:24:11:ad:b2:f3", "disk": "scsi0",
        "volume": "local-lvm:vm-104-disk-0",
    }  # fmt: skip


@pytest.mark.parametrize(("line", "agent"), [("- siderolabs/qemu-guest-agent", "1"), ("# - siderolabs/qemu-guest-agent", "0")])
def test_vm_has_the_port_of_the_guest_agent_if_talos_has_the_extension(tmp_path, line, agent):
    (tmp_path / "talos").mkdir()
    (tmp_path / "talos/schematic.yaml").write_text(f"customization:\n  systemExtensions:\n    officialExtensions:\n      {line}\n")
    fake = FakeVms()
    context = context_for(fake)
    context.plan = replace(context.plan, home=str(tmp_path))
    run([DetachDisk(104), *prepare_for_talos(104)], context)
    assert str(fake.vms["104"]["agent"]) == agent


def test_token_needs_privileges_for_what_is_sent() -> None:
    assert privileges_for([("create", "Snapshot")]) == ["VM.Audit", "VM.Snapshot"]
    assert "VM.PowerMgmt" in privileges_for([("patch", "VM")])


def test_command_runs_in_a_vm_through_the_guest_agent() -> None:
    fake = FakeVms()
    agent = ("nodes", "gondor", "qemu", "104", "agent")
    fake.write = lambda *_, **values: {"pid": 7} if values["command"] == ["sh", "-c", "ls"] else None  # type: ignore[method-assign]  # only this method is replaced
    fake.replies[*agent, "exec-status"] = {"exited": 1, "exitcode": 2, "out-data": "", "err-data": "no"}
    context = context_for(fake)
    assert proxmox_of(context).run(104, "ls", token="read-1", timeout=30.0) == CommandResult(2, "", "no")
    fake.replies[*agent, "exec-status"] = {"exited": 0}
    assert proxmox_of(context).run(104, "ls", token="read-2", timeout=30.0).code == 124
