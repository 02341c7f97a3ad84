"""Asks an app as its users do, or through the API server, and reduces each reply to what can be compared."""

from __future__ import annotations

import os
from dataclasses import replace
from http import HTTPStatus
from typing import Any, NamedTuple
from urllib.parse import urljoin, urlsplit

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Ref
from portkey_migrate.core.model.answers import CLIENT_CERTIFICATE, Answer, Certificate
from portkey_migrate.core.model.inventory import HTTP
from portkey_migrate.core.ports import HttpReply
from portkey_migrate.traffic.answers.asking import Place

TIMEOUT = 5.0  # seconds for one request
#: Seconds for which a TCP port is watched outside of a downtime. A relay that reaches no app closes the connection after about one.
LISTEN = 2.0
_HTTP, _HTTPS = 80, 443
#: The whole text of the 404 of Traefik, of the default backend of ingress-nginx, and of Envoy.
_DEFAULT_PAGES = (b"404 page not found", b"default backend - 404", b"")
_NGINX_PAGE = b"<center><h1>404 Not Found</h1></center>\r\n<hr><center>nginx</center>"
#: With TLS 1.3 and 1.2, the alerts of a server that wants a client certificate.
_CERTIFICATE_ALERTS = ("ALERT_CERTIFICATE_REQUIRED", "ALERT_BAD_CERTIFICATE")


class PodAnswer(NamedTuple):
    """The answer of a Pod to a request through the API server."""

    status: int  # 0: the request did not reach the Pod, or the Pod did not answer by HTTP
    error: str = ""

    @property
    def timed_out(self) -> bool:
        return not self.status and any(words in self.error.lower() for words in ("timed out", "timeout", "no reply"))

    @property
    def text(self) -> str:
        return str(self.status) if self.status else f"no answer ({self.error})"


def ask(context: Context, place: Place, address: str, listen: float) -> Answer:
    """One request to a place, at the address of one cluster."""
    name = place.host.asked_name if place.host is not None else ""
    uses_tls = place.host is not None and place.host.uses_tls
    if not place.path:
        # An ingress controller waits for the request, whatever is behind it.
        seconds = 0.0 if place.host is not None and place.host.protocol == HTTP else listen
        port = context.try_port(address, place.port, name if uses_tls else "", TIMEOUT, seconds)
        return Answer(connection=port.connection, error=port.error, **_of_certificate(context, port.certificate_details, name))
    usual = _HTTPS if uses_tls else _HTTP
    with_port = address if place.port == usual else f"[{address}]:{place.port}" if ":" in address else f"{address}:{place.port}"
    reply = context.fetch(with_port, name, place.path, TIMEOUT, usual)
    context.observations[f"certificate of {place.key} at {address}"] = reply.certificate
    return Answer(
        status=reply.status,
        redirect=_redirect(reply, place.url),
        login=_login(reply),
        is_default_page=reply.status == HTTPStatus.NOT_FOUND and (reply.body.strip() in _DEFAULT_PAGES or _NGINX_PAGE in reply.body),
        error=reply.error,
        **_of_certificate(context, reply.certificate_details, name),
    )


def last_certificate(context: Context, place: Place, address: str) -> str:
    """The SHA-256 of the certificate in the last answer; "" without one."""
    return str(context.observations.get(f"certificate of {place.key} at {address}", ""))


def ask_for_the_record(context: Context, place: Place, address: str) -> Answer:
    """Asks again after a failure, which can be one lost reply, and after a redirect, whose target can hold a random part."""
    first = ask(context, place, address, LISTEN)
    if not place.path or not (first.is_failure or first.redirect):
        return first
    second = ask(context, place, address, LISTEN)
    if first.redirect and second.redirect and first.redirect != second.redirect:
        common = os.path.commonprefix([first.redirect, second.redirect])  # noqa: RUF071 (they are URLs)
        return replace(second, redirect=f"{common[: common.rfind('/') + 1]}*")  # two random parts can begin alike
    return first if second.is_failure and not first.is_failure else second


def ask_pod(context: Context, pod: Ref, port: int, path: str) -> PodAnswer:
    """The request passes neither a route nor a login in front of the app."""
    reply = context.ask(pod.system, "proxy", namespace=pod.namespace, pod=pod.name, port=port, path=path, timeout=TIMEOUT)
    return PodAnswer(0, str(reply["error"])) if reply.get("error") else PodAnswer(int(reply["status"]))


def _redirect(reply: HttpReply, url: str) -> str:
    """The query, the fragment and parameters such as `;jsessionid=` are left out: they change, and they can hold a token."""
    location = reply.headers.get("location", "") if HTTPStatus.MULTIPLE_CHOICES <= reply.status < HTTPStatus.BAD_REQUEST else ""
    if not location:
        return ""
    try:
        target = urlsplit(urljoin(url, location))
    except ValueError:
        return "an invalid URL"
    server = target.netloc.rpartition("@")[2].lower().removesuffix(f":{_HTTPS if target.scheme == 'https' else _HTTP}")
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
