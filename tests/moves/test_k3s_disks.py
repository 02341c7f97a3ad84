"""An old system that answers does not prove by itself that the disk with K3s is whole."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.core.model import Node
from portkey_migrate.core.model.hardware import Disk, Hardware
from portkey_migrate.moves.rollback import k3s_disks

OF_K3S = Disk("/dev/sdb", 10**11, serial="S200", content=("xfs",), has_k3s=True)


@pytest.mark.parametrize("change", [{"has_talos": True}, {"has_k3s": False}, {"content": ()}, {"serial": "S300"}])
def test_changed_disk_is_refused_although_the_system_starts(monkeypatch, change):
    monkeypatch.setattr(k3s_disks, "hardware_of", lambda *_: Hardware((OF_K3S,), erased=(OF_K3S.name,)))
    monkeypatch.setattr(k3s_disks, "old_system", lambda *_: Hardware((replace(OF_K3S, **change),)))
    result = k3s_disks.look_at_k3s_disk(SimpleNamespace(), Node("solo", 0, "controlplane"))
    assert (result.verdict, result.message) == ("block", f"its old system no longer has {OF_K3S}")
