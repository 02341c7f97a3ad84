"""The objects of a K3s cluster with many apps, for an API server without controllers.

Every second app has a namespace of its own. The others share one, in which each calls the one before it by its short name. Every fourth has a claim.
"""

from collections.abc import Iterator
from typing import Any

Manifest = dict[str, Any]

#: Of the node and of the ingress. The benchmark has a network of its own.
ADDRESS = "127.0.0.1"
SHARED = "common"
_IMAGE = f"registry.example/app@sha256:{'0' * 64}"
_READY = [{"type": "Ready", "status": "True"}]
#: Kind → its API version and its resource.
RESOURCES = {
    **{kind: ("v1", f"{kind.lower()}s") for kind in ("Node", "Namespace", "Pod", "Service", "ConfigMap", "Secret")},
    **{kind: ("v1", f"{kind.lower()}s") for kind in ("PersistentVolume", "PersistentVolumeClaim")},
    **{kind: ("apps/v1", f"{kind.lower()}s") for kind in ("Deployment", "ReplicaSet")},
    "Ingress": ("networking.k8s.io/v1", "ingresses"),
    "StorageClass": ("storage.k8s.io/v1", "storageclasses"),
}


def definitions() -> Iterator[Manifest]:
    """The custom resources of Traefik that `migrate` reads."""
    version = {"name": "v1alpha1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    for kind in ("IngressRoute", "Middleware", "ServersTransport"):
        spec = {"group": "traefik.io", "scope": "Namespaced", "names": {"kind": kind, "plural": f"{kind.lower()}s"}, "versions": [version]}
        yield {"metadata": {"name": f"{kind.lower()}s.traefik.io"}, "spec": spec}


def _manifest(kind: str, name: str, namespace: str = "", metadata: Manifest | None = None, **content: Any) -> Manifest:
    place = {"name": name, **({"namespace": namespace} if namespace else {})}
    return {"apiVersion": RESOURCES[kind][0], "kind": kind, "metadata": {**place, **(metadata or {})}, **content}


def platform() -> Iterator[Manifest]:
    """One machine, local-path and Traefik."""
    labels = {"kubernetes.io/hostname": "node", "node-role.kubernetes.io/control-plane": "true"}
    status = {"addresses": [{"type": "InternalIP", "address": ADDRESS}], "conditions": _READY, "nodeInfo": {"kubeletVersion": "v1.34.3+k3s1"}}
    yield _manifest("Node", "node", metadata={"labels": labels}, status=status)
    yield _manifest("Namespace", SHARED)
    yield _manifest("StorageClass", "local-path", provisioner="rancher.io/local-path")
    yield from _workload("traefik", "kube-system", {"containers": [{"name": "traefik", "image": "rancher/mirrored-library-traefik:3.3.6"}]})
    spec = {"type": "LoadBalancer", "selector": {"app.kubernetes.io/name": "traefik"}, "ports": [{"port": 80}]}
    yield _manifest("Service", "traefik", "kube-system", spec=spec, status={"loadBalancer": {"ingress": [{"ip": ADDRESS}]}})


def app(number: int) -> Iterator[Manifest]:
    """The objects of one app."""
    name = f"app{number}"
    namespace = SHARED if number % 2 else name
    if namespace != SHARED:
        yield _manifest("Namespace", namespace)
    yield _manifest("Secret", name, namespace, stringData={"password": name})
    yield _manifest("ConfigMap", name, namespace, data={"neighbour": f"http://app{number - 2}:80/", "settings": "key = value\n" * 200})
    container = {"name": "main", "image": _IMAGE, "envFrom": [{"secretRef": {"name": name}}, {"configMapRef": {"name": name}}]}
    pods: Manifest = {"containers": [container]}
    if number % 4 == 1:
        pods["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]
        yield from _volume(name, namespace)
    yield from _workload(name, namespace, pods)
    yield _manifest("Service", name, namespace, spec={"selector": {"app.kubernetes.io/name": name}, "ports": [{"port": 80}]})
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": name, "port": {"number": 80}}}}
    yield _manifest("Ingress", name, namespace, spec={"rules": [{"host": f"{name}.home.arpa", "http": {"paths": [path]}}]})


def _workload(name: str, namespace: str, pods: Manifest) -> Iterator[Manifest]:
    def owned_by(kind: str, owner: str) -> Manifest:
        return {"labels": labels, "ownerReferences": [{"apiVersion": "apps/v1", "kind": kind, "name": owner, "uid": "1", "controller": True}]}

    labels = {"app.kubernetes.io/name": name, "app.kubernetes.io/instance": name}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pods}}
    yield _manifest("Deployment", name, namespace, {"labels": labels}, spec=spec)
    yield _manifest("ReplicaSet", f"{name}-5d9c7", namespace, owned_by("Deployment", name), spec=spec)
    status = {"phase": "Running", "conditions": _READY}
    yield _manifest("Pod", f"{name}-5d9c7-a", namespace, owned_by("ReplicaSet", f"{name}-5d9c7"), spec={**pods, "nodeName": "node"}, status=status)


def _volume(name: str, namespace: str) -> Iterator[Manifest]:
    common, bound = {"accessModes": ["ReadWriteOnce"], "storageClassName": "local-path"}, {"phase": "Bound"}
    claim = {**common, "resources": {"requests": {"storage": "1Gi"}}, "volumeName": name}
    yield _manifest("PersistentVolumeClaim", name, namespace, spec=claim, status=bound)
    volume = {**common, "capacity": {"storage": "1Gi"}, "hostPath": {"path": f"/var/lib/rancher/k3s/storage/{name}"}}
    yield _manifest("PersistentVolume", name, spec={**volume, "claimRef": {"namespace": namespace, "name": name}}, status=bound)
