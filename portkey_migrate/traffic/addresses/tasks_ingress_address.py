"""Task `move-ingress-address`: the address that DNS gives to users moves from K3s to Talos. No app is routed through K3s afterwards."""

from __future__ import annotations

from portkey_migrate.core.items import Check, Confirm, Recipe, undo
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.tasks import MOVE_INGRESS_ADDRESS
from portkey_migrate.core.recipes import Method
from portkey_migrate.traffic.addresses.ingress_address import AddressPool, PauseIngressSync, ReleaseAddress, TakeAddress


def forward(task: Task, inventory: None) -> Recipe:
    return {
        "done": [
            Check("k3s-serves-nothing"),
            Confirm("The address of the ingress moves from K3s to Talos. All apps are not available for some seconds. Continue?"),
            PauseIngressSync(),
            AddressPool(),
            ReleaseAddress(),
            TakeAddress(),
            Check("apps-answer-at-the-ingress-address"),
        ]
    }


def back(task: Task, inventory: None) -> Recipe:
    return {"todo": undo([PauseIngressSync(), AddressPool(), ReleaseAddress(), TakeAddress()])}


INGRESS_ADDRESS_TASK = Method(
    MOVE_INGRESS_ADDRESS,
    forward,
    back,
    rollback_seconds=0.0,
    outage_states=(),
    words={"moves": "the address that users reach moves to Talos", "back": "the address returns to K3s", "data": "none"},
    kind="task",
)
