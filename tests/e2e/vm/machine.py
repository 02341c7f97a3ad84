"""A machine of the site in QEMU, with the same disks and cards as its K3s host. The processor is emulated, so /dev/kvm is not needed."""

import json
import socket
import time

from tests.e2e import programs
from tests.e2e.site.network import ip, run
from tests.e2e.site.waiting import wait_for
from tests.e2e.vm import kernel
from tests.e2e.vm.drives import Drive

#: The controller that gives a disk its name, see `kernel.MODULES`.
BUSES = {"sda": "ahci.0", "sdb": "ide.0"}
CARD_MODELS = ("virtio-net-pci", "e1000")
API_PORT = 50000
PATIENCE = 3600  # seconds
PAUSE = 10  # seconds; each request takes the only processor from the installer


class VirtualMachine:
    def __init__(self, computer, machine, disks, initramfs):
        """Talos finds each disk under the name that it has in `disks` at the start."""
        self.machine, self.disks = machine, disks
        self.drives = {disk.serial: Drive(disk, machine.folder) for disk in disks}
        self.talosctl = programs.earlier_talosctl()
        self._computer, self._initramfs = computer, initramfs
        self._process = f"qemu-{machine.folder.name}"
        self._taps = []
        self._monitor = machine.folder / "monitor"

    def start_from_iso(self):
        """QEMU loads the kernel and the initramfs, as the boot loader of the ISO would."""
        self._start(["-kernel", kernel.image(), "-initrd", self._initramfs, "-append", f"{kernel.ARGUMENTS} talos.halt_if_installed=1"])

    def start_without_installer(self, serial):
        """Talos counts as installed where it finds a partition META, and adds its other partitions to that disk itself."""
        run("sfdisk", "--no-tell-kernel", "--wipe-partitions=always", self.drives[serial].file, input="label: gpt\nsize=1MiB, name=META\n")
        self._start(["-kernel", kernel.image(), "-initrd", self._initramfs, "-append", kernel.ARGUMENTS])

    def start_from_disk(self, serial):
        """Only the firmware runs, with this disk first in the boot order."""
        self._start([], first_disk=serial)

    def stop(self):
        """Cuts the power."""
        self._computer.stop(self._process)
        ip([], *(f"link delete {tap}" for tap in self._taps))
        self._taps.clear()

    def plug_in(self, drive):
        """Connects a disk to the USB port of the running machine, once."""
        self._tell_qemu("blockdev-add", {"node-name": drive.file.stem, "driver": "file", "filename": str(drive.file)})
        self._tell_qemu("device_add", {"id": "usb-disk", "driver": "usb-storage", "drive": drive.file.stem})

    def unplug(self):
        self._tell_qemu("device_del", {"id": "usb-disk"})

    def _tell_qemu(self, command, arguments):
        with socket.socket(socket.AF_UNIX) as connection, connection.makefile() as lines:
            connection.connect(str(self._monitor))
            for request in ({"execute": "qmp_capabilities"}, {"execute": command, "arguments": arguments}):
                connection.sendall(json.dumps(request).encode())
                answer = next(message for message in map(json.loads, lines) if message.keys() & {"return", "error"})
                assert "error" not in answer, answer

    def console(self):
        """What the firmware, the kernel and Talos have printed in all starts."""
        return (self._computer.logs / f"{self._computer.name}.{self._process}.log").read_text(errors="replace")

    def wait_for(self, what, condition):
        """QEMU ends if the machine restarts through its firmware."""

        def while_running():
            works = self._computer.runs(self._process) and "sequence: failed" not in self.console()
            assert works, f"the machine has failed before {what}:\n{self.console()[-10_000:]}"
            return condition() or time.sleep(PAUSE)  # asking more often would slow the emulated processor

        return wait_for(what, while_running, PATIENCE)

    def _start(self, system, first_disk=""):
        # Nehalem is the simplest processor that Talos accepts.
        board = "-nodefaults -machine pc -accel tcg -cpu Nehalem -smp 1 -m 3G -display none -serial stdio -no-reboot -device virtio-rng-pci"
        usb = ["-device", "qemu-xhci,addr=10", "-qmp", f"unix:{self._monitor},server=on,wait=off"]  # its slot is after those of the cards
        options = [*board.split(), *usb, *self._disk_options(first_disk), *self._plug_in_cards(), *system]
        self._computer.start(self._process, ["qemu-system-x86_64", *options])
        self.wait_for("the Talos API", lambda: socket.create_connection((self.machine.address, API_PORT), 5).close() or True)

    def _disk_options(self, first_disk):
        yield from ("-device", "ahci,id=ahci")
        for disk in self.disks:
            identity = f"model={disk.model},serial={disk.serial},wwn={disk.wwn or 0}"
            order = 1 if disk.serial == first_disk else -1
            yield from ("-drive", f"if=none,id={disk.serial},format=raw,cache=unsafe,discard=unmap,file={self.drives[disk.serial].file}")
            yield from ("-device", f"ide-hd,drive={disk.serial},bus={BUSES[disk.name]},{identity},bootindex={order}")

    def _plug_in_cards(self):
        """Moves the cables from the K3s host to taps, and returns QEMU's options. The main card gets the last slot."""
        options = []
        for card, model in zip(self.machine.cards, CARD_MODELS, strict=True):
            tap = f"{card.port}-tap"
            ip([], f"link set {card.port} down", f"tuntap add {tap} mode tap", f"link set {tap} master {card.switch} up")
            self._taps.append(tap)
            options[:0] = [
                "-netdev",
                f"tap,id={tap},ifname={tap},script=no,downscript=no",
                "-device",
                f"{model},netdev={tap},mac={card.mac},romfile=",
            ]
        return options
