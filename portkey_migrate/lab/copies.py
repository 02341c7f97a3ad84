"""Copies of the simulation with the journal, and the crash points at which they are made. A copy can be continued any number of times."""

import pickle
import shutil
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from portkey_migrate.lab.world import Event, Simulation

_WORLD, _STATE, _OPERATOR = "world.pickle", "state", "operator"


def save(world: Simulation, state: Path | None, into: Path, operator: Path | None = None) -> None:
    """Must be called while all actors wait. The journal's `-shm` is left out: SQLite creates it from the `-wal`.

    `operator`: the folder with what `migrate` keeps for the operator, such as credentials of the new cluster.
    """
    into.mkdir(parents=True, exist_ok=True)
    (into / _WORLD).write_bytes(pickle.dumps(world, pickle.HIGHEST_PROTOCOL))
    if state is not None and state.exists():
        shutil.copytree(state, into / _STATE, dirs_exist_ok=True, ignore=shutil.ignore_patterns("*-shm", "*.sock"))
    if operator is not None and operator.exists():
        shutil.copytree(operator, into / _OPERATOR, dirs_exist_ok=True)


def load(copy: Path) -> Simulation:
    world: Simulation = pickle.loads((copy / _WORLD).read_bytes())  # noqa: S301 (our own copy, from this machine's state folder)
    return world


def unpack(copy: Path, part: Literal["state", "operator"], into: Path) -> None:
    """Copies the journal's or the operator's folder of a copy to `into`."""
    if (copy / part).exists():
        shutil.copytree(copy / part, into, dirs_exist_ok=True)


# ---- crash points ----
# Crash points: after each commit of the journal, and before and after each request that changes something. Reads add none.
# `migrate` waits at each of them. So a copy of the simulation and of `state/` is exactly what a SIGKILL at that time would leave.


@dataclass(frozen=True)
class CrashPoint:
    n: int
    what: str  # "commit", "before PATCH …" or "after PATCH …"
    t: float


class CrashPoints:
    """Counts the crash points, and copies each of them or stops at one."""

    def __init__(self, world: Simulation, state: Path | None, operator: Path | None = None) -> None:
        self.world, self.state, self.operator = world, state, operator
        self.recorded: list[CrashPoint] = []
        self.record_into: Path | None = None
        self.stop_at = 0
        self.stop_in_doubt = False  # stop where the caller of a delayed duplicate is about to lose its connection
        self.stopped = False  # nothing is answered and no event runs until the rehearsal has killed `migrate`
        self._last_event: tuple[float, int] | None = None  # the event that already has a point before it
        self._last_call = ""

    def record_commit(self) -> None:
        self._point("commit")

    def stops_before(self, event: Event | None) -> bool:
        """Called before each event. Returns whether to stop here."""
        if event is None or event[2] not in (self.world.take_effect, self.world.run_duplicate) or self._last_event == event[:2]:
            return False
        call = self.world.calls.get(event[3][0])
        if call is None or not call.mutating or call.took_effect_at is not None:
            return False
        self._last_event, self._last_call = event[:2], call.place
        self._point(f"before {call.place}")
        return self.stopped

    def stops_in_doubt(self, event: Event | None) -> bool:
        """Whether to stop here: the caller of a delayed duplicate has sent the request and does not know the result yet."""
        if self.stop_in_doubt and event is not None and event[2] == self.world.disconnect and event[3][0] in self.world.delayed_calls:
            self.stop_in_doubt, self.stopped = False, True
        return self.stopped

    def record_effect(self) -> None:
        if self._last_call:
            what, self._last_call = self._last_call, ""
            self._point(f"after {what}")

    def _point(self, what: str) -> None:
        point = CrashPoint(len(self.recorded) + 1, what, self.world.now)
        self.recorded.append(point)
        if self.record_into is not None:
            save(self.world, self.state, self.record_into / f"{point.n:04d}", self.operator)
        if self.stop_at == point.n:
            self.stopped = True
