"""The single-board computers for which Talos has an overlay (facts/talos#boards)."""

import re
from typing import NamedTuple

_RASPBERRY = "siderolabs/sbc-raspberrypi"
_ALLWINNER = "siderolabs/sbc-allwinner"
_ROCKCHIP = "siderolabs/sbc-rockchip"
CARD = "microSD card"
#: The model of a VM of QEMU, which starts the ISO like a PC.
_VIRTUAL = "linux,dummy-virt"


class Board(NamedTuple):
    overlay: str
    image: str  # that contains the overlay
    title: str
    models: str  # a pattern for the model in the device tree, in lower case and without spaces or dashes
    since: str = "v1.12.0"  # the first Talos with the overlay, among those that `migrate` installs
    medium: str = CARD  # from which it starts Talos (facts/talos#what-a-board-starts-from)

    @property
    def has_fixed_mac(self) -> bool:
        """Whether each system finds the same MAC address. On other boards, the boot loader can make it up."""
        return self.image == _RASPBERRY


_TABLE = (
    Board("rpi_generic", _RASPBERRY, "Raspberry Pi 3 or 4", r"^raspberrypi(computemodule)?[34]"),
    Board("rpi_5", _RASPBERRY, "Raspberry Pi 5", r"^raspberrypi(computemodule)?5", "v1.12.3"),
    Board("revpi_generic", _RASPBERRY, "Revolution Pi", r"revpi|revolutionpi", medium="eMMC"),
    Board("bananapi_m64", _ALLWINNER, "Banana Pi M64", r"bananapim64$"),
    Board("libretech_all_h3_cc_h5", _ALLWINNER, "Libre Computer ALL-H3-CC H5", r"allh3cch5$"),
    Board("pine64", _ALLWINNER, "Pine64", r"^pine64(pinea64)?(plus)?$"),
    Board("jetson_nano", "siderolabs/sbc-jetson", "Jetson Nano", r"jetsonnano"),
    Board("friendlyelec-cm3588-nas", _ROCKCHIP, "FriendlyELEC CM3588 NAS", r"cm3588nas$", "v1.13.0"),
    Board("helios64", _ROCKCHIP, "Kobol Helios64", r"helios64$"),
    Board("nanopi-r4s", _ROCKCHIP, "NanoPi R4S", r"nanopir4s$"),
    Board("nanopi-r5s", _ROCKCHIP, "NanoPi R5S", r"nanopir5s$"),
    Board("odroid-m1", _ROCKCHIP, "ODROID-M1", r"odroidm1$"),
    Board("orangepi-5", _ROCKCHIP, "Orange Pi 5", r"(orangepi|opi)5$"),
    Board("orangepi-5-max", _ROCKCHIP, "Orange Pi 5 Max", r"(orangepi|opi)5max$"),
    Board("orangepi-5-plus", _ROCKCHIP, "Orange Pi 5 Plus", r"(orangepi|opi)5plus$"),
    Board("orangepi-r1-plus-lts", _ROCKCHIP, "Orange Pi R1 Plus LTS", r"orangepir1pluslts$"),
    Board("radxa-zero-3e", _ROCKCHIP, "Radxa ZERO 3E", r"radxazero3e$"),
    Board("rock3b", _ROCKCHIP, "Radxa ROCK 3B", r"rock3(model)?b$"),
    Board("rock4cplus", _ROCKCHIP, "Radxa ROCK 4C+", r"rock(pi)?4cplus$"),
    Board("rock4se", _ROCKCHIP, "Radxa ROCK 4SE", r"rock4se$"),
    Board("rock5a", _ROCKCHIP, "Radxa ROCK 5A", r"rock5(model)?a$"),
    Board("rock5b", _ROCKCHIP, "Radxa ROCK 5B", r"rock5(model)?b$"),
    Board("rock5b-plus", _ROCKCHIP, "Radxa ROCK 5B+", r"rock5bplus$", "v1.13.0"),
    Board("rock5t", _ROCKCHIP, "Radxa ROCK 5T", r"rock5t$"),
    Board("rock64", _ROCKCHIP, "Pine64 Rock64", r"rock64$"),
    Board("rockpi4", _ROCKCHIP, "Radxa ROCK Pi 4A or 4B", r"rockpi4[ab]?(plus)?$"),
    Board("rockpi4c", _ROCKCHIP, "Radxa ROCK Pi 4C", r"rockpi4c$"),
    Board("rockpro64", _ROCKCHIP, "Pine64 RockPro64", r"rockpro64"),
    Board("turingrk1", _ROCKCHIP, "Turing RK1", r"turing(machines)?rk1$", medium="NVMe or USB disk"),
)
#: By the name of the overlay, which is the value of `board` in the plan.
BOARDS = {board.overlay: board for board in _TABLE}


def board_of(model: str) -> Board | None:
    """The board that Linux calls so. None: Talos has no overlay for it, or its system has an unusual name for it."""
    plain = re.sub(r"[^a-z0-9]", "", model.lower().replace("+", "plus"))
    return next((board for board in _TABLE if re.search(board.models, plain)), None)


def needs_overlay(processor: str, model: str, firmware: str) -> bool:
    """Whether a machine cannot be installed from the ISO. The UEFI of a board can be on the disk that Talos would erase."""
    return processor.startswith(("arm", "aarch")) and (model not in ("", _VIRTUAL) or firmware != "uefi")
