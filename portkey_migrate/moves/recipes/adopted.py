"""What follows `migrate adopt`: an app that the operator has moved by hand gets the fence and the relays that a move would have left on K3s.

Its data is the operator's business in both directions. So its rollback only removes these again, after the operator has stopped it on Talos.
"""

from __future__ import annotations

from portkey_migrate.apps.fence import close_fence, prepare_fence
from portkey_migrate.apps.objects.temporary import RemoveTemporary
from portkey_migrate.core.items import ALWAYS, Check, Item, Recipe, undo
from portkey_migrate.core.model import App, AppInventory
from portkey_migrate.core.model.tasks import ADOPTED
from portkey_migrate.core.recipes import Guarantee, Method
from portkey_migrate.core.steps import Step
from portkey_migrate.traffic.relays.entrance import prepare_entrances
from portkey_migrate.traffic.relays.policies import admit_relay
from portkey_migrate.traffic.relays.steps import ActivateRelay, OpenTo, prepare_way_to_target

_IS_STOPPED = "app-was-stopped-on-talos"


def forward(app: App, inventory: AppInventory) -> Recipe:
    """The relay of a stand-in gets a share of the app's requests on Talos, and leads them to K3s. So it is removed before K3s leads any back."""
    stand_ins = inventory.adoption.stand_ins if inventory.adoption is not None else ()
    commit: list[Item] = [RemoveTemporary("ReplicaSet", *name.split("/")) for name in stand_ins]
    if fence := _fence(inventory):
        commit += [*fence, Check("source-is-quiet")]
    if inventory.relays:
        commit += [*prepare_entrances(), *_relays(inventory), Check("k3s-relays-the-app")]
    return {"routed": [], "committed": commit}


def back(app: App, inventory: AppInventory) -> Recipe:
    """The stand-ins stay, because the operator's app can be using the Service of its own one."""
    return {
        "planned": [
            *undo(_relays(inventory)),
            *undo(_fence(inventory), required_checks=(_IS_STOPPED,)),
            *undo(prepare_entrances()),
            Check(_IS_STOPPED, follows=ALWAYS),
        ]
    }


def _fence(inventory: AppInventory) -> list[Step]:
    """It is created open, as in a move: an undo has to leave a label that admits Pods while the policy exists."""
    return [*prepare_fence("source", inventory, closed=False), *close_fence("source", inventory)]


def _relays(inventory: AppInventory) -> list[Step]:
    objects = [step for relay in inventory.relays for step in (*admit_relay("source", relay), *prepare_way_to_target(relay))]
    return [*objects, *(OpenTo("target", relay) for relay in inventory.relays), *(ActivateRelay("source", relay) for relay in inventory.relays)]


ADOPTION = Method(
    ADOPTED,
    forward,
    back,
    rollback_seconds=0.0,
    outage_states=(),
    words={"moves": "The operator has moved the app and its data.", "back": "by hand: `migrate` only removes its fence and relays"},
    guarantee=Guarantee(),
    rollback_checks=(_IS_STOPPED,),
    rolls_back=False,
)
