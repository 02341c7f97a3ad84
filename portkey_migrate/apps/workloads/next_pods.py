"""Finds running Pods that their cluster could not create again. Once stopped, such an app would stay down on both clusters."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from portkey_migrate.apps.patch_commands import kubectl_lines
from portkey_migrate.apps.workloads.admission import running_spec, starting_members, try_pod
from portkey_migrate.apps.workloads.saved_addresses import saved_addresses
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_finished, is_node_ready, is_ready
from portkey_migrate.core.cluster.drained_pods import controller_of, name_of
from portkey_migrate.core.cluster.selectors import selects_node
from portkey_migrate.core.cluster.workloads import OWNERS, claims_of_pods, containers_of, pod_spec
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import CLUSTERS, Member, Ref, value_at
from portkey_migrate.core.model.results import CheckResult, block, ok, skip, worst_of
from portkey_migrate.core.model.trials import SKIP
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.assignment.references import settings_of
from portkey_migrate.inspection.network.route_addresses import readable
from portkey_migrate.inspection.nodes.placement import Place

#: The fields of a status that count all Pods, and those of the current template.
_COUNTS = {
    "Deployment": ("replicas", "updatedReplicas"),
    "StatefulSet": ("replicas", "updatedReplicas"),
    "DaemonSet": ("currentNumberScheduled", "updatedNumberScheduled"),
}
_REVISION_HASH = "metadata.labels.controller-revision-hash"
_IN_EACH_NAMESPACE = ("ConfigMap", "kube-root-ca.crt")


@check(
    reads=("source",),
    real_case="test_next_pods.py::test_app_that_could_not_start_again_is_refused_until_its_remedy_is_followed",
    sources="facts/kubernetes#pods-that-outlive-their-template",
    probes=True,
)
def workloads_can_start_again(context: Context) -> CheckResult:
    """Each running Pod comes from its workload's current template, and K3s would admit a new one, and has a node and the settings for it."""
    if context.plan.moves_at_once and any(context.migration.reached(f"app/{app}", "quiesced") for app in context.plan.apps):
        return skip("the downtime of all apps has begun", cluster="source")
    results: list[CheckResult] = []
    for member in starting_members(inventory_of(context)):
        workload = context.get(member.ref("source")).object
        if workload is not None and member.kind in OWNERS:
            results += _obstacles(context, member, workload)
    if context.plan.moves_at_once or (context.app is not None and context.app.trial == SKIP):
        results += saved_addresses(context)  # otherwise the trial decides
    worst = worst_of(results, ok("K3s could create each Pod again"))
    return worst.having(cluster="source")


def _obstacles(context: Context, member: Member, workload: Object) -> Iterator[CheckResult]:
    pods = context.pods(member.ref("source"))
    serving = [*filter(is_ready, pods)]
    if serving and _has_old_pods(member, workload, pods) and not _differs_only_in_metadata(context, member, workload, pods):
        what = f"the rollout of {member.kind} {member.name} has not finished, so a new Pod would not be like the one that runs, and may not start"
        yield block(what, _end_rollout(context, member, workload, serving)).until("time")
        return
    yield from _missing_settings(context, "source", member.namespace, f"{member.kind} {member.name}", pod_spec(member.kind, workload))
    if not serving:
        return
    is_prepared = context.migration.reached(context.subject, "prepared")  # a preflight of all apps sends no request for each workload
    admitted, admission = try_pod(context, member, "source", workload) if is_prepared else ({}, ok())
    if admission.verdict == "block" and "exceeded quota" not in admission.message:  # the running Pod still counts
        yield admission
    for what in lack_of_nodes(context, member, workload, admitted or running_spec(member, workload), ()):
        yield block(f"if its Pod stops, {what}", "uncordon its node, remove the taint, or restore the label that the Pod asks for").until("time")


def obstacles_to_restart(context: Context, side: str, pods: Iterable[Object]) -> Iterator[CheckResult]:
    """For Pods that a drain or a relocation deletes. Their controller then creates equal ones."""
    for pod in filter(is_ready, pods):
        yield from _missing_settings(context, side, pod["metadata"]["namespace"], f"Pod {name_of(pod)}", pod["spec"])


