"""The schematics from which the Image Factory builds Talos with the extensions that a home needs (facts/talos#schematics)."""

from collections.abc import Collection, Iterator, Mapping, Sequence

from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model.boards import Board
from portkey_migrate.core.model.versions import PROPOSED_TALOS
from portkey_migrate.core.yaml_writer import value
from portkey_migrate.inspection.assignment.objects import pod_template
from portkey_migrate.inspection.nodes import devices
from portkey_migrate.inspection.storage.ways import LONGHORN
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.machines import Machine
from portkey_migrate.systems.talos.documents import SCHEMATIC
from portkey_migrate.systems.talos.factory import Build
from portkey_migrate.systems.talos.schematics import FOR_NVIDIA, FOR_PCS, Schematic, file_of_board


def usual_machine(home: Home) -> Machine | None:
    """A machine with talos/schematic.yaml, whose installer is the default. None: all are boards, or can be."""
    return next((machine for machine in home.converted if not machine.may_be_board and file_of(home, machine) == SCHEMATIC), None)


def file_of(home: Home, machine: Machine) -> str:
    if machine.board:
        return file_of_board(machine.board.overlay)
    if machine in home.with_nvidia:
        return FOR_NVIDIA
    return FOR_PCS if not machine.vm and any(other.vm for other in home.converted) else SCHEMATIC


def installer_of(home: Home, machine: Machine) -> str:
    schematic = _schematic(_extensions_in(file_of(home, machine), _extensions(home)), machine.board)
    return Build(schematic.id, PROPOSED_TALOS, _platform(machine)).installer


def files(home: Home) -> dict[str, str]:
    """One schematic for each kind of machine. For a Talos that exists, it only shows the extensions."""
    extensions = _extensions(home)
    with_iso = [machine for machine in home.converted if not machine.possible_boards]
    texts = {file: _text(names, None, with_iso) for file, names in extensions.items() if names and (with_iso or not home.converted)}
    if home.with_nvidia:  # the plan names the ISO of this file
        texts[SCHEMATIC] = _text(extensions[SCHEMATIC], None, with_iso)
    for file, machines in grouped((file_of(home, machine), machine) for machine in with_iso).items():
        texts[file] = _text(_extensions_in(file, extensions), None, machines)
    for machine in home.converted:
        texts |= {file_of_board(board.overlay): _text(extensions[SCHEMATIC], board, [machine]) for board in machine.possible_boards}
    return texts


def _platform(machine: Machine) -> str:
    return "nocloud" if machine.vm else "metal"


def _schematic(extensions: Collection[str], board: Board | None) -> Schematic:
    names = [f"siderolabs/{name}" for name in sorted(extensions) if not board or name not in devices.DRIVERS_OF_PCS]
    return Schematic(names, board.image, board.overlay) if board else Schematic(names)


def _text(reasons: Mapping[str, str], board: Board | None, machines: Sequence[Machine]) -> str:
    """`reasons`: by the name of the extension."""
    schematic = _schematic(reasons, board)
    images = set()
    for machine in machines:
        build = Build(schematic.id, PROPOSED_TALOS, _platform(machine))
        images |= {build.installer, build.card_url if board else build.iso_url(machine.architecture)}
    lines = ["# The Talos extensions needed for what runs on K3s."]
    if images:
        lines += ["# Once this file is uploaded, the Image Factory has the installer and the boot image:"]
        lines += [f"#   {image}" for image in sorted(images)]
        lines += ["# If you add to this file, their schematic ID changes. `migrate lint` then says what to do."]
    if board:
        lines += ["overlay:", f"  image: {board.image}", f"  name: {board.overlay}"]
    lines += ["customization:", "  systemExtensions:", "    officialExtensions:" + ("" if schematic.extensions else " []")]
    lines += [f"      - {name} # for {value(reasons[name.removeprefix('siderolabs/')])}" for name in schematic.extensions]
    return "".join(f"{line}\n" for line in lines)


def doubts(home: Home) -> Iterator[str]:
    if FOR_NVIDIA in files(home) and not home.with_nvidia:
        yield f"A node with an NVIDIA GPU needs the installer of {FOR_NVIDIA} and a patch from you: docs/guides/convert-a-node.md"


def _extensions_in(file: str, extensions: Mapping[str, Mapping[str, str]]) -> Mapping[str, str]:
    return extensions.get(file, extensions[SCHEMATIC])


def _extensions(home: Home) -> dict[str, dict[str, str]]:
    """The extensions of each file, with their reasons."""
    signs = set(_signs_of_hardware(home))
    common = devices.drivers_for(signs)
    if LONGHORN in (*home.missing, home.products[1].volumes):
        common |= dict.fromkeys(("iscsi-tools", "util-linux-tools"), "Longhorn")
    sign = devices.sign_of_nvidia(signs)
    return {SCHEMATIC: common} | ({FOR_NVIDIA: common | dict.fromkeys(devices.NVIDIA_EXTENSIONS, sign)} if sign else {})


def _signs_of_hardware(home: Home) -> Iterator[str]:
    """What the nodes offer, and what Pods ask for, also those of stopped workloads."""
    for node in home.source.all("Node"):
        yield from devices.signs_of_node(node)
    for key in home.source.cluster:
        if pods := pod_template(key, home.source.cluster.get(key) or {}):
            yield from devices.signs_of_pod(pods.spec)
