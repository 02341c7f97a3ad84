"""Keeps Pods away from machines for which their images are not built. The scheduler does not look at images."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from typing import NamedTuple

from portkey_migrate.apps.patch_commands import kubectl_lines
from portkey_migrate.apps.workloads.admission import spec_on_talos, starting_members
from portkey_migrate.apps.workloads.node_demands import repelling_taints, selected_nodes
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.workloads import BUILT_IN, pod_spec
from portkey_migrate.core.errors import NotServed
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit, Fix, back_to_planned
from portkey_migrate.core.model import Member, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, block, ok, skip, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.nodes.architectures import LOSS, Builds, architecture_of, architectures_in, lacking_images, read_builds
from portkey_migrate.inspection.nodes.node_liveness import nodes_of
from portkey_migrate.inspection.nodes.on_talos import ARCHITECTURE, ARM_32, is_from_git, named_nodes
from portkey_migrate.inspection.nodes.placement import is_selected, places_of
from portkey_migrate.inspection.nodes.talos_nodes import patch_lines, talos_nodes
from portkey_migrate.inspection.workloads.images import images_from_the_disk, images_of, short_reference
from portkey_migrate.machines.drain import pods_on
from portkey_migrate.systems.helm import texts_in


class _Start(NamedTuple):
    """A Pod that will start on another machine."""

    workload: ObjectKey
    spec: Object
    nodes: Sequence[Object]  # among which the scheduler chooses
    subject: str  # that can accept the loss


@check(
    real_case="test_plan_remedies.py::test_image_gets_its_machine",
    needs_target=False,
    sources="facts/kubernetes#architectures-of-images",
    settled_by=("commit",),
    foresees=True,
)
def images_fit_the_machines(context: Context) -> CheckResult:
    """In a cluster with several CPU architectures, a move or a drain can start a Pod only on a node for which its images are built.

    In any cluster, the other nodes have the images that were imported to a node that is drained, and `node-names` leaves no Pod of a
    Kubernetes operator without a node.
    """
    results = [*_imported_images(context, context.node.name)] if context.node is not None else [*_old_node_names(context)]
    on_talos = talos_nodes(context) if context.node is None else ()
    architectures = architectures_in(context.list("source", "Node"), on_talos)
    if len(architectures) <= 1:
        return worst_of(results, skip("all nodes have the same CPU architecture", cluster="both"))
    starts = [*(_of_app(context) if context.node is None else _of_drain(context, context.node.name))]
    builds = read_builds(context, read_assignment(context, context.app), [start.workload for start in starts], on_talos)
    results += [result for start in starts if (result := _wrong_machine(context, start, builds, architectures) or _doubt(context, start, builds))]
    results += _databases_of_32_bits(context) if context.node is None else ()
    return worst_of(results, ok("each image is built for the nodes that can run its Pod", cluster="both"))


def _of_app(context: Context) -> Iterator[_Start]:
    """If the plan creates Talos, a machine that it does not convert gets no Pod."""
    inventory = inventory_of(context)
    planned = context.plan.nodes if not context.can_ask_talos else ()

    def nodes_for(spec: Object) -> list[Object]:
        selected = (node for node in selected_nodes(context, spec) if not repelling_taints(spec, node))
        return [node for node in selected if not planned or ObjectMeta(node).name in planned]

    for member in starting_members(inventory) if not inventory.installed else ():
        on_k3s = pod_spec(member.kind, context.get(member.ref("source")).object)
        yield _Start(_key(member), on_k3s, nodes_for(spec_on_talos(context, member)), context.subject)
    for member, spec in _of_operators(context):
        yield _Start(_key(member), spec, nodes_for(spec), context.subject)


def _key(member: Member) -> ObjectKey:
    return ObjectKey(member.kind, member.namespace, member.name)


def _of_operators(context: Context) -> Iterator[tuple[Member, Object]]:
    """The Pod specs that operators have made of the app's custom resources, without the node that the scheduler has chosen."""
    inventory = inventory_of(context)
    for member in (member for member in inventory.members if member.kind not in BUILT_IN and not inventory.installed):
        for pods in read_assignment(context, context.app).pods_of(_key(member)):
            yield member, {**pods.spec, "nodeName": None}


