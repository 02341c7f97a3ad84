"""Which machines have a healthy replica of a Longhorn volume."""

from types import SimpleNamespace

import pytest

from portkey_migrate.inspection.nodes.machine_data import MachineData
from tests.support.longhorn import EARLIER, LATER, VOLUME, replica
from tests.support.speedtest import make_object

READY = {"barn": "True", "hall": "True", "shed": "Unknown"}
NODES = [make_object("Node", name, "", status={"conditions": [{"type": "Ready", "status": status}]}) for name, status in READY.items()]
DISTRUSTED = {
    "rebuilding": replica("hall", healthyAt=""),
    "failed": replica("hall", failedAt=LATER),
    "failed after it was last healthy": replica("hall", lastFailedAt=LATER),
    "not active": replica("hall", active=False),
    "being deleted": replica("hall") | {"metadata": {"deletionTimestamp": LATER}},
    "stopped while the volume is written": replica("hall", "stopped"),
    "of another volume": replica("hall", volumeName="pvc-1"),
    "on a node that is not Ready": replica("shed"),
    "on a machine that has left K3s": replica("garage"),
}


def data_of(*replicas, volume=VOLUME):
    objects = {"Node": NODES, "PersistentVolume": [volume], "Replica": replicas}
    (data,) = MachineData(SimpleNamespace(list=lambda _, kind: objects.get(kind, ()))).on_machines()
    return data


@pytest.mark.parametrize("state", ["running", "stopped"])
def test_replicas_of_attached_and_detached_volumes_count(state):
    assert data_of(replica("barn", state), replica("hall", state, lastFailedAt=EARLIER, lastHealthyAt=LATER)).replicas == {"barn", "hall"}


@pytest.mark.parametrize("other", DISTRUSTED.values(), ids=DISTRUSTED)
def test_replica_that_can_lack_data_does_not_count(other):
    assert data_of(replica("barn"), other).replicas == {"barn"}


def test_replicas_whose_process_is_lost_do_not_count():
    assert data_of(replica("barn", "error"), replica("hall", "unknown")).replicas == set()


def test_volume_with_unknown_replicas_can_be_on_any_machine():
    assert (data_of().machines, data_of().replicas) == ({*READY}, set())


def test_other_data_has_no_replicas():
    assert data_of(volume=VOLUME | {"spec": {"hostPath": {"path": "/data"}}}).replicas is None
