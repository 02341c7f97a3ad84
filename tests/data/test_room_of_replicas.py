"""Each volume of a CloudNativePG instance is tried before the replica is created."""

from types import SimpleNamespace

import pytest

from portkey_migrate.core.errors import SendRefused
from portkey_migrate.core.model import Observation, Ref
from portkey_migrate.core.ports import CommandResult
from portkey_migrate.core.sizes import MIB
from portkey_migrate.data.cloudnative_pg.system import PostgresClusters
from tests.support.manifests import manifest

CLASSES = [
    manifest("StorageClass//longhorn") | {"provisioner": "driver.longhorn.io"},
    manifest("StorageClass//local-path") | {"provisioner": "rancher.io/local-path"},
    manifest("StorageClass//folders") | {"provisioner": "folders"},
]
SIZE_OF_DISK = 1000  # MiB


def storage(mebibytes, storage_class="longhorn"):
    return {"size": f"{mebibytes}Mi", "storageClass": storage_class}


def tried(**spec):
    """The free MiB of each volume that was tried, for 500 MiB of data and 600 MiB in the tablespace `films`."""
    objects = {"db": {"spec": {"storage": storage(600), **spec}, "status": {"currentPrimary": "db-1"}}}
    free = []

    def start(pod, content, _token):
        claim = content["spec.volumes"][0]["ephemeral"]["volumeClaimTemplate"]["spec"]
        free.append(SIZE_OF_DISK if claim["storageClassName"] != "longhorn" else int(claim["resources"]["requests"]["storage"][:-2]))
        ended = {"state": {"terminated": {"message": f"{free[-1]} {MIB}"}}}
        objects[pod.name] = {"status": {"phase": "Succeeded", "containerStatuses": [ended]}}

    def psql(words, _timeout):
        return CommandResult(0, f"pg_default|1\nfilms|{600 * MIB}\n" if "spcname" in words[-1] else f"{500 * MIB}\n", "")

    cluster = SimpleNamespace(read=lambda ref: Observation(objects.get(ref.name)), list=lambda *_: (CLASSES, ""))
    clusters = PostgresClusters({"source": cluster, "target": cluster}, SimpleNamespace(monotonic=lambda: 0), psql, lambda _: ["kubectl"])
    clusters.start = start
    clusters.delete = lambda pod, _token: objects.pop(pod.name, None)
    clusters._try_room(Ref("target", "Cluster", "shop", "db"), "pm", "1.1#1")
    return free


def films(*arguments):
    return [{"name": "films", "storage": storage(*arguments)}]


def test_each_volume_is_tried_once():
    assert tried() == [600]
    assert tried(walStorage=storage(100), tablespaces=films(700)) == [600, 100, 700]


@pytest.mark.parametrize(
    ("spec", "words"),
    [
        ({"storage": storage(550)}, "needs 564 MiB.*spec.storage.size"),
        ({"walStorage": storage(50)}, "needs 64 MiB.*spec.walStorage.size"),
        ({"tablespaces": films(550)}, "needs 600 MiB.*tablespace films"),
        ({"storage": storage(9000, "local-path"), "tablespaces": films(9000, "local-path")}, "needs 1,164 MiB"),
        ({"storage": storage(9000, "folders"), "tablespaces": films(9000, "folders")}, "needs 1,164 MiB"),
    ],
)
def test_volume_without_room_is_refused_with_its_setting(spec, words):
    with pytest.raises(SendRefused, match=words):
        tried(**spec)
