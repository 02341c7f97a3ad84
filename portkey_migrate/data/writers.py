"""Checks that no client, or exactly one, writes to the app's data.

A client has stopped writing only if four conditions are true (facts/ceph#frozen-writers): its Pods have ended, the volume is detached, Ceph lists
no watcher, and the node has responded since. Ceph stops listing a frozen client after 30 s, but the client can continue to write later.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from portkey_migrate.apps.fence import close_fence
from portkey_migrate.apps.volsync import mover_of
from portkey_migrate.apps.workloads.running_app import pods_of
from portkey_migrate.apps.workloads.slow_ends import with_known_end
from portkey_migrate.core.checks import WITH_DATA, check
from portkey_migrate.core.cluster.context import Context, is_finished, is_ready
from portkey_migrate.core.cluster.names import is_copy_pod
from portkey_migrate.core.cluster.workloads import BUILT_IN, is_on, owner_of, pod_spec, stopped_fields
from portkey_migrate.core.hints import Fix, Fixes
from portkey_migrate.core.model import CLUSTERS, AppInventory, Member, Ref, Side, Volume, matches, value_at
from portkey_migrate.core.model.results import CheckResult, Marks, block, not_yet, ok, skip, warn
from portkey_migrate.core.model.shown_details import UsedNodes
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import count, listed
from portkey_migrate.data.volumes.folder_users import pods_in_folders
from portkey_migrate.inspection.nodes.node_liveness import (
    allow_silent_node,
    app_pods,
    claims_of,
    copy_pods,
    nodes_of,
    nodes_responded,
    record_nodes,
)
from portkey_migrate.inspection.nodes.waiting import before_the_drain
from portkey_migrate.inspection.storage.nfs import overlap, share_of, shares_of_pod
from portkey_migrate.systems.ceph import ceph_of

_RENEWAL = 45.0  # seconds; a node renews its Lease every 10 s, and a Pod has 30 s to end


def _attached(context: Context, side: str) -> list[str]:
    """The nodes to which a volume of the app is attached, unless a copy needs it there."""
    claims = {volume.volume: volume.claim for volume in inventory_of(context).volumes}
    of_copies = {(claim, node) for pod in copy_pods(context, side) for claim in claims_of(pod) for node in nodes_of([pod])}
    specs = (attachment["spec"] for attachment in context.list(side, "VolumeAttachment"))
    places = ((claims.get(value_at(spec, "source.persistentVolumeName")), str(spec.get("nodeName"))) for spec in specs)
    return sorted(node for claim, node in places if claim is not None and (claim, node) not in of_copies)


def _namespace(pods: Sequence[Mapping[str, Any]]) -> str:
    """The namespace of these Pods, for a watch; "" if there are several."""
    namespaces = {str(pod["metadata"].get("namespace", "")) for pod in pods}
    return namespaces.pop() if len(namespaces) == 1 else ""


def _is_held_by_fence(context: Context, side: Side, member: Member) -> bool:
    """Whether the replicas that a scaler has given a workload again have no Pod, and can get none."""
    fences = (fence for fence in close_fence(side, inventory_of(context)) if fence.namespace == member.namespace)
    has_pod = any("deletionTimestamp" not in pod["metadata"] for pod in context.pods(member.ref(side)))
    closed = (fence.read_state(context).is_closed and not fence.admits_the_app(context) for fence in fences)  # a released one needs its label
    return member.kind in ("Deployment", "StatefulSet") and not has_pod and any(closed)


def _quiet(context: Context, side: Side) -> CheckResult:
    """Whether the app is stopped and has no Pods on one cluster, and its volume is detached there."""
    inventory, pods = inventory_of(context), app_pods(context, side)
    attached = _attached(context, side)
    record_nodes(context, side, pods, attached)
    values: Marks = {"value": len(pods), "threshold": 0, "cluster": side}
    for member in inventory.members:
        workload = next((one for one in context.list(side, member.kind, member.namespace) if one["metadata"]["name"] == member.name), None)
        if workload is not None and not matches(workload, stopped_fields(member)) and not _is_held_by_fence(context, side, member):
            return block(f"{member.kind} {member.name} was started again", **values)
    if pods:
        names = ", ".join(str(pod["metadata"]["name"]) for pod in pods)
        return not_yet(f"{names} has not ended yet", watch=Ref(side, "Pod", _namespace(pods), ""), waits_for="Pods to terminate", **values)
    if attached:
        watch = Ref(side, "VolumeAttachment", "", "")
        return not_yet(f"the volume is still attached to {', '.join(attached)}", watch=watch, waits_for="the volume to be detached", **values)
    return ok("no Pod is left and the volume is detached" if inventory.volumes else "no Pod is left", **values)


@check(
    confirms="pods-ended:source",
    scenario="node-frozen-400",
    when="moving",
    reads=("source",),
    timeout=400.0,
    sources="facts/kubernetes#terminating-pods, facts/kubernetes#detaching-volumes",
)
def source_is_quiet(context: Context) -> CheckResult:
    """The app has no Pod on K3s, not even a Terminating one, its volume is detached, and no other Pod mounts its directories."""
    if others := list(pods_in_folders(context, inventory_of(context))):
        return block("; ".join(others), "stop them, because Talos would lack what they write", value=len(others), threshold=0, cluster="source")
    return allow_silent_node(context, _quiet(context, "source"))


@check(
    confirms="stopped:source",
    scenario="lease-stands-still",
    when="moving",
    reads=("source",),
    timeout=60.0,
    sources="facts/kubernetes#silent-nodes, facts/kubernetes#volumes-in-use",
)
def node_is_responsive(context: Context) -> CheckResult:
    """The K3s node reported its Lease or its volumes after the app's last Pod ended, so no frozen process can continue to write."""
    return allow_silent_node(context, nodes_responded(context, "source"))


