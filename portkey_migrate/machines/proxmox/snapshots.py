"""Snapshots of running VMs on Proxmox. They contain only the disks: Proxmox cannot save the memory of a VM with a passed-through device.

The nodes' own disks can be restored from them, but not the data of apps in Ceph and on NFS (facts/proxmox#snapshots).
"""

from datetime import UTC, datetime, timedelta

from portkey_migrate.core import text
from portkey_migrate.core.checks import WITH_DATA, check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import lineage_of, own_snapshots, transition_number
from portkey_migrate.core.errors import Blocked, Usage
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.items import Recipe, undo
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Task
from portkey_migrate.core.model.results import CheckResult, Marks, block, not_yet, ok, skip, unknown, warn
from portkey_migrate.core.model.shown_details import OldestSnapshot
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import OnRollback, Step
from portkey_migrate.core.text import shell_line, shell_word
from portkey_migrate.core.titles import Title
from portkey_migrate.systems.proxmox import is_success, proxmox_of

SYSTEM, KIND = "proxmox", "Snapshot"
#: Errors of a Proxmox task if an earlier request of `migrate`, sent before a crash, is still running or was completed first.
_OWN_REQUEST_ERRORS = ("VM is locked (snapshot", "already used", "does not exist")


class VmSnapshot(Step):
    """Takes a snapshot. Does nothing if the VM does not exist, or its storage cannot take snapshots."""

    kind = "vm-snapshot"
    name_format = "snapshot:{vm}"
    title = Title("Take snapshots of the VMs", undo="Delete the new snapshots")
    timeout = 600.0  # a snapshot takes 5-60 s, and it may have to wait for a lock
    verbs = ("create", "delete")
    vm: int = 0

    def ref(self, context: Context) -> Ref:
        return Ref(SYSTEM, KIND, str(self.vm), context.key)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        vms = {vm["metadata"]["name"] for vm in context.list(SYSTEM, "VM")}
        if not vms:
            raise Blocked("Proxmox lists no VMs", why="the token may lack VM.Audit on /vms", check="vm-snapshot-exists")
        return {"name": context.key} if str(self.vm) in vms and proxmox_of(context).can_snapshot(self.vm) else None

    def sent_only(self, context: Context) -> Fields:
        return {"description": "portkey-migrate: before anything moves", "vmstate": 0}

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.is_noop and change.after is None:
            return ok(f"VM {self.vm} does not exist, or its storage cannot take snapshots")
        return _task_result(change, context)


class DropOldSnapshot(Step):
    """Deletes the previous snapshot of the VM by `migrate`. Old snapshots use space and make the disk slower."""

    kind = "vm-snapshot-drop"
    name_format = "drop-old-snapshot:{vm}"
    title = Title("Delete older snapshots")
    #: A deleted snapshot cannot be restored.
    on_rollback = OnRollback.NOTHING
    timeout = 600.0
    verbs = ("delete",)
    vm: int = 0

    def ref(self, context: Context) -> Ref:
        names = [snapshot["name"] for snapshot in context.list(SYSTEM, KIND, str(self.vm))]
        of_journal = (name for name in own_snapshots(names) if lineage_of(name) == lineage_of(context.key))
        older = [name for name in of_journal if transition_number(name) < transition_number(context.key)]
        # Without an older snapshot, a name that does not exist: then there is nothing to delete.
        return Ref(SYSTEM, KIND, str(self.vm), min(older, key=transition_number) if older else f"{context.key}-none")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None

    def verify(self, change: Change, context: Context) -> CheckResult:
        return ok("there was no older snapshot") if change.is_noop else _task_result(change, context)


def _task_result(change: Change, context: Context) -> CheckResult:
    """Checks the Proxmox task, which contains the reason of a failure, and then the snapshot."""
    vm, name = change.ref.namespace, change.ref.name
    watch, ends = Ref(SYSTEM, KIND, vm, ""), "Proxmox to finish its task"
    task = proxmox_of(context).task(vm, name=name)
    if task and task["status"] != "stopped":
        return not_yet(f"the Proxmox task is running ({task['upid'].split(':')[5]})", watch=watch, waits_for=ends)
    exit_status = str(task.get("exitstatus", "")) if task else ""
    observed = context.get(change.ref)
    exists = observed.object is not None and not observed.object.get("snapstate")
    deleted = observed.object is None or change.replaced(observed)
    if deleted if change.after is None else exists:
        return ok(f"VM {vm}: snapshot {name} {'is deleted' if change.after is None else 'exists'}")
    if exit_status and not is_success(exit_status) and not any(own in exit_status for own in _OWN_REQUEST_ERRORS):
        return block(f"VM {vm}: {exit_status}", Fix(to_copy=f"qm listsnapshot {shell_word(vm)}"))
    return not_yet(f"VM {vm}: snapshot {name} {'still exists' if change.after is None else 'does not exist yet'}", watch=watch, waits_for=ends)


# ---- checks ----

LIMIT = timedelta(hours=24)
_AGAIN = Fix(to_copy="migrate advance task vm-snapshots")


