"""State machines: the types in which `state_machines/` declares them, and the `transitions` machine that runs a declaration.

A trigger runs the guards of its arrow. If none blocks, it records the transition with its rollback, acts, and commits the new state. The journal
is the truth about the state: the engine builds a model from it for one trigger, and discards it afterwards (`moves/triggers/`).

Only this module imports the library. A machine is not bound to its models, because 10,000 bound machines take 4.3 s to create.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from functools import cache, partial
from itertools import pairwise
from typing import Any, Final, NamedTuple, Protocol

lazy from transitions import Machine

from portkey_migrate.core.errors import Refused

ADVANCE: Final = "advance"
#: These continue a transition that the journal has recorded. A machine has one for each arrow, so a declaration does not name them.
REPEAT: Final = "repeat"
RESUME: Final = "resume"
RESUME_ROLLBACK: Final = "resume-rollback"
#: Rules that several state machines name together. The first are on each arrow that leaves a state in which a subject may rest. On the others
#: users may be down, so the move ends whatever the plan says.
PLAN_ALLOWS_IT = ("is-in-the-plan", "rollback-is-complete", "needs-are-met")
ROLLBACK_CAN_END = ("every-step-has-an-undo", "nobody-needs-it", "rollback-is-safe")


class Arrow(NamedTuple):
    """A legal transition, and its guards."""

    trigger: str
    sources: tuple[str, ...]
    dest: str  # "": the subject stays in its state
    rules: tuple[str, ...]  # they run first, in this order
    checks: tuple[str, ...]  # sorted. They run if no rule has refused

    @property
    def guards(self) -> tuple[str, ...]:
        """The names of all guards, in the order in which they run."""
        return (*self.rules, *self.checks)


def advance(source: str, dest: str, *rules: str, checks: Collection[str] = ()) -> Arrow:
    """An arrow forward."""
    return Arrow(ADVANCE, (source,), dest, tuple(dict.fromkeys(rules)), tuple(sorted(set(checks))))


def back(trigger: str, sources: Sequence[str], dest: str, *rules: str) -> Arrow:
    """An arrow back. If `dest` is one of the sources, it undoes a transition that has not reached its state."""
    return Arrow(trigger, tuple(sources), dest, rules, ())


def jump(trigger: str, sources: Sequence[str], dest: str, *rules: str) -> Arrow:
    """An arrow forward that has a command of its own, and can skip states."""
    return Arrow(trigger, tuple(sources), dest, rules, ())


def repeat(sources: Sequence[str], dest: str) -> Arrow:
    """An arrow for work that has to be done again. If `dest` is one of the sources, it had reached its state."""
    return Arrow(REPEAT, tuple(sources), dest, ("operator-can-answer",), ())


def stay(trigger: str, states: Sequence[str], *rules: str) -> Arrow:
    """An arrow that changes no state."""
    return Arrow(trigger, tuple(states), "", rules, ())


class Lifecycle(NamedTuple):
    """The states of a subject in order, its arrows, and what `migrate` does at each state."""

    states: tuple[str, ...]
    gates: tuple[str, ...]  # `advance` stops here
    arrows: tuple[Arrow, ...]
    prepared: str = ""  # a rollback ends here, so that the next move starts sooner, unless `--to` names the first state. "": no such state
    resting: tuple[str, ...] = ()  # further states in which a subject may stay for days, although `advance` does not stop there
    soaks: tuple[str, ...] = ()  # gates that only time opens
    one_way: tuple[str, ...] = ()  # no rollback from here

    @property
    def repeats(self) -> bool:
        """Whether the last state can be reached again, because a result expires."""
        return self.arrow(ADVANCE, self.states[-1], self.states[-1]) is not None

    @property
    def first(self) -> str:
        return self.states[0]

    @property
    def rollback_state(self) -> str:
        """The state that a rollback leads to if the operator names none."""
        return self.prepared or self.first

    @property
    def done(self) -> tuple[str, ...]:
        """The last gate, and the states after it."""
        return self.states[self.states.index(self.gates[-1]) :]

    def rests(self, state: str) -> bool:
        """Whether a subject may stay in this state for days. In any other state its move is unfinished."""
        return state in (self.first, *self.gates, *self.resting, *self.one_way)

    def reached(self, state: str, wanted: str) -> bool:
        """Whether `state` is `wanted` or a later state."""
        return state in self.states and wanted in self.states[: self.states.index(state) + 1]

    def is_past_prepared(self, state: str) -> bool:
        """Whether `state` comes after the prepared state, so that a rollback ends there first."""
        return bool(self.prepared) and not self.reached(self.prepared, state)

    def next(self, state: str) -> str | None:
        """The state that follows, or None."""
        return dict(pairwise(self.states)).get(state)

    def next_gate(self, state: str, limit: str | None = None) -> str | None:
        """The next state at which `advance` stops: a gate, or `limit` if that comes first. None: there is none."""
        later = self.states[self.states.index(state) + 1 :]
        return next((stop for stop in later if stop == limit or stop in self.gates), None)

    def arrow(self, trigger: str, source: str, dest: str) -> Arrow | None:
        return next((arrow for arrow in self.arrows if (arrow.trigger, arrow.dest) == (trigger, dest) and source in arrow.sources), None)

    def checks_before(self, state: str) -> tuple[str, ...]:
        """The entry checks of a state: those on the arrow that leads forward to it."""
        return next((arrow.checks for arrow in self.arrows if (arrow.trigger, arrow.dest) == (ADVANCE, state)), ())

    def of(self, used: Collection[str], outage_states: Collection[str] = ()) -> Lifecycle:
        """This lifecycle for one method: with the first state, the states in `used`, and the states without a rollback.

        An arrow over skipped states has the guards of all arrows that it replaces. No check runs while users are down, because it would add
        to the downtime. The checks that are needed then are in the recipe.
        """
        return _reduced(self, tuple(state for state in self.states if state in (self.first, *used, *self.one_way)), tuple(outage_states))


@cache
def _reduced(life: Lifecycle, states: tuple[str, ...], outage_states: tuple[str, ...]) -> Lifecycle:
    forward = [arrow for arrow in life.arrows if arrow.trigger == ADVANCE and arrow.dest not in arrow.sources]
    arrows = []
    for source, dest in pairwise(states):
        if replaced := [arrow for arrow in forward if life.reached(arrow.sources[0], source) and life.reached(dest, arrow.dest)]:
            checks = [id_ for arrow in replaced for id_ in arrow.checks if source not in outage_states]
            arrows.append(advance(source, dest, *(rule for arrow in replaced for rule in arrow.rules), checks=checks))
    for arrow in life.arrows:
        sources = tuple(state for state in arrow.sources if state in states)
        if arrow not in forward and sources and arrow.dest in ("", *states):
            arrows.append(arrow._replace(sources=sources))
    return life._replace(states=states, arrows=tuple(arrows))


class Model(Protocol):
    """The state and the guards of a trigger (`moves/triggers/model.py`)."""

    state: str

    def run_rule(self, name: str) -> None: ...
    def run_check(self, id_: str) -> None: ...
    def no_guard_blocks(self) -> bool: ...


class Stages(NamedTuple):
    """What a machine calls if no guard blocks, in this order. It sets the new state before the last one."""

    record: Callable[[], None]
    act: Callable[[], None]
    commit: Callable[[], None]


def _guards_pass(arrow: Arrow, model: Model, _stages: Stages | None = None) -> bool:
    """The one condition of an arrow. The library would stop at the first false one of several, but the operator is to see every obstacle."""
    for rule in arrow.rules:
        model.run_rule(rule)
    for id_ in arrow.checks:
        model.run_check(id_)
    return model.no_guard_blocks()


def _record_and_act(_model: Model, stages: Stages) -> None:
    stages.record()
    stages.act()


def _commit(_model: Model, stages: Stages) -> None:
    stages.commit()


def _with_resumptions(arrows: Sequence[Arrow]) -> Iterator[Arrow]:
    """A rollback that was begun has to end, so it continues without guards."""
    for arrow in arrows:
        yield arrow
        if arrow.trigger == ADVANCE:
            yield arrow._replace(trigger=RESUME)
        elif arrow.trigger == REPEAT:  # from any other source, it is resumed like the arrow of `advance`
            yield arrow._replace(trigger=RESUME, sources=tuple(source for source in arrow.sources if source == arrow.dest))
        elif arrow.dest:
            yield back(RESUME_ROLLBACK, arrow.sources, arrow.dest)


@cache
def _machine(life: Lifecycle) -> Any:
    # `auto_transitions` would add triggers that skip every guard.
    machine: Any = Machine(model=None, states=list(life.states), initial=life.first, auto_transitions=False)
    for arrow in _with_resumptions(life.arrows):
        trigger, guards = f"{arrow.trigger}:{arrow.dest}", partial(_guards_pass, arrow)
        machine.add_transition(trigger, list(arrow.sources), arrow.dest or None, conditions=guards, before=_record_and_act, after=_commit)
    return machine


def fire(life: Lifecycle, model: Model, trigger: str, dest: str, stages: Stages) -> bool:
    """Fires a trigger. False: a guard blocks, and nothing was recorded. Raises `Refused` if the lifecycle has no such arrow."""
    event = _machine(life).events.get(f"{trigger}:{dest}")
    if event is None or model.state not in event.transitions:
        raise _no_arrow(model, trigger, dest)
    return bool(event.trigger(model, model, stages))  # the last two are the arguments of each callback


def allows(life: Lifecycle, model: Model, trigger: str, dest: str) -> bool:
    """Runs only the guards of a trigger."""
    arrow = life.arrow(trigger, model.state, dest)
    if arrow is None:
        raise _no_arrow(model, trigger, dest)
    return _guards_pass(arrow, model)


def _no_arrow(model: Model, trigger: str, dest: str) -> Refused:
    return Refused(f"{trigger}{f' to {dest}' if dest else ''} is not possible from {model.state}", hint="migrate graph")
