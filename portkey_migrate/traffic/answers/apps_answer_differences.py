"""Compares an answer with the recorded one, and names the likely remedy for a difference. Nothing here sends a request."""

from __future__ import annotations

from collections.abc import Iterator
from enum import IntEnum
from http import HTTPStatus
from typing import NamedTuple
from urllib.parse import urlsplit

from portkey_migrate.core.model import CLUSTERS
from portkey_migrate.core.model.answers import CLIENT_CERTIFICATE, CLOSED, GREETS, WAITS, Answer
from portkey_migrate.core.text import listed, shell_word
from portkey_migrate.traffic.answers.apps_answer_requests import PodAnswer
from portkey_migrate.traffic.answers.asking import Place

#: Ingress controllers use different statuses for the same redirect.
_SAME_REDIRECT = {308: 301, 307: 302, 303: 302}
_CONNECTIONS = {CLOSED: "no connection", GREETS: "a connection with a greeting", WAITS: "a connection without a greeting"}


class Severity(IntEnum):
    """What a difference means for users, the worst last."""

    NOTICE = 1  # they are served as before, or it cannot be known from here
    CHANGED = 2  # the app answers, but otherwise
    CERTIFICATE = 3  # their browsers refuse the certificate
    DOWN = 4  # they do not reach the app
    EXPOSED = 5  # a client that was kept out reaches the app


class Difference(NamedTuple):
    severity: Severity
    what: str  # the place and the cluster
    before: str
    now: str
    remedy: str

    @property
    def text(self) -> str:
        return f"{self.what}: before {self.before}, now {self.now}"


def describe(answer: Answer) -> str:
    """`302 to https://login.example.org/`, for a message."""
    if answer.login == CLIENT_CERTIFICATE:
        return "a demand for a client certificate"
    if not answer.status:
        return _CONNECTIONS.get(answer.connection, "no answer") + (f" ({answer.error})" if answer.error else "")
    details = f" to {answer.redirect}" if answer.redirect else f" ({answer.login} login)" if answer.login else ""
    return f"{answer.status}{details}{' (no route matches)' if answer.is_default_page else ''}"


def differences(place: Place, side: str, before: Answer | None, now: Answer, *, has_https: bool = False) -> Iterator[Difference]:
    """`before` is None for a move of an earlier release, which began only after a 2xx. `has_https`: another place checks the name with TLS."""
    what = f"{place.label} on {CLUSTERS[side]}"
    if before is None:
        if place.path and not now.is_success:
            yield Difference(Severity.DOWN, what, "2xx", describe(now), _look_at_pods(place, side))
        return
    found = _of_http(place, side, before, now, has_https=has_https) if place.path else _of_port(place, side, before, now)
    if found is not None:
        yield Difference(found[0], what, describe(before), describe(now), found[1])
    if (found is None or found[0] < Severity.DOWN) and before.certificate_fits and now.certificate_until:
        yield from _of_certificate(place, side, what, before, now)


def difference_of_service(place: Place, side: str, before: Answer | None, now: PodAnswer, *, has_policies: bool) -> Difference | None:
    """`has_policies`: the namespace has NetworkPolicies, which can drop the requests of the API server."""
    status = before.service_status if before is not None else 0
    if now.status == status if status else HTTPStatus.OK <= now.status < HTTPStatus.MULTIPLE_CHOICES:
        return None
    what = f"Service {place.host.service if place.host is not None else ''} on {CLUSTERS[side]}, behind {place.label}"
    if now.timed_out and has_policies:
        remedy = "a NetworkPolicy seems to keep out the API server. Log in yourself to see whether the app works"
        return Difference(Severity.NOTICE, what, str(status or "2xx"), now.text, remedy)
    works = bool(status) and 0 < now.status < HTTPStatus.INTERNAL_SERVER_ERROR
    return Difference(Severity.CHANGED if works else Severity.DOWN, what, str(status or "2xx"), now.text, _look_at_pods(place, side))


