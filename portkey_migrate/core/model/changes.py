"""Objects of external systems, and changes of their fields."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Literal, NamedTuple

from portkey_migrate.core.model.kind_names import kind_name_of

#: Field path to JSON value. A path is kubectl's jsonpath without braces: `spec.replicas`,
#: `metadata.annotations.argocd\.argoproj\.io/refresh` (a dot inside a key is escaped). Lists are one value.
#: `None` means that the field does not exist.
Fields = Mapping[str, Any]
Side = Literal["source", "target"]
#: What each side is called on screens.
CLUSTERS: Mapping[str, str] = {"source": "K3s", "target": "Talos"}
Direction = Literal["forward", "back"]

_DOT = re.compile(r"(?<!\\)\.")


def split_path(path: str) -> list[str]:
    r"""The keys of a field path: `a.b\.c` is `["a", "b.c"]`."""
    if "\\" not in path:
        return path.split(".")
    return [key.replace("\\.", ".") for key in _DOT.split(path)]


def escape_key(key: str) -> str:
    """A key with its dots escaped for use in a field path."""
    return key.replace(".", "\\.")


def annotation_path(name: str) -> str:
    return f"metadata.annotations.{escape_key(name)}"


def value_at(nested: Any, path: str) -> Any:
    """The value at a field path, or None if any part of the path is missing."""
    for key in split_path(path):
        if not isinstance(nested, (dict, Mapping)) or key not in nested:  # the test for a dict is several times as fast
            return None
        nested = nested[key]
    return nested


def unflatten(fields: Fields) -> dict[str, Any]:
    """Turns field paths into a nested object for a POST or a merge patch. None is kept, because a merge patch removes a field with it."""
    out: dict[str, Any] = {}
    for path, value in fields.items():
        *parents, last = split_path(path)
        target = out
        for key in parents:
            target = target.setdefault(key, {})
        target[last] = value
    return out


def flatten(nested: Mapping[str, Any], prefix: str = "") -> dict[str, Any]:
    """Turns a nested object into field paths. Lists and empty objects are values."""
    out: dict[str, Any] = {}
    for key, value in nested.items():
        path = f"{prefix}.{escape_key(key)}" if prefix else escape_key(key)
        if isinstance(value, Mapping) and value:
            out.update(flatten(value, path))
        else:
            out[path] = value
    return out


@dataclass(frozen=True, order=True)
class Ref:
    """Identifies an object by system, kind, namespace and name."""

    system: str  # "source" | "target" (a cluster's API) | "proxmox" | "ceph" | "people"
    kind: str  # the Kubernetes adapter knows its group, version and resource
    namespace: str  # "" for cluster-wide
    name: str  # "": all objects of this kind in the namespace, for a watch

    def __str__(self) -> str:
        place = f"{self.namespace}/" if self.namespace and self.namespace != self.name else ""
        return f"{self.kind} {place}{self.name}@{self.system}"


@dataclass(frozen=True)
class Observation:
    """An object as it was read. `object` is None if it does not exist."""

    object: Mapping[str, Any] | None
    version: str = ""  # resourceVersion, or what the system has instead; "" if the object does not exist
    uid: str = ""
    deleting: bool = False  # it was deleted, but has finalizers

    def fields(self, paths: Sequence[str]) -> Fields | None:
        return None if self.object is None else {path: value_at(self.object, path) for path in paths}


def matches(observed: Mapping[str, Any] | None, wanted: Fields | None) -> bool:
    """Whether an object has the wanted values. Other fields are not compared."""
    if observed is None or wanted is None:
        return observed is None and wanted is None
    return all(value_at(observed, path) == value for path, value in wanted.items())


def contains(found: Any, wanted: Any) -> bool:
    """Whether an object has all wanted fields. It can have more, also in the items of its lists. `wanted`: paths, or a nested value."""
    if isinstance(wanted, Mapping):
        return all(contains(value_at(found, path), value) for path, value in wanted.items())
    if isinstance(wanted, list):
        return isinstance(found, list) and len(found) == len(wanted) and all(map(contains, found, wanted, strict=True))
    return bool(found == wanted)


@dataclass(frozen=True)
class Change:
    """The fields of one object before and after a step. The call and its undo are derived from them."""

    ref: Ref
    before: Fields | None  # only fields that the step changes; None: the object does not exist
    after: Fields | None
    sent_only: Fields = field(default_factory=dict)  # sent but never compared; for a DELETE, the fields by which the object is recognized
    uid: str = ""  # for an undo: the uid of the only object that it may change, because another object can have the same name

    @property
    def call(self) -> Literal["create", "patch", "delete"]:
        if self.before is None:
            return "create"
        return "delete" if self.after is None else "patch"

    @property
    def inverse(self) -> Change:
        return replace(self, before=self.after, after=self.before, sent_only={})

    @property
    def is_noop(self) -> bool:
        """Whether the object already had the wanted values, so that there is nothing to send or to undo."""
        return self.before == self.after

    def is_taken_back_by(self, other: Change) -> bool:
        """Whether another change gives each changed field its old value again. It may change further fields as well."""
        if other.ref != self.ref or self.before is None or self.after is None or other.after is None:
            return (other.ref, other.after) == (self.ref, self.before)
        return all(path in other.after and other.after[path] == old for path, old in self.before.items() if old != self.after.get(path))

    def replaced(self, observed: Observation) -> bool:
        """Whether another object has this name now, because the original one was deleted."""
        return bool(self.uid) and observed.object is not None and observed.uid != self.uid

    def compare(self, observed: Observation) -> Literal["before", "after", "elsewhere"]:
        if self.replaced(observed):
            return "after"  # nothing is left to undo
        if observed.deleting:
            return "after" if self.after is None else "elsewhere"
        if matches(observed.object, self.after):
            return "after"
        return "before" if matches(observed.object, self.before) else "elsewhere"


class ObjectKey(NamedTuple):
    """Identifies an object within a cluster. As text it is `KIND/namespace/name`, as in a recorded inventory."""

    kind: str  # as `model.kind_name` gives it
    namespace: str  # "" for a cluster-wide object
    name: str

    @classmethod
    def of(cls, manifest: Mapping[str, Any]) -> ObjectKey:
        return cls(kind_name_of(manifest), str(manifest["metadata"].get("namespace") or ""), str(manifest["metadata"]["name"]))

    @classmethod
    def parse(cls, text: str) -> ObjectKey:
        return cls(*text.split("/", 2))

    def ref(self, side: str) -> Ref:
        return Ref(side, *self)

    @property
    def as_in_plans(self) -> str:
        """As `copies` and `leave-behind` name the object: without an empty namespace."""
        return "/".join(filter(None, self))

    def __str__(self) -> str:
        return "/".join(self)