# ---- nodes ----


def lack_of_nodes(context: Context, member: Member, workload: Object, spec: Object, others: Sequence[Object]) -> Iterator[str]:
    """A sentence for each Pod that no node of K3s can run. `others`: the Pods that take capacity."""
    for claims in claims_of_pods(member.kind, workload, member.replicas) if member.kind != "DaemonSet" and not spec.get("nodeName") else ():
        volumes = [volume.volume for volume in inventory_of(context).volumes if volume.namespace == member.namespace and volume.claim in claims]
        reasons = {node["metadata"]["name"]: _why_not(context, spec, volumes, node, others) for node in context.list("source", "Node")}
        if all(reasons.values()):
            yield f"no K3s node can run {member.kind} {member.name}: {', '.join(f'{node} ({reason})' for node, reason in reasons.items())}"


def _why_not(context: Context, spec: Object, volumes: Sequence[str], node: Object, others: Sequence[Object]) -> str:
    """Why a Pod cannot run on a node of K3s; "" if it can. Pods of a lower priority make room for it."""
    bound = (volume for volume in context.list("source", "PersistentVolume") if volume["metadata"]["name"] in volumes) if volumes else ()
    if not all(selects_node(value_at(volume, "spec.nodeAffinity.required.nodeSelectorTerms"), node) for volume in bound):
        return "the volume is elsewhere"
    if not is_node_ready(node) or value_at(node, "spec.unschedulable"):
        return "cordoned" if is_node_ready(node) else "not ready"
    beside = (pod for pod in others if pod["spec"].get("nodeName") == node["metadata"]["name"] and not is_finished(pod))
    return Place.of(node, (pod for pod in beside if pod["spec"].get("priority", 0) >= spec.get("priority", 0))).why_not({"spec": spec})


# ---- rollouts ----


def _has_old_pods(member: Member, workload: Object, pods: Sequence[Object]) -> bool:
    """A StatefulSet counts a Terminating Pod among its replicas, but never as updated."""
    total, updated = (value_at(workload, f"status.{field}") or 0 for field in _COUNTS[member.kind])
    ending = sum("deletionTimestamp" in pod["metadata"] for pod in pods) if member.kind == "StatefulSet" else 0
    return updated + ending < total


def _differs_only_in_metadata(context: Context, member: Member, workload: Object, pods: Sequence[Object]) -> bool:
    """With `OnDelete`, a new label of a chart or `kubectl rollout restart` leaves a revision pending for good, although its Pods are the same."""
    if value_at(workload, "spec.updateStrategy.type") != "OnDelete" or not all(map(is_ready, pods)):
        return False
    specs = (value_at(_controller_revision(context, member, pod), "data.spec.template.spec") for pod in pods)
    return all(spec == pod_spec(member.kind, workload) for spec in specs)


def _end_rollout(context: Context, member: Member, workload: Object, serving: list[Object]) -> list[Fix]:
    def rollout(verb: str, *options: str) -> list[Fix]:
        return kubectl_lines(context, "source", ["-n", member.namespace, "rollout", verb], [f"{member.kind.lower()}/{member.name}", *options])

    if value_at(workload, "spec.paused"):
        return [Fix("let the rollout go on:"), *rollout("resume")]
    oldest = min(serving, key=lambda pod: str(value_at(pod, "metadata.creationTimestamp")))
    finish = "wait for the rollout, or repair the template"
    if value_at(workload, "spec.updateStrategy.type") == "OnDelete":
        finish = "delete the old Pods one by one, because `OnDelete` replaces none"
    elif value_at(workload, "spec.updateStrategy.rollingUpdate.partition"):
        finish = "set the `partition` of its `updateStrategy` to 0"
    advice = Fix(f"{finish}. Or return to the template that runs, also in Git or the values of its chart:")
    if revision := _revision_of(context, member, oldest):
        return [advice, *rollout("undo", f"--to-revision={revision}")]
    return [advice, *rollout("history"), *rollout("undo", "--to-revision=NUMBER")]