def _old_node_names(context: Context) -> Iterator[CheckResult]:
    """`node-names` changes no custom resource. Without that key, or with GitOps, `plan-can-finish` finds the Pods that lack a node."""
    names = context.plan.node_names
    for member, spec in _of_operators(context) if names and not is_from_git(context) else ():
        written = {*texts_in(value_at(context.get(member.ref("source")).object, "spec"))}
        old = sorted(named_nodes(spec) & names.keys() & written)
        if old and not selected_nodes(context, spec):
            what = f"{member.kind} {member.name} selects the node {listed(old)}, and `node-names` does not change a custom resource"
            fix = [Fix(f"remove that selector, or also allow {listed([names[name] for name in old])}:"), *_edit(context, _key(member))]
            if _has_copy(context, _key(member)):
                fix.append(Fix("then remove the copy that Talos has", back_to_planned(context.subject)))
            yield block(what, fix, cluster="both")


def _has_copy(context: Context, workload: ObjectKey) -> bool:
    try:
        return context.can_ask_talos and context.exists(workload.ref("target"))
    except NotServed:  # Talos does not have its operator yet
        return False


def _edit(context: Context, workload: ObjectKey) -> list[Fix]:
    return [*kubectl_lines(context, "source", ["-n", workload.namespace, "edit", workload.kind.lower(), workload.name])]


def _of_drain(context: Context, machine: str) -> Iterator[_Start]:
    if context.machine is not None and context.machine.is_last_server:
        return
    assignment = read_assignment(context)
    others = [place.node for place in places_of(context, "source") if ObjectMeta(place.node).name != machine]
    for pod in (pod for pod in pods_on(context, machine) if ObjectKey.of(pod) in assignment.objects):
        workload = assignment.index.top(ObjectKey.of(pod))
        nodes = [node for node in others if is_selected(pod, node) and not repelling_taints(pod["spec"], node)]
        yield _Start(workload, pod["spec"], nodes, next((f"app/{app}" for app in assignment.places[workload].apps), context.subject))


def _imported_images(context: Context, machine: str) -> Iterator[CheckResult]:
    """An installation of K3s without internet imports those of its own Pods to each node."""
    if context.machine is not None and context.machine.is_last_server:
        return
    images: set[str] = set()
    others = [place.node for place in places_of(context, "source") if ObjectMeta(place.node).name != machine]
    for pod in (pod for pod in pods_on(context, machine) if pod["metadata"]["namespace"] != "kube-system"):
        nodes = [node for node in others if is_selected(pod, node) and not repelling_taints(pod["spec"], node)]
        images.update(image for image in images_from_the_disk(pod) if not all(_has_image(context, node, image) for node in nodes))
    if images:
        what = f"{machine} has not pulled {listed(sorted(images))} from a registry, and a node that can get the Pod does not list that image"
        fix = "first push each image to a registry outside K3s, and let its workload pull it from there. Talos needs that too"
        yield report(context, "imported-images", sorted(images), what, fix, cluster="source")


def _has_image(context: Context, node: Object, image: str) -> bool:
    """The status of a node has only its largest images, 50 by default. Its ready Pods show further ones."""
    names = [name for found in value_at(node, "status.images") or () for name in found.get("names") or ()]
    for pod in context.list("source", "Pod"):
        if pod["spec"].get("nodeName") == ObjectMeta(node).name and is_ready(pod):
            names += images_of(pod["spec"])
    return short_reference(image) in map(short_reference, names)


