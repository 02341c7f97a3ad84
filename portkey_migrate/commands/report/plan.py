"""`migrate plan`: the phases in order, or the steps of one subject."""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime
from typing import Any, NamedTuple

from portkey_migrate.commands.report.data_places import DataPlace, data_blocks, places_of_data
from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.drawing.pages import MARK_COLUMN, NOTE_COLUMN, Block, Column, Command, Line, Rule, Table
from portkey_migrate.commands.report.progress.activities import activity_of
from portkey_migrate.core import soaks
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.items import Confirm, Item, Question, Undo
from portkey_migrate.core.model.relocation import RELOCATE
from portkey_migrate.core.steps import OnRollback, Step
from portkey_migrate.core.text import count, duration, shell_line
from portkey_migrate.journal.read import Snapshot
from portkey_migrate.moves.kinds import lifecycle
from portkey_migrate.moves.state_machines.phase import PENDING

# ---- the phases ----

_PHASE_COLUMNS = (MARK_COLUMN, Column("SUBJECT"), Column("METHOD"), Column("STATE"), Column("GOAL"))


class PlanItem(NamedTuple):
    """One item of a phase."""

    phase: str
    subject: str
    method: str
    state: str
    to: str
    reached: bool
    parallel: bool  # runs in parallel with the item before it
    runs: str = ""  # the operator's own commands


def plan_items(plan: Any, snapshot: Snapshot | None) -> Iterator[PlanItem]:
    """The method of a subject's first move overrides that in the plan."""
    states, recorded = (snapshot.states, snapshot.recorded) if snapshot is not None else ({}, {})
    places = ((phase, n, item) for phase in plan.phases for row in phase.items for n, item in enumerate(row))
    for phase, n, item in places:
        kind, name = item.subject.split("/", 1)
        method = recorded.get(item.subject) or plan.method_of(item.subject)
        life = lifecycle(kind, method)
        now, _ = states.get(item.subject, (life.first, None))
        shown = "" if method == name else method  # the method of a task often only repeats its name
        own = getattr(plan.entry(item.subject), "commands", None)
        runs = "; ".join(map(shell_line, own.run)) if own is not None else ""
        yield PlanItem(phase.name, item.subject, shown, now, item.to, life.reached(now, item.to), n > 0, runs)


class PlanOverview(NamedTuple):
    """The plan from its files, with the states from the journal."""

    plan: str
    goals: tuple[tuple[str, str, str], ...]  # phase, its goal, its state
    items: tuple[PlanItem, ...]
    seconds_left: float = 0.0  # of the whole plan
    data: tuple[DataPlace, ...] = ()

    @classmethod
    def of(cls, plan: Any, snapshot: Snapshot | None, now: datetime, only: str | None = None) -> PlanOverview:
        states = snapshot.states if snapshot is not None else {}
        goals = tuple((phase.name, phase.goal, states.get(phase.id, (PENDING,))[0]) for phase in plan.phases if only in (None, phase.id))
        items = tuple(item for item in plan_items(plan, snapshot) if only in (None, f"phase/{item.phase}"))
        return cls(plan.name, goals, items, soaks.seconds_left(soaks.timeline(plan), states, now), () if only else places_of_data(plan))

    @property
    def left(self) -> list[str]:
        return [item.subject for item in self.items if not item.reached]

    def names(self) -> list[str]:
        return [item.subject for item in self.items]

    def document(self) -> dict[str, Any]:
        return {
            "kind": "Itinerary",
            "plan": self.plan,
            "durationSeconds": self.seconds_left,
            "data": [place.document() for place in self.data],
            "phases": [
                {
                    "phase": name,
                    "goal": goal,
                    "state": state,
                    "items": [
                        {
                            "subject": item.subject,
                            "method": item.method,
                            "state": item.state,
                            "to": item.to,
                            "there": item.reached,
                            "side_by_side": item.parallel,
                        }
                        for item in self.items
                        if item.phase == name
                    ],
                }
                for name, goal, state in self.goals
            ],
        }

    def blocks(self, *, wide: bool) -> list[Block]:
        rows: list[tuple[str, ...] | Rule] = []
        for name, goal, state in self.goals:
            rows.append(Rule(f"{name} ({state}){f': {goal}' if goal else ''}"))
            items = (item for item in self.items if item.phase == name)
            rows += [("✔" if item.reached else "○", item.subject, item.method, item.state, item.to, *[_note(item)] * wide) for item in items]
        out: list[Block] = [
            Line(f"Plan {self.plan}: {count(len(self.goals), 'phase')}, {count(len(self.items), 'item')}, {len(self.left)} left"),
            *map(Line, soaks.sentences(self.seconds_left)),
            Line(),
            Table((*_PHASE_COLUMNS, NOTE_COLUMN) if wide else _PHASE_COLUMNS, tuple(rows)),
            *data_blocks(self.data),
        ]
        following = next(iter(self.left), "")
        more = [Command(f"migrate plan {arguments(following)}", "shows its steps, each with its undo", "or:  ")] if following else []
        command = Command("migrate advance", "continues the next phase") if following else Command("migrate status", "names the next command")
        if len(self.left) == len(self.items) and following:
            return [*out, Line(), Command("migrate preflight", "runs the checks; changes nothing"), command._replace(label="then:"), *more]
        return [*out, Line(), command, *more]


def _note(item: PlanItem) -> str:
    return ", ".join(text for text, true in (("in parallel with the item above", item.parallel), (f"runs {item.runs}", item.runs)) if true)


# ---- the steps of one subject ----

