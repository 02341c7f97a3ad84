"""What the owner has to change if no order works. A remedy is printed only if the search has needed it, and its order is the one that is written."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

from portkey_migrate.core.groups import grouped
from portkey_migrate.core.text import listed
from portkey_migrate.moves.order.max_pods import most_on_k3s
from portkey_migrate.moves.order.obstacles import AT_ONCE, REPLAN, Change, Remedy
from portkey_migrate.moves.order.remedies import Obstacle, obstacle_for, possible_changes
from portkey_migrate.planning.order.search import Order, Search, Wave, stops_of

_NO_ORDER = "No order was found"


def with_changes(search: Search, find: Callable[[Search], Order]) -> Order:
    """If no order works today, the one that gets furthest after few changes. The search has run with exactly these, as it will after them."""
    orders: dict[frozenset[Change], Order] = {}

    def after(changes: frozenset[Change]) -> Order:
        if changes not in orders:
            orders[changes] = find(replace(search, needs=replace(search.needs, assumed=changes)) if changes else search)
        return orders[changes]

    today = after(frozenset())
    if not today.stops:
        return today
    best = after(frozenset(possible_changes(search.needs)))
    for remedy in (None, *Remedy):
        fewer = _needed(best) if remedy is None else frozenset(change for change in best.needs.assumed if change.remedy is not remedy)
        if _is_as_good(after(fewer), best):
            best = after(fewer)
    return best


def _needed(order: Order) -> frozenset[Change]:
    """The changes without which this order meets a further obstacle."""
    needed = order.needs.assumed
    for change in sorted(needed, key=lambda change: (change.remedy.value, change.name)):
        without = order._replace(needs=replace(order.needs, assumed=needed - {change}))
        if _is_as_good(without._replace(stops=stops_of(without)), order):
            needed -= {change}
    return needed


def _is_as_good(order: Order, other: Order) -> bool:
    return _causes(order) <= _causes(other)


def _causes(order: Order) -> set[str]:
    return {stop.error.cause for stop in order.stops}


def obstacles_of(order: Order, kubectl: str) -> Iterator[Obstacle]:
    """Each cause once. `kubectl`: how a command for K3s begins."""
    today = replace(order.needs, assumed=frozenset())
    for remedy in Remedy:
        if names := sorted(change.name for change in order.needs.assumed if change.remedy is remedy):
            cause, fixes = obstacle_for(remedy, _machines_for(remedy, order) or names, today, kubectl)
            yield Obstacle(f"{_NO_ORDER}, because {cause}", fixes)
    for stops in grouped((stop.error.cause, stop) for stop in order.stops).values():
        first = stops[0].error
        ways_out = first.ways_out(without=[REPLAN] if order.fits_an_evening else [REPLAN, AT_ONCE])
        place = listed([stop.subject for stop in stops], 2)
        yield Obstacle(f"{_NO_ORDER}. The plan stops at {place}: {first.what}", ways_out)


def about_groups(order: Order) -> Iterator[str]:
    """A warning if the limit of Pods on K3s costs soaks."""
    merged: list[Wave] = []
    for wave in order.waves[:-1]:
        if merged and not wave.machines:
            merged[-1] = merged[-1]._replace(apps=merged[-1].apps + wave.apps)
        else:
            merged.append(wave)
    groups = len(order.waves) - 1
    if order.stops or groups <= len(merged) + 2:  # the first app would soak alone
        return
    raised = replace(order.needs, assumed=order.needs.assumed | {Change(Remedy.RAISE_MAX_PODS)})
    shorter = order._replace(waves=[*merged, order.waves[-1]])
    if stops_of(shorter) and not stops_of(shorter._replace(needs=raised)):
        limit = min(map(most_on_k3s, order.needs.k3s_nodes.values()))
        remedy = f"If K3s runs with `--kubelet-arg=max-pods={limit}` on each node, `migrate init --replan` needs fewer groups"
        yield f"The relays reach the Pod limit of K3s, so the apps move in {groups} groups, each with a soak. {remedy}."


def _machines_for(remedy: Remedy, order: Order) -> Sequence[str]:
    """Longhorn chooses where a replica goes, so it has to avoid each machine that leaves before the last app."""
    if remedy is Remedy.EVICT_REPLICAS:
        return [machine for machine in order.machines if machine not in order.waves[-1].machines]
    if remedy is Remedy.RAISE_MAX_PODS:
        return [machine for machine in order.needs.k3s if machine != order.machines[0]]
    return ()
