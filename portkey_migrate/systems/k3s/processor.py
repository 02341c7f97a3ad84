"""Reads the processor, the firmware and the model of a K3s machine (facts/k3s#firmware)."""

from typing import NamedTuple

from portkey_migrate.systems.k3s.k3s_service import Read

#: Prints `bios`, or `uefi` and the value of SecureBoot.
_FIRMWARE = "if [ -d /sys/firmware/efi ]; then echo uefi $(od -An -tu1 -j4 /sys/firmware/efi/efivars/SecureBoot-* 2>/dev/null); else echo bios; fi"
#: Prints three lines: the architecture, `sse4_2` if the processor has it, and the model of a board.
_BOARD = (
    "uname -m; echo $(grep -owm1 sse4_2 /proc/cpuinfo); "
    r"echo $(grep -ash . /sys/firmware/devicetree/base/model | tr -d '\0'; grep -sh Raspberry /sys/class/dmi/id/product_name)"
)


class Processor(NamedTuple):
    """The processor of a machine, and what starts it."""

    name: str  # as `uname -m` prints it
    has_sse4: bool
    model: str  # of a board
    firmware: str  # bios | uefi
    has_secure_boot: bool


def read_processor(read: Read) -> Processor | None:
    """None: the machine has printed something else."""
    started, name, sse4, model, *_ = (read(f"{_FIRMWARE}; {_BOARD}") + "\n" * 4).splitlines()
    firmware, *secure_boot = started.split() or [""]
    return Processor(name, bool(sse4), model, firmware, secure_boot == ["1"]) if name and firmware in ("bios", "uefi") else None
