"""Checks of VM snapshots, from which the disks of the nodes can be restored. They do not contain the data of apps."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import Any

from portkey_migrate.core import text_durations
from portkey_migrate.core.checks import WITH_DATA, check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import own_snapshots
from portkey_migrate.core.errors import Usage
from portkey_migrate.core.model.results import CheckResult, block, ok, skip, unknown, warn
from portkey_migrate.core.text import shell_line

LIMIT = timedelta(hours=24)
_AGAIN = "migrate advance task vm-snapshots"


def _newest(context: Context) -> dict[str, datetime | None] | CheckResult:
    """When the newest snapshot of each existing VM was created, by the name of its machine, or a check result if this is not known."""
    if context.plan is None:
        return unknown("the plan's VMs are not known here")
    if not context.plan.vms:
        return skip("no machine of the plan is a VM of Proxmox")
    try:
        vms = {vm["metadata"]["name"]: vm for vm in context.list("proxmox", "VM")}
    except Usage as error:  # Proxmox is not configured, which is reported like a failed check
        return unknown(error.what, error.why, cluster="proxmox")
    out: dict[str, datetime | None] = {}
    new_nodes = {name for name, node in context.plan.nodes.items() if node.new is not None}
    for name, vm in context.plan.vms.items():
        is_needed = name not in new_nodes or context.node is None  # the conversion of a node needs only snapshots of K3s
        if str(vm) in vms and is_needed:
            made = [
                snapshot
                for snapshot in context.list("proxmox", "Snapshot", str(vm))
                if own_snapshots([snapshot["name"]]) and not snapshot.get("snapstate")
            ]
            times = [datetime.fromtimestamp(int(snapshot["snaptime"]), tz=UTC) for snapshot in made]
            out[name] = max(times, default=None)
    if not out:
        values = {"value": 0, "threshold": len(context.plan.vms), "cluster": "proxmox"}
        return unknown("Proxmox shows none of the plan's VMs", "give the token VM.Audit on /vms", **values)
    return out


@check(
    confirms="vm-snapshots:proxmox",
    data=WITH_DATA,
    scenario="no-vm-snapshot",
    reads=("proxmox",),
    sources="facts/proxmox#snapshots",
)
def vm_snapshot_exists(context: Context) -> CheckResult:
    """Every existing VM of the plan has a snapshot by `migrate`, if its storage can take one."""
    newest = _newest(context)
    if isinstance(newest, CheckResult):
        return newest
    missing = [name for name, made in newest.items() if made is None]
    values: dict[str, Any] = {"value": len(newest) - len(missing), "threshold": len(newest), "cluster": "proxmox"}
    oldest = min((made for made in newest.values() if made is not None), default=None)
    values["oldest"] = oldest.isoformat() if oldest else None  # as text for `-o json`; screens compute the current age from it
    if possible := [name for name in missing if context.ask("proxmox", "snapshots", vm=_vm(context, name))["possible"]]:
        return block(f"no snapshot by `migrate` of {', '.join(_named(context, name) for name in possible)}", _AGAIN, **values)
    if missing:
        why = f"the storage of {', '.join(_named(context, name) for name in missing)} cannot take snapshots; make a backup instead"
        return warn(why, shell_line(["vzdump", *(_vm(context, name) for name in missing)]), **values)
    return ok(f"{len(newest)} of {len(newest)} VMs have a snapshot", **values)


@check(data=WITH_DATA, scenario="vm-snapshot-too-old", reads=("proxmox",), sources="facts/proxmox#snapshots")
def vm_snapshot_is_fresh(context: Context) -> CheckResult:
    """The newest snapshot of every VM is at most 24 hours old."""
    newest = _newest(context)
    if isinstance(newest, CheckResult):
        return newest
    ages = {_named(context, name): context.now() - made for name, made in newest.items() if made is not None}
    old = [f"{vm} {_hours(age)}" for vm, age in ages.items() if age > LIMIT]
    values = {"value": _hours(max(ages.values(), default=timedelta())), "threshold": _hours(LIMIT), "cluster": "proxmox"}
    if old:
        return block(f"the snapshot is too old: {', '.join(old)} (limit {_hours(LIMIT)})", _AGAIN, **values)
    if not ages:  # without snapshots, there is no age to report
        return ok("there is no snapshot; the check vm-snapshot-exists reports that", **{**values, "value": "none"})
    return ok(f"the oldest snapshot is {values['value']} old (limit {_hours(LIMIT)})", **values)


def _vm(context: Context, machine: str) -> int:
    return context.plan.vms[machine] if context.plan is not None else 0


def _named(context: Context, machine: str) -> str:
    return f"{machine} (VM {_vm(context, machine)})"


def _hours(age: timedelta) -> str:
    return text_durations.age(age.total_seconds())


@check(scenario="foreign-snapshot", reads=("proxmox",), sources="facts/proxmox#snapshots")
def only_own_snapshots_hold_k3s_disks(context: Context) -> CheckResult:
    """The VMs of the plan have no snapshots but those of `migrate`. Proxmox does not delete a disk that a snapshot uses."""
    if context.plan is None:
        return unknown("the plan's VMs are not known here")
    foreign, fixes = [], []
    for node in context.plan.nodes.values():
        names = [str(snapshot["name"]) for snapshot in context.list("proxmox", "Snapshot", str(node.vm))] if node.vm and node.new is None else []
        for name in sorted(set(names) - set(own_snapshots(names))):
            foreign.append(f"{name} of {node.name}")
            fixes.append(shell_line(["qm", "delsnapshot", str(node.vm), name]))
    values: dict[str, Any] = {"value": len(foreign), "threshold": 0, "cluster": "proxmox"}
    if foreign:
        return block(f"these snapshots use the disks: {', '.join(foreign)}", fixes, **values)
    return ok("no other snapshot uses the disks", **values)
