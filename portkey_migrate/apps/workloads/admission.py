"""Checks, while the app still runs on K3s, that its Pods and those of `migrate` will be created and find a node."""

from collections.abc import Iterator, Mapping
from typing import Any

from portkey_migrate.apps.pods.helper_pods import DEADLINE
from portkey_migrate.apps.workloads.node_demands import demands_of, meet_demands, shortfall_of
from portkey_migrate.apps.workloads.pod_remedies import admit_pod
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_node_ready, is_ready
from portkey_migrate.core.cluster.names import ARGOCD, FENCE, MADE_BY
from portkey_migrate.core.cluster.own_pods import OF_A_HELPER, QUOTA_IS_NEW
from portkey_migrate.core.cluster.workloads import BUILT_IN, STOPPED_LABEL, containers_of, is_off, is_on, pod_spec, workload_kind
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import CLUSTERS, AppInventory, Member, value_at
from portkey_migrate.core.model.results import CheckResult, Marks, block, first_problem, not_yet, ok, skip, warn, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import count, listed
from portkey_migrate.inspection.assignment.pods import apps_of_pod
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.nodes.devices import has_portable_device
from portkey_migrate.inspection.nodes.on_talos import with_node_names
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.kube.clients import KUBECTL

Spec = Mapping[str, Any]

_CASE = "test_arrival.py::test_apps_arrive_as_they_ran"


@check(real_case=_CASE, when="moving", timeout=30.0, sources="facts/kubernetes#dry-runs")
def target_admits_the_pods(context: Context) -> CheckResult:
    """In a dry run, Talos accepts a Pod of each workload, with the limits, logins, priority and containers that it has on K3s."""
    results = [_admission(context, member) for member in starting_members(inventory_of(context))]
    problems = [result for result in results if result.verdict != "ok"]
    return first_problem(problems, none=ok(f"Talos accepts the Pods of {count(len(results), 'workload')} (checked with a dry run)", cluster="target"))


@check(real_case=_CASE, needs_target=False, sources="facts/kubernetes#room-on-other-nodes", settled_by=("time",))
def node_selectors_match(context: Context) -> CheckResult:
    """The node selector and the required node affinity of each workload match a Talos node."""
    results = [result for member in starting_members(inventory_of(context)) if (result := _lack_of_a_node(context, member))]
    worst = worst_of(results, ok("no workload asks for a node that Talos lacks"))
    return worst.having(value=len(results), threshold=0, cluster="target")


def _lack_of_a_node(context: Context, member: Member) -> CheckResult | None:
    shortfall = shortfall_of(context, spec_on_talos(context, member))
    if shortfall is None:
        return None
    verb = "matches" if context.can_ask_talos else "will match"
    what = f"no Talos node {verb} {member.kind} {member.name} ({', '.join(map(str, shortfall.unmet))})"
    fix = [*meet_demands(context, member, shortfall)]
    # A device that is connected during the move can bring its label with it. `while-stopped` can be about anything else.
    if context.app is not None and (context.app.usb or (context.app.while_stopped and any(demand.is_detected for demand in shortfall.unmet))):
        return warn(what, fix)
    if context.plan.moves_at_once:  # a task of the owner can still set a label
        return report(context, "node-labels", [member.label], f"{what}, so it would not start", fix)
    # Git can have another selector for Talos.
    is_from_argocd = context.uses("target", ARGOCD) and inventory_of(context).applications
    is_final = context.has_target and (not is_from_argocd or context.exists(member.ref("target")))
    return (block if is_final else warn)(what, fix)


def spec_on_talos(context: Context, member: Member) -> Spec:
    """The spec of a workload's Pods as Talos has it, or will get it."""
    copy = context.get(member.ref("target")).object if context.can_ask_talos else None
    return running_spec(member, copy or with_node_names(context, member.kind, context.get(member.ref("source")).object))


