"""Two in-memory clusters and a Ceph, in which vaultwarden runs and can move. Each check passes until a test changes something."""

import copy
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any

import pytest

from portkey_migrate.apps.gitops import platforms
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import App, AppInventory, Change, Observation, Ref
from portkey_migrate.core.model.trials import RUN
from portkey_migrate.core.ports import HttpReply
from tests.support.fake_clock import FakeClock, clock_of_checks
from tests.support.fake_cluster import FakeCluster
from tests.support.inventories import make_image, make_inventory
from tests.support.journals import EMPTY_PLAN

DIGEST = "sha256:84fd8a47f58d79a1ad824c27be0a9492750c0fa5216b35c749863093bfa3c3d7"
IMAGE = f"ghcr.io/dani-garcia/vaultwarden:1.34.3@{DIGEST}"
NAME = "vaultwarden"
KEY = "pm-1a2b-3"
VOLUME = make_image(NAME, "csi-vol-1", pool="ceph-blockpool", csi_secrets=("rook-ceph/rook-csi-rbd-node",))
INVENTORY = make_inventory(
    NAME, VOLUME, host="vaultwarden.example.org", path="/alive", port=8080, tls_secret="vaultwarden-tls", backup=True,
    addresses=("192.168.0.224", "192.168.0.160"),
)  # fmt: skip
APP = App(NAME, "handover", (NAME,), 180.0, 604800.0, "/alive", trial=RUN)
WRITER = "192.168.0.11:0/4711"
NOW = datetime(2026, 1, 10, 13, 30, tzinfo=UTC)


def make_object(kind: str, name: str, namespace: str = NAME, **rest: Any) -> dict[str, Any]:
    meta: dict[str, Any] = {"name": name, "resourceVersion": "1", "uid": f"{kind}-{name}", **rest.pop("meta", {})}
    return {"kind": kind, "metadata": meta | ({"namespace": namespace} if namespace else {}), **rest}


def pod(name: str, node: str, *, claim: str = NAME, ready: bool = True, selected: bool = True) -> dict[str, Any]:
    spec = {"nodeName": node, "containers": [{"name": "main"}], "volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": claim}}]}
    statuses = [{"name": "main", "imageID": f"ghcr.io/dani-garcia/vaultwarden@{DIGEST}"}]
    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True" if ready else "False"}], "containerStatuses": statuses}
    of_the_app = {"labels": {"app": NAME}, "ownerReferences": [{"kind": "ReplicaSet", "name": f"{NAME}-5d8f7", "controller": True}]}
    return make_object("Pod", name, meta=of_the_app if selected else {"labels": {}}, spec=spec, status=status)


def lease(node: str, renewed: str = "2026-01-10T13:29:55.000000Z") -> dict[str, Any]:
    return make_object("Lease", node, "kube-node-lease", spec={"renewTime": renewed})


def attachment(node: str, volume: str = "pvc-1") -> dict[str, Any]:
    return make_object("VolumeAttachment", f"csi-{node}", "", spec={"nodeName": node, "source": {"persistentVolumeName": volume}})


class Cluster(FakeCluster):
    """A cluster in which a kind is enough to name an object of vaultwarden."""

    def get(self, kind: str, name: str = NAME, namespace: str = NAME) -> dict[str, Any]:
        return self.objects[kind, namespace, name]

    def remove(self, kind: str, name: str = NAME, namespace: str = NAME) -> None:
        del self.objects[kind, namespace, name]


@dataclass
class FakeCeph(Cluster):
    """Ceph: the clients of the image, and the blocklist."""

    clients: list[str] = field(default_factory=lambda: [WRITER])
    blocklist: set[str] = field(default_factory=set)

    def read(self, ref: Ref) -> Observation:
        return Observation({"address": ref.name}, "listed") if ref.name in self.blocklist else Observation(None)

    def watchers(self, pool, image):
        assert image == VOLUME.image
        return list(self.clients)

    def image_id(self, pool, image):
        assert image == VOLUME.image
        return "5e1"


@dataclass
class Clusters:
    """Both clusters, Ceph and the state of the move. `context()` returns a new view of them."""

    source: Cluster = field(default_factory=Cluster)
    target: Cluster = field(default_factory=Cluster)
    ceph: FakeCeph = field(default_factory=FakeCeph)
    clock: FakeClock = field(default_factory=lambda: clock_of_checks(NOW))
    reply: HttpReply = field(default_factory=lambda: HttpReply(503, {}, b"", "cert"))
    app: App = APP
    inventory: AppInventory = INVENTORY
    changes: dict[str, Change] = field(default_factory=dict)
    results: dict[str, Any] = field(default_factory=dict)
    memory: dict = field(default_factory=dict)

    def context(self) -> Context:
        return Context(
            f"app/{NAME}", KEY, self.clock, {"source": self.source, "target": self.target, "ceph": self.ceph}, lambda *_: self.reply,
            lambda *_: pytest.fail("no check runs a command"), self.app, None, self.inventory, self.changes, results=self.results,
            plan=EMPTY_PLAN, migration=NothingBegun(),
            memory=self.memory, products=platforms.names(self.inventory.platforms),
        )  # fmt: skip

    def stop_source(self) -> None:
        """Remove the Pod of the source, its volume attachment and its watcher."""
        self.source.get("Deployment")["spec"]["replicas"] = 0
        self.source.remove("Pod", "vaultwarden-1")
        self.source.remove("VolumeAttachment", "csi-metal0", "")
        self.ceph.clients = []
        self.changes["scale-to-0:source/vaultwarden"] = Change(Ref("source", "Deployment", NAME, NAME), {}, {})


