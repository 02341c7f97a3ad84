"""The objects in two real clusters before a move: an app with a volume on the source, and an ingress address on both."""

from typing import Any

from portkey_migrate.core.model import App
from tests.servers.conformance.cluster import Cluster
from tests.servers.conformance.kubelet import AdminClient
from tests.servers.conformance.script import MERGE

APP = App("vault", "handover", ("vault",), 300.0, 0.0)
HOST, VOLUME = "vault.example.org", "pvc-5d1c"
_ADDRESSES = {True: "192.168.0.224", False: "192.168.0.160"}
_NS = f"/api/v1/namespaces/{APP.name}"
_LABELS = {"app": APP.name}
_DEPLOYMENTS = f"/apis/apps/v1/namespaces/{APP.name}/deployments"
_CSI_SECRET = {"name": "rook-csi-rbd-node", "namespace": "rook-ceph"}

DEPLOYMENT: dict[str, Any] = {
    "metadata": {"name": APP.name},
    "spec": {
        "replicas": 1,
        "strategy": {"type": "Recreate"},
        "selector": {"matchLabels": _LABELS},
        "template": {
            "metadata": {"labels": _LABELS},
            "spec": {
                "containers": [
                    {
                        "name": "c",
                        "image": "registry.example/vault@sha256:" + "a" * 64,
                        "envFrom": [{"secretRef": {"name": "keys"}}],
                        "ports": [{"name": "http", "containerPort": 8080}],
                        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
                    }
                ],
                "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": APP.name}}],
            },
        },
    },
}
#: As Rook's driver creates it, without the fields that only its own controller reads.
PERSISTENT: dict[str, Any] = {
    "metadata": {"name": VOLUME, "annotations": {"pv.kubernetes.io/provisioned-by": "rook-ceph.rbd.csi.ceph.com"}},
    "spec": {
        "accessModes": ["ReadWriteOnce"],
        "capacity": {"storage": "2Gi"},
        "claimRef": {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "namespace": APP.name, "name": APP.name},
        "csi": {
            "driver": "rook-ceph.rbd.csi.ceph.com",
            "fsType": "ext4",
            "nodeStageSecretRef": _CSI_SECRET,
            "volumeAttributes": {"clusterID": "rook-ceph", "imageFeatures": "layering", "imageName": "csi-vol-5d1c", "pool": "replicapool"},
            "volumeHandle": "0001-0009-rook-ceph-0000000000000001-5d1c",
        },
        "persistentVolumeReclaimPolicy": "Delete",
        "storageClassName": "ceph-block",
        "volumeMode": "Filesystem",
    },
}
CLAIM: dict[str, Any] = {
    "metadata": {"name": APP.name, "annotations": {"argocd.argoproj.io/sync-options": "Prune=false,Delete=false"}},
    "spec": {
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "2Gi"}},
        "storageClassName": "ceph-block",
        "volumeMode": "Filesystem",
        "volumeName": VOLUME,
    },
}
_RULE = {
    "host": HOST,
    "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": {"service": {"name": APP.name, "port": {"name": "http"}}}}]},
}


def create_objects(cluster: Cluster, *, with_app: bool) -> None:
    """Create the Service of the ingress controller. `with_app` also creates the app, and waits until its Pod is ready."""
    api = AdminClient(cluster)
    services = "/api/v1/namespaces/ingress-nginx/services"
    api.call("POST", "/api/v1/namespaces", {"metadata": {"name": "ingress-nginx"}})
    api.call("POST", services, {"metadata": {"name": "ingress-nginx-controller"}, "spec": {"type": "LoadBalancer", "ports": [{"port": 443}]}})
    status = {"loadBalancer": {"ingress": [{"ip": _ADDRESSES[with_app]}]}}
    api.call("PATCH", f"{services}/ingress-nginx-controller/status", {"status": status}, MERGE)
    if with_app:
        _create_app(api)
        cluster.wait_until(lambda: _is_ready(api), "controllers")
    api.close()


def _create_app(api: AdminClient) -> None:
    labels = {"pod-security.kubernetes.io/enforce": "baseline", "somebodys": "own"}
    api.call("POST", "/api/v1/namespaces", {"metadata": {"name": APP.name, "labels": labels}})
    api.call("POST", f"{_NS}/secrets", {"metadata": {"name": "keys"}, "stringData": {"token": "canary", "a.key": "x"}})
    tls = {"metadata": {"name": "vault-tls"}, "type": "kubernetes.io/tls", "stringData": {"tls.crt": "certificate", "tls.key": "key"}}
    api.call("POST", f"{_NS}/secrets", tls)
    api.call("POST", "/api/v1/persistentvolumes", PERSISTENT)
    api.call("POST", f"{_NS}/persistentvolumeclaims", CLAIM)
    create_deployment(api)
    ports = [{"name": "http", "port": 80, "targetPort": "http"}]
    api.call("POST", f"{_NS}/services", {"metadata": {"name": APP.name}, "spec": {"selector": _LABELS, "ports": ports}})
    spec = {"ingressClassName": "nginx", "rules": [_RULE], "tls": [{"hosts": [HOST], "secretName": "vault-tls"}]}
    api.call("POST", f"/apis/networking.k8s.io/v1/namespaces/{APP.name}/ingresses", {"metadata": {"name": APP.name}, "spec": spec})


def create_deployment(api: AdminClient) -> None:
    api.call("POST", _DEPLOYMENTS, DEPLOYMENT)


def delete_deployment(api: AdminClient) -> None:
    api.call("DELETE", f"{_DEPLOYMENTS}/{APP.name}", {"propagationPolicy": "Background"})


def _is_ready(api: AdminClient) -> bool:
    claim = api.call("GET", f"{_NS}/persistentvolumeclaims/{APP.name}")
    deployment = api.call("GET", f"{_DEPLOYMENTS}/{APP.name}")
    return (claim["status"].get("phase"), deployment["status"].get("readyReplicas")) == ("Bound", 1)
