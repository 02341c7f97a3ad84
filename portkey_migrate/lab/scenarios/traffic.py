"""Scenarios on the way of a request: addresses, DNS, ingresses and relays."""

from copy import deepcopy
from typing import Any

from portkey_migrate.lab.app_facts import is_relay
from portkey_migrate.lab.initial_objects import INITIAL_WRITER, make
from portkey_migrate.lab.machines.nodes import stop_containers
from portkey_migrate.lab.network.connections import ENTRANCE
from portkey_migrate.lab.scenarios.changes import commit_change, request_refresh, with_containers
from portkey_migrate.lab.scenarios.scenario import scenario
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.builder import external_dns

_CALLING_KINDS = ("Deployment", "StatefulSet")


@scenario()
def address_taken_twice(world: Simulation, _app: str) -> None:
    """A Service on Talos has the IP address of a K3s node.

    The load balancer of the target has given a Service an address that K3s still uses (facts/talos#an-address-of-its-own).
    """
    node = world.store.list("source", "Node")[0]
    address = next(one["address"] for one in node["status"]["addresses"] if one["type"] == "InternalIP")
    status = {"loadBalancer": {"ingress": [{"ip": address}]}}
    service = {"metadata": {"name": "taken", "namespace": "default"}, "spec": {"type": "LoadBalancer", "ports": [{"port": 80}]}, "status": status}
    world.store.create("target", "Service", service, INITIAL_WRITER)


@scenario()
def called_by_service_name(world: Simulation, app: str) -> None:
    """The name by which another app is called belongs to a Service on Talos.

    The target has a Service of its own with the name of one that another app has on the source, so calls of that name cannot be led to the source.
    A variable of the app names it. See facts/kubernetes#endpoints.
    """
    others = (name for name in world.environment.facts["apps"] if name != app and world.store.get("target", "Namespace", "", name) is None)
    service = next((service for name in others for service in world.store.list("source", "Service", name)), None)
    if service is None:
        return
    metadata = {key: service["metadata"][key] for key in ("namespace", "name")}
    make(world, "target", {"kind": "Namespace", "metadata": {"name": metadata["namespace"]}})
    make(world, "target", {"kind": "Service", "metadata": metadata, "spec": {"ports": [{"port": 80}]}})
    variable = {"name": "OTHER_APP", "value": f"http://{metadata['name']}.{metadata['namespace']}.svc"}
    with_call = with_containers(lambda container: {"env": [*container.get("env", ()), variable]}, _CALLING_KINDS)
    for cluster, facts in world.environment.facts["clusters"].items():
        if facts.get("argocd"):
            commit_change(world, cluster, app, with_call)
    for kind in _CALLING_KINDS:
        for workload in world.store.list("source", kind, app):
            world.store.patch("source", kind, app, workload["metadata"]["name"], {"spec": with_call(workload)["spec"]}, INITIAL_WRITER)


@scenario(after="started", needs=("host",))
def route_not_taken(world: Simulation, app: str) -> None:
    """Talos does not open the route from its entrance to the app.

    The endpoints of the app's `pm-to` Services on the target stop changing, so the relays of the source reach nothing after the switchover.
    """
    names = [service["metadata"]["name"] for service in world.store.list("target", "Service", app)]
    world.environment.stuck_services |= {("target", app, name) for name in names if name.startswith("pm-to-")}


@scenario(after="protected", then="rollback", needs=("host",), passes=True)
def close_not_taken(world: Simulation, app: str) -> None:
    """Talos does not close the route from its entrance to the app.

    During a rollback the app's `pm-to` on the target stays open, so users write until the app has stopped. None of these writes may be lost.
    """
    route_not_taken.apply(world, app)


@scenario(after="protected", then="rollback", needs=("host",))
def route_not_given_back(world: Simulation, _app: str) -> None:
    """The K3s ingress does not load the app's Pods in place of the relay.

    During a rollback the source's ingress loads no new configuration, so it keeps sending users to the relay.
    """
    world.environment.ingresses["source"].ignores_changes = True


@scenario(needs=("host",))
def dns_two_owners(world: Simulation, _app: str) -> None:
    """external-dns of both clusters uses the same owner.

    Each deletes the other's records again and again. See facts/external-dns#two-clusters-with-one-owner.
    """
    for cluster in ("source", "target"):
        if world.store.get(cluster, "Namespace", "", "external-dns") is None:
            external_dns(world, cluster, "portkey")


_EXTERNAL_DNS = "external-dns"


@scenario(methods=("singleton",), needs=("host",))
def external_dns_deletes(world: Simulation, _app: str) -> None:
    """external-dns deletes all DNS names without an Ingress in its cluster.

    Its policy is `sync` (facts/external-dns#owners-and-policies).
    """

    def with_policy(container: dict[str, Any]) -> dict[str, Any]:
        return {"args": ["--policy=sync" if arg.startswith("--policy=") else arg for arg in container.get("args", ())]}

    for cluster in ("source", "target") if _EXTERNAL_DNS in world.environment.facts["apps"] else ():
        commit_change(world, cluster, _EXTERNAL_DNS, with_containers(with_policy))


@scenario(after="protected", then="rollback", strategy="rolling", needs=("service",), passes=True)
def entrance_lost(world: Simulation, _app: str) -> None:
    """No Pod of the entrance on Talos is ready.

    The entrance of Talos loses its Pods, and no new one becomes ready. Users are down until a rollback, which must not need it.
    """
    world.environment.broken_apps["target", ENTRANCE] = "never-ready"
    for pod in world.store.list("target", "Pod", ENTRANCE):
        world.store.delete("target", "Pod", ENTRANCE, pod["metadata"]["name"], INITIAL_WRITER, grace=0)