def _of_http(place: Place, side: str, before: Answer, now: Answer, *, has_https: bool) -> tuple[Severity, str] | None:
    cluster = CLUSTERS[side]
    if now.is_failure:
        controller = f"check that the ingress controller of {cluster} runs and serves port {place.port}, and that this computer reaches it"
        return Severity.DOWN, _look_at_pods(place, side) if now.status else controller
    if now.is_default_page and not before.is_default_page:
        reasons = "its class or Gateway is missing, or a Middleware that it names"
        return Severity.DOWN, f"{cluster} does not serve {_route(place)}. Often {reasons}; the log of the ingress controller says which"
    if _is_alike(before, now):
        return None
    if has_https and now.redirect == place.url.replace("http:", "https:", 1):
        return Severity.NOTICE, "clients that use plain HTTP have to follow the redirect"
    return _of_another_answer(place, side, before, now)


def _of_another_answer(place: Place, side: str, before: Answer, now: Answer) -> tuple[Severity, str]:
    middlewares = f"compare the Middlewares and annotations of {_route(place)}, and the options of the ingress controller, on both clusters"
    if now.redirect == place.url != before.redirect:
        return Severity.DOWN, f"the address redirects to itself: {middlewares}"
    is_login_of_another_host = bool(before.redirect) and urlsplit(before.redirect).hostname != urlsplit(place.url).hostname
    if now.is_success and (before.refuses or before.is_default_page or is_login_of_another_host):
        return Severity.EXPOSED, f"{CLUSTERS[side]} admits a client that was kept out: {middlewares}"
    if now.status == HTTPStatus.FORBIDDEN:
        policy = f"set `externalTrafficPolicy: Local` in the Service of the ingress controller of {CLUSTERS[side]}"
        return Severity.DOWN, f"an allow list may see a node instead of the client: {policy}"
    is_of_the_route = now.redirect or now.refuses or before.redirect or before.refuses
    return Severity.CHANGED, middlewares if is_of_the_route else _look_at_pods(place, side)


def _is_alike(before: Answer, now: Answer) -> bool:
    same_target = now.redirect.startswith(before.redirect[:-1]) if before.redirect.endswith("*") else now.redirect == before.redirect
    statuses = {_SAME_REDIRECT.get(answer.status, answer.status) for answer in (before, now)}
    return same_target and len(statuses) == 1 and before.login == now.login


def _of_port(place: Place, side: str, before: Answer, now: Answer) -> tuple[Severity, str] | None:
    if before.connection == CLOSED:
        remedy = f"{CLUSTERS[side]} admits a client that was kept out: compare the firewalls, and the allow lists of the Service or the route"
        return None if now.connection == CLOSED else (Severity.EXPOSED, remedy)
    # A server that greets late was recorded as one that waits.
    return None if now.connection in (before.connection, GREETS) else (Severity.DOWN, _look_at_pods(place, side))


def _of_certificate(place: Place, side: str, what: str, before: Answer, now: Answer) -> Iterator[Difference]:
    secret = f"Secret {place.host.namespace}/{place.host.tls_secret}" if place.host is not None and place.host.tls_secret else ""
    source = secret or "the default certificate or the ACME store of the ingress controller, or the certificate of the Gateway"
    is_worse = (
        before.certificate_is_current and not now.certificate_is_current
    ) or now.certificate_is_self_signed > before.certificate_is_self_signed
    if is_worse or not now.certificate_fits:
        yield Difference(Severity.CERTIFICATE, what, _certificate(before), _certificate(now), f"give {CLUSTERS[side]} a valid certificate: {source}")
    elif now.certificate_issuer != before.certificate_issuer:
        yield Difference(Severity.NOTICE, what, _certificate(before), _certificate(now), "clients have to trust the new issuer")


def _certificate(answer: Answer) -> str:
    origin = "self-signed" if answer.certificate_is_self_signed else f"by {answer.certificate_issuer or 'an issuer without a name'}"
    validity = f"valid until {answer.certificate_until}" if answer.certificate_is_current else f"not valid today, ends {answer.certificate_until}"
    return f"a certificate for {listed(answer.certificate_names) or 'no name'} ({origin}, {validity})"


def _route(place: Place) -> str:
    return f"{place.host.kind.partition('.')[0]} {place.host.namespace}/{place.host.ingress}" if place.host is not None else place.label


def _look_at_pods(place: Place, side: str) -> str:
    owner = place.host or place.open_port
    namespace = owner.service_ref(side).namespace if owner is not None else ""
    return f"look at the Pods of the app, at any relay of it on either cluster, and at their logs: kubectl get pods -n {shell_word(namespace)}"
