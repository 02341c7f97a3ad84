"""Finds an order of machines and apps with few soaks in a row. It tries the best few orders at each wave, not all."""

import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain, combinations, islice, product
from typing import NamedTuple

from portkey_migrate.core.model.relocation import Destination
from portkey_migrate.core.sizes import GIB
from portkey_migrate.moves.order.needs import Needs, Pod
from portkey_migrate.moves.order.obstacles import ObstacleError
from portkey_migrate.moves.order.room import PODS, Group, Room, is_among

_MOST_TRIED = 8
_EFFORT = 600  # divided by the machines and the apps, it gives the choices that are tried at each step
_FEW_WAVES = 4  # with soaks of 48 hours, these and their moves take less than ten days
_SPARE_PODS = 5  # on K3s while a group soaks: for Jobs, and for the copy of a rollback
_LITTLE_MEMORY = 2 * GIB  # free for Pods; a control plane would take most of it


class Wave(NamedTuple):
    """Machines that are converted one after the other, and the apps that then move and soak side by side."""

    machines: tuple[str, ...]
    apps: tuple[str, ...]


class Stop(NamedTuple):
    subject: str
    error: ObstacleError


class Order(NamedTuple):
    """The last wave has no apps: K3s ends with its machines."""

    waves: Sequence[Wave]
    control_planes: Sequence[str]
    waiting: Mapping[str, Sequence[str]]  # by machine: what is down from its drain on
    needs: Needs  # with which it was found
    stops: Sequence[Stop] = ()  # none: the order works
    node_names: Mapping[str, Sequence[str]] = {}  # for a node that apps name: those that can stand for it. The order relies on the first
    relocations: Sequence[Destination] = ()  # they free the first machine
    max_pods: int = 0  # the limit for each machine of Talos; 0: no machine is converted
    fits_an_evening: bool = False  # known only if the order stops

    @property
    def machines(self) -> list[str]:
        return [machine for wave in self.waves for machine in wave.machines]

    @property
    def soaks_with_two_control_planes(self) -> int:
        joins = [n for n, wave in enumerate(self.waves) for machine in wave.machines if machine in self.control_planes]
        return joins[-1] - joins[1] if joins[1:] else 0


class _Begun(NamedTuple):
    """The beginning of an order."""

    room: Room
    waves: tuple[Wave, ...]
    waiting: Mapping[str, Sequence[str]]
    machines: tuple[str, ...] = ()  # of the next wave

    @property
    def prospects(self) -> tuple[frozenset[str], frozenset[str]]:
        """The machines of Talos and the apps that are left. Of the orders that agree in both, only the best one is continued."""
        return frozenset(self.room.talos.free), self.room.uncommitted


