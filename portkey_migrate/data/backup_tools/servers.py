"""The servers that store backups, and the nodes on which they run."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.objects import ClusterObjects, Object
from portkey_migrate.inspection.nodes.machine_data import MachineData
from portkey_migrate.systems.kube.mentions import MENTIONS

_HOST = re.compile(r"(?:nfs|cifs|https?)://(?:[^/]*@)?(\[[^]]+]|[\w.-]+)")


def in_url(url: object) -> tuple[str, ...]:
    """The server of a URL. `s3://BUCKET@REGION` names none."""
    found = _HOST.match(str(url))
    return (found[1],) if found else ()


def in_secret(cluster: ClusterObjects, namespace: str, name: str, key: str) -> tuple[str, ...]:
    """The Services that one value of a Secret names. The value itself is not known here."""
    mentions = value_at(cluster.get(ObjectKey("Secret", namespace, name)), MENTIONS) or {}
    return tuple(mentions.get(key, "").split())


@dataclass(frozen=True)
class _Read:
    """Lists objects that were read already."""

    cluster: ClusterObjects

    def list(self, system: str, kind: str, namespace: str = "") -> Sequence[Object]:
        return self.cluster.list(kind, namespace)


def nodes_behind(servers: Iterable[str], cluster: ClusterObjects) -> frozenset[str]:
    """The nodes that are one of these servers, or run the Pods of its Service."""
    machines = MachineData(_Read(cluster))
    return frozenset().union(*(machines.nfs_machines(f"{server}:/") for server in servers))
