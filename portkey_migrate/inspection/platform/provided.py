"""What the earlier tasks of a plan will provide for a subject. Each function `task_for_…` returns the name of such a task, or "".

Only a look at the whole plan counts on them, through `Context.tasks_ahead`. A move has none, so it is blocked by whatever is still missing.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import chain

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, NotServed
from portkey_migrate.core.model import EXPORTED, Ref, Task, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind
from portkey_migrate.core.model.results import CheckResult, block, skip
from portkey_migrate.systems import helm

#: For a check: the method of the task after which it passes, or the check that such a task waits for.
_PASSES_AFTER = {
    "backup-keeps-three": "retain-is-rendered",
    "etcd-snapshot-is-fresh": "k3s-etcd-snapshot",
    "reboots-are-paused": "pause-k3s-reboots",
    "vm-snapshot-exists": "vm-snapshots",
}
#: The ends of the names of kinds and drivers whose domain is not the name of their chart, as that of `longhorn.io` is.
_CHARTS = {
    "Application.argoproj.io": ("argocd", "argo-cd"),
    "ApplicationSet.argoproj.io": ("argocd", "argo-cd"),
    "AppProject.argoproj.io": ("argocd", "argo-cd"),
    "SealedSecret.bitnami.com": ("sealed-secrets",),
    "autoscaling.k8s.io": ("vpa",),
    "csi.ceph.com": ("rook", "ceph"),
    "fluxcd.io": ("flux", "flux2"),
    "gateway.envoyproxy.io": ("envoy",),
    "gateway.networking.k8s.io": ("gateway-api",),
    "local-path": ("local-path",),
    "monitoring.coreos.com": ("kube-prometheus-stack", "prometheus-operator"),
    "nfd.k8s-sigs.io": ("node-feature-discovery",),
    "nfs-subdir-external-provisioner": ("nfs-subdir-external-provisioner",),
    "nfs.csi.k8s.io": ("csi-driver-nfs",),
    "postgresql.cnpg.io": ("cloudnative-pg",),
    "projectcontour.io": ("contour",),
    "smb.csi.k8s.io": ("csi-driver-smb",),
    "snapshot.storage.k8s.io": ("snapshot-controller",),
    "volsync.backube": ("volsync",),
    "k8s.io": (),
}
_ON_K3S = ("prepared", "quiesced", EXPORTED)  # the states of an app before it needs Talos, if everything moves at once


def _subjects_before(context: Context, subject: str) -> list[str]:
    plan = context.plan
    earlier: list[str] = []
    for row in chain.from_iterable(phase.items for phase in plan.phases):
        if any(item.subject == subject and (plan.all_at_once is None or item.to not in _ON_K3S) for item in row):
            break
        earlier += [item.subject for item in row]
    return earlier


def tasks_before(context: Context, subject: str) -> list[Task]:
    """The tasks that the phases have before a subject arrives on Talos, and that are not done."""
    earlier = _subjects_before(context, subject)
    return [task for name, task in context.plan.tasks.items() if f"task/{name}" in earlier and not context.migration.reached(f"task/{name}", "done")]


def look_ahead(context: Context, subject: str) -> None:
    """Lets the checks in a context count on the tasks and the machines that come before a subject."""
    earlier = _subjects_before(context, subject)
    context.tasks_ahead = tasks_before(context, subject)
    context.machines_ahead = [name for name in context.plan.nodes if f"node/{name}" in earlier]


# ---- which task ----


def task_for_method(tasks: Sequence[Task], method: str) -> str:
    """`method`: that of a built-in task, or the id of the check that a task waits for."""
    return next((task.name for task in tasks if method in (task.method, task.text, task.commands.done)), "")


def task_for_kind(tasks: Sequence[Task], name: str) -> str:
    """The task that copies the definition of a kind, or installs the product that has it."""
    group, kind = group_and_kind(name)
    stem = kind.lower().removesuffix("y")
    plurals = {f"{stem}{ending}.{group}" for ending in ("", "s", "es", "ys", "ies")}
    copying = (task.name for task in tasks if any(ObjectKey.parse(copy).name in plurals for copy in task.copies))
    return next(copying, "") or task_for_product(tasks, f"{kind}.{group}")


def task_for_product(tasks: Sequence[Task], name: str) -> str:
    """`name`: of a kind or a driver, with its domain."""
    products = next((charts for ending, charts in _CHARTS.items() if name.endswith(ending)), name.split(".")[-2:-1])
    return next((task.name for task in tasks if any(_installs(task, product) for product in products)), "")


def _installs(task: Task, product: str) -> bool:
    names = [installation.repository_and_chart[1] for installation in helm.installations(task.commands.run)]
    if task.name.startswith(("install-", "carry-")):
        names.append(task.name)
    return any(f"-{product}-" in f"-{name}-" for name in names)


def task_for_class(context: Context, kind: str, name: str) -> str:
    """The task that copies a StorageClass or a VolumeSnapshotClass of K3s, or installs its driver."""
    tasks = context.tasks_ahead
    if not tasks or not name:
        return ""
    if copying := next((task.name for task in tasks if ObjectKey(kind, "", name) in map(ObjectKey.parse, task.copies)), ""):
        return copying
    on_k3s = context.get(Ref("source", kind, "", name)).object
    return task_for_product(tasks, value_at(on_k3s, "provisioner") or value_at(on_k3s, "driver") or name)


def task_for_pool(tasks: Sequence[Task]) -> str:
    """The task that gives Talos addresses for its Services."""
    with_pool = (task for task in tasks if _installs(task, "metallb") or "ciliumloadbalancerippool" in str(task.commands.done))
    return next((task.name for task in with_pool), "")


# ---- results ----


def pending(task: str, what: str) -> CheckResult:
    """The result of a check that can be decided only after a task."""
    return skip(f"waits for the task {task}: {what}", task=task)


def counting_on_tasks(context: Context, check: str, result: CheckResult) -> CheckResult:
    """The result of a check as it counts, if a task exists only to make it pass."""
    task = task_for_method(context.tasks_ahead, _PASSES_AFTER[check]) if check in _PASSES_AFTER and result.verdict == "block" else ""
    return pending(task, result.message) if task else result


def result_of_refusal(context: Context, error: Blocked) -> CheckResult:
    """The result of a check that has raised an error."""
    task = task_for_kind(context.tasks_ahead, error.kind) if isinstance(error, NotServed) and error.side == "target" else ""
    return pending(task, error.what) if task else block(error.what, error.advice)


def add_task(context: Context, check: str) -> str:
    """The line of a phase for the task after which a check passes; "" if the plan has that task."""
    method = _PASSES_AFTER[check]
    return "" if task_for_method([*context.plan.tasks.values()], method) else f"- {{ task: {method} }}"
