"""The data of an app: its volumes with their ways, its shares, databases and backups."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from portkey_migrate.apps.pods.helper_pods import is_for_one_pod
from portkey_migrate.apps.volsync import replication_sources, secret_of
from portkey_migrate.apps.workloads.members import Workload, claims_of, replicated_claims
from portkey_migrate.core.cluster.context import Context, is_finished
from portkey_migrate.core.cluster.names import LOCAL_PATH
from portkey_migrate.core.cluster.workloads import WORKLOADS
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.leaving_behind import lines_to_leave
from portkey_migrate.core.model import App, Plan, Volume, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.ways import COPY, DISK, EXPORT, LEFT_BEHIND, OPERATOR, REBIND, REMOUNT, REPLICATE, VolumeSettings, way_of_folder
from portkey_migrate.data.databases.servers import read_databases
from portkey_migrate.data.disks.discovery import with_disks
from portkey_migrate.data.volumes.checks import name_problem
from portkey_migrate.data.volumes.node_folders import read_node_folders
from portkey_migrate.data.volumes.separate_copies import Separation
from portkey_migrate.inspection.assignment.assignment import AssignedApp, Assignment
from portkey_migrate.inspection.assignment.objects import CLAIM, Object
from portkey_migrate.inspection.assignment.reading import refuse
from portkey_migrate.inspection.nodes import node_liveness
from portkey_migrate.inspection.nodes.machine_data import HOST_PATHS, MachineData, data_folders, folders_left_behind, only_node
from portkey_migrate.inspection.storage.nfs import is_smb, overlap, share_of, shares_of_pod
from portkey_migrate.inspection.storage.ways import HOST_PATH, NFS, SMB, Ways, rbd_image_of, storage_of, way_without_copy
from portkey_migrate.systems.kube.clients import KUBECTL

# ---- where the Pods of K3s keep data ----


class Mount(NamedTuple):
    """One place with data."""

    key: str  # claim | hostPath | nfs | smb: what `name` is
    name: str  # namespace/claim, /folder or server:/folder
    way: str
    apps: tuple[str, ...]  # (): it moves only if an app of the plan gets it
    storage: str  # see `ways.storage_of`; "": a claim without a volume
    size: str = ""
    node: str = ""  # the only node that has the data

    def data(self) -> dict[str, Any]:
        return {self.key: self.name, "apps": list(self.apps), "way": self.way, "storage": self.storage}


def volume_of(assignment: Assignment, claim: ObjectKey) -> Object:
    """The PersistentVolume of a claim; empty if it has none."""
    name = str(value_at(assignment.objects.get(claim), "spec.volumeName") or "")
    return assignment.objects.get(ObjectKey("PersistentVolume", "", name)) or {}


def pod_specs(assignment: Assignment, app: AssignedApp) -> list[Mapping[str, Any]]:
    return [pods.spec for workload in app.workloads for pods in assignment.pods_of(workload)]


def list_mounts(assignment: Assignment, plan: Plan | None) -> list[Mount]:
    """Every claim of K3s, then the folders that its workloads mount without one. Without a plan, the ways are those that `migrate init` proposes."""
    mounts = [*_claims(assignment, plan), *_folders(assignment, plan)]
    exports = plan is not None and plan.moves_at_once
    return [mount._replace(way=EXPORT) if exports and mount.way == COPY else mount for mount in mounts]


def _claims(assignment: Assignment, plan: Plan | None) -> Iterator[Mount]:
    ways = Ways(assignment.index)
    of_operators = {
        claim
        for name, app in assignment.apps.items()
        for workload in app.workloads
        if workload.kind not in (*WORKLOADS, *(plan.apps[name].stop if plan is not None else ())) and "." in workload.kind
        for claim in (*assignment.companions_of(workload), *assignment.index.children.get(workload, ()))
    }
    replicated = replicated_claims([workload for app in assignment.apps.values() for workload in app.workloads], assignment)
    for claim in assignment.index.of_kind(CLAIM):
        place, volume, name = assignment.places[claim], volume_of(assignment, claim), f"{claim.namespace}/{claim.name}"
        app = plan.apps.get(place.apps[0]) if plan is not None and place.apps else None
        if place.assignment == "left-behind":
            way = LEFT_BEHIND
        elif claim in of_operators:
            way = REPLICATE if claim in replicated else OPERATOR
        elif app is None:
            way = ways.best(volume)
        else:
            way = ways.planned(volume, copies=app.copies, stated=app.volumes.get(name, VolumeSettings()).way)
        size = str(value_at(volume, "spec.capacity.storage") or "")
        yield Mount("claim", name, way, place.apps, storage_of(volume) if volume else "", size, only_node(volume))


def _folders(assignment: Assignment, plan: Plan | None) -> list[Mount]:
    """A folder that an app mounts has the way of that app, whatever else mounts it."""
    users: dict[Mount, dict[str, None]] = {}
    for name, app in assignment.apps.items():
        left_behind = folders_left_behind(plan.apps[name], plan) if plan is not None and app.workloads else set()
        for mount in _mounted_directly(pod_specs(assignment, app), left_behind):
            way = way_of_folder(mount.name, plan.apps[name].volumes) if plan is not None and mount.way == COPY else mount.way
            users.setdefault(mount._replace(way=way), {})[name] = None
    of_apps = {mount.name for mount in users}
    others = (pods.spec for key, templates in assignment.index.workloads.items() if not assignment.places[key].apps for pods in templates)
    given_up = {folder.rstrip("/") for folder in plan.leave_behind.get(HOST_PATHS, ())} if plan is not None else set()
    users |= {mount: {} for mount in _mounted_directly(others, given_up) if mount.name not in of_apps}
    return [mount._replace(apps=tuple(apps)) for mount, apps in sorted(users.items())]


def _mounted_directly(specs: Iterable[Mapping[str, Any]], left_behind: Collection[str]) -> Iterator[Mount]:
    for spec in specs:
        yield from (Mount("hostPath", folder, LEFT_BEHIND if folder in left_behind else COPY, (), HOST_PATH) for folder in data_folders(spec))
        for volume in filter(share_of, spec.get("volumes") or ()):
            storage = SMB if is_smb(volume) else NFS
            yield Mount(storage, share_of(volume), REMOUNT, (), storage)


# ---- the data of one app ----


def read_data(app: App, assignment: Assignment, workloads: Sequence[Workload], context: Context, data: str) -> dict[str, Any]:
    """The fields of an inventory that describe data. `data`: what the app's method guarantees, which has to be what its weakest volume does."""
    ways, copies = context.remembered("ways of volumes", lambda: Ways(assignment.index)), data == "copied"
    folders = read_node_folders(app, workloads, context.plan, ways, copies=copies, assignment=assignment)
    if data == "none":
        if folders:
            refuse(app, f"its method keeps no data, so {folders[0].folder} would not move", FileEdit(to_copy="phases/apps.yaml: method: handover"))
        return {}
    mounted = [(workload.namespace, claim) for workload in workloads for claim in claims_of(workload)]
    _refuse_mounted_claims_without_a_volume(app, [ObjectKey(CLAIM, *claim) for claim in mounted], assignment, context)
    replicated = replicated_claims(assignment.apps[app.name].workloads, assignment)
    owned = (claim for claim in assignment.apps[app.name].claims if claim not in replicated)
    claims = list(dict.fromkeys([*mounted, *((claim.namespace, claim.name) for claim in owned)]))
    names = [*(claim for _, claim in claims), *(folder.claim for folder in folders)]
    volumes = [*(_volume(app, ObjectKey(CLAIM, *claim), assignment, ways, copies=copies) for claim in claims), *folders]
    volumes = [replace(volume, qualified=names.count(volume.claim) > 1) for volume in volumes]
    _refuse_shared_namesakes(app, volumes, assignment)
    _refuse_unused_settings(app, volumes)
    _refuse_separated_claims(app, volumes, assignment, ways, context.plan)
    if copies and volumes and not replicated and not any(volume.way == COPY for volume in volumes):
        _refuse_copy_of_nothing(app, volumes)
    volumes = with_disks(app, volumes, assignment, context)
    shares = tuple(sorted({share for workload in workloads for share, writes in _shares(workload, volumes) if writes}))
    namespaces = dict.fromkeys(workload.namespace for workload in workloads)
    backups = [backup for namespace in namespaces for backup in replication_sources(context, "source", namespace)]
    exports = not app.moves_alone
    return {
        "volumes": tuple(_exported(volume, assignment, context) if exports and volume.way == COPY else volume for volume in volumes),
        "shares": shares,
        "concurrent_shares": _concurrent_shares(app, shares, volumes),
        "databases": read_databases(app, workloads),
        "backups": tuple(backup for claim in claims for backup in _backups(app, claim, names, backups)),
    }


