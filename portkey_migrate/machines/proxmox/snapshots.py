"""Snapshots of running VMs on Proxmox. They contain only the disks: Proxmox cannot save the memory of a VM with a passed-through device.

See facts/proxmox#snapshots.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import lineage_of, own_snapshots
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Change, Fields, Observation, Ref
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok
from portkey_migrate.core.steps import Step
from portkey_migrate.core.text import shell_word
from portkey_migrate.systems.proxmox import is_success

SYSTEM, KIND = "proxmox", "Snapshot"
#: Errors of a Proxmox task if an earlier request of `migrate`, sent before a crash, is still running or was completed first.
_OWN_REQUEST_ERRORS = ("VM is locked (snapshot", "already used", "does not exist")


@dataclass(frozen=True)
class VmSnapshot(Step):
    """Takes a snapshot. Does nothing if the VM does not exist, or its storage cannot take snapshots."""

    kind: ClassVar[str] = "vm-snapshot"
    timeout: ClassVar[float] = 600.0  # a snapshot takes 5-60 s, and it may have to wait for a lock
    verbs: ClassVar[tuple[str, ...]] = ("create", "delete")
    vm: int = 0

    @property
    def name(self) -> str:
        return f"snapshot:{self.vm}"

    def ref(self, context: Context) -> Ref:
        return Ref(SYSTEM, KIND, str(self.vm), context.key)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        vms = {vm["metadata"]["name"] for vm in context.list(SYSTEM, "VM")}
        if not vms:
            raise Blocked("Proxmox lists no VMs", why="the token may lack VM.Audit on /vms", check="vm-snapshot-exists")
        return {"name": context.key} if str(self.vm) in vms and context.ask(SYSTEM, "snapshots", vm=self.vm)["possible"] else None

    def sent_only(self, context: Context) -> Fields:
        return {"description": "portkey-migrate: before anything moves", "vmstate": 0}

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.is_noop and change.after is None:
            return ok(f"VM {self.vm} does not exist, or its storage cannot take snapshots")
        return _task_result(change, context)


@dataclass(frozen=True)
class DropOldSnapshot(Step):
    """Deletes the previous snapshot of the VM by `migrate`. Old snapshots use space and make the disk slower."""

    kind: ClassVar[str] = "vm-snapshot-drop"
    timeout: ClassVar[float] = 600.0
    verbs: ClassVar[tuple[str, ...]] = ("delete",)
    vm: int = 0

    @property
    def name(self) -> str:
        return f"drop-old-snapshot:{self.vm}"

    def ref(self, context: Context) -> Ref:
        names = [snapshot["name"] for snapshot in context.list(SYSTEM, KIND, str(self.vm))]
        older = [
            name
            for name in own_snapshots(names)
            if lineage_of(name) == lineage_of(context.key) and _transition_number(name) < _transition_number(context.key)
        ]
        # Without an older snapshot, a name that does not exist: then there is nothing to delete.
        return Ref(SYSTEM, KIND, str(self.vm), min(older, key=_transition_number) if older else f"{context.key}-none")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """A deleted snapshot cannot be restored."""
        return ()

    def verify(self, change: Change, context: Context) -> CheckResult:
        return ok("there was no older snapshot") if change.is_noop else _task_result(change, context)


def _task_result(change: Change, context: Context) -> CheckResult:
    """Checks the Proxmox task, which contains the reason of a failure, and then the snapshot."""
    vm, name = change.ref.namespace, change.ref.name
    watch, ends = Ref(SYSTEM, KIND, vm, ""), "Proxmox to finish its task"
    task = context.ask(SYSTEM, "task", vm=vm, name=name)
    if task and task["status"] != "stopped":
        return not_yet(f"the Proxmox task is running ({task['upid'].split(':')[5]})", watch=watch, waits_for=ends, vm=vm)
    exit_status = str(task.get("exitstatus", "")) if task else ""
    observed = context.get(change.ref)
    exists = observed.object is not None and not observed.object.get("snapstate")
    deleted = observed.object is None or change.replaced(observed)
    if deleted if change.after is None else exists:
        return ok(f"VM {vm}: snapshot {name} {'is deleted' if change.after is None else 'exists'}", vm=vm, exitstatus=exit_status)
    if exit_status and not is_success(exit_status) and not any(own in exit_status for own in _OWN_REQUEST_ERRORS):
        return block(f"VM {vm}: {exit_status}", f"qm listsnapshot {shell_word(vm)}", vm=vm, exitstatus=exit_status)
    return not_yet(f"VM {vm}: snapshot {name} {'still exists' if change.after is None else 'does not exist yet'}", watch=watch, waits_for=ends, vm=vm)


def _transition_number(key: str) -> int:
    return int(key.rsplit("-", 1)[1])
