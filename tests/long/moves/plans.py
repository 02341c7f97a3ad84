"""Variants of the plans in `tests/plans`."""

import shutil

from tests.support.lab_operator import REPO


def attic_with_a_copy(folder, app="notes"):
    """The plan `attic`, in which the volume of one app is copied."""
    home = shutil.copytree(REPO / "tests" / "plans" / "attic", folder / "attic")
    apps = home / "phases" / "apps.yaml"
    apps.write_text(apps.read_text().replace(f"{app}: {{ method: stateless", f"{app}: {{ method: copy"))
    return home


def one_vm(folder):
    """A home whose only machine is a VM, with the volumes on its disk. Everything moves at once."""
    home, world = shutil.copytree(REPO / "tests" / "plans" / "solo", folder / "plan"), folder / "vm.yaml"
    migration, ready = home / "phases" / "migration.yaml", home / "phases" / "0-ready.yaml"
    machines = "iso: local:iso/talos-v1.12.3-nocloud-amd64.iso\n    storage: local-lvm\n    disk: 50\n    gateway:"
    text = migration.read_text().replace('mac: "bc:24:11:6b:5f:35"', "vm: 100").replace("metal-installer", "nocloud-installer")
    migration.write_text(text.replace("gateway:", machines))
    ready.write_text(f"{ready.read_text()}  - task: vm-snapshots\n")
    world.write_text("like: solo\nproxmox: {100: {name: solo, host: pve}}\n")
    return home, str(world)