def _exported(volume: Volume, assignment: Assignment, context: Context) -> Volume:
    """The volume with the node on whose disk it is, if any. A PV for a directory need not name its node, so its Pods have to tell."""
    if volume.folder or volume.share:
        return replace(volume, way=EXPORT)
    on_machines = context.remembered("data on machines", lambda: [*MachineData(assignment.index).on_machines()])
    nodes = [min(data.machines) for data in on_machines if data.volume == volume.volume and data.is_local]
    if not nodes and storage_of(volume_of(assignment, ObjectKey(CLAIM, volume.namespace, volume.claim))) == LOCAL_PATH:
        pods = assignment.index.list("source", "Pod", volume.namespace)
        nodes = node_liveness.nodes_of([pod for pod in pods if volume.claim in node_liveness.claims_of(pod) and not is_finished(pod)])
    return replace(volume, way=EXPORT, node=nodes[0] if len(nodes) == 1 else "")


def _refuse_mounted_claims_without_a_volume(app: App, mounted: Sequence[ObjectKey], assignment: Assignment, context: Context) -> None:
    """`leave-behind` of such a claim would not help, because the workload that mounts it could not start."""
    pending = [claim for claim in mounted if value_at(assignment.objects.get(claim), "status.phase") == "Pending"]
    if pending:
        claim = pending[0]
        why = KUBECTL.line(context, "source", claim.namespace, "describe", f"pvc/{claim.name}")
        objects = [key.as_in_plans for key in (*assignment.apps[app.name].workloads, *assignment.apps[app.name].routes, *pending)]
        fix = [
            Fix("start the app once, so that the PVC gets a volume. This shows what it waits for", why),
            FileEdit("or, if Talos does not need this app, add to phases/migration.yaml:"),
            *lines_to_leave(context.plan, {"objects": objects}),
            Fix("then", "migrate init --replan"),
        ]
        refuse(app, f"PVC {claim.namespace}/{claim.name} is Pending, not Bound", fix, check="claim-is-bound")


