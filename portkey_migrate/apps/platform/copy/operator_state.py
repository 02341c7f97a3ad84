"""Chooses the copies of a task that get an operator's state from K3s. One that has been in use on Talos keeps what it has there."""

from collections.abc import Collection

from portkey_migrate.apps.operators.discovery import state_of_copies
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.operator_state import OperatorState
from portkey_migrate.inspection.assignment.objects import read_cluster
from portkey_migrate.inspection.platform.planned_copy import read_fates


def operator_state_of(keys: Collection[ObjectKey], context: Context) -> OperatorState:
    """Of those objects of a run that Talos lacks, or has from a run that has failed."""
    fates = read_fates(context)
    in_use = set(read_cluster(context, "target")) - _unfinished(context) if keys and context.has_target else set()
    return state_of_copies(fates.to_copy.union(fates.last, keys), set(keys) - in_use, fates.assignment)


def _unfinished(context: Context) -> set[ObjectKey]:
    changes = (row.change for row in context.migration.rows_since_done(context.subject) if row.change is not None)
    return {ObjectKey(change.ref.kind, change.ref.namespace, change.ref.name) for change in changes if change.call == "create"}