@check(real_case=_CASE, reads=("source",), sources="facts/kubernetes#quotas-for-cpu-and-memory", probes=True)
def helper_pods_fit(context: Context) -> CheckResult:
    """The quotas and limits of the app's namespaces leave capacity for a Pod that copies a volume, beside the app."""
    inventory = inventory_of(context)
    limited = {name.split("/")[1] for name in (*inventory.owned, *inventory.shared) if name.startswith(("ResourceQuota/", "LimitRange/"))}
    namespaces = sorted(limited & {volume.namespace for volume in inventory.copied})
    for namespace in namespaces:
        metadata, spec = {"annotations": {MADE_BY: "dry-run"}}, {"activeDeadlineSeconds": DEADLINE}
        refusal = reason_of(kube_of(context, "source").dry_run_pod(namespace=namespace, metadata=metadata, spec=spec, amounts=OF_A_HELPER))
        if "quota: " in refusal or " usage per " in refusal:
            edit = KUBECTL.line(context, "source", namespace, "edit", "resourcequotas,limitranges")
            fix = Fix("raise it until the app has moved", edit)
            result = block(f"namespace {namespace} has no capacity for the Pod that copies a volume: {refusal}", fix, cluster="source")
            users = {*apps_of_pod(context, "source", pod) for pod in context.list("source", "Pod", namespace)}
            can_be_freed = "exceeded quota: " in refusal and len(users) > 1  # by the move of another app
            return result.until("time") if can_be_freed else result
    return ok(f"a Pod that copies a volume fits into {listed(namespaces)}") if namespaces else skip("no quota or limit applies to a copy")


def waits_for_device(context: Context, spec: Spec) -> bool:
    """Whether the plan has a device of these Pods carried to Talos in the downtime. `while-stopped` can be about anything else."""
    resources = [name for container in containers_of(spec) for name in value_at(container, "resources.limits") or () if "/" in name]
    has_device = bool(resources) or has_portable_device(spec) or any(demand.is_detected for demand in demands_of(spec))
    if context.app is None:
        return False
    return bool(context.app.usb or (context.app.while_stopped and (has_device or _is_told_of_a_device(context, spec))))


def _is_told_of_a_device(context: Context, spec: Spec) -> bool:
    """Whether a ConfigMap or a Secret names the device, as `migrate init` has found."""
    index = read_assignment(context, context.app).index
    return any(has_portable_device(spec, index.entries(namespace)) for namespace in inventory_of(context).namespaces)


def starting_members(inventory: AppInventory) -> list[Member]:
    """An operator decides itself what its Pods look like, and a DaemonSet can have no node on purpose."""
    members = (member for member in inventory.members if member.kind in BUILT_IN and not is_off(member))
    return [member for member in members if member.replicas or member.kind == "CronJob"]


def running_spec(member: Member, workload: Spec | None) -> Spec:
    """The spec of its Pods once it is started, with the volumes that a StatefulSet adds."""
    spec = dict(pod_spec(member.kind, workload))
    spec["nodeSelector"] = {label: value for label, value in (spec.get("nodeSelector") or {}).items() if label != STOPPED_LABEL}
    claims = [template["metadata"]["name"] for template in value_at(workload, "spec.volumeClaimTemplates") or []]
    added = [{"name": claim, "persistentVolumeClaim": {"claimName": f"{claim}-{member.name}-0"}} for claim in claims]
    return {**spec, "volumes": [*added, *(volume for volume in spec.get("volumes") or [] if volume["name"] not in claims)]}


def _admission(context: Context, member: Member) -> CheckResult:
    name, workload = f"{member.kind} {member.name}", context.get(member.ref("target")).object
    if workload is None:
        return block(f"{name} is not on Talos", cluster="target")
    if is_on(workload) and context.pods(member.ref("target")):
        return ok()  # a further Pod could exceed a quota
    admitted, result = try_pod(context, member, "target", workload)
    if not admitted:
        return result
    running = [pod for pod in context.pods(member.ref("source"), ended=True) if is_ready(pod) or member.kind == "CronJob"]
    if not running:
        return ok()
    newest = max(running, key=lambda pod: str(value_at(pod, "metadata.creationTimestamp")))
    templates = pod_spec(member.kind, context.get(member.ref("source")).object), pod_spec(member.kind, workload)
    if differences := list(differences_by_admission(templates, (newest["spec"], admitted))):
        fix = "set the value in the workload, or give both clusters the same LimitRange, ServiceAccount, PriorityClass or webhook"
        return block(f"the Pod of {name} would differ: {'; '.join(differences)}", fix, cluster="both")
    return ok()


