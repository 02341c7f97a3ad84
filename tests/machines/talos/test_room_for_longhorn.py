"""Longhorn places replicas by the size of their claims, on 70 % of a disk."""

from types import SimpleNamespace

import pytest

from portkey_migrate.core.model import Observation, Volume
from portkey_migrate.core.sizes import GIB
from portkey_migrate.machines.talos import disks


def cluster(objects, settings=""):
    return SimpleNamespace(
        list=lambda kind, _namespace="": (objects.get(kind, []), "1"), read=lambda _: Observation({"data": {"default-setting.yaml": settings}})
    )


@pytest.fixture
def room(home, monkeypatch):
    """Runs the check for four claims of 50 GiB that were not measured, and disks with these GiB."""

    def run(sizes, replicas="3", settings="", moved=(), **of_volume):
        storage_class = {"metadata": {"name": "replicated"}, "provisioner": "driver.longhorn.io", "parameters": {"numberOfReplicas": replicas}}
        spec = {"storageClassName": "replicated", "resources": {"requests": {"storage": "50Gi"}}}
        home.systems["source"] = cluster({"StorageClass": [storage_class]}, settings)
        home.systems["target"] = cluster(
            {"PersistentVolumeClaim": [{"metadata": {"namespace": "media", "name": name}, "spec": spec} for name in moved]}
        )
        volumes = [Volume("media", name, name, "50Gi", "replicated", **of_volume) for name in ("books", "films", "music", "photos")]
        monkeypatch.setattr(disks, "volume_sizes", lambda *_: dict.fromkeys(volumes))
        monkeypatch.setattr(disks, "disk_sizes", lambda *_: {f"metal{number}": size * GIB for number, size in enumerate(sizes)})
        return disks.talos_disks_have_room(home.context())

    return run


def test_three_nodes_with_three_replicas_hold_no_more_than_one(room):
    result = room([260, 260, 260])
    assert (result.verdict, "a disk of 300 GiB holds all" in result.fix) == ("block", True)
    assert result.message.startswith("the claims of Longhorn need 200 GiB on each node, and it places 179 GiB on metal0")
    assert room([300, 300, 300]).verdict == "ok"


@pytest.mark.parametrize(
    ("sizes", "differences", "verdict"),
    [
        ([120], {}, "block"),
        ([260, 500, 500], {}, "warn"),
        ([260, 260, 260], {"replicas": "2"}, "ok"),
        ([260], {"target_class": "local-path"}, "ok"),
        ([260], {"target_size": "40Gi"}, "ok"),
        ([260], {"settings": "storage-over-provisioning-percentage: 200"}, "warn"),
        ([300], {"moved": ["books"]}, "ok"),
        ([300], {"moved": ["mail"]}, "block"),
    ],
)
def test_what_counts(room, sizes, differences, verdict):
    assert room(sizes, **differences).verdict == verdict
