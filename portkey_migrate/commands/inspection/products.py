"""Recognizes the products of a cluster: its GitOps engine, its ingress controller, its storage, and what gives Services an address."""

from __future__ import annotations

from collections import Counter
from typing import NamedTuple

from portkey_migrate.apps.network.apps_ingress_address import is_controller_service
from portkey_migrate.apps.storage.ways import LONGHORN, NFS, storage_of
from portkey_migrate.commands.inspection.contents import Contents
from portkey_migrate.commands.inspection.inspection_components import components
from portkey_migrate.core.cluster.names import ARGOCD, CEPH_RBD, LOCAL_PATH, is_default_class
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.plan import PlatformNames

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


def unusual_names(contents: Contents, products: Products) -> dict[str, str]:
    """The keys of a cluster in the plan for parts of its platform that are not where their charts put them."""
    names = {}
    namespaces = Counter(application["metadata"]["namespace"] for application in contents.all("Application"))
    if products.gitops == ARGOCD and namespaces and PlatformNames.argocd_namespace not in namespaces:
        names["argocd-namespace"] = namespaces.most_common(1)[0][0]
    services = _ingress_services(contents)
    if products.ingress == "ingress-nginx" and len(services) == 1 and services != [PlatformNames.ingress_service]:
        names["ingress-service"] = services[0]
    return names


def _ingress_services(contents: Contents) -> list[str]:
    """The Services through which users reach ingress-nginx, as NAMESPACE/NAME."""
    services = {f"{service['metadata']['namespace']}/{service['metadata']['name']}": service for service in contents.all("Service")}
    return [name for name, service in services.items() if name == PlatformNames.ingress_service or is_controller_service(service, "ingress-nginx")]


def _gitops(contents: Contents) -> str:
    running = components(contents)
    if "argocd" in running or contents.all("Application"):
        return ARGOCD
    return "flux" if "flux-system" in running or contents.all("Kustomization", "HelmRelease") else "none"


def _ingress(contents: Contents) -> str:
    found = {"traefik", "ingress-nginx"} & set(components(contents))
    found |= {"ingress-nginx"} if _ingress_services(contents) else set()
    classes = Counter(dict.fromkeys(sorted(found), 0))
    for one in contents.all("Ingress"):
        name = "traefik" if "traefik" in str(value_at(one, "spec.ingressClassName") or "") else "ingress-nginx"
        classes[name] += name in found
    classes["traefik"] += len(contents.all("IngressRoute"))
    return next((name for name, _ in classes.most_common(1) if name in found), NONE)


def _volumes(contents: Contents) -> str:
    used = Counter(storage_of(one) for one in contents.all("PersistentVolume"))
    for one in contents.all("StorageClass"):
        default = is_default_class(one)
        provisioner = str(one.get("provisioner", ""))
        used[next((name for known, name in _PROVISIONERS.items() if provisioner.endswith(known)), provisioner)] += 2 if default else 1
    return next((name for name, _ in used.most_common(1)), "")
