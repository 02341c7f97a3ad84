"""Clusters that are described by their `products`, and apps that are deployed in the ways of people without Argo CD.

In the world's file, `deployed` says how an app was installed on K3s: `by-hand` (the default), with `helm`, from Git by `flux` or `argocd`, or as a
`helm-release` of Flux. `applications` of a cluster lists the apps for its Argo CD, and `storage-class` gives it volumes on Ceph.

Reproduces facts/platform-components#helm and facts/simplifications#workloads.
"""

from __future__ import annotations

import copy
import json
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

from portkey_migrate.lab import app_facts
from portkey_migrate.lab.api.rights import ADMINISTRATOR
from portkey_migrate.lab.commands.charts import Chart
from portkey_migrate.lab.controllers import Controller
from portkey_migrate.lab.controllers.ingress import IngressController
from portkey_migrate.lab.controllers.nodes import NAMESPACE as LEASES
from portkey_migrate.lab.environment import environment_of
from portkey_migrate.lab.home_manifests import by_helm, manifests
from portkey_migrate.lab.initial_objects import INITIAL_WRITER, certificate, create_storage, make, secret_value, token
from portkey_migrate.lab.machines.k3s import CLUSTER as K3S_CLUSTER
from portkey_migrate.lab.machines.k3s import k3s
from portkey_migrate.lab.machines.nodes import register
from portkey_migrate.lab.platform import releases
from portkey_migrate.lab.worlds import products
from portkey_migrate.lab.worlds.home_repository import FROM_GIT, application, bootstrap

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

Facts = Mapping[str, Any]
Object = dict[str, Any]


def create_nodes(world: Simulation, cluster: str, cluster_facts: Facts) -> None:
    for name, node in cluster_facts["nodes"].items():
        if cluster == K3S_CLUSTER:
            k3s(world).register(name, INITIAL_WRITER)
        else:
            register(world, cluster, name, node, {}, INITIAL_WRITER)


def create_cluster(world: Simulation, cluster: str, cluster_facts: Facts, common: Iterable[Controller]) -> None:
    """A cluster with its `products`. The operator is its administrator, as with the kubeconfig of K3s. `common`: the controllers of Kubernetes."""
    world.tokens[cluster] = {token(world, cluster): ADMINISTRATOR}
    for name in ("default", "kube-system", "kube-public", LEASES):
        make(world, cluster, {"kind": "Namespace", "metadata": {"name": name}})
    create_nodes(world, cluster, cluster_facts)
    create_storage(world, cluster, cluster_facts)
    environment = environment_of(world)
    for controller in (*common, *products.install(world, cluster, cluster_facts)):
        environment.add_controller(controller)
        if isinstance(controller, IngressController):
            environment.ingresses[cluster] = controller


def deploy(world: Simulation, facts: Facts) -> None:
    """Installs the apps on K3s, each with its Secrets."""
    for app, values in facts["apps"].items():
        server = facts["clusters"][K3S_CLUSTER].get("nfs", {}).get("server", "")
        objects, deployed = [one for one in manifests(app, values, server) if one["kind"] != "Namespace"], values.get("deployed", "by-hand")
        for obj in (*({"kind": "Namespace", "metadata": {"name": name}} for name in app_facts.namespaces(facts, app)), *values.get("by-hand", ())):
            # It can exist already: the namespace `default`, or what several apps share.
            if world.store.get(K3S_CLUSTER, obj["kind"], obj["metadata"].get("namespace", ""), obj["metadata"]["name"]) is None:
                make(world, K3S_CLUSTER, _with_values(world, obj) if obj["kind"] == "Secret" else copy.deepcopy(obj))
        _create_secrets(world, app, values)
        if deployed in FROM_GIT:
            continue
        for obj in objects:
            make(world, K3S_CLUSTER, by_helm(app, obj) if deployed == "helm" else _by_hand(obj))
        if deployed == "helm":
            rendered = [by_helm(app, obj) for obj in objects]
            chart = Chart(app, "0.1.0", (), tuple(rendered))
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
