"""An operator who changes vaultwarden's objects directly and runs `rbd` and `ceph`."""

import json
from typing import Any

import pytest

from portkey_migrate.lab.environment import with_server_defaults
from portkey_migrate.lab.objects.store import Writer
from portkey_migrate.lab.storage.ceph import Image
from portkey_migrate.lab.world import Simulation
from tests.support.lab_time import LabTime
from tests.support.lab_worlds import new_world

OPERATOR = Writer("somebody", session="1")
APP = "vaultwarden"


class Operator(LabTime):
    """An operator with all permissions."""

    def __init__(self, world: Simulation) -> None:
        self.world = world

    def get(self, cluster: str, kind: str, name: str, namespace: str = APP) -> Any:
        return self.world.store.get(cluster, kind, namespace, name)

    def objects(self, cluster: str, kind: str, namespace: str = "") -> list[Any]:
        return self.world.store.list(cluster, kind, namespace)

    def create(self, cluster: str, kind: str, name: str, spec: dict[str, Any], namespace: str = APP, **more: Any) -> Any:
        metadata = {"name": name, **({"namespace": namespace} if namespace else {}), **more.pop("metadata", {})}
        obj = {"kind": kind, "metadata": metadata, "spec": spec, **more}
        return self.world.store.create(cluster, kind, with_server_defaults(self.world, cluster, obj), OPERATOR)

    def patch(self, cluster: str, kind: str, name: str, patch: dict[str, Any], namespace: str = APP) -> Any:
        return self.world.store.patch(cluster, kind, namespace, name, patch, OPERATOR)

    def delete(self, cluster: str, kind: str, name: str, namespace: str = APP) -> Any:
        return self.world.store.delete(cluster, kind, namespace, name, OPERATOR)

    def scale(self, cluster: str, replicas: int) -> None:
        self.patch(cluster, "Deployment", APP, {"spec": {"replicas": replicas}})

    def pause_sync(self, cluster: str) -> None:
        self.patch(cluster, "Application", APP, {"spec": {"syncPolicy": {"automated": None}}}, "argocd")

    def fence(self, cluster: str, pods: str) -> None:
        if self.get(cluster, "ResourceQuota", "pm-fence") is None:
            self.create(cluster, "ResourceQuota", "pm-fence", {"hard": {"pods": pods}})
        else:
            self.patch(cluster, "ResourceQuota", "pm-fence", {"spec": {"hard": {"pods": pods}}})

    def run(self, *argv: str) -> Any:
        return self.world.commands[argv[0]](self.world, list(argv), "")

    # ---- vaultwarden ----

    @property
    def volume(self) -> Any:
        return self.get("source", "PersistentVolume", self.get("source", "PersistentVolumeClaim", APP)["spec"]["volumeName"], "")

    @property
    def image(self) -> Image:
        attributes = self.volume["spec"]["csi"]["volumeAttributes"]
        image = self.world.ceph.images.get((attributes["pool"], attributes["imageName"]))
        assert image is not None
        return image

    @property
    def image_spec(self) -> str:
        return f"{self.image.pool}/{self.image.name}"

    def watchers(self) -> list[str]:
        return [watcher["address"] for watcher in json.loads(self.run("rbd", "status", self.image_spec, "--format", "json")["stdout"])["watchers"]]

    def pods(self, cluster: str) -> list[Any]:
        return [pod for pod in self.objects(cluster, "Pod", APP) if not pod["metadata"]["name"].startswith("volsync-")]

    def serving_cluster(self) -> str:
        return self.world.environment.users.serving_cluster(self.world, APP)

    def backup_status(self, cluster: str = "source") -> Any:
        return self.get(cluster, "ReplicationSource", APP)["status"]

    def prepare_target(self) -> None:
        """Create the objects of the state `prepared`: namespace, quota of 0 Pods, volume, claim, Service and a Deployment with 0 replicas."""
        world = self.world
        world.store.create("target", "Namespace", with_server_defaults(world, "target", {"kind": "Namespace", "metadata": {"name": APP}}), OPERATOR)
        self.fence("target", "0")
        self.copy_volume_to_target()
        for kind in ("Service", "Deployment"):
            source_object = self.get("source", kind, APP)
            spec = {**source_object["spec"], **({"replicas": 0} if kind == "Deployment" else {})}
            spec = {key: value for key, value in spec.items() if key not in ("clusterIP", "clusterIPs")}
            self.create("target", kind, APP, spec)

    def copy_volume_to_target(self) -> None:
        volume, claim = self.volume, self.get("source", "PersistentVolumeClaim", APP)
        self.patch("source", "PersistentVolume", volume["metadata"]["name"], {"spec": {"persistentVolumeReclaimPolicy": "Retain"}}, "")
        ref = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "namespace": APP, "name": APP}
        spec = {**volume["spec"], "claimRef": ref, "persistentVolumeReclaimPolicy": "Retain"}
        self.create("target", "PersistentVolume", volume["metadata"]["name"], spec, "")
        self.wait_until(lambda: self.get("target", "PersistentVolume", volume["metadata"]["name"], "")["status"]["phase"] == "Available")
        self.create("target", "PersistentVolumeClaim", APP, claim["spec"])
        self.wait_until(lambda: self.get("target", "PersistentVolumeClaim", APP)["status"]["phase"] == "Bound", within=1.0)


@pytest.fixture
def operator() -> Operator:
    return Operator(new_world("portkey", 7))


@pytest.fixture
def world(operator: Operator) -> Simulation:
    return operator.world
