"""Disks that can be carried between the shared machines: loop devices with ext4. A machine has those whose device file it has.

The K3s host runs the real util-linux on them. `talos_files/talosctl_with_disks.py` stands in for Talos, which has no disks in a container.
"""

import os
import shutil
import stat
import sys
from pathlib import Path

from tests.e2e.site.k3s_host import WRAPPERS, K3sHost
from tests.e2e.site.network import run


class LoopDisk:
    def __init__(self, folder, files):
        """`files`: the text of each file, by its path."""
        for name, text in files.items():
            (folder / "files" / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / "files" / name).write_text(text)
        run("mkfs.ext4", "-q", "-d", folder / "files", folder / "image", "16M")
        self.device = Path(run("losetup", "--find", "--show", folder / "image").strip())
        self._keeps_device = self.device.open("rb")
        run("losetup", "--detach", self.device)  # takes effect when the last user has ended, also after a kill
        self.uuid = run("blkid", "--probe", "--match-tag=UUID", "--output=value", self.device).strip()
        self._file = None

    def connect(self, machine):
        """None: it lies on the table."""
        if self._file is not None:
            self._file.unlink(missing_ok=True)
        if machine is not None:
            self._file = machine.devices / self.device.name
            os.mknod(self._file, stat.S_IFBLK | 0o600, self.device.stat().st_rdev)

    def close(self):
        self._keeps_device.close()


def in_node(machine):
    """The words before a command that run it with the mounts of the machine's kubelet."""
    namespaces = f"/proc/{machine.process_id('node')}/ns"
    return ["nsenter", f"--mount={namespaces}/mnt", f"--pid={namespaces}/pid_for_children"]


class HostWithDisks(K3sHost):
    """Its sshd and its node have mounts of their own, so `mount` and `umount` act on both."""

    def __init__(self, machine):
        super().__init__(machine, [])
        self.devices = self.root / "dev"
        for name in WRAPPERS:
            (self.root / "bin" / name).unlink()
        for name in ("mount", "umount") if machine.runs("node") else ():
            (self.root / "bin" / name).write_text(f'#!/bin/sh\n/usr/bin/{name} "$@" && {" ".join(in_node(machine))} /usr/bin/{name} "$@"\n')
            (self.root / "bin" / name).chmod(0o755)

    def remove(self):
        self.stop_logins()
        shutil.rmtree(self.root)


class TalosWithDisks:
    def __init__(self, machine, folder):
        self.machine, self.devices, self.documents = machine, folder / "dev", folder / "documents"
        for part in (self.devices, self.documents):
            part.mkdir(parents=True)
        program = Path(__file__).parent / "talos_files" / "talosctl_with_disks.py"
        self.talosctl = [sys.executable, "-I", str(program), str(folder), " ".join(in_node(machine))]

    def run(self, line):
        return run(*in_node(self.machine), "sh", "-c", line)
