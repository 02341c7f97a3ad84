"""Clusters that are described by their `products`, and apps that are deployed in the ways of people without Argo CD.

In the world's file, `deployed` says how an app was installed on K3s: `by-hand` (the default), with `helm`, from Git by `flux` or `argocd`, or as a
`helm-release` of Flux. `applications` of a cluster lists the apps for its Argo CD, and `storage-class` gives it volumes on Ceph.

Reproduces facts/k3s#what-k3s-brings-along, facts/k3s#local-volumes, facts/traefik#entry-points, facts/platform-components#metallb,
facts/talos#pod-security, facts/simplifications#platform-components, facts/platform-components#helm and facts/simplifications#workloads.
"""

import copy
import json
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any

from portkey_migrate.lab import app_facts
from portkey_migrate.lab.api.rights import ADMINISTRATOR
from portkey_migrate.lab.app_facts import Facts
from portkey_migrate.lab.controllers.binder import LocalPath, NfsSubfolders
from portkey_migrate.lab.controllers.controller import Controller
from portkey_migrate.lab.controllers.ingress import IngressController
from portkey_migrate.lab.controllers.nodes import NAMESPACE as LEASES
from portkey_migrate.lab.controllers.traefik import CONTROLLER, Traefik
from portkey_migrate.lab.gitops.argocd import Applications, ApplicationSets
from portkey_migrate.lab.gitops.argocd_sync import NAMESPACE as ARGOCD
from portkey_migrate.lab.gitops.flux import NAMESPACE as FLUX
from portkey_migrate.lab.gitops.flux import GitRepositories, HelmReleases, Kustomizations
from portkey_migrate.lab.initial_objects import INITIAL_WRITER, certificate, create_missing, create_storage, make, secret_value, token, workload_spec
from portkey_migrate.lab.machines.k3s import CLUSTER as K3S_CLUSTER
from portkey_migrate.lab.machines.nodes import register
from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.objects.store import Object
from portkey_migrate.lab.platform import releases
from portkey_migrate.lab.platform.components import definition_of
from portkey_migrate.lab.platform.controllers import MetalLB, ServiceLB
from portkey_migrate.lab.world import START, Simulation
from portkey_migrate.lab.worlds.home_manifests import by_helm, manifests
from portkey_migrate.lab.worlds.home_repository import FROM_GIT, application, bootstrap

# ---- products ----
# The products of a cluster whose world's file lists them in `products`: their objects, custom resources and controllers.

_SYSTEM = "kube-system"


@dataclass(frozen=True)
class Product:
    objects: Callable[[Facts], Iterable[Object]] = lambda _: ()
    defines: tuple[str, ...] = ()  # its custom resources
    controllers: tuple[type[Controller], ...] = ()


def _program(name: str, image: str, namespace: str = _SYSTEM, **metadata: Any) -> Object:
    """A Deployment with one Pod."""
    spec = workload_spec({"app": name}, {"containers": [{"name": name, "image": image}]}, replicas=1)
    return {"kind": "Deployment", "metadata": {"name": name, "namespace": namespace, **metadata}, "spec": spec}


def _from_k3s(addon: str) -> Object:
    """The annotations of an object that K3s has applied from its own folder of manifests."""
    prefix = "objectset.rio.cattle.io/"
    return {f"{prefix}owner-gvk": "k3s.cattle.io/v1, Kind=Addon", f"{prefix}owner-name": addon, f"{prefix}owner-namespace": _SYSTEM}


def _k3s(facts: Facts) -> Iterable[Object]:
    yield _program("coredns", "rancher/mirrored-coredns-coredns:1.12.3", annotations=_from_k3s("coredns"))
    yield _program("metrics-server", "rancher/mirrored-metrics-server:v0.8.0", annotations=_from_k3s("metrics-server-deployment"))
    for name in ("traefik-crd", "traefik") if "traefik" in facts["products"] else ():
        chart = f"https://%{{KUBERNETES_API}}%/static/charts/{name}-34.2.1+up34.2.0.tgz"
        metadata = {"name": name, "namespace": _SYSTEM, "annotations": _from_k3s("traefik")}
        yield {"kind": "HelmChart", "metadata": metadata, "spec": {"chart": chart}, "status": {"jobName": f"helm-install-{name}"}}
        yield releases.secret(name, _SYSTEM, 1, "deployed", releases.rendered(name, "34.2.1+up34.2.0"), (), START)  # by K3s' own controller


