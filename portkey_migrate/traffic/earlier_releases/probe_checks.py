"""What the checks of `traffic/answers/checks.py` do for a move of an earlier release, which has a probe route and rewrites the app's routes on K3s.

All requests go to the source's address, whose ingress forwards to the target after the switchover.
"""

import hashlib
import re
from collections.abc import Callable
from functools import wraps

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, of_app
from portkey_migrate.core.hints import Fix, arguments
from portkey_migrate.core.model import Host, Ref, value_at
from portkey_migrate.core.model.answers import Asked
from portkey_migrate.core.model.results import CheckResult, Marks, block, not_yet, ok, skip
from portkey_migrate.core.ports import HttpReply
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.traffic.earlier_releases.names import PROBE, PROBE_PATH, key_path, key_url

# ---- the paths of the probe on the source ----
# Its route leads to the app without the app's allow list, so nobody may be able to guess them.

#: Earlier releases have recorded it without the random part.
_PREFIX = re.compile(rf"{re.escape(PROBE_PATH)}(-[0-9a-f]+)?")


def on_target(context: Context, namespace: str) -> Ref:
    """The app's probe Ingress. The objects of the source's probe have the same name."""
    return Ref("target", "Ingress", namespace, of_app(PROBE, context.inventory.own_name if context.inventory is not None else ""))


def new_prefix(context: Context, namespace: str) -> str:
    """The prefix for an object of the source's probe. Its random part comes from the UID of the target's probe, which exists by then."""
    uid = context.get(on_target(context, namespace)).uid
    return _recorded_prefix(context, namespace) or f"{PROBE_PATH}-{hashlib.sha256(uid.encode()).hexdigest()[:32]}"


def probe_prefix(context: Context, namespace: str) -> str:
    """What the source's probe removes from a path before it forwards the request to the target."""
    return _recorded_prefix(context, namespace) or PROBE_PATH


def forwarded_paths(context: Context, host: Host) -> list[str]:
    """All that the probe has to reach on the target: the redirect of its probe, and the path that shows whether the app works."""
    key = value_at(context.get(on_target(context, host.namespace)).object, MADE_BY_FIELD) or context.key
    return [key_path(str(key)), *([host.path.partition("?")[0]] if host.path else [])]


def _recorded_prefix(context: Context, namespace: str) -> str:
    for change in context.changes.values():
        is_probe = (change.ref.system, change.ref.namespace, change.ref.name) == ("source", namespace, on_target(context, namespace).name)
        if is_probe and (found := _PREFIX.search(str(change.after))):
            return found[0]
    return ""


# ---- checks ----


def of_all_hosts(ask: Callable[[Context, str, Host], CheckResult]) -> Callable[[Context], CheckResult]:
    """Makes a check of an app from that of one host at the source's address. Hosts without HTTP are left out."""

    @wraps(ask)
    def check(context: Context) -> CheckResult:
        """The first result that does not pass. If all pass: that of the first host, with the number of the others."""
        inventory, results = inventory_of(context), []
        for host in (host for host in inventory.hosts if host.path):
            results.append(ask(context, inventory.source_address, host))
            if not results[-1].passes:
                return results[-1]
        if not results:
            return skip("the app does not speak HTTP")
        more = f", and {len(results) - 1} more hosts answer" if len(results) > 1 else ""
        return results[0].changed(message=results[0].message + more)

    return check


def _key(context: Context, host: Host) -> str:
    """The key in the redirect of the probe Ingress, which an earlier transition can have created. It is cached, because checks are repeated often."""
    known = context.once(_read_key, host.namespace)
    if not known:
        context.forget(_read_key, host.namespace)
    return known


def _read_key(context: Context, namespace: str) -> str:
    return str(value_at(context.get(on_target(context, namespace)).object or {}, MADE_BY_FIELD) or "")


def _redirects(reply: HttpReply, key: str) -> bool:
    """Whether the reply is from the target's probe Ingress. No other server returns this redirect, but both clusters can return a 503."""
    return bool(key) and 300 <= reply.status < 400 and reply.headers.get("location", "").rstrip("/") == key_url(key).rstrip("/")  # noqa: PLR2004 (HTTP statuses)


