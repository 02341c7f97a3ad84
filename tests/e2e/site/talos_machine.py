"""A machine that runs real Talos. The site does for it what container mode leaves out: DHCP, the installation, restarts and names."""

import shutil
import socket
import time

import yaml

from tests.e2e.site import hardware, talos_hardware
from tests.e2e.site.network import COMPUTER, ip
from tests.e2e.site.talos_container import TalosContainer
from tests.e2e.site.talos_root import FILES
from tests.e2e.site.waiting import Repeated, wait_for

PATCH = FILES / "site.yaml"
API_PORT = 50000


class TalosMachine:
    def __init__(self, machine, disks):
        """The attributes can be changed until the machine starts."""
        self.machine, self.disks = machine, disks
        self.has_permanent_mac = True
        self.platform = "metal"  # of its ISO
        self.finds_installer = lambda: True  # asked for each configuration. Without it, Talos restarts in maintenance, and no disk changes
        self.system_disk = None  # on which Talos is installed
        self.is_configured = False
        self.starts = 0
        self.talosctl = talos_hardware.talosctl(machine.folder.parent)
        self._container = TalosContainer(machine)
        self.var, self.cni_folder = self._container.disk / "var", self._container.disk / "opt/cni/net.d"
        self._configuration = self._container.disk / "system/state/config.yaml"
        self._power = None

    @property
    def runs(self):
        return self.is_configured and self._container.runs

    @property
    def enter(self):
        return self._container.enter

    @property
    def process_id(self):
        """A process with the mounts and the users of Talos."""
        return self._container.process_id

    def start_from_iso(self):
        """Starts Talos in maintenance, at the address that the machine had. After an installation it restarts from its disk."""
        self._forget_installation()
        self.switch_on()

    def write_card(self, card, schematic):
        """Gives a board a card with the image of this schematic. Talos itself reads that, from where the Image Factory puts it."""
        self._forget_installation()
        layer = {"image": "0.sqsh", "metadata": {"name": "schematic", "version": schematic, "author": "Image Factory"}}
        self._container.disk.mkdir()
        (self._container.disk / "extensions.yaml").write_text(yaml.safe_dump({"layers": [layer]}))
        card.format = "gpt"
        card.partitions = hardware.talos_partitions(card)[:2]
        self.disks = [card, *(disk for disk in self.disks if disk.name != card.name)]
        self.system_disk = card

    def switch_on(self):
        ip([], *(f"link set {card.port} down" for card in self.machine.cards))
        talos_hardware.describe(self)
        if self.is_configured:
            self._start_from_disk()
        else:
            self._start_in_maintenance()
        self._power = Repeated(self._restart_when_due, 0.2)
        wait_for(f"Talos on {self.machine.name}", self._listens)

    def _forget_installation(self):
        shutil.rmtree(self._container.disk)
        self.system_disk = None
        self.is_configured = False

    def _start_in_maintenance(self):
        lease = (f"address add {self.machine.address}/24 dev eth0", "link set eth0 up", f"route add default via {COMPUTER}")
        self._container.start("unnamed", {f"eth{number}": card for number, card in enumerate(self.machine.cards)}, lease)

    def _listens(self):
        assert self._container.runs, f"Talos has ended, see {self.machine.logs / self.machine.name}.talos.log"
        with socket.create_connection((self.machine.address, API_PORT), 5):
            return True

    def stop(self):
        """Switches the machine off, and gives its cards back to the K3s host."""
        if self._power is not None:
            power, self._power = self._power, None
            try:
                power.stop()
            finally:
                self._container.stop()
            talos_hardware.forget(self)
            ip([], *(f"link set {card.port} up" for card in self.machine.cards))

    def documents(self, kind=None):
        """The documents of one kind in the machine configuration that Talos has stored. The main one has no kind."""
        return [document for document in yaml.safe_load_all(self._configuration.read_text()) if document.get("kind") == kind]

    def _restart_when_due(self):
        if not self.is_configured and self._configuration.exists():
            time.sleep(1)  # the installer takes longer than the reply to `apply-config`
            self._container.stop()
            if self.system_disk is not None:  # a board needs no installer. It restarts only for its names
                shutil.rmtree(self.var)
                self._start_from_disk()
            elif self.finds_installer():
                self._install()
                self._start_from_disk()
            else:
                self._forget_installation()
                self._start_in_maintenance()
        elif self.is_configured and not self._container.runs:
            self._container.stop()
            self._start_from_disk()

    def _install(self):
        selected = [document["provisioning"]["diskSelector"]["match"].split('"')[1] for document in self.documents("UnattendedInstallConfig")]
        (wanted,) = selected or (document["machine"]["install"]["disk"] for document in self.documents())
        (disk,) = (disk for disk in self.disks if wanted in (f"/dev/{disk.name}", *disk.symlinks))
        if disk.has_k3s:
            shutil.rmtree(self.machine.var)
            self.machine.var.mkdir()
        shutil.rmtree(self.var)
        disk.format, disk.label, disk.partitions = "gpt", "", hardware.talos_partitions(disk)
        self.system_disk = disk
        talos_hardware.describe(self)

    def _start_from_disk(self):
        """The machine has only the addresses of its configuration. No alias selects a veth, so a card gets its alias as its name."""
        aliases = self.documents("LinkAliasConfig")
        cards = {
            next((alias["name"] for alias in aliases if card.mac in alias["selector"]["match"]), f"eth{number}"): card
            for number, card in enumerate(self.machine.cards)
        }
        self.is_configured = True
        self.starts += 1
        self._container.start(self.documents("HostnameConfig")[0].get("hostname", self.machine.name), cards)
