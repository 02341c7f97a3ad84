"""Asks both entrances after a downtime whether connections still wait, and what became of the others (docs/reference/traffic.md#what-is-counted)."""

import json
import math
from collections.abc import Mapping, Sequence
from functools import partial
from http import HTTPStatus
from itertools import product
from typing import Any, NamedTuple

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import ENTRANCE, to_name
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import CLUSTERS, Change, Ref, Side, value_at
from portkey_migrate.core.model.relays import OTHER_SIDE
from portkey_migrate.core.model.results import CheckResult, Marks, not_yet, ok, warn
from portkey_migrate.core.model.shown_details import NO_COUNT, ConnectionCount
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import count, duration
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.traffic.relays import haproxy
from portkey_migrate.traffic.relays.cilium_rules import once_cilium_follows
from portkey_migrate.traffic.relays.entrance import SIDES
from portkey_migrate.traffic.relays.objects import own_pods, relay_pods
from portkey_migrate.traffic.relays.steps import LeadBack, Settle

#: Seconds without a new connection on the way back. Until then, some node or ingress controller still leads to the relay.
_QUIET = 1.0
_PATIENCE = 5.0  # seconds, for one answer
_NEXT_LOOK = 1.0
_NEXT_TRY = 5.0


class Tally(NamedTuple):
    """What one Pod of an entrance or a relay says about the connections to an app since its downtime began (`count_waits.lua`)."""

    held: int | None = None  # they wait now. None: the Pod has not said it
    waited: int = 0  # and were let through
    longest: float = 0.0  # seconds, of those
    given_up: int = 0
    quiet: float = math.inf  # seconds since the latest one came
    gap: str = ""  # why the numbers are incomplete


class CountConnections(Settle):
    """A pause that goes on until no entrance holds a connection to the app, or `connection-wait` is over. Its result has the counts."""

    kind = "count-connections"
    name_format = "{kind}:{serves}/{relay.namespace}/{relay.name}"
    serves: Side  # where the app runs
    since: str = ""  # the name of the step that has switched the last Service from a relay to the app. The pause counts from its end

    def seconds_to_verify(self, context: Context) -> float:
        return self.timeout + self.seconds + context.plan.connection_wait

    def _seconds_left(self, seconds: float, change: Change, context: Context) -> float:
        left = super()._seconds_left(seconds, change, context)
        switched = context.migration.end_of_row(self.since) if self.since else None
        return left if switched is None else min(left, seconds - (context.now() - switched).total_seconds())

    def verify(self, change: Change, context: Context) -> CheckResult:
        pause = super().verify(change, context)
        far_side = OTHER_SIDE[self.serves]
        way_back = context.changes.get(LeadBack(far_side, self.relay).name)
        if way_back is None or not way_back.after:
            return _not_counted(f"{CLUSTERS[far_side]} has not forwarded them back") if pause.passes else pause
        if not (followed := once_cilium_follows(pause, self.serves, self.name, context)).passes:
            return followed
        far = _ask_entrance(far_side, context)
        near = _ask_entrance(self.serves, context)  # second, because the other one hands its connections to it
        left = context.plan.connection_wait - context.seconds_since(f"first count {self.name} {context.key}")
        if left > 0 and (reason := _reason_to_wait(far, near)):
            pace = _NEXT_TRY if any(tally.held is None for tally in far) else _NEXT_LOOK
            return not_yet(reason, None, "connections to reach the app", retry_after=min(pace, left))
        if why := _why_counts_mislead(context):
            return _not_counted(why)
        tallies = [*far, *near]
        if not any(tally.gap for tally in tallies):
            tallies += _ask_relays(context)
        return _counted(tallies)


def _why_counts_mislead(context: Context) -> str:
    inventory = inventory_of(context)
    if inventory.serves_dns:
        return "queries over UDP do not wait"
    if not inventory.connections_can_wait:
        return "they do not wait for this app"
    return "" if context.migration.start_of_downtime() else "no downtime is recorded"


def _reason_to_wait(far: Sequence[Tally], near: Sequence[Tally]) -> str:
    """`far`: of the entrance that leads back."""
    if held := sum(tally.held or 0 for tally in (*far, *near)):
        return f"{count(held, 'connection waits', 'connections wait')} at the entrances"
    if any(tally.quiet < _QUIET for tally in far):
        return "new connections still go to the other cluster"
    return next((f"forwarding connections back for all of connection-wait: {tally.gap}" for tally in far if tally.held is None), "")


