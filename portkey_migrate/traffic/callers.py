"""The items that let an app call the others from Talos, and that keep its relays out of its own way (docs/reference/traffic.md#calls-between-apps).

A move without relays has none of them.
"""

from portkey_migrate.core.items import Item, undo
from portkey_migrate.core.model import AppInventory, Side
from portkey_migrate.core.model.inventory import BY_QUOTA
from portkey_migrate.core.steps import Step
from portkey_migrate.traffic.earlier_releases.calls import StopLeadingCalls
from portkey_migrate.traffic.relays.beside_apps import ExcludeRelays, RestoreBudget, StopRelay
from portkey_migrate.traffic.relays.entrance import SIDES, prepare_entrances
from portkey_migrate.traffic.relays.policies import admit_copies
from portkey_migrate.traffic.relays.steps import (
    MakeRelayPriority,
)
from portkey_migrate.traffic.stand_ins.steps import AddStandIns, RemoveStandIns, ReturnToStandIn


def before_objects(inventory: AppInventory) -> list[Item]:
    """The app's Services come from its stand-in, so that its rollback does not delete them under the callers on Talos."""
    return [*_entrances(inventory), AddStandIns()] if inventory.has_relays else []


def after_relays(inventory: AppInventory) -> list[Item]:
    """When the relays are ready, they replace the way on which an earlier release has led callers from Talos to K3s."""
    if not inventory.has_relays:
        return []
    stops = (StopLeadingCalls("target", service.namespace, service.name) for service in inventory.called)
    return [*_budgets(ExcludeRelays, "target", inventory), *stops, *admit_copies(inventory)]


def after_move(inventory: AppInventory) -> list[Item]:
    """After the downtime, while GitOps is paused on both clusters."""
    return [*_budgets(RestoreBudget, "target", inventory), *_budgets(ExcludeRelays, "source", inventory)]


def commit(inventory: AppInventory) -> list[Item]:
    return [StopRelay("target", relay) for relay in inventory.relays]


def before_rollback(inventory: AppInventory) -> list[Item]:
    return undo([*after_move(inventory), *commit(inventory)])


def after_objects(inventory: AppInventory) -> list[Item]:
    """In a rollback to `planned`, before the namespaces are deleted."""
    if not inventory.has_relays:
        return []
    services = [name.split("/")[1:] for name in inventory.owned if name.startswith("Service/") and not inventory.installed]
    return [*(ReturnToStandIn(*place) for place in services), RemoveStandIns(), *undo(_entrances(inventory))]


def _entrances(inventory: AppInventory) -> list[Step]:
    """Also for an app without a Service, which can call others."""
    return [*prepare_entrances(), *(MakeRelayPriority(side) for side in SIDES if inventory.fence(side) == BY_QUOTA)]


def _budgets(step: type[ExcludeRelays], side: Side, inventory: AppInventory) -> list[Step]:
    return [step(side, *place) for place in dict.fromkeys((relay.namespace, budget) for relay in inventory.relays for budget in relay.budgets)]
