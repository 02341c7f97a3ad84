"""The new card of a board: the image that its owner writes, and whether the board has started from it (facts/talos#boards).

Talos counts as installed on that card, so no installer runs that would correct its version or its extensions.
"""

import math
from collections.abc import Iterator, Sequence

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Node, Plan
from portkey_migrate.core.model.boards import BOARDS, CARD, board_of
from portkey_migrate.core.model.hardware import Disk, Hardware
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok, warn
from portkey_migrate.core.model.versions import numbers
from portkey_migrate.core.sizes import GIB
from portkey_migrate.core.text import listed, shell_line
from portkey_migrate.systems.k3s.k3s_service import Read
from portkey_migrate.systems.talos.configuration import NO_EXTENSIONS, installer_of
from portkey_migrate.systems.talos.factory import METAL, Build
from portkey_migrate.systems.talos.schematics import overlays_by_id
from portkey_migrate.systems.talos.talosctl import Release

_GB = 10**9
#: Cards that are sold with the same size differ, and an owner writes `disk: 64` for one of 64 GB, which is 7 % less.
_TOLERANCE = 0.88
#: For a board that starts from the network, and so has no disk to compare with.
_USUAL_CARD = 32 * _GB
_PAGE = "docs/guides/convert-a-node.md#raspberry-pi-and-other-boards"
#: Unlike a card, an eMMC has boot partitions.
_MOUNTS_OF_EMMC = "for boot in /dev/mmcblk*boot0; do [ ! -e $boot ] || lsblk --noheadings --raw --output MOUNTPOINT ${boot%boot0} || exit; done"
LOOK_FOR_ANOTHER_MAC = "Under Talos, this board can have a different MAC address. If your DHCP server shows a new one, reserve the IP address for it"


def medium_of(node: Node) -> str:
    return BOARDS[node.board].medium


def may_change_its_mac(node: Node) -> bool:
    return bool(node.board) and not BOARDS[node.board].has_fixed_mac


def image_of(node: Node, plan: Plan) -> Build:
    """The card's image belongs to the installer with which Talos is upgraded later. Raises `Blocked` if that cannot have its overlay."""
    board = BOARDS[node.board]
    build = Build.of(installer_of(node, plan))
    fix = Fix(
        f"choose the {board.title} and your extensions on factory.talos.dev, and set for {node.name} in {node.config or 'phases/migration.yaml'}",
        f"{'image' if node.config else 'installer'}: factory.talos.dev/metal-installer/ID:{plan.target.facts.get('talos', 'VERSION')}",
    )
    overlays = {NO_EXTENSIONS: "", **overlays_by_id(plan)}
    if build is None or build.platform != METAL or build.variant or overlays.get(build.schematic, board.overlay) != board.overlay:
        raise Blocked(f"{node.name} needs an Image Factory installer with the overlay {board.overlay}", fix=fix)
    for other in plan.nodes.values():
        if other.board != node.board and build.schematic in installer_of(other, plan):
            raise Blocked(f"{node.name} and {other.name} are different kinds of machines, so each needs its own installer", fix=fix)
    if numbers(build.version) < numbers(board.since):
        why = f"Talos {build.version} has no overlay for the {board.title} {node.name}"
        raise Blocked(why, fix=Fix(f"set {board.since} or later in `talos` and `installer` of phases/migration.yaml"))
    return build


def least_size(node: Node, hardware: Hardware) -> int:
    """The bytes that the new card has to have, in whole GB. The checks of room count on them."""
    planned = node.machine.disk * GIB or max((disk.size for disk in hardware.disks if disk.has_k3s), default=_USUAL_CARD)
    return math.floor(planned * _TOLERANCE / _GB) * _GB


def disk_with_at_least(gib: int) -> int:
    """The value of `disk` whose `least_size` has this many GiB."""
    return math.ceil((gib + 1) / _TOLERANCE)


def how_to_write(node: Node, image: Build) -> list[Fix]:
    return [
        Fix(f"download Talos for the {BOARDS[node.board].title}:"),
        Fix(to_copy=shell_line(["curl", "-fLo", f"talos-{node.board}.raw.xz", image.card_url])),
        Fix("write that file with Raspberry Pi Imager (Use custom) or balenaEtcher. Never write it to the card with K3s, which a rollback needs"),
    ]


# ---- while K3s runs ----


