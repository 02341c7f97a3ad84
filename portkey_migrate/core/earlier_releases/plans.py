"""Gives the plan of an earlier release today's form while it is loaded. Its files stay as they are."""

from dataclasses import replace
from typing import Any, Final

from portkey_migrate.core.earlier_releases.checks import RENAMED_CHECKS
from portkey_migrate.core.model import Plan

#: The task keeps its name in the plan and in the journal, and does what the built-in task does.
_RENAMED_TASKS: Final = {
    "k3s-etcd-snapshot-before-metal1": "k3s-etcd-snapshot",
    "k3s-etcd-snapshot-offsite": "k3s-etcd-snapshot",
    "k3s-reboots-held": "pause-k3s-reboots",
    "talos-etcd-snapshot-before-metal1": "talos-etcd-snapshot",
    "talos-etcd-snapshot-offsite": "talos-etcd-snapshot",
}

#: Tasks that a plan could name, but that no release has run by their name alone.
_TASKS_WITHOUT_COMMANDS: Final = frozenset(
    {
        "argocd-under-its-own-name",
        "install-actions-runner-controller",
        "install-argocd",
        "install-cert-manager",
        "install-cilium",
        "install-crds",
        "install-csr-approver",
        "install-external-secrets",
        "install-ingress-nginx",
        "install-intel-gpu",
        "install-kured",
        "install-mariadb-operator",
        "install-metrics-server",
        "install-monitoring-system",
        "install-nfs-csi",
        "install-rook-external",
        "install-volsync",
        "prepare-zigbee-mapping",
        "retire-k3s-kubeconfig",
        "retire-vip-100",
        "settle-load-balancer-pool",
    }
)

#: A built-in task that a plan could name as a check.
_STORAGE_TEST: Final = "storage-carries-a-write"


def todays_phase(name: str, written: Any) -> Any:
    """The content of the file of a phase, before it is validated. A value of the wrong type is left for the validation."""
    if not isinstance(written, dict) or not isinstance(written.get("do"), list):
        return written
    phase = written | {"do": [*map(_todays_item, written["do"])]}
    if isinstance(checks := written.get("done-when"), list):
        phase["done-when"] = [_todays_check(check) for check in checks if check != _STORAGE_TEST]
        if _STORAGE_TEST in checks:
            phase["do"].append({"task": f"{_STORAGE_TEST}-{name.partition('-')[0]}", "done": _STORAGE_TEST})
    return phase


def _todays_item(written: Any) -> Any:
    if isinstance(written, list):
        return [*map(_todays_item, written)]
    if not isinstance(written, dict):
        return written
    item = dict(written)
    if "seen" in item and "done" not in item:
        item["done"] = item.pop("seen")
    if "done" in item:
        item["done"] = _todays_check(item["done"])
    if str(item.get("task")) in _TASKS_WITHOUT_COMMANDS and item.keys().isdisjoint({"ask", "run", "done", "copies", "volumes"}):
        item["ask"] = f"The task {item['task']} has no `run` and `done`, so `migrate` does nothing for it. Have you done it yourself?"
    return item


def _todays_check(written: Any) -> Any:
    return RENAMED_CHECKS.get(written, written) if isinstance(written, str) else written


def built_in_task(name: str, done: object) -> str:
    """The built-in task that an item without `run` means by another name; "" if it means none."""
    if done is None:
        return _RENAMED_TASKS.get(name, "")
    return _STORAGE_TEST if done == _STORAGE_TEST else ""


def with_todays_acceptances(plan: Plan) -> Plan:
    """In an all-at-once migration of 0.3.0, `own-connection` also stood for what is now `evening-names`."""
    lines = []
    for line in plan.acceptances:
        lines.append(line)
        if plan.moves_at_once and line.name == "own-connection" and not line.object:
            lines.append(replace(line, name="evening-names"))
    return replace(plan, acceptances=tuple(lines))
