"""The way from a host name to Pods: the endpoints of Services, and ingress-nginx, which loads them.

Reproduces facts/kubernetes#endpoints, facts/simplifications#network, facts/ingress-nginx#tls-to-the-backend,
facts/ingress-nginx#time-until-a-change-is-served, facts/ingress-nginx#redirects, facts/ingress-nginx#which-ingress-wins and
facts/ingress-nginx#plain-http.
"""

import hashlib
import re
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from portkey_migrate.lab.controllers.controller import Controller, Key, ObjectController, is_active, is_ready, items_at, key_of, labels_match
from portkey_migrate.lab.objects.store import Object

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

# ---- endpoints ----
# Service → EndpointSlice: the Pods behind a Service, as the ingress reads them.

SERVICE = "kubernetes.io/service-name"
_MANAGED = "endpointslice.kubernetes.io/managed-by"


class EndpointSlices(ObjectController):
    """One slice for each Service with a selector. For a Service without a selector, its creator also creates the slice."""

    name = "endpointslice-controller"
    kinds = frozenset({"Service", "Pod"})
    subject = "Service"

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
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

    def handle_object(self, world: Simulation, now: float, key: Key, service: Object) -> None:
        is_stuck = (self.cluster, *key) in world.environment.stuck_services
        if not service["spec"].get("selector") or is_stuck:
            return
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
            metadata = {"name": f"{key[1]}-{suffix}", "labels": labels}
            self.create_owned(world, service, "EndpointSlice", metadata, addressType="IPv4", endpoints=endpoints, ports=ports)
        elif current.get("endpoints") != endpoints or current.get("ports") != ports:
            self.replace(world, {**current, "endpoints": endpoints, "ports": ports})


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
        if {offered.get("protocol") for offered in one.get("ports") or ()} == {"UDP"}:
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


# ---- ingress-nginx ----
# ingress-nginx: requests are served with the configuration that it has loaded last.
# Changes of Ingresses, Services, endpoints and certificates take effect together, at the queue's next sync. Until then the old configuration stays in
# use (graceful reload).

NAMESPACE, NAME = "ingress-nginx", "ingress-nginx-controller"
NGINX = "nginx.ingress.kubernetes.io/"
#: The IngressClass of this controller.
CLASS = "nginx"
_WORDS = {302: "Found", 308: "Permanent Redirect", 400: "Bad Request", 404: "Not Found", 502: "Bad Gateway", 503: "Service Temporarily Unavailable"}
#: The queue allows 0.3 syncs per second, so a change soon after the last sync waits longer.
#: See facts/ingress-nginx#time-until-a-change-is-served and facts/simplifications#network.
_SYNC_INTERVAL = 1 / 0.3


@dataclass(frozen=True)
class Location:
    """One path of one host in the loaded configuration."""

    path: str
    exact: bool
    regex: bool
    backend: tuple[str, ...]  # addresses with port: "10.44.0.2:8080"
    https: bool = False  # uses TLS to the backend
    redirect: str = ""  # nginx itself answers with this redirect, even without endpoints
    rewrite: str = ""
    tls: bool = False  # its Ingress has a certificate for the host, so plain HTTP is redirected

    def match_path(self, path: str) -> re.Match[str] | None:
        if self.regex:
            return re.match(self.path, path, re.IGNORECASE)
        if self.exact:
            return re.fullmatch(re.escape(self.path), path)
        return re.match(re.escape(self.path.rstrip("/")) + "(?=/|$)", path)

    def rewritten(self, path: str) -> str:
        """The path that the backend gets."""
        match = self.match_path(path.partition("?")[0])
        if not self.rewrite or match is None:
            return path
        return re.sub(r"\$(\d)", lambda one: (match[int(one[1])] or "") if int(one[1]) <= len(match.groups()) else "", self.rewrite)

    def own_answer(self, url: str) -> tuple[int, str]:
        """The status and the redirect with which the ingress answers by itself; 0 if it asks the backend."""
        if self.tls and url.startswith("http://"):
            return 308, url.replace("http://", "https://", 1)
        if self.redirect:
            return 302, self.redirect
        return (0 if self.backend else 503), ""


@dataclass(frozen=True)
class Configuration:
    """One configuration: the locations of each host in the order of matching, and the certificate for each name."""

    hosts: dict[str, tuple[Location, ...]] = field(default_factory=dict)
    certificates: dict[str, str] = field(default_factory=dict)  # name → the Secret's tls.crt, base64


