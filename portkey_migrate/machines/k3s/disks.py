"""Checks of the disk with K3s, which a VM keeps."""

from __future__ import annotations

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Ref
from portkey_migrate.core.model.results import CheckResult, block, ok, unknown
from portkey_migrate.core.text import shell_line


@check(scenario="k3s-disk-deleted", reads=("proxmox",), sources="facts/proxmox#detached-disks")
def k3s_disk_is_kept(context: Context) -> CheckResult:
    """The disk with K3s, which was detached from the VM, still exists. Without it the machine cannot return to K3s."""
    node, machine = context.node, context.machine
    if node is None or machine is None:
        return unknown("the node is not known here", cluster="proxmox")
    if f"detach-disk:{node.vm}" not in context.changes:
        return ok("the machine still has its K3s disk", cluster="proxmox")
    vm = context.get(Ref("proxmox", "VMConfig", "", str(node.vm))).object or {}
    if machine.volume in {str(value).partition(",")[0] for value in vm.get("config", {}).values()}:
        return ok(f"{machine.volume} is kept", cluster="proxmox")
    return block(f"{machine.volume} with K3s no longer exists, so {node.name} cannot return to K3s", "qm config " + str(node.vm), cluster="proxmox")


@check(scenario="k3s-disk-attached", reads=("proxmox",), sources="facts/proxmox#detached-disks")
def k3s_disk_is_detached(context: Context) -> CheckResult:
    """After the disk with K3s was detached, nobody has attached it again. K3s could start from it, and Talos could be installed on it."""
    node, machine = context.node, context.machine
    if node is None or machine is None:
        return unknown("the node is not known here", cluster="proxmox")
    if f"detach-disk:{node.vm}" not in context.changes:
        return ok("the machine still has its K3s disk", cluster="proxmox")
    config = (context.get(Ref("proxmox", "VMConfig", "", str(node.vm))).object or {}).get("config", {})
    device = next((key for key, value in config.items() if value.partition(",")[0] == machine.volume and not key.startswith("unused")), "")
    if device:
        fix = shell_line(["qm", "set", str(node.vm), "--delete", device])
        return block(f"VM {node.vm} has the disk with K3s again, as {device}", fix, value=device, threshold="none", cluster="proxmox")
    return ok(f"{machine.volume} is detached", cluster="proxmox")
