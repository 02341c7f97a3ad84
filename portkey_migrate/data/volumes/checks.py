"""Checks of the app's volumes: both clusters use the same image, deleting a claim does not delete it, and no other workload uses it."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import product
from typing import Any

from portkey_migrate.apps.fence_policy import neighbours
from portkey_migrate.apps.platform.carried import carried_settings
from portkey_migrate.apps.volsync import mover_of
from portkey_migrate.core.checks import SAME_VOLUME, WITH_DATA, check
from portkey_migrate.core.cluster.context import Context, is_finished
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, ROOK_CSI_SECRETS, ROOK_MONITORS
from portkey_migrate.core.cluster.workloads import owner_of
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import CLUSTERS, AppInventory, Ref, Volume, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok, skip, worst_of
from portkey_migrate.core.model.ways import REBIND
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import PLAIN_NAME_RULE, is_plain
from portkey_migrate.data.volumes.claims import POLICY
from portkey_migrate.data.volumes.folder_users import cron_jobs_in_folders, pods_in_folders
from portkey_migrate.data.volumes.separate_copies import other_accesses
from portkey_migrate.inspection.nodes.node_liveness import claims_of
from portkey_migrate.inspection.platform.provided import pending, task_for_class, task_for_method, task_for_product
from portkey_migrate.systems.ceph import ceph_of
from portkey_migrate.systems.kube.clients import KUBECTL

_RETAIN = '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'


def _with_claims(context: Context) -> list[Volume]:
    """The volumes that had a claim on K3s before the move."""
    return [volume for volume in inventory_of(context).volumes if not volume.folder]


def _on_ceph(context: Context) -> list[Volume]:
    inventory = inventory_of(context)
    return [volume for volume in inventory.volumes if volume.way == REBIND]


def _pv(context: Context, side: str, volume: Volume) -> Mapping[str, Any] | None:
    return context.get(Ref(side, "PersistentVolume", "", volume.volume)).object


@check(data=SAME_VOLUME, scenario="reclaim-delete", when="between", sources="facts/kubernetes#reclaim-policy")
def volume_is_retained(context: Context) -> CheckResult:
    """Each PersistentVolume of the app has the reclaim policy Retain, so deleting a PVC does not delete the image."""
    volumes = product(inventory_of(context).reused, ("source", "target"))
    not_retained = [(side, volume.volume, policy) for volume, side in volumes if (policy := value_at(_pv(context, side, volume), POLICY)) != "Retain"]
    found = ", ".join(f"{side} {policy or 'does not exist'}" for side, _, policy in not_retained)
    values: Marks = {"value": found or "Retain", "threshold": "Retain", "cluster": "both"}
    for side, name, policy in not_retained:
        patch = Fix(to_copy=KUBECTL.line(context, side, "", "patch", f"pv/{name}", "-p", _RETAIN))
        return block(f"the reclaim policy of PV {name} on {CLUSTERS[side]} is {policy or 'not known: it does not exist'}", patch, **values)
    return ok("the reclaim policy is Retain on both clusters", **values)


@check(
    data=SAME_VOLUME,
    scenario="target-reclaim-delete",
    when="moving",
    reads=("target",),
    sources="kubernetes.io, Persistent Volumes (Reclaiming)",
)
def target_claim_leaves_its_volume(context: Context) -> CheckResult:
    """The PV of the app's PVC on Talos has the reclaim policy Retain, so deleting the PVC does not delete the image."""
    for volume in inventory_of(context).reused:
        claim = context.get(Ref("target", "PersistentVolumeClaim", volume.namespace, volume.claim)).object
        name = str(value_at(claim, "spec.volumeName") or volume.volume)
        persistent_volume = context.get(Ref("target", "PersistentVolume", "", name)).object
        policy = value_at(persistent_volume, POLICY)
        if persistent_volume is not None and policy != "Retain":
            patch = Fix(to_copy=KUBECTL.line(context, "target", "", "patch", f"pv/{name}", "-p", _RETAIN))
            why = f"PersistentVolume {name} on Talos has the reclaim policy {policy}: deleting its PVC would also delete the image that K3s uses"
            return block(why, patch, value=policy, threshold="Retain", cluster="target")
    return ok("the reclaim policy on Talos is Retain", value="Retain", threshold="Retain", cluster="target")


@check(scenario="claim-deleted", when="moving", reads=("source",), sources="facts/kubernetes#reclaim-policy")
def volume_is_in_use(context: Context) -> CheckResult:
    """The app's PVCs on K3s exist and are not being deleted. Otherwise the policy Delete would delete their images."""
    for volume in _with_claims(context):
        claim = context.get(Ref("source", "PersistentVolumeClaim", volume.namespace, volume.claim))
        if claim.object is None or claim.deleting or value_at(claim.object, "spec.volumeName") != volume.volume:
            problem = "is being deleted" if claim.deleting else "was deleted"
            return block(f"its PVC {volume.claim} {problem}, and without the policy Retain the image would be deleted too", cluster="source")
    return ok("the PVCs exist", cluster="source")


