"""The devices of Pods and nodes: GPUs with their drivers and runtime classes, which stay in their machine, and USB sticks, which a person can carry.

`migrate init`, the order of a plan and the checks all ask here.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from portkey_migrate.core.cluster.programs import Entries, no_entries, programs_of
from portkey_migrate.core.model import value_at
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.nodes.placement import COMMON, device_of, quantity, requests_of

Spec = Mapping[str, Any]

# ---- drivers ----

#: Each extension of Talos that does no harm without its device, and how the resources, labels and paths begin that show a need for it.
_DRIVERS = {
    "amdgpu": ("amd.com/gpu", "/dev/kfd"),
    "gasket-driver": ("/dev/apex",),
    "i915": ("gpu.intel.com/i915", "intel.feature.node.kubernetes.io/gpu"),
    "xe": ("gpu.intel.com/xe",),
}
DRIVERS_OF_PCS = ("amdgpu", "i915", "xe")
#: With these, a machine without a GPU of NVIDIA does not complete its start (facts/talos#schematics).
NVIDIA_EXTENSIONS = ("nonfree-kmod-nvidia-lts", "nvidia-container-toolkit-lts")
#: The name of the RuntimeClass and of its handler, on K3s and on Talos.
NVIDIA_RUNTIME = "nvidia"
#: NVIDIA's own charts select the nodes with this label too.
NVIDIA_LABEL = "nvidia.com/gpu.present"
_OF_NVIDIA = re.compile(r"nvidia|/dev/nvidia|extensions\.talos\.dev/nvidia-container-toolkit|feature\.node\.kubernetes\.io/pci-(\w+_)?10de\b")


def signs_of_pod(spec: Spec) -> Iterator[str]:
    """The resources, the runtime class and the paths of its node that a Pod asks for."""
    yield from requests_of({"spec": spec})
    yield spec.get("runtimeClassName") or ""
    yield from (value_at(volume, "hostPath.path") or "" for volume in spec.get("volumes") or ())


def signs_of_node(node: Object) -> Iterator[str]:
    """Its resources, and the labels that say what it has. Talos names each extension in a label or an annotation."""
    metadata = ObjectMeta(node)
    yield from (label for label, text in metadata.labels.items() if text == "true")
    yield from (name for name in (*metadata.labels, *metadata.annotations) if name.startswith("extensions.talos.dev/"))
    yield from (name for name, amount in (value_at(node, "status.allocatable") or {}).items() if quantity(amount))


def drivers_for(signs: Iterable[str]) -> dict[str, str]:
    """The extensions that all machines get, each with the sign that asks for it."""
    signs = set(signs)
    drivers: dict[str, str] = {}
    for name, prefixes in _DRIVERS.items():
        if found := [sign for sign in signs if sign.startswith(prefixes)]:
            drivers[name] = min(found)
    if drivers.keys().isdisjoint(DRIVERS_OF_PCS) and any(sign.startswith("/dev/dri") for sign in signs):
        drivers |= dict.fromkeys(("amdgpu", "i915"), "/dev/dri")
    return drivers


def sign_of_nvidia(signs: Iterable[str]) -> str:
    """The first of them that shows a GPU of NVIDIA; "" if none does."""
    return min(filter(_OF_NVIDIA.match, signs), default="")


def nodes_with_nvidia(nodes: Iterable[Object], pods: Iterable[Object]) -> set[str]:
    """Without a device plugin, only a Pod that runs with the GPU shows it."""
    running = (pod["spec"] for pod in pods if value_at(pod, "status.phase") == "Running")
    used = {spec.get("nodeName") for spec in running if sign_of_nvidia(signs_of_pod(spec))}
    return {ObjectMeta(node).name for node in nodes if ObjectMeta(node).name in used or sign_of_nvidia(signs_of_node(node))}


# ---- what a Pod needs on its node ----


def fixed_devices(spec: Spec) -> list[str]:
    """The resources of device plugins that a Pod requests, and its runtime class if that needs a GPU."""
    resources = [name for name, amount in requests_of({"spec": spec}).items() if amount and name not in COMMON]
    return [*resources, *([NVIDIA_RUNTIME] if spec.get("runtimeClassName") == NVIDIA_RUNTIME else [])]


def has_device(node: Object, device: str) -> bool:
    """`device`: one of `fixed_devices`."""
    if device == NVIDIA_RUNTIME:
        return bool(sign_of_nvidia(signs_of_node(node)))
    return bool(quantity((value_at(node, "status.allocatable") or {}).get(device)))


# ---- devices that a person can carry ----

#: In the path of a device, in the resource of a device plugin, or in a label of a node.
_PLUGGED_IN = re.compile(
    r"(?i)usb|serial|ttyACM|hidraw|zigbee|z-?wave|conbee|skyconnect|sonoff|coral|sdr\b|rtl.?433|bluetooth|dongle|tuner|printer|\bdvb|/(video|sr)\d?$"
)
#: These programs usually keep the path of their stick only in a file on their volume.
_WITH_A_STICK = re.compile(r"zigbee2mqtt|zwave-?js|deconz|rtl.?433")
_COMMENT = re.compile(r"^[ \t]*#.*", re.MULTILINE)
_PATH = re.compile(r"/dev/[\w/.-]+")


def opens_devices(spec: Spec) -> bool:
    """Whether Pods use the devices of their node without the knowledge of the scheduler."""
    return bool(device_of({"spec": spec})) or _has_all_devices(spec)


def has_portable_device(spec: Spec, entries: Entries = no_entries) -> bool:
    """Whether Pods mount or request such a device. For Pods with all devices, their images, their settings and their choice of nodes tell."""
    programs = programs_of(spec, entries)
    names = [folder for folder in _host_paths(spec) if folder.startswith("/dev/") and not folder.startswith("/dev/disk/")]
    for program in programs:
        names += value_at(program.spec, "resources.limits") or {}
    if _has_all_devices(spec):
        if any(_WITH_A_STICK.match(program.short_image) for program in programs):
            return True
        for program in programs:
            names += _PATH.findall(_COMMENT.sub("", "\n".join(program.texts)))
        names += [str(spec.get("nodeSelector")), str(value_at(spec, "affinity.nodeAffinity"))]
    return any(map(_PLUGGED_IN.search, names))


def _has_all_devices(spec: Spec) -> bool:
    """An init container is often privileged only to change a setting of the kernel."""
    lasting = (program for program in programs_of(spec) if program.keeps_running)
    return "/dev" in _host_paths(spec) or any(value_at(program.spec, "securityContext.privileged") for program in lasting)


def _host_paths(spec: Spec) -> list[str]:
    return [str(value_at(volume, "hostPath.path")).rstrip("/") for volume in spec.get("volumes") or []]
