"""Notices that the clusters are ahead of this folder: another journal migrates them, or a newer copy of this one.

The Lease tells it. A migration whose role may not write the Lease is recognized by the temporary objects of its moves.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from portkey_migrate.core.cluster.names import MADE_BY, is_key, key_prefix, lineage_of
from portkey_migrate.core.errors import Locked, NotServed, OlderJournal, OtherJournal, SendError, Unreachable
from portkey_migrate.core.hints import Hint
from portkey_migrate.core.model import CLUSTERS
lazy from portkey_migrate.core.ports import Clock
lazy from portkey_migrate.moves.control.clusters import Connected
lazy from portkey_migrate.systems.kube.api import Kube
lazy from portkey_migrate.systems.kube.lease import Lease, LeaseApi

RESTORE = "migrate state restore"
#: The kinds of entrances, fences and probes.
_TEMPORARY_KINDS = ("Service", "ResourceQuota", "ValidatingAdmissionPolicy", "Ingress")
_NOT_HERE = "a migration of these clusters is under way, and its journal is not here"
_WAY_ON = "Run this command in the directory that has its state/, or restore the journal here"
#: Returns the objects of a side and a kind, for a command that lists them anyway.
Listed = Callable[[str, str], Sequence[Mapping[str, Any]]]


def kubes_of(connected: Connected) -> dict[str, Kube]:
    """The clusters that exist and answer, K3s first."""
    systems: Mapping[str, Any] = connected[0]
    return {side: systems[side] for side in CLUSTERS if side in connected[1]}


def refuse_other_journal(kube: Kube, lease: Lease, journal: Any) -> None:
    """Raises `OtherJournal` or `OlderJournal` if the Lease is not of `journal`."""
    cluster = CLUSTERS[kube.side]
    if lease.journal != journal.lineage:
        raise OtherJournal(_NOT_HERE, why=f"{described(lease, cluster)}. {_WAY_ON}", hint=RESTORE)
    if lease.position > journal.position():
        what = "this journal is an older copy: the migration has continued without it"
        raise OlderJournal(what, why=f"{described(lease, cluster)}. {_WAY_ON}", hint=RESTORE)


def refuse_objects_of_others(kubes: Sequence[Kube], journal: Any, listed: Listed | None = None) -> None:
    """For clusters without a Lease. A migration that has changed something is not refused: it must be able to end, whatever another has left."""
    if journal.position().attempts:
        return
    # Each move begins on Talos if that exists, and K3s keeps its fences after a migration. So only the last cluster is searched.
    for kube in kubes[-1:]:
        if found := next(_objects_of_others(kube, journal.lineage, listed), ""):
            raise OtherJournal(_NOT_HERE, why=f"{CLUSTERS[kube.side]} has the {found}, which a move has created. {_WAY_ON}", hint=RESTORE)


def refuse_running_command(kube: Kube, lease: Lease) -> None:
    """Raises `Locked` if a command holds the Lease."""
    if lease.is_live:
        why = f"{described(lease, CLUSTERS[kube.side])}. If that command has died, its Lease expires in {lease.seconds_left + 1:.0f} s"
        raise Locked("another operator is moving this cluster", why=why, hint=Hint(RESTORE, "if the other computer is lost"))


def described(lease: Lease, cluster: str) -> str:
    """Who holds a Lease, or held it last."""
    command = f"`migrate {lease.command}` of plan {lease.plan}"
    if lease.is_live:
        return f"The Lease on {cluster} says that {lease.operator} runs {command}"
    until = f" until {lease.renewed:%Y-%m-%d %H:%M:%S} UTC" if lease.renewed is not None else ""
    return f"The Lease on {cluster} says that {lease.operator} ran {command}{until}"


def other_migration_in(kubes: Sequence[Kube], journal: Any, clock: Clock, listed: Listed | None = None) -> Locked | None:
    """The error for a migration that `journal` does not describe, or None. It changes nothing, and leaves out what cannot be read."""
    try:
        for kube in kubes if listed is None else kubes[:1]:  # both Leases say the same, and a read-only command saves the call
            with suppress(SendError):
                if (lease := LeaseApi(kube, clock).read()) is not None:
                    refuse_other_journal(kube, lease, journal)
        refuse_objects_of_others(kubes, journal, listed)
    except Locked as error:
        # The journal of a finished migration still describes its apps when the next migration has begun.
        if isinstance(error, OlderJournal) or not journal.position().attempts:
            return error
    return None


def refuse(error: Locked) -> None:
    """What most commands do about another migration."""
    raise error


def watcher(journal: Any, clock: Clock, on_found: Callable[[Locked], None], listed: Listed | None = None) -> Callable[[Connected], None]:
    """For a read-only command: looks once, when the clusters are first used. It looks again if `on_found` has raised an error."""
    has_looked = False

    def look(connected: Connected) -> None:
        nonlocal has_looked
        if not has_looked and (error := other_migration_in([*kubes_of(connected).values()], journal, clock, listed)):
            on_found(error)
        has_looked = True

    return look


def _objects_of_others(kube: Kube, lineage: str, listed: Listed | None) -> Iterator[str]:
    """The temporary objects of other journals. The objects of an app keep their annotation after a migration, so they tell nothing."""
    for kind in _TEMPORARY_KINDS:
        try:
            objects = listed(kube.side, kind) if listed is not None else kube.list(kind)[0]
        except (Unreachable, NotServed) as error:
            if isinstance(error, Unreachable) and error.is_outage:
                raise
            continue
        for metadata in (found["metadata"] for found in objects):
            key = (metadata.get("annotations") or {}).get(MADE_BY, "")
            if metadata["name"].startswith("pm-") and is_key(key) and lineage_of(key) != key_prefix(lineage):
                yield f"{kind} {'/'.join(filter(None, (metadata.get('namespace'), metadata['name'])))}"
