"""Answers questions about a subject from the plan, the journal and the connected systems."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cache
from itertools import takewhile
from typing import TYPE_CHECKING, Any

from portkey_migrate.apps.gitops import platforms
from portkey_migrate.apps.platform.installation import DOWNLOAD_CHARTS_TASK, charts_of_plan
from portkey_migrate.core import items
from portkey_migrate.core.cluster.context import Context, Memory, keep_only
from portkey_migrate.core.cluster.shared_context import SharedReads
from portkey_migrate.core.errors import NoMethod, UnknownName, Usage
from portkey_migrate.core.migration import Ahead, Migration, PlannedCall
from portkey_migrate.core.model import App, Entry, Inventory, Node, Plan, Ref, Task
from portkey_migrate.core.model.relocation import RELOCATE
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.core.model.tasks import NOWHERE
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.core.text import shell_word
from portkey_migrate.inspection.assignment.reading import unassigned_objects
from portkey_migrate.inspection.nodes.node_liveness import NodesOfApp
from portkey_migrate.inspection.platform.provided import look_ahead
from portkey_migrate.journal import outages, state_files, waits
from portkey_migrate.journal.rows import Row, Subject, Transition, recorded_method
from portkey_migrate.journal.to_undo import transitions_to_undo
from portkey_migrate.moves import kinds, methods, registry
from portkey_migrate.moves.checks.permissions import calls_of
from portkey_migrate.moves.kinds import last_server
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.recorded.copies_back import target_has_writes
from portkey_migrate.moves.recorded.rollback_rows import step_without_undo, switchover_attempted
from portkey_migrate.moves.recorded.stored_recipes import RollbackRecipe, decode
from portkey_migrate.moves.state_machines.lifecycle import Lifecycle
from portkey_migrate.moves.subjects.shared_steps import SharedSteps

if TYPE_CHECKING:
    from portkey_migrate.core.ports import Ports, System
    from portkey_migrate.journal.writer import Journal


@dataclass
class Subjects:
    """The subjects of one command.

    `connect` returns the systems and their identities. It raises `WrongCluster` if a cluster is not the pinned one.
    """

    plan: Plan
    journal: Journal
    connect: Callable[[], tuple[Mapping[str, System], Mapping[str, tuple[str, str]]]]
    ports: Ports
    new_context: Callable[..., Context] = Context  # a command that changes nothing can use `core/cluster/shared_context.py`
    look_ahead: Callable[[Subjects], Ahead] = field(kw_only=True)  # `LookAhead`, which asks this class
    before_change: Callable[[str], None] = lambda _: None  # gets the name of the system; raises `Locked` if the Lease is lost
    _memories: dict[str, Memory] = field(default_factory=dict)  # by subject: what this command has seen of its nodes

    def __post_init__(self) -> None:
        self.shared_steps = SharedSteps(self.journal, lambda subject: self.full_lifecycle(self.find(subject.id)).states)

    # ---- from the plan and the journal ----

    def find(self, id_: str) -> Subject:
        """The subject with its effective method and strategy: the recorded ones if it was begun, else the plan's."""
        try:
            known = self.journal.subject(id_)
        except KeyError:
            raise Usage(f"{id_} is neither in the plan nor in the journal", hint="migrate status") from None
        return replace(known, method=self.recorded_method(known) or self.plan.method_of(id_) or known.method, strategy=self.strategy(known))

    def recorded_method(self, subject: Subject) -> str:
        """The method that the subject was begun with. "" if it was not begun."""
        newest = next(reversed(self.journal.transitions(subject.id)), None)
        return recorded_method(newest, at_first=newest is not None and subject.state == kinds.lifecycle(subject.kind, newest.method).first)

    def strategy(self, subject: Subject) -> str:
        """The effective strategy, also of a subject that does not come from `find`."""
        if subject.strategy:
            return subject.strategy
        return self.journal.transitions(subject.id)[-1].strategy if self.recorded_method(subject) else self.plan.strategy_of(subject.id)

    def method(self, subject: Subject) -> Method:
        """The method of a subject. One that was begun has the rollback that its move has stored."""
        if (stored := self.rollback_recipe(subject)) is not None:
            return stored.method(methods.method_for(subject.method, self.strategy(subject)))
        return self.todays_method(subject)

    def rollback_recipe(self, subject: Subject) -> RollbackRecipe | None:
        """The stored recipe of a subject that was begun."""
        stored = self.journal.rollback_recipe(subject.id)
        return decode(stored) if stored and self.recorded_method(subject) == subject.method else None

    def next_rollback_recipe(self, subject: Subject, inventory: Inventory | None) -> RollbackRecipe:
        """The recipe that the next transition forward stores."""
        recipe, earlier = RollbackRecipe.of(self.todays_method(subject), self.entry(subject), inventory), self.rollback_recipe(subject)
        return recipe if earlier is None else recipe.following(earlier, lambda state: [row for _, row in self.started_rows(subject, state)])

    def todays_method(self, subject: Subject) -> Method:
        """The method as this version has it."""
        built = methods.method_for(subject.method, self.strategy(subject))
        if built is None and self.recorded_method(subject):
            version, can_return = self.journal.transitions(subject.id)[-1].tool_version, self.rollback_recipe(subject) is not None
            raise UnknownName(
                f"{subject.id} was begun with method {subject.method!r}, which this version does not know",
                why=f"portkey-migrate {version} began it, and only that method can continue{'' if can_return else ' or roll back'}",
                hint=f"migrate {'rollback' if can_return else 'history'} {subject.id}",
            )
        if built is None:
            raise NoMethod(f"{subject.id} has no steps{f' (method {subject.method})' if subject.method else ''}", hint="migrate plan")
        return built

    def full_lifecycle(self, subject: Subject) -> Lifecycle:
        """The lifecycle with every state of the kind, also those that the subject's method skips."""
        return kinds.lifecycle(subject.kind, subject.method, self.strategy(subject))

    def lifecycle(self, subject: Subject) -> Lifecycle:
        """The lifecycle with the states of the subject's method."""
        method = self.method(subject)
        return self.full_lifecycle(subject).of([*kinds.typical_recipe(method, self.entry(subject))], method.outage_states)

    def reached(self, id_: str, state: str) -> bool:
        subject = self.find(id_)
        return self.full_lifecycle(subject).reached(subject.state, state)

    def goal(self, id_: str) -> str | None:
        """The next state to which the plan takes a subject."""
        planned = (item for phase in self.plan.phases for row in phase.items for item in row if item.subject == id_)
        return next((item.to for item in planned if not self.reached(id_, item.to)), None)

    def entry(self, subject: Subject) -> Entry:
        """What the plan says about the subject. If it is no longer in the plan: what its transitions recorded."""
        recorded, text = self._recorded(subject), self._recorded_text(subject)
        entry = kinds.by_name(subject.kind).entry(self.plan, subject.name, subject.method, recorded, text)
        return replace(entry, strategy=self.strategy(subject)) if isinstance(entry, App) else entry

    def inventory(self, subject: Subject) -> Inventory | None:
        """The objects of the subject, as its latest transition recorded them."""
        return kinds.by_name(subject.kind).restore(self._recorded(subject))

    def of_source(self) -> Subjects:
        """The same subjects with K3s alone, for questions about all apps. All their contexts share one reading, which they never renew."""

        def connect() -> tuple[Mapping[str, System], Mapping[str, tuple[str, str]]]:
            systems, identity = self.connect()
            has_disks = any(app.keeps_disks for app in self.plan.apps.values())  # the machines are connected only on first use
            return {name: systems[name] for name in (*systems, *(["hosts"] if has_disks else [])) if name != "target"}, identity

        return replace(self.sharing_reads(), connect=cache(connect))

    def sharing_reads(self) -> Subjects:
        """The same subjects, with contexts that share one reading."""
        return self if self.new_context is not Context else replace(self, new_context=SharedReads(all_namespaces=True))

    def _recorded(self, subject: Subject) -> Mapping[str, Any]:
        return next((transition.found for transition in reversed(self.journal.transitions(subject.id)) if transition.found), {})

    def _recorded_text(self, subject: Subject) -> str:
        """The question or the check of a task that the plan no longer describes."""
        if self.plan.method_of(subject.id) == subject.method:
            return ""
        rows = [row for transition in self.journal.transitions(subject.id)[-1:] for row in self.journal.rows(transition.id)]
        return next((str(row.item.get("question") or row.item.get("id") or "") for row in rows), "")

    def soaks(self, subject: Subject) -> bool:
        """Whether the subject is in its soak and the time is not over yet."""
        waits = subject.state in self.full_lifecycle(subject).soaks
        return waits and subject.soak_until is not None and self.ports.clock.now() < subject.soak_until

    def needs(self, subject: Subject, id_: str) -> bool:
        """Whether a subject that was begun needs another one."""
        entry = self.plan.entry(subject.id)
        if not any(need.subject == id_ for need in (entry.needs if entry is not None else ())):
            return False
        return subject.state != self.full_lifecycle(subject).first or self.journal.open_transition(subject.id) is not None

    # ---- what can be undone ----

    def started_rows(self, subject: Subject, back_to: str) -> list[tuple[Transition, Row]]:
        """The attempted rows that a rollback to this state has to undo, the oldest first.

        A node's also include the steps on K3s that had nothing to send. If K3s had already ended, the machine was switched off all the same.
        """
        states = self.full_lifecycle(subject).states
        if subject.kind != "node":
            return self.journal.started_rows(subject.id, back_to, states)
        moves = transitions_to_undo(self.journal.transitions(subject.id), back_to, states)
        rows = ((move, row) for move in moves for row in self.journal.rows(move.id))
        return [(move, row) for move, row in rows if row.attempt or (row.change is not None and row.change.ref.system in ("source", "hosts"))]

    def switchover_attempted(self, subject: Subject) -> bool:
        """Whether the switchover was attempted since the subject was prepared."""
        return switchover_attempted(row for _, row in self.started_rows(subject, self.full_lifecycle(subject).rollback_state))

    def step_without_undo(self, subject: Subject, back_to: str) -> str:
        """The name of the step because of which a rollback to this state is impossible, or ""."""
        return step_without_undo(row for _, row in self.started_rows(subject, back_to))

    def needs_operator_after_failure(self, subject: Subject) -> bool:
        """Whether a failed move stops for the operator instead of rolling back automatically."""
        life = self.lifecycle(subject)
        if not self.method(subject).rolls_back or (subject.state in life.gates and life.is_past_prepared(subject.state)):
            return True  # it has rested there, and a rollback would lead further back
        return self.switchover_attempted(subject) or bool(self.step_without_undo(subject, self.full_lifecycle(subject).rollback_state))

    # ---- with the clusters ----

    def context(self, subject: Subject, transition: Transition | None = None, *, looks_ahead: bool = False) -> Context:
        """What checks and steps can read. `transition`: the transition that continues, with its recorded inventory.

        `looks_ahead`: the subject does not move now, so checks count on what the plan does before it.
        """
        method, kind, entry = methods.method_for(subject.method, self.strategy(subject)), kinds.by_name(subject.kind), self.entry(subject)
        systems, identity = self.connect() if method is None or method.connects else ({}, {})
        started_rows = self.started_rows(subject, self.full_lifecycle(subject).first)
        context = self.new_context(
            subject.id, "", self.ports.clock, systems, self.ports.transport.fetch, self.ports.run,
            entry if isinstance(entry, App) else None, entry if isinstance(entry, Task) else None, identity=identity, plan=self.plan,
            changes={row.name: row.change for _, row in started_rows if row.change is not None},
            results=self._results(subject, started_rows), memory=keep_only(self._memories.setdefault(subject.id, {}), NodesOfApp),
            node=entry if isinstance(entry, Node) else None,
            ports=self.ports, migration=_RecordedMigration(self),
        )  # fmt: skip
        context.migration = _MigrationOfSubject(self, subject, entry, context)
        context.rollback_seconds = method.rollback_seconds if method is not None else 0.0
        if looks_ahead:
            look_ahead(context, subject.id)
        recorded = kind.restore(transition.found) if transition is not None else None
        if recorded is None and (subject.state != self.full_lifecycle(subject).first or transition is not None):
            recorded = self.inventory(subject)
        context.subject_inventory = recorded or context.migration.discover()
        platforms_of = context.inventory.platforms if context.inventory is not None else self.plan.platforms
        context.products = platforms.names(platforms_of)
        return context

    def phase_context(self, id_: str) -> Context:
        """A context without a plan entry, for the `done-when` checks of a phase."""
        systems, identity = self.connect()
        return self.new_context(
            id_, "", self.ports.clock, systems, self.ports.transport.fetch, self.ports.run, identity=identity, plan=self.plan,
            products=platforms.names(self.plan.platforms),
            ports=self.ports, migration=_RecordedMigration(self),
        )  # fmt: skip

    def has_expired(self, subject: Subject) -> bool:
        """Whether a finished task has to be done again, because its result is too old or incomplete."""
        life, method = self.full_lifecycle(subject), methods.method_for(subject.method, self.strategy(subject))
        if not life.repeats or subject.state != life.states[-1] or method is None:
            return False
        if method.needs_k3s and last_server(self.journal):
            return False
        # The automatic rollback of a failed repetition renews nothing.
        newest = next((move for move in reversed(self.journal.transitions(subject.id)) if move.outcome == "done" and not move.by_itself), None)
        if method.expires_after and newest is not None and newest.ended is not None:
            return (self.ports.clock.now() - newest.ended).total_seconds() > method.expires_after
        if method.expires_with_rollback and newest is not None and self._rolled_back_since(newest):
            return True
        if not method.expiry_checks:
            return method is DOWNLOAD_CHARTS_TASK and newest is not None and self._lacks_a_chart(subject, newest)
        at = self.context(subject).refresh()
        return not all(registry.check_by_id(id_).run(at).passes for id_ in method.expiry_checks)

    def announces_switchover(self, subject: Subject) -> bool:
        """Whether the operator has to know that users are switched over now. Not again, and not if all apps start together."""
        return subject.method != RELOCATE and not self.method(subject).outage_task and not self.switchover_attempted(subject)

    def _rolled_back_since(self, earlier: Transition) -> bool:
        """Whether an app was rolled back after a transition."""
        apps = [subject.id for subject in self.journal.subjects() if subject.serves and subject.kind == "app"]
        return any(move.direction == "back" and move.id > earlier.id for id_ in apps for move in self.journal.transitions(id_))

    def _lacks_a_chart(self, subject: Subject, download: Transition) -> bool:
        """Whether the plan has yet to install a chart with a command that a download did not have."""
        downloaded = [stored_items.from_data(row.item) for row in self.journal.rows(download.id)]
        task = self.entry(subject)
        charts = charts_of_plan(task) if isinstance(task, Task) else []
        return any(chart not in downloaded and not self.reached(f"task/{chart.task}", "done") for chart in charts)

    def others_have_stopped(self, subject: Subject) -> bool:
        """Whether the downtime of all apps together has begun with another app."""
        together = [one for one in self.journal.subjects() if one.id != subject.id and one.kind == subject.kind and self.method(one).outage_task]
        return any(self.full_lifecycle(one).is_past_prepared(one.state) for one in together)

    def _results(self, subject: Subject, started_rows: Sequence[tuple[Transition, Row]]) -> dict[str, CheckResult]:
        """Results of checks and steps since the current move began, for example on which node the app ran."""
        since = min((transition.id for transition, _ in self.started_rows(subject, self.full_lifecycle(subject).rollback_state)), default=None)
        out: dict[str, CheckResult] = {}
        for transition in {transition.id: transition for transition, _ in started_rows}.values():
            if since is not None and transition.id >= since:
                for row in self.journal.rows(transition.id):
                    if row.result is not None:
                        item = stored_items.from_data(row.item)
                        out[item.check if isinstance(item, items.Check) else row.name] = row.result
        return out


