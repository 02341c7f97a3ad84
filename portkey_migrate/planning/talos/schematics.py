"""The schematics from which the Image Factory builds Talos with the extensions that a home needs (facts/talos#schematics)."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.boards import Board
from portkey_migrate.core.model.versions import PROPOSED_TALOS
from portkey_migrate.core.yaml_writer import value
from portkey_migrate.inspection.assignment.objects import ObjectMeta, pod_template
from portkey_migrate.inspection.nodes.placement import quantity, requests_of
from portkey_migrate.inspection.storage.ways import LONGHORN
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.machines import Machine
from portkey_migrate.systems.talos.documents import SCHEMATIC
from portkey_migrate.systems.talos.factory import Build
from portkey_migrate.systems.talos.schematics import FOR_PCS, Schematic, file_of_board

_WITH_NVIDIA = "talos/schematic-nvidia.yaml"
#: Each driver, and how the resources, labels of nodes and devices begin that show a need for it.
_DRIVERS = {
    "amdgpu": ("amd.com/gpu", "/dev/kfd"),
    "gasket-driver": ("/dev/apex",),
    "i915": ("gpu.intel.com/i915", "intel.feature.node.kubernetes.io/gpu"),
    "xe": ("gpu.intel.com/xe",),
}
_OF_PCS = ("amdgpu", "i915", "xe")


def usual_machine(home: Home) -> Machine | None:
    """A machine with talos/schematic.yaml, whose installer is the default. None: all are boards, or can be."""
    return next((machine for machine in home.converted if not machine.may_be_board and file_of(home, machine) == SCHEMATIC), None)


def file_of(home: Home, machine: Machine) -> str:
    if machine.board:
        return file_of_board(machine.board.overlay)
    return FOR_PCS if not machine.vm and any(other.vm for other in home.converted) else SCHEMATIC


def installer_of(home: Home, machine: Machine) -> str:
    return _installer(_schematic(_extensions(home)[SCHEMATIC], machine.board), _platform(machine))


def files(home: Home) -> dict[str, str]:
    """One schematic for each kind of machine. For a Talos that exists, it only shows the extensions."""
    extensions = _extensions(home)
    with_iso = [machine for machine in home.converted if not machine.possible_boards]
    texts = {file: _text(names, None, with_iso) for file, names in extensions.items() if names and (with_iso or not home.converted)}
    for file, machines in grouped((file_of(home, machine), machine) for machine in with_iso).items():
        texts[file] = _text(extensions[SCHEMATIC], None, machines)
    for machine in home.converted:
        texts |= {file_of_board(board.overlay): _text(extensions[SCHEMATIC], board, [machine]) for board in machine.possible_boards}
    return texts


def _platform(machine: Machine) -> str:
    return "nocloud" if machine.vm else "metal"


def _installer(schematic: Schematic, platform: str) -> str:
    return Build(schematic.id, PROPOSED_TALOS, platform).installer


def _schematic(extensions: Collection[str], board: Board | None) -> Schematic:
    names = [f"siderolabs/{name}" for name in sorted(extensions) if not board or name not in _OF_PCS]
    return Schematic(names, board.image, board.overlay) if board else Schematic(names)


def _text(reasons: Mapping[str, str], board: Board | None, machines: Sequence[Machine]) -> str:
    """`reasons`: by the name of the extension."""
    schematic = _schematic(reasons, board)
    images = set()
    for machine in machines:
        build = Build(schematic.id, PROPOSED_TALOS, _platform(machine))
        images |= {build.installer, build.card_url if board else build.iso_url(machine.architecture)}
    lines = ["# The extensions of Talos for what runs on K3s."]
    if images:
        lines += ["# Once this file is uploaded, the Image Factory has the installer and the image to start from:"]
        lines += [f"#   {image}" for image in sorted(images)]
        lines += ["# If you add to this file, the ID in these changes. `migrate lint` then says what to do."]
    if board:
        lines += ["overlay:", f"  image: {board.image}", f"  name: {board.overlay}"]
    lines += ["customization:", "  systemExtensions:", "    officialExtensions:" + ("" if schematic.extensions else " []")]
    lines += [f"      - {name} # for {value(reasons[name.removeprefix('siderolabs/')])}" for name in schematic.extensions]
    return "".join(f"{line}\n" for line in lines)


def doubts(home: Home) -> Iterator[str]:
    if _WITH_NVIDIA in files(home):
        yield f"Only machines with a GPU of NVIDIA get the installer of {_WITH_NVIDIA}. They need a patch too: docs/reference/machines.md#extensions"


def _extensions(home: Home) -> dict[str, dict[str, str]]:
    """The extensions of each file, with their reasons. With those of NVIDIA, a machine that has no such GPU would not complete its start."""
    signs = sorted(set(_signs_of_hardware(home)), reverse=True)
    common = {name: sign for name, prefixes in _DRIVERS.items() for sign in signs if sign.startswith(prefixes)}
    if common.keys().isdisjoint(_OF_PCS) and any(sign.startswith("/dev/dri") for sign in signs):
        common |= dict.fromkeys(("amdgpu", "i915"), "/dev/dri")
    if LONGHORN in (*home.missing, home.products[1].volumes):
        common |= dict.fromkeys(("iscsi-tools", "util-linux-tools"), "Longhorn")
    of_nvidia = (sign for sign in signs if sign.startswith(("nvidia", "/dev/nvidia")))
    nvidia = {name: sign for sign in of_nvidia for name in ("nonfree-kmod-nvidia-lts", "nvidia-container-toolkit-lts")}
    return {SCHEMATIC: common} | ({_WITH_NVIDIA: common | nvidia} if nvidia else {})


def _signs_of_hardware(home: Home) -> Iterator[str]:
    """What the nodes offer, and what Pods ask for, also those of stopped workloads."""
    for node in home.source.all("Node"):
        yield from (label for label, text in ObjectMeta(node).labels.items() if text == "true")
        yield from (name for name, amount in (value_at(node, "status.allocatable") or {}).items() if quantity(amount))
    for key in home.source.cluster:
        if pods := pod_template(key, home.source.cluster.get(key) or {}):
            yield from (*requests_of({"spec": pods.spec}), pods.spec.get("runtimeClassName") or "")
            yield from (value_at(volume, "hostPath.path") or "" for volume in pods.spec.get("volumes") or ())
