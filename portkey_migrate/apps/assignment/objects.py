"""All objects of a cluster as plain data."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from portkey_migrate.core.cluster.shared_context import OBJECTS_OF
from portkey_migrate.core.model.model_object_key import ObjectKey
from portkey_migrate.systems.kube.listings import INCOMPLETE

if TYPE_CHECKING:
    from portkey_migrate.core.cluster.context import Context
    from portkey_migrate.core.ports import System


Manifest = Mapping[str, Any]


class ClusterObjects:
    """The objects of one cluster. Secrets have no values, but ConfigMaps and environment variables do: never print a manifest."""

    def __init__(self, manifests: Iterable[Manifest], kinds: Mapping[str, bool], unread: Mapping[str, str]) -> None:
        self.kinds = kinds  # each kind that the cluster serves → whether it is namespaced
        self.unread = unread  # a kind, or `*.GROUP` → why its objects are unknown
        self._by_key = {ObjectKey.of(manifest): manifest for manifest in manifests}
        self._by_place: dict[tuple[str, str], list[Manifest]] = {}
        for key, manifest in self._by_key.items():
            for namespace in {"", key.namespace}:
                self._by_place.setdefault((key.kind, namespace), []).append(manifest)

    @classmethod
    def from_manifests(cls, manifests: Iterable[Manifest], unread: Mapping[str, str] | None = None) -> ClusterObjects:
        """A cluster that serves the kinds of these objects. A kind is namespaced if its objects have a namespace."""
        manifests = list(manifests)
        return cls(manifests, {key.kind: bool(key.namespace) for key in map(ObjectKey.of, manifests)}, unread or {})

    def get(self, key: ObjectKey) -> Manifest | None:
        return self._by_key.get(key)

    def list(self, kind: str, namespace: str = "") -> Sequence[Manifest]:
        """The objects of a kind, in one namespace or in all."""
        return self._by_place.get((kind, namespace), ())

    def items(self) -> Iterable[tuple[ObjectKey, Manifest]]:
        return self._by_key.items()

    def has_whole(self, kind: str) -> bool:
        """Whether these are all objects of a kind, each with its `spec` and `status`, so that a check needs no list of its own."""
        return kind in self.kinds and kind not in self.unread and kind not in INCOMPLETE

    def __contains__(self, key: object) -> bool:
        return key in self._by_key

    def __iter__(self) -> Iterator[ObjectKey]:
        return iter(self._by_key)

    def __len__(self) -> int:
        return len(self._by_key)


def read_cluster(context: Context, side: str) -> ClusterObjects:
    """All objects of a cluster. They are read once for all contexts that share their reads, and again after `refresh`."""
    return context.remembered(OBJECTS_OF.format(side), lambda: read_objects(context.systems[side]))


def read_objects(cluster: System) -> ClusterObjects:
    """All objects of a cluster as they are now, with one paged LIST for each kind."""
    answer = cluster.ask("all-objects")
    return ClusterObjects(answer["objects"], answer["kinds"], answer["unread"])
