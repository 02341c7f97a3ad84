"""The path of a request: address → ingress → backend → Pod. In a move of an earlier release, the backend is the other cluster's ingress.

The answer depends on what each ingress has loaded and which Pods run at that time. Nothing here changes the simulation.

Reproduces facts/ingress-nginx#services-without-endpoints, facts/simplifications#network and facts/simplifications#workloads.
"""

import base64
import hashlib
import re
from dataclasses import dataclass, field
from functools import cache
from typing import TYPE_CHECKING, Any, cast

from portkey_migrate.lab.app_facts import part_of
from portkey_migrate.lab.controllers.ingress import IngressController, Location
from portkey_migrate.lab.network.connections import ENTRANCE, INGRESS_PORTS, Listener, connect, listener_behind, needed_listeners
from portkey_migrate.lab.programs.containers import Containers

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation


_MAX_HOPS = 4  # a route in a circle ends with nginx's time-out: 502
#: Names of ports whose programs close the connection when they get an HTTP request.
_NOT_HTTP = {"mqtt", "ldap", "mysql"}
FAKE = "Kubernetes Ingress Controller Fake Certificate"


@dataclass
class Answer:
    """The response, with data that a client does not see: which cluster's Pod answered."""

    status: int
    headers: dict[str, str] = field(default_factory=dict)
    body: bytes = b""
    certificate: str = ""
    error: str = ""
    cluster: str = ""  # the cluster of the Pod that answered; "" for none
    pod: str = ""
    namespace: str = ""


def _of_registry(world: Simulation, path: str) -> Answer:
    """Each registry has every image, unless a scenario says otherwise."""
    return Answer(404 if world.registries_are_empty and "/manifests/" in path else 200)


def fetch(world: Simulation, address: str, host: str, path: str, port: int = 443) -> dict[str, Any]:
    """One GET over HTTPS as a client sees it: status (0: no answer), headers, body, the certificate's SHA-256, error."""
    answer = _of_registry(world, path) if address == "registry" else request(world, address, host, path, port=port)
    return {
        "status": answer.status,
        "headers": answer.headers,
        "body": answer.body.decode(errors="replace"),
        "certificate": answer.certificate,
        "error": answer.error,
    }


def request(world: Simulation, address: str, host: str, path: str, hops: int = _MAX_HOPS, port: int = 443) -> Answer:
    """The same request, with data that a client does not see."""
    ingress = _ingress_at(world, address)
    if ingress is None:
        return Answer(0, error=f"no route to {address}: connection timed out")
    if ingress.is_down:
        return Answer(0, error=f"{address} refused the connection")
    answer = _serve(world, ingress, host, path, hops, port)
    answer.certificate = fingerprint(ingress.loaded.certificates.get(host, ""), ingress.cluster)
    return answer


@cache
def fingerprint(crt: str, cluster: str) -> str:
    """SHA-256 of the certificate in a Secret's tls.crt. Without one, the ingress uses its own certificate."""
    if not crt:
        return hashlib.sha256(f"{FAKE} {cluster}".encode()).hexdigest()
    pem = base64.b64decode(crt).decode(errors="replace")
    match = re.search(r"-----BEGIN CERTIFICATE-----(.*?)-----END CERTIFICATE-----", pem, re.DOTALL)
    return hashlib.sha256(base64.b64decode("".join(match[1].split())) if match else pem.encode()).hexdigest()


def _ingress_at(world: Simulation, address: str) -> IngressController | None:
    """A cluster that has stopped still lists the addresses that the other one has taken over."""
    holders = (ingress for ingress in world.environment.ingresses.values() if address in ingress.addresses(world))
    return min(holders, key=lambda ingress: ingress.cluster in world.silent_clusters, default=None)


def _own_page(ingress: IngressController, status: int) -> Answer:
    media_type, text = ingress.page(status)
    return Answer(status, {"content-type": media_type}, text.encode())


