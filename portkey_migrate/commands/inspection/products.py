"""Recognizes the products of a cluster: its GitOps engine, its ingress controller, its storage, and what gives Services an address.

`apps/assignment/platform_parts.py` says which objects belong to a product.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from portkey_migrate.apps.assignment.objects import Object, pod_template
from portkey_migrate.apps.assignment.platform_parts import main_image, product_of_image
from portkey_migrate.apps.network.route_addresses import is_controller_service
from portkey_migrate.apps.storage.ways import LONGHORN, NFS, storage_of
from portkey_migrate.commands.inspection.contents import Contents
from portkey_migrate.core.cluster.names import ARGOCD, CEPH_RBD, LOCAL_PATH, is_default_class
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.plan import PlatformNames

# ---- the charts that install products on Talos ----
# The charts and their repositories are those that each project documents. Where K3s runs a chart itself, `migrate init` uses the same version.


class Component(NamedTuple):
    name: str  # of the product, the Helm release, its namespace and the task
    repository: str = ""  # "": the plan asks the operator to install it
    chart: str = ""  # "": as `name`
    version: str = ""
    options: tuple[str, ...] = ()
    privileged: bool = False  # its Pods use the host, which Talos allows only in a namespace with a label
    why: str = ""  # a comment in the plan
    manifests: tuple[str, ...] = ()  # folders for `kubectl apply --kustomize`, instead of a chart
    definitions: str = ""  # its custom resources, which a chart of the operator can need before it installs them


#: The components that create volumes.
STORAGE = ("local-path-provisioner", "nfs-subdir-external-provisioner", "longhorn")
_TALOS_PATHS = '[{"node":"DEFAULT_PATH_FOR_NON_LISTED_NODES","paths":["/var/mnt/local-path-provisioner"]}]'
_LOCAL_PATH_CLASS = "storageClass.provisionerName=rancher.io/local-path,storageClass.defaultClass=true"
#: In the order in which they are installed.
COMPONENTS = (
    Component("metrics-server", "https://kubernetes-sigs.github.io/metrics-server/", version="3.12.2",
              options=("--set", "args={--kubelet-insecure-tls}"), why="K3s brought it; the kubelets of Talos sign their certificates themselves"),
    Component("metallb", "https://metallb.github.io/metallb", version="0.15.2", privileged=True,
              options=("--set", "speaker.ignoreExcludeLB=true", "--wait"),
              why="gives Services an address, as ServiceLB does on K3s; also from control planes, which Talos excludes by a label"),
    Component("local-path-provisioner", "https://charts.containeroo.ch", version="0.0.35", privileged=True,
              options=("--set-json", f"nodePathMap={_TALOS_PATHS}", "--set", _LOCAL_PATH_CLASS),
              why="K3s brought it; Talos allows to write only below /var"),
    Component("nfs-subdir-external-provisioner",
              "https://kubernetes-sigs.github.io/nfs-subdir-external-provisioner/", version="4.0.18", privileged=True),
    Component("csi-driver-nfs", "https://raw.githubusercontent.com/kubernetes-csi/csi-driver-nfs/master/charts",
              version="4.13.0", privileged=True),
    Component("longhorn", "https://charts.longhorn.io", version="1.10.2", privileged=True,
              why="needs the Talos extensions iscsi-tools and util-linux-tools"),
    Component("snapshot-controller", manifests=(
        "https://github.com/kubernetes-csi/external-snapshotter/client/config/crd?ref=v8.2.0",
        "https://github.com/kubernetes-csi/external-snapshotter/deploy/kubernetes/snapshot-controller?ref=v8.2.0",
    ), why="snapshots of volumes, which VolSync needs"),
    Component("volsync", "https://backube.github.io/helm-charts/", version="0.14.0"),
    Component("cert-manager", "https://charts.jetstack.io", version="v1.19.3", options=("--set", "crds.enabled=true"),
              definitions="https://github.com/cert-manager/cert-manager/releases/download/{version}/cert-manager.crds.yaml"),
    Component("external-secrets", "https://charts.external-secrets.io", version="0.20.4"),
    Component("sealed-secrets", "https://bitnami.github.io/sealed-secrets", version="2.18.5",
              options=("--set", "fullnameOverride=sealed-secrets-controller")),
    Component("traefik", "https://traefik.github.io/charts", version="34.2.0", why="K3s brought it"),
    Component("ingress-nginx", "https://kubernetes.github.io/ingress-nginx", version="4.14.3"),
    Component("argocd", "https://argoproj.github.io/argo-helm", "argo-cd", "9.4.1",
              why="without Applications, so it deploys nothing yet"),
    Component("flux-system", "https://fluxcd-community.github.io/helm-charts", "flux2", "2.17.2",
              why="without a GitRepository, so it deploys nothing yet"),
)  # fmt: skip


def component_of(workload: Object) -> str:
    """The product that a workload runs; "": none."""
    pods = pod_template(ObjectKey.of(workload), workload)
    return product_of_image(main_image(pods)) if pods else ""


def components(contents: Contents) -> list[str]:
    """The names of all components that run in a cluster."""
    found = {component_of(one): None for one in contents.all("Deployment", "DaemonSet", "StatefulSet")}
    return [name for name in found if name]


def namespace_of(component: Component, source: Contents) -> str:
    """The same namespace as on K3s. What K3s brought is in kube-system; elsewhere it gets one of its own."""
    found = next((str(one["metadata"]["namespace"]) for one in source.all("Deployment") if component_of(one) == component.name), "")
    return found if found and (found != "kube-system" or component.name == "sealed-secrets") else component.name


def version_on_source(component: Component, source: Contents) -> str:
    """The version of the chart from which K3s runs a component, by the label of its objects; else the one in `COMPONENTS`."""
    chart = component.chart or component.name
    labels = (value_at(one, "metadata.labels") or {} for one in source.all("Deployment", "DaemonSet") if component_of(one) == component.name)
    wanted = (str(label.get("helm.sh/chart", "")) for label in labels)
    versions = (one.removeprefix(f"{chart}-") for one in wanted if one.startswith(f"{chart}-"))
    return next((one for one in versions if "+" not in one and "_" not in one), component.version)


def settings_from_source(component: Component, source: Contents) -> tuple[str, ...]:
    """Options with settings that a component has on K3s: the folder of the NFS provisioner."""
    if component.name != "nfs-subdir-external-provisioner":
        return ()
    programs = (one for one in source.all("Deployment") if component_of(one) == component.name)
    volumes: Iterable[Mapping[str, Mapping[str, str]]] = (
        one for program in programs for one in value_at(program, "spec.template.spec.volumes") or []
    )
    export = next((one["nfs"] for one in volumes if one.get("nfs")), None)
    return ("--set", f"nfs.server={export['server']},nfs.path={export['path']}") if export else ()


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
