"""Recognizes the products of a cluster: its GitOps engine, its ingress controller, its storage, and what gives Services an address.

`core/model/known_products.py` describes each, and `inspection/assignment/platform_parts.py` says which objects belong to it.
"""

from collections import Counter
from typing import NamedTuple

from portkey_migrate.core.cluster.names import ARGOCD, is_default_class
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.known_products import PRODUCTS, of_driver
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.inspection.assignment.objects import Object, pod_template
from portkey_migrate.inspection.assignment.platform_parts import product_of_pods
from portkey_migrate.inspection.network.route_addresses import is_controller_service
from portkey_migrate.inspection.storage.ways import storage_of
from portkey_migrate.planning.k3s.contents import Contents

NONE = "none"
#: The components that create volumes.
STORAGE = ("local-path-provisioner", "nfs-subdir-external-provisioner", "longhorn")
#: These are installed only as K3s has them, never with the defaults of their charts.
ROOK = PRODUCTS["rook"]
ROOK_CLUSTER = ROOK._replace(chart="rook-ceph-cluster")


def component_of(workload: Object) -> str:
    """The product that a workload runs; "": none."""
    pods = pod_template(ObjectKey.of(workload), workload)
    return product_of_pods(pods) if pods else ""


def components(contents: Contents) -> list[str]:
    """The names of all components that run in a cluster."""
    found = {component_of(one): None for one in contents.all("Deployment", "DaemonSet", "StatefulSet")}
    return [name for name in found if name]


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
    services = ingress_services(contents)
    if products.ingress == "ingress-nginx" and len(services) == 1 and services != [PlatformNames.ingress_service]:
        names["ingress-service"] = services[0]
    return names


def ingress_services(contents: Contents, product: str = "ingress-nginx") -> list[str]:
    """The Services through which users reach an ingress controller, as NAMESPACE/NAME."""
    services = {f"{service['metadata']['namespace']}/{service['metadata']['name']}": service for service in contents.all("Service")}
    return [name for name, service in services.items() if name == f"{product}/{product}-controller" or is_controller_service(service, product)]


def _gitops(contents: Contents) -> str:
    running = components(contents)
    if "argocd" in running or contents.all("Application"):
        return ARGOCD
    return "flux" if "flux-system" in running or contents.all("Kustomization", "HelmRelease") else "none"


def _ingress(contents: Contents) -> str:
    found = {"traefik", "ingress-nginx"} & set(components(contents))
    found |= {"ingress-nginx"} if ingress_services(contents) else set()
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
        _, storage = of_driver(str(one.get("provisioner", "")))
        used[storage] += 2 if default else 1
    return next((name for name, _ in used.most_common(1)), "")