def _talos(_: Facts) -> Iterable[Object]:
    yield _program("coredns", "registry.k8s.io/coredns/coredns:v1.13.1")


def _traefik(_: Facts) -> Iterable[Object]:
    managed = {"app.kubernetes.io/name": "traefik", "app.kubernetes.io/instance": "traefik-kube-system", "app.kubernetes.io/managed-by": "Helm"}
    release = {"meta.helm.sh/release-name": "traefik", "meta.helm.sh/release-namespace": _SYSTEM}
    yield _program("traefik", "rancher/mirrored-library-traefik:3.6.12", labels=managed, annotations=release)
    ports = [{"name": name, "port": port, "targetPort": name, "protocol": "TCP"} for name, port in (("web", 80), ("websecure", 443))]
    service = {"type": "LoadBalancer", "selector": {"app": "traefik"}, "ports": ports}
    yield {"kind": "Service", "metadata": {"name": "traefik", "namespace": _SYSTEM, "labels": managed, "annotations": release}, "spec": service}
    default = {"ingressclass.kubernetes.io/is-default-class": "true", **release}
    yield {"kind": "IngressClass", "metadata": {"name": "traefik", "annotations": default}, "spec": {"controller": CONTROLLER}}


def _metallb(facts: Facts) -> Iterable[Object]:
    namespace = "metallb-system"
    yield {"kind": "Namespace", "metadata": {"name": namespace, "labels": {"pod-security.kubernetes.io/enforce": "privileged"}}}
    yield _program("controller", "quay.io/metallb/controller:v0.15.2", namespace)
    metadata = {"name": "home", "namespace": namespace}
    yield {"kind": "IPAddressPool", "metadata": metadata, "spec": {"addresses": [facts["pool"]]}}
    yield {"kind": "L2Advertisement", "metadata": metadata, "spec": {"ipAddressPools": ["home"]}}


def _local_path(facts: Facts) -> Iterable[Object]:
    """On K3s with volumes of the type `local`, elsewhere with the provisioner's own default, hostPath."""
    on_k3s = "k3s" in facts["products"]
    namespace, path = (_SYSTEM, "/var/lib/rancher/k3s/storage") if on_k3s else ("local-path-storage", "/var/mnt/local-path-provisioner")
    annotations = _from_k3s("local-storage") if on_k3s else {}
    if not on_k3s:
        yield {"kind": "Namespace", "metadata": {"name": namespace, "labels": {"pod-security.kubernetes.io/enforce": "privileged"}}}
    paths = {"nodePathMap": [{"node": "DEFAULT_PATH_FOR_NON_LISTED_NODES", "paths": [path]}]}
    metadata = {"name": "local-path-config", "namespace": namespace, "annotations": annotations}
    yield {"kind": "ConfigMap", "metadata": metadata, "data": {"config.json": json.dumps(paths)}}
    yield _program("local-path-provisioner", "rancher/local-path-provisioner:v0.0.31", namespace, annotations=annotations)
    marks = {"storageclass.kubernetes.io/is-default-class": "true", **({"defaultVolumeType": "local"} if on_k3s else {}), **annotations}
    fields = {"reclaimPolicy": "Delete", "volumeBindingMode": "WaitForFirstConsumer"}
    yield {"kind": "StorageClass", "metadata": {"name": "local-path", "annotations": marks}, "provisioner": LocalPath.provisioner, **fields}


def _ingress_nginx(_: Facts) -> Iterable[Object]:
    namespace, name = IngressController.service
    yield {"kind": "Namespace", "metadata": {"name": namespace}}
    yield _program(name, "registry.k8s.io/ingress-nginx/controller:v1.13.3", namespace)
    ports = [{"name": port, "port": number, "targetPort": port, "protocol": "TCP"} for port, number in (("http", 80), ("https", 443))]
    spec = {"type": "LoadBalancer", "selector": {"app": name}, "ports": ports}
    yield {"kind": "Service", "metadata": {"name": name, "namespace": namespace}, "spec": spec}
    yield {"kind": "IngressClass", "metadata": {"name": "nginx"}, "spec": {"controller": "k8s.io/ingress-nginx"}}


