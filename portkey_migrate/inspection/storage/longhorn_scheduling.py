"""Places replicas on disks as Longhorn does (facts/longhorn#room-for-replicas). Nothing here reads a cluster."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import NamedTuple


class Place(NamedTuple):
    """A disk that takes replicas."""

    node: str
    path: str
    room: float  # the sum of the sizes that Longhorn places there; infinite: it is not known
    tags: frozenset[str] = frozenset()
    node_tags: frozenset[str] = frozenset()


class Claim(NamedTuple):
    name: str
    size: float  # a replica takes all of it, however little the volume contains
    replicas: int
    tags: frozenset[str] = frozenset()  # that its disks need
    node_tags: frozenset[str] = frozenset()
    used: float = 0  # 0: it is not known

    def may_use(self, place: Place) -> bool:
        return self.tags <= place.tags and self.node_tags <= place.node_tags


@dataclass(frozen=True)
class Replicas:
    """The disks of one cluster with their replicas. Each method returns a new state."""

    shares_nodes: bool = False  # a node can have several replicas of one volume
    free: Mapping[Place, float] = field(default_factory=dict)
    placed: Mapping[Claim, tuple[Place, ...]] = field(default_factory=dict)

    def with_disks(self, places: Iterable[Place]) -> Replicas:
        """The missing replicas are built on a new disk at once, so they take its room before any later volume."""
        new = {place: place.room for place in places if place not in self.free}
        return replace(self, free={**self.free, **new}).with_claims(self.placed) if new else self

    def without_node(self, node: str) -> Replicas:
        free = {place: room for place, room in self.free.items() if place.node != node}
        placed = {claim: tuple(place for place in places if place in free) for claim, places in self.placed.items()}
        return replace(self, free=free, placed=placed).with_claims(claim for claim, places in placed.items() if places)

    def without_rebuilds(self, names: Iterable[str]) -> Replicas:
        """Detached volumes keep their room, and get no further replica."""
        detached = set(names)
        return replace(self, placed={claim: places for claim, places in self.placed.items() if claim.name not in detached})

    def with_claims(self, claims: Iterable[Claim]) -> Replicas:
        """Each claim gets as many of its replicas as fit, each on the disk with the most room."""
        free, placed = dict(self.free), dict(self.placed)
        for claim in claims:
            places = placed.get(claim, ())
            while len(places) < claim.replicas:
                fitting = [place for place, room in free.items() if room >= claim.size and claim.may_use(place)]
                apart = [place for place in fitting if all(place.node != other.node for other in places)]
                if not (choices := apart or (fitting if self.shares_nodes else [])):
                    break
                best = max(choices, key=free.__getitem__)
                free[best] -= claim.size
                places += (best,)
            placed[claim] = places
        return replace(self, free=free, placed=placed)
