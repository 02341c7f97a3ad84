"""Compares the flags and the taints of K3s' machines with what their files for Talos say."""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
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
from portkey_migrate.inspection.nodes.k3s_servers import own_taints, service_of
from portkey_migrate.inspection.nodes.on_talos import kept_taints
from portkey_migrate.inspection.nodes.talos_nodes import patch_lines
from portkey_migrate.machines.talos.discovery import CONTROL_PLANE
from portkey_migrate.machines.talos.installation import k3s_machines
from portkey_migrate.systems.k3s.hosts import hosts_of
from portkey_migrate.systems.k3s.k3s_service import read_kubelet_settings
from portkey_migrate.systems.k3s.node_options import options_of
from portkey_migrate.systems.talos import flags
from portkey_migrate.systems.talos.documents import documents_of
from portkey_migrate.systems.talos.flags import Flag

_LOSS = "k3s-options"
_TAINT = "node-taint"
_DROP_INS = "kubelet.conf.d"
_DECIDED_ELSEWHERE = ("maxPods", "resolvConf", "failSwapOn", "protectKernelDefaults")
#: The options of K3s itself without which a backup, a protection or an app ends: what K3s does, and what replaces it.
_FEATURES = {
    "etcd-s3": ("uploads snapshots of etcd", " Schedule `talosctl etcd snapshot` instead"),
    "selinux": ("confines containers with SELinux", ""),
    "default-runtime": ("starts all Pods with another container runtime", " Workloads that need it must name it as `runtimeClassName`"),
    "image-credential-provider-config": ("gets registry logins from a plugin", " It needs `machine.kubelet.credentialProviderConfig`"),
}
#: The Nodes of K3s by their names.
_Nodes = Mapping[str, Mapping[str, Any]]


@check(
    real_case="test_talos_installation.py::test_patches_of_init_reach_the_installed_machine",
    reads=("hosts", "source"),
    sources="facts/k3s#options-of-a-node, facts/talos#flags-of-kubernetes",
    settled_by=("node",),
)
def talos_gets_the_options(context: Context) -> CheckResult:
    """The patches give each node the settings that K3s passes to Kubernetes, and no feature of K3s or control plane taint is lost unnoticed."""
    on_k3s = {node["metadata"]["name"]: node for node in context.list("source", "Node")}
    ahead = [node for node in context.plan.nodes.values() if not context.migration.reached(f"node/{node.name}", "installed")]
    lost = [*_lost_flags(context, ahead, on_k3s), *_lost_drop_ins(context), *_lost_features(context, on_k3s), *_lost_taints(context, ahead, on_k3s)]
    return worst_of(lost, ok("no K3s option was found that the files for Talos lack"))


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


def _lost_drop_ins(context: Context) -> Iterator[CheckResult]:
    for node, address, hardware in k3s_machines(context):
        if hardware.unread:  # the checks of its conversion say why
            continue
        read = partial(hosts_of(context).output, f"{node.name}@{address}")
        keys = read_kubelet_settings(read, node.name, service_of(context, node.name).data_dir)
        documents = documents_of(node, context.plan)
        if lost := [key for key in keys if key not in _DECIDED_ELSEWHERE and not flags.is_set(Flag(flags.KUBELET, key, ""), documents)]:
            what = f"Talos does not get {listed(lost, 3)} from the kubelet's drop-in files on {node.name}"
            yield _report(context, _DROP_INS, what, FileEdit("put those that you need below `machine.kubelet.extraConfig` in a patch"))


def _lost_features(context: Context, on_k3s: _Nodes) -> Iterator[CheckResult]:
    of_nodes = [options_of(node) for node in on_k3s.values()]
    for option, (what, instead) in _FEATURES.items():
        if any(options.get(option, ["false"])[-1] not in ("false", "", "runc", "crun") for options in of_nodes):
            yield _report(context, option, f"K3s {what} ({option}), and `migrate` does not set that up on Talos.{instead}".removesuffix("."))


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
