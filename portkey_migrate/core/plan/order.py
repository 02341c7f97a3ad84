"""Checks that the order of a plan can work: each name exists, needs form no cycle, and nothing needs what comes after it."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from graphlib import CycleError, TopologicalSorter

from portkey_migrate.core.model import Need
from portkey_migrate.core.plan.document import KEY, Document, Loc
from portkey_migrate.core.plan.faults import Fault, did_you_mean
from portkey_migrate.core.plan.names import KINDS, Names


@dataclass(frozen=True)
class PlannedItem:
    """One item of a phase: the state to which the phase takes a subject, and where this is written."""

    phase: int
    row: int
    phase_name: str
    to: str
    document: Document
    loc: Loc


@dataclass(frozen=True)
class Dependency:
    """One need of one subject, and where it is written."""

    subject: str
    need: Need
    document: Document
    loc: Loc


@dataclass
class Order:
    """Collects the items and needs of all files. `faults` checks them when all are known."""

    names: Names
    known: dict[str, dict[str, bool]]  # kind → name → whether it is a new machine
    phases: list[str]
    items: dict[str, list[PlannedItem]] = field(default_factory=dict)  # by subject
    dependencies: list[Dependency] = field(default_factory=list)
    invalid: set[str] = field(default_factory=set)  # subjects whose own entry has a fault; faults that follow from it are not reported

    # ---- names ----

    def read_needs(self, owner: str, written: Mapping[str, str], document: Document, loc: Loc, faults: list[Fault]) -> tuple[Need, ...]:
        """The valid needs of a subject. Adds a fault for each other one."""
        out = []
        for subject, state in written.items():
            here = (*loc, "needs", subject)
            kind, _, name = subject.partition("/")
            if kind not in KINDS or not name:
                close = did_you_mean(subject, [f"{k}/{n}" for k in KINDS for n in self.known[k]])
                faults.append(document.fault((*here, KEY), f"should be KIND/NAME{close} (kinds: {', '.join(KINDS)})", repr(subject)))
            elif name not in self.known[kind]:
                close = did_you_mean(name, self.known[kind])
                faults.append(document.fault((*here, KEY), f"the plan has no {kind} with this name{close}", repr(subject)))
            elif self.check_state(kind, name, state, document, here, faults):
                need = Need(subject, state)
                out.append(need)
                self.dependencies.append(Dependency(owner, need, document, (*here, KEY)))
        return tuple(out)

    def imply(self, owner: str, need: Need, document: Document, loc: Loc) -> Need:
        """Adds a need that follows from another key."""
        self.dependencies.append(Dependency(owner, need, document, loc))
        return need

    def check_state(self, kind: str, name: str, state: str, document: Document, loc: Loc, faults: list[Fault]) -> bool:
        """Whether a subject has a state with this name. Adds a fault if not."""
        states = self.states_of(f"{kind}/{name}")
        if not states or state in states:
            return True
        faults.append(document.fault(loc, f"unknown {kind} state{did_you_mean(state, states)} (states: {', '.join(states)})", repr(state)))
        return False

    def states_of(self, subject: str) -> tuple[str, ...]:
        kind, _, name = subject.partition("/")
        return self.names.states.get("new-node" if self.known[kind].get(name) else kind, ())

    def add(self, subject: str, item: PlannedItem, faults: list[Fault]) -> None:
        """Adds an item of a phase. A subject can be in one phase only, and each of its items must take it to a later state."""
        earlier = self.items.setdefault(subject, [])
        if earlier and earlier[-1].phase != item.phase:
            faults.append(item.document.fault(item.loc, f"{subject} is already in phase {earlier[-1].phase_name}", repr(subject)))
        elif earlier and (
            subject.partition("/")[0] not in ("app", "node") or self._state_index(subject, item.to) <= self._state_index(subject, earlier[-1].to)
        ):
            faults.append(item.document.fault(item.loc, f"this phase already takes {subject} to {earlier[-1].to}", repr(subject)))
        else:
            earlier.append(item)

    def _state_index(self, subject: str, state: str) -> int:
        states = self.states_of(subject)
        return states.index(state) if state in states else len(states)

    # ---- the order ----

    def faults(self) -> Iterator[Fault]:
        """Needs that can never be met. Needs inside the reported cycle are not checked again."""
        cycle = self._find_cycle()
        if cycle:
            first = next(one for one in self.dependencies if one.subject in cycle and one.need.subject in cycle)
            yield first.document.fault(first.loc, f"the needs form a cycle: {' -> '.join([*cycle, cycle[0]])}", repr(first.need.subject))
        for one in self.dependencies:
            if one.subject not in cycle or one.need.subject not in cycle:
                yield from self._order_faults(one)

    def _order_faults(self, dependency: Dependency) -> Iterator[Fault]:
        subject, needed, state = dependency.subject, dependency.need.subject, dependency.need.state
        begins = self._first_position(subject)
        if begins is None or needed in self.invalid:
            return
        got = f"'{needed}: {state}'"
        if needed.startswith("phase/"):
            if self.phases.index(needed[6:]) >= begins[0]:
                yield dependency.document.fault(dependency.loc, f"{subject} begins before {needed} is complete", got)
            return
        items = self.items.get(needed, [])
        reaching = [item for item in items if self._state_index(needed, item.to) >= self._state_index(needed, state)]
        if not reaching:
            why = f"phase {items[-1].phase_name} takes {needed} only to {items[-1].to}" if items else f"no phase contains {needed}"
            yield dependency.document.fault(dependency.loc, f"{subject} would wait forever, because {why}", got)
        elif (reaching[0].phase, reaching[0].row) >= begins:
            why = f"{subject} begins before {needed} is {reaching[0].to} in phase {reaching[0].phase_name}"
            yield dependency.document.fault(dependency.loc, why, got)

    def _first_position(self, subject: str) -> tuple[int, int] | None:
        """The phase and the row in which a subject begins. None: it is in no phase."""
        if subject.startswith("phase/"):
            return self.phases.index(subject[6:]), -1
        items = self.items.get(subject)
        return (items[0].phase, items[0].row) if items else None

    def _find_cycle(self) -> list[str]:
        """The first cycle of needs, or an empty list. A phase also depends on its own items."""
        needs = [(one.subject, one.need.subject) for one in self.dependencies]
        needs += [(f"phase/{items[0].phase_name}", subject) for subject, items in self.items.items()]
        graph = TopologicalSorter({subject: list[str]() for subject, _ in needs})  # the search begins at each of them in this order
        for subject, needed in needs:
            graph.add(needed, subject)
        try:
            graph.prepare()
        except CycleError as error:
            return list(error.args[1][:-1])
        return []
