"""Recognizes the products of a cluster: its GitOps engine, its ingress controller, its storage, and what gives Services an address.

`inspection/assignment/platform_parts.py` says which objects belong to a product.
"""

from __future__ import annotations

from collections import Counter
from typing import Any, NamedTuple

from portkey_migrate.core.cluster.names import ARGOCD, CEPH_RBD, LOCAL_PATH, is_default_class
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.core.model.versions import VERSIONS, Versions
from portkey_migrate.inspection.assignment.objects import Object, pod_template
from portkey_migrate.inspection.assignment.platform_parts import main_image, product_of_image
from portkey_migrate.inspection.network.route_addresses import is_controller_service
from portkey_migrate.inspection.storage.ways import LONGHORN, NFS, storage_of
from portkey_migrate.planning.k3s.contents import Contents

# ---- the charts that install products on Talos ----
# The charts and their repositories are those that each project documents. Where K3s runs a chart itself, `migrate init` uses that release.


class Component(NamedTuple):
    name: str  # of the product, the Helm release, its namespace and the task
    repository: str = ""  # "": it is installed only if K3s names its repository
    chart: str = ""  # "": as `name`
    image: str = ""  # the end of the name of the image that tells its version; "": as `name`
    overrides: tuple[tuple[str, Any, str], ...] = ()  # the path, the value and the reason of what Talos needs, whatever K3s has
    without_release: tuple[tuple[str, Any], ...] = ()  # values with which the chart does what the manifests of the product do
    privileged: bool = False  # its Pods use the host, which Talos allows only in a namespace with a label
    why: str = ""  # a comment in the plan
    manifests: tuple[str, ...] = ()  # folders for `kubectl apply --kustomize`, instead of a chart

    @property
    def versions(self) -> Versions:
        return VERSIONS.get(self.chart or self.name, Versions(""))


#: The components that create volumes.
STORAGE = ("local-path-provisioner", "nfs-subdir-external-provisioner", "longhorn")
_TALOS_PATHS = [{"node": "DEFAULT_PATH_FOR_NON_LISTED_NODES", "paths": ["/var/mnt/local-path-provisioner"]}]
#: Further products that act only inside their cluster, so that both clusters can run them.
_AS_ON_K3S = """
    csi-driver-smb node-feature-discovery device-plugin reflector reloader keda vpa cloudnative-pg mariadb-operator envoy contour nginx-ingress
    haproxy-ingress
"""
#: In the order in which they are installed.
COMPONENTS = (
    Component("metrics-server", "https://kubernetes-sigs.github.io/metrics-server/",
              overrides=(("args", ["--kubelet-insecure-tls"], "the kubelets of Talos sign their certificates themselves"),)),
    Component("metallb", "https://metallb.github.io/metallb", image="controller", privileged=True, why="gives Services an address",
              overrides=(("speaker.ignoreExcludeLB", True, "Talos excludes control planes by a label"),)),
    Component("local-path-provisioner", "https://charts.containeroo.ch", privileged=True,
              overrides=(("nodePathMap", _TALOS_PATHS, "Talos allows to write only below /var"),),
              without_release=(("storageClass.provisionerName", "rancher.io/local-path"),)),
    Component("nfs-subdir-external-provisioner", "https://kubernetes-sigs.github.io/nfs-subdir-external-provisioner/", privileged=True),
    Component("csi-driver-nfs", "https://raw.githubusercontent.com/kubernetes-csi/csi-driver-nfs/master/charts",
              image="nfsplugin", privileged=True),
    Component("longhorn", "https://charts.longhorn.io", image="longhorn-manager", privileged=True,
              why="needs the Talos extensions iscsi-tools and util-linux-tools"),
    Component("snapshot-controller", manifests=(
        "https://github.com/kubernetes-csi/external-snapshotter/client/config/crd?ref={version}",
        "https://github.com/kubernetes-csi/external-snapshotter/deploy/kubernetes/snapshot-controller?ref={version}",
    ), why="snapshots of volumes, which VolSync needs"),
    Component("volsync", "https://backube.github.io/helm-charts/"),
    Component("cert-manager", "https://charts.jetstack.io", image="cert-manager-controller",
              overrides=(("installCRDs", True, "Talos lacks the definitions"),)),
    Component("external-secrets", "https://charts.external-secrets.io"),
    Component("sealed-secrets", "https://bitnami.github.io/sealed-secrets", image="controller",
              without_release=(("fullnameOverride", "sealed-secrets-controller"),)),
    *map(Component, _AS_ON_K3S.split()),
    Component("traefik", "https://traefik.github.io/charts"),
    Component("ingress-nginx", "https://kubernetes.github.io/ingress-nginx", image="controller"),
    Component("argocd", "https://argoproj.github.io/argo-helm", "argo-cd", why="without Applications, so it deploys nothing yet"),
    Component("flux-system", "https://fluxcd-community.github.io/helm-charts", "flux2", image="controller",
              why="without a GitRepository, so it deploys nothing yet"),
)  # fmt: skip
#: These are installed only as K3s has them, never with the defaults of their charts.
ROOK = Component("rook", "https://charts.rook.io/release", "rook-ceph", image="ceph", privileged=True, why="connects to your Ceph cluster")
ROOK_CLUSTER = ROOK._replace(chart="rook-ceph-cluster")
MONITORING = Component("prometheus-operator", "https://prometheus-community.github.io/helm-charts", "kube-prometheus-stack",
                       why="what moves later, as an app, gets 0 replicas")  # fmt: skip


def component_of(workload: Object) -> str:
    """The product that a workload runs; "": none."""
    pods = pod_template(ObjectKey.of(workload), workload)
    return product_of_image(main_image(pods)) if pods else ""


def components(contents: Contents) -> list[str]:
    """The names of all components that run in a cluster."""
    found = {component_of(one): None for one in contents.all("Deployment", "DaemonSet", "StatefulSet")}
    return [name for name in found if name]


# ---- the products of a cluster ----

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
        provisioner = str(one.get("provisioner", ""))
        used[next((name for known, name in _PROVISIONERS.items() if provisioner.endswith(known)), provisioner)] += 2 if default else 1
    return next((name for name, _ in used.most_common(1)), "")
