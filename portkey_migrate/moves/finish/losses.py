"""Says in the owner's terms what `migrate finish` takes away, and what has stayed on K3s. Relays, fences and other helpers are no loss."""

from collections.abc import Iterator, Sequence

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import Ref
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.text import count, listed
from portkey_migrate.data.copy.store import CLAIM
from portkey_migrate.data.relocation.ending import OLD_FOLDER
from portkey_migrate.data.volumes.retention import RestorePolicy
from portkey_migrate.inspection.network.route_addresses import readable
from portkey_migrate.moves.recipes.finish import DISKS
from portkey_migrate.moves.recipes.leftovers import KEPT_FILES


def losses_of(removed: Sequence[Ref]) -> Iterator[str]:
    """Each loss completes the sentence "You give up"."""
    if machines := dict.fromkeys(ref.namespace for ref in removed if ref.kind in DISKS):
        yield f"the K3s disk of {', '.join(machines)}, with everything on it"
    for system, subject in (("proxmox", "VMs in Proxmox"), ("ceph", "volumes in Ceph")):
        if snapshots := sum(ref.system == system and ref.kind == "Snapshot" for ref in removed):
            yield f"{count(snapshots, 'snapshot')} that `migrate` took of {subject}"
    if any(ref.kind in (KEPT_FILES, CLAIM) for ref in removed):
        yield "the files that were kept when a copy replaced them"
    if folders := sum(ref.kind == OLD_FOLDER for ref in removed):
        yield f"the old files of {count(folders, 'volume')} that moved to another node"
    if volumes := sum(ref.kind == RestorePolicy.kind for ref in removed):
        yield f"the Retain policy of {count(volumes, 'PV')}: without it, deleting a PVC deletes its data"


def left_behind(context: Context) -> Iterator[str]:
    """One sentence for each reason. The plans of earlier releases have theirs in `doubts`."""
    plan = context.plan
    given_up = plan.leave_behind.get("objects", ())
    staying = ((reason, name) for name, reason in plan.not_copied.items() if name not in given_up and not _is_on_talos(name, context))
    yield from (f"Left behind, because {reason}: {listed(names, len(names))}" for reason, names in grouped(staying).items())
    yield from (doubt.removesuffix(".") for doubt in plan.doubts if doubt.startswith("Left behind, so on Talos"))


def _is_on_talos(name: str, context: Context) -> bool:
    kind, _, rest = name.partition("/")
    namespace, _, last = rest.rpartition("/")
    manifests = readable(context, "target", kind) if context.has_target else None
    return ObjectKey(kind, namespace, last) in map(ObjectKey.of, manifests or ())
