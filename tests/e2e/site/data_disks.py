"""Disks that can be carried between machines: loop devices with ext4. A machine has those whose device file it has.

The K3s host runs the real util-linux on them. `talos_files/talosctl_with_disks.py` stands in for Talos on the shared cluster.
"""

import os
import stat
import sys
from pathlib import Path

from tests.e2e.site.k3s_host import WRAPPERS
from tests.e2e.site.network import run
from tests.e2e.site.talos_root import FILES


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


def use_real_disks(host):
    """Only the lists of all disks, in JSON, still show the described ones. sshd and the node have mounts of their own, and both get each mount."""
    host.devices = host.root / "dev"
    programs = {name: f'[ "$1" != --json ] || set -- {options} "$@"\nexec /usr/bin/{name} "$@"' for name, options in WRAPPERS.items()}
    enter = f"nsenter --mount --pid --target $(pgrep --oldest --full '^/bin/bash .*/node.sh {host.machine.name} ')"
    programs |= {name: f'/usr/bin/{name} "$@" && {enter} /usr/bin/{name} "$@"' for name in ("mount", "umount")}
    for name, text in programs.items():
        (host.root / "bin" / name).write_text(f"#!/bin/sh\n{text}\n")
        (host.root / "bin" / name).chmod(0o755)


def mount_if_configured(talos, disk):
    """Does for real Talos in a container what it would do on a machine."""
    folder = talos.var / "mnt" / disk.uuid
    if talos.runs and not folder.exists() and disk.uuid in [document["name"] for document in talos.documents("ExistingVolumeConfig")]:
        folder.mkdir(parents=True)
        prepare = f"mount {disk.device} {folder} && chmod 755 {folder}"
        passing = f"{sys.executable} -I {FILES}/pass_mount.py {folder} {talos.process_id} /var/mnt/{disk.uuid}"
        run("unshare", "--mount", "sh", "-c", f"{prepare} && {passing}")


class TalosWithDisks:
    def __init__(self, machine, folder):
        self.machine, self.devices, self.documents = machine, folder / "dev", folder / "documents"
        for part in (self.devices, self.documents):
            part.mkdir(parents=True)
        program = FILES / "talosctl_with_disks.py"
        self.talosctl = [sys.executable, "-I", str(program), str(folder), " ".join(in_node(machine))]

    def run(self, line):
        return run(*in_node(self.machine), "sh", "-c", line)
