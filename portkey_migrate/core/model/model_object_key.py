"""The identity of an object within a cluster."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from portkey_migrate.core.model.changes import Ref
from portkey_migrate.core.model.kind_names import kind_name_of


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

    def __str__(self) -> str:
        return "/".join(self)