@check(
    confirms="pods-ended:target",
    scenario="target-pod-lingers",
    when="moving",
    reads=("target",),
    timeout=120.0,
    sources="facts/kubernetes#terminating-pods, facts/kubernetes#detaching-volumes",
)
def target_is_quiet(context: Context) -> CheckResult:
    """The app has no Pod on Talos, not even a Terminating one, and its volume is detached."""
    return _quiet(context, "target")


@check(
    confirms="stopped:target",
    scenario="target-lease-stands-still",
    when="moving",
    reads=("target",),
    timeout=60.0,
    sources="facts/kubernetes#silent-nodes, facts/kubernetes#volumes-in-use",
)
def target_node_is_responsive(context: Context) -> CheckResult:
    """The Talos node reported its Lease or its volumes after the app's last Pod ended."""
    return nodes_responded(context, "target")


@check(
    confirms="pods-ended:source",
    scenario="node-frozen-back",
    when="moving",
    reads=("source",),
    timeout=_RENEWAL,
    sources="facts/kubernetes#terminating-pods, facts/kubernetes#silent-nodes",
)
def source_pods_have_ended(context: Context) -> CheckResult:
    """No Pod on K3s is Terminating, and the nodes of ended Pods respond, so a scale-up cannot start a second writer."""
    pods = app_pods(context, "source")
    ending = [str(pod["metadata"]["name"]) for pod in pods if "deletionTimestamp" in pod["metadata"]]
    record_nodes(context, "source", pods)
    if ending:
        watch = Ref("source", "Pod", _namespace(pods), "")
        result = not_yet(f"{', '.join(ending)} has not ended yet", watch, "Pods to terminate", value=len(ending), threshold=0, cluster="source")
        return with_known_end(result, pods, context, waits=True)
    if pods:
        return ok(f"{count(len(pods), 'Pod runs', 'Pods run')} on K3s, none is Terminating", value=0, threshold=0, cluster="source")
    if not any(name.startswith(("scale-to-0:source/", "suspend:source/")) for name in context.changes):
        return ok("this move did not stop the app on K3s", value=0, threshold=0, cluster="source")
    return nodes_responded(context, "source")


def _watchers(context: Context) -> dict[str, list[str]]:
    return {volume.image: list(ceph_of(context).watchers(volume.pool, volume.image)) for volume in inventory_of(context).images}


@check(scenario="stray-watcher", when="moving", reads=("ceph",), timeout=60.0, sources="facts/ceph#watchers")
def volume_has_no_writer(context: Context) -> CheckResult:
    """No client has the app's image open for writing, except for Pods that this move has already started on Talos."""
    volumes, watchers = inventory_of(context).images, _watchers(context)
    open_images = {volume.image: others for volume in volumes if (others := _other_clients(context, volume, watchers[volume.image]))}
    values: Marks = {"value": sum(map(len, open_images.values())), "threshold": 0, "cluster": "ceph"}
    if not open_images:
        return ok(f"{', '.join(watchers)}: no watcher", **values)
    details = ", ".join(f"{image} is open on {', '.join(clients)}" for image, clients in open_images.items())
    return not_yet(details, waits_for="the image to be unmapped", **values)


