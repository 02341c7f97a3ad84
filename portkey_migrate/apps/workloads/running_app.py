"""Checks of the running app: whether it matches the plan and its method, whether it serves, and whether K3s deploys it."""

from collections.abc import Mapping
from typing import Any

from portkey_migrate.apps.workloads.scaling import replicas_now
from portkey_migrate.core.checks import NO_DATA, check
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.programs import programs_of
from portkey_migrate.core.cluster.workloads import is_off, is_on, pod_spec, stopped_fields, wanted_pods
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit, Fix, arguments, file_lines
from portkey_migrate.core.model import CLUSTERS, AppInventory, Ref, matches, products, value_at
from portkey_migrate.core.model.inventory import BY_POLICY
from portkey_migrate.core.model.results import CheckResult, Marks, block, not_yet, ok, unknown, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import shell_line
from portkey_migrate.inspection.nodes.node_liveness import on_lost_nodes
from portkey_migrate.inspection.nodes.waiting import WAITS, before_the_drain
from portkey_migrate.inspection.storage.nfs import share_of, shares_of_pod
from portkey_migrate.inspection.workloads.single_programs import why_single
from portkey_migrate.systems.kube.clients import KUBECTL

#: Reading the inventory refuses `hostPath`. The claim of an `ephemeral` volume is deleted with its Pod.
_KEEPS = ("persistentVolumeClaim", "nfs", "csi", "rbd", "cephfs", "iscsi")
_ADDON_CASE = "../apps/workloads/test_addons.py::test_workload_from_the_folder_of_k3s_is_a_warning"


def runs_only_on_k3s(context: Context) -> bool:
    """Whether both clusters answer, and only K3s runs the app. A rollback by hand leaves it so."""
    if context.inventory is None or not {"source", "target"}.issubset(context.identity):
        return False
    has_pod = any("deletionTimestamp" not in pod["metadata"] for pod in pods_of(context, "source"))
    is_only_scheduled_on_k3s = _is_scheduled(context, "source") and not _is_scheduled(context, "target")
    return (has_pod or is_only_scheduled_on_k3s) and not pods_of(context, "target")


def _is_scheduled(context: Context, side: str) -> bool:
    """Whether an app of CronJobs is on. It has no Pod between their runs."""
    members = [member for member in inventory_of(context).members if not is_off(member)]
    if any(member.kind != "CronJob" for member in members):
        return False
    cron_jobs = (context.get(member.ref(side)).object for member in members)
    return any(cron_job is not None and is_on(cron_job) for cron_job in cron_jobs)


def pods_of(context: Context, side: str) -> list[Mapping[str, Any]]:
    """The Pods of all members, including Terminating ones."""
    return [pod for member in inventory_of(context).members for pod in context.pods(member.ref(side))]


@check(
    real_case="test_whole_plan.py::test_no_machine_is_converted_for_a_plan_that_cannot_finish",
    reads=("source",),
    sources="facts/kubernetes#discovery",
)
def app_is_as_planned(context: Context) -> CheckResult:
    """K3s has the app as planned: each member once, and nothing that its method cannot move."""
    if context.app is None:
        return unknown("the plan does not name this app")
    try:
        inventory = context.migration.discover()
    except Blocked as error:
        return block(error.what, error.advice, cluster="source")
    if not isinstance(inventory, AppInventory):
        return unknown("the app cannot be read from K3s")
    members = ", ".join(f"{m.kind} {m.name}" for m in inventory.members)
    hosts = ", ".join(dict.fromkeys(f"{host.name} by {host.kind.partition('.')[0]} {host.ingress}" for host in inventory.hosts)) or "no route"
    values: Marks = {"value": members, "threshold": ", ".join(context.app.members) or context.app.name, "cluster": "source"}
    workloads = f"{members} in {', '.join(inventory.namespaces)}" if members else "no workload"
    return ok(f"{workloads}; {hosts}; {products(inventory.platforms)}", **values)


@check(data=NO_DATA, scenario="stateless-with-volume", reads=("source",), sources="facts/kubernetes#reclaim-policy")
def app_keeps_no_data(context: Context) -> CheckResult:
    """No member has a volume that outlives its Pod, apart from shares and inline CSI volumes that it only reads: this method does not move data."""
    volumes_found = []
    single = []
    for member in inventory_of(context).members:
        workload = context.get(member.ref("source")).object or {}
        spec = pod_spec(member.kind, workload)
        if member.replicas:
            single += [f"container {program.name} of {member.name} ({why})" for program in programs_of(spec) if (why := why_single(program))]
        only_read = {share for share, _ in shares_of_pod(spec, {})} - {share for share, writes in shares_of_pod(spec, {}) if writes}
        volumes = [volume for volume in spec.get("volumes") or [] if share_of(volume) not in only_read and not value_at(volume, "csi.readOnly")]
        volumes_found += [f"{member.name}: {volume['name']} ({kind})" for volume in volumes for kind in _KEEPS if volume.get(kind)]
        volumes_found += [
            f"{member.name}: {value_at(claim, 'metadata.name')} (volumeClaimTemplate)"
            for claim in value_at(workload, "spec.volumeClaimTemplates") or []
        ]
    values: Marks = {"value": len(volumes_found), "threshold": 0, "cluster": "source"}
    if volumes_found:
        return block(
            f"the app has volumes: {'; '.join(volumes_found)}", "use a method that moves the app's data (phases/apps.yaml: method)", **values
        )
    if single and context.app is not None and context.app.method == "stateless" and not context.plan.moves_at_once:
        singleton = FileEdit(to_copy="phases/apps.yaml: method: singleton")
        return report(context, "runs-twice", [], f"both clusters would run {'; '.join(single)}", singleton, **values)
    return ok("the app has no volume", **values)


