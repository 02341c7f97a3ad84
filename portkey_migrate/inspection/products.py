"""Recognizes the products of a cluster: its GitOps engine, its ingress controller, its storage, and what gives Services an address."""

from __future__ import annotations

from collections import Counter
from typing import NamedTuple

from portkey_migrate.discovery.objects import ObjectKey
from portkey_migrate.discovery.ways import LONGHORN, NFS, storage_of
from portkey_migrate.inspection.components import components
from portkey_migrate.inspection.contents import Contents
from portkey_migrate.model import value_at
from portkey_migrate.systems.names import ARGOCD, CEPH_RBD, INGRESS_SERVICE, LOCAL_PATH

__all__ = ["LOCAL_PATH", "LONGHORN", "NFS", "NONE", "Products", "recognize"]

NONE = "none"
_PROVISIONERS = {
    "rancher.io/local-path": LOCAL_PATH,
    "driver.longhorn.io": LONGHORN,
    "nfs.csi.k8s.io": NFS,
    "rbd.csi.ceph.com": CEPH_RBD,
    "nfs-subdir-external-provisioner": NFS,
}


class Products(NamedTuple):
    gitops: str
    ingress: str
    volumes: str  # its main storage, which decides what is installed on Talos; "": none was found


def recognize(contents: Contents) -> Products:
    """The products that a cluster uses most."""
    return Products(_gitops(contents), _ingress(contents), _volumes(contents))


def _gitops(contents: Contents) -> str:
    running = components(contents)
    if "argocd" in running or contents.all("Application"):
        return ARGOCD
    return "flux" if "flux-system" in running or contents.all("Kustomization", "HelmRelease") else "none"


def _ingress(contents: Contents) -> str:
    found = {"traefik", "ingress-nginx"} & set(components(contents))
    found |= {"ingress-nginx"} if ObjectKey("Service", *INGRESS_SERVICE) in contents.cluster else set()
    classes = Counter(dict.fromkeys(sorted(found), 0))
    for one in contents.all("Ingress"):
        name = "traefik" if "traefik" in str(value_at(one, "spec.ingressClassName") or "") else "ingress-nginx"
        classes[name] += name in found
    classes["traefik"] += len(contents.all("IngressRoute"))
    return next((name for name, _ in classes.most_common(1) if name in found), NONE)


def _volumes(contents: Contents) -> str:
    used = Counter(storage_of(one) for one in contents.all("PersistentVolume"))
    for one in contents.all("StorageClass"):
        default = value_at(one, r"metadata.annotations.storageclass\.kubernetes\.io/is-default-class") == "true"
        provisioner = str(one.get("provisioner", ""))
        used[next((name for known, name in _PROVISIONERS.items() if provisioner.endswith(known)), provisioner)] += 2 if default else 1
    return next((name for name, _ in used.most_common(1)), "")