@dataclass
class IngressController(Controller):
    """One cluster's ingress behind its LoadBalancer address."""

    name = "ingress-nginx"
    kinds = frozenset({"Ingress", "Service", "EndpointSlice", "Secret"})
    service = (NAMESPACE, NAME)  # the one with its address

    loaded: Configuration = field(default_factory=Configuration)
    last_sync: float = float("-inf")
    is_down: bool = False  # it has no Pods, so nothing answers
    ignores_changes: bool = False  # it loads no new configuration

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind == "Ingress" and old is not None and new is not None and settings_of(old) == settings_of(new):
            return  # its own status: nothing to load
        if kind == "Secret" and obj.get("type") != "kubernetes.io/tls":
            return
        delay = world.latency("ingress-reload", self.cluster)
        yield ("sync",), delay if world.now - self.last_sync < _SYNC_INTERVAL else min(delay, 1.2)

    def handle_key(self, world: Simulation, now: float, key: Key) -> None:
        if self.ignores_changes:
            return
        self.last_sync = now
        self.loaded = self._build_configuration(world)
        self._publish_address(world)
        world.environment.users.update(world)

    def _publish_address(self, world: Simulation) -> None:
        """Writes the address into the status of each Ingress that it serves."""
        address = self.address(world)
        for one in self.list(world, "Ingress"):
            status = {"loadBalancer": {"ingress": [{"ip": address}]}}
            if address and one.get("status") != status and self.is_responsible(world, one):
                self.patch(world, one, {"status": status})

    def is_responsible(self, world: Simulation, ingress: Object) -> bool:
        """Whether it serves this Ingress."""
        return bool(ingress["spec"].get("ingressClassName") == CLASS)

    def location_for(self, host: str, path: str, port: int) -> Location | None:
        """The location of the loaded configuration that serves a request. nginx listens on both ports with all its locations."""
        return next((one for one in self.loaded.hosts.get(host, ()) if one.match_path(path)), None)

    def page(self, status: int) -> tuple[str, str]:
        """Media type and text of the ingress's own answer."""
        title = f"{status} {_WORDS[status]}"
        head, foot = f"<head><title>{title}</title></head>", "<hr><center>nginx</center>"
        return "text/html", f"<html>\r\n{head}\r\n<body>\r\n<center><h1>{title}</h1></center>\r\n{foot}\r\n</body>\r\n</html>\r\n"

    def address(self, world: Simulation) -> str:
        return next(iter(self.addresses(world)), "")

    def addresses(self, world: Simulation) -> list[str]:
        """Those of its Service, in whatever namespace it was installed, and of the second one that a move gives it."""
        own = (one for (_, name), one in world.store.objects[self.cluster]["Service"].items() if name in (self.service[1], "pm-ingress-address"))
        return [one["ip"] for service in own for one in items_at(service, "status", "loadBalancer", "ingress")]

    def _build_configuration(self, world: Simulation) -> Configuration:
        hosts: dict[str, list[Location]] = {}
        certificates: dict[str, str] = {}
        ingresses = [one for one in self.list(world, "Ingress") if self.is_responsible(world, one) and is_active(one)]
        # The oldest Ingress for a host and path wins.
        ingresses.sort(key=lambda one: (one["metadata"]["creationTimestamp"], one["metadata"]["namespace"], one["metadata"]["name"]))
        for one in ingresses:
            for tls in one["spec"].get("tls", ()):
                self._add_certificate(world, one, tls.get("secretName", ""), tls.get("hosts", ()), certificates)
            for rule in one["spec"].get("rules", ()):
                locations = hosts.setdefault(rule.get("host", ""), [])
                for path in items_at(rule, "http", "paths"):
                    location = self._location(world, one, path, rule.get("host", ""))
                    if all(location.path != other.path or location.exact != other.exact for other in locations):
                        locations.append(location)
        return Configuration({host: tuple(_in_matching_order(locations)) for host, locations in hosts.items()}, certificates)

    def _add_certificate(self, world: Simulation, obj: Object, secret_name: str, names: Iterable[str], certificates: dict[str, str]) -> None:
        secret = self.get(world, "Secret", obj["metadata"]["namespace"], secret_name)
        if secret is not None and secret.get("data", {}).get("tls.crt"):
            for name in names:
                certificates.setdefault(name, secret["data"]["tls.crt"])

    def _location(self, world: Simulation, ingress: Object, path: Object, host: str) -> Location:
        annotations = ingress["metadata"].get("annotations", {})
        namespace = ingress["metadata"]["namespace"]
        service = path["backend"]["service"]
        rewrite = annotations.get(NGINX + "rewrite-target", "")
        return Location(
            path=path.get("path", "/"),
            exact=path.get("pathType") == "Exact",
            regex=bool(rewrite) or annotations.get(NGINX + "use-regex") == "true",
            backend=service_backends(world, self.cluster, namespace, service["name"], service["port"]),
            https=annotations.get(NGINX + "backend-protocol", "HTTP") == "HTTPS",
            redirect=annotations.get(NGINX + "temporal-redirect", ""),
            rewrite=rewrite,
            tls=annotations.get(NGINX + "ssl-redirect") != "false" and any(host in tls.get("hosts", ()) for tls in ingress["spec"].get("tls", ())),
        )


def settings_of(ingress: Object) -> tuple[object, object]:
    return ingress["spec"], ingress["metadata"].get("annotations")


def _in_matching_order(locations: list[Location]) -> list[Location]:
    """If one path of a host is a regex, all are, and the longest comes first. Else exact paths come first, then the longest prefix."""
    if any(one.regex for one in locations):
        regexes = [replace(one, path="^" + one.path, regex=True) for one in locations]
        return sorted(regexes, key=lambda one: (-len(one.path), one.path))
    return sorted(locations, key=lambda one: (not one.exact, -len(one.path), one.path))
