"""Asks an app at each place at which its users reach it: each host and path of its routes, and each TCP port that it opens to the network.

A request goes the way of the users or through the API server. Its reply is reduced to what can be compared.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from http import HTTPStatus
from itertools import takewhile
from typing import Any, NamedTuple
from urllib.parse import urljoin, urlsplit

from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.model import AppInventory, Host, OpenPort, Ref, Side, value_at
from portkey_migrate.core.model.answers import CLIENT_CERTIFICATE, Answer, Certificate, websocket_handshake
from portkey_migrate.core.model.inventory import HTTP, TCP, UDP
from portkey_migrate.core.ports import HttpReply
from portkey_migrate.inspection.network.route_addresses import current_address, published_addresses
from portkey_migrate.inspection.nodes.k3s_servers import addresses_of
from portkey_migrate.systems.kube import kube_of

# ---- places ----

Pod = Mapping[str, Any]
_USUAL_PORTS = {"http": 80, "https": 443}


@dataclass(frozen=True)
class Place:
    """A host of a route, or else an open port."""

    host: Host | None = None
    open_port: OpenPort | None = None
    is_node_port: bool = False
    is_optional: bool = False  # it counts only if it answers on K3s, because the plan has named another path

    @property
    def path(self) -> str:
        """What is asked by HTTP; "" if only a connection is opened."""
        return self.host.path if self.host is not None else ""

    @property
    def port(self) -> int:
        if self.open_port is not None:
            return self.open_port.node_port if self.is_node_port else self.open_port.port
        return self.host.public_port if self.host is not None else 0

    @property
    def url(self) -> str:
        """Of a host, without the query of its path, which can hold a token."""
        if self.host is None:
            return ""
        scheme = ("https" if self.host.uses_tls else "http") if self.host.protocol == HTTP else "tls" if self.host.uses_tls else "tcp"
        return f"{scheme}://{self.host.asked_name}{'' if _USUAL_PORTS.get(scheme) == self.port else f':{self.port}'}{self.path.partition('?')[0]}"

    @property
    def label(self) -> str:
        """What is asked, for a message. An open port shows nothing about a URL."""
        if self.host is not None and not self.path:
            return f"port {self.port} of {self.host.asked_name}"
        if self.open_port is None:
            return self.url
        return f"{'node port' if self.is_node_port else 'port'} {self.port} of Service {self.open_port.namespace}/{self.open_port.service}"

    @property
    def name(self) -> str:
        """Its name in a line of `accept-losses`."""
        return self.url if self.open_port is None else f"{self.open_port.namespace}/{self.open_port.service}:{self.port}"

    @property
    def key(self) -> str:
        """Its name in the record. Two routes can serve one URL, for example through two ingress controllers."""
        if self.host is None:
            return self.label
        return " ".join(filter(None, (self.url, self.host.served_by, self.host.service and f"{self.host.service}:{self.host.port}")))

    @property
    def backend(self) -> tuple[Ref, int] | None:
        """The Service on the source to which HTTP requests go, and its port."""
        return (self.host.service_ref("source"), self.host.port) if self.host is not None and self.host.service and self.path else None


def places_of(inventory: AppInventory) -> list[Place]:
    """UDP is left out, because it has no answer that every program gives."""
    places = [Place(host) for host in inventory.hosts if host.protocol != UDP and host.public_port]
    for open_port in (open_port for open_port in inventory.open_ports if open_port.protocol == TCP):
        places += [Place(open_port=open_port)] if open_port.addresses else []
        places += [Place(open_port=open_port, is_node_port=True)] if open_port.node_port else []
    by_key = {place.key: place for place in places}
    for host in (host for host in inventory.hosts if host.own_path):
        beside = Place(replace(host, path=host.own_path), is_optional=True)
        by_key.setdefault(beside.key, beside)
    return list(by_key.values())


def is_external(place: Place, inventory: AppInventory) -> bool:
    """Whether another computer answers at a place, and no Pod of the app."""
    return place.host.is_external if place.host is not None else not inventory.members


def plain_http_beside(places: Sequence[Place]) -> list[Place]:
    """Port 80 of the hosts that have TLS on port 443. It usually redirects there, but it may also be closed."""
    hosts = (place.host for place in places if place.host is not None and place.path and place.host.uses_tls and place.port == _USUAL_PORTS["https"])
    known = {place.url for place in places}
    return [plain for host in hosts if (plain := Place(replace(host, tls_secret="", https=False, listener_port=0))).url not in known]


def address_of(context: Context, inventory: AppInventory, place: Place, side: Side, *, as_now: bool = False) -> str:
    """Where a cluster serves a place; "" if it has no address for it. `as_now`: the address may have changed since the move began."""
    if place.host is not None:
        recorded = inventory.address_of(place.host, side)
        return recorded if recorded and not as_now else current_address(context, side, place.host) or recorded
    assert place.open_port is not None  # noqa: S101 (a place is one of the two)
    service = place.open_port.service_ref(side)
    if not place.is_node_port:
        return next(iter(published_addresses(service_at(context, service)) or place.open_port.external_ips), "")
    # With `externalTrafficPolicy: Local`, only a node with a Pod of the Service answers.
    with_pod = {value_at(pod, "spec.nodeName") for pod in ready_pods_behind(context, service)}
    nodes = sorted(context.list(side, "Node"), key=lambda node: node["metadata"]["name"] not in with_pod)
    return next((address for node in nodes for address in addresses_of(node)), "")


def service_at(context: Context, service: Ref) -> Mapping[str, Any]:
    """A Service, read once for all its places; {} if it is missing."""
    return context.remembered(f"{service.system} {service}", lambda: context.get(service).object or {})


def ready_pods_behind(context: Context, service: Ref) -> list[Pod]:
    """The ready Pods that a Service selects: those of the app, or its relay."""
    selector = (value_at(service_at(context, service), "spec.selector") or {}).items()
    pods = context.list(service.system, "Pod", service.namespace) if selector else ()
    return [pod for pod in pods if is_ready(pod) and selector <= (pod["metadata"].get("labels") or {}).items()]


def container_port(service: Mapping[str, Any], pod: Pod, number: int) -> int:
    """The container port for a port of the Service, whose `targetPort` is a number or a name. 0: the Pod has no port of that name."""
    target = next((port.get("targetPort", number) for port in value_at(service, "spec.ports") or [] if port["port"] == number), number)
    named = [port for container in pod["spec"].get("containers", []) for port in container.get("ports") or [] if port.get("name") == target]
    return int(named[0]["containerPort"]) if named else int(target) if str(target).isdigit() else 0


# ---- requests ----

TIMEOUT = 5.0  # seconds for one request
#: Seconds for which a TCP port is watched outside of a downtime.
LISTEN = 2.0
#: The whole text of the 404 of Traefik, of the default backend of ingress-nginx, and of Envoy.
_DEFAULT_PAGES = (b"404 page not found", b"default backend - 404", b"")
_NGINX_PAGE = b"<center><h1>404 Not Found</h1></center>\r\n<hr><center>nginx</center>"
#: With TLS 1.3 and 1.2, the alerts of a server that wants a client certificate.
_CERTIFICATE_ALERTS = ("ALERT_CERTIFICATE_REQUIRED", "ALERT_BAD_CERTIFICATE")
#: What a plain GET can get from a server for WebSockets alone. If it just closes the connection, the ingress controller answers 502.
_MAY_WANT_A_WEBSOCKET = (400, 404, 405, 426, 501, 502)
#: A broker for MQTT accepts a WebSocket only with its subprotocol.
_SUBPROTOCOLS = ("", "mqtt")


class PodAnswer(NamedTuple):
    """The answer of a Pod to a request through the API server."""

    status: int  # 0: the request did not reach the Pod, or the Pod did not answer by HTTP
    error: str = ""
    is_unanswered: bool = False  # the API server itself has not replied in time

    @property
    def timed_out(self) -> bool:
        return self.is_unanswered or (not self.status and any(words in self.error.lower() for words in ("timed out", "timeout")))

    @property
    def failed_in_tunnel(self) -> bool:
        """K3s connects through a tunnel, which does not say why a connection has failed (facts/k3s#network-policies)."""
        return "proxy error from" in self.error and "502 Bad Gateway" in self.error

    @property
    def is_refused(self) -> bool:
        return self.failed_in_tunnel or "connection refused" in self.error

    @property
    def text(self) -> str:
        return str(self.status) if self.status else f"no answer ({self.error})"


def ask(context: Context, place: Place, address: str, listen: float, timeout: float = TIMEOUT, *, headers: Mapping[str, str] | None = None) -> Answer:
    """One request to a place, at the address of one cluster."""
    name = place.host.asked_name if place.host is not None else ""
    uses_tls = place.host is not None and place.host.uses_tls
    if not place.path:
        # An ingress controller waits for the request, whatever is behind it.
        seconds = 0.0 if place.host is not None and place.host.protocol == HTTP else listen
        port = context.try_port(address, place.port, name if uses_tls else "", timeout, seconds)
        return Answer(connection=port.connection, error=port.error, **_of_certificate(context, port.certificate_details, name))
    usual = _USUAL_PORTS["https" if uses_tls else "http"]
    with_port = address if place.port == usual else f"[{address}]:{place.port}" if ":" in address else f"{address}:{place.port}"
    reply = context.fetch(with_port, name, place.path, timeout, usual, headers)
    return Answer(
        status=reply.status,
        redirect=_redirect(reply, place.url),
        login=_login(reply),
        is_default_page=reply.status == HTTPStatus.NOT_FOUND and (reply.body.strip() in _DEFAULT_PAGES or _NGINX_PAGE in reply.body),
        error=reply.error,
        **_of_certificate(context, reply.certificate_details, name),
    )


def ask_for_the_record(context: Context, place: Place, address: str) -> Answer:
    """The answer to a plain request, or to the handshake of a WebSocket if the place accepts only that."""
    plain = _steady_answer(context, place, address)
    if plain.status in _MAY_WANT_A_WEBSOCKET:
        for subprotocol in _SUBPROTOCOLS:
            answer = ask(context, place, address, LISTEN, headers=websocket_handshake(subprotocol))
            if answer.is_websocket:
                return replace(answer, subprotocol=subprotocol)
    return plain


def _steady_answer(context: Context, place: Place, address: str) -> Answer:
    """Asks again after a failure, which can be one lost reply, and after a redirect, whose target can hold a random part."""
    first = ask(context, place, address, LISTEN)
    if not place.path or not (first.is_failure or first.redirect):
        return first
    second = ask(context, place, address, LISTEN)
    if first.redirect and second.redirect and first.redirect != second.redirect:
        return replace(second, redirect=_pattern_of(first.redirect, second.redirect))
    return first if second.is_failure and not first.is_failure else second


def _pattern_of(url: str, other: str) -> str:
    """The whole parts with which both URLs begin, and a star for the rest. Two random parts can begin alike."""
    pairs = zip(url.split("/")[:-1], other.split("/")[:-1], strict=False)
    common = [part for part, _same in takewhile(lambda pair: pair[0] == pair[1], pairs)]
    return "/".join([*common, "*"])


def ask_pod(context: Context, pod: Ref, port: int, path: str) -> PodAnswer:
    """The request passes neither a route nor a login in front of the app."""
    reply = kube_of(context, pod.system).proxy(namespace=pod.namespace, pod=pod.name, port=port, path=path, timeout=TIMEOUT)
    return PodAnswer(0, str(reply["error"]), is_unanswered=not reply["status"]) if reply.get("error") else PodAnswer(int(reply["status"]))


def _redirect(reply: HttpReply, url: str) -> str:
    """The query, the fragment and parameters such as `;jsessionid=` are left out: they change, and they can hold a token."""
    location = reply.headers.get("location", "") if HTTPStatus.MULTIPLE_CHOICES <= reply.status < HTTPStatus.BAD_REQUEST else ""
    if not location:
        return ""
    try:
        target = urlsplit(urljoin(url, location))
    except ValueError:
        return "an invalid URL"
    server = target.netloc.rpartition("@")[2].lower().removesuffix(f":{_USUAL_PORTS.get(target.scheme, _USUAL_PORTS['http'])}")
    return f"{target.scheme}://{server}{target.path.partition(';')[0] or '/'}"


def _login(reply: HttpReply) -> str:
    if any(alert in reply.error for alert in _CERTIFICATE_ALERTS):
        return CLIENT_CERTIFICATE
    return reply.headers.get("www-authenticate", "").partition(" ")[0].capitalize() if reply.status == HTTPStatus.UNAUTHORIZED else ""


def _of_certificate(context: Context, certificate: Certificate | None, name: str) -> dict[str, Any]:
    if certificate is None:
        return {}
    return {
        "certificate_names": certificate.names,
        "certificate_issuer": certificate.issuer,
        "certificate_until": f"{certificate.valid_until:%Y-%m-%d}",
        "certificate_fits": certificate.covers(name),
        "certificate_is_current": certificate.valid_from <= context.now() <= certificate.valid_until,
        "certificate_is_self_signed": certificate.is_self_signed,
    }
