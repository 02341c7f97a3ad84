"""Tasks `k3s-etcd-snapshot` and `talos-etcd-snapshot`: save a snapshot of a cluster's etcd on the operator's machine.

They are repeated before each phase that converts machines, if the newest snapshot is older than a day.
"""

from portkey_migrate.core.items import Check, Recipe
from portkey_migrate.core.model import Task
from portkey_migrate.core.recipes import Method
from portkey_migrate.machines.k3s.hosts import CopyK3sEtcdSnapshot, K3sEtcdSnapshot
from portkey_migrate.machines.talos.steps import TalosEtcdSnapshot

_DAY = 24 * 3600.0


def _k3s(task: Task, inventory: None) -> Recipe:
    return {"done": [K3sEtcdSnapshot(), CopyK3sEtcdSnapshot()]}


def _talos(task: Task, inventory: None) -> Recipe:
    return {"done": [Check("talosctl-has-the-machines-version"), Check("talos-is-bootstrapped"), TalosEtcdSnapshot()]}


def _back(task: Task, inventory: None) -> Recipe:
    """The files stay."""
    return {"todo": [], "done": []}


ETCD_SNAPSHOT_TASKS = tuple(
    Method(
        name,
        forward,
        _back,
        words={"moves": f"saves a snapshot of {cluster}'s etcd in the directory `etcd-snapshots`", "back": "the snapshot stays", "data": "none"},
        kind="task",
        needs_k3s=cluster == "K3s",
        expires_after=_DAY,
    )
    for name, forward, cluster in (("k3s-etcd-snapshot", _k3s, "K3s"), ("talos-etcd-snapshot", _talos, "Talos"))
)
