"""What `migrate finish` removes of the relocations: the old folders, and our volumes for the folders that the apps use."""

from collections.abc import Iterator
from dataclasses import dataclass

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Ref
from portkey_migrate.data.relocation.cleanup import DropOwnVolume, RemoveFolder
from portkey_migrate.data.relocation.discovery import relocations_of_task
from portkey_migrate.data.relocation.folders import Folder, path_on_node
from portkey_migrate.systems.kube.volume_place import place_of

#: In place of a kind. The name of such a `Ref` is CLAIM/VOLUME: our claim, and the PersistentVolume of the app.
OLD_FOLDER = "old-folder"


def left_by_relocations(context: Context) -> Iterator[Ref]:
    """They follow the removal of the namespaces."""
    spare = _spare_volumes(context)
    yield from spare
    for old in _old_folders(context):
        removal = RemoveFolder.of(old)
        if context.exists(removal.ref(context)) and not _why_it_stays(old, spare, context):
            yield Ref(old.relocation.side, OLD_FOLDER, old.claim.namespace, f"{old.claim.name}/{old.volume.name}")


@dataclass(frozen=True)
class KeptDirectory:
    """A directory that `finish` does not delete."""

    side: str
    description: str
    deletion: str  # a command; "": another volume uses it

    @property
    def warning(self) -> str:
        advice = f". If you do not need it, delete it: `{self.deletion}`" if self.deletion else ""
        return f"A directory stays, {self.description}{advice}"


def directories_that_stay(context: Context) -> Iterator[KeptDirectory]:
    """A new one stays if a rollback has gone without its files."""
    spare = _spare_volumes(context)
    for old in _old_folders(context):
        for folder, why in ((old, _why_it_stays(old, spare, context)), (old.other, "no PVC uses it, and it may be the last copy")):
            removal = RemoveFolder.of(folder)
            own = removal.ref(context)
            if why and own not in spare and (volume := context.get(own).object) is not None:
                command = "".join(fix.to_copy for fix in removal.deletion(volume, context))
                yield KeptDirectory(own.system, f"PV {own.name} for {path_on_node(place_of(volume))}: {why}", command)


def _old_folders(context: Context) -> Iterator[Folder]:
    """Where K3s has ended, its folders have ended with its disks or stay on them."""
    for name, task in context.plan.tasks.items():
        for relocation in relocations_of_task(f"task/{name}", context) if task.destination is not None else ():
            if relocation.side in context.sides and not relocation.is_rollback:
                yield from (Folder(relocation, volume, "old") for volume in relocation.volumes)


def _spare_volumes(context: Context) -> list[Ref]:
    """Ours for the new folders that another volume leads to."""
    drops = [DropOwnVolume.of(old.other) for old in _old_folders(context)]
    return [drop.ref(context) for drop in drops if not drop.reason_to_leave(context)]


def _why_it_stays(old: Folder, spare: list[Ref], context: Context) -> str:
    if not context.exists(Ref(old.relocation.side, "Node", "", old.machine)):
        return "its Node was deleted"
    return RemoveFolder.of(old).why_it_stays(context, [ref.name for ref in spare])


def removal_of(ref: Ref) -> RemoveFolder:
    """The step for an old folder of that list."""
    return RemoveFolder("source" if ref.system == "source" else "target", ref.namespace, *ref.name.split("/"))
