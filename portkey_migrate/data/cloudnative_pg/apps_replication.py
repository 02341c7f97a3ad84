"""What the recipes do for the clusters of CloudNativePG. A rollback does the same as the move, in the other direction."""

from __future__ import annotations

from collections.abc import Sequence

from portkey_migrate.apps.workloads.scaling import Suspend
from portkey_migrate.core.cluster.cluster_operators import POSTGRES_CLUSTER
from portkey_migrate.core.cluster.cluster_relay_names import relay_name
from portkey_migrate.core.items import Check, Item, Undo, step_of, undo
from portkey_migrate.core.model import AppInventory, Side
from portkey_migrate.core.model.relays import OTHER_SIDE
from portkey_migrate.core.steps import Step
from portkey_migrate.data.cloudnative_pg.replication import (
    AdmitClients,
    EndInstances,
    Follow,
    MakeFollowerService,
    MakeSenderService,
    Promote,
    ReleaseServices,
    StopWrites,
)
from portkey_migrate.traffic.relays.policies import admit_relay
from portkey_migrate.traffic.relays.steps import MakeRelay, MakeRelaySecret


def links(inventory: AppInventory) -> list[Step]:
    """A relay on each side, through which a replica there reaches the primary on the other."""
    steps: list[Step] = []
    for link in (cluster.link for cluster in inventory.replicated):
        for side in OTHER_SIDE.values():
            steps += [*admit_relay(side, link), MakeSenderService(OTHER_SIDE[side], link)]
            steps += [MakeRelaySecret(side, link), MakeRelay(side, link), MakeFollowerService(side, link)]
    return steps


def remove(inventory: AppInventory) -> list[Item]:
    """In a rollback to `planned`, before the clusters on Talos are deleted."""
    return [*(ReleaseServices("target", cluster.namespace, cluster.name) for cluster in inventory.replicated), *undo(links(inventory))]


def follow(inventory: AppInventory, side: Side) -> list[Item]:
    """While the app runs on the other side."""
    return [Follow(side, cluster.namespace, cluster.name, relay_name(cluster.link.name), cluster.tries_room) for cluster in inventory.replicated]


def check_replicas(inventory: AppInventory) -> list[Item]:
    """Directly before the downtime of the move."""
    return [Check("replicas-follow")] if inventory.replicated else []


def around_stop(inventory: AppInventory, side: Side, stop: Sequence[Item]) -> list[Item]:
    """`stop` stops the members of the app. Each cluster hands over its last transaction before its Pods end."""
    items: list[Item] = []
    for item in stop:
        place = _cluster_of(item)
        items += [StopWrites(side, *place), item, EndInstances(side, *place)] if place else [item]
    return items


def around_start(start: Sequence[Item]) -> list[Item]:
    """`start` starts the members of the app on Talos. Each cluster admits clients as soon as it runs."""
    items: list[Item] = []
    for item in start:
        place = _cluster_of(item)
        items += [item, AdmitClients("target", *place)] if place else [item]
    return items


def _cluster_of(item: Item) -> tuple[str, str] | None:
    """The namespace and the name of the cluster that an item starts or stops."""
    step = step_of(item) if isinstance(item, (Step, Undo)) else None
    return (step.namespace, step.member) if isinstance(step, Suspend) and step.workload == POSTGRES_CLUSTER else None


def promote(inventory: AppInventory, side: Side) -> list[Item]:
    """After the fence was opened, before the members start. On K3s, a cluster that was not replaced may write again."""
    places = [(side, cluster.namespace, cluster.name) for cluster in inventory.replicated]
    if side == "target":
        return [Promote(*place, refuses_clients=True) for place in places]
    return [*undo(StopWrites(*place) for place in places), *(Promote(*place) for place in places)]