def backup(*, repository: str = "hmac:mine") -> list[dict[str, Any]]:
    status = {
        "lastSyncTime": "2026-01-10T12:02:10Z",
        "lastSyncDuration": "1m40s",
        "latestMoverStatus": {
            "result": "Successful",
            "logs": "processed 217 files, 18.402 MiB in 0:02\nsnapshot b70d967d saved\nRestic completed in 4s",
        },
        "conditions": [{"type": "Synchronizing", "status": "False", "reason": "WaitingForSchedule"}],
    }
    restic = {"repository": "vaultwarden-volsync", "retain": {"daily": 7, "weekly": 4, "last": "3"}}
    spec = {"sourcePVC": NAME, "trigger": {"schedule": "0 */6 * * *"}, "restic": restic}
    secret = make_object("Secret", "vaultwarden-volsync", data={"RESTIC_REPOSITORY": repository, "RESTIC_PASSWORD": "hmac:p"}, type="Opaque")
    return [make_object("ReplicationSource", NAME, spec=spec, status=status), secret]


def _volume(*, by_migrate: bool) -> list[dict[str, Any]]:
    metadata = {"annotations": {"portkey-migrate.io/made-by": KEY}} if by_migrate else {}
    attributes = {"clusterID": "rook-ceph", "pool": VOLUME.pool, "imageName": VOLUME.image}
    csi = {
        "driver": "rook-ceph.rbd.csi.ceph.com",
        "volumeAttributes": attributes,
        "nodeStageSecretRef": {"name": "rook-csi-rbd-node", "namespace": "rook-ceph"},
    }
    claim_ref = {"namespace": NAME, "name": NAME, "uid": f"PersistentVolumeClaim-{NAME}"}
    spec = {
        "csi": csi,
        "claimRef": claim_ref,
        "capacity": {"storage": "1Gi"},
        "storageClassName": "ceph-block",
        "persistentVolumeReclaimPolicy": "Retain",
    }
    return [
        make_object("PersistentVolume", "pvc-1", "", meta=metadata, spec=spec, status={"phase": "Bound"}),
        make_object("PersistentVolumeClaim", NAME, meta=metadata, spec={"volumeName": "pvc-1"}, status={"phase": "Bound"}),
        make_object(
            "StorageClass", "ceph-block", "", provisioner="rook-ceph.rbd.csi.ceph.com", parameters={"clusterID": "rook-ceph", "pool": VOLUME.pool}
        ),
        make_object("Secret", "rook-csi-rbd-node", "rook-ceph", data={"userKey": "hmac:k"}),
        make_object("ConfigMap", "rook-ceph-mon-endpoints", "rook-ceph", data={"data": "a=192.168.0.2:6789,b=192.168.0.3:6789"}),
    ]


def node(name: str, address: str, *in_use: str) -> dict[str, Any]:
    images = [{"names": [f"ghcr.io/dani-garcia/vaultwarden@{DIGEST}"], "sizeBytes": 96_000_000}]
    ready = [{"type": "Ready", "status": "True"}]
    status = {"addresses": [{"type": "InternalIP", "address": address}], "images": images, "conditions": ready, "volumesInUse": list(in_use)}
    return make_object("Node", name, "", spec={}, status=status)


@pytest.fixture
def clusters() -> Clusters:
    """The app is healthy on the source, and its objects on the target are prepared."""
    new_clusters = Clusters()
    template = {
        "metadata": {"labels": {"app": NAME}},
        "spec": {"containers": [{"name": "main", "image": IMAGE}], "volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": NAME}}]},
    }
    spec = {"replicas": 1, "selector": {"matchLabels": {"app": NAME}}, "template": template}
    new_clusters.source.put(
        *_volume(by_migrate=False), *backup(), make_object("Deployment", NAME, spec=spec), pod("vaultwarden-1", "metal0"), attachment("metal0")
    )
    new_clusters.source.put(
        node("metal0", "192.168.0.11", "pvc-1", "pvc-of-another-app"), node("metal1", "192.168.0.12"), lease("metal0"), lease("metal1")
    )
    new_clusters.target.put(*_volume(by_migrate=True), make_object("Deployment", NAME, spec=copy.deepcopy({**spec, "replicas": 0})))
    new_clusters.target.put(make_object("Secret", "vaultwarden-volsync", data={"RESTIC_REPOSITORY": "hmac:theirs"}, type="Opaque"))
    new_clusters.target.put(node("metal2", "192.168.0.13"), lease("metal2"))
    return new_clusters


def add_routing(clusters: Clusters) -> None:
    """Adds the Ingress and the Service of the app, and the ingress controllers."""
    service = {"name": NAME, "port": {"number": 8080}}
    rule = {"host": "vaultwarden.example.org", "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": {"service": service}}]}}
    clusters.source.put(
        make_object("Ingress", NAME, spec={"rules": [rule]}),
        make_object("Service", NAME, spec={"selector": {"app": NAME}, "ports": [{"port": 8080}]}),
    )
    for side, address in ((clusters.source, "192.168.0.224"), (clusters.target, "192.168.0.160")):
        status = {"loadBalancer": {"ingress": [{"ip": address}]}}
        side.put(make_object("Service", "ingress-nginx-controller", "ingress-nginx", spec={}, status=status))
