"""Detects the Kubernetes distribution of a cluster from what its API server and its nodes report."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import value_at

_K3S = "+k3s"
_TALOS = re.compile(r"Talos \((.+)\)")


@dataclass(frozen=True)
class Distribution:
    kind: str  # k3s | talos | "": not recognized
    version: str  # "K3s v1.33.4", "Talos v1.12.3, Kubernetes v1.35.0"
    problem: str = ""  # why it is not recognized


def detect_distribution(context: Context, side: str) -> Distribution:
    """K3s adds `+k3s1` to the version of its server and its kubelets. Talos nodes report Talos as their operating system."""
    release = _printable(context.ask(side, "version").get("gitVersion"))
    if _K3S in release:
        return _k3s(release)
    plain = f"Kubernetes {release or 'of unknown version'}"
    try:
        nodes = [value_at(node, "status.nodeInfo") or {} for node in context.list(side, "Node")]
    except Unreachable as error:
        if not error.data.get("status"):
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