def _nfs(facts: Facts) -> Iterable[Object]:
    """The provisioner for subfolders, which mounts the exported folder itself."""
    name, export = "nfs-subdir-external-provisioner", facts["nfs"]
    yield {"kind": "Namespace", "metadata": {"name": name}}
    program = _program(name, f"registry.k8s.io/sig-storage/{name}:v4.0.2", name)
    program["spec"]["template"]["spec"]["volumes"] = [{"name": f"{name}-root", "nfs": dict(export)}]
    program["spec"]["template"]["spec"]["containers"][0]["env"] = [{"name": "PROVISIONER_NAME", "value": NfsSubfolders.provisioner}]
    yield program
    fields = {"reclaimPolicy": "Delete", "volumeBindingMode": "Immediate", "parameters": {"archiveOnDelete": "false"}}
    annotations = {"storageclass.kubernetes.io/is-default-class": "true"}
    yield {"kind": "StorageClass", "metadata": {"name": "nfs-client", "annotations": annotations}, "provisioner": NfsSubfolders.provisioner, **fields}


def _flux(_: Facts) -> Iterable[Object]:
    yield {"kind": "Namespace", "metadata": {"name": FLUX}}
    for name, version in (("source", "v1.7.4"), ("kustomize", "v1.7.3"), ("helm", "v1.4.5")):
        yield _program(f"{name}-controller", f"ghcr.io/fluxcd/{name}-controller:{version}", FLUX, labels={"app.kubernetes.io/part-of": "flux"})


def _argocd(_: Facts) -> Iterable[Object]:
    yield {"kind": "Namespace", "metadata": {"name": ARGOCD}}
    for name in ("server", "repo-server", "application-controller"):
        yield _program(f"argocd-{name}", "quay.io/argoproj/argocd:v3.2.0", ARGOCD)
    everything = {"destinations": [{"namespace": "*", "server": "*"}], "sourceRepos": ["*"]}
    yield {"kind": "AppProject", "metadata": {"name": "default", "namespace": ARGOCD}, "spec": everything}


PRODUCTS = {
    "k3s": Product(_k3s, ("HelmChart",)),
    "talos": Product(_talos),
    "traefik": Product(_traefik, ("IngressRoute", "Middleware", "ServersTransport"), (Traefik,)),
    "servicelb": Product(controllers=(ServiceLB,)),
    "metallb": Product(_metallb, ("IPAddressPool", "L2Advertisement"), (MetalLB,)),
    "flux": Product(_flux, ("GitRepository", "HelmRepository", "Kustomization", "HelmRelease"), (GitRepositories, Kustomizations, HelmReleases)),
    "argocd": Product(_argocd, ("AppProject", "Application", "ApplicationSet"), (Applications, ApplicationSets)),
    "ingress-nginx": Product(_ingress_nginx, controllers=(IngressController,)),
    "nfs": Product(_nfs, controllers=(NfsSubfolders,)),
    "local-path": Product(_local_path, controllers=(LocalPath,)),
}


#: The groups of custom resources that the portkey cluster does not serve.
OF_HOMES = frozenset(KINDS[kind].group for name, product in PRODUCTS.items() if name != "argocd" for kind in product.defines)


def install_products(world: Simulation, cluster: str, facts: Facts) -> list[Controller]:
    """Creates the objects of all products, and returns their controllers."""
    if "talos" in facts["products"]:
        world.store.pod_security[cluster] = "baseline"
    controllers: list[Controller] = []
    for name in facts["products"]:
        product = PRODUCTS[name]
        for kind in product.defines:
            make(world, cluster, definition_of(kind))
        for obj in product.objects(facts):
            for container in obj.get("spec", {}).get("template", {}).get("spec", {}).get("containers", ()):
                world.environment.add_image(container["image"])
            make(world, cluster, obj)
        controllers += [controller_type(cluster) for controller_type in product.controllers]
    return controllers


# ---- homes ----


