"""Which VM of Proxmox `migrate init` takes for a machine."""

from unittest.mock import Mock

import pytest

from portkey_migrate.commands.session.init_machines import read_vms


@pytest.mark.parametrize(("node", "name"), [("attic", "attic"), ("attic", "Attic"), ("attic.home.arpa", "ATTIC")])
def test_running_vm_is_found_between_its_stopped_copies(node, name):
    statuses = {"100": "stopped", "101": "running", "900": "stopped"}
    proxmox = Mock()
    proxmox.vms.return_value = {id_: {"name": name, "node": "pve", "status": status} for id_, status in statuses.items()}
    proxmox.read.return_value.object = {}
    assert read_vms(Mock(system=lambda _: proxmox), [node])[node]["id"] == 101
