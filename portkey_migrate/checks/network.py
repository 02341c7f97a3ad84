"""Checks of public traffic, with HTTP requests. Users connect to the source's ingress, which forwards to the target after the switchover.

All requests go to the source's address, because DNS points there during the whole move.
"""

from __future__ import annotations

from typing import Any

from portkey_migrate.apps import probe_path
from portkey_migrate.checks import check
from portkey_migrate.checks.app import inventory_of, of_all_hosts
from portkey_migrate.cluster.context import Context
from portkey_migrate.cluster.names import MADE_BY_FIELD, key_path, key_url
from portkey_migrate.model import Host, Ref, value_at
from portkey_migrate.model.results import CheckResult, block, not_yet, ok
from portkey_migrate.model.tasks import ROLLING
from portkey_migrate.ports import HttpReply

_KNOWN_KEY = "probe-key"


def _key(context: Context, host: Host) -> str:
    """The key in the redirect of the probe Ingress, which an earlier transition can have created. It is cached, because checks are repeated often."""
    at = f"{_KNOWN_KEY}:{host.namespace}"
    known = context.observations.get(at, "")
    if not known:
        ingress = context.get(probe_path.on_target(context, host.namespace)).object
        known = context.observations[at] = str(value_at(ingress or {}, MADE_BY_FIELD) or "")
    return str(known)


def _redirects(reply: HttpReply, key: str) -> bool:
    """Whether the reply is from the target's probe Ingress. No other server returns this redirect, but both clusters can return a 503."""
    return bool(key) and 300 <= reply.status < 400 and reply.headers.get("location", "").rstrip("/") == key_url(key).rstrip("/")  # noqa: PLR2004 (HTTP statuses)


@check(
    scenario="target-ingress-down",
    sources="facts/ingress-nginx#forwarding-to-another-ingress, facts/ingress-nginx#redirects",
)
def target_ingress_answers(context: Context) -> CheckResult:
    """For each host, a request to the source's address reaches the target's ingress."""
    inventory = inventory_of(context)
    return of_all_hosts(inventory.hosts, lambda host: _reaches_target(context, inventory.source_address, host))


def _reaches_target(context: Context, address: str, host: Host) -> CheckResult:
    key = _key(context, host)
    if not key:
        return block(f"the Ingress {probe_path.on_target(context, host.namespace).name} of this move does not exist on the target", cluster="target")
    reply = context.fetch(address, host.name, probe_path.prefix(context, host.namespace) + key_path(key), port=host.public_port)
    values: dict[str, Any] = {"value": reply.status, "threshold": f"redirect to {key_url(key)}", "address": address, "cluster": "target"}
    if not _redirects(reply, key):
        return not_yet(
            f"the target's ingress, reached through the source, {reply.result}", waits_for="the ingress controllers to load the probe", **values
        )
    if host.tls_secret:
        sides = [context.get(Ref(side, "Secret", host.namespace, host.tls_secret)).object or {} for side in ("source", "target")]
        if not sides[0].get("data", {}).get("tls.crt") or sides[0]["data"]["tls.crt"] != sides[1].get("data", {}).get("tls.crt"):
            return block(
                f"the certificate of {host.name} is not the same on both clusters",
                "make both Secrets equal, then run the command again",
                **values,
            )
    return ok(f"{host.name} at {address} reaches the target's ingress", certificate=reply.certificate, **values)


@check(
    confirms="answers:target", scenario="target-app-broken", when="moving", timeout=120.0, sources="facts/ingress-nginx#forwarding-to-another-ingress"
)
def app_answers_on_target(context: Context) -> CheckResult:
    """Each host of the app answers 2xx from the target, through the source's address, before users are routed to it."""
    inventory = inventory_of(context)
    return of_all_hosts(inventory.hosts, lambda host: _answers_on_target(context, inventory.source_address, host))


def _answers_on_target(context: Context, address: str, host: Host) -> CheckResult:
    reply = context.fetch(address, host.name, probe_path.prefix(context, host.namespace) + host.path, port=host.public_port)
    values: dict[str, Any] = {"value": reply.status, "threshold": "2xx", "path": host.path, "address": address, "cluster": "target"}
    if reply.succeeded:
        return ok(f"{host.name}{host.path} on the target answers {reply.status}", **values)
    return not_yet(f"{host.name}{host.path} on the target {reply.result}, expected 2xx", waits_for="the app to answer", **values)


@check(confirms="serves:target", scenario="route-not-taken", when="moving", sources="facts/ingress-nginx#time-until-a-change-is-served")
def app_answers_publicly(context: Context) -> CheckResult:
    """Users who connect to the source's address get 2xx from the target, on each host."""
    inventory = inventory_of(context)
    return of_all_hosts(inventory.hosts, lambda host: _is_served_by_target(context, inventory.source_address, host))


def _is_served_by_target(context: Context, address: str, host: Host) -> CheckResult:
    key = _key(context, host)
    mark = (
        context.fetch(address, host.name, key_path(key), port=host.public_port)
        if key
        else HttpReply(0, {}, b"", error="no probe Ingress on the target")
    )
    values: dict[str, Any] = {"address": address, "path": host.path, "threshold": "2xx by the target", "cluster": "target"}
    if not _redirects(mark, key):
        return not_yet(
            f"the route is not active yet: {key_path(key)} {mark.result}",
            value=mark.status,
            waits_for="the source's ingress to load the route",
            **values,
        )
    reply = context.fetch(address, host.name, host.path, port=host.public_port)
    if not reply.succeeded:
        return not_yet(f"{host.name}{host.path} {reply.result} through the target", value=reply.status, waits_for="the app to answer", **values)
    return ok(f"{host.name}{host.path} answers {reply.status}, served by the target", value=reply.status, **values)


@check(
    confirms="serves:source",
    scenario="route-not-given-back",
    when="moving",
    reads=("source",),
    sources="facts/ingress-nginx#time-until-a-change-is-served",
)
def source_answers_publicly(context: Context) -> CheckResult:
    """Users who connect to the source's address get 2xx from the source, on each host."""
    inventory = inventory_of(context)
    return of_all_hosts(inventory.hosts, lambda host: _is_served_by_source(context, inventory.source_address, host))


def _is_served_by_source(context: Context, address: str, host: Host) -> CheckResult:
    values: dict[str, Any] = {"address": address, "path": host.path, "threshold": "2xx by the source", "cluster": "source"}
    moved_alone = context.app is None or context.app.strategy == ROLLING  # else Talos has ended
    is_off = getattr(context.systems.get("target"), "has_ended", False)  # then only the source can answer
    key = _key(context, host) if moved_alone and not is_off else ""
    if key:
        mark = context.fetch(address, host.name, key_path(key), port=host.public_port)
        if _redirects(mark, key) or not mark.status:
            what = "the target still answers" if mark.status else f"nothing answers ({mark.error})"
            return not_yet(f"{what} at {address}", value=mark.status, waits_for="the source's ingress to load the route", **values)
    reply = context.fetch(address, host.name, host.path, port=host.public_port)
    if not reply.succeeded:
        return not_yet(f"{host.name}{host.path} {reply.result}", value=reply.status, waits_for="the app to answer", **values)
    return ok(f"{host.name}{host.path} answers {reply.status}, served by the source", value=reply.status, **values)