@check(data=SAME_VOLUME, scenario="claim-not-bound", reads=("source",), sources="facts/kubernetes#reserved-volumes")
def claim_is_bound(context: Context) -> CheckResult:
    """Each PVC of the app on K3s is bound to its PV, and the PV to the PVC."""
    inventory, wrong = inventory_of(context), []
    if not inventory.volumes and not inventory.shares:
        fix = "use the method stateless, or singleton if only one cluster may run the app (phases/apps.yaml: method)"
        return block("the app has no volume", fix, value=0, threshold=1, cluster="source")
    volumes = _with_claims(context)
    for volume in volumes:
        claim = context.get(Ref("source", "PersistentVolumeClaim", volume.namespace, volume.claim))
        holder = value_at(_pv(context, "source", volume), "spec.claimRef.uid")
        phase = value_at(claim.object, "status.phase")
        if phase != "Bound" or value_at(claim.object, "spec.volumeName") != volume.volume or holder != claim.uid:
            wrong.append(f"{volume.claim}: {phase or 'does not exist'}, PV {volume.volume} is bound to {f'PVC uid {holder}' if holder else 'no PVC'}")
    values: Marks = {"value": len(volumes) - len(wrong), "threshold": len(volumes), "cluster": "source"}
    if wrong:
        fixes = [Fix(to_copy=KUBECTL.line(context, "source", namespace, "describe", "pvc")) for namespace in inventory.namespaces]
        return block("; ".join(wrong), fixes, **values)
    places = [f"{volume.claim} is bound to {f'{volume.pool}/{volume.image}' if volume.image else volume.volume}, {volume.size}" for volume in volumes]
    return ok(", ".join(places) or f"no PVC; the app writes to {', '.join(map(str, (*inventory.shares, *inventory.disks)))}", **values)


def name_problem(volume: Volume) -> str:
    """Why the pool or the image of a volume cannot be used in a Ceph command. "": both can be used."""
    for what, name in (("pool", volume.pool), ("image", volume.image)):
        if not is_plain(name):
            return f"PersistentVolume {volume.volume} has the {what} name {name[:80]!a}: {PLAIN_NAME_RULE}"
    return ""


@check(data=SAME_VOLUME, scenario="image-name-not-plain", reads=("source",), sources="docs/decisions/0023")
def image_names_are_plain(context: Context) -> CheckResult:
    """The names of each volume's Ceph pool and image have no characters with a meaning for a shell."""
    images = inventory_of(context).images
    problems = [problem for volume in images if (problem := name_problem(volume))]
    values: Marks = {"value": len(problems), "threshold": 0, "cluster": "source"}
    if problems:
        return block("; ".join(problems), **values)
    return ok(f"no special characters: {', '.join(volume.image for volume in images) or 'no image'}", **values)


@check(
    data=SAME_VOLUME,
    scenario="claim-name-taken",
    reads=("target",),
    sources="facts/kubernetes#fields-that-cannot-change",
)
def claim_name_is_free(context: Context) -> CheckResult:
    """The names of the PVC and the PV are free on Talos, or this move created both."""
    inventory, taken, ours = inventory_of(context), [], 0
    for volume in inventory.reused:
        claim = context.get(Ref("target", "PersistentVolumeClaim", volume.namespace, volume.claim)).object
        persistent_volume = _pv(context, "target", volume)
        if claim is not None and value_at(claim, "spec.volumeName") != volume.volume:
            taken.append(f"PVC {volume.namespace}/{volume.claim} exists on Talos, bound to {value_at(claim, 'spec.volumeName') or 'nothing'}")
        elif claim is not None and not value_at(claim, MADE_BY_FIELD):
            taken.append(f"PVC {volume.namespace}/{volume.claim} exists on Talos and was not created by this move")
        if persistent_volume is not None and not value_at(persistent_volume, MADE_BY_FIELD):
            taken.append(f"PersistentVolume {volume.volume} exists on Talos and was not created by this move")
        ours += persistent_volume is not None
    values: Marks = {"value": len(taken), "threshold": 0, "cluster": "target"}
    if taken:
        # The volume of a bound claim cannot be changed (facts/kubernetes#fields-that-cannot-change), so the claim has to be deleted. Only the
        # operator knows whether its data is still needed.
        return block("; ".join(taken), "check whether its data is still needed, then delete the PVC on Talos", **values)
    return ok("this move created them" if ours else "the PVC and the PV are not on Talos yet", **values)


