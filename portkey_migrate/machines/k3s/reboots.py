"""Unattended reboots and updates of K3s' machines, which must not happen while a node is converted (facts/k3s#unattended-reboots).

While etcd has two members, one reboot stops K3s.
"""

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import KURED_LOCK, UPDATE_TIMERS, is_kured
from portkey_migrate.core.items import Recipe, undo
from portkey_migrate.core.model import Fields, Observation, Ref, Task, escape_key
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import Step
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.nodes.k3s_servers import machine_of
from portkey_migrate.machines.k3s.hosts import HostStep


class LockKured(Step):
    """Takes the lock of kured, so that it reboots no node."""

    kind = "lock-kured"
    name_format = "{kind}"
    title = Title("Stop automatic reboots", undo="Allow automatic reboots")

    def ref(self, context: Context) -> Ref:
        found = next((one["metadata"] for one in context.list("source", "DaemonSet") if is_kured(one)), {"namespace": "kube-system", "name": "kured"})
        return Ref("source", "DaemonSet", found["namespace"], found["name"])

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is None:  # there is no kured
            return None
        return {f"metadata.annotations.{escape_key(KURED_LOCK)}": '{"nodeID":"portkey-migrate"}'}


class StopUpdates(HostStep):
    """Stops a timer that installs updates on a machine. Does nothing if the machine does not have it."""

    kind = "stop-updates"
    name_format = "{kind}:{node}/{timer}"
    title = Title("Stop automatic reboots", undo="Allow automatic reboots")
    node: str
    timer: str = UPDATE_TIMERS[0]

    def ref(self, context: Context) -> Ref:
        return Ref("hosts", "Unit", machine_of(context, self.node), self.timer)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None if observed.object is None else {"enabled": False, "active": False}


def stop_updates(node: str) -> list[StopUpdates]:
    """One step for each timer that can exist."""
    return [StopUpdates(node, timer) for timer in UPDATE_TIMERS]


# ---- task `pause-k3s-reboots` ----


def _steps(task: Task) -> list[Step]:
    return [LockKured(), *(step for node in task.nodes for step in stop_updates(node))]


def _pause_reboots(task: Task, inventory: None) -> Recipe:
    return {"done": _steps(task)}


def _resume_reboots(task: Task, inventory: None) -> Recipe:
    return {"todo": undo(_steps(task))}


PAUSE_REBOOTS_TASK = Method(
    "pause-k3s-reboots",
    _pause_reboots,
    _resume_reboots,
    words={"moves": "stops kured and automatic updates on the K3s nodes", "back": "starts them again", "data": "none"},
    kind="task",
)