def _revision_of(context: Context, member: Member, pod: Object) -> Any:
    """The number in `kubectl rollout history`; None if it is not known. A plain `undo` can restore another broken template."""
    if member.kind == "Deployment":
        replica_sets = (found for found in readable(context, "source", "ReplicaSet") or () if found["metadata"]["namespace"] == member.namespace)
        owner = next((found for found in replica_sets if found["metadata"]["name"] == controller_of(pod).get("name")), None)
        return value_at(owner, r"metadata.annotations.deployment\.kubernetes\.io/revision")
    return value_at(_controller_revision(context, member, pod), "revision")


def _controller_revision(context: Context, member: Member, pod: Object) -> Object | None:
    label = value_at(pod, _REVISION_HASH)
    names = [f"{member.namespace}/{label}", f"{member.namespace}/{member.name}-{label}"]  # of a StatefulSet, and of a DaemonSet
    revisions = readable(context, "source", "ControllerRevision") if label else None
    return next((found for found in revisions or () if name_of(found) in names), None)


# ---- Secrets and ConfigMaps ----


def _missing_settings(context: Context, side: str, namespace: str, user: str, spec: Object) -> Iterator[CheckResult]:
    """`user`: the workload or the Pod, for a message."""
    for (kind, name), keys in _needed_settings(spec).items():
        found = context.get(Ref(side, kind, namespace, name)).object
        if found is None:
            what = f"{user} could not start again, because {CLUSTERS[side]} lacks its {kind} {name}"
            refusal = block(what, _create(context, Ref(side, kind, namespace, name), keys), cluster=side)
            yield refusal.caused_by("secrets-are-there") if kind == "Secret" else refusal
        elif missing := sorted(keys - {*(found.get("data") or ()), *(found.get("binaryData") or ())}):
            edit = kubectl_lines(context, side, ["-n", namespace, "edit", f"{kind.lower()}/{name}"])
            what = f"{user} could not start again, because {kind} {name} lacks the key {listed(missing)}"
            yield block(what, [Fix("remove that reference from the workload, or add the key:"), *edit], cluster=side)


def _needed_settings(spec: Object) -> dict[tuple[str, str], set[str]]:
    """The kind and name of each object without which the kubelet starts no Pod, with the keys that it must have."""
    mounted = {mount["name"] for container in containers_of(spec) for mount in container.get("volumeMounts") or ()}
    volumes = [volume for volume in spec.get("volumes") or () if volume["name"] in mounted]
    sources = [source for volume in volumes for source in (volume, *(value_at(volume, "projected.sources") or ()))]
    variables = [variable.get("valueFrom") or {} for container in containers_of(spec) for variable in container.get("env") or ()]
    needed: dict[tuple[str, str], set[str]] = {}
    for kind, field in (("Secret", "secret"), ("ConfigMap", "configMap")):
        needed |= {(kind, name): set() for name, is_optional in settings_of({**spec, "volumes": volumes}, kind) if not is_optional}
        for reference in (*(source.get(field) for source in sources), *(variable.get(f"{field}KeyRef") for variable in variables)):
            if reference and not reference.get("optional") and (name := reference.get("name") or reference.get("secretName")):
                needed[kind, name] |= {item["key"] for item in reference.get("items") or [reference] if "key" in item}
    needed.pop(_IN_EACH_NAMESPACE, None)
    return needed


def _create(context: Context, setting: Ref, keys: Iterable[str]) -> list[Fix]:
    kind = ["secret", "generic"] if setting.kind == "Secret" else ["configmap"]
    values = ([f"--from-literal={key}=VALUE"] for key in sorted(keys) or ["KEY"])
    advice = Fix("remove that reference from the workload, or create it with the values that the running Pod still has:")
    return [advice, *kubectl_lines(context, setting.system, ["-n", setting.namespace, "create", *kind, setting.name], *values)]
