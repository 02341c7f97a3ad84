"""Finds, while an app still serves on Talos, what would stop its rollback in the downtime or give its data a second writer."""

from collections.abc import Iterator
from dataclasses import replace
from itertools import product

from portkey_migrate.apps.workloads.admission import running_spec, starting_members, try_pod
from portkey_migrate.apps.workloads.next_pods import lack_of_nodes
from portkey_migrate.core.cluster.conditions import condition_holds
from portkey_migrate.core.cluster.context import Context, is_finished
from portkey_migrate.core.cluster.workloads import TEMPLATES, claims_of_pods, is_on, pod_spec
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import CLUSTERS, Member, Ref, value_at
from portkey_migrate.core.model.results import CheckResult, block, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.data.disks.steps import require_access_to_disks
from portkey_migrate.data.volumes.checks import saves_files
from portkey_migrate.data.volumes.claims import statefulsets_keep_their_claims
from portkey_migrate.data.volumes.folder_users import cron_jobs_in_folders, pods_in_folders
from portkey_migrate.inspection.assignment.references import settings_of
from portkey_migrate.inspection.nodes.node_liveness import claims_of
from portkey_migrate.inspection.nodes.waiting import records_of_drains
from portkey_migrate.moves.rollback.renamed_claims import renamed_claims
from portkey_migrate.systems.kube.clients import KUBECTL

_SCALE = ("scale", "--replicas=0")
_STOPS = {"Deployment": _SCALE, "StatefulSet": _SCALE, "CronJob": ("patch", "-p", '{"spec":{"suspend":true}}')}


def obstacles(context: Context, *, may_wait: bool) -> Iterator[CheckResult]:
    """`may_wait`: an app that had no node on K3s before its move returns to that state, because its node can only be rolled back after it."""
    require_access_to_disks(context)
    yield statefulsets_keep_their_claims(replace(context, rolling_back=True))
    # A rollback waits for no Pod of a CronJob.
    stopped = [member for member in starting_members(inventory_of(context)) if member.kind != "CronJob" and not context.pods(member.ref("source"))]
    yield from _other_users(context)
    yield from renamed_claims(context)
    for member in stopped:
        yield from _start_on_k3s(context, member, may_wait=may_wait)


def _other_users(context: Context) -> Iterator[CheckResult]:
    """Also workloads without a Pod: a CronJob between its runs, and whatever waits on K3s for the fence to open."""
    inventory = inventory_of(context)
    for side, namespace, kind in product(context.sides, inventory.namespaces, (*TEMPLATES, "Job", "Pod")) if inventory.own_claims else ():
        members = [member for member in inventory.members if member.namespace == namespace]
        own = {(member.kind, member.name) for member in members}
        own |= {("Pod", pod["metadata"]["name"]) for member in members for pod in context.pods(member.ref(side))}
        for found in context.list(side, kind, namespace):
            metadata, pod = found["metadata"], found if kind == "Pod" else value_at(found, TEMPLATES.get(kind, "spec.template"))
            claims = ", ".join(sorted(claim for claim in claims_of(pod) if f"{namespace}/{claim}" in inventory.own_claims))
            ends = "deletionTimestamp" in metadata or is_finished(found) or any(condition_holds(found, end) for end in ("Complete", "Failed"))
            is_created = kind != "Pod" and metadata.get("ownerReferences")  # by an operator or a CronJob: its Pods show whose it is
            if claims and is_on(found) and not (ends or is_created or (kind, metadata["name"]) in own or saves_files(found, inventory)):
                verb, *options = _STOPS.get(kind, ("delete", "--ignore-not-found"))
                stop = Fix(to_copy=KUBECTL.line(context, side, namespace, verb, f"{kind.lower()}/{metadata['name']}", *options))
                reminder = Fix(f"`migrate` will not start {kind} {metadata['name']} again. Do that when the app has returned to {CLUSTERS[side]}")
                fixes = [stop, reminder] if kind in _STOPS else [stop]
                yield block(f"{kind} {metadata['name']} on {CLUSTERS[side]} also mounts PVC {claims}", fixes)
    yield from (block(user, "end it on K3s") for user in (*pods_in_folders(context, inventory), *cron_jobs_in_folders(context, inventory)))


def _start_on_k3s(context: Context, member: Member, *, may_wait: bool) -> Iterator[CheckResult]:
    name, workload = f"{member.kind} {member.name}", context.get(member.ref("source")).object or {}
    admitted, result = try_pod(context, member, "source", workload)
    yield result if result.passes else result.changed(verdict="block")
    for what in lack_of_nodes(context, member, workload, admitted or running_spec(member, workload), context.list("source", "Pod")):
        yield _without_a_node(context, what, may_wait=may_wait)
    template = pod_spec(member.kind, workload)
    needed = [(kind, setting) for kind in ("Secret", "ConfigMap") for setting, optional in settings_of(template, kind) if not optional]
    for kind, missing in (*(("PersistentVolumeClaim", claim) for claim in claims_of_pods(member.kind, workload, 0)[0]), *needed):
        if not context.exists(Ref("source", kind, member.namespace, missing)):
            yield block(f"{name} needs {kind} {missing}, which K3s lacks", f"create {kind} {member.namespace}/{missing} on K3s")


def _without_a_node(context: Context, what: str, *, may_wait: bool) -> CheckResult:
    advice = "uncordon a K3s node, remove its taint, free capacity on it, or roll back a node"
    if records_of_drains(context):
        if may_wait:
            return warn(f"{what}. It is down until its node is rolled back too")
        return block(what, [advice, Fix("or roll everything back. The app is then down until its node runs K3s again", "migrate rollback all")])
    waits_for_device = context.app is not None and bool(context.app.usb or context.app.while_stopped)
    return (warn if waits_for_device else block)(what, advice)