def _counted(tallies: Sequence[Tally]) -> CheckResult:
    if gap := next((tally.gap for tally in tallies if tally.gap), ""):
        return _not_counted(gap)
    waited = sum(tally.waited for tally in tallies)
    longest = max(tally.longest for tally in tallies)
    given_up = sum(tally.given_up for tally in tallies)
    held = sum(tally.held or 0 for tally in tallies)
    # A request that was under way when the app stopped can fail too, and no entrance counts that.
    if not given_up:
        message = f"{count(waited, 'connection')} waited up to {duration(longest)}" if waited else "no connection got through after a wait"
        message = f"{message if waited or held else 'no connection had to wait'}; none was turned away"
    elif waited:
        message = f"{count(waited, 'connection')} got through within {duration(longest)}; {count(given_up, 'other was', 'others were')} turned away"
    else:
        message = f"{count(given_up, 'connection was', 'connections were')} turned away, and none got through after a wait"
    values: Marks = {"details": ConnectionCount(waited, longest, given_up, held)}
    if held:
        return warn(f"{message}; {held} still waiting", **values)
    return warn(message, **values) if given_up else ok(message, **values)


def _not_counted(why: str) -> CheckResult:
    return ok(f"connections not counted: {why}", details=NO_COUNT)


def _seconds_to_count(context: Context) -> int:
    since = context.migration.start_of_downtime()
    return math.ceil(max((context.now() - since).total_seconds(), 0) if since else context.plan.connection_wait)


def _ask_relays(context: Context) -> Sequence[Tally]:
    """A connection that reaches no entrance is in the log of its relay. A NetworkPolicy of the app could keep a request from that Pod."""
    seconds = _seconds_to_count(context)
    readers = []
    try:
        for side, relay in product(SIDES, inventory_of(context).relays):
            pods = (pod for pod in relay_pods(context, side, relay) if value_at(pod, "status.podIP"))
            readers += [partial(_read_relay, side, pod["metadata"], seconds, context) for pod in pods]
        return context.in_parallel(readers)
    except Unreachable as error:
        return [Tally(gap=error.what)]


def _read_relay(side: Side, metadata: Mapping[str, Any], seconds: int, context: Context) -> Tally:
    log = kube_of(context, side).log_since(namespace=metadata["namespace"], pod=metadata["name"], container="relay", seconds=seconds)
    if log["problem"]:
        return Tally(gap=f"the log of a relay cannot be read ({log['problem']})")
    return Tally(given_up=haproxy.count_unconnected(log["text"]))


def _ask_entrance(side: Side, context: Context) -> Sequence[Tally]:
    seconds = _seconds_to_count(context)
    try:
        pods = [pod for pod in own_pods(context, Ref(side, "Deployment", ENTRANCE, ENTRANCE)) if value_at(pod, "status.podIP")]
        tallies = context.in_parallel([partial(_ask_pod, side, pod, seconds, context) for pod in pods])
    except Unreachable as error:
        return [Tally(gap=error.what)]
    return tallies or [Tally(held=0, gap=f"the entrance of {CLUSTERS[side]} has no Pod")]


def _ask_pod(side: Side, pod: Mapping[str, Any], seconds: int, context: Context) -> Tally:
    services = [f"{relay.namespace}.{to_name(relay.name)}" for relay in inventory_of(context).relays]
    path = haproxy.path_of_waits(pod["metadata"]["uid"], seconds, services)
    reply = kube_of(context, side).proxy(namespace=ENTRANCE, pod=pod["metadata"]["name"], port=haproxy.STATUS_PORT, path=path, timeout=_PATIENCE)
    if reply["status"] == HTTPStatus.NOT_IMPLEMENTED:
        return Tally(gap="the relay-image has no Lua")
    if reply["status"] != HTTPStatus.OK:
        return Tally(gap=f"the entrance of {CLUSTERS[side]} cannot be queried ({reply.get('error') or reply['status']})")
    try:
        return Tally(**json.loads(reply["body"]))
    except ValueError, TypeError:  # the answer is no tally, and a count must not fail a move
        return Tally(gap="the entrances need `migrate refresh`")
