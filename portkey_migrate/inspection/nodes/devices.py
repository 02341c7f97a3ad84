"""Recognizes the devices of a Pod that a person can plug into another machine, such as a Zigbee stick. A GPU stays in its machine."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.cluster.programs import Entries, no_entries, programs_of
from portkey_migrate.core.model import value_at

#: In the path of a device, in the resource of a device plugin, or in a label of a node.
_PLUGGED_IN = re.compile(
    r"(?i)usb|serial|ttyACM|hidraw|zigbee|z-?wave|conbee|skyconnect|sonoff|coral|sdr\b|rtl.?433|bluetooth|dongle|tuner|printer|\bdvb|/(video|sr)\d?$"
)
_COMMENT = re.compile(r"^[ \t]*#.*", re.MULTILINE)
_PATH = re.compile(r"/dev/[\w/.-]+")


def has_portable_device(spec: Mapping[str, Any], entries: Entries = no_entries) -> bool:
    """Whether Pods mount or request such a device. A privileged container has all devices, so its settings and its choice of nodes tell."""
    programs = programs_of(spec, entries)
    folders = [str(value_at(volume, "hostPath.path")).rstrip("/") for volume in spec.get("volumes") or []]
    names = [folder for folder in folders if folder.startswith("/dev/") and not folder.startswith("/dev/disk/")]
    for program in programs:
        names += value_at(program.spec, "resources.limits") or {}
    # An init container is often privileged only to change a setting of the kernel.
    if "/dev" in folders or any(value_at(program.spec, "securityContext.privileged") for program in programs if program.keeps_running):
        for program in programs:
            names += _PATH.findall(_COMMENT.sub("", "\n".join(program.texts)))
        names += [str(spec.get("nodeSelector")), str(value_at(spec, "affinity.nodeAffinity"))]
    return any(map(_PLUGGED_IN.search, names))
