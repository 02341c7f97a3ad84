"""Asks a Traefik of Talos for the certificate of each name, as a browser does. It presents one even before the name has a route."""

from collections.abc import Sequence
from functools import partial
from typing import NamedTuple

from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.answers import Certificate
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.network.route_addresses import outside_addresses
from portkey_migrate.traffic.acme.resolvers import Traefik

_TIMEOUT = 3.0  # seconds
_HTTPS_PORT = 443
_BELOW_A_WILDCARD = "portkey-migrate"


class Presented(NamedTuple):
    """What has become of the expected certificates."""

    wrong: list[Certificate]  # Traefik presents one for other names, its own, or an older one
    unseen: list[Certificate]  # no handshake has succeeded
    places: list[str]  # ADDRESS:PORT of each place that was tried


def presented(context: Context, traefik: Traefik, expected: Sequence[Certificate]) -> Presented:
    """All ports of one Traefik present the same certificates, so the first one that answers decides."""
    places = _places(context, traefik)
    found = context.in_parallel([partial(_ask, context, places, name_of_certificate(certificate)) for certificate in expected])
    pairs = list(zip(expected, found, strict=True))
    return Presented(
        [certificate for certificate, seen in pairs if seen is not None and not _replaces(seen, certificate)],
        [certificate for certificate, seen in pairs if seen is None],
        [f"{address}:{port}" for address, port in places],
    )


def name_of_certificate(certificate: Certificate) -> str:
    return next(iter(certificate.names), "")


def _asked(name: str) -> str:
    return name.replace("*", _BELOW_A_WILDCARD)


def _ask(context: Context, places: Sequence[tuple[str, int]], name: str) -> Certificate | None:
    replies = (context.try_port(address, port, _asked(name), _TIMEOUT, 0.0) for address, port in places if name)
    return next((reply.certificate_details for reply in replies if reply.certificate_details is not None), None)


def _replaces(seen: Certificate, expected: Certificate) -> bool:
    """Several certificates can have one name, such as that of a Secret, and Traefik chooses among them."""
    is_older = (seen.names, seen.issuer) == (expected.names, expected.issuer) and seen.valid_until < expected.valid_until
    return seen.covers(_asked(name_of_certificate(expected))) and not is_older


def _places(context: Context, traefik: Traefik) -> list[tuple[str, int]]:
    """The ports for HTTPS of the Services that select its Pod."""
    pods = [ObjectMeta(pod).labels.items() for pod in context.pods(traefik.workload.ref("target")) if is_ready(pod)]
    places = []
    for service in context.list("target", "Service", traefik.workload.namespace):
        selector = (value_at(service, "spec.selector") or {}).items()
        if selector and any(selector <= labels for labels in pods):
            ports = [port["port"] for port in service["spec"].get("ports") or () if port["port"] == _HTTPS_PORT or port.get("name") == "websecure"]
            addresses = outside_addresses(service)
            places += [(address, port) for address in addresses[:1] for port in ports[:1]]
    return places