def _other_clients(context: Context, volume: Volume, clients: Sequence[str]) -> list[str]:
    """Those that are not on a node on which this move has started a Pod of the target with the volume."""
    has_started = not context.rolling_back and any(name.startswith(("scale-up:target/", "unsuspend:target/")) for name in context.changes)
    pods = app_pods(context, "target") if clients and has_started else []
    users = [pod for pod in pods if volume.claim in claims_of(pod) and pod["metadata"]["namespace"] == volume.namespace]
    return [client for client in clients if client.partition(":")[0] not in _addresses(context, "target", users)]


@check(
    confirms="one-writer:source",
    scenario="second-watcher",
    when="moving",
    reads=("source", "ceph"),
    timeout=10.0,
    sources="facts/ceph#frozen-writers",
)
def writer_is_known(context: Context) -> CheckResult:
    """Exactly one client on the K3s node has the image open. Its IP address is recorded while the app runs."""
    return _one_writer(context, "source")


@check(
    confirms="one-writer:target",
    scenario="stray-watcher-at-target",
    when="moving",
    reads=("target", "ceph"),
    timeout=60.0,
    sources="facts/ceph#watchers",
)
def single_writer(context: Context) -> CheckResult:
    """Exactly one client has the image open, on the node of the Pod on Talos."""
    return _one_writer(context, "target")


@check(
    confirms="one-writer:source",
    scenario="stray-watcher-at-source",
    when="moving",
    reads=("source", "ceph"),
    timeout=60.0,
    sources="facts/ceph#watchers",
)
def source_has_single_writer(context: Context) -> CheckResult:
    """Exactly one client has the image open, on the node of the Pod on K3s."""
    return _one_writer(context, "source")


def _one_writer(context: Context, side: str) -> CheckResult:
    pods = [pod for pod in app_pods(context, side) if is_ready(pod)]
    all_run = len(pods) >= sum(member.replicas for member in inventory_of(context).members) or (side == "source" and before_the_drain(context))
    nodes, unused = nodes_of(pods), _unused_images(context, side) if all_run else set()
    addresses: dict[str, str] = {}
    for image, clients in _watchers(context).items():
        values: Marks = {"value": len(clients), "threshold": 1, "cluster": side}
        if image in unused:
            if clients:
                return not_yet(f"no Pod mounts {image}, but it is open on {', '.join(clients)}", waits_for="the image to be unmapped", **values)
            addresses[image] = ""
            continue
        if len(clients) != 1:
            return not_yet(f"{image} has {len(clients)} watchers, expected 1", waits_for="the image to be opened once", **values)
        if not nodes:
            return not_yet(f"no ready Pod on {CLUSTERS[side]}", watch=Ref(side, "Pod", _namespace(pods), ""), waits_for="Pods to be ready", **values)
        if clients[0].partition(":")[0] not in _addresses(context, side, pods):
            where = ", ".join(nodes)
            return not_yet(
                f"{image} is open on {clients[0]}, which is not an IP of {where}", waits_for="the image to be opened by its own node", **values
            )
        addresses[image] = clients[0]
    message = f"only {', '.join(nodes)} has the RBD image open" if nodes else "no Pod runs, and no client has the RBD image open"
    return ok(message, value=1, threshold=1, cluster=side, details=UsedNodes(nodes, addresses))


def _unused_images(context: Context, side: str) -> set[str]:
    """The images that no Pod of the app mounts, such as those of a workload that is switched off."""
    mounted = {(pod["metadata"]["namespace"], claim) for pod in app_pods(context, side) if nodes_of([pod]) for claim in claims_of(pod)}
    return {volume.image for volume in inventory_of(context).images if (volume.namespace, volume.claim) not in mounted}


def _addresses(context: Context, side: str, pods: Sequence[Mapping[str, Any]]) -> set[str]:
    """Those of the nodes on which these Pods run."""
    nodes = (node for name in nodes_of(pods) for node in context.list(side, "Node") if node["metadata"]["name"] == name)
    entries = (entry for node in nodes for entry in value_at(node, "status.addresses") or ())
    return {str(entry["address"]) for entry in entries if entry["type"] in ("InternalIP", "ExternalIP")}


# ---- shares ----
# A file server does not refuse a second writer, so the plan has to allow each one.

