"""`migrate init --replan`: reads the clusters again, and changes the plan where the owner has not decided otherwise and nothing has begun."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple

from portkey_migrate.commands.session import init, plan_folder, session
from portkey_migrate.commands.session.connections import Connections
from portkey_migrate.commands.session.init_machines import Unread, unread_machines, with_facts
from portkey_migrate.commands.session.plan_files import load_draft
from portkey_migrate.commands.session.prompts import Options
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Holder, PlanInvalid, Refused
from portkey_migrate.core.model import Plan, value_at
from portkey_migrate.core.text import listed
from portkey_migrate.journal import lock, seal, state_files
from portkey_migrate.journal.queries import ReadOnlyJournal
from portkey_migrate.journal.rows import Subject, recorded_method
from portkey_migrate.moves import kinds
from portkey_migrate.moves.order.proof import prove, read_needs
from portkey_migrate.moves.order.remedies import Obstacle
from portkey_migrate.moves.state_machines.phase import CLOSED, SOAKING
from portkey_migrate.planning.files.files import files
from portkey_migrate.planning.home import Home, summary
from portkey_migrate.planning.replanning import under_way
from portkey_migrate.planning.replanning.differences import Difference, differences
from portkey_migrate.planning.replanning.drafts import Draft
from portkey_migrate.planning.replanning.phase_texts import with_phases
from portkey_migrate.planning.replanning.versions import Version, Versions
from portkey_migrate.planning.talos import schematics
from portkey_migrate.systems.talos.schematics import upload_lines


class Replanned(NamedTuple):
    """What a run has changed, or would change."""

    read: str  # one sentence about the clusters
    changes: Sequence[Difference]
    kept: Sequence[str]  # edits that stand against a new proposal
    obstacles: Sequence[Obstacle]  # of the order
    undecided: int
    is_dry_run: bool
    is_under_way: bool
    knows_edits: bool  # whether `state/` has what `init` had written
    previous: str  # the folder with the replaced files; "": none was replaced
    upload: Sequence[str]  # the lines of the command that gives new schematics to the Image Factory
    unread: Unread | None


def replan(folder: Path, state: Path, options: Options, request: init.Request, *, is_dry_run: bool, progress: Callable[[str], None]) -> Replanned:
    """The lock keeps each other command from beginning something meanwhile."""
    connections = init.connect(request, folder, options)
    ports = connections.ports
    state_files.make_folder(state)
    with lock.held(state, Holder(ports.ids.who(), ports.ids.host(), ports.ids.pid(), ports.clock.now())):
        seal.refuse_untrusted(state, connections.name)
        return _Replanning(folder, state, options, request, connections, progress).run(is_dry_run=is_dry_run)


@dataclass
class _Replanning:
    folder: Path
    state: Path
    options: Options
    request: init.Request
    connections: Connections
    progress: Callable[[str], None]

    def run(self, *, is_dry_run: bool) -> Replanned:
        versions = self._versions()
        owners = versions.owners
        with_known_subjects = filter(lambda phase: phase.rows, (phase.only(owners.has) for phase in owners.phases))
        plan, _ = self._load(Version(with_phases(owners.texts, [*with_known_subjects], [phase.name for phase in owners.phases])))
        home = self._home(versions, plan)
        proposed = under_way.new_entries(home, versions) if versions.is_under_way else Version(files(home))
        beside = plan_folder.read_files(self.folder, proposed.texts)
        versions = replace(versions, owners=Version({**beside, **owners.texts}))
        draft, obstacles = self._choose(home, plan, versions, proposed)
        _, undecided = self._load(draft.version, is_new=True)
        changes = differences(versions.owners, draft.version, draft.phases)
        is_written = not is_dry_run and draft.version.texts != versions.owners.texts
        if not is_dry_run:
            self._write(home, versions, draft.version, proposed)
        has_new_schematic = any(change["place"] in schematics.files(home) for change in changes) if home.converted else False
        return Replanned(
            read=init.sentence_about(home),
            changes=changes,
            kept=draft.kept,
            obstacles=obstacles,
            undecided=len(undecided),
            is_dry_run=is_dry_run,
            is_under_way=versions.is_under_way,
            knows_edits=bool(versions.wrote.texts),
            previous=str(self.state / plan_folder.PREVIOUS) if is_written else "",
            upload=upload_lines([*schematics.files(home)] if has_new_schematic else []),
            unread=None if versions.is_under_way else unread_machines(home, self.connections.settings),
        )

    def _versions(self) -> Versions:
        journal = ReadOnlyJournal(self.state)
        subjects = journal.subjects()
        begun = {subject.id for subject in subjects if subject.kind != "phase" and _has_begun(subject, journal)}
        ended = {subject.name for subject in subjects if subject.kind == "phase" and subject.state in (SOAKING, CLOSED)}
        wrote = plan_folder.load_proposal(self.state)
        return Versions(Version(wrote.files), wrote.choices, Version(plan_folder.read_files(self.folder, wrote.files)), begun, ended)

    def _home(self, versions: Versions, plan: Plan) -> Home:
        """The home with the owner's answers. The options of the first run are read from the plan."""
        request = self.request
        if versions.is_under_way and (request.retired or request.overlays or request.strategy not in ("", plan.strategy)):
            what = "the migration is under way, so its strategy and its nodes stay as they are"
            raise Refused(what, why=f"it has begun with {listed(sorted(versions.begun))}", hint="migrate init --replan")
        home = init.read_home(replace(request, strategy=request.strategy or plan.strategy), self.connections, self.state)
        names = [machine.name for machine in home.machines]
        seen = (init.load_seen(self.state) or {}).get("machines", names)
        converts = bool(plan.nodes) and home.target is None
        retired = [name for name in names if converts and name in seen and name not in plan.nodes]
        boards = {name: node.board for name, node in plan.nodes.items() if node.board and name in names}
        answers = versions.answers(plan)
        if versions.is_under_way:
            home = replace(home, answers=answers, target=None if plan.nodes else home.target)
            return with_facts(home, self.connections, self.progress) if any(app.name not in plan.apps for app in home.apps) else home
        home = replace(home, answers=answers, retired=[*dict.fromkeys([*retired, *home.retired])], overlays={**boards, **home.overlays})
        command = [*request.command(self.options), "--replan"]
        return init.with_machines(home, self.connections, command, self.progress, were_read=self._read_before(versions))

    def _read_before(self, versions: Versions) -> Sequence[str]:
        """The nodes whose answers are in the plan. Without a record in state/, which is not in Git, a MAC address shows them."""
        with_mac = [name for name, node in versions.wrote.nodes.items() if isinstance(value_at(node, "mac"), str)]
        return [*(init.load_seen(self.state) or {}).get("read", with_mac)]

    def _choose(self, home: Home, plan: Plan, versions: Versions, proposed: Version) -> tuple[Draft, list[Obstacle]]:
        """The new plan, and the obstacle of its order. An order that the owner has made or begun stays unless only the proposed one works."""
        new_apps = under_way.for_new_apps(home, versions)
        if versions.is_under_way and new_apps and plan.moves_at_once:
            why = f"K3s has {listed(new_apps[0].subjects)}, which the plan does not include"
            raise Refused("no app can be added to an all-at-once migration that has begun", why=why, hint="migrate rollback all")
        with_own_order = Draft(versions, proposed, new_apps, keeps_order=True)
        if not versions.is_under_way and not (versions.has_own_order and _has_same_frame(plan, home, has_new_apps=bool(new_apps))):
            return Draft(versions, proposed, (), keeps_order=False), init.obstacles(home, self.connections)
        self.progress("Checking the order")
        obstacle = self._obstacle(with_own_order)
        if not obstacle or (versions.is_under_way and not self._can_reorder(plan, versions)):
            return with_own_order, obstacle
        if versions.is_under_way:
            with self._context(with_own_order) as context:
                proposed = under_way.with_order_of_the_rest(proposed, home, versions, read_needs(context))
        with_proposed_order = Draft(versions, proposed, (), keeps_order=False)
        other_obstacle = self._obstacle(with_proposed_order)
        if other_obstacle and (versions.wrote.texts or versions.is_under_way):
            return with_own_order, obstacle
        return with_proposed_order, other_obstacle

    def _can_reorder(self, plan: Plan, versions: Versions) -> bool:
        """The room on Talos is known only between two conversions, once the machines for its platform have joined."""
        states = {subject.id: subject.state for subject in ReadOnlyJournal(self.state).subjects()}
        by_phase = ([subject for subject in phase.subjects if subject.startswith("node/")] for phase in versions.owners.phases)
        first = next(filter(None, by_phase), [])
        begun = [subject for subject in versions.begun if subject.startswith("node/")]
        return bool(first) and not plan.moves_at_once and all(states.get(subject) == "joined" for subject in (*first, *begun))

    def _obstacle(self, draft: Draft) -> list[Obstacle]:
        """As `migrate preflight` would find it."""
        try:
            with self._context(draft) as context:
                result = prove(context)
        except PlanInvalid as error:
            return [Obstacle(error.faults[0], ())]
        return [] if result.passes else [Obstacle(result.message, ())]

    @contextmanager
    def _context(self, draft: Draft) -> Iterator[Context]:
        with plan_folder.copy_with(self.folder, draft.version.texts) as folder:
            plan, _ = load_draft(folder)
            with session.view(folder, self.state, self.options, draft=plan, connected=self.connections) as viewer:
                viewer.reads.widen()
                yield viewer.subjects.phase_context("K3s")

    def _load(self, version: Version, *, is_new: bool = False) -> tuple[Plan, list[str]]:
        """The plan, and its open decisions."""
        try:
            with plan_folder.copy_with(self.folder, version.texts) as folder:
                plan, undecided = load_draft(folder)
        except PlanInvalid as error:
            fault = next(fault for fault in (*error.faults, error.why) if fault not in error.undecided)
            what = "the new plan would not fit your edits" if is_new else "the plan has a fault"
            raise PlanInvalid(what, why=fault, hint="migrate init --replan" if is_new else "migrate lint", faults=error.faults) from None
        return replace(plan, home=str(self.folder.absolute())), undecided

    def _write(self, home: Home, versions: Versions, new: Version, proposed: Version) -> None:
        if new.texts != versions.owners.texts:
            plan_folder.replace_plan(self.folder, self.state, versions.owners.texts, new.texts)
        init.remember(home, self.connections, self.request)
        if home.answers and not versions.is_under_way:
            plan_folder.save_proposal(self.state, plan_folder.Proposal(proposed.texts, home.answers.choices))
            init.save(self.state, home, summary(home))


def _has_begun(subject: Subject, journal: ReadOnlyJournal) -> bool:
    newest = next(reversed(journal.transitions(subject.id)), None)
    return bool(recorded_method(newest, at_first=newest is not None and subject.state == kinds.lifecycle(subject.kind, newest.method).first))


def _has_same_frame(plan: Plan, home: Home, *, has_new_apps: bool) -> bool:
    """Whether the owner's order is one for today's strategy and machines. An evening has no place for a further phase."""
    same_machines = {*plan.k3s_machines} == {machine.name for machine in home.converted}
    return same_machines and plan.moves_at_once == home.all_at_once and not (home.all_at_once and has_new_apps)
