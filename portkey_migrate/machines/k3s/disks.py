"""The disks with K3s, which converted VMs keep until a task destroys them."""

from portkey_migrate.apps.objects.temporary import RemoveTemporary
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.items import Check, Confirm, Recipe
from portkey_migrate.core.model import Ref, Task
from portkey_migrate.core.model.results import CheckResult, block, ok
from portkey_migrate.core.model.tasks import FREE_K3S_DISKS, CopiedObjects
from portkey_migrate.core.recipes import Method, nothing_to_undo
from portkey_migrate.core.text import shell_line, shell_word
from portkey_migrate.machines.own_node import own_machine, own_node
from portkey_migrate.machines.proxmox.efi_disks import DeleteK3sEfiDisk
from portkey_migrate.machines.proxmox.snapshots import DropOldSnapshot
from portkey_migrate.machines.proxmox.steps import DeleteK3sDisk

# ---- checks ----


@check(scenario="k3s-disk-deleted", reads=("proxmox",), sources="facts/proxmox#detached-disks")
def k3s_disk_is_kept(context: Context) -> CheckResult:
    """The K3s disk, which was detached from the VM, still exists. Without it the machine cannot return to K3s."""
    node = own_node(context)
    machine = own_machine(context)
    if f"detach-disk:{node.vm}" not in context.changes:
        return ok("the machine still has its K3s disk", cluster="proxmox")
    vm = context.get(Ref("proxmox", "VMConfig", "", str(node.vm))).object or {}
    if machine.volume in {str(value).partition(",")[0] for value in vm.get("config", {}).values()}:
        return ok(f"{machine.volume} is kept", cluster="proxmox")
    fix = Fix(to_copy=f"qm config {shell_word(node.vm)}")
    return block(f"{machine.volume} with K3s no longer exists, so {node.name} cannot return to K3s", fix, cluster="proxmox")


@check(scenario="k3s-disk-attached", reads=("proxmox",), sources="facts/proxmox#detached-disks")
def k3s_disk_is_detached(context: Context) -> CheckResult:
    """Nobody has reattached the K3s disk since it was detached. Otherwise K3s could start from it, and Talos could be installed on it."""
    node = own_node(context)
    machine = own_machine(context)
    if f"detach-disk:{node.vm}" not in context.changes:
        return ok("the machine still has its K3s disk", cluster="proxmox")
    config = (context.get(Ref("proxmox", "VMConfig", "", str(node.vm))).object or {}).get("config", {})
    device = next((key for key, value in config.items() if value.partition(",")[0] == machine.volume and not key.startswith("unused")), "")
    if device:
        fix = Fix(to_copy=shell_line(["qm", "set", str(node.vm), "--delete", device]))
        return block(f"VM {node.vm} has its K3s disk attached again, as {device}", fix, value=device, threshold="none", cluster="proxmox")
    return ok(f"{machine.volume} is detached", cluster="proxmox")


# ---- task `free-k3s-disks` ----
# After it, nothing can return to K3s. So it also removes the objects on Talos that only a rollback needs.


def _free_disks(task: Task, temporary: CopiedObjects | None) -> Recipe:
    """Proxmox does not delete a disk while a snapshot of its VM uses it. `migrate` keeps at most two snapshots of each VM."""
    return {
        "done": [
            Check("everything-has-moved"),
            Check("no-name-ends-with-k3s"),
            Check("talos-has-the-backups"),
            Check("only-own-snapshots-hold-k3s-disks"),
            Confirm("The K3s disks will be destroyed. After that, no node and no app can be rolled back to K3s.", typed=True),
            *(DropOldSnapshot(vm) for vm in task.vms for _ in range(2)),
            *(delete(node) for node in task.nodes for delete in (DeleteK3sDisk, DeleteK3sEfiDisk)),
            *(RemoveTemporary(*text.split("/", 2)) for text in (temporary.objects if temporary is not None else ())),
        ]
    }


FREE_DISKS_TASK = Method(
    FREE_K3S_DISKS,
    _free_disks,
    nothing_to_undo,  # a destroyed disk cannot be restored
    words={"moves": "destroys the K3s disks", "back": "not possible", "data": "the K3s disks"},
    kind="task",
)
