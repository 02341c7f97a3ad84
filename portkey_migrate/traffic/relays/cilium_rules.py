"""Extends the pause after a switch until Cilium has applied it on each node (facts/cilium#the-table-of-services).

An agent that lags still leads connections to a Pod that is about to stop. No object shows that, so the table is read in the agents' Pods.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from functools import partial

from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.names import RELAY_LABEL, to_name
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import AppInventory, Side, value_at
from portkey_migrate.core.model.results import CheckResult, not_yet, ok, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.workloads.in_containers import exec_in
from portkey_migrate.traffic.relays.discovery import service_selects

#: Seconds by which a pause can grow. With the longest pause, that is within the timeout of a step.
LONGEST_LAG = 20.0
_AGENT = "cilium-agent"
_READ_TABLE = ("cilium-dbg", "bpf", "lb", "list", "-o", "json")
_PATIENCE = 10.0  # seconds, for one agent
_NEXT_LOOK = 0.5
_SECONDS_TO_READ = 0.5  # about what reading the tables takes. They are read this long before a pause ends
Table = Mapping[str, set[str]]  # by the address of a Service: those to which a node leads it


class _Comparisons(dict[str, CheckResult]):
    """The final results, by step and transition."""


class _Agents(dict[Side, list[Object]]):
    """The Pods of Cilium that one transition has found."""


def once_cilium_follows(pause: CheckResult, side: Side, step: str, context: Context) -> CheckResult:
    """The result of the `pause` after a switch, or `not-yet` while a node lags. It never fails: a rollback has to end."""
    name = f"Cilium follows {step} {context.key}"
    if known := context.state(_Comparisons).get(name):
        return _with_comparison(pause, known)
    left = pause.retry_after or 0.0
    try:
        agents = _agents(side, context) if context.inventory is not None else ()  # early, so that a cluster without Cilium loses no time
        if not agents:
            return pause
        if left > _SECONDS_TO_READ:
            return pause.having(retry_after=left - _SECONDS_TO_READ)
        seconds_past_pause = context.seconds_since(f"wait until {name}") if pause.passes else 0.0
        comparison = _compare_tables(side, agents, context, gives_up=seconds_past_pause >= LONGEST_LAG)
    except Unreachable:
        return pause
    if not comparison.passes:
        return comparison
    context.state(_Comparisons)[name] = comparison
    # Reading the tables has used up some of the pause, so the step looks at the clock again at once.
    return _with_comparison(pause, comparison) if pause.passes else pause.having(retry_after=0.0)


def _with_comparison(pause: CheckResult, comparison: CheckResult) -> CheckResult:
    return pause.changed(verdict=comparison.verdict, message=comparison.message) if pause.passes else pause


def _compare_tables(side: Side, agents: Sequence[Object], context: Context, *, gives_up: bool) -> CheckResult:
    tables = context.in_parallel([partial(_read_table, side, agent, context) for agent in agents])
    lag = next(_lags(side, agents, tables, inventory_of(context), context), "")
    if not lag:
        return ok("Cilium has followed" if all(tables) else "Cilium could not be asked whether it has followed")
    if gives_up:
        return warn(f"{lag} after {LONGEST_LAG:.0f} s, so connections there can fail")
    return not_yet(lag, None, "Cilium to follow", retry_after=_NEXT_LOOK)


def _agents(side: Side, context: Context) -> list[Object]:
    known = context.state(_Agents, context.key)
    if side not in known:
        if context.rolling_back:  # a cluster that does not answer is asked only once
            known[side] = []
        agents: list[Object] = []
        daemon_sets = [found for found in context.list(side, "DaemonSet") if _has_agent(found["spec"]["template"])]
        for namespace in {ObjectMeta(found).namespace for found in daemon_sets}:
            agents += filter(_has_agent, context.list(side, "Pod", namespace))
        known[side] = agents
    return known[side]


def _has_agent(pod: Object) -> bool:
    return any(container.get("name") == _AGENT for container in value_at(pod, "spec.containers") or ())


def _read_table(side: Side, agent: Object, context: Context) -> Table:
    """Empty if it cannot be read. An agent on a lost node is not asked, because each try would prolong the downtime."""
    if not is_ready(agent):
        return {}
    try:
        slots = json.loads(context.run([*exec_in(context, side, agent, _AGENT), *_READ_TABLE], _PATIENCE).stdout)
    except ValueError:
        return {}
    table: dict[str, set[str]] = {}
    for frontend, backends in slots.items():
        table.setdefault(_address(frontend), set()).update(map(_address, backends))
    return table


def _address(entry: str) -> str:
    """The address in `10.96.0.10:53/UDP (1)`."""
    return entry.partition(" ")[0].rpartition(":")[0].strip("[]")


def _lags(side: Side, agents: Sequence[Object], tables: Sequence[Table], inventory: AppInventory, context: Context) -> Iterator[str]:
    for service in _services(side, inventory, context):
        pods = context.list(side, "Pod", ObjectMeta(service).namespace)
        for agent, table in zip(agents, tables, strict=True):
            backends = table.get(service["spec"].get("clusterIP"))
            if backends is not None and not _is_applied(service, backends, pods, inventory):
                yield f"Cilium on {agent['spec']['nodeName']} has not applied the switch of Service {ObjectMeta(service).name}"


def _services(side: Side, inventory: AppInventory, context: Context) -> Iterator[Object]:
    """The Services that a move switches."""
    names = {*inventory.owned, *inventory.shared, *(f"Service/{relay.namespace}/{to_name(relay.name)}" for relay in inventory.relays)}
    for namespace in sorted({relay.namespace for relay in inventory.relays}):
        for service in context.list(side, "Service", namespace):
            if f"Service/{namespace}/{ObjectMeta(service).name}" in names and service["spec"].get("selector"):
                yield service


def _is_applied(service: Object, backends: set[str], pods: Sequence[Object], inventory: AppInventory) -> bool:
    """Whether a node leads a Service to no Pod that has left it, and an open `pm-to` to some Pod. A bridge leads to relays that are not selected."""
    bridged = [relay.name for relay in inventory.relays if ObjectMeta(service).name in relay.bridged_services]
    selected = [pod for pod in pods if service_selects(service, ObjectMeta(pod).labels) or ObjectMeta(pod).labels.get(RELAY_LABEL) in bridged]
    wanted = {value_at(pod, "status.podIP") for pod in selected}
    others = {value_at(pod, "status.podIP") for pod in pods} - wanted
    needs_a_pod = RELAY_LABEL in ObjectMeta(service).labels and any(map(is_ready, selected))
    return backends.isdisjoint(others) and not (needs_a_pod and backends.isdisjoint(wanted))
