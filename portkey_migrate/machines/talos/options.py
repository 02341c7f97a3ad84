"""Compares the flags and the taints of K3s' machines with what their files for Talos say."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.findings import accepts, report
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.hints import FileEdit, Fix, Fixes
from portkey_migrate.core.model import Node, Plan
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.core.model.results import CheckResult, ok, worst_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.nodes.k3s_servers import own_taints
from portkey_migrate.inspection.nodes.on_talos import kept_taints
from portkey_migrate.inspection.nodes.talos_nodes import patch_lines
from portkey_migrate.machines.talos.discovery import CONTROL_PLANE
from portkey_migrate.systems.talos import flags
from portkey_migrate.systems.talos.documents import documents_of
from portkey_migrate.systems.talos.flags import Flag

_LOSS = "k3s-options"
_TAINT = "node-taint"
#: The Nodes of K3s by their names.
_Nodes = Mapping[str, Mapping[str, Any]]


@check(
    real_case="test_talos_installation.py::test_patches_of_init_reach_the_installed_machine",
    reads=("source",),
    sources="facts/k3s#options-of-a-node, facts/talos#flags-of-kubernetes",
    settled_by=("node",),
)
def talos_gets_the_options(context: Context) -> CheckResult:
    """The patches give each node the flags that K3s passes to Kubernetes, and no control plane taint is lost unnoticed."""
    on_k3s = {node["metadata"]["name"]: node for node in context.list("source", "Node")}
    ahead = [node for node in context.plan.nodes.values() if not context.migration.reached(f"node/{node.name}", "installed")]
    return worst_of([*_lost_flags(context, ahead, on_k3s), *_lost_taints(context, ahead, on_k3s)], ok("Talos gets the options of K3s"))


def described(found: Sequence[Flag]) -> str:
    """Flags without their values, which can be secrets."""
    names = grouped((flag.program.option, flag.name) for flag in found)
    return " and ".join(f"{option} ({listed([*dict.fromkeys(of_option)], 3)})" for option, of_option in names.items())


def _lost_flags(context: Context, machines: Sequence[Node], on_k3s: _Nodes) -> Iterator[CheckResult]:
    of_cluster = flags.of_control_plane(on_k3s.values())
    lost: list[Flag] = []
    can_be_written = False
    for machine in machines:
        needed = [*(of_cluster if machine.becomes == CONTROL_PLANE else ()), *flags.of_kubelet(on_k3s.get(machine.name, {}))]
        documents = documents_of(machine, context.plan)
        missing = [flag for flag in needed if not flags.is_set(flag, documents)]
        can_be_written |= not machine.config and any(flag in missing for flag in flags.carried(needed))
        lost += missing
    replan = [Fix("if nothing has moved yet, this writes the safe ones", "migrate init --replan")] if can_be_written else []
    fix = [*replan, *_patch_for(lost)]
    for option, of_option in grouped((flag.program.option, flag) for flag in lost).items():
        yield _report(context, option, f"Talos does not get {described(of_option)}", fix)


def _patch_for(lost: Sequence[Flag]) -> Iterator[Fix]:
    for document in flags.outline(lost):
        yield FileEdit("put those that you need, with their values from K3s, into a file of `target.machines.patches` in phases/migration.yaml:")
        yield from patch_lines(document)
    yield Fix("A flag that names a file needs that file too: docs/guides/convert-a-node.md#k3s-flags")


def _lost_taints(context: Context, machines: Sequence[Node], on_k3s: _Nodes) -> Iterator[CheckResult]:
    """The first apps need the first control plane, so its taint cannot be carried. The owner's own configuration decides that itself."""
    taints = {machine.name: own_taints(on_k3s.get(machine.name, {})) for machine in machines if not machine.config}
    if names := [name for name, found in taints.items() if len(kept_taints(found)) < len(found)]:
        yield _report(context, _TAINT, f"apps can run on {listed(names)}, because Talos does not get the control plane taint")


def _report(context: Context, option: str, what: str, fix: Fixes = "") -> CheckResult:
    return report(context, _LOSS, [option], what, fix, subject=_subject(context.plan, option))


def _subject(plan: Plan, option: str) -> str:
    """The line of any machine counts for all, because they usually have the same options."""
    subjects = [f"node/{name}" for name in plan.nodes]
    return next((subject for subject in subjects if accepts(plan, Finding(subject, _LOSS, option))), subjects[0])
