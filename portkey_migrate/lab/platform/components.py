"""The components that operators install on a new cluster, one line of the table for each chart, and the controller that starts them.

A component acts only while its Pods run, and its custom resources exist only after their definitions.

Reproduces facts/traefik#entry-points, facts/k3s#local-volumes, facts/simplifications#platform-components,
facts/platform-components#custom-resource-definitions, facts/platform-components#addresses-of-services and facts/platform-components#devices.
"""

import json
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Literal, NamedTuple

from portkey_migrate.lab.controllers.binder import LocalPath, NfsSubfolders
from portkey_migrate.lab.controllers.controller import Controller, Key, is_active
from portkey_migrate.lab.controllers.ingress import IngressController
from portkey_migrate.lab.controllers.traefik import CONTROLLER, Traefik
from portkey_migrate.lab.controllers.volsync import VolSync
from portkey_migrate.lab.gitops.argocd import Applications, ApplicationSets
from portkey_migrate.lab.gitops.argocd_sync import NAMESPACE as ARGOCD
from portkey_migrate.lab.gitops.flux import GitRepositories, HelmReleases, Kustomizations
from portkey_migrate.lab.initial_objects import as_rendered, create_missing, secret_value, workload_spec
from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.objects.store import Object, Writer
from portkey_migrate.lab.platform.controllers import (
    NODE_IPAM,
    CephClusters,
    CertManager,
    GpuDevices,
    MetalLB,
    ServiceAddresses,
    Snapshots,
    StoredSecrets,
)
from portkey_migrate.lab.platform.operators import MariaDBs, PrometheusOperator, RunnerSets
from portkey_migrate.lab.storage.volumes import DRIVER
from portkey_migrate.lab.world import Simulation

# ---- charts of homes ----
# The objects of charts that homes install in place of K3s' own parts: Traefik, and volumes that are folders.


def traefik_objects(release: Release) -> list[Object]:
    ports = [{"name": "web", "port": 80, "protocol": "TCP"}, {"name": "websecure", "port": 443, "protocol": "TCP"}]
    service = dict(release.value("service", {}))
    selector = {"app.kubernetes.io/name": release.full_name}
    spec = {"type": "LoadBalancer", "ports": ports, "selector": selector, **dict(service.get("spec") or {})}
    metadata = {"name": release.full_name, "annotations": dict(service.get("annotations") or {})}
    default = str(release.value("ingressClass.isDefaultClass", default=True)).lower()
    annotations = {"ingressclass.kubernetes.io/is-default-class": default}
    return [
        {"kind": "Service", "metadata": metadata, "spec": spec},
        {"kind": "IngressClass", "metadata": {"name": release.full_name, "annotations": annotations}, "spec": {"controller": CONTROLLER}},
    ]


def cilium_objects(release: Release) -> list[Object]:
    has_node_ipam = release.value("nodeIPAM.enabled") and release.value("defaultLBServiceIPAM") == "nodeipam"
    return [{"kind": "ConfigMap", "metadata": {"name": "cilium-config"}, "data": dict(NODE_IPAM)}] if has_node_ipam else []


def local_path_objects(release: Release) -> list[Object]:
    """The chart's default folder is one that Talos does not let anybody write to."""
    paths = release.value("nodePathMap", [{"node": "DEFAULT_PATH_FOR_NON_LISTED_NODES", "paths": ["/opt/local-path-provisioner"]}])
    configuration = {"config.json": json.dumps({"nodePathMap": paths})}
    fields = {"reclaimPolicy": release.value("storageClass.reclaimPolicy", "Delete"), "volumeBindingMode": "WaitForFirstConsumer"}
    return [
        {"kind": "ConfigMap", "metadata": {"name": "local-path-config"}, "data": configuration},
        _storage_class(release, "local-path", LocalPath.provisioner, fields),
    ]