_SIGNS = {"+": "to add", "~": "to change", "-": "to remove", "?": "to check or confirm"}
_WORDS = {"moves": "How", "trial": "Trial", "back": "Rollback", "products": "Products"}
_STEP_COLUMNS = (
    Column("#"),
    Column("TRANSITION"),
    Column("STEP"),
    Column("DOWN", marks=True),
    Column("CHANGES", folds=True, below=True),
    Column("UNDO", folds=True, below=True),
)


class PlanPreview(NamedTuple):
    """`migrate plan`: every step that would run, each with its undo, and where the app is down.

    The recipe as it would run now; `view` comes from the session.
    """

    view: Any
    world: str = ""

    def names(self) -> list[str]:
        return [row.name for row in self.view.lines]

    def document(self) -> dict[str, Any]:
        view = self.view
        return {
            "kind": "MigrationPlan",
            "subject": view.subject,
            "method": view.method,
            "from": view.state,
            "world": self.world,
            "planHash": view.plan_hash,
            "outageBudgetSeconds": view.outage,
            "words": dict(view.words),
            "steps": [{"step" if key == "name" else key: value for key, value in vars(row).items()} for row in view.lines],
        }

    def blocks(self, *, wide: bool) -> list[Block]:
        view = self.view
        title = ", ".join(filter(None, (f"Plan for {view.subject}", view.method and f"method {view.method}", view.state and f"from {view.state}")))
        out = [Line(text) for text in (title, words.world(self.world)) if text]
        if not view.lines:
            return [*out, Line("Nothing to do.")]
        is_short = view.subject.startswith("task/") and view.method != RELOCATE  # its commands are what the operator wants to see
        if wide or is_short:
            return [*out, Line(), Table(_STEP_COLUMNS, tuple(self._rows())), Line(), *self._summary()]

        details = Command(f"migrate plan {arguments(view.subject)} -o wide", "shows each object and its undo", "or:  ")
        problems = [Line(problem, prefix="! ") for problem in view.problems]
        return [*out, Line(), activities(view, self._switchover()), Line(), *problems, *self._summary(), details]

    def _switchover(self) -> Rule:
        meaning = "the app runs on the other node" if self.view.method == RELOCATE else "from here new writes go to Talos"
        return Rule(f"---- switchover: {meaning}. To roll back: migrate rollback {arguments(self.view.subject)}")

    def _rows(self) -> list[tuple[str, ...] | Rule]:
        out: list[tuple[str, ...] | Rule] = []
        last, switchover = "", next((row for row in self.view.lines if row.switchover), None)
        for row in self.view.lines:
            if row is switchover:
                out.append(self._switchover())
            changes = " ".join(part for part in (row.sign, "asks the operator:" if row.object == "you" else row.object, row.change) if part)
            out.append((str(row.n), "" if row.transition == last else row.transition, row.name, "▌" if row.down else "-", changes, row.undo or "-"))
            last = row.transition
        return out

    def _summary(self) -> list[Block]:
        view = self.view
        signs = [row.sign for row in view.lines]
        counts = [f"{signs.count(sign)} {word}" for sign, word in _SIGNS.items() if sign in signs]
        otherwise = " Apps that run on it can be interrupted." if view.subject.startswith("node/") else " No downtime expected."
        if view.subject.startswith("app/") and any(row.transition == "committed" and row.name == "confirm" for row in view.lines):
            otherwise = " The commit can restart its Pods."
        is_down = view.outage and any(row.down for row in view.lines)
        down = f" The app is down during some steps (limit {duration(view.outage)})." if is_down else otherwise
        typed = arguments(view.subject)
        return [
            Line((", ".join(counts) or "Nothing to change") + f".{down}"),
            *(Line(f"{label}: {view.words[key]}") for key, label in _WORDS.items() if view.words.get(key)),
            Command(f"migrate advance {typed}", "continues until it is safe to wait"),
            Command(f"migrate preflight {typed}", "runs the checks, changes nothing", "or:  "),
        ]


# ---- the table of `migrate plan app NAME` ----


_COLUMNS = (Column("TO STATE"), Column("WHAT HAPPENS"), Column("DOWN", marks=True), Column("UNDO", folds=True))
_WITHOUT_UNDO = {OnRollback.STAYS: "none: it stays", OnRollback.IMPOSSIBLE: "none is possible", OnRollback.NOTHING: "-"}


@dataclass
class _Row:
    state: str
    title: str
    is_down: bool
    undo: str = "-"


def activities(view: Any, switchover: Rule) -> Table:
    """`view`: see `moves/control/preview.py`. `switchover` is drawn before the step that lets users write on Talos."""
    rows: list[_Row | Rule] = []
    for line, item in zip(view.lines, view.items, strict=True):
        if line.switchover and switchover not in rows:
            rows.append(switchover)
        if not (title := "Ask you" if isinstance(item, (Confirm, Question)) else activity_of(item).text):
            continue
        row = rows[-1] if rows else None
        if not isinstance(row, _Row) or (row.state, row.title) != (line.transition, title):
            rows.append(row := _Row(line.transition, title, line.down))
        if row.undo == "-" or (isinstance(item, Step) and item.on_rollback is OnRollback.IMPOSSIBLE):
            row.undo = _undo(item)
    return Table(_COLUMNS, tuple(row if isinstance(row, Rule) else (row.state, row.title, "▌" if row.is_down else "", row.undo) for row in rows))


def _undo(item: Item) -> str:
    if not isinstance(item, Step):
        return "-"
    return _WITHOUT_UNDO.get(item.on_rollback) or activity_of(Undo(item)).text or "in the rollback"
