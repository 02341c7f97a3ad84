"""What the journal says about the copies back of an app: whether Talos has writes that K3s lacks, and how a rollback goes on without a copy."""

from collections.abc import Container, Iterable, Sequence
from dataclasses import replace

from portkey_migrate.data.cloudnative_pg.replication import AdmitClients, OfCluster, Promote, StopWrites
from portkey_migrate.data.copy.copies import Pass
from portkey_migrate.data.copy.kept_claims import has_had_claim
from portkey_migrate.data.copy.kept_place import NO_STORE
from portkey_migrate.data.copy.steps import NO_ROOM_TO_KEEP, CopyVolume
from portkey_migrate.data.copy.volume_copy.errors import KEPT_IS_MISSING
from portkey_migrate.journal.rows import NewRow, Row
from portkey_migrate.moves.recorded import stored_items
lazy from portkey_migrate.core.cluster.context import Context
lazy from portkey_migrate.core.errors import MigrateError
lazy from portkey_migrate.journal.writer import Journal


def copy_back(row: Row | NewRow) -> CopyVolume | None:
    """The step of a row, if it copies a volume from Talos to K3s."""
    item = stored_items.from_data(row.item)
    return item if isinstance(item, CopyVolume) and item.copies_back else None


def replication_back(row: Row | NewRow) -> OfCluster | None:
    """The step of a row, if it brings the transactions of a cluster of CloudNativePG from Talos to K3s."""
    item = stored_items.from_data(row.item)
    return item if isinstance(item, OfCluster) and item.copies_back else None


def cannot_keep(error: MigrateError) -> bool:
    """Whether a copy has failed only because it could not save what it replaces."""
    result = error.result
    return result is not None and result.reason in (NO_ROOM_TO_KEEP, NO_STORE, KEPT_IS_MISSING)


def may_keep_in_volume(step: CopyVolume | None, error: MigrateError, context: Context) -> bool:
    """Whether a copy back has failed for lack of a claim for kept files, or of room in its store."""
    if step is None or step.keeps_in_volume or error.result is None:
        return False
    reason = error.result.reason
    return reason == NO_STORE or (reason == NO_ROOM_TO_KEEP and not step.kept_files(context).named_claim)


def exposures(rows: Sequence[NewRow], context: Context) -> dict[str, str]:
    """By the label of a volume for whose kept files the plan names a claim of the app: what the question says about it."""
    volumes = {step.label: step.kept_files(context) for step in map(copy_back, rows) if step is not None}
    return {label: files.forecast(why) for label, files in volumes.items() if files.named_claim and (why := files.why_exposed())}


def lacking_stores(rows: Sequence[Row | NewRow], context: Context) -> dict[str, str]:
    """By the label of a volume whose copy back needs a store: why K3s would give it none."""
    steps = (step for step in map(copy_back, rows) if step is not None and not (step.overwrites or step.keeps_in_volume))
    volumes = {step.label: step.kept_files(context) for step in steps}
    return {label: why for label, files in volumes.items() if not files.named_claim and (why := files.why_exposed())}


def begun_without_claim(earlier: Sequence[Row], context: Context) -> set[str]:
    """The volumes whose copy back has begun, and is not known to have had a claim for kept files. One that has never mounted must not be awaited."""
    begun = [(row, step) for row in earlier if row.attempt and (step := copy_back(row)) is not None]
    waived = {step.label for _, step in begun if step.overwrites or step.keeps_in_volume}
    with_claim = {step.label for row, step in begun if has_had_claim(Pass.of(step.ref(context)), row.change if row.done_at else None, context)}
    return {step.label for _, step in begun} - (with_claim - waived)


def keeping_in_volumes(rows: Sequence[NewRow], labels: Container[str]) -> list[NewRow]:
    """The rows of a rollback in which the copies back of these volumes need no store."""
    out = []
    for row in rows:
        step = copy_back(row)
        if step is not None and step.label in labels:
            out.append(replace(row, item=stored_items.to_data(replace(step, keeps_in_volume=True))))
        else:
            out.append(row)
    return out