def _volume(app: App, claim: ObjectKey, assignment: Assignment, ways: Ways, *, copies: bool) -> Volume:
    """The volume of a claim, with its way."""
    name, there = f"{claim.namespace}/{claim.name}", assignment.objects.get(claim)
    if there is None or value_at(there, "status.phase") != "Bound":
        problem = "does not exist" if there is None else f"is {value_at(there, 'status.phase')}, not Bound"
        fix = "" if there is None else Fix("if no Pod of the app needs it", f"phases/apps.yaml: leave-behind: [{claim}]")
        refuse(app, f"PVC {name} {problem}", fix, check="claim-is-bound")
    found = volume_of(assignment, claim)
    settings = app.volumes.get(name, VolumeSettings())
    way = ways.planned(found, copies=copies, stated=settings.way)
    if way == COPY:
        _refuse_wrong_copy(app, name, found, copies=copies, is_stated=bool(settings.way))
        _refuse_copy_for_several_apps(app, claim, assignment)
        if is_for_one_pod(there):
            fix = "bind its PV to a ReadWriteOnce PVC of the same name: docs/reference/volumes.md#a-pvc-is-readwriteoncepod"
            refuse(app, f"PVC {name} is ReadWriteOncePod, so no Pod can copy it while the app runs", fix)
    elif way not in (DISK, way_without_copy(found)):
        fix = FileEdit(to_copy=f"phases/apps.yaml: volumes: {{{name}: {way_without_copy(found) or COPY}}}")
        refuse(app, f"PVC {name} is on {storage_of(found)}, so its way cannot be {way}", fix)
    elif settings.storage_class or settings.size:
        refuse(app, f"PVC {name} is not copied, so it keeps its StorageClass and its size", "remove them from `volumes` in phases/apps.yaml")
    csi = value_at(found, "spec.csi") or {}
    pool, image = rbd_image_of(found) if way == REBIND else ("", "")
    volume = Volume(
        namespace=claim.namespace,
        claim=claim.name,
        volume=str(value_at(found, "metadata.name")),
        size=str(value_at(found, "spec.capacity.storage") or ""),
        storage_class=str(value_at(found, "spec.storageClassName") or ""),
        pool=pool,
        image=image,
        csi_secrets=tuple(sorted({f"{csi[key]['namespace']}/{csi[key]['name']}" for key in csi if key.endswith("SecretRef")})),
        way=way,
        share=share_of(found),
        target_class=settings.storage_class,
        target_size=settings.size,
    )
    if image and (problem := name_problem(volume)):
        refuse(app, problem, check="image-names-are-plain")
    return volume


def _refuse_wrong_copy(app: App, claim: str, volume: Mapping[str, Any], *, copies: bool, is_stated: bool) -> None:
    if not copies:
        why = "the plan copies it" if is_stated else f"Talos cannot use its volume on {storage_of(volume)}"
        refuse(app, f"PVC {claim} needs a method that copies: {why}", FileEdit(to_copy="phases/apps.yaml: method: copy"), check="claim-is-bound")
    if value_at(volume, "spec.volumeMode") == "Block":
        refuse(app, f"PVC {claim} is a block device, and only files can be copied", check="claim-is-bound")