@check(scenario="source-not-serving", reads=("source",), sources="facts/kubernetes#scaling-to-zero", settled_by=("time",))
def source_is_serving(context: Context) -> CheckResult:
    """All Pods of each member are ready on K3s. A member that was switched off when the app was prepared is still off."""
    inventory, not_ready, switched, ready_pods, all_pods = inventory_of(context), [], [], 0, 0
    for member in inventory.members:
        workload = context.get(member.ref("source")).object
        if workload is None or matches(workload, stopped_fields(member)) != is_off(member):
            change = "deleted" if workload is None else "switched on" if is_off(member) else "switched off"
            switched.append(f"{member.kind} {member.name} was {change} after the app was prepared")
        elif member.replicas:
            wanted = member.replicas if member.stopped else wanted_pods(workload)
            ready = sum(is_ready(pod) for pod in context.pods(member.ref("source")))
            ready_pods, all_pods = ready_pods + ready, all_pods + wanted
            not_ready += [f"{member.name} has {ready} of {wanted} Pods ready"] if ready < wanted else []
    values: Marks = {"value": ready_pods, "threshold": all_pods, "cluster": "source"}
    if switched and len(switched) >= sum(not is_off(member) for member in inventory.members) and (by_hand := _moved_or_gone(context)) is not None:
        return by_hand
    if switched:
        return block(
            "; ".join(switched), Fix("change that back, or prepare it again", f"migrate rollback {arguments(context.subject)} --to planned"), **values
        )
    if not_ready and before_the_drain(context):
        return warn(f"{WAITS}. After the switchover, it can return only with that node", **values)
    if not_ready:
        fixes = [Fix(to_copy=KUBECTL.line(context, "source", namespace, "get", "pods")) for namespace in inventory.namespaces]
        return block("; ".join(not_ready), fixes, **values)
    if off := [f"{member.kind} {member.name}" for member in inventory.members if is_off(member)]:
        return warn(f"switched off on K3s, and not started on Talos: {', '.join(off)}", **values).caused_by("switched-off")
    return ok(f"{ready_pods} of {all_pods} Pods ready", **values)


@check(data=NO_DATA, blocks=False, reads=("source",), real_case=_ADDON_CASE, sources="facts/k3s#what-k3s-brings-along")
def k3s_does_not_deploy_the_app(context: Context) -> CheckResult:
    """K3s cannot start the app again from its `manifests` directory, which it applies at each start."""
    inventory = inventory_of(context)
    if context.rollback_seconds and inventory.fences["source"] == BY_POLICY:  # a method without downtime has no fence on K3s
        return ok("the move has a fence against the app's Pods on K3s", cluster="source")
    for member in inventory.members:
        annotations = value_at(context.get(member.ref("source")).object, "metadata.annotations") or {}
        if annotations.get("objectset.rio.cattle.io/owner-gvk", "").endswith("Kind=Addon"):
            addon = annotations.get("objectset.rio.cattle.io/owner-name", "")  # the name of its file, up to the first dot
            fix = file_lines(
                "# on each server:",
                "sudo find /var/lib/rancher/k3s/server/manifests \\",
                f"  -name {shell_line([f'{addon}.*'])} ! -name '*.skip' -exec touch {{}}.skip ';'",
            )
            return warn(f"K3s applies its manifest {addon} at each start, which can start {member.kind} {member.name} again", fix, cluster="source")
    return ok("no workload comes from the K3s manifests directory", cluster="source")


def _moved_or_gone(context: Context) -> CheckResult | None:
    """What the operator has done with an app that K3s has stopped serving since it was prepared."""
    inventory, name = inventory_of(context), context.subject.partition("/")[2]
    if context.has_target and "target" in context.identity and pods_of(context, "target"):
        return block("it runs on Talos already, and not on K3s", Fix(to_copy=f"migrate adopt app {name}"), cluster="target")
    if not any(context.exists(member.ref("source")) for member in inventory.members):
        return block("it no longer exists on K3s", Fix("if it was deleted on purpose", f"migrate forget app {name}"), cluster="source")
    return None


@check(confirms="serves:target", scenario="target-never-ready", when="moving", reads=("target",), sources="facts/kubernetes#endpoints")
def app_runs_on_target(context: Context) -> CheckResult:
    """All Pods of an app without an Ingress are ready on Talos."""
    return pods_are_ready(context, "target")


@check(confirms="serves:source", scenario="source-pod-broken", when="moving", reads=("source",), sources="facts/kubernetes#endpoints")
def app_runs_on_source(context: Context) -> CheckResult:
    """All Pods of an app without an Ingress are ready on K3s."""
    return warn(WAITS) if before_the_drain(context) else pods_are_ready(context, "source")


def pods_are_ready(context: Context, side: str) -> CheckResult:
    ready, without_node = 0, []
    for member in inventory_of(context).members:
        pods = context.pods(member.ref(side))
        ready_here = sum(is_ready(pod) for pod in pods)
        if ready_here < member.replicas and not 0 < replicas_now(context, member.ref(side)) <= ready_here:  # a scaler can want fewer by now
            if context.rolling_back and member.kind == "DaemonSet" and len(on_lost_nodes(context, side, pods)) == len(pods):
                without_node.append(member.name)
                continue
            watch = Ref(side, "Pod", member.namespace, "")
            return not_yet(f"{member.name} has {ready_here} of {member.replicas} Pods ready", watch, "Pods to be ready", cluster=side)
        ready += ready_here
    if without_node:
        fix = "let it select a node that is ready, or roll back the node that it ran on"
        return warn(f"no ready {CLUSTERS[side]} node runs DaemonSet {', '.join(without_node)}", fix, value=ready, cluster=side)
    return ok(f"{ready} Pods are ready on {CLUSTERS[side]}", value=ready, cluster=side)
