"""The steps that restore the VMs of K3s from their snapshots (facts/proxmox#rollbacks). They have no undo."""

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Change, Fields, Observation, Ref, value_at
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok
from portkey_migrate.core.steps import OnRollback
from portkey_migrate.core.text import listed, shell_line
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.nodes.node_liveness import LEASE_NAMESPACE
from portkey_migrate.machines.proxmox.steps import SYSTEM, PowerOff, PowerOn, VmStep
from portkey_migrate.systems.proxmox import is_success, proxmox_of

_LOOK_AGAIN = 3.0  # seconds
_ELECTION = 300.0  # seconds in which a VM boots and K3s answers, if enough servers run


class StopVm(PowerOff):
    """Shuts a VM down, and cuts its power if that takes too long: its system may be the reason for the restore."""

    kind = "stop-vm"
    title = Title("Stop the VMs")
    outcome = "is off"
    on_rollback = OnRollback.NOTHING

    def sent_only(self, context: Context) -> Fields:
        return {"force": True}


class RestoreVm(VmStep):
    """Gives a VM the disks and the configuration of a snapshot. The VM stays off, so a repetition after a crash changes nothing."""

    kind = "restore-vm"
    title = Title("Restore the VMs")
    on_rollback = OnRollback.NOTHING
    timeout = 1800.0
    snapshot: str

    def ref(self, context: Context) -> Ref:
        return Ref(SYSTEM, "Restore", str(self.vm), self.snapshot)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"restored": True}

    def verify(self, change: Change, context: Context) -> CheckResult:
        task = proxmox_of(context).task(self.vm, name=f"{self.snapshot}/rollback")
        if task.get("status") != "stopped":
            return not_yet(f"VM {self.vm} is being restored", watch=Ref(SYSTEM, "VM", "", ""), waits_for="Proxmox to finish its task")
        if not is_success(str(task["exitstatus"])):
            return block(f"VM {self.vm}: {task['exitstatus']}", Fix(to_copy=shell_line(["qm", "listsnapshot", str(self.vm)])))
        return ok(f"VM {self.vm} has the content of {self.snapshot}")


class StartRestoredVm(PowerOn):
    """Starts a restored VM. The next one starts only if these servers have elected a leader, or are too few (facts/etcd#restored-members)."""

    kind = "start-restored-vm"
    title = Title("Start the VMs")
    outcome = "runs"
    timeout = 1200.0
    may_have_quorum: bool = False  # it is not the first one
    nodes: tuple[str, ...] = ()  # of the last one: all that were restored

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return ()

    def verify(self, change: Change, context: Context) -> CheckResult:
        result = super().verify(change, context)
        if not result.passes or not (self.may_have_quorum or self.nodes):
            return result
        context.seconds_since(self.name)
        try:
            renewed = _renewals(context, self.name)
        except Unreachable:
            if not self.nodes and context.seconds_since(self.name) > _ELECTION:
                return ok(f"VM {self.vm} runs, and K3s needs more servers")
            return _waiting("K3s does not answer yet", "the K3s API")
        # The restored Nodes are Ready in any case. Only a Lease that changes shows that its node runs, and that etcd accepts writes.
        first = context.once(_renewals, self.name)
        if silent := [node for node in self.nodes if renewed.get(node) in (None, first.get(node))]:
            return _waiting(f"no report yet from {', '.join(silent)}", "the K3s nodes")
        return ok(f"K3s accepts writes, and has reports from {listed(self.nodes)}" if self.nodes else f"VM {self.vm} runs, and K3s answers")


def _renewals(context: Context, _step: str) -> dict[str, str | None]:
    """When each node of K3s has last renewed its Lease."""
    return {lease["metadata"]["name"]: value_at(lease, "spec.renewTime") for lease in context.list("source", "Lease", LEASE_NAMESPACE)}


def _waiting(message: str, waits_for: str) -> CheckResult:
    return not_yet(message, waits_for=waits_for, retry_after=_LOOK_AGAIN)