@of_all_hosts
def target_ingress_answers(context: Context, address: str, host: Host) -> CheckResult:
    """For each host, a request to the source's address reaches the target's ingress."""
    key = _key(context, host)
    if not key:
        return block(f"the Ingress {on_target(context, host.namespace).name} of this move does not exist on the target", cluster="target")
    reply = context.fetch(address, host.name, probe_prefix(context, host.namespace) + key_path(key), port=host.public_port)
    values: Marks = {"value": reply.status, "threshold": f"redirect to {key_url(key)}", "cluster": "target"}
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
    return ok(f"{host.name} at {address} reaches the target's ingress", **values)


@of_all_hosts
def app_answers_on_target(context: Context, address: str, host: Host) -> CheckResult:
    """Each host of the app answers 2xx from the target, through the source's address, before users are routed to it."""
    reply = context.fetch(address, host.name, probe_prefix(context, host.namespace) + host.path, port=host.public_port)
    values: Marks = {"value": reply.status, "threshold": "2xx", "details": Asked(address, host.path), "cluster": "target"}
    if reply.succeeded:
        return ok(f"{host.name}{host.path} on the target answers {reply.status}", **values)
    return not_yet(f"{host.name}{host.path} on the target {reply.result}, expected 2xx", waits_for="the app to answer", **values)


@of_all_hosts
def app_answers_publicly(context: Context, address: str, host: Host) -> CheckResult:
    """Users who connect to the source's address get 2xx from the target, on each host."""
    key = _key(context, host)
    mark = (
        context.fetch(address, host.name, key_path(key), port=host.public_port)
        if key
        else HttpReply(0, {}, b"", error="no probe Ingress on the target")
    )
    values: Marks = {"details": Asked(address, host.path), "threshold": "2xx by the target", "cluster": "target"}
    if not _redirects(mark, key):
        return not_yet(
            f"the route is not active yet: {key_path(key)} {mark.result}",
            waits_for="the source's ingress to load the route",
            **values,
        ).having(value=mark.status)
    reply = context.fetch(address, host.name, host.path, port=host.public_port)
    if not reply.succeeded:
        return not_yet(f"{host.name}{host.path} {reply.result} through the target", waits_for="the app to answer", **values).having(
            value=reply.status
        )
    return ok(f"{host.name}{host.path} answers {reply.status}, served by the target", **values).having(value=reply.status)


@of_all_hosts
def source_answers_publicly(context: Context, address: str, host: Host) -> CheckResult:
    """Users who connect to the source's address get 2xx from the source, on each host."""
    values: Marks = {"details": Asked(address, host.path), "threshold": "2xx by the source", "cluster": "source"}
    is_off = getattr(context.systems.get("target"), "has_ended", False)  # then only the source can answer
    key = "" if is_off else _key(context, host)
    if key:
        mark = context.fetch(address, host.name, key_path(key), port=host.public_port)
        if _redirects(mark, key) or not mark.status:
            what = "the target still answers" if mark.status else f"nothing answers ({mark.error})"
            return not_yet(f"{what} at {address}", waits_for="the source's ingress to load the route", **values).having(value=mark.status)
    reply = context.fetch(address, host.name, host.path, port=host.public_port)
    if not reply.succeeded:
        return not_yet(f"{host.name}{host.path} {reply.result}", waits_for="the app to answer", **values).having(value=reply.status)
    return ok(f"{host.name}{host.path} answers {reply.status}, served by the source", **values).having(value=reply.status)


def hosts_answer_before_the_move(context: Context) -> CheckResult:
    """Each host of the app answers 2xx now. Otherwise the move would wait for an answer during the downtime."""
    inventory = inventory_of(context)
    asked = [host for host in inventory.hosts if host.path]
    failing = []
    for host in asked:
        reply = context.fetch(inventory.source_address, host.name, host.path, port=host.public_port)
        if not reply.status:  # one lost reply does not mean that the app is down
            reply = context.fetch(inventory.source_address, host.name, host.path, port=host.public_port)
        if not reply.succeeded:
            failing.append(f"{host.name}{host.path} {reply.result}")
    values: Marks = {"value": len(failing), "threshold": 0, "cluster": "source"}
    if failing:
        fix = Fix("repair the app, or prepare it again with another `http:` path", f"migrate rollback {arguments(context.subject)} --to planned")
        return block("; ".join(failing), fix, **values)
    return ok(f"{len(asked)} of {len(asked)} hosts answer", **values)
