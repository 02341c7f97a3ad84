"""Whether the kubelets of Talos allow the sysctls of an app, and the patch with which they do (facts/talos#unsafe-sysctls)."""

from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase

from portkey_migrate.apps.workloads.admission import spec_on_talos, starting_members
from portkey_migrate.apps.workloads.node_demands import repelling_taints, selected_nodes
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import BUILT_IN
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import Member, Node, Plan, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, block, ok, skip, warn, worst_of
from portkey_migrate.core.model.versions import minor
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed, shell_line
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.nodes.k3s_servers import address_of
from portkey_migrate.inspection.nodes.talos_nodes import has_document, patch_lines, talos_nodes
from portkey_migrate.inspection.workloads.pod_security import dotted, unsafe_sysctls
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.talos.api import talos_of
from portkey_migrate.systems.talos.documents import documents_of

_SETTING = "allowedUnsafeSysctls"
_ARGUMENT = "allowed-unsafe-sysctls"
_DOCUMENT = "KubeletConfig"
_FILE = "sysctls.yaml"


@check(
    real_case="test_remedies.py::test_each_refused_app_moves_after_its_remedy",
    needs_target=False,
    sources="facts/talos#unsafe-sysctls",
)
def target_allows_the_sysctls(context: Context) -> CheckResult:
    """Each Talos node that can get a Pod of the app allows the unsafe sysctls which that Pod sets."""
    results = [_of_pods(context, member, spec) for member, spec in _pods(context) if unsafe_sysctls(spec)]
    return worst_of(results, skip("no Pod sets an unsafe sysctl", cluster="target"))


def _pods(context: Context) -> Iterator[tuple[Member, Object]]:
    """Each workload, with the spec of its Pods."""
    inventory = inventory_of(context)
    starting = starting_members(inventory)
    assignment = read_assignment(context, context.app)
    for member in (member for member in inventory.members if member in starting or member.kind not in BUILT_IN):
        for pods in assignment.pods_of(ObjectKey(member.kind, member.namespace, member.name)):
            can_differ = member in starting and unsafe_sysctls(pods.spec)
            yield member, spec_on_talos(context, member) if can_differ else pods.spec


def _of_pods(context: Context, member: Member, spec: Object) -> CheckResult:
    names = unsafe_sysctls(spec)
    what = f"{member.kind} {member.name} sets {listed(names)}"
    allowed = {node["metadata"]["name"]: _allowed_on(context, node["metadata"]["name"]) for node in _possible_nodes(context, spec)}
    refusing = [node for node, patterns in allowed.items() if patterns is not None and not _allows(patterns, names)]
    if refusing:
        can_wait = context.can_ask_talos_later
        fix = allow_sysctls(context, spec)
        if any(allowed[node] for node in refusing):
            fix.append(Fix(f"if the kubelet has `{_ARGUMENT}` in `extraArgs`, add the names there, because that overrides this list"))
        what += f", which Talos does not allow on {listed(refusing)}"
        if can_wait:
            return warn(what, fix, cluster="target")
        return block(what, fix, cluster="target")
    if None not in allowed.values():
        return ok(f"{what}, which Talos allows", cluster="target")
    if member.kind not in BUILT_IN and context.can_ask_talos:
        unknown = f"{what}, which Talos forbids by default. `migrate` cannot read the settings of its kubelets, and has no placeholder for this Pod"
        fix = [Fix("let the role of `migrate` get `nodes/proxy` on Talos. If a kubelet lacks the setting:"), *allow_sysctls(context, spec)]
        return report(context, "untried", [member.label], unknown, fix, cluster="target")
    if context.migration.reached(context.subject, "prepared"):
        return skip(f"{what}, which its placeholder Pod tests", cluster="target")
    unread = f"{what}, which Talos forbids by default. `migrate` cannot read the settings of its kubelets, so the preparation will test it"
    return warn(unread, allow_sysctls(context, spec), cluster="target")


def _allows(patterns: Sequence[str], names: Sequence[str]) -> bool:
    return all(any(fnmatchcase(name, dotted(pattern)) for pattern in patterns) for name in names)