_UNUSED_PORT = 9009


def _old(manifest: dict[str, Any]) -> dict[str, Any]:
    """A copy of a Service or an Ingress."""
    old = deepcopy(manifest)
    old["metadata"]["name"] += "-old"
    for port in old["spec"].get("ports", ()):
        port["targetPort"] = _UNUSED_PORT
    for rule in old["spec"].get("rules", ()):
        rule["host"] = f"old-{rule['host']}"
        for path in rule["http"]["paths"]:
            path["backend"]["service"]["name"] += "-old"
    return old


@scenario(needs=("host",))
def host_not_answering(world: Simulation, app: str) -> None:
    """A second host of the app answers 502 before its move.

    The app has a second host, whose Service leads to a port on which nothing listens. Its users are served, but that host answers 502.
    """
    environment = world.environment
    for cluster in environment.facts["clusters"]:
        revision = environment.facts["clusters"][cluster]["argocd"]["revision"]
        folders = environment.git.revisions[revision]
        folder = next(path for path in folders if path.rpartition("/")[2] == app)
        old = [_old(manifest) for manifest in folders[folder] if manifest["kind"] in ("Service", "Ingress")]
        environment.git.revisions[revision] = {**folders, folder: [*folders[folder], *old]}
        request_refresh(world, cluster, app)


@scenario(needs=("host",), passes=True)
def ingress_shared(world: Simulation, app: str) -> None:
    """Only one of two hosts of the app's Ingress on K3s has a certificate.

    The app's Ingress has a second host without a certificate. It moves as it is, and both hosts answer as before.
    """

    def with_second_host(manifest: dict[str, Any]) -> dict[str, Any]:
        if manifest["kind"] != "Ingress":
            return manifest
        rules = manifest["spec"]["rules"]
        return {**manifest, "spec": {**manifest["spec"], "rules": [*rules, {**rules[0], "host": f"also-{rules[0]['host']}"}]}}

    commit_change(world, "source", app, with_second_host)


@scenario(strategy="rolling")
def no_room_for_relays(world: Simulation, _app: str) -> None:
    """No Talos node has capacity for another Pod.

    The nodes of the target run as many Pods as their kubelets allow (facts/kubernetes#room-on-other-nodes).
    """
    for name in [node["metadata"]["name"] for node in world.store.list("target", "Node")]:
        pods = sum(pod["spec"].get("nodeName") == name for pod in world.store.list("target", "Pod"))
        world.store.patch("target", "Node", "", name, {"status": {"allocatable": {"pods": str(pods)}}}, INITIAL_WRITER)


@scenario(after="prepared", needs=("service",))
def relay_deleted(world: Simulation, app: str) -> None:
    """The relays of the app are deleted on K3s."""
    for replica_set in list(world.store.list("source", "ReplicaSet", app)):
        if (name := replica_set["metadata"]["name"]).startswith("pm-relay-"):
            world.store.delete("source", "ReplicaSet", app, name, INITIAL_WRITER)


@scenario(after="protected", strategy="rolling", needs=("service",), passes=True)
def relay_node_lost(world: Simulation, app: str) -> None:
    """A K3s node with a Pod of the app's relay is lost.

    A node of K3s that runs a Pod of the app's relay stops for good. The other Pod has to serve the users.
    """
    stop_containers(world, "source", next(pod["spec"]["nodeName"] for pod in world.store.list("source", "Pod", app) if is_relay(pod)))


@scenario(needs=("service",))
def service_with_address(world: Simulation, app: str) -> None:
    """A Service of the app has a node port.

    Clients outside the clusters use it at the address of a node of the source (facts/kubernetes#connections-between-clusters).
    """
    found = world.store.list("source", "Service", app)[0]["spec"]
    spec = {"type": "NodePort", "selector": found["selector"], "ports": [{"name": "lan", "port": 7000, "protocol": "TCP"}]}
    service = {"kind": "Service", "metadata": {"name": "lan", "namespace": app}, "spec": spec}
    make(world, "source", service)


@scenario(after="prepared", strategy="rolling")
def stand_in_stopped(world: Simulation, app: str) -> None:
    """The relays of the other apps are stopped on Talos.

    Somebody has scaled the relays of the planned apps to 0 on the target, so the app could not call them from there.
    """
    for metadata in [replica_set["metadata"] for replica_set in world.store.list("target", "ReplicaSet")]:
        if metadata["name"].startswith("pm-relay-") and metadata["namespace"] != app:
            world.store.patch("target", "ReplicaSet", metadata["namespace"], metadata["name"], {"spec": {"replicas": 0}}, INITIAL_WRITER)


@scenario(needs=("host",))
def target_ingress_down(world: Simulation, _app: str) -> None:
    """Nothing answers at the IP address of the Talos ingress.

    The target's ingress has no Pods: its address is announced, but nothing answers there.
    """
    world.environment.ingresses["target"].is_down = True


@scenario(needs=("host",))
def tls_secret_missing(world: Simulation, app: str) -> None:
    """The certificate is missing from the Ingress's TLS Secret on K3s.

    The app's certificate was deleted from the source, so the routes on the target would have none.
    """
    names = [str(one["metadata"]["name"]) for one in world.store.list("source", "Secret", app)]
    name = next(name for name in names if name.endswith("-tls"))
    world.store.patch("source", "Secret", app, name, {"data": {"tls.crt": None}}, INITIAL_WRITER)
