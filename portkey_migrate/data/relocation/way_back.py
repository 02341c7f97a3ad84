"""Reads the relocation that takes the volumes of an earlier one back, and says what stands in its way."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.hints import Fix, arguments
from portkey_migrate.core.model import Ref
from portkey_migrate.core.model.relocation import LocalVolume, Relocation
from portkey_migrate.core.model.results import CheckResult, block
from portkey_migrate.core.text import listed
from portkey_migrate.data.relocation.discovery import local_volume, next_relocation, volumes_left_behind
from portkey_migrate.data.relocation.folders import VOLUME, has_its_volume, old_volume_of, path_on_node
from portkey_migrate.data.relocation.placement import node_named, silent_machines, while_app_moves
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.systems.kube.volume_place import place_of


def read_way_back(first: Relocation, context: Context, *, to_old_files: bool) -> Relocation:
    """`first`: the relocation that is rolled back. A local volume that its Pods have got since goes along."""
    volumes = []
    for recorded, present in _present_volumes(first, context):
        volumes.append(replace(present, home=recorded.machine, old_files=recorded.manifest if to_old_files else None))
    while added := _added_volumes(replace(first, volumes=tuple(volumes)), context):
        volumes += added
    return next_relocation(first.destination, volumes, context)


def _present_volumes(first: Relocation, context: Context) -> Iterator[tuple[LocalVolume, LocalVolume]]:
    """Each recorded volume, with the local one that the claim of its name has now."""
    for recorded in first.volumes:
        if (present := local_volume(first.side, recorded.namespace, recorded.claim, context)) is not None:
            yield recorded, present


def _added_volumes(back: Relocation, context: Context) -> list[LocalVolume]:
    added = {volume.label: volume for _, volume in volumes_left_behind(back, context) if node_named(back, volume.machine, context)}
    return list(added.values())


def has_lost_its_node(first: Relocation, context: Context) -> bool:
    """Whether the owner has deleted the Node that has the newest files."""
    return any(not node_named(first, present.machine, context) for _, present in _present_volumes(first, context))


def places_of_old_files(volumes: Sequence[LocalVolume]) -> str:
    return listed([path_on_node(place_of(volume.manifest)) for volume in volumes], len(volumes))


# ---- refusals ----


def why_no_return(first: Relocation, context: Context) -> CheckResult | None:
    """What refuses a rollback with a copy, and one without it too."""
    side = first.side
    present = [volume for _, volume in _present_volumes(first, context)]
    for volume in present:
        if volume.machine not in (first.destination.machine, *first.origins):
            return block(f"PVC {volume.label} has since moved to node {volume.machine}", "roll back the task that took it there first", cluster=side)
    if refusal := while_app_moves(first, context):
        return refusal
    silent = silent_machines(first, (volume.machine for volume in present), context)
    if machine := next((machine for machine in silent if node_named(first, machine, context)), ""):
        fix = [
            Fix("start that machine. If it will never return, switch it off, delete its Node, and return to the old files"),
            Fix(to_copy=KUBECTL.line(context, side, "", "delete", "node", machine)),
            Fix(to_copy=_without_copy(context)),
        ]
        return block(f"{machine} has the newest files, and is not Ready", fix, cluster=side)
    return None


def why_no_copy_back(first: Relocation, context: Context) -> CheckResult | None:
    if has_lost_its_node(first, context):
        fix = Fix("to start the app with its old files", _without_copy(context))
        return block(f"{first.destination.machine} has the newest files, and its Node was deleted", fix, cluster=first.side)
    if changed := [volume for volume in first.volumes if not has_its_volume(first, volume, context)]:
        what = (
            f"PVC {listed([volume.label for volume in changed])} was deleted or created again after the task. "
            f"Its old files may be the last copy, and stay in {places_of_old_files(changed)}"
        )
        fix = Fix("to roll back anyway, and give each PVC that exists its old files", _without_copy(context))
        return block(what, fix, cluster=first.side)
    return None


def why_no_old_files(first: Relocation, context: Context) -> CheckResult | None:
    """Without the PersistentVolume of `migrate`, nothing shows that the old directory still exists."""
    for recorded, _ in _present_volumes(first, context):
        if not context.exists(Ref(first.side, VOLUME, "", old_volume_of(first, recorded))):
            what = f"the PV for the old files of PVC {recorded.label} was deleted, and perhaps {places_of_old_files([recorded])} with it"
            return block(what, "to keep the present files, roll back without --without-copy. Otherwise restore a backup", cluster=first.side)
    return None


def _without_copy(context: Context) -> str:
    return f"migrate rollback {arguments(context.subject)} --without-copy"