def compare_model(node: Node, model: str) -> CheckResult:
    """Whether the plan has the overlay for this model. An unknown one is the owner's decision, since vendors rename their boards."""
    board = board_of(model)
    named = model or "an ARM machine without UEFI"
    if board is not None and board.overlay != node.board:
        why = f"{node.name} is a {named}, which needs Talos with the overlay {board.overlay} on a new card"
        return block(why, Fix(f"set for {node.name} in phases/migration.yaml", f"board: {board.overlay}"), cluster="source")
    if not node.board:
        fix = [
            Fix("to retire it before anything has moved, run", shell_line(["migrate", "init", "--replan", "--retire", node.name])),
            Fix(f"or set its `board` if Talos knows it by another name: {_PAGE}"),
        ]
        return block(f"Talos has no overlay for {node.name} ({named})", fix, cluster="source")
    if board is None:
        return warn(f"{node.name} ({named}) boots Talos only if it is a {BOARDS[node.board].title}, as the plan says", cluster="source")
    return ok(f"{node.name} is a {named}", cluster="source")


def lost_emmc(context: Context, node: Node, model: str, read: Read) -> Iterator[CheckResult]:
    """These boards start Talos only if it, or its boot loader, is written to their eMMC (facts/talos#what-a-board-starts-from)."""
    if ("Compute Module" in model or medium_of(node) != CARD) and (mounts := read(_MOUNTS_OF_EMMC).split()):
        what = f"writing Talos overwrites the eMMC of {node.name}, which has {listed(mounts)}, so the node cannot return to K3s"
        yield report(context, "emmc", (), what, "save an image of the eMMC", subject=f"node/{node.name}", cluster="source")


def card_to_prepare(node: Node, plan: Plan, hardware: Hardware) -> CheckResult:
    """What the owner has to do before anything stops."""
    image = image_of(node, plan)
    card = f"a new {medium_of(node)} of at least {least_size(node, hardware) // _GB} GB"
    statement = f"First write Talos for {node.name} to {card}: download {image.card_url} and write it with Raspberry Pi Imager or balenaEtcher."
    fix = how_to_write(node, image)
    if medium_of(node) == CARD and any(disk.has_k3s and "mmcblk" not in disk.name for disk in hardware.disks):
        statement += f" K3s is on another kind of disk, from which this board may not boot Talos: see {_PAGE}."
        fix.append(Fix(f"Talos may not boot from an SSD as K3s does. For a smaller card, set the node's `disk` to its size in GB: {_PAGE}"))
    values: Marks = {"on_machine": node.name, "for_the_question": statement, "about_the_drain": True}
    return warn(f"have {card} with Talos ready", fix, **values)


# ---- in maintenance ----


def compare_release(node: Node, plan: Plan, running: Release) -> CheckResult:
    wanted = image_of(node, plan)
    if running.version != wanted.version:
        why = f"the card of {node.name} has Talos {running.version}, and the plan has {wanted.version}"
    elif running.schematic != wanted.schematic:
        why = f"the card of {node.name} has the schematic {running.schematic[:12] or 'none'}, and the plan has {wanted.schematic[:12]}"
    else:
        return ok(f"the card has Talos {wanted.version} with the plan's schematic", cluster="talos")
    return block(why, [*how_to_write(node, wanted), f"boot {node.name} from it"], cluster="talos", owner_can_mend=True)


def new_card(node: Node, old: Hardware, disks: Sequence[Disk], system_disk: str) -> Disk:
    """The disk on which Talos will keep its data. `disks`, `system_disk`: as Talos reports them. Raises `Blocked` unless it is the planned one."""
    card = next((disk for disk in disks if disk.name == system_disk), None)
    if card is None:  # with a configuration, the installer would run and erase a disk
        raise Blocked(f"{node.name} has not booted from a card or disk with Talos", fix=Fix(f"write the board's image, and not an ISO: {_PAGE}"))
    if other := next((disk for disk in disks if disk.has_talos and disk is not card), None):
        why = f"{node.name} has Talos on {card} and on {other}, and could use the wrong one"
        raise Blocked(why, fix=Fix(f"switch {node.name} off, disconnect the one that you have not just written, and start it again"))
    if card.size < (least := least_size(node, old)):
        fix = Fix(f"use a larger one. If your data fits on this one, set for {node.name} in phases/migration.yaml", f"disk: {card.size // GIB}")
        raise Blocked(f"{node.name} has booted from {card}, but the plan expects at least {least // _GB} GB", fix=fix)
    return card
