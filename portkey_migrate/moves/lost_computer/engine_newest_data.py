"""Finds in the clusters which side has the newest data of an app, without trusting the journal.

A recipe opens the fence of a side only after all data has arrived there, and closes it before the data leaves. So the side that is open, or has
Pods, has the data. If both are closed, it is Talos exactly if Talos was opened after K3s was closed. Each of these two requests writes the key of
its transition into the same object, and the ids of transitions only grow.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import NamedTuple

from portkey_migrate.apps.fence import close_fence, open_fence
from portkey_migrate.apps.nodes.node_liveness import app_pods
from portkey_migrate.core.cluster.cluster_operators import REPLICA_LABEL
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import CLUSTERS, AppInventory, Side


class SideState(NamedTuple):
    """What one cluster shows of an app."""

    is_open: bool  # one of its fences is
    is_closed: bool  # all of them are
    has_pods: bool
    stamp: int  # the transition that has closed K3s, or has opened Talos last; 0: none

    @property
    def is_active(self) -> bool:
        return self.is_open or self.has_pods


@dataclass(frozen=True)
class Sides:
    source: SideState | None  # None: it does not answer, or does not exist
    target: SideState | None

    @classmethod
    def read(cls, context: Context, inventory: AppInventory) -> Sides:
        return cls(*(_read(context, inventory, side) if side in context.identity else None for side in ("source", "target")))

    def newest(self) -> Side | None:
        """None: the clusters do not tell, or Pods contradict the fences."""
        source, target = self.source, self.target
        states: dict[Side, SideState | None] = {"source": source, "target": target}
        found = {side for side, state in states.items() if state is not None and state.is_active}
        if source is not None and target is not None and source.is_closed and target.is_closed and source.stamp:
            found.add("target" if target.stamp > source.stamp else "source")
        return found.pop() if len(found) == 1 else None

    def described(self) -> str:
        return ". ".join(f"{CLUSTERS[side]} {_described(state)}" for side, state in (("source", self.source), ("target", self.target)))


def _read(context: Context, inventory: AppInventory, side: Side) -> SideState:
    fences = [step.read_state(context) for step in (close_fence if side == "source" else open_fence)(side, inventory)]
    has_own_pods = side == "target" and inventory.installed and bool(fences)  # they run there before the app moves
    # The replica of a database runs behind the closed fence, and takes no writes of its own.
    writers = [pod for pod in app_pods(context, side) if REPLICA_LABEL not in (pod["metadata"].get("labels") or {})]
    return SideState(
        is_open=any(fence.is_open for fence in fences),
        is_closed=bool(fences) and all(fence.is_closed for fence in fences),
        has_pods=not has_own_pods and bool(writers),
        stamp=max((fence.stamp for fence in fences), default=0),
    )


def _described(state: SideState | None) -> str:
    if state is None:
        return "does not answer"
    fence = "allows its Pod starts" if state.is_open else "blocks its Pod starts" if state.is_closed else "has no fence for it"
    return f"{fence}, and has {'Pods' if state.has_pods else 'no Pod'} of it"
