"""Frees a machine for Talos if no order works without that: its volumes go to the other machines of K3s."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace

from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model.relocation import Destination
from portkey_migrate.inspection.nodes.placement import Resources
from portkey_migrate.moves.order.obstacles import ObstacleError
from portkey_migrate.moves.order.room import Room
from portkey_migrate.planning.k3s.local_data import LocalData
from portkey_migrate.planning.order.search import Order, Search


def with_a_free_machine(search: Search, data: Sequence[LocalData], find_order: Callable[[Search], Order]) -> Order:
    """If no order works then either, the obstacle is that of a free machine, or else of the one with the least data."""
    order = find_order(search)
    if not order.stops:
        return order
    room = Room.at_first(search.needs)
    firsts = [name for name in search.machines if {name} != search.needs.servers and name not in search.needs.only_workers]
    with_data = [*filter(room.kept_by, firsts)]
    orders = [] if with_data == firsts else [order]
    for relocations in _ways_to_free(room, with_data, data):
        orders.append(find_order(replace(search, needs=replace(search.needs, relocations=relocations))))
        if not orders[-1].stops:
            return orders[-1]
    return next(iter(orders), order)


def _ways_to_free(room: Room, machines: Sequence[str], data: Sequence[LocalData]) -> Iterator[list[Destination]]:
    """The least data first, unless the owner would have to change a workload for it."""
    on_machines = {machine: [found for found in data if found.machine == machine] for machine in machines}

    def cost(machine: str) -> tuple[bool, float]:
        needs_a_change = any(found.needs_a_change or _allowed(room, [found]) <= {machine} for found in on_machines[machine])
        return needs_a_change, sum(found.size for found in on_machines[machine])

    for machine in sorted(machines, key=cost):
        freed = room.copy()
        relocations = []
        for of_app in grouped((found.app, found) for found in on_machines[machine] if found.can_leave_on_k3s).values():
            for destination in _destinations(freed, of_app, data):
                with suppress(ObstacleError):
                    (tried := freed.copy()).relocate(destination)
                    freed = tried
                    relocations.append(destination)
                    break
        if not freed.kept_by(machine):
            yield relocations


def _destinations(room: Room, leaving: Sequence[LocalData], data: Sequence[LocalData]) -> list[Destination]:
    """The best machine is one that the Pods allow, that has no card, and whose disk is the largest."""
    app = leaving[0].app
    allowed = _allowed(room, leaving)
    with_cards = {found.machine for found in data if found.is_on_card}
    is_whole_app = len(leaving) == sum(found.is_local for found in room.needs.apps[app].data)
    claims = () if is_whole_app else tuple(found.mount.name for found in leaving)

    def drawbacks(machine: str) -> tuple[bool, bool, float]:
        free: Resources = room.k3s.free[machine]
        return machine not in allowed, machine in with_cards, -free.get("ephemeral-storage", 0.0)

    repelling = frozenset[str]().union(*(found.repelled_by for found in leaving))
    others = sorted((allowed | room.needs.open_machines[0]) - {leaving[0].machine} - repelling)
    return [Destination(app, "source", machine, claims) for machine in sorted(others, key=drawbacks)]


def _allowed(room: Room, data: Sequence[LocalData]) -> frozenset[str]:
    """The machines that all Pods with this data allow."""
    names = {found.mount.name for found in data}
    pods = (pod for pod in room.needs.apps[data[0].app].on_k3s if names.intersection(pod.mounts))
    return frozenset(room.k3s.free).difference(room.needs.unusable).intersection(*(pod.machines for pod in pods))