def nfs_objects(release: Release) -> list[Object]:
    """The provisioner mounts the exported folder itself."""
    labels, name = {"app": release.full_name}, "nfs-subdir-external-provisioner"
    export = {"server": release.value("nfs.server", ""), "path": release.value("nfs.path", "/nfs-storage")}
    container = {"name": name, "image": f"registry.k8s.io/sig-storage/{name}:v4.0.2"}
    pod = {"containers": [container], "volumes": [{"name": f"{name}-root", "nfs": export}]}
    spec = workload_spec(labels, pod, replicas=1)
    fields = {"reclaimPolicy": release.value("storageClass.reclaimPolicy", "Delete"), "volumeBindingMode": "Immediate"}
    return [
        {"kind": "Deployment", "metadata": {"name": release.full_name}, "spec": spec},
        _storage_class(release, "nfs-client", NfsSubfolders.provisioner, fields),
    ]


def _storage_class(release: Release, name: str, provisioner: str, fields: Object) -> Object:
    default = str(release.value("storageClass.defaultClass", default=False)).lower()
    metadata = {"name": release.value("storageClass.name", name), "annotations": {"storageclass.kubernetes.io/is-default-class": default}}
    return {"kind": "StorageClass", "metadata": metadata, "provisioner": provisioner, **fields}


def monitoring_objects(release: Release) -> list[Object]:
    """kube-prometheus-stack: an Alertmanager and a Prometheus, unless they are switched off. Names are cut to 26 characters."""
    out = []
    for program, image in (("alertmanager", "quay.io/prometheus/alertmanager:v0.28.1"), ("prometheus", "quay.io/prometheus/prometheus:v3.4.0")):
        if release.value(f"{program}.enabled", default=True):
            spec = {"replicas": release.value(f"{program}.{program}Spec.replicas", 1), "image": image}
            out.append({"kind": program.capitalize(), "metadata": {"name": f"{release.full_name[:26].rstrip('-')}-{program}"}, "spec": spec})
    return out


# ---- components ----

#: The label with a chart's name and version on all its objects.
CHART = "helm.sh/chart"
_BY = Writer("platform")


class Workload(NamedTuple):
    kind: Literal["Deployment", "DaemonSet"]
    name: str  # "{name}" is the release's full name
    host: bool = False  # uses the host's network, paths or privileges, which the profile `baseline` forbids
    label: tuple[str, str] | None = None  # an additional label of its Pods
    image: str = ""  # without its tag; "": one of the lab's registry, which `migrate` knows as no product


@dataclass(frozen=True)
class Release:
    """One installation of a chart."""

    name: str
    namespace: str
    chart: str
    version: str
    values: Mapping[str, Any]

    @property
    def full_name(self) -> str:
        """As the charts' own templates compute it."""
        return self.name if self.chart in self.name else f"{self.name}-{self.chart}"

    def value(self, path: str, default: Any = None) -> Any:
        """The value at a path such as `crds.enabled`."""
        current: Any = self.values
        for key in path.split("."):
            current = current.get(key) if isinstance(current, Mapping) else None
        return default if current is None else current


@dataclass(frozen=True)
class Component:
    chart: str
    repository: str
    workloads: tuple[Workload, ...] = ()
    defines: tuple[str, ...] = ()  # the custom resources whose definitions it brings
    #: "folder": Helm skips definitions that exist. "templates": they belong to the release. "operator": the program creates them when it runs.
    defined_in: Literal["folder", "templates", "operator"] = "folder"
    switch: tuple[str, bool] = ("", True)  # the value that switches its definitions on, with its default
    uses: tuple[str, ...] = ()  # custom resources in its templates
    watches: tuple[str, ...] = ()  # custom resources without which its program ends with an error
    controllers: tuple[type[Controller], ...] = ()
    objects: Callable[[Release], list[Object]] = lambda _: []
    started: Callable[[Simulation, str], None] = lambda *_: None  # what the program itself creates when it runs