class _RecordedMigration(Migration):
    """Answers the questions of checks and steps from the journal."""

    def __init__(self, subjects: Subjects) -> None:
        self._subjects = subjects
        self.read_again()

    def read_again(self) -> None:
        """The systems are read at the first question, so a later context reads them anew."""
        shared = cache(self._subjects.sharing_reads)
        self._source = cache(lambda: shared().of_source())
        self._ahead = cache(lambda: self._subjects.look_ahead(shared()))

    def reached(self, subject: str, state: str) -> bool:
        return self._subjects.reached(subject, state)

    def has_open_rollback(self, subject: str) -> bool:
        transition = self._subjects.journal.open_transition(subject)
        return transition is not None and transition.direction == "back"

    def recorded(self, subject: str) -> Inventory | None:
        found = self._subjects.find(subject)
        return None if found.serves == NOWHERE else self._subjects.inventory(found)

    def ever_recorded(self, subject: str) -> Sequence[Inventory]:
        kind = kinds.by_name(subject.partition("/")[0])
        found = (kind.restore(move.found) for move in self._subjects.journal.transitions(subject) if move.outcome != "blocked")
        return [inventory for inventory in found if inventory is not None]

    def rows_since_done(self, subject: str) -> Sequence[Row]:
        journal = self._subjects.journal
        moves = takewhile(lambda move: (move.direction, move.outcome) != ("forward", "done"), reversed(journal.transitions(subject)))
        return [row for move in moves for row in journal.rows(move.id) if row.attempt]

    def expected(self, subject: str) -> Inventory | None:
        return self._source().context(self._subjects.find(subject)).subject_inventory

    def passed_entry_check(self, subject: str, check: str) -> CheckResult | None:
        return self._subjects.journal.passed_entry_check(subject, check)

    def result_of_row(self, subject: str, name: str) -> CheckResult | None:
        journal = self._subjects.journal
        rows = [row for transition in journal.transitions(subject) for row in journal.rows(transition.id)]
        return next((row.result for row in reversed(rows) if row.name == name and row.done_at is not None), None)

    def sent_rows(self, kind: str = "") -> Sequence[Row]:
        return self._subjects.journal.sent_rows(kind)

    def ahead(self) -> Ahead:
        return self._ahead()

    def unassigned(self) -> Sequence[str]:
        return unassigned_objects(self._source().phase_context("K3s"))


