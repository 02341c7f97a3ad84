"""The operator has made a local volume on each machine that runs Talos. Its files are on no other machine."""

from portkey_migrate.lab.environment import with_server_defaults
from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.builder import INITIAL_WRITER


def apply(world: Simulation, _node: str) -> None:
    for node in world.store.list("target", "Node"):
        _create_volume(world, node["metadata"]["name"])


def _create_volume(world: Simulation, node: str) -> None:
    only_here = {"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}
    spec = {
        "accessModes": ["ReadWriteOnce"],
        "capacity": {"storage": "5Gi"},
        "local": {"path": "/var/mnt/recordings"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [only_here]}]}},
        "persistentVolumeReclaimPolicy": "Retain",
    }
    volume = {"kind": "PersistentVolume", "metadata": {"name": f"recordings-{node}"}, "spec": spec}
    world.store.create("target", "PersistentVolume", with_server_defaults(world, "target", volume), INITIAL_WRITER)


SCENARIO = Scenario(
    "data-on-talos-disk", "A volume is only on the Talos disk of the node.", apply, subject="node", after="joined", then="rollback", passes=True
)