def _ingress_objects(release: Release) -> list[Object]:
    ports = [{"name": "http", "port": 80, "protocol": "TCP"}, {"name": "https", "port": 443, "protocol": "TCP"}]
    service = dict(release.value("controller.service", {}))
    spec = {"type": service.get("type", "LoadBalancer"), "ports": ports, "selector": {"app.kubernetes.io/name": f"{release.full_name}-controller"}}
    if service.get("loadBalancerIP"):
        spec["loadBalancerIP"] = service["loadBalancerIP"]
    metadata = {"name": f"{release.full_name}-controller", "annotations": dict(service.get("annotations") or {})}
    return [
        {"kind": "Service", "metadata": metadata, "spec": spec},
        {"kind": "IngressClass", "metadata": {"name": "nginx"}, "spec": {"controller": "k8s.io/ingress-nginx"}},
    ]


def _nfs_objects(release: Release) -> list[Object]:
    wanted = release.value("storageClass", {})
    if not wanted.get("create"):
        return []
    metadata = {"name": wanted.get("name", "nfs-csi"), "annotations": dict(wanted.get("annotations") or {})}
    fields = {"parameters": dict(wanted.get("parameters") or {}), "reclaimPolicy": wanted.get("reclaimPolicy", "Delete")}
    return [{"kind": "StorageClass", "metadata": metadata, "provisioner": "nfs.csi.k8s.io", **fields}]


def _gpu_objects(release: Release) -> list[Object]:
    """How many Pods can share a GPU, if that was given."""
    shared = release.value("sharedDevNum")
    return [{"kind": "GpuDevicePlugin", "metadata": {"name": "gpudeviceplugin"}, "spec": {"sharedDevNum": shared}}] if shared else []


def start_argocd(world: Simulation, cluster: str) -> None:
    project = {"destinations": [{"namespace": "*", "server": "*"}], "sourceRepos": ["*"], "clusterResourceWhitelist": [{"group": "*", "kind": "*"}]}
    create_missing(world, cluster, {"kind": "AppProject", "metadata": {"name": "default", "namespace": ARGOCD}, "spec": project}, _BY)
    data = {"server.secretkey": secret_value(world, f"{cluster}-argocd")}
    create_missing(
        world, cluster, {"kind": "Secret", "metadata": {"name": "argocd-secret", "namespace": ARGOCD}, "type": "Opaque", "data": data}, _BY
    )


def _argocd_settings(release: Release) -> list[Object]:
    return [
        {"kind": "ConfigMap", "metadata": {"name": "argocd-cm"}, "data": {"url": f"https://{release.value('global.domain', 'argocd.example.com')}"}}
    ]


def _rook_objects(release: Release) -> list[Object]:
    """The external Ceph cluster, and a class for each pool."""
    out: list[Object] = [{"kind": "CephCluster", "metadata": {"name": release.namespace}, "spec": dict(release.value("cephClusterSpec", {}))}]
    for pool in release.value("cephBlockPools", ({"name": "ceph-blockpool", "storageClass": {"enabled": True, "name": "ceph-block"}},)):
        wanted = pool.get("storageClass", {})
        if wanted.get("enabled"):
            parameters = {"clusterID": release.namespace, "pool": pool["name"], **wanted.get("parameters", {})}
            out.append({"kind": "StorageClass", "metadata": {"name": wanted["name"]}, "provisioner": DRIVER, "parameters": parameters})
    return out


