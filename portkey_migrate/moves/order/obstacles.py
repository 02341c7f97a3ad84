"""Why an order cannot go on, and the changes with which its owner can let it."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from enum import Enum, auto
from typing import NamedTuple

from portkey_migrate.core.hints import Fix
from portkey_migrate.core.text import listed

REPLAN = Fix("if the cluster or the order has changed since `migrate init`, plan again", "migrate init --replan")
AT_ONCE = Fix("switch to an all-at-once migration", "migrate init --replan --strategy all-at-once")
TOO_SMALL = "the memory of {} is too small for a Talos control plane"


class Remedy(Enum):
    """What an owner can do with lines to paste, the least welcome first."""

    SELECT_A_LABEL = auto()
    RAISE_MAX_PODS = auto()
    EVICT_REPLICAS = auto()
    REMOVE_TAINTS = auto()
    UNCORDON = auto()


class Change(NamedTuple):
    """A remedy for one machine, or for one app if it selects a label. Without a name it is for all machines."""

    remedy: Remedy
    name: str = ""


class ObstacleError(Exception):
    """Why a plan cannot go on, and what its owner can do. Obstacles with the same `cause` are named once."""

    def __init__(self, what: str, *ways_out: str | Fix, cause: str = "", change: Change | None = None, lacks_pods: bool = False) -> None:
        super().__init__(what)
        self.what = what
        self.cause = cause or what
        self.change = change
        self.lacks_pods = lacks_pods  # on Talos
        self._ways_out = ways_out

    def ways_out(self, without: Collection[Fix] = ()) -> list[Fix]:
        """The commands first, because the other ways need hardware or a change of an app."""
        commands = [way for way in (REPLAN, AT_ONCE) if way in self._ways_out and way not in without]
        others = [way for way in self._ways_out if isinstance(way, str)] or ([] if commands else ["add a node"])
        sentence = [Fix(", or ".join(filter(None, (", ".join(others[:-1]), *others[-1:]))))] if others else []
        first, *rest = [*commands, *sentence]
        return [first, *(replace(way, text=f"or {way.text}") for way in rest)]


def taints_as_text(taints: Iterable[Mapping[str, str]]) -> str:
    """Such as `the taint desk=true:NoSchedule`."""
    texts = sorted({f"{'='.join(filter(None, (taint['key'], taint.get('value'))))}:{taint['effect']}" for taint in taints})
    return f"the taint{'s' if texts[1:] else ''} {listed(texts, 2)}"
