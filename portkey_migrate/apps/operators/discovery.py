"""Finds the objects in which an operator of no known product keeps what it cannot compute again."""

from collections.abc import Iterable, Iterator
from collections.abc import Set as AbstractSet

from portkey_migrate.apps.operators.status import carried_status
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind
from portkey_migrate.core.model.operator_state import OperatorState
from portkey_migrate.inspection.assignment.assignment import AssignedApp, Assignment
from portkey_migrate.inspection.assignment.objects import Object, is_custom, products_of
from portkey_migrate.inspection.objects import writers
from portkey_migrate.inspection.objects.object_rules import is_unknown


def state_of_app(assigned: AssignedApp, assignment: Assignment) -> OperatorState:
    """A ConfigMap of an app is left to its operator, which renders it for the stopped copy and again for the running one."""
    moving = {*assigned.owned, *assigned.shared}
    namespaces = {key.namespace for key in (*moving, *assignment.platform)}  # an owner without one can have Secrets where Talos has none yet
    secrets = {key for key in (*moving, *assigned.created) if key.kind == "Secret" and key.namespace in namespaces}
    pairs = (pair for pair in _with_owners(secrets, assignment) if is_of_an_unknown_operator(pair[1]) and assignment.index.top(pair[1]) in moving)
    return _state(pairs, moving, assignment)


def state_of_copies(copied: Iterable[ObjectKey], new: AbstractSet[ObjectKey], assignment: Assignment) -> OperatorState:
    """`new`: the copies that this run of a task creates. Any other has been in use on Talos, so it keeps what it has there."""
    pairs = _with_owners((key for key in copied if key.kind in ("Secret", "ConfigMap")), assignment)
    return _state((pair for pair in pairs if not new.isdisjoint(pair) and not products_of(pair[1])), new, assignment)


def is_named_by(reference: Object, owner: ObjectKey) -> bool:
    """Whether an item of `ownerReferences` names an object."""
    group = str(reference.get("apiVersion", "")).rpartition("/")[0]
    return (group, reference["kind"], reference["name"]) == (*group_and_kind(owner.kind), owner.name)


def _state(pairs: Iterable[tuple[ObjectKey, ObjectKey]], copied: Iterable[ObjectKey], assignment: Assignment) -> OperatorState:
    with_status = (key for key in copied if is_of_an_unknown_operator(key) and carried_status(assignment.objects.get(key)))
    return OperatorState(tuple(sorted((str(setting), str(owner)) for setting, owner in pairs)), tuple(sorted(map(str, with_status))))


def _with_owners(settings: Iterable[ObjectKey], assignment: Assignment) -> Iterator[tuple[ObjectKey, ObjectKey]]:
    """The other writers take a copy over by its annotations."""
    for key in settings:
        manifest = assignment.objects.get(key)
        if manifest is None or writers.writer_of(manifest) is not writers.OTHER_CONTROLLER:
            continue
        for reference in manifest["metadata"].get("ownerReferences") or ():
            group = str(reference.get("apiVersion", "")).rpartition("/")[0]
            if owner := assignment.index.find(f"{reference['kind']}.{group}".rstrip("."), key.namespace, reference["name"]):
                yield key, owner


def is_of_an_unknown_operator(key: ObjectKey) -> bool:
    return is_unknown(key.kind) and is_custom(key) and not products_of(key)