def _newest(context: Context) -> dict[str, datetime | None] | CheckResult:
    """When the newest snapshot of each existing VM was created, by the name of its machine, or a check result if this is not known."""
    if not context.plan.vms:
        return skip("no node of the plan is a Proxmox VM")
    try:
        vms = {vm["metadata"]["name"]: vm for vm in context.list("proxmox", "VM")}
    except Usage as error:  # Proxmox is not configured, which is reported like a failed check
        return unknown(error.what, error.advice, cluster="proxmox").caused_by("Proxmox")
    out: dict[str, datetime | None] = {}
    new_nodes = {name for name, node in context.plan.nodes.items() if node.new is not None}
    for name, vm in context.plan.vms.items():
        is_needed = name not in new_nodes or context.node is None  # the conversion of a node needs only snapshots of K3s
        if str(vm) in vms and is_needed:
            complete = (snapshot for snapshot in context.list(SYSTEM, KIND, str(vm)) if not snapshot.get("snapstate"))
            times = [datetime.fromtimestamp(int(snapshot["snaptime"]), tz=UTC) for snapshot in complete if own_snapshots([snapshot["name"]])]
            out[name] = max(times, default=None)
    if not out:
        values: Marks = {"value": 0, "threshold": len(context.plan.vms), "cluster": "proxmox"}
        return unknown("Proxmox shows none of the plan's VMs", "give the token VM.Audit on /vms", **values)
    return out


@check(
    confirms="vm-snapshots:proxmox",
    data=WITH_DATA,
    scenario="no-vm-snapshot",
    reads=("proxmox",),
    sources="facts/proxmox#snapshots",
    settled_by=("drain",),
    settled_by_tasks=("vm-snapshots",),
    warns_ahead=False,
)
def vm_snapshot_exists(context: Context) -> CheckResult:
    """Every existing VM of the plan has a snapshot by `migrate`, if its storage can take one."""
    newest = _newest(context)
    if isinstance(newest, CheckResult):
        return newest
    missing = [name for name, made in newest.items() if made is None]
    values: Marks = {"value": len(newest) - len(missing), "threshold": len(newest), "cluster": "proxmox"}
    oldest = min((made for made in newest.values() if made is not None), default=None)
    values["details"] = OldestSnapshot(oldest.isoformat() if oldest else None)
    if possible := [name for name in missing if proxmox_of(context).can_snapshot(context.plan.vms[name])]:
        refusal = block(f"no snapshot by `migrate` of {', '.join(_named(context, name) for name in possible)}", _AGAIN, **values)
        return refusal if context.app is None else refusal.until("time")  # `migrate advance` takes new ones before the turn of an app
    if missing:
        why = f"the storage of {', '.join(_named(context, name) for name in missing)} cannot take snapshots; make a backup instead"
        return warn(why, Fix(to_copy=shell_line(["vzdump", *(context.plan.vms[name] for name in missing)])), **values)
    age = _hours(context.now() - (oldest or context.now()))
    return ok(f"{len(newest)} of {len(newest)} VMs have a snapshot, the oldest is {age} old", **values)


@check(data=WITH_DATA, scenario="vm-snapshot-too-old", reads=("proxmox",), sources="facts/proxmox#snapshots", settled_by=("time",))
def vm_snapshot_is_fresh(context: Context) -> CheckResult:
    """The newest snapshot of every VM is at most 24 hours old."""
    newest = _newest(context)
    if isinstance(newest, CheckResult):
        return newest
    ages = {_named(context, name): context.now() - made for name, made in newest.items() if made is not None}
    old = [f"{vm} {_hours(age)}" for vm, age in ages.items() if age > LIMIT]
    values: Marks = {"value": _hours(max(ages.values(), default=timedelta())), "threshold": _hours(LIMIT), "cluster": "proxmox"}
    if old:
        return block(f"the snapshot is too old: {', '.join(old)} (limit {_hours(LIMIT)})", _AGAIN, **values)
    if not ages:  # without snapshots, there is no age to report
        return ok("there is no snapshot; the check vm-snapshot-exists reports that", **values).having(value="none")
    return ok(f"the oldest snapshot is {values['value']} old (limit {_hours(LIMIT)})", **values)


def _named(context: Context, machine: str) -> str:
    return f"{machine} (VM {context.plan.vms[machine]})"


def _hours(age: timedelta) -> str:
    return text.age(age.total_seconds())


@check(scenario="foreign-snapshot", reads=("proxmox",), sources="facts/proxmox#snapshots")
def only_own_snapshots_hold_k3s_disks(context: Context) -> CheckResult:
    """The VMs of the plan have no snapshots but those of `migrate`. Proxmox does not delete a disk that a snapshot uses."""
    foreign, fixes = [], []
    for node in context.plan.nodes.values():
        names = [str(snapshot["name"]) for snapshot in context.list("proxmox", "Snapshot", str(node.vm))] if node.vm and node.new is None else []
        for name in sorted(set(names) - set(own_snapshots(names))):
            foreign.append(f"{name} of {node.name}")
            fixes.append(Fix(to_copy=shell_line(["qm", "delsnapshot", str(node.vm), name])))
    values: Marks = {"value": len(foreign), "threshold": 0, "cluster": "proxmox"}
    if foreign:
        return block(f"these snapshots use the disks: {', '.join(foreign)}", fixes, **values)
    return ok("no other snapshot uses the disks", **values)


# ---- task `vm-snapshots` ----
# It takes a snapshot of every VM of the plan before the first app moves. When it is done again, it replaces them, because they expire.


def take_snapshots(task: Task, inventory: None) -> Recipe:
    return {"done": [*map(VmSnapshot, task.vms), *map(DropOldSnapshot, task.vms)]}


def undo_snapshots(task: Task, inventory: None) -> Recipe:
    """`todo` deletes all snapshots by `migrate`. `done` undoes a repetition that failed, and deletes only its snapshots."""
    undos = undo(VmSnapshot(vm) for vm in task.vms)
    return {"todo": undos, "done": undos}


VM_SNAPSHOTS_TASK = Method(
    "vm-snapshots",
    take_snapshots,
    undo_snapshots,
    words={
        "moves": "takes a snapshot of every VM while it runs",
        "back": "deletes the snapshots; the VMs do not change",
        "data": "the nodes' own disks, without the apps' data",
    },
    kind="task",
    expiry_checks=("vm-snapshot-exists", "vm-snapshot-is-fresh"),
)
