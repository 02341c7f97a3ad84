"""Talos' machined in container mode. Its root is an ordinary user of this computer, to whom the kernel refuses its clock, modules and settings."""

import os
from pathlib import Path

from tests.e2e.site import control_groups
from tests.e2e.site.network import COMPUTER, Host, ip
from tests.e2e.site.talos_root import FILES, FIRST_ID, container_root

IDS = 100_000  # Talos runs the scheduler as user 65536


class TalosContainer:
    """Each start has new namespaces. Only the folder `disk` outlasts it."""

    def __init__(self, machine):
        self._root = container_root(machine.folder.parent)
        self._host = Host(machine.name, machine.address, machine.folder / f"{machine.name}-talos", machine.logs)
        self.disk = self._host.folder
        self.enter = ["false"]  # the words before a command that run it in the container's network, while there is one
        self._cgroup, self._cards = None, []

    def start(self, hostname, cards, network=()):
        """`cards`: by the names that they get. `network`: commands of `ip` that run before Talos."""
        keeper = self._host.keep_network("--user")
        for kind in ("uid", "gid"):
            Path(f"/proc/{keeper.pid}/{kind}_map").write_text(f"0 {FIRST_ID} {IDS}")
        self.enter = ["nsenter", f"--net=/proc/{keeper.pid}/ns/net"]
        self._cards = [card._replace(port=f"t-{card.port}") for card in cards.values()]
        for name, card in zip(cards, self._cards, strict=True):
            card.plug_in(name, keeper)
        ip(self.enter, "link set lo up", *network)

        self._cgroup = control_groups.create()
        self.disk.mkdir(exist_ok=True)
        for path in (self.disk, self._cgroup, *(self._cgroup / f"cgroup.{name}" for name in ("procs", "subtree_control", "threads"))):
            os.chown(path, FIRST_ID, FIRST_ID)
        self._host.start("talos", ["unshare", "--mount", FILES / "enter.sh", self._root, self.disk, self._cgroup, keeper.pid, COMPUTER, hostname])

    @property
    def runs(self):
        return self._host.runs("talos")

    @property
    def process_id(self):
        return self._host.process_id("talos")

    def stop(self):
        """Ends all its processes at once, as a power cut would."""
        self.enter = ["false"]
        ip([], *(f"link delete {card.port}" for card in self._cards))
        self._host.stop_all()
        control_groups.remove(self._cgroup)
