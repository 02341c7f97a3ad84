"""Recognizes the devices of a Pod that a person can plug into another machine, such as a Zigbee stick. A GPU stays in its machine."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.model import value_at

#: In the path of a device, in the resource of a device plugin, or in a label of a node.
_PLUGGED_IN = re.compile(
    r"(?i)usb|serial|ttyACM|hidraw|zigbee|z-?wave|conbee|skyconnect|sonoff|coral|sdr\b|rtl.?433|bluetooth|dongle|tuner|printer|\bdvb|/(video|sr)\d?$"
)
_PATH = re.compile(r"/dev/[\w/.-]+")


def has_portable_device(spec: Mapping[str, Any]) -> bool:
    """Whether Pods mount or request such a device. A privileged container has all devices, so its settings and its choice of nodes tell."""
    containers = spec["containers"]
    folders = [str(value_at(volume, "hostPath.path")).rstrip("/") for volume in spec.get("volumes") or []]
    names = [folder for folder in folders if folder.startswith("/dev/") and not folder.startswith("/dev/disk/")]
    names += [resource for container in containers for resource in value_at(container, "resources.limits") or {}]
    if "/dev" in folders or any(value_at(container, "securityContext.privileged") for container in containers):
        names += [path for container in containers for path in _PATH.findall(f"{container.get('env')} {container.get('args')}")]
        names += [str(spec.get("nodeSelector")), str(value_at(spec, "affinity.nodeAffinity"))]
    return any(map(_PLUGGED_IN.search, names))