def _refuse_separated_claims(app: App, volumes: Sequence[Volume], assignment: Assignment, ways: Ways, plan: Plan) -> None:
    members = {f"{key.kind} {key.namespace}/{key.name}" for key in assignment.apps[app.name].workloads}
    for volume in volumes:
        if volume.way == COPY and not volume.folder:
            own = ways.accesses.of_volume(volume_of(assignment, ObjectKey(CLAIM, volume.namespace, volume.claim)))
            Separation(app, members, own, ways.accesses.beside(own), plan, assignment, ways.accesses.is_outside(own)).refuse()


def _refuse_copy_for_several_apps(app: App, claim: ObjectKey, assignment: Assignment) -> None:
    """Each app would fill the same claim on Talos, and the later one would replace what the earlier one has written there."""
    users = (assignment.apps[name] for name in assignment.places[claim].apps if name != app.name)
    for other in users:
        if any(claim in assignment.companions_of(workload) for workload in other.workloads):
            what = f"PVC {claim.namespace}/{claim.name} cannot be copied, because app {other.name} mounts it too"
            refuse(app, what, "combine both into one app with `select` in phases/apps.yaml")


def _refuse_copy_of_nothing(app: App, volumes: Sequence[Volume]) -> None:
    """The screens would warn of copies and of lost writes that do not happen."""
    method = "handover" if any(volume.way in (REBIND, DISK) for volume in volumes) else "shared"
    name = volumes[0].folder or f"{volumes[0].namespace}/{volumes[0].claim}"
    fix = FileEdit(to_copy=f"phases/apps.yaml: method: {method}, or to copy one: volumes: {{{name}: copy}}")
    refuse(app, "its method is copy, but none of its volumes is copied: Talos can use them where they are", fix)


def _refuse_shared_namesakes(app: App, volumes: Sequence[Volume], assignment: Assignment) -> None:
    """Apps share a step by its name, and the other app would have the shorter one."""
    for volume in volumes:
        if volume.qualified and ObjectKey(CLAIM, volume.namespace, volume.claim) in assignment.apps[app.name].shared:
            what = f"it has several PVCs named {volume.claim}, and shares the one in {volume.namespace} with another app"
            refuse(app, what, "combine both into one app with `select` in phases/apps.yaml")


def _refuse_unused_settings(app: App, volumes: Sequence[Volume]) -> None:
    """A misspelled name would leave the volume with the way of the method."""
    names = [volume.folder or f"{volume.namespace}/{volume.claim}" for volume in volumes]
    for volume in volumes:
        names += volume.inner_folders
    used = {stated for stated, settings in app.volumes.items() for name in names if name == stated or way_of_folder(name, {stated: settings}) == DISK}
    if unknown := sorted(app.volumes.keys() - used):
        refuse(app, f"the plan names the volume {unknown[0]}, but the app has {', '.join(names) or 'none'}", "correct `volumes` in phases/apps.yaml")


def _concurrent_shares(app: App, shares: Sequence[str], volumes: Sequence[Volume]) -> tuple[str, ...]:
    """The shares of the app to which the plan lets others write. For an app that only reads its shares, the key has no effect."""
    fix = "correct `concurrent-shares` in phases/apps.yaml"
    for stated in app.concurrent_shares:
        if shares and not any(overlap(stated, share) for share in shares):
            refuse(app, f"the plan names the share {stated}, but the app writes to {', '.join(shares)}", fix)
        if any(volume.way == COPY and volume.share and overlap(stated, volume.share) for volume in volumes):
            refuse(app, f"the share {stated} is copied, so the app would no longer see what others write there", fix)
    return tuple(share for share in shares if any(overlap(stated, share) for stated in app.concurrent_shares))


def _shares(workload: Workload, volumes: Sequence[Volume]) -> Iterator[tuple[str, bool]]:
    return shares_of_pod(workload.pods, {volume.claim: volume.share for volume in volumes if volume.namespace == workload.namespace})


def _backups(app: App, claim: tuple[str, str], names: Sequence[str], sources: Sequence[Mapping[str, Any]]) -> list[str]:
    """The ReplicationSources of a claim: one for each repository of restic, and those with other movers.

    The check `restic-has-one-writer` reports a second one for the same repository.
    """
    found = (source for source in sources if (source["metadata"]["namespace"], value_at(source, "spec.sourcePVC")) == claim and secret_of(source))
    by_repository: dict[str, str] = {}
    others: dict[str, bool] = {}  # whether it is paused
    for source in sorted(found, key=lambda source: source["metadata"]["name"] not in (app.name, *names)):
        backup = f"{claim[0]}/{source['metadata']['name']}"
        if repository := value_at(source, "spec.restic.repository"):
            by_repository.setdefault(repository, backup)
        else:
            others[backup] = bool(value_at(source, "spec.paused"))
    return [*by_repository.values(), *(backup for backup, is_paused in others.items() if not is_paused)] or [*others][:1]
