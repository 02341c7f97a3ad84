"""The room that Longhorn gets on the disks of Talos (facts/longhorn#room-for-replicas)."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

from portkey_migrate.apps.nodes.placement import quantity
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import is_default_class
from portkey_migrate.core.model import Ref, Volume, value_at
from portkey_migrate.core.sizes import GIB

SHARE = 0.7  # of its default disk; Longhorn reserves the rest
_OTHER_PARTITIONS = 3 * GIB
_DEFAULT_REPLICAS = 3
_SETTINGS_FOR_ROOM = re.compile(r"(?i)storage-?(reserved|over-?provisioning)")


class Claim(NamedTuple):
    size: float  # a replica takes all of it, however little the volume contains
    replicas: int


def room_on(disk: float) -> float:
    return (disk - _OTHER_PARTITIONS) * SHARE


def need_of_a_node(context: Context, to_copy: Iterable[Volume], nodes: int) -> float:
    """The bytes of the replicas on one node if they are spread evenly. No node has two of one volume."""
    claims = _claims(context, to_copy)
    return max([sum(claim.size * min(claim.replicas, nodes) / nodes for claim in claims), *(claim.size for claim in claims)])


def _claims(context: Context, to_copy: Iterable[Volume]) -> list[Claim]:
    """The claims of Longhorn that Talos has or gets. A class that it still lacks is expected as on K3s."""
    every = [found for side in context.sides for found in context.list(side, "StorageClass")]
    classes = {found["metadata"]["name"]: found for found in every}
    default = next(filter(is_default_class, reversed(every)), None)
    requests = {
        (volume.namespace, volume.claim): (volume.target_class or ("" if volume.folder else volume.storage_class), volume.target_size or volume.size)
        for volume in to_copy
    }
    for claim in context.list("target", "PersistentVolumeClaim") if context.has_target else ():
        if name := claim["spec"].get("storageClassName"):
            requests[claim["metadata"]["namespace"], claim["metadata"]["name"]] = name, value_at(claim, "spec.resources.requests.storage")
    chosen = ((classes.get(name) if name else default, size) for name, size in requests.values())
    return [
        Claim(quantity(size), int(value_at(found, "parameters.numberOfReplicas") or 0) or _DEFAULT_REPLICAS)
        for found, size in chosen
        if value_at(found, "provisioner") == "driver.longhorn.io"
    ]


def has_own_limits(context: Context) -> bool:
    """Whether the values of Longhorn's chart, in a cluster or in the plan, change how much it places on a disk."""
    settings = [value_at(context.get(Ref(side, "ConfigMap", "longhorn-system", "longhorn-default-setting")).object, "data") for side in context.sides]
    commands = [task.commands.run for task in context.plan.tasks.values()]
    return any(_SETTINGS_FOR_ROOM.search(str(values)) for values in (*settings, *commands))
