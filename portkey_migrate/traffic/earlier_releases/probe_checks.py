"""What the checks of `traffic/answers/checks.py` do for a move of an earlier release, which has a probe route and rewrites the app's routes on K3s.

All requests go to the source's address, whose ingress forwards to the target after the switchover.
"""

from __future__ import annotations

from typing import Any

from portkey_migrate.apps.workloads.on_source import of_all_hosts
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, key_path, key_url
from portkey_migrate.core.model import Host, Ref, value_at
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok
from portkey_migrate.core.model.tasks import ROLLING
from portkey_migrate.core.ports import HttpReply
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.traffic.earlier_releases import rerouting_probe_path

_KNOWN_KEY = "probe-key"


def is_used(context: Context) -> bool:
    inventory = inventory_of(context)
    return inventory.strategy == ROLLING and not inventory.has_relays


def _key(context: Context, host: Host) -> str:
    """The key in the redirect of the probe Ingress, which an earlier transition can have created. It is cached, because checks are repeated often."""
    at = f"{_KNOWN_KEY}:{host.namespace}"
    known = context.observations.get(at, "")
    if not known:
        ingress = context.get(rerouting_probe_path.on_target(context, host.namespace)).object
        known = context.observations[at] = str(value_at(ingress or {}, MADE_BY_FIELD) or "")
    return str(known)


def _redirects(reply: HttpReply, key: str) -> bool:
    """Whether the reply is from the target's probe Ingress. No other server returns this redirect, but both clusters can return a 503."""
    return bool(key) and 300 <= reply.status < 400 and reply.headers.get("location", "").rstrip("/") == key_url(key).rstrip("/")  # noqa: PLR2004 (HTTP statuses)


def target_ingress_answers(context: Context) -> CheckResult:
    """For each host, a request to the source's address reaches the target's ingress."""
    inventory = inventory_of(context)
    return of_all_hosts(inventory.hosts, lambda host: _reaches_target(context, inventory.source_address, host))


def _reaches_target(context: Context, address: str, host: Host) -> CheckResult:
    key = _key(context, host)
    if not key:
        return block(
            f"the Ingress {rerouting_probe_path.on_target(context, host.namespace).name} of this move does not exist on the target", cluster="target"
        )
    reply = context.fetch(address, host.name, rerouting_probe_path.prefix(context, host.namespace) + key_path(key), port=host.public_port)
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


def app_answers_on_target(context: Context) -> CheckResult:
    """Each host of the app answers 2xx from the target, through the source's address, before users are routed to it."""
    inventory = inventory_of(context)
    return of_all_hosts(inventory.hosts, lambda host: _answers_on_target(context, inventory.source_address, host))


def _answers_on_target(context: Context, address: str, host: Host) -> CheckResult:
    reply = context.fetch(address, host.name, rerouting_probe_path.prefix(context, host.namespace) + host.path, port=host.public_port)
    values: dict[str, Any] = {"value": reply.status, "threshold": "2xx", "path": host.path, "address": address, "cluster": "target"}
    if reply.succeeded:
        return ok(f"{host.name}{host.path} on the target answers {reply.status}", **values)
    return not_yet(f"{host.name}{host.path} on the target {reply.result}, expected 2xx", waits_for="the app to answer", **values)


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


def hosts_answer_before_the_move(context: Context) -> CheckResult:
    """Each host of the app answers 2xx now. Otherwise the move would wait for an answer during the downtime."""
    inventory = inventory_of(context)
    failing = []
    for host in inventory.hosts:
        if not host.path:
            continue
        reply = context.fetch(inventory.source_address, host.name, host.path, port=host.public_port)
        if not reply.status:  # one lost reply does not mean that the app is down
            reply = context.fetch(inventory.source_address, host.name, host.path, port=host.public_port)
        if not reply.succeeded:
            failing.append(f"{host.name}{host.path} {reply.result}")
    values = {"value": len(failing), "threshold": 0, "cluster": "source"}
    if failing:
        fix = f"repair the app, or prepare it again with another `http:` path: migrate rollback {context.subject} --to planned"
        return block("; ".join(failing), fix, **values)
    asked = sum(bool(host.path) for host in inventory.hosts)
    return ok(f"{asked} of {asked} hosts answer", **values)
