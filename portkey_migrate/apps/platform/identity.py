"""Which clusters these are: their distributions, and the checks that they are the pinned ones."""

import re
from dataclasses import dataclass
from typing import Any

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.results import CheckResult, Details, Marks, block, ok, skip, unknown, warn
from portkey_migrate.systems.kube import kube_of

_K3S = "+k3s"
_TALOS = re.compile(r"Talos \((.+)\)")


@dataclass(frozen=True)
class Distribution:
    kind: str  # k3s | talos | "": not recognized
    version: str  # "K3s v1.33.4", "Talos v1.12.3, Kubernetes v1.35.0"
    problem: str = ""  # why it is not recognized


def detect_distribution(context: Context, side: str) -> Distribution:
    """K3s adds `+k3s1` to the version of its server and its kubelets. Talos nodes report Talos as their operating system."""
    release = _printable(kube_of(context, side).version().get("gitVersion"))
    if _K3S in release:
        return _k3s(release)
    plain = f"Kubernetes {release or 'of unknown version'}"
    try:
        nodes = [value_at(node, "status.nodeInfo") or {} for node in context.list(side, "Node")]
    except Unreachable as error:
        if not error.status:
            raise
        return Distribution("", plain, f"its nodes cannot be read ({error.why})")
    kubelets = [_printable(node.get("kubeletVersion")) for node in nodes]
    systems = sorted({_printable(node.get("osImage")) for node in nodes} - {""})
    for version in kubelets:
        if _K3S in version:
            return _k3s(version)
    for system in systems:
        if found := _TALOS.fullmatch(system):
            return Distribution("talos", f"Talos {found[1]}, {plain}")
    if not nodes:
        return Distribution("", plain, "it has no nodes yet")
    return Distribution("", plain, f"its nodes run {', '.join(systems)}" if systems else "its nodes do not report their operating system")


def _printable(text: Any) -> str:
    """The text without control characters, with which a server could hide parts of the question to the operator."""
    return "".join(letter for letter in str(text or "") if letter.isprintable())[:80]


def _k3s(release: str) -> Distribution:
    return Distribution("k3s", f"K3s {release.partition(_K3S)[0]}")


_WANTED = {"source": ("k3s", "K3s"), "target": ("talos", "Talos")}


@check(
    needs_target=False,
    scenario="same-cluster-twice",
    sources="facts/kubernetes#telling-clusters-apart, facts/talos#an-address-of-its-own",
)
def clusters_are_different(context: Context) -> CheckResult:
    """Source and target are different clusters (UID of kube-system, CA). The source runs K3s and the target runs Talos."""
    if not context.sides:
        return skip("K3s is decommissioned, and Talos is not running yet")
    if not all(context.identity.get(side) for side in ("source", *context.sides)):
        return unknown("the identity of a cluster is not known")
    return _compare(context) if context.has_target else _is_k3s(context)


@dataclass(frozen=True)
class Versions(Details):
    source_version: str
    target_version: str | None = None


def _compare(context: Context) -> CheckResult:
    (source, source_ca), (target, target_ca) = context.identity["source"], context.identity["target"]
    runs = {side: detect_distribution(context, side) for side in _WANTED}
    values: Marks = {
        "value": f"{source} and {target}",
        "threshold": "two uids, two CAs",
        "details": Versions(runs["source"].version, runs["target"].version),
        "cluster": "both",
    }
    if source == target:
        return block(f"both contexts reach the cluster {source}", Fix("use another context", "migrate preflight --target-context NAME"), **values)
    if source_ca and source_ca == target_ca:
        # If both clusters announce the same virtual address, requests reach one or the other at random.
        return block("both contexts trust the same CA", "in each kubeconfig, use a node's IP address, or one that only this cluster has", **values)
    if wrong := [side for side, (kind, _) in _WANTED.items() if runs[side].kind not in ("", kind)]:
        problem = "; ".join(f"the {side} runs {runs[side].version}, not {_WANTED[side][1]}" for side in wrong)
        if len(wrong) == len(_WANTED):
            return block(f"the contexts are swapped: {problem}", "swap --source-context and --target-context", **values)
        return block(problem, Fix("use another context", f"migrate preflight --{wrong[0]}-context NAME"), **values)
    doubts = [f"the {side} is not recognized as {name}: {runs[side].problem}" for side, (_, name) in _WANTED.items() if runs[side].problem]
    if doubts:
        return warn("; ".join(doubts), **values)
    return ok(f"kube-system {source[:8]} and {target[:8]}, {runs['source'].version} and {runs['target'].version}", **values)


def _is_k3s(context: Context) -> CheckResult:
    """The result while the target does not exist yet."""
    runs = detect_distribution(context, "source")
    values: Marks = {"value": context.identity["source"][0], "threshold": "K3s", "details": Versions(runs.version), "cluster": "source"}
    if runs.kind not in ("", "k3s"):
        return block(f"the source runs {runs.version}, not K3s", Fix("use another context", "migrate preflight --source-context NAME"), **values)
    if runs.problem:
        return warn(f"the source is not recognized as K3s: {runs.problem}", **values)
    return ok(f"the source runs {runs.version}; the target does not exist yet", **values)
