"""Objects and secret values that the lab itself creates, in a world's beginning or with a component of a cluster."""

import base64
import hashlib
from collections.abc import Mapping

import yaml

from portkey_migrate.lab.app_facts import Facts
from portkey_migrate.lab.environment import with_server_defaults
from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.objects.store import Object, Writer
from portkey_migrate.lab.storage.ceph import POOL
from portkey_migrate.lab.storage.volumes import DRIVER
from portkey_migrate.lab.world import Simulation

#: The actor of writes by the clusters' other users, who also created the initial objects.
OTHER_USERS = "cluster-history"
INITIAL_WRITER = Writer(OTHER_USERS)


def token(world: Simulation, side: str) -> str:
    return f"{world.canary}-{side}-token"


def secret_value(world: Simulation, name: str) -> str:
    """A Secret's value in base64. It contains the canary, so a search for one word finds any leak."""
    return base64.b64encode(f"{world.canary}-{name}".encode()).decode()


def certificate(world: Simulation, host: str) -> str:
    """A tls.crt in base64: PEM after a comment line, as RFC 7468 allows. Equal names have equal certificates on both clusters."""
    return base64.b64encode(f"{world.canary}\n{pem(f'certificate {host}')}".encode()).decode()


def pem(name: str) -> str:
    """A text in the form of a certificate. The lab's connections use no TLS, so it only identifies its owner."""
    der = hashlib.sha512(name.encode()).digest() * 8
    return f"-----BEGIN CERTIFICATE-----\n{base64.encodebytes(der).decode()}-----END CERTIFICATE-----\n"


def kubeconfig_text(contexts: Mapping[str, tuple[Mapping[str, str], str]]) -> str:
    """`contexts`: name → the entry of its cluster, and its token. The first one is the current one."""
    config = {
        "clusters": [{"name": name, "cluster": cluster} for name, (cluster, _) in contexts.items()],
        "users": [{"name": name, "user": {"token": bearer}} for name, (_, bearer) in contexts.items()],
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}} for name in contexts],
        "current-context": next(iter(contexts), ""),
    }
    return yaml.safe_dump({"apiVersion": "v1", "kind": "Config", **config}, sort_keys=False)


def make(world: Simulation, cluster: str, obj: Object, by: Writer = INITIAL_WRITER) -> Object:
    return world.store.create(cluster, obj["kind"], with_server_defaults(world, cluster, obj), by)


def create_missing(world: Simulation, cluster: str, obj: Object, by: Writer = INITIAL_WRITER) -> None:
    """Creates an object unless it exists."""
    metadata = obj["metadata"]
    if world.store.get(cluster, obj["kind"], metadata.get("namespace", ""), metadata["name"]) is None:
        make(world, cluster, obj, by)


def as_rendered(obj: Object, labels: Facts, namespace: str) -> Object:
    """An object of a chart with the labels and the namespace of its release, unless it has its own."""
    metadata = {**obj["metadata"], "labels": {**labels, **obj["metadata"].get("labels", {})}}
    if KINDS[obj["kind"]].namespaced:
        metadata.setdefault("namespace", namespace)
    return {**obj, "metadata": metadata}


def workload_spec(labels: Facts, pod: Object, **more: object) -> Object:
    return {**more, "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}


def create_storage(world: Simulation, cluster: str, cluster_facts: Facts) -> None:
    """The StorageClass and the driver's two Secrets in rook-ceph. Both clusters use one Ceph, one pool and one clusterID.

    See facts/ceph#one-image-two-clusters.
    """
    if not cluster_facts.get("storage-class"):
        return
    create_missing(world, cluster, {"kind": "Namespace", "metadata": {"name": "rook-ceph"}})
    for name in ("rook-csi-rbd-node", "rook-csi-rbd-provisioner"):
        data = {"userID": secret_value(world, name.removeprefix("rook-")), "userKey": secret_value(world, name)}
        metadata = {"name": name, "namespace": "rook-ceph"}
        create_missing(world, cluster, {"kind": "Secret", "metadata": metadata, "type": "kubernetes.io/rook", "data": data})
    mons = {"data": "a=192.168.0.2:6789,b=192.168.0.202:6789,c=192.168.0.5:6789", "maxMonId": "2"}
    create_missing(world, cluster, {"kind": "ConfigMap", "metadata": {"name": "rook-ceph-mon-endpoints", "namespace": "rook-ceph"}, "data": mons})
    components = (("node-stage", "node"), ("provisioner", "provisioner"))
    secrets = {f"csi.storage.k8s.io/{purpose}-secret-name": f"rook-csi-rbd-{name}" for purpose, name in components}
    image = {"imageFormat": "2", "imageFeatures": "layering", "csi.storage.k8s.io/fstype": "ext4"}
    parameters = {"clusterID": "rook-ceph", "pool": POOL, **image, **secrets}
    annotations = {"storageclass.kubernetes.io/is-default-class": "true"}
    storage_class = {"kind": "StorageClass", "metadata": {"name": cluster_facts["storage-class"], "annotations": annotations}, "provisioner": DRIVER}
    create_missing(world, cluster, {**storage_class, "parameters": parameters, "reclaimPolicy": "Delete", "allowVolumeExpansion": True})


def create_platform_secrets(world: Simulation, facts: Facts) -> None:
    """What the platform of a cluster that starts later needs from the source: the store of all passwords, and who issued each certificate.

    See facts/certificates-and-secrets#generated-passwords and facts/certificates-and-secrets#certificates.
    """
    if not any(one.get("starts") for one in facts["clusters"].values()):
        return
    create_missing(world, "source", {"kind": "Namespace", "metadata": {"name": "global-secrets"}})
    data = {key: secret_value(world, key) for key in ("restic-root", "restic-password")}
    metadata = {"name": "global-secrets", "namespace": "global-secrets"}
    make(world, "source", {"kind": "Secret", "metadata": metadata, "type": "Opaque", "data": data})
    for secret in world.store.list("source", "Secret"):
        name, namespace = secret["metadata"]["name"], secret["metadata"]["namespace"]
        if secret.get("type") == "kubernetes.io/tls":
            issued = {"cert-manager.io/certificate-name": name, "cert-manager.io/issuer-name": "letsencrypt-prod"}
            world.store.patch("source", "Secret", namespace, name, {"metadata": {"annotations": issued}}, INITIAL_WRITER)
