"""Where a Pod fits: CPU, memory and other resources of the nodes, their taints and labels. The reasons are worded as in the real scheduler.

Reproduces facts/kubernetes#pods-that-do-not-fit and facts/simplifications#workloads.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from decimal import Decimal

from portkey_migrate.lab.api.quantities import amount
from portkey_migrate.lab.controllers import Object


def requests(pod: Object) -> dict[str, Decimal]:
    """What the containers of a Pod request together, and one of `pods`."""
    out = {"pods": Decimal(1)}
    for container in pod["spec"]["containers"]:
        resources = container.get("resources", {})
        for name, value in {**resources.get("limits", {}), **resources.get("requests", {})}.items():
            out[name] = out.get(name, Decimal(0)) + amount(value)
    return out


def nodes_with(volume: Object) -> set[str] | None:
    """The nodes that have a local volume; None if all can reach it."""
    terms = volume["spec"].get("nodeAffinity", {}).get("required", {}).get("nodeSelectorTerms", ())
    expressions = [one for term in terms for one in term.get("matchExpressions", ()) if one["key"] == "kubernetes.io/hostname"]
    return {value for one in expressions for value in one["values"]} if expressions else None


def nodes_that_fit(
    pod: Object, volumes: Collection[Object], nodes: Sequence[Object], pods: Iterable[Object], works: Callable[[str], bool]
) -> tuple[list[str], str]:
    """The nodes on which the Pod fits, and why the others do not. `volumes`: those of its claims. `works`: whether a node answers."""
    used: dict[str, dict[str, Decimal]] = {}
    for other in pods:
        node = other["spec"].get("nodeName", "")
        if node and other.get("status", {}).get("phase") not in ("Succeeded", "Failed"):
            total = used.setdefault(node, {})
            for name, value in requests(other).items():
                total[name] = total.get(name, Decimal(0)) + value
    fitting: list[str] = []
    reasons: Counter[str] = Counter()
    preemption: Counter[str] = Counter()
    for node in nodes:
        name = node["metadata"]["name"]
        found = _reasons(pod, node, used.get(name, {})) or ([] if works(name) else ["node(s) had untolerated taint(s)"])
        if not found and any((with_volume := nodes_with(volume)) is not None and name not in with_volume for volume in volumes):
            found = ["node(s) didn't match PersistentVolume's node affinity"]
        reasons.update(found)
        if found:
            full = found[0].startswith(("Insufficient", "Too many"))
            preemption["No preemption victims found for incoming pod" if full else "Preemption is not helpful for scheduling"] += 1
        else:
            fitting.append(name)
    return fitting, f"{_summary(nodes, reasons)} preemption: {_summary(nodes, preemption)}"


def _summary(nodes: Sequence[Object], reasons: Counter[str]) -> str:
    texts = sorted(f"{count} {reason}" for reason, count in reasons.items())
    return f"0/{len(nodes)} nodes are available{': ' if texts else ''}{', '.join(texts)}."


def _refusal(node: Object, tolerations: Sequence[Object]) -> str:
    """Why a node accepts no Pod with these tolerations; "" if it does."""
    healthy = any(one["type"] == "Ready" and one["status"] == "True" for one in node.get("status", {}).get("conditions", ()))
    tolerated = {(toleration.get("key"), toleration.get("effect")) for toleration in tolerations if toleration.get("operator") == "Exists"}
    taints = {(taint["key"], taint["effect"]) for taint in node.get("spec", {}).get("taints", ())}
    tainted = any(effect in ("NoSchedule", "NoExecute") for _, effect in taints - tolerated)
    if node.get("spec", {}).get("unschedulable"):
        return "node(s) were unschedulable"
    return "" if healthy and not tainted else "node(s) had untolerated taint(s)"


def _matches_affinity(pod: Object, node: Object) -> bool:
    """The affinity that a Pod requires: one of the terms, with all its expressions. Of the operators, only `In` is simulated."""
    required = pod["spec"].get("affinity", {}).get("nodeAffinity", {}).get("requiredDuringSchedulingIgnoredDuringExecution")
    labels, fields = node["metadata"].get("labels", {}), {"metadata.name": node["metadata"]["name"]}
    return required is None or any(
        all(labels.get(one["key"]) in one["values"] for one in term.get("matchExpressions", ()))
        and all(fields[one["key"]] in one["values"] for one in term.get("matchFields", ()))
        for term in required["nodeSelectorTerms"]
    )


def _reasons(pod: Object, node: Object, used: Mapping[str, Decimal]) -> list[str]:
    """Only the first check that fails is reported, but all resources that are missing."""
    tolerations = pod["spec"].get("tolerations", ())
    refusal = "" if {"operator": "Exists"} in tolerations else _refusal(node, tolerations)  # such a Pod runs on every node
    if refusal:
        return [refusal]
    if not pod["spec"].get("nodeSelector", {}).items() <= node["metadata"].get("labels", {}).items() or not _matches_affinity(pod, node):
        return ["node(s) didn't match Pod's node affinity/selector"]
    allocatable = node.get("status", {}).get("allocatable", {})
    missing = [name for name, value in requests(pod).items() if value + used.get(name, Decimal(0)) > amount(allocatable.get(name, "0"))]
    return ["Too many pods" if name == "pods" else f"Insufficient {name}" for name in missing]