_INTEL, _ROOK = "https://intel.github.io/helm-charts/", "https://charts.rook.io/release"
_ARC = "oci://ghcr.io/actions/actions-runner-controller-charts"
_MARIADB = "https://helm.mariadb.com/mariadb-operator"
COMPONENTS: dict[str, Component] = {one.chart: one for one in (
    Component(
        "cilium", "https://helm.cilium.io/",
        (Workload("DaemonSet", "cilium", host=True, label=("k8s-app", "cilium")), Workload("Deployment", "cilium-operator", host=True)),
        defines=("CiliumLoadBalancerIPPool", "CiliumL2AnnouncementPolicy"), defined_in="operator", controllers=(ServiceAddresses,),
        objects=cilium_objects,
    ),
    Component("kubelet-csr-approver", "https://postfinance.github.io/kubelet-csr-approver", (Workload("Deployment", "{name}"),)),
    Component("rook-ceph", _ROOK, (Workload("Deployment", "rook-ceph-operator", image="docker.io/rook/ceph"),), defines=("CephCluster",),
              defined_in="templates", switch=("crds.enabled", True), controllers=(CephClusters,)),
    Component("rook-ceph-cluster", _ROOK, (Workload("DaemonSet", "csi-rbdplugin", host=True, image="quay.io/cephcsi/cephcsi"),),
              uses=("CephCluster",), objects=_rook_objects),
    Component("csi-driver-nfs", "https://raw.githubusercontent.com/kubernetes-csi/csi-driver-nfs/master/charts",
              (Workload("DaemonSet", "csi-nfs-node", host=True), Workload("Deployment", "csi-nfs-controller", host=True)), objects=_nfs_objects),
    Component("external-secrets", "https://charts.external-secrets.io", (Workload("Deployment", "{name}"),),
              defines=("ExternalSecret", "ClusterSecretStore"), defined_in="templates", switch=("installCRDs", True), controllers=(StoredSecrets,)),
    Component("cert-manager", "https://charts.jetstack.io", (Workload("Deployment", "{name}"), Workload("Deployment", "{name}-webhook")),
              defines=("Certificate", "ClusterIssuer"), defined_in="templates", switch=("crds.enabled", False),
              watches=("Certificate", "ClusterIssuer"), controllers=(CertManager,)),
    Component("ingress-nginx", "https://kubernetes.github.io/ingress-nginx", (Workload("Deployment", "{name}-controller"),),
              controllers=(IngressController,), objects=_ingress_objects),
    Component("traefik", "https://traefik.github.io/charts", (Workload("Deployment", "{name}"),), controllers=(Traefik,), objects=traefik_objects,
              defines=("IngressRoute", "Middleware", "ServersTransport")),
    Component("metallb", "https://metallb.github.io/metallb",
              (Workload("Deployment", "{name}-controller"), Workload("DaemonSet", "{name}-speaker", host=True)),
              defines=("IPAddressPool", "L2Advertisement"), defined_in="templates", controllers=(MetalLB,)),
    Component("local-path-provisioner", "https://charts.containeroo.ch", (Workload("Deployment", "{name}"),), objects=local_path_objects,
              controllers=(LocalPath,)),
    Component("nfs-subdir-external-provisioner", "https://kubernetes-sigs.github.io/nfs-subdir-external-provisioner/", objects=nfs_objects,
              controllers=(NfsSubfolders,)),
    Component("flux2", "https://fluxcd-community.github.io/helm-charts",
              tuple(Workload("Deployment", f"{one}-controller") for one in ("source", "kustomize", "helm")), defined_in="templates",
              defines=("GitRepository", "HelmRepository", "Kustomization", "HelmRelease"),
              controllers=(GitRepositories, Kustomizations, HelmReleases)),
    Component("metrics-server", "https://kubernetes-sigs.github.io/metrics-server/", (Workload("Deployment", "{name}"),)),
    Component("intel-device-plugins-operator", _INTEL, (Workload("Deployment", "inteldeviceplugins-controller-manager"),),
              defines=("GpuDevicePlugin",), uses=("Certificate",)),
    Component("intel-device-plugins-gpu", _INTEL, (Workload("DaemonSet", "intel-gpu-plugin", host=True, label=("app", "intel-gpu-plugin")),),
              uses=("GpuDevicePlugin", "NodeFeatureRule"), controllers=(GpuDevices,), objects=_gpu_objects),
    Component("node-feature-discovery", "https://kubernetes-sigs.github.io/node-feature-discovery/charts",
              (Workload("Deployment", "{name}-master"), Workload("DaemonSet", "{name}-worker", host=True)), defines=("NodeFeatureRule",)),
    Component("snapshot-controller", "https://piraeus.io/helm-charts/", (Workload("Deployment", "snapshot-controller"),),
              watches=("VolumeSnapshot", "VolumeSnapshotContent", "VolumeSnapshotClass"), controllers=(Snapshots,)),
    Component("kured", "https://kubereboot.github.io/charts", (Workload("DaemonSet", "{name}", host=True),)),
    Component("kube-prometheus-stack", "https://prometheus-community.github.io/helm-charts",
              (Workload("Deployment", "{name}-operator"), Workload("DaemonSet", "{release}-prometheus-node-exporter", host=True)),
              defines=("ServiceMonitor", "Alertmanager", "Prometheus"), switch=("crds.enabled", True), controllers=(PrometheusOperator,),
              objects=monitoring_objects),
    Component("volsync", "https://backube.github.io/helm-charts/", (Workload("Deployment", "{name}"),),
              defines=("ReplicationSource", "ReplicationDestination"), defined_in="templates", switch=("manageCRDs", True),
              watches=("ReplicationSource", "ReplicationDestination", "VolumeSnapshot"), controllers=(VolSync,)),
    Component("mariadb-operator-crds", _MARIADB, defines=("MariaDB",), defined_in="templates"),
    Component("mariadb-operator", _MARIADB, (Workload("Deployment", "{name}"),), defines=("MariaDB",), defined_in="templates",
              switch=("crds.enabled", False), watches=("MariaDB",), controllers=(MariaDBs,)),
    Component("gha-runner-scale-set-controller", _ARC, (Workload("Deployment", "{name}"),), defines=("AutoscalingRunnerSet",),
              controllers=(RunnerSets,)),
    Component("argo-cd", "https://argoproj.github.io/argo-helm",
              (Workload("Deployment", "argocd-server"), Workload("Deployment", "argocd-applicationset-controller")),
              defines=("Application", "ApplicationSet", "AppProject"), defined_in="templates", switch=("crds.install", True),
              controllers=(Applications, ApplicationSets), started=start_argocd, objects=_argocd_settings),
)}  # fmt: skip
#: The programs that create their definitions before they are ready, with their charts.
_OPERATORS = {"cilium-operator": "cilium"}
#: The charts of the programs that `homes.py` gives to K3s, by a part of their images. Their copies have no label of a chart.
_IMAGES = {
    "/fluxcd/": "flux2",
    "/argoproj/argocd:": "argo-cd",
    "/mirrored-library-traefik:": "traefik",
    "/ingress-nginx/controller:": "ingress-nginx",
    "/nfs-subdir-external-provisioner:": "nfs-subdir-external-provisioner",
}
#: The programs that handle only objects in their own namespace.
_ONLY_IN = {"argo-cd": ARGOCD}


