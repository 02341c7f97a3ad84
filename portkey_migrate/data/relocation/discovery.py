"""Reads what a relocation takes along: the local volumes of an app that are not on their destination, and the workloads that mount them."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace

from portkey_migrate.apps.volsync import replication_sources
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import own_name
from portkey_migrate.core.cluster.workloads import claims_of_pods, wanted_pods
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import FileEdit
from portkey_migrate.core.model import CLUSTERS, AppInventory, Ref, Side, Task, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.inventory import HTTP
from portkey_migrate.core.model.relocation import BackupCache, Destination, LocalVolume, Page, Relocation
from portkey_migrate.core.text import listed
from portkey_migrate.data.volumes.claims import CLAIM
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.systems.kube import claim_users
from portkey_migrate.systems.kube.volume_place import place_of

#: Their controllers replace a Pod that was deleted.
RESTARTING = ("Deployment", "StatefulSet")
_WITH_PODS = (*RESTARTING, "DaemonSet", "CronJob")


def relocation_of(context: Context) -> Relocation:
    if context.relocation is None:
        raise Blocked("the volumes of this task were not read yet")
    return context.relocation


def read_relocation(task: Task, destination: Destination, context: Context) -> Relocation:
    """Raises `Blocked` if the app is not on that cluster, or if the task names a claim that it does not have."""
    claims = _claims_of_app(destination, context)
    if unknown := [name for name in destination.claims if name not in claims]:
        fix = FileEdit(f"correct `claims` in {task.where}. It has {listed(claims) or 'none'}")
        raise Blocked(f"{destination.app} has no PVC {listed(unknown)} on {CLUSTERS[destination.side]}", fix=fix)
    names = (name.split("/") for name in destination.claims or claims)
    found = (local_volume(destination.side, namespace, claim, context) for namespace, claim in names)
    return next_relocation(destination, [volume for volume in found if volume is not None and volume.machine != destination.machine], context)


def next_relocation(destination: Destination, volumes: Sequence[LocalVolume], context: Context) -> Relocation:
    """A new relocation of the subject. Its objects get names of their own, because an earlier one can have left a directory."""
    turn = 1 + len(relocations_of_task(context.subject, context))
    name = own_name(f"task{turn if turn > 1 else ''}-{context.subject.partition('/')[2]}")
    relocation = Relocation(destination, name, tuple(volumes), turn=turn)
    app = _app(destination, context) if volumes else None
    return replace(
        relocation,
        workloads=tuple(str(ObjectKey(ref.kind, ref.namespace, ref.name)) for ref, _ in mounting_workloads(relocation, context, RESTARTING)),
        pages=_pages(app, destination.side) if app is not None else (),
        backup_caches=tuple(_backup_caches(relocation, context)),
        serves_dns=app is not None and app.serves_dns,
    )


def relocations_of_task(subject: str, context: Context) -> list[Relocation]:
    """Each one that a task has begun, the oldest first."""
    recorded = context.migration.ever_recorded(subject)
    return list({found.own_name: found for found in recorded if isinstance(found, Relocation)}.values())


def users_of(context: Context) -> list[Object]:
    """The Pods that mount a volume of the relocation."""
    relocation = relocation_of(context)
    users: list[Object] = []
    for namespace in relocation.namespaces:
        users += (pod for pod in context.list(relocation.side, "Pod", namespace) if claim_users.uses(pod, relocation.claims_in(namespace)))
    return users


def _claims_of_app(destination: Destination, context: Context) -> list[str]:
    if destination.side == "source":
        return [f"{key.namespace}/{key.name}" for key in read_assignment(context).apps[destination.app].claims]
    subject = f"app/{destination.app}"
    inventory = context.migration.recorded(subject) if context.migration.reached(subject, "committed") else None
    if not isinstance(inventory, AppInventory):
        raise Blocked(f"{destination.app} has not completed its move, so its volumes on Talos are not known yet", hint="migrate advance")
    return [f"{volume.namespace}/{volume.claim}" for volume in inventory.volumes if not volume.disk]


def local_volume(side: Side, namespace: str, claim: str, context: Context) -> LocalVolume | None:
    """None if the claim is missing, is not bound, or has other storage."""
    volume_name = value_at(context.get(Ref(side, CLAIM, namespace, claim)).object, "spec.volumeName")
    volume = context.get(Ref(side, "PersistentVolume", "", volume_name)).object if volume_name else None
    if volume is None or not (place := place_of(volume)):
        return None
    metadata = {part: volume["metadata"][part] for part in ("labels", "annotations") if part in volume["metadata"]}
    return LocalVolume(namespace, claim, place.partition(":")[0], volume_name, {"metadata": metadata, "spec": volume["spec"]})


def mounting_workloads(relocation: Relocation, context: Context, kinds: Sequence[str] = _WITH_PODS) -> Iterator[tuple[Ref, Object]]:
    """The workloads that mount a volume of the relocation. They need not have a Pod now."""
    for namespace in relocation.namespaces:
        for kind in kinds:
            for workload in context.list(relocation.side, kind, namespace):
                ref = Ref(relocation.side, kind, namespace, workload["metadata"]["name"])
                if machines_of_workload(relocation, ref, workload):
                    yield ref, workload


def machines_of_workload(relocation: Relocation, ref: Ref, workload: Object) -> list[str]:
    """Those to which its Pods go."""
    machines = (relocation.machine_with(ref.namespace, claims) for claims in claims_of_pods(ref.kind, workload, wanted_pods(workload)))
    return sorted({*filter(None, machines)})


def volumes_left_behind(relocation: Relocation, context: Context) -> Iterator[tuple[Ref, LocalVolume]]:
    """The local volumes that a Pod needs beside one of the relocation, and that are on another machine than the one to which it goes.

    Each comes with its workload, and has that machine as its `home`.
    """
    for ref, workload in mounting_workloads(relocation, context):
        for claims in claims_of_pods(ref.kind, workload, wanted_pods(workload)):
            machine = relocation.machine_with(ref.namespace, claims)
            others = [claim for claim in claims if machine and claim not in relocation.claims_in(ref.namespace)]
            for claim in others:
                volume = local_volume(relocation.side, ref.namespace, claim, context)
                if volume is not None and volume.machine != machine:
                    yield ref, replace(volume, home=machine)


def _backup_caches(relocation: Relocation, context: Context) -> Iterator[BackupCache]:
    """A cluster without such a claim is not asked for the objects of VolSync, which its role may not list."""
    for namespace in relocation.namespaces:
        if any(claim["metadata"]["name"].startswith("volsync-") for claim in context.list(relocation.side, CLAIM, namespace)):
            for source in replication_sources(context, relocation.side, namespace):
                if (claim := value_at(source, "spec.sourcePVC")) in relocation.claims_in(namespace):
                    yield BackupCache(namespace, source["metadata"]["name"], claim)


def _app(destination: Destination, context: Context) -> AppInventory | None:
    """An app whose move to Talos is refused can still change its machine."""
    inventory = None
    with suppress(Blocked):
        inventory = context.migration.expected(f"app/{destination.app}")
    return inventory if isinstance(inventory, AppInventory) else None


def _pages(app: AppInventory, side: Side) -> tuple[Page, ...]:
    hosts = (host for host in app.hosts if host.protocol == HTTP and host.path)
    pages = (Page(app.address_of(host, side), host.public_port, host.asked_name, host.path) for host in hosts)
    return tuple(dict.fromkeys(page for page in pages if page.address))