def _wrong_machine(context: Context, start: _Start, builds: Mapping[str, Builds], architectures: set[str]) -> CheckResult | None:
    wrong = [node for node in start.nodes if lacking_images(start.spec, node, builds)]
    if not wrong:
        return None
    image = lacking_images(start.spec, wrong[0], builds)[0]
    known = (builds[name].architectures for name in images_of(start.spec) if name in builds and not builds[name].doubt)
    fitting = sorted(architectures.intersection(*known))
    workload = f"{start.workload.kind} {start.workload.name}"
    what = f"{image} is not built for {architecture_of(wrong[0])}"
    if fitting and (context.node is not None or len(wrong) < len(start.nodes)):
        what += f", and {workload} could start on {listed([ObjectMeta(node).name for node in wrong])}"
        fix = _select(context, start.workload, fitting)
    else:
        what += f", so Talos has no node for {workload}"
        possible = " or ".join(name for name in fitting if name != ARM_32)
        machine = f"first give Talos a node with {possible}, or " if possible else ""
        fix = [Fix(f"{machine}give {workload} an image that is also built for {architecture_of(wrong[0])}")]
    if context.node is None and _has_copy(context, start.workload):
        fix.append(Fix("after a change to the workload, remove the copy that Talos has", back_to_planned(context.subject)))
    images = chain.from_iterable(lacking_images(start.spec, node, builds) for node in wrong)
    return report(context, LOSS, images, what, fix, subject=start.subject, cluster="both")


def _select(context: Context, workload: ObjectKey, architectures: Sequence[str]) -> list[Fix]:
    if len(architectures) == 1:
        lines = patch_lines({"nodeSelector": {ARCHITECTURE: architectures[0]}})
    else:
        terms = [{"matchExpressions": [{"key": ARCHITECTURE, "operator": "In", "values": architectures}]}]
        lines = patch_lines({"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}}})
    advice = f"add this to the Pod spec of {workload.kind} {workload.name}, which restarts them:"
    if workload.kind not in (*BUILT_IN, "Job", "Pod", "ReplicaSet"):
        advice = f"give the Pods of {workload.kind} {workload.name} this setting, in the field that its operator has for that:"
    if read_assignment(context, context.app).deployers.source_of(workload):
        return [FileEdit(f"in Git, {advice}"), *lines]
    return [Fix(advice), *lines, Fix("in its manifest, or with:"), *_edit(context, workload)]


def _doubt(context: Context, start: _Start, builds: Mapping[str, Builds]) -> CheckResult | None:
    """`migrate` has no login for a private registry. The architectures on which the image runs now are certain."""
    for image in (image for image in images_of(start.spec) if image in builds):
        if untried := sorted({*map(architecture_of, start.nodes)} - {"", *builds[image].architectures}):
            what = f"it is not known whether {image} is built for {' and '.join(untried)}"
            fitting = sorted({*map(architecture_of, start.nodes)} & builds[image].architectures)
            fix = [Fix("if the registry is down or limits its requests, run the command again later")]
            fix += _select(context, start.workload, fitting) if fitting else []
            return report(context, LOSS, [image], f"{what}: {builds[image].doubt}", fix, subject=start.subject, cluster="both")
    return None


def _databases_of_32_bits(context: Context) -> Iterator[CheckResult]:
    inventory = inventory_of(context)
    narrow = {ObjectMeta(node).name for node in context.list("source", "Node") if architecture_of(node) == ARM_32}
    servers = {database.member for database in inventory.databases if database.engine == "postgres"}
    for member in inventory.members:
        if member.label in servers and narrow.intersection(nodes_of(context.pods(member.ref("source")))):
            what = f"PostgreSQL in {member.kind} {member.name} runs on 32-bit ARM, and its 64-bit build on Talos refuses these files"
            fix = "restore a dump into a PostgreSQL on a 64-bit machine first, or move the app by hand (`migrate adopt`)"
            yield report(context, LOSS, [f"{member.kind}/{member.label}"], what, fix, cluster="both")