def create_nodes(world: Simulation, cluster: str, cluster_facts: Facts) -> None:
    for name, node in cluster_facts["nodes"].items():
        if cluster == K3S_CLUSTER:
            world.k3s.register(name, INITIAL_WRITER)
        else:
            register(world, cluster, name, node, {}, INITIAL_WRITER)


def create_cluster(world: Simulation, cluster: str, cluster_facts: Facts, common: Iterable[Controller]) -> None:
    """A cluster with its `products`. The operator is its administrator, as with the kubeconfig of K3s. `common`: the controllers of Kubernetes."""
    world.tokens[cluster] = {token(world, cluster): ADMINISTRATOR}
    for name in ("default", "kube-system", "kube-public", LEASES):
        make(world, cluster, {"kind": "Namespace", "metadata": {"name": name}})
    create_nodes(world, cluster, cluster_facts)
    create_storage(world, cluster, cluster_facts)
    for controller in (*common, *install_products(world, cluster, cluster_facts)):
        world.add(controller)


def deploy(world: Simulation, facts: Facts) -> None:
    """Installs the apps on K3s, each with its Secrets."""
    for app, values in facts["apps"].items():
        server = facts["clusters"][K3S_CLUSTER].get("nfs", {}).get("server", "")
        objects, deployed = [one for one in manifests(app, values, server) if one["kind"] != "Namespace"], values.get("deployed", "by-hand")
        for obj in (*({"kind": "Namespace", "metadata": {"name": name}} for name in app_facts.namespaces(facts, app)), *values.get("by-hand", ())):
            # It can exist already: the namespace `default`, or what several apps share.
            create_missing(world, K3S_CLUSTER, _with_values(world, obj) if obj["kind"] == "Secret" else copy.deepcopy(obj))
        _create_secrets(world, app, values)
        if deployed in FROM_GIT:
            continue
        for obj in objects:
            make(world, K3S_CLUSTER, by_helm(app, obj) if deployed == "helm" else _by_hand(obj))
        if deployed == "helm":
            rendered = [by_helm(app, obj) for obj in objects]
            chart = releases.rendered(app, "0.1.0", rendered)
            make(world, K3S_CLUSTER, releases.secret(app, app_facts.namespaces(facts, app)[0], 1, "deployed", chart, rendered, world.now))
    for cluster, cluster_facts in facts["clusters"].items():
        for obj in bootstrap(cluster_facts["flux"]["path"]) if cluster_facts.get("flux") else ():
            make(world, cluster, obj)
        for app in cluster_facts.get("applications", ()):
            make(world, cluster, application(app, app_facts.namespaces(facts, app)[0], automated=cluster == K3S_CLUSTER))


def _create_secrets(world: Simulation, app: str, values: Facts) -> None:
    metadata = {"name": f"{app}-tls", "namespace": app}
    if values.get("tls"):
        data = {"tls.crt": certificate(world, values["host"]), "tls.key": secret_value(world, f"{app}-key")}
        make(world, K3S_CLUSTER, {"kind": "Secret", "metadata": metadata, "type": "kubernetes.io/tls", "data": data})
    if values.get("secret"):
        data = {key: secret_value(world, f"{app}-{key}") for key in values["secret"]}
        make(world, K3S_CLUSTER, {"kind": "Secret", "metadata": {**metadata, "name": f"{app}-secret"}, "type": "Opaque", "data": data})


def _with_values(world: Simulation, secret: Object) -> Object:
    """A Secret of which the world's file has only the metadata and the type."""
    name = secret["metadata"]["name"]
    if secret.get("type") == "kubernetes.io/tls":
        return {**copy.deepcopy(secret), "data": {"tls.crt": certificate(world, name), "tls.key": secret_value(world, name)}}
    return {**copy.deepcopy(secret), "type": "Opaque", "data": {"value": secret_value(world, name)}}


def _by_hand(obj: Object) -> Object:
    """As `kubectl apply` leaves it: with the manifest in an annotation."""
    manifest = json.dumps(obj, separators=(",", ":")) + "\n"
    annotations = {**obj["metadata"].get("annotations", {}), "kubectl.kubernetes.io/last-applied-configuration": manifest}
    return {**obj, "metadata": {**obj["metadata"], "annotations": annotations}}