@check(
    data=SAME_VOLUME,
    scenario="other-ceph",
    reads=("source", "target", "ceph"),
    sources="facts/ceph#one-image-two-clusters",
)
def same_ceph(context: Context) -> CheckResult:
    """Both clusters use the same Ceph: StorageClass, cluster id, pool or file system, and monitors are equal, and the image exists."""
    problems, images = [], []
    if not _on_ceph(context):
        return skip("the app has no volume on Ceph", cluster="both")
    for volume in _on_ceph(context):
        classes = [context.get(Ref(side, "StorageClass", "", volume.storage_class)).object for side in ("source", "target")]
        if classes[1] is None and (task := task_for_class(context, "StorageClass", volume.storage_class)):
            return pending(task, f"StorageClass {volume.storage_class} is not on Talos")
        if classes[1] is None:
            problems.append(f"StorageClass {volume.storage_class} is not on Talos")
            continue
        csi = value_at(_pv(context, "source", volume), "spec.csi") or {}
        keys = ("clusterID", "pool" if volume.image else "fsName")
        expected = {"provisioner": csi.get("driver"), **{key: value_at(csi, f"volumeAttributes.{key}") for key in keys}}
        actual = {"provisioner": classes[1].get("provisioner"), **{key: value_at(classes[1], f"parameters.{key}") for key in keys}}
        name = volume.storage_class
        problems += [
            f"{key} of StorageClass {name} on Talos is {actual[key]}, the volume has {expected[key]}"
            for key in expected
            if actual[key] != expected[key]
        ]
        if not volume.image:
            images.append(volume.volume)
            continue
        try:
            image_id = ceph_of(context).image_id(volume.pool, volume.image)
        except Unreachable as error:
            problems.append(error.what)
            continue
        images.append(f"{volume.pool}/{volume.image} (id {image_id})")
    monitors = [_monitors(context, side) for side in ("source", "target")]
    if all(monitors) and not monitors[0] & monitors[1]:
        problems.append(f"the monitors differ: {', '.join(sorted(monitors[0]))} on K3s, {', '.join(sorted(monitors[1]))} on Talos")
    values: Marks = {"value": len(problems), "threshold": 0, "cluster": "both"}
    if problems:
        return block("; ".join(problems), "both clusters must be able to use the same image; otherwise use another method for the app", **values)
    return ok(f"{', '.join(images)} has the same StorageClass, cluster id and pool on both clusters", **values)


@check(
    data=SAME_VOLUME,
    real_case="test_volumes.py::test_share_is_mounted_again_while_a_claim_and_a_folder_are_copied",
    sources="facts/kubernetes#shares-of-csi-drivers",
)
def storage_drivers_are_on_target(context: Context) -> CheckResult:
    """Talos has the CSI driver of each volume that it binds or mounts again."""
    needed = {str(value_at(_pv(context, "source", volume), "spec.csi.driver") or ""): volume for volume in inventory_of(context).reused}
    provisioners = {found.get("provisioner") for found in context.list("target", "StorageClass")}
    for driver in sorted(needed.keys() - {"", *provisioners}):
        if context.get(Ref("target", "CSIDriver", "", driver)).object is None:
            if task := task_for_product(context.tasks_ahead, driver):
                return pending(task, f"Talos has no CSI driver {driver}")
            claim = f"{needed[driver].namespace}/{needed[driver].claim}"
            fix = Fix("install it on Talos, or copy the files", f"phases/apps.yaml: method: copy, volumes: {{{claim}: copy}}")
            return block(f"Talos has no CSI driver {driver}, which PVC {claim} needs", fix, cluster="target")
    return ok(f"Talos has {', '.join(sorted(filter(None, needed)))}" if any(needed) else "no volume needs a CSI driver", cluster="target")


def rook_namespace(context: Context) -> str:
    """The namespace of Rook, which holds the Secrets that the app's volumes name. "": they are not Rook's."""
    secrets = (name.partition("/") for volume in _on_ceph(context) for name in volume.csi_secrets)
    return next((namespace for namespace, _, secret in secrets if secret.startswith(ROOK_CSI_SECRETS)), "")


def _monitors(context: Context, side: str) -> set[str]:
    """The addresses of the monitors that Rook uses. Empty if they are not known."""
    if not (namespace := rook_namespace(context)):
        return set()
    data = str(value_at(context.get(Ref(side, "ConfigMap", namespace, ROOK_MONITORS)).object, "data.data") or "")
    return {entry.partition("=")[2] for entry in data.split(",") if "=" in entry}