def try_pod(context: Context, member: Member, side: str, workload: Spec) -> tuple[Spec, CheckResult]:
    """Creates a Pod of a workload as a dry run. Returns its spec as it was admitted, which is empty after a refusal."""
    template = value_at(workload, f"{workload_kind(member.kind).template}.metadata") or {}
    # The annotation lets it pass the policy of the fence.
    metadata = {"labels": template.get("labels") or {}, "annotations": {**(template.get("annotations") or {}), MADE_BY: "dry-run"}}
    tried = kube_of(context, side).dry_run_pod(namespace=member.namespace, metadata=metadata, spec=running_spec(member, workload))
    pod, cluster, refusal = f"the Pod of {member.kind} {member.name}", CLUSTERS[side], reason_of(tried)
    if not refusal or f"exceeded quota: {FENCE}" in refusal:  # quotas are checked last
        return tried["spec"], ok()
    if "cannot create resource" in refusal:
        refused = block(f"`migrate` may not create Pods on {cluster}", "apply the roles that `migrate roles` prints", cluster=side)
        return {}, refused.caused_by("permissions-suffice")
    if QUOTA_IS_NEW in refusal or 'serviceaccount "default" not found' in refusal:
        return {}, not_yet(f"{cluster} refuses {pod}: {refusal}", cluster=side)
    return {}, block(f"{cluster} refuses {pod}: {refusal}", admit_pod(context, side, member.namespace, refusal), cluster=side)


def differences_by_admission(templates: tuple[Spec, Spec], pods: tuple[Spec, Spec]) -> Iterator[str]:
    """What the two clusters make differently of the same template, each pair with K3s first. Templates that differ are the owner's choice."""
    (stated, stated_on_talos), (on_k3s, on_talos) = map(_traits, templates), map(_traits, pods)
    containers = {container["name"] for container in containers_of(pods[0])}
    limits = {trait for container in containers_of(pods[1]) if container["name"] in containers for trait in _limits(container)}
    for trait in dict.fromkeys((*on_k3s, *on_talos)):
        is_gain = trait not in on_k3s and trait not in limits
        if on_k3s.get(trait) != on_talos.get(trait) and stated.get(trait) == stated_on_talos.get(trait) and not is_gain:
            yield f"{trait}: {on_k3s.get(trait, 'none')} on K3s, {on_talos.get(trait, 'none')} on Talos"


def _traits(spec: Spec) -> dict[str, Any]:
    traits = {trait: spec.get(field) for trait, field in (("priority", "priority"), ("runtime class", "runtimeClassName"))}
    traits |= {f"registry login {secret.get('name')}": "present" for secret in spec.get("imagePullSecrets") or []}
    for container in containers_of(spec):
        traits[f"container {container['name']}"] = "present"
        traits |= _limits(container)
    return {trait: value for trait, value in traits.items() if value}


def _limits(container: Spec) -> dict[str, Any]:
    return {f"{name} limit of {container['name']}": limit for name, limit in (value_at(container, "resources.limits") or {}).items()}


def reason_of(tried: Mapping[str, Any]) -> str:
    """Why a dry run was refused, without the name that was made up for its Pod. "": it was accepted."""
    return "" if tried["spec"] else str(tried["message"]).split("is forbidden: ", 1)[-1][:300] or f"status {tried['status']}"


# ---- the nodes that will run the app ----


@check(
    scenario="target-node-not-ready", reads=("target",),
    sources="facts/kubernetes#silent-nodes",
)  # fmt: skip
def target_nodes_are_ready(context: Context) -> CheckResult:
    """Every Talos node is Ready, and at least one can run Pods."""
    nodes = context.list("target", "Node")
    down = sorted(node["metadata"]["name"] for node in nodes if not is_node_ready(node))
    schedulable = [node for node in nodes if is_node_ready(node) and not node["spec"].get("unschedulable")]
    values: Marks = {"value": len(nodes) - len(down), "threshold": len(nodes), "cluster": "target"}
    if down:
        return block(f"not Ready: {', '.join(down)}", Fix(to_copy=KUBECTL.line(context, "target", "", "describe", f"node/{down[0]}")), **values)
    if not schedulable:
        fix = Fix(to_copy=KUBECTL.line(context, "target", "", "uncordon", "NODE"))
        return block("no Talos node can run Pods" if nodes else "Talos has no node", fix, **values)
    return ok(f"{len(nodes)} of {len(nodes)} Ready: {', '.join(sorted(node['metadata']['name'] for node in nodes))}", **values)
