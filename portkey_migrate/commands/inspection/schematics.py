"""The schematics from which the Image Factory builds Talos with the extensions that a home needs (facts/talos#schematics)."""

from __future__ import annotations

from collections.abc import Iterator

from portkey_migrate.apps.assignment.objects import labels_of, pod_template
from portkey_migrate.apps.nodes.placement import quantity, requests_of
from portkey_migrate.commands.inspection.home import Home
from portkey_migrate.commands.inspection.products import LONGHORN
from portkey_migrate.core.model import value_at
from portkey_migrate.core.yaml_writer import value
from portkey_migrate.systems.talos.documents import SCHEMATIC

_WITH_NVIDIA = "talos/schematic-nvidia.yaml"
#: Each driver, and how the resources, labels of nodes and devices begin that show a need for it.
_DRIVERS = {
    "amdgpu": ("amd.com/gpu", "/dev/kfd"),
    "gasket-driver": ("/dev/apex",),
    "i915": ("gpu.intel.com/i915", "intel.feature.node.kubernetes.io/gpu"),
    "xe": ("gpu.intel.com/xe",),
}
_HEADER = """\
# The extensions of Talos for what runs on K3s. Add your own, then upload this file to get its ID:
#   curl --data-binary @{file} https://factory.talos.dev/schematics
# The installer: factory.talos.dev/{platform}-installer/ID:VERSION
# The ISO:       https://factory.talos.dev/image/ID/VERSION/{platform}-ARCHITECTURE.iso
customization:
  systemExtensions:
    officialExtensions:"""


def platform_of(home: Home) -> str:
    return "nocloud" if any(machine.vm for machine in home.machines) else "metal"


def files(home: Home) -> Iterator[tuple[str, str]]:
    for file, extensions in _extensions(home).items():
        if extensions or home.converts_machines:
            lines = "".join(f"\n      - siderolabs/{name} # for {value(reason)}" for name, reason in sorted(extensions.items()))
            yield file, f"{_HEADER.format(file=file, platform=platform_of(home))}{lines or ' []'}\n"


def doubts(home: Home) -> Iterator[str]:
    if _WITH_NVIDIA in _extensions(home):
        yield f"Only machines with a GPU of NVIDIA get the installer of {_WITH_NVIDIA}. They need a patch too: docs/reference/machines.md#extensions"


def _extensions(home: Home) -> dict[str, dict[str, str]]:
    """The extensions of each file, with their reasons. With those of NVIDIA, a machine that has no such GPU would not complete its start."""
    signs = sorted(set(_signs_of_hardware(home)), reverse=True)
    common = {name: sign for name, prefixes in _DRIVERS.items() for sign in signs if sign.startswith(prefixes)}
    if common.keys().isdisjoint(("amdgpu", "i915", "xe")) and any(sign.startswith("/dev/dri") for sign in signs):
        common |= dict.fromkeys(("amdgpu", "i915"), "/dev/dri")
    if LONGHORN in (*home.missing, home.products[1].volumes):
        common |= dict.fromkeys(("iscsi-tools", "util-linux-tools"), "Longhorn")
    of_nvidia = (sign for sign in signs if sign.startswith(("nvidia", "/dev/nvidia")))
    nvidia = {name: sign for sign in of_nvidia for name in ("nonfree-kmod-nvidia-lts", "nvidia-container-toolkit-lts")}
    return {SCHEMATIC: common} | ({_WITH_NVIDIA: common | nvidia} if nvidia else {})


def _signs_of_hardware(home: Home) -> Iterator[str]:
    """What the nodes offer, and what Pods ask for, also those of stopped workloads."""
    for node in home.source.all("Node"):
        yield from (label for label, text in labels_of(node).items() if text == "true")
        yield from (name for name, amount in (value_at(node, "status.allocatable") or {}).items() if quantity(amount))
    for key in home.source.cluster:
        if pods := pod_template(key, home.source.cluster.get(key) or {}):
            yield from (*requests_of({"spec": pods.spec}), pods.spec.get("runtimeClassName") or "")
            yield from (value_at(volume, "hostPath.path") or "" for volume in pods.spec.get("volumes") or ())