@check(
    data=SAME_VOLUME,
    scenario="csi-secret-missing",
    reads=("target",),
    sources="facts/ceph#driver-secrets",
)
def csi_secrets_are_there(context: Context) -> CheckResult:
    """The Secrets that the CSI driver needs to mount the volumes exist on Talos."""
    names = sorted({name for volume in inventory_of(context).reused for name in volume.csi_secrets})
    copied = carried_settings(context.tasks_ahead)
    missing = [name for name in names if (key := ObjectKey.parse(f"Secret/{name}")) not in copied and not context.exists(key.ref("target"))]
    values: Marks = {"value": len(names) - len(missing), "threshold": len(names), "cluster": "target"}
    if missing and _on_ceph(context) and (task := task_for_method(context.tasks_ahead, "seed-ceph-access")):
        return pending(task, f"not on Talos: {', '.join(missing)}")
    if missing:
        fix = "create them with Rook's import-external-cluster.sh" if _on_ceph(context) else "create them on Talos as they are on K3s"
        return block(f"not on Talos: {', '.join(missing)}", fix, **values)
    return ok(f"{len(names)} of {len(names)} Secrets exist", **values)


@check(data=WITH_DATA, needs_target=False, scenario="volume-shared", sources="facts/ceph#two-writers", probes=True)
def nothing_else_mounts_the_volume(context: Context) -> CheckResult:
    """Only the app's own workloads mount its PVCs and directories, except for shares, and no other PersistentVolume uses the same image."""
    inventory = inventory_of(context)
    reused = inventory.reused if context.has_target else ()  # without Talos, they cannot get a writer on each cluster
    # Also workloads without a Pod, such as a CronJob between its runs.
    beside = neighbours(context, inventory) if reused and inventory.own_claims else ()
    if shared := [f"{other} also mounts PVC {', '.join(sorted(claims))}" for other in beside if (claims := other.claims & {*inventory.own_claims})]:
        fix = "a volume must not have writers on both clusters, so make these workloads and the app one app in phases/apps.yaml"
        return block("; ".join(shared), fix, value=len(shared), threshold=0, cluster="source")
    if in_folders := [*pods_in_folders(context, inventory), *cron_jobs_in_folders(context, inventory)]:
        fix = "only the app gets the copy of its directory, so stop these, or make them and the app one app in phases/apps.yaml"
        return block("; ".join(in_folders), fix, value=len(in_folders), threshold=0, cluster="source")
    other_users = [*_foreign_pods(context, reused), *(_other_volumes(context) if reused else ())]
    values: Marks = {"value": len(other_users), "threshold": 0, "cluster": "both"}
    if other_users:
        places = product(context.sides, inventory.namespaces)
        fixes = [Fix(to_copy=KUBECTL.line(context, side, namespace, "get", "pods", "-o", "wide")) for side, namespace in places]
        return block("; ".join(other_users), fixes, **values)
    return worst_of(other_accesses(context, inventory), ok("only the app's own Pods use the volume", **values))


def _foreign_pods(context: Context, reused: Sequence[Volume]) -> Iterator[str]:
    inventory = inventory_of(context)
    for side, namespace in product(context.sides, inventory.namespaces):
        volumes = [volume for volume in inventory.volumes if volume.namespace == namespace and f"{namespace}/{volume.claim}" in inventory.own_claims]
        bound_again = {volume.claim for volume in volumes if volume in reused and not volume.disk}
        copied = {volume.claim for volume in volumes if volume in inventory.copied or volume.disk}  # a copy names a disk's claim to find its node
        own = {pod["metadata"]["name"] for member in inventory.members for pod in context.pods(member.ref(side)) if member.namespace == namespace}
        for pod in context.list(side, "Pod", namespace) if bound_again or copied else ():
            name, mounted = pod["metadata"]["name"], claims_of(pod) & (bound_again if saves_files(pod, inventory) else bound_again | copied)
            if name not in own and mounted and not is_finished(pod):
                yield f"Pod {name} on {CLUSTERS[side]} mounts {', '.join(sorted(mounted))}"


def saves_files(pod: Mapping[str, Any], inventory: AppInventory) -> bool:
    """Whether a Pod belongs to a copy, an export or a backup of the app. It can still run when an interrupted move continues."""
    kind, owner = owner_of(pod)
    return bool(value_at(pod, MADE_BY_FIELD)) or (kind == "Job" and (pod["metadata"]["namespace"], owner) in map(mover_of, inventory.backups))


def _other_volumes(context: Context) -> Iterator[str]:
    images = {(volume.pool, volume.image): volume.volume for volume in inventory_of(context).images}
    for side in ("source", "target"):
        for volume in context.list(side, "PersistentVolume"):
            about = value_at(volume, "spec.csi.volumeAttributes") or {}
            stands_for = images.get((str(about.get("pool")), str(about.get("imageName"))))
            if stands_for is not None and volume["metadata"]["name"] != stands_for:
                yield f"PersistentVolume {volume['metadata']['name']} on {CLUSTERS[side]} uses the same image"
