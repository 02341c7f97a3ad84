"""Treats the field managers of an object, and the marks of its deployer, as an object of their own, `Ownership`.

The annotation in which `kubectl apply` keeps its manifest can hold the values of a Secret, so only this package reads it.
"""

import json
from collections.abc import Collection

from portkey_migrate.core.cluster.managed_fields import Object
from portkey_migrate.core.cluster.names import LAST_APPLIED
from portkey_migrate.core.model import Fields, Observation, Ref, value_at
from portkey_migrate.core.model.changes import annotation_path
lazy from portkey_migrate.systems.kube.reader import Reader

KIND = "Ownership"
#: The field of an observation that has the fields of the next patch. It is never recorded.
NEXT_PATCH = "next-patch"
#: The only field of a change of any other kind that is sent as that patch, because its values can be secret.
IS_PATCHED = "is-patched"
#: A field of a change that stands for annotations of the object in `copy-of`: their names.
COPY_ANNOTATIONS = "copy-annotations"
#: Beside it: the fields of `spec` that the copy of the last applied manifest lacks.
NOT_APPLIED = "not-applied"
_LAST_APPLIED = annotation_path(LAST_APPLIED)


def ref_of(owned: Ref) -> Ref:
    return Ref(owned.system, KIND, owned.namespace, f"{owned.kind}/{owned.name}")


def object_of(part: Ref) -> Ref:
    """The object to which an `Ownership` or a `Template` belongs."""
    kind, _, name = part.name.partition("/")
    return Ref(part.system, kind, part.namespace, name)


def read(kube: Reader, ref: Ref) -> Observation:
    """The object with its managers and the names of its fields. The last applied manifest and the values of a Secret are empty."""
    place = object_of(ref)
    found = kube.raw(place.kind, place.namespace, place.name)
    if found is None:
        return Observation(None)
    kind, metadata = kube.kind(place.kind), found["metadata"]
    annotations = {name: "" if name == LAST_APPLIED else value for name, value in (metadata.get("annotations") or {}).items()}
    shown = {"apiVersion": kind.api_version, "kind": kind.kind, **found, "metadata": {**metadata, "annotations": annotations}}
    if place.kind == "Secret":
        shown["data"] = dict.fromkeys(found.get("data") or (), "")
    return Observation(shown, str(metadata.get("resourceVersion", "")), str(metadata.get("uid", "")), "deletionTimestamp" in metadata)


def copied_annotations(original: Object | None, names: Collection[str], not_applied: Collection[str]) -> Fields:
    """The fields to send in place of `COPY_ANNOTATIONS`."""
    fields = {path: value for path in map(annotation_path, names) if (value := value_at(original, path)) is not None}
    if not_applied and (applied := _applied(original)):
        spec = {field: value for field, value in (applied.get("spec") or {}).items() if field not in not_applied}
        fields[_LAST_APPLIED] = _text({**applied, "spec": spec})
    return fields


def with_applied_content(replaced: Object | None, original: Object | None) -> Fields:
    """For a patch that gives an object the content of another one: `kubectl apply` removes only the keys that its last manifest had."""
    own, other = _applied(replaced), _applied(original)
    return {_LAST_APPLIED: _text({**other, "metadata": own.get("metadata", {})})} if own and other else {}


def has_last_applied(manifest: Object | None) -> bool:
    return value_at(manifest, _LAST_APPLIED) is not None


def _applied(manifest: Object | None) -> Object:
    try:
        applied = json.loads(value_at(manifest, _LAST_APPLIED) or "{}")
    except ValueError:
        return {}
    return applied if isinstance(applied, dict) else {}


def _text(manifest: Object) -> str:
    return json.dumps(manifest, separators=(",", ":"), sort_keys=True) + "\n"
