"""Checks of where the host names of apps lead. `migrate` changes no DNS record: it says which one to change."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from portkey_migrate.core import text_plurals
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, begun_apps
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import CLUSTERS, AppInventory, Side
from portkey_migrate.core.model.results import FOR_THE_QUESTION, CheckResult, block, ok, skip, unknown, warn
from portkey_migrate.core.model.tasks import ROLLING
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.traffic.dns import Name, look_up, without_a_name

_SHOWN = 8
_SOURCES = "facts/external-dns#wildcards-and-caches"
_REAL_CASE = "test_answers.py::test_names_are_followed_through_a_move_and_a_rollback"


@check(blocks=False, real_case=_REAL_CASE, when="moving", reads=("source",), sources=_SOURCES)
def names_lead_to_the_app(context: Context) -> CheckResult:
    """After a move or a rollback, no name of the app leads to the other cluster. Users are served there too, through a relay."""
    side: Side = "source" if context.rolling_back else "target"
    other = "target" if context.rolling_back else "source"
    names = look_up(context, [inventory_of(context)], as_recorded=context.rolling_back)
    wrong = [name for name in names if name.leads_to(other)]
    values: dict[str, Any] = {"value": len(wrong), "threshold": 0, "cluster": side}
    if not wrong:
        return ok(_summary(names, side), **values) if names else skip("the app has no host name")
    if inventory_of(context).strategy != ROLLING:
        return warn(f"users do not reach the app. Change in DNS: {_changes(wrong, side)}", **values)
    when = "To serve users without Talos" if context.rolling_back else "Before K3s ends"
    return warn(f"users pass the relay on {CLUSTERS[other]}. {when}, change in DNS: {_changes(wrong, side)}", **values)


@check(real_case=_REAL_CASE, when="moving", sources=_SOURCES)
def no_name_needs_talos(context: Context) -> CheckResult:
    """Before the routes and relays of an app are deleted on Talos, none of its names leads there."""
    inventory = inventory_of(context)
    if not inventory.has_relays or not context.reached(context.subject, "prepared"):
        return skip("Talos leads no users to the app")
    wrong = [name for name in look_up(context, [inventory], as_recorded=True) if name.leads_to("target")]
    values: dict[str, Any] = {"value": len(wrong), "threshold": 0, "cluster": "target"}
    if wrong:
        message = f"users reach the app through its routes on Talos, which would be deleted: {listed([name.name for name in wrong], _SHOWN)}"
        return block(message, _fix(wrong, "source"), **values)
    return ok("no name of the app leads to Talos", **values)


@check(real_case=_REAL_CASE, when="moving", sources=_SOURCES)
def no_name_ends_with_k3s(context: Context) -> CheckResult:
    """No host name of an app leads to an address that ends with K3s. The operator confirms each name that leads to neither cluster."""
    if context.plan is None:
        return unknown("the apps of the plan are not known here")
    if context.machine is not None and not context.machine.is_last_server:
        return _no_name_leads_to_the_machine(context, context.machine.address)
    if context.machine is not None and not all(context.reached(f"app/{name}", "committed") for name in context.plan.apps):
        return skip("the names are checked when all apps have moved")
    inventories = begun_apps(context)
    names = look_up(context, inventories)
    wrong = [name for name in names if name.leads_to("source")]
    values: dict[str, Any] = {"value": len(wrong), "threshold": 0, "cluster": "both"}
    if wrong:
        return block(
            f"these names lead to an address that ends with K3s: {listed([name.text for name in wrong], _SHOWN)}", _fix(wrong, "target"), **values
        )
    statement = _to_confirm(names, inventories)
    return ok(_summary(names, "target"), **values, **({FOR_THE_QUESTION: statement} if statement else {}))


def _no_name_leads_to_the_machine(context: Context, address: str) -> CheckResult:
    """ServiceLB serves at the address of each node, and stops when the node leaves K3s."""
    inventories = []
    for app in context.plan.apps if context.plan is not None and address else ():
        with suppress(Blocked):  # `plan-can-finish` names an app that cannot be read
            inventories.append(context.recorded(f"app/{app}") or context.expected(f"app/{app}"))
    names = look_up(context, (inventory for inventory in inventories if isinstance(inventory, AppInventory)), as_recorded=True)
    wrong = [name.name for name in names if address in name.sides]
    values: dict[str, Any] = {"value": len(wrong), "threshold": 0, "cluster": "source"}
    if wrong:
        fix = f"change these records in DNS from {address} to an address that stays with K3s, and run the command again"
        return block(f"these names lead to this machine, whose address ends for K3s: {listed(wrong, _SHOWN)}", fix, **values)
    return ok("no name of an app leads to this machine", **values)


@check(blocks=False, real_case=_REAL_CASE, when="moving", sources=_SOURCES)
def names_lead_to_talos(context: Context) -> CheckResult:
    """Lists the DNS records that have to change, and the names that the operator has to confirm, before the question about them."""
    inventories = begun_apps(context)
    names = look_up(context, inventories)
    wrong = [name for name in names if name.leads_to("source")]
    values: dict[str, Any] = {"value": len(wrong), "threshold": 0, "cluster": "both"}
    if wrong and not context.has_target:
        ending = f"These names lead to K3s: {listed([name.text for name in wrong], _SHOWN)}. If Talos gets another address, you have to change DNS."
        return warn(f"{text_plurals.count(len(wrong), 'name leads', 'names lead')} to an address of K3s", **values, **{FOR_THE_QUESTION: ending})
    changes = f"Change in DNS: {_changes(wrong, 'target', len(wrong))}." if wrong else ""
    statement = " ".join(filter(None, (changes, _to_confirm(names, inventories))))
    return warn(statement.removesuffix("."), **values) if statement else ok(_summary(names, "target"), **values)


def _to_confirm(names: Sequence[Name], inventories: Sequence[AppInventory]) -> str:
    """Every name is listed, because the operator confirms each of them."""
    elsewhere, routes = [name.text for name in names if name.leads_elsewhere], without_a_name(inventories)
    sentences = (
        [f"These names lead to neither cluster: {', '.join(elsewhere)}. Their tunnel or proxy has to send users to Talos."] if elsewhere else []
    )
    sentences += [f"These routes have no host name: {', '.join(routes)}. Their clients have to use an address of Talos."] if routes else []
    return " ".join(sentences)


def _summary(names: Sequence[Name], side: Side) -> str:
    elsewhere = [name.text for name in names if name.leads_elsewhere]
    direct = f"{sum(name.leads_only_to(side) for name in names)} of {len(names)} names lead to {CLUSTERS[side]}"
    return f"{direct}; to neither cluster: {listed(elsewhere, _SHOWN)}" if elsewhere else direct


def _changes(names: Sequence[Name], side: Side, most: int = _SHOWN) -> str:
    return listed([name.change_to(side) for name in names], most)


def _fix(names: Sequence[Name], side: Side) -> list[str]:
    return [*(f"change in DNS {name.change_to(side)}" for name in names), "then wait until the old records have expired, and run the command again"]
