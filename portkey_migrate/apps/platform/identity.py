"""The identity of both clusters."""

from __future__ import annotations

from collections.abc import Mapping

from portkey_migrate.apps.platform.nodes_distribution import Distribution, detect_distribution
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model.results import CheckResult, block, ok, unknown, warn

_WANTED = {"source": ("k3s", "K3s"), "target": ("talos", "Talos")}


@check(
    needs_target=False,
    scenario="same-cluster-twice",
    sources="facts/kubernetes#telling-clusters-apart, facts/talos#an-address-of-its-own",
)
def clusters_are_different(context: Context) -> CheckResult:
    """Source and target are different clusters (UID of kube-system, CA). The source runs K3s and the target runs Talos."""
    if not all(context.identity.get(side) for side in context.sides):
        return unknown("the identity of a cluster is not known")
    return _compare(context) if context.has_target else _is_k3s(context)


def _compare(context: Context) -> CheckResult:
    (source, source_ca), (target, target_ca) = context.identity["source"], context.identity["target"]
    runs = {side: detect_distribution(context, side) for side in _WANTED}
    values = {
        "value": f"{source} and {target}",
        "threshold": "two uids, two CAs",
        "source": source,
        "target": target,
        "source-version": runs["source"].version,
        "target-version": runs["target"].version,
        "cluster": "both",
    }
    if source == target:
        return block(f"both contexts reach the cluster {source}", "use another context: migrate preflight --target-context NAME", **values)
    if source_ca and source_ca == target_ca:
        # If both clusters announce the same virtual address, requests reach one or the other at random.
        return block("both contexts trust the same CA", "in each kubeconfig, use the address of a node, or one that only this cluster has", **values)
    if wrong := _swapped(runs):
        return block(*wrong, **values)
    doubts = [f"the {side} is not recognized as {name}: {runs[side].problem}" for side, (_, name) in _WANTED.items() if runs[side].problem]
    if doubts:
        return warn("; ".join(doubts), **values)
    return ok(f"kube-system {source[:8]} and {target[:8]}, {runs['source'].version} and {runs['target'].version}", **values)


def _is_k3s(context: Context) -> CheckResult:
    """The result while the target does not exist yet."""
    runs = detect_distribution(context, "source")
    values = {"value": context.identity["source"][0], "threshold": "K3s", "source-version": runs.version, "cluster": "source"}
    if runs.kind not in ("", "k3s"):
        return block(f"the source runs {runs.version}, not K3s", "use another context: migrate preflight --source-context NAME", **values)
    if runs.problem:
        return warn(f"the source is not recognized as K3s: {runs.problem}", **values)
    return ok(f"the source runs {runs.version}; the target does not exist yet", **values)


def _swapped(runs: Mapping[str, Distribution]) -> tuple[str, str] | None:
    """The problem and its fix if a cluster runs another distribution than expected. None: there is no such problem."""
    wrong = [side for side, (kind, _) in _WANTED.items() if runs[side].kind not in ("", kind)]
    problem = "; ".join(f"the {side} runs {runs[side].version}, not {_WANTED[side][1]}" for side in wrong)
    if len(wrong) == len(_WANTED):
        return f"the contexts are swapped: {problem}", "swap --source-context and --target-context"
    return (problem, f"use another context: migrate preflight --{wrong[0]}-context NAME") if wrong else None
