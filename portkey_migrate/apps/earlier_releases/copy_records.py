"""What releases up to 0.5.0 have recorded of an object that a task has copied."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, override

from portkey_migrate.apps.copies.copy_record import Record
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import Details
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.systems.kube import kube_of

#: The kinds of the steps that have recorded nothing in the first releases.
_SEEDING_STEPS = ("seed-secret", "seed-object", "seed-config-map")


class _RecordOfAllFields(Record):
    """Its HMACs are of all fields outside `metadata` and `status`, or empty. The copy can lack labels of its original."""

    ignored = ("metadata.",)

    @override
    def has_content(self, key: ObjectKey, side: str, manifest: Object, context: Context) -> bool:
        return kube_of(context, side).digest(*key, ()) == self.digest_on(side)


@dataclass(frozen=True)
class _Written(Details):
    content: Mapping[str, str] | None = None  # by side, the HMAC
    healthy: Sequence[str] = ()


def record_in(row: Any) -> Record | None:
    """A CRD without HMACs gets no record, because it would differ by the defaults of Talos."""
    step = row.item["step"]["kind"]
    written = _Written.of(row.result) or _Written()
    if written.content is not None:
        return _RecordOfAllFields(written.content["source"], written.content["target"], "", written.healthy, step)
    is_definition = row.change is not None and row.change.ref.kind == "CustomResourceDefinition"
    if row.done_at is not None and step in _SEEDING_STEPS and not is_definition:
        return _RecordOfAllFields("", "", "", written.healthy, step)
    return None
