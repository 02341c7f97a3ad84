"""How much of a disk Talos leaves for volumes and images (facts/talos#room-on-the-disk)."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from typing import Any

from portkey_migrate.core.model import value_at

GIB = 2**30
_SYSTEM = 6 * GIB  # the partitions before EPHEMERAL, the images of Kubernetes, etcd and logs
_USABLE = 0.85  # above this share, the kubelet evicts Pods
_UNPACKED = 2  # a Node lists the compressed size of an image


def room_on(disk: float) -> float:
    return disk * _USABLE - _SYSTEM


def disk_for(content: float) -> int:
    """The GiB of a disk with room for this many bytes, in steps of 10."""
    return math.ceil((content + _SYSTEM) / _USABLE / GIB / 10) * 10


def image_bytes(nodes: Iterable[Mapping[str, Any]], pods: Iterable[Mapping[str, Any]]) -> int:
    """An estimate for one copy of each image that these Pods run."""
    used = {status.get("imageID") for pod in pods for status in value_at(pod, "status.containerStatuses") or ()}
    images = (image for node in nodes for image in value_at(node, "status.images") or ())
    return _UNPACKED * sum({name: int(image.get("sizeBytes") or 0) for image in images for name in image.get("names") or () if name in used}.values())
