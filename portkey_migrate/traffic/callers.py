"""The items that let an app call the others from Talos, and keep its relays out of its own way (docs/reference/traffic.md#calls-between-apps)."""

from portkey_migrate.core.items import Item, undo
from portkey_migrate.core.model import AppInventory, Side
from portkey_migrate.core.model.inventory import BY_QUOTA
from portkey_migrate.core.steps import Step
from portkey_migrate.traffic.relays.beside_apps import ExcludeRelays, RestoreBudget, StopRelay
from portkey_migrate.traffic.relays.entrance import SIDES, prepare_entrances
from portkey_migrate.traffic.relays.policies import admit_copies
from portkey_migrate.traffic.relays.steps import MakeRelayPriority
from portkey_migrate.traffic.stand_ins.steps import AddStandIns, RemoveStandIns, ReturnToStandIn


def before_objects(inventory: AppInventory) -> list[Item]:
    """The app's Services come from its stand-in, so that its rollback does not delete them under the callers on Talos."""
    return [*_entrances(inventory), AddStandIns()]


def after_relays(inventory: AppInventory) -> list[Item]:
    return [*_budgets(ExcludeRelays, "target", inventory), *admit_copies(inventory)]


def after_move(inventory: AppInventory) -> list[Item]:
    """After the downtime, while GitOps is paused on both clusters."""
    return [*_budgets(RestoreBudget, "target", inventory), *_budgets(ExcludeRelays, "source", inventory)]


def commit(inventory: AppInventory) -> list[Item]:
    return [StopRelay("target", relay) for relay in inventory.relays]


def before_rollback(inventory: AppInventory) -> list[Item]:
    return undo([*after_move(inventory), *commit(inventory)])


def after_objects(inventory: AppInventory) -> list[Item]:
    """In a rollback to `planned`, before the namespaces are deleted."""
    services = [name.split("/")[1:] for name in inventory.owned if name.startswith("Service/") and not inventory.installed]
    return [*(ReturnToStandIn(*place) for place in services), RemoveStandIns(), *undo(_entrances(inventory))]


def _entrances(inventory: AppInventory) -> list[Step]:
    """Also for an app without a Service, which can call others."""
    return [*prepare_entrances(), *(MakeRelayPriority(side) for side in SIDES if inventory.fences[side] == BY_QUOTA)]


def _budgets(step: type[ExcludeRelays], side: Side, inventory: AppInventory) -> list[Step]:
    return [step(side, *place) for place in dict.fromkeys((relay.namespace, budget) for relay in inventory.relays for budget in relay.budgets)]