@dataclass(frozen=True)
class Search:
    """Each list has the preferred order. `machines` are those to convert, and end with the server that should stay longest."""

    needs: Needs
    machines: Sequence[str]
    apps: Sequence[str]
    first_apps: Sequence[str]  # one of them soaks alone; (): none does
    lets_wait: bool = False
    tunnels: frozenset[str] = frozenset()  # on Talos, they need the routes of all apps
    new_machines: Sequence[str] = ()  # they join with the first converted one, because K3s loses nothing by that

    @property
    def _tried(self) -> int:
        """Among many apps, it matters less which ones go first."""
        return max(1, min(_MOST_TRIED, _EFFORT // (len(self.machines) * len(self.apps) or 1)))

    def order(self) -> Order:
        """If none works, the one that gets furthest. A size that was not measured is given up first, and an app is down only as the last resort."""
        lenient, best = replace(self.needs, counts_claims=False), []
        for lets_wait, needs in product((False, True), (self.needs, lenient)):
            for first_apps in (self.first_apps, ()):
                best.append(replace(self, needs=needs, first_apps=first_apps, lets_wait=lets_wait).furthest())
                if not best[-1].room.uncommitted and len(best[-1].waves) <= _FEW_WAVES:
                    break
            if not all(begun.room.uncommitted for begun in best):
                break
        begun = min(best, key=lambda begun: (len(begun.room.uncommitted), max(len(begun.waves), _FEW_WAVES)))
        return _with_stops(self._completed(begun)._replace(needs=lenient if begun.room.uncommitted else begun.room.needs))

    def at_once(self) -> Order:
        """All machines join before the first app starts. The demanding apps go first if they would find no room later."""
        machines = self.without_counting().machines
        first = min(machines, key=lambda name: (name in self.new_machines, name in self.needs.only_workers))
        machines.sort(key=lambda name: name != first)
        needs = replace(self.needs, counts_claims=False)
        choices = ([Wave(tuple(machines), tuple(apps)), Wave((), ())] for apps in (self.apps, sorted(self.apps, key=self._demands)))
        preferred, by_demands = (Order(waves, self._control_planes(waves), {}, needs) for waves in choices)
        return _with_stops(by_demands) if stops_of(preferred) else preferred

    def without_counting(self) -> Order:
        """The order if the room on Talos is not known."""
        return self._completed(_Begun(replace(Room.at_first(self.needs), uncommitted=frozenset()), (), {}))

    def furthest(self) -> _Begun:
        """A further wave is better than an app that is down or a soak with two control planes, while the waves stay few."""
        level = [best := _Begun(Room.at_first(self.needs), (), {})]
        while level and any(self._flaws(best)) and (best.room.uncommitted or len(level[0].waves) < _FEW_WAVES):
            found: dict[object, _Begun] = {}
            for longer in sorted((longer for begun in level for longer in self._longer(begun)), key=self._cost):
                found.setdefault(longer.prospects, longer)
            best = min([best, *found.values()], key=self._flaws)
            ahead = [begun for begun in found.values() if begun.room.uncommitted]
            level = [*ahead[: self._tried], *sorted(ahead[self._tried :], key=_apps_in_the_way)[: self._tried]]
        return best

    def _flaws(self, begun: _Begun) -> tuple[int, int, int]:
        return len(begun.room.uncommitted), sum(map(len, begun.waiting.values())), self._completed(begun).soaks_with_two_control_planes

    def _cost(self, begun: _Begun) -> tuple[object, ...]:
        order = self._completed(begun)
        early = [self.machines.index(name) for name in chain.from_iterable(wave.machines for wave in begun.waves) if name in self.machines]
        return self._flaws(begun), len(self.machines) - 1 in early, len({*order.control_planes} - self.needs.servers), len(early), early

    # ---- one more wave ----

    def _longer(self, begun: _Begun) -> Iterator[_Begun]:
        """No further machine is converted once a wave has all that it should."""

        def suffices(found: Sequence[_Begun]) -> bool:
            return any(not longer.room.uncommitted or (self.first_apps and not begun.waves) for longer in found)

        yield from (found := [*self._waves(begun)])
        seen = {begun.prospects}
        leads = self.machines if begun.waves else sorted(self.machines, key=lambda name: name not in self.needs.servers)
        for converted in islice(self._conversions(begun, leads), 0 if suffices(found) else self._tried if begun.waves else max(self._tried, 3)):
            further: _Begun | None = converted
            while further is not None and further.prospects not in seen:
                seen.add(further.prospects)
                yield from (found := [*self._waves(further)])
                further = None if suffices(found) else next(self._conversions(further, self.machines), None)

    def _conversions(self, begun: _Begun, machines: Sequence[str]) -> Iterator[_Begun]:
        """The roles are chosen at the end, so each machine that can be a control plane keeps room for one."""
        for machine in (machine for machine in machines if machine in begun.room.k3s.free):
            with suppress(ObstacleError):
                room = begun.room.copy()
                waiting = room.leave(machine, partial(self._has_to_wait, machine))
                room.require_control_plane(machine)
                room.join(machine, is_control_plane=machine not in self.needs.only_workers)
                new = [name for name in self.new_machines if name not in room.talos.free]
                for name in new:
                    room.join(name, is_control_plane=name not in self.needs.only_workers)
                yield _Begun(room, begun.waves, {**begun.waiting, machine: waiting}, (*begun.machines, machine, *new))

    def _has_to_wait(self, machine: str, group: Group, pod: Pod) -> bool:
        """Whether a Pod needs this machine, on which its app can run later. Mere lack of room lets nothing wait."""
        kind, app = group
        if not self.lets_wait or kind != PODS or pod.machines >= self.needs.open_machines[0]:
            return False
        pods = self.needs.apps[app].on_talos if app else ()
        return not app or any(machine in copy.machines for copy in pods)

    def _waves(self, begun: _Begun) -> Iterator[_Begun]:
        """Apps that are down go first. If not all others fit, it matters which go: the demanding ones, or those that free a machine."""
        room, left = begun.room, [app for app in self.apps if app in begun.room.uncommitted]
        down = [app for app in left if any(app in begun.waiting.get(machine, ()) for machine in begun.machines)]
        if not room.talos.free:
            return
        if self.first_apps and not begun.waves:
            yield from islice(filter(None, (self._wave(begun, down, [app]) for app in down or self.first_apps)), 1)
            return
        freeing = sorted(filter(None, map(room.kept_by, room.k3s.free)), key=len)
        demanding = sorted(left, key=self._demands)
        firsts = ((), [app for apps in freeing for app in apps], *freeing[: self._tried - 1])
        choices = [(*first, *others) for first, others in product(firsts, (left, demanding, ())[: self._tried + 1])]
        if self.needs.may_lack_pods_on_k3s:
            choices.append(tuple(sorted(left, key=self._relays_per_pod)))
        for apps in dict.fromkeys(choices):
            if (longer := self._wave(begun, down, apps)) is not None:
                yield longer
                if not longer.room.uncommitted:
                    return

    def _relays_per_pod(self, app: str) -> float:
        """The relays of an app stay on K3s after its commit. An app with many Pods and few relays makes most room for the next group."""
        return self.needs.apps[app].relays / max(len(self.needs.apps[app].on_k3s), 0.1)

    def _demands(self, app: str) -> tuple[int, float]:
        pods = self.needs.apps[app].on_talos
        return min((len(pod.machines) for pod in pods), default=0), -sum(pod.requests.get("memory", 0.0) for pod in pods)

    def _wave(self, begun: _Begun, down: Sequence[str], apps: Sequence[str]) -> _Begun | None:
        """A group that a further one has to follow anyway does not fill K3s."""
        turns = [*dict.fromkeys([*down, *apps])]
        room, moved = _after_moving(begun.room, turns)
        if len(moved) < len(turns) and room.free_pods_on_k3s < _SPARE_PODS:
            smaller, fewer = _after_moving(begun.room, turns, _SPARE_PODS)
            if fewer and {*down} <= {*fewer}:
                room, moved = smaller, fewer
        if early := self._early_tunnels(begun.room, moved) - {*down}:
            return self._wave(begun, down, [app for app in apps if app not in early])
        for app in moved:
            room.commit(app)
        return _Begun(room, (*begun.waves, Wave(begun.machines, tuple(moved))), begun.waiting) if moved and {*down} <= {*moved} else None

    def _early_tunnels(self, room: Room, moved: Sequence[str]) -> frozenset[str]:
        """The tunnels in a group that leaves apps with routes for later. One that keeps a machine in K3s cannot wait for those."""
        tunnels = self.tunnels.intersection(moved)
        later = room.uncommitted.difference(moved, self.tunnels)
        if not tunnels or not any(self.needs.assignment.apps[app].routes for app in later):
            return frozenset()
        return tunnels.difference(*map(room.kept_by, room.k3s.free))

    # ---- the whole order ----

    def _completed(self, begun: _Begun) -> Order:
        """Apps that have found no place end the last wave, where the plan then stops."""
        waves, servers = [*begun.waves], self.needs.servers
        if not waves:
            easiest = sorted(self.machines[:-1] or self.machines, key=lambda name: (len(begun.room.kept_by(name)), name not in servers))
            waves.append(Wave((*easiest[:1], *self.new_machines), tuple(self.first_apps[:1])))
        placed = {app for wave in waves for app in wave.apps}
        if left := tuple(app for app in self.apps if app not in placed):
            last = waves.pop() if len(waves) > 1 else Wave((), ())
            waves.append(last._replace(apps=last.apps + left))
        waves.append(Wave(tuple(name for name in self.machines if not any(name in wave.machines for wave in waves)), ()))
        return Order(waves, self._control_planes(waves), begun.waiting, self.needs, relocations=self.needs.relocations)

    def _control_planes(self, waves: Sequence[Wave]) -> list[str]:
        """One or three. With two, etcd stops when either is lost (facts/etcd#two-members), so the second and the third join in one wave."""
        joins = {machine: n for n, wave in enumerate(waves) for machine in wave.machines}
        pairs = combinations([machine for machine in [*joins][1:] if machine not in self.needs.only_workers], 2)
        small = {machine for machine in joins if self.needs.talos[machine].get("memory", 0.0) < _LITTLE_MEMORY}

        def drawbacks(pair: tuple[str, str]) -> tuple[int, ...]:
            """The owner has chosen the role of a new machine."""
            return len({*self.new_machines} - {*pair}), joins[pair[1]] - joins[pair[0]], len({*pair} - self.needs.servers), len({*pair} & small)

        return [*[*joins][:1], *min(pairs, key=drawbacks, default=())]


def _after_moving(room: Room, apps: Sequence[str], spare_pods: float = -math.inf) -> tuple[Room, list[str]]:
    """The room with those of the apps that fit, and their names."""
    moved = []
    for app in apps:
        with suppress(ObstacleError):
            (tried := room.copy()).move(app)
            if tried.free_pods_on_k3s >= spare_pods:
                room = tried
                moved.append(app)
    return room, moved


def _apps_in_the_way(begun: _Begun) -> list[int]:
    """For each machine, the easiest first. An order that has moved fewer apps can be the better one, if it frees a machine sooner."""
    return sorted(len(begun.room.kept_by(machine)) for machine in begun.room.needs.k3s)


def _with_stops(order: Order) -> Order:
    return order._replace(stops=stops_of(order))


def stops_of(order: Order) -> list[Stop]:
    """Each place at which an order stops."""
    return [Stop(*found) for found in _obstacles(order, order.needs)]


def _obstacles(order: Order, needs: Needs) -> Iterator[tuple[str, ObstacleError]]:
    """Unlike the search, this knows the final roles of the machines, which an app can select. After a machine has failed, the room is unknown."""
    nodes = {name: replace(node, becomes="controlplane" if name in order.control_planes else "worker") for name, node in needs.plan.nodes.items()}
    room = Room.at_first(replace(needs, plan=replace(needs.plan, nodes=nodes)))
    for wave in order.waves[:-1]:
        for machine in wave.machines:
            try:
                if not needs.plan.moves_at_once:
                    room.leave(machine, partial(is_among, order.waiting.get(machine, ())))
                room.require_control_plane(machine)
                room.join(machine, is_control_plane=machine in order.control_planes)
            except ObstacleError as obstacle:
                yield f"node/{machine}", obstacle
                return
        moved = []
        for app in wave.apps:
            try:
                (tried := room.copy()).move(app)
            except ObstacleError as obstacle:
                yield f"app/{app}", obstacle
            else:
                room = tried
                moved.append(app)
        for app in moved:
            room.commit(app)
