"""The objects of a cluster by kind, for the code that writes a plan.

ConfigMaps, environment variables and inline settings can contain secrets. That code writes only names, sizes, addresses and paths.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from portkey_migrate.inspection.assignment.objects import ClusterObjects, Object


@dataclass(frozen=True)
class Contents:
    """The objects of one cluster. It has the method `list` of a `Context`, so that code for both can be shared."""

    objects: Mapping[str, Sequence[Object]]
    unread: Mapping[str, str] = field(default_factory=dict)  # a kind → why its objects are unknown

    @classmethod
    def of(cls, cluster: ClusterObjects) -> Contents:
        return cls({kind: cluster.list(kind) for kind in dict.fromkeys(key.kind for key in cluster)}, cluster.unread)

    @cached_property
    def cluster(self) -> ClusterObjects:
        return ClusterObjects.from_manifests(self.all(*self.objects), self.unread)

    def list(self, system: str, kind: str, namespace: str = "") -> Sequence[Object]:
        return self.cluster.list(kind, namespace)

    def all(self, *kinds: str) -> Sequence[Object]:
        return [manifest for kind in kinds for manifest in self.objects.get(kind, ())]
