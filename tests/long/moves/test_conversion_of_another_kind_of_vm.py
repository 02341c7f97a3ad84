"""A VM that differs from the usual one is converted and rolled back, and is as it was before."""

from pathlib import Path

import pytest
import yaml

from portkey_migrate.commands.rehearsal import processes
from portkey_migrate.lab.initial_objects import INITIAL_WRITER
from portkey_migrate.lab.pve.hosts import Task
from portkey_migrate.lab.pve.vms import update
from portkey_migrate.lab.scenarios.changes import k3s_disk, vm_of
from portkey_migrate.lab.worlds import catalog as worlds
from tests.support.lab_operator import REPO, LabOperator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")


def unusual_world():
    """metal2 has UEFI with Secure Boot, an open console, another name for its unit, and a label and a taint that were set by hand."""
    world = worlds.make("portkey-start", 1)
    vm = vm_of(world, "metal2")
    k3s_disk(world, "metal2").content.update(unit="k3s-server.service", firmware="uefi 1")
    update(vm, world.pve.hosts[vm.node].storages, {"bios": "ovmf", "efidisk0": "local-lvm:1,efitype=4m,pre-enrolled-keys=1"}, (), "")
    vm.config |= vm.pending
    vm.pending.clear()
    world.pve.tasks["console"] = Task("console", vm.node, 1, "vncproxy", str(vm.vmid), world.now)
    by_hand = {"metadata": {"labels": {"example.com/rack": "top"}}, "spec": {"taints": [{"key": "slow", "effect": "PreferNoSchedule"}]}}
    world.store.patch("source", "Node", "", "metal2", by_hand, INITIAL_WRITER)
    return world


def test_vm_with_uefi_returns_through_the_guest_agent(tmp_path):
    processes.import_modules()
    with processes.lab(unusual_world, tmp_path / "lab", tmp_path / "state") as lab:
        operator, settings = LabOperator(REPO, tmp_path / "state", lab, tmp_path), Path(lab.path).with_name("settings.yaml")

        def run(*argv):
            assert operator.run_command(*argv, "-y").code == 0, operator.results[-1]

        def differences(name):
            return {found["field"]: found["after"] for found in lab.ask("differences", copy=str(tmp_path / "before")) if found["object"] == name}

        settings.write_text(yaml.safe_dump({**yaml.safe_load(settings.read_text()), "hosts": {"agent": True}}))
        for task in ("vm-snapshots", "k3s-etcd-snapshot", "pause-k3s-reboots"):
            run("advance", "task", task)
        lab.ask("save", path=str(tmp_path / "before"), state=False)
        run("advance", "node", "metal2", "--to", "installed")
        changed = differences("proxmox/VM/104")
        assert "pre-enrolled-keys=0" in changed["config.efidisk0"]
        assert {changed["config.unused0"], changed["config.unused1"]} == {"local-lvm:vm-104-disk-0", "local-lvm:vm-104-disk-1"}
        run("rollback", "node", "metal2")
        assert differences("proxmox/VM/104") == {}
        assert list(differences("source/Node/metal2")) == ["metadata.annotations.etcd.k3s.cattle.io/node-name"]
