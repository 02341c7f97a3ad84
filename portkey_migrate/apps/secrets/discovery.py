"""The Secrets that a move copies with steps of their own."""

from collections.abc import Iterable

from portkey_migrate.apps.workloads.members import Workload
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.assignment import AssignedApp, Assignment
from portkey_migrate.inspection.assignment.references import settings_of
from portkey_migrate.inspection.objects.writers import KUBERNETES, Values, values_of, writer_of


def required_secrets(workload: Workload, assignment: Assignment) -> Iterable[ObjectKey]:
    """The Secrets that the Pods use. Optional ones are included only if they exist.

    A token of a ServiceAccount is not among them. Talos issues its own, and deletes one that is created before its account.
    """
    for name, optional in settings_of(workload.pods, "Secret"):
        key = ObjectKey("Secret", workload.namespace, name)
        secret = assignment.objects.get(key)
        if (secret is None and not optional) or (secret is not None and writer_of(secret) is not KUBERNETES):
            yield key


def generated_secrets(assigned: AssignedApp, assignment: Assignment) -> list[ObjectKey]:
    """Those that would get other values on Talos. Data can depend on one that no Pod reads, such as the password of a database."""
    keys = (key for key in (*assigned.owned, *assigned.shared, *assigned.created) if key.kind == "Secret")
    return sorted(key for key in keys if values_of(assignment.objects[key], assignment.index) is Values.KEPT)
