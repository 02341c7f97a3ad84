"""Service → EndpointSlice: the Pods behind a Service, as the ingress reads them.

Reproduces facts/kubernetes#endpoints and facts/simplifications#network.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from typing import TYPE_CHECKING

from portkey_migrate.lab.controllers import Controller, Key, Object, is_active, is_ready, key_of, labels_match, new_or_old, owner_reference
from portkey_migrate.lab.environment import environment_of

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation


SERVICE = "kubernetes.io/service-name"
_MANAGED = "endpointslice.kubernetes.io/managed-by"


class EndpointSlices(Controller):
    """One slice for each Service with a selector. For a Service without a selector, its creator also creates the slice."""

    name = "endpointslice-controller"
    kinds = frozenset({"Service", "Pod"})

    def affected_keys(self, world: Simulation, kind: str, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        obj = new_or_old(old, new)
        if kind == "Service":
            selects_others = old is not None and new is not None and old["spec"].get("selector") != new["spec"].get("selector")
            yield key_of(obj), 0.02 + (world.latency("endpoints", self.cluster) if selects_others else 0.0)
            return
        if old is not None and new is not None and _endpoint_state(old) == _endpoint_state(new):
            return
        # A Service's endpoints change some time after its Pods (facts/kubernetes#endpoints).
        for service in self.list(world, "Service", obj["metadata"]["namespace"]):
            if any(labels_match(pod["metadata"].get("labels", {}), service["spec"].get("selector")) for pod in (old, new) if pod is not None):
                yield key_of(service), world.latency("endpoints", self.cluster)

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        del now
        service = self.get(world, "Service", *key)
        is_stuck = (self.cluster, *key) in environment_of(world).stuck_services
        if service is None or not is_active(service) or not service["spec"].get("selector") or is_stuck:
            return None
        pods = [
            pod
            for pod in self.list(world, "Pod", key[0])
            if labels_match(pod["metadata"].get("labels", {}), service["spec"]["selector"]) and pod.get("status", {}).get("podIP")
        ]
        endpoints = [_endpoint(pod) for pod in pods]
        ports = [
            {"name": port.get("name", ""), "port": _target_port(port, pods), "protocol": port.get("protocol", "TCP")}
            for port in service["spec"].get("ports", ())
        ]
        current = next((one for one in self.list(world, "EndpointSlice", key[0]) if _belongs_to(one, key[1])), None)
        if current is None:
            suffix = hashlib.sha256(f"{world.seed}:{self.cluster}:{key}".encode()).hexdigest()[:5]
            labels = {SERVICE: key[1], _MANAGED: "endpointslice-controller.k8s.io"}
            metadata = {"name": f"{key[1]}-{suffix}", "namespace": key[0], "labels": labels, "ownerReferences": [owner_reference(service)]}
            self.create(world, "EndpointSlice", {"metadata": metadata, "addressType": "IPv4", "endpoints": endpoints, "ports": ports})
        elif current.get("endpoints") != endpoints or current.get("ports") != ports:
            self.replace(world, {**current, "endpoints": endpoints, "ports": ports})
        return None


def service_backends(world: Simulation, cluster: str, namespace: str, name: str, port: Object) -> tuple[str, ...]:
    """The addresses with port to which a port of a Service leads, whoever wrote its EndpointSlices."""
    service = world.store.get(cluster, "Service", namespace, name)
    if service is None or not is_active(service):
        return ()
    spec = next((one for one in service["spec"].get("ports", ()) if port in ({"number": one["port"]}, {"name": one.get("name", "")})), None)
    if spec is None:
        return ()
    if service["spec"].get("type") == "ExternalName":
        return (f"{service['spec']['externalName']}:{spec['port']}",)
    out: list[str] = []
    for one in world.store.list(cluster, "EndpointSlice", namespace):
        if one["metadata"].get("labels", {}).get(SERVICE) != name or not is_active(one):
            continue
        number = next(
            (p["port"] for p in one.get("ports") or () if p.get("name", "") == spec.get("name", "") or len(one["ports"]) == 1), spec["port"]
        )
        for end in one.get("endpoints") or ():
            if end.get("conditions", {}).get("ready", True):
                out += [f"{address}:{number}" for address in end["addresses"]]
    return tuple(out)


def _endpoint_state(pod: Object) -> tuple[bool, bool, str, Object]:
    return is_ready(pod), is_active(pod), pod.get("status", {}).get("podIP", ""), pod["metadata"].get("labels", {})


def _endpoint(pod: Object) -> Object:
    pod_is_ready, terminating = is_ready(pod), not is_active(pod)
    return {
        "addresses": [pod["status"]["podIP"]],
        "conditions": {"ready": pod_is_ready and not terminating, "serving": pod_is_ready, "terminating": terminating},
        "nodeName": pod["spec"].get("nodeName", ""),
        "targetRef": {"kind": "Pod", "name": pod["metadata"]["name"], "namespace": pod["metadata"]["namespace"], "uid": pod["metadata"]["uid"]},
    }


def _target_port(port: Object, pods: Iterable[Object]) -> int:
    """The port of the Pods. Its name is looked up in their containers."""
    target = port.get("targetPort", port["port"])
    named = (one for pod in pods for container in pod["spec"]["containers"] for one in container.get("ports", ()) if one.get("name") == target)
    return int(str(target)) if str(target).isdigit() else int(next((one["containerPort"] for one in named), port["port"]))


def _belongs_to(one: Object, service: str) -> bool:
    labels = one["metadata"].get("labels", {})
    return bool(labels.get(SERVICE) == service and labels.get(_MANAGED) == "endpointslice-controller.k8s.io")