def _possible_nodes(context: Context, spec: Object) -> Sequence[Object]:
    """The scheduler does not look at sysctls, so it can choose any of these."""
    return [node for node in selected_nodes(context, spec) if not repelling_taints(spec, node)] or talos_nodes(context)


def _allowed_on(context: Context, node: str) -> Sequence[str] | None:
    """None: it is unknown."""
    if context.can_ask_talos:
        settings = context.remembered(f"kubelet of {node}", lambda: kube_of(context, "target").kubelet_settings(node))
        return None if settings is None else settings.get(_SETTING) or ()
    return _planned(context.plan.nodes[node], context.plan) if node in context.plan.nodes else None


def _planned(machine: Node, plan: Plan) -> list[str]:
    """Talos appends the lists of its patches. An argument of the kubelet replaces the result."""
    patterns: list[str] = []
    argument = ""
    for document in documents_of(machine, plan):
        kubelet = document if document.get("kind") == _DOCUMENT else value_at(document, "machine.kubelet")
        patterns += map(str, value_at(kubelet, f"config.{_SETTING}") or value_at(kubelet, f"extraConfig.{_SETTING}") or ())
        if value := value_at(kubelet, f"extraArgs.{_ARGUMENT}"):
            argument = ",".join(map(str, value)) if isinstance(value, list) else str(value)
    return argument.split(",") if argument else patterns


# ---- the remedy ----


def allow_sysctls(context: Context, spec: Object) -> list[Fix]:
    """The patch has the sysctls of all apps of the plan, so that the file for one app does not replace that for another."""
    plan = context.plan
    setting = {_SETTING: sorted({*unsafe_sysctls(spec), *_of_all_apps(context)})}
    as_field = patch_lines({"machine": {"kubelet": {"extraConfig": setting}}})
    as_document = patch_lines({"apiVersion": "v1alpha1", "kind": _DOCUMENT, "config": setting})
    uses_document = any(has_document(machine, plan, _DOCUMENT) for machine in plan.nodes.values())
    fix = [FileEdit(f"save this patch as {_FILE}, beside phases/:"), *(as_document if uses_document else as_field)]
    if any(not machine.config and _FILE not in machine.machine.patches for machine in plan.nodes.values()):
        fix.append(FileEdit(f"add {_FILE} to the list `target.machines.patches` in phases/migration.yaml"))
    if own := sorted({machine.config for machine in plan.nodes.values() if machine.config}):
        fix.append(FileEdit(f"merge it into {listed(own, len(own))}"))
    if not context.can_ask_talos:
        return fix if plan.nodes else [*fix, Fix("apply it to each Talos node")]
    nodes = _possible_nodes(context, spec)
    fix.append(Fix("apply it to the nodes that run Talos:"))
    fix += (Fix(to_copy=_patch_command(context, node)) for node in nodes)
    if not uses_document and any(node["metadata"]["name"] not in plan.nodes and _knows_the_document(node) for node in nodes):
        fix += [Fix('if Talos answers "kubelet config is already set", use this patch:'), *as_document]
    return fix


def _patch_command(context: Context, node: Object) -> str:
    """`migrate` has the credentials for the machines of the plan. For others, the owner's talosctl has them."""
    words = ["patch", "machineconfig", "-p", f"@{_FILE}"]
    is_ours = node["metadata"]["name"] in context.plan.nodes
    return shell_line(talos_of(context).command(address_of(node), words) if is_ours else ["talosctl", *words, "-n", address_of(node)])


def _knows_the_document(node: Object) -> bool:
    """A node calls its system `Talos (v1.14.1)`."""
    return minor(str(value_at(node, "status.nodeInfo.osImage")).partition("(")[2]) >= (1, 14)


def _of_all_apps(context: Context) -> Iterator[str]:
    assignment = read_assignment(context, context.app)
    for workload, templates in assignment.index.workloads.items():
        for pods in templates if assignment.places[workload].apps else ():
            yield from unsafe_sysctls(pods.spec)