class _MigrationOfSubject(_RecordedMigration):
    """Also answers the questions about the move of one subject. Its inventory and its calls are read once."""

    def __init__(self, subjects: Subjects, subject: Subject, entry: Entry, context: Context) -> None:
        super().__init__(subjects)
        self._subject, self._context = subject, context
        data = subjects.method(subject).guarantee.data
        self._discover = cache(lambda: kinds.by_name(subject.kind).discover(entry, context, data))
        self._calls = cache(lambda: calls_of(subjects.method(subject), entry, context))

    def discover(self) -> Inventory | None:
        return self._discover()

    def planned_calls(self) -> Sequence[PlannedCall]:
        return self._calls()

    def target_has_writes(self) -> bool:
        return target_has_writes(self._subjects.journal, self._subject.id, self._subjects.full_lifecycle(self._subject).first)

    def is_down(self) -> bool:
        return outages.is_down(self._subjects.journal.transitions(self._subject.id))

    def start_of_downtime(self) -> datetime | None:
        return waits.start_of_count(self._subjects.journal.transitions(self._subject.id))

    def end_of_row(self, name: str) -> datetime | None:
        journal = self._subjects.journal
        if (began := self.start_of_downtime()) is None:
            return None
        ends = []
        for move in journal.transitions(self._subject.id):
            if move.ended is None or move.ended >= began:
                ends += [row.done_at for row in journal.rows(move.id) if row.done_at and row.name.partition("#")[0] == name]
        return max((end for end in ends if end >= began), default=None)

    def other_users(self, ref: Ref, step: str = "") -> Sequence[str]:
        return self._subjects.shared_steps.other_users(self._subject.id, ref, step)

    def as_script(self, name: str, command: str) -> str:
        script = state_files.page_of(self._subjects.journal.state, name).with_suffix(".sh").absolute()
        try:
            replace_file(script, f"{command}\n".encode())
        except OSError:
            return command
        return f"sh {shell_word(script)}"

    def run_check(self, id_: str) -> CheckResult:
        return registry.check_by_id(id_).run(self._context.refresh())