def overwriting(rows: Sequence[NewRow]) -> list[NewRow]:
    """The rows of a rollback whose copies back save nothing."""
    return [row if (step := copy_back(row)) is None else replace(row, item=stored_items.to_data(replace(step, overwrites=True))) for row in rows]


def without_returned_clusters(rows: Sequence[NewRow], earlier: Sequence[Row]) -> list[NewRow]:
    """The rows without the replication of clusters whose last transaction has arrived. That cannot be proved again: their Pods on Talos are gone."""
    done = (replication_back(row) for row in earlier if row.done_at is not None)
    returned = {step.on("source") for step in done if isinstance(step, StopWrites)}
    return [row for row in rows if (step := replication_back(row)) is None or step.on("source") not in returned]


def half_overwritten(earlier: Sequence[Row]) -> list[str]:
    """The claims on K3s that a copy back has begun to overwrite without saving anything, and has not finished."""
    steps = [(row, step) for row in earlier if row.attempt and (step := copy_back(row)) is not None]
    return sorted({step.label for _, step in steps if step.overwrites} - {step.label for row, step in steps if step.effect and row.done_at})


def untouched(earlier: Sequence[Row], context: Context) -> set[str]:
    """The claims on K3s whose copy back was begun, and whose receiver has never started."""
    steps = (copy_back(row) for row in earlier if row.attempt)
    return {step.label for step in steps if step is not None and step.has_written_nothing(context)}


def has_attempt(rows: Iterable[Row], effect: str) -> bool:
    return any(row.attempt and row.item.get("effect") == effect for row in rows)


def without_copies(rows: Sequence[NewRow], earlier: Sequence[Row], unchanged: Container[str] = (), no_claim: Container[str] = ()) -> list[NewRow]:
    """The rows of a rollback without its copies back. `earlier`: the rows of rollbacks that have not ended. A copy that they began is undone.

    `no_claim`: the volumes whose copy is undone without a claim for kept files.
    """
    steps = (copy_back(row) for row in earlier if row.attempt and not has_attempt(earlier, "starts:source"))
    begun = {(step.namespace, step.claim) for step in steps if step is not None}
    out: list[NewRow] = []
    for row in rows:
        step = copy_back(row)
        if step is None:
            out += [] if replication_back(row) else [row]
        elif step.effect and (step.namespace, step.claim) in begun:
            for other in step.replacement(has_written=step.label not in unchanged):
                item = replace(other, keeps_in_volume=True) if isinstance(other, CopyVolume) and step.label in no_claim else other
                out.append(NewRow(item.name, stored_items.to_data(item)))
    return out


def target_has_writes(journal: Journal, subject_id: str, first_state: str) -> bool:
    """Whether the app has run on the present volumes of Talos, and a rollback has not copied all of them back."""
    found, has_started, not_returned = False, False, set[tuple[str, str]]()
    for transition in journal.transitions(subject_id):
        rows = journal.rows(transition.id)
        has_started = has_started or has_attempt(rows, "starts:target")
        for row in rows:
            if (
                row.done_at is not None
                and str(row.item.get("effect")).startswith("copies:")
                and isinstance(step := stored_items.from_data(row.item), CopyVolume)
            ):
                (not_returned.discard if step.copies_back else not_returned.add)((step.namespace, step.claim))
            if row.attempt and isinstance(step := stored_items.from_data(row.item), (Promote, AdmitClients, StopWrites)) and step.side == "target":
                if isinstance(step, Promote) and step.refuses_clients:
                    continue
                is_returned = isinstance(step, StopWrites) and row.done_at is not None
                (not_returned.discard if is_returned else not_returned.add)((step.namespace, step.cluster))
        if transition.direction == "back" and transition.outcome == "done":
            found = transition.reaches != first_state and (found or (has_started and bool(not_returned)))
            has_started, not_returned = False, set()
    return found