def definition_of(kind: str) -> Object:
    """The CustomResourceDefinition of a kind."""
    known = KINDS[kind]
    names = {"kind": kind, "listKind": f"{kind}List", "plural": known.resource, "singular": known.singular, "shortNames": list(known.short)}
    spec = {"group": known.group, "names": names, "scope": "Namespaced" if known.namespaced else "Cluster"}
    versions = [{"name": known.version, "served": True, "storage": True}]
    return {"kind": "CustomResourceDefinition", "metadata": {"name": known.qualified}, "spec": {**spec, "versions": versions}}


def definitions(component: Component, release: Release) -> list[Object]:
    """The definitions that an installation creates."""
    path, default = component.switch
    wanted = component.defined_in != "operator" and (not path or release.value(path, default))
    if component.chart == "cert-manager" and release.value("installCRDs"):  # the older name of its value
        wanted = True
    return [definition_of(kind) for kind in component.defines] if wanted else []


def manifests(world: Simulation, component: Component, release: Release) -> list[Object]:
    """The chart's objects without its definitions, in the release's namespace."""
    labels = {CHART: f"{release.chart}-{release.version}", "app.kubernetes.io/instance": release.name}
    objects = [_workload(world, workload, release) for workload in component.workloads] + component.objects(release)
    return [as_rendered(obj, labels, release.namespace) for obj in objects]