#: These kinds are listed in all namespaces of both clusters.
READ = (*BUILT_IN, "Pod")


@check(needs_target=False, data=WITH_DATA, scenario="nfs-folder-used-on-target", sources="facts/kubernetes#nfs-volumes")
def folders_have_no_other_writers(context: Context) -> CheckResult:
    """No other workload of either cluster can write to the app's shares, unless the plan allows it. Others may read them."""
    inventory = inventory_of(context)
    if not inventory.shares:
        return skip("the app does not write to any NFS directory", cluster="both")
    users = list(_other_users(context))
    contested = sorted({share for _, share, writes in users if writes and not _may_have_other_writers(share, inventory)})
    writers = sorted({name for name, share, writes in users if writes and share in contested})
    permitted, readers = (sorted({name for name, _, writes in users if writes is wanted}) for wanted in (True, False))
    values: Marks = {"value": len(writers), "threshold": 0, "cluster": "both"}
    if writers:
        fix: Fixes = [
            "add them to the members of the app, wait until their Pods have ended, or mount the directory there with readOnly: true",
            Fix("if they may write side by side", f"phases/apps.yaml: concurrent-shares: [{', '.join(contested)}]"),
        ]
        return block(f"{', '.join(writers)} can also write to {', '.join(contested)}", fix, **values)
    who = f"the plan lets the app and {listed(permitted)} write" if permitted else "only the app writes"
    result = f"{who} to {', '.join(inventory.shares)}{f'; read by {listed(readers)}' if readers else ''}"
    if context.app is not None and not context.app.snapshot.run:
        why = "no snapshot is taken of the app's shares, so only your own backups have earlier versions of the files"
        return warn(why, "set `snapshot` for the app in phases/apps.yaml", **values).having(value=result)
    return ok(result, **values)


def _may_have_other_writers(share: str, inventory: AppInventory) -> bool:
    """If everything moves at once, the writers stay on one cluster. But an exported share would lack what they write after its export."""
    is_exported = any(volume.share and overlap(share, volume.share) for volume in inventory.copied)
    return share in inventory.concurrent_shares or not (inventory.moves_alone or is_exported)


def _other_users(context: Context) -> Iterator[tuple[str, str, bool]]:
    """The other workloads and single Pods that use one of the folders, that folder, and whether they can write to it."""
    inventory = inventory_of(context)
    for side in context.sides:
        claims = _claimed_shares(context, side)
        for kind, namespace, name, pods in _running(context, side):
            for share, writes in shares_of_pod(pods, {claim: one for (place, claim), one in claims.items() if place == namespace}):
                yield from ((f"{kind} {namespace}/{name} on {CLUSTERS[side]}", mine, writes) for mine in inventory.shares if overlap(share, mine))


def _running(context: Context, side: str) -> Iterator[tuple[str, str, str, Mapping[str, Any]]]:
    """Kind, namespace, name and Pod specification of everything that runs Pods, without the app."""
    inventory = inventory_of(context)
    known = {(member.kind, member.namespace, member.name) for member in inventory.members}
    known |= {(name.partition("/")[0], member.namespace, name.partition("/")[2]) for member in inventory.members for name in member.created}
    known |= {("Job", *mover_of(backup)) for backup in inventory.backups}
    for kind in BUILT_IN:
        for workload in context.list(side, kind):
            found = kind, workload["metadata"]["namespace"], workload["metadata"]["name"]
            if found not in known and is_on(workload):
                known.add(found)
                yield *found, pod_spec(kind, workload)
    own = [(pod["metadata"]["namespace"], pod["metadata"]["name"]) for pod in (pods_of(context, side) if side == "source" else ())]
    for pod in context.list(side, "Pod"):
        place = pod["metadata"]["namespace"], pod["metadata"]["name"]
        # The others were started by a person, a script or an operator, or by a workload that was switched off since.
        owner_kind, owner = owner_of(pod)
        if not is_finished(pod) and not is_copy_pod(pod) and place not in own and (owner_kind, place[0], owner) not in known:
            yield "Pod", *place, pod["spec"]


def _claimed_shares(context: Context, side: str) -> dict[tuple[str, str], str]:
    """Namespace and name of each claim → its NFS folder."""
    bound = ((value_at(volume, "spec.claimRef"), share_of(volume)) for volume in context.list(side, "PersistentVolume"))
    return {(str(claim.get("namespace")), str(claim.get("name"))): share for claim, share in bound if claim and share}