def _serve(world: Simulation, ingress: IngressController, host: str, path: str, hops: int, port: int) -> Answer:
    location = ingress.location_for(host, path.partition("?")[0], port)
    if location is None:
        return _own_page(ingress, 404)
    status, redirect = location.own_answer(f"{'https' if port == 443 else 'http'}://{host}{path}")  # noqa: PLR2004 (the port of HTTPS)
    if status:
        answer = _own_page(ingress, status)
        if redirect:
            answer.headers["location"] = redirect
        return answer
    for backend in location.backend:  # the ingress tries the next upstream if one refuses the connection
        upstream_answer = _upstream(world, ingress, backend, location, host, location.rewritten(path), hops)
        if upstream_answer is not None:
            return upstream_answer
    return _own_page(ingress, 502)


def _upstream(world: Simulation, ingress: IngressController, backend: str, location: Location, host: str, path: str, hops: int) -> Answer | None:
    """The answer from an address: another ingress or a Pod of this cluster; None if nothing listens there."""
    address, _, port = backend.rpartition(":")
    other = _ingress_at(world, address) if int(port) in INGRESS_PORTS else None
    if other is not None:
        if port == "443" and not location.https:
            return _own_page(other, 400)  # "The plain HTTP request was sent to HTTPS port"
        answer = request(world, address, host, path, hops - 1, int(port)) if hops > 1 else Answer(0)
        return answer if answer.status else None
    cluster = ingress.cluster
    sender = next((one["address"] for node in world.store.list(cluster, "Node") for one in node["status"]["addresses"]), "")
    found = connect(world, cluster, sender, address, int(port))
    if found is None:
        return None
    name, namespace = found.pod["metadata"]["name"], found.pod["metadata"]["namespace"]
    reply = pod_answers(world, found.cluster, namespace, name, found.port, path)
    return None if reply is None else Answer(*reply, cluster=found.cluster, pod=name, namespace=namespace)


def pod_answers(world: Simulation, cluster: str, namespace: str, name: str, port: int, path: str) -> tuple[int, dict[str, str], bytes] | None:
    """A Pod's answer to a GET from the ingress or the API server's proxy; None if nothing listens there.

    A Pod answers from the time it is ready until its process has ended, even while it is Terminating (facts/kubernetes#terminating-pods).
    """
    asked = world.store.get(cluster, "Pod", namespace, name)
    if namespace == ENTRANCE and path.startswith("/waits/"):
        return 200, {"content-type": "application/json"}, b'{"held": 0, "gap": "the lab has no HAProxy"}'
    found = None if asked is None else listener_behind(world, cluster, asked, port)
    return None if found is None else _app_answers(world, found, namespace, path)


def _app_answers(world: Simulation, listener: Listener, namespace: str, path: str) -> tuple[int, dict[str, str], bytes] | None:
    cluster, pod, port = listener
    ports = (one for container in pod["spec"]["containers"] for one in container.get("ports", ()))
    if any(one.get("containerPort") == port and one.get("name") in _NOT_HTTP for one in ports):
        return None
    failure = world.environment.broken_apps.get((cluster, namespace))
    if isinstance(failure, int):
        return failure, {"content-type": "text/plain"}, b"internal error"
    if needed_listeners(world, cluster, pod) is None:
        return 500, {"content-type": "text/html"}, b"<h1>Error establishing a database connection</h1>"
    answers = part_of(world.environment.facts, pod).get("answers", {"/": f"<title>{namespace}</title>"})
    page = answers.get(path.partition("?")[0], answers.get("*"))
    if page is None:
        return 404, {"content-type": "text/plain"}, b"404 page not found"
    return 200, {"content-type": "text/html"}, str(page).encode()


def container_log(world: Simulation, cluster: str, namespace: str, pod: str, container: str, *, previous: bool) -> str:
    printed = cast("Containers", world.controllers[f"{cluster}/{Containers.name}"]).log(world, namespace, pod, previous=previous)
    if printed is not None:
        return printed
    written = world.environment.logs.get((cluster, namespace), f"{container} is starting in {pod}\n")
    return f"{written}the process has ended\n" if previous else written