def _workload(world: Simulation, workload: Workload, release: Release) -> Object:
    name = workload.name.format(name=release.full_name, release=release.name)
    repository = workload.image or f"registry.lab/{workload.name.format(name=release.chart, release=release.chart)}"
    image = f"{repository}:{release.version.lstrip('v')}"
    world.environment.add_image(image)
    labels = {"app.kubernetes.io/name": name, **(dict([workload.label]) if workload.label else {})}
    pod: Object = {"containers": [{"name": name, "image": image}]}
    if workload.host:
        host = {"hostNetwork": True, "volumes": [{"name": "host", "hostPath": {"path": "/run"}}], "tolerations": [{"operator": "Exists"}]}
        pod = {"containers": [{"name": name, "image": image, "securityContext": {"privileged": True}}], **host}
    spec = workload_spec(labels, pod)
    if workload.kind == "Deployment":
        spec["replicas"] = 1
    return {"kind": workload.kind, "metadata": {"name": name}, "spec": spec}


@dataclass
class Components(Controller):
    """Starts a component's controllers when all its workloads run for the first time, and stops them when they are deleted."""

    name = "platform"
    kinds = frozenset({"Deployment", "DaemonSet", "CustomResourceDefinition", "Pod"})

    running: dict[str, list[Controller]] = field(default_factory=dict)  # by chart

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind == "CustomResourceDefinition":
            for chart, component in COMPONENTS.items():
                if component.watches:
                    yield (chart,), 5.0  # the program starts again
            return
        labels = obj["metadata"].get("labels", {})
        chart = _OPERATORS.get(labels.get("app.kubernetes.io/name", ""), "") if kind == "Pod" else _chart_of(obj)
        if chart in COMPONENTS:
            yield (chart,), 0.1

    def handle_key(self, world: Simulation, now: float, key: Key) -> None:
        component, workloads = COMPONENTS[key[0]], self._workloads(world, key[0])
        if component.defined_in == "operator" and any(_OPERATORS.get(one) == key[0] for one in self._running_programs(world)):
            for kind in component.defines:
                create_missing(world, self.cluster, definition_of(kind), _BY)
        if not workloads:
            for controller in self.running.pop(key[0], ()):
                world.remove(controller.name)
        elif key[0] not in self.running and all(_is_available(one) for one in workloads):
            namespace = workloads[0]["metadata"]["namespace"]
            if all(world.store.serves(self.cluster, kind) for kind in component.watches) and _ONLY_IN.get(key[0], namespace) == namespace:
                component.started(world, self.cluster)
                self.running[key[0]] = [controller_type(self.cluster) for controller_type in component.controllers]
                for controller in self.running[key[0]]:
                    world.add(controller)

    def _workloads(self, world: Simulation, chart: str) -> list[Object]:
        objects = [*self.list(world, "Deployment"), *self.list(world, "DaemonSet")]
        return [one for one in objects if is_active(one) and _chart_of(one) == chart]

    def _running_programs(self, world: Simulation) -> set[str]:
        """The names of the programs of which a Pod runs, ready or not."""
        running = [one for one in self.list(world, "Pod") if one.get("status", {}).get("phase") == "Running"]
        return {one["metadata"].get("labels", {}).get("app.kubernetes.io/name", "") for one in running}


def _chart_of(workload: Object) -> str:
    containers = workload["spec"]["template"]["spec"]["containers"]
    by_image = (chart for part, chart in _IMAGES.items() for container in containers if part in container.get("image", ""))
    return workload["metadata"].get("labels", {}).get(CHART, "").rpartition("-")[0] or next(by_image, "")


def _is_available(workload: Object) -> bool:
    return bool(workload.get("status", {}).get("numberReady" if workload["kind"] == "DaemonSet" else "readyReplicas"))
