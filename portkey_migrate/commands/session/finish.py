"""`migrate finish`: lists what the migration has left, removes what is temporary, and writes the closing report."""

import shutil
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from portkey_migrate.apps.copies.rollouts import given_recreate
from portkey_migrate.apps.gitops.takeover import not_from_git
from portkey_migrate.apps.local_time.copies import added_for_the_zone
from portkey_migrate.apps.objects.temporary import LABEL
from portkey_migrate.apps.platform.installation import SnapshotFiles
from portkey_migrate.commands.report.drawing import formats
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.commands.report.finish import AppAtTheEnd, Ending, Listed
from portkey_migrate.commands.session import git, talos
from portkey_migrate.commands.session.connections import Connections
from portkey_migrate.commands.session.end_of_k3s import finish_has_begun, is_finished
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import MigrateError, Unreachable, Usage
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.model import AppInventory, NodeInventory, Ref
from portkey_migrate.core.model.kept_files import exposed
from portkey_migrate.core.model.relocation import RELOCATE
from portkey_migrate.core.model.talos_settings import taken_over_address
from portkey_migrate.core.model.tasks import FINISH, FINISH_TASK, ROLLING, CopiedObjects
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.core.text import listed
from portkey_migrate.data.copy.store import CLAIM
from portkey_migrate.data.relocation.ending import OLD_FOLDER, directories_that_stay, removal_of
from portkey_migrate.data.volumes.ceph import Blocklist
from portkey_migrate.data.volumes.host_path_fence import MakeHostPathPolicy
from portkey_migrate.data.volumes.retention import RestorePolicy
from portkey_migrate.inspection.workloads.images import is_still_pinned
from portkey_migrate.journal import file, outages
from portkey_migrate.journal.erased_disks import K3sDisk
from portkey_migrate.journal.rows import CheckRecord, Subject, Transition
from portkey_migrate.journal.to_undo import leftovers
from portkey_migrate.journal.way_back import Way
from portkey_migrate.moves.comparison import Record, compare
from portkey_migrate.moves.control.transitions import Outcome, Transitions
from portkey_migrate.moves.finish.discovery import kept_files, retained_volumes, sent_steps, stores
from portkey_migrate.moves.finish.losses import left_behind, losses_of
from portkey_migrate.moves.finish.single_copies import single_copies
from portkey_migrate.moves.kinds import last_server
from portkey_migrate.moves.questions.questions import ask
from portkey_migrate.moves.rebuild.page import read_rebuild
from portkey_migrate.moves.recipes.finish import DISKS, refs_of
from portkey_migrate.moves.recipes.leftovers import EMPTY_NAMESPACE, KEPT_FILES
from portkey_migrate.moves.rollback.k3s_disks import k3s_disk_of, way_back_of
from portkey_migrate.moves.state_machines.app import FORGOTTEN
from portkey_migrate.moves.state_machines.phase import CLOSED
from portkey_migrate.moves.triggers.finish import Finish, Reclaim
from portkey_migrate.systems.k3s import object_file
from portkey_migrate.traffic.addresses.steps import ForAddress
from portkey_migrate.traffic.answers import checks as answers_checks
from portkey_migrate.traffic.answers.record import Severity, severity_of

REPORT = "closing-report.md"
_TALOS, _K3S, _HERE = "Talos", "K3s", "this computer"
_PLACES = {"source": _K3S, "target": _TALOS, "ceph": "Ceph", "proxmox": "Proxmox"}
_KINDS = {
    LABEL: "label of a namespace",
    EMPTY_NAMESPACE: "Namespace of a stand-in",
    KEPT_FILES: "replaced files",
    OLD_FOLDER: "old directory of a PVC that has changed its node",
    CLAIM: "claim with replaced files",
    RestorePolicy.kind: "the policy Retain of a volume",
    **dict.fromkeys(DISKS, "disk of K3s"),
}
#: The folders of state/ that only a move or a rollback reads.
_FOLDERS = {"undo": "rollback runbooks", "charts": "downloaded charts"}
_RECREATES = "rollout strategy Recreate in place of the default"
_PINNED = "pinned to the digests that K3s ran, until you set their tags again"
_SHOWN = 12
_FINISHED = "The migration is finished. The Pods of deleted objects may need a minute to end."


@dataclass
class Finisher:
    """One run. Each part can be repeated, so the same command continues after a kill."""

    transitions: Transitions
    connections: Connections
    state: Path

    def __post_init__(self) -> None:
        self.subjects, self.journal, self.plan = self.transitions.subjects, self.transitions.subjects.journal, self.transitions.subjects.plan
        kind, name = FINISH_TASK.split("/")
        self._task = Subject(kind, name, "todo", 0, FINISH, position=-1, strategy=ROLLING)
        if self.plan.entry(FINISH_TASK) is not None:
            raise Usage(f"`migrate finish` needs the name of {FINISH_TASK}", why="give that task of the plan another name", hint="migrate lint")

    def preview(self) -> Ending:
        """What a run would do. Raises its refusal."""
        if finish_has_begun(self.journal):
            return self._recorded()
        found: list[Ending] = []
        model = self._model(lambda context, records: found.append(self._ahead(context, records)))
        if not model.is_allowed():
            refusal = model.refusals[0]
            if refusal.proposes("migrate finish"):
                refusal.hint = "migrate finish --dry-run"
            raise refusal
        return found[0]

    def run(self, show: Callable[[Ending], None]) -> Outcome:
        """`show` gets the list before the operator is asked."""
        already_read: list[str] = []

        def confirm(context: Context, records: Sequence[CheckRecord]) -> None:
            show(ahead := self._ahead(context, records))
            already_read.extend(ahead.warnings if self.subjects.ports.operator.can_answer(severe=True) else ())
            ask(self.transitions.subjects, "Finish the migration? This cannot be undone.", "migrate finish", typed=True)
            for subject in self.journal.subjects():  # an app that was forgotten has had no move that would have done this
                self.transitions.remove_trial(subject.id)

        try:
            if not finish_has_begun(self.journal):
                with self.transitions.execution.moving(FINISH_TASK):
                    self._model(confirm).fire()
            elif not is_finished(self.journal):
                self.transitions.advance(FINISH_TASK)
        except MigrateError as error:
            if error.proposes(arguments(FINISH_TASK)) or (finish_has_begun(self.journal) and not error.hint):
                error.hint = "migrate finish"
            raise
        return self._close(already_read)

    def _model(self, confirm: Callable[[Context, Sequence[CheckRecord]], None]) -> Finish:
        life = self.subjects.full_lifecycle(self._task)
        return Finish(life, self._task, life.states[-1], self.transitions.execution, self.transitions.fail, life.states[-1], confirm)

    def _close(self, already_read: Sequence[str]) -> Outcome:
        """`already_read`: the warnings that the operator has just seen above the question."""
        for app in self._apps():
            if app.state == "committed":
                Reclaim(self.subjects.full_lifecycle(app), app, "reclaimed", self.journal).fire()
        ending, report = self._recorded(), self.state / REPORT
        with file.writing(report):
            replace_file(report, formats.render(ending, "markdown", Terminal()).encode())
            for folder in self._folders():
                shutil.rmtree(folder)
        warnings = (f"Warning: {warning}." for warning in ending.warnings if warning not in already_read)
        pages = (f"What was removed, what stays, and what is left for you to do: {report}", *self._write_talos_files(), *self._write_rebuild())
        return Outcome(FINISH_TASK, "done", lines=(_FINISHED, *warnings, *pages, "To check that each app answers: migrate guard"))

    def _write_rebuild(self) -> list[str]:
        """Addresses move after the last `migrate git`, so its page is written again. That of a rehearsal stays out of the owner's folder."""
        home = Path(self.plan.home) if self.connections.name == "real" else self.state
        try:
            page = git.write_rebuild(read_rebuild(self.subjects.phase_context(FINISH_TASK)), home)
        except MigrateError as error:
            return [f"Warning: {error.what}. Before you delete {self.state}, run: migrate git"]
        advice = f"To be able to rebuild Talos, commit {page.local(page.folder)}, and read its README.md today."
        return [*(f"Warning: {note}." for note in page.edits), *page.about_upgrades(), advice]

    def _write_talos_files(self) -> list[str]:
        """Returns the lines for the operator. The migration is finished also if the files cannot be written."""
        try:
            page = talos.write(self.subjects, self.connections, self.state)
        except MigrateError as error:
            return [f"Warning: {error.what}. Before you delete {self.state}, run: migrate talos"]
        return [*(f"Warning: {note}." for note in page.notes), f"How to add and upgrade nodes: {page.readme}"] if page is not None else []

    # ---- the list ----

    def _ahead(self, context: Context, records: Sequence[CheckRecord]) -> Ending:
        ending = self._ending(refs_of(context.copies), context)
        said = {record.check: record.result.for_the_question for record in records if record.result.for_the_question}
        statements = [*(text.removesuffix(".") for text in said.values()), *self._about_k3s(context), *self._only_copies(context)]
        if phases := [phase.name for phase in self.plan.phases if not self.subjects.reached(phase.id, CLOSED)]:
            statements.append(f"The rest of these phases will not run: {listed(phases, _SHOWN)}")
        if "source" not in context.sides and any(ref.system == "talos" for ref in refs_of(context.copies)):
            statements.append(f"K3s must not start again, because it would also claim {taken_over_address(self.plan)}")
        return ending._replace(warnings=tuple(dict.fromkeys((*ending.warnings, *statements))))

    def _only_copies(self, context: Context) -> Iterator[str]:
        """A move keeps files on Talos only if `migrate` has never copied them to K3s."""
        for ref in (ref for ref in refs_of(context.copies) if ref.kind in (KEPT_FILES, CLAIM)):
            yield f"This deletes {_name(ref)}, the only copy of what a rollback has left on Talos, unless you have copied that back by hand"
        for app in (app for app in self._apps() if app.state != FORGOTTEN):
            try:
                found = compare(Record(self.journal, app.id), self.subjects.context(app))
                yield from (f"{change.text}. The copy on K3s is lost when K3s is decommissioned" for change in found if "source" in change.sides)
            except MigrateError as error:
                if isinstance(error, Unreachable) and error.is_outage:
                    raise
                yield f"{app.name} could not be compared with K3s: {error.what}"

    def _about_k3s(self, context: Context) -> Iterator[str]:
        """What no check can know: who else uses the relays, and what a K3s does that may only be out of reach."""
        if "source" not in context.sides:
            if not last_server(self.journal):
                yield "K3s cannot be reached, so it was not checked. If it still runs, its relays stop working, and the `migrate` objects stay"
            return
        moved = [inventory for app in self._apps() if isinstance(inventory := context.migration.recorded(app.id), AppInventory) and inventory.relays]
        ports = (port for inventory in moved for port in inventory.open_ports if port.node_port or not port.moves)
        numbers = ((port, port.port if port.addresses and not port.moves else port.node_port or port.port) for port in ports)
        if named := sorted({f"{port.namespace}/{port.service}:{number}" for port, number in numbers}):
            yield f"Clients that reach these ports at a K3s IP address are cut off: {listed(named, _SHOWN)}"
        if moved and self.plan.leave_behind:
            yield "What the plan leaves behind on K3s cannot call the moved apps there any more"

    def _recorded(self) -> Ending:
        """From the journal, after the operator has agreed."""
        task, move = self.subjects.find(FINISH_TASK), self.journal.transitions(FINISH_TASK)[-1]
        found = self.subjects.inventory(task)
        ending = self._ending(refs_of(found if isinstance(found, CopiedObjects) else None), self.subjects.phase_context(FINISH_TASK))
        return ending._replace(warnings=(*leftovers(self.journal.rows(move.id)), *ending.warnings), ended=move.ended, who=move.who)

    def _ending(self, changes: Sequence[Ref], context: Context) -> Ending:
        removed = [
            *(Listed(_PLACES[ref.system], _what(ref), _name(ref)) for ref in changes if ref.system != "talos"),
            *(Listed(_TALOS, "trial", app) for app, trial in self.journal.latest_trials().items() if trial.is_left),
            Listed("each cluster that answers", "in kube-system", "the Lease and the copy of the journal"),
            *(Listed(_HERE, _FOLDERS[folder.name], str(folder)) for folder in self._folders()),
        ]
        address = next((ref.name for ref in changes if ref.system == "talos"), "")
        apps = self._apps()
        machines = tuple(name for name in self.plan.nodes if self.subjects.recorded_method(self.subjects.find(f"node/{name}")))
        stays = tuple(dict.fromkeys(self._what_stays(changes, context)))
        directories = (directory.warning for directory in directories_that_stay(context))
        warnings = (*self._broken(apps), *single_copies(context), *left_behind(context), *_exposed_files(changes, context), *directories)
        losses = tuple(losses_of(changes))
        rollbacks = tuple(self._possible_rollbacks(apps, machines))
        return Ending(self.plan.name, tuple(map(self._summary, apps)), machines, tuple(removed), stays, address, warnings, losses, rollbacks)

    def _possible_rollbacks(self, apps: Sequence[Subject], machines: Sequence[str]) -> Iterator[str]:
        """An erased disk has ended the others before."""
        yield from (app.name for app in apps if app.state != FORGOTTEN and way_back_of(self.subjects, app).way is not Way.DESTROYED)
        yield from (name for name in machines if k3s_disk_of(self.subjects, self.subjects.find(f"node/{name}")) is not K3sDisk.ERASED)

    def _apps(self) -> list[Subject]:
        """Those that were moved or forgotten."""
        return [self.subjects.find(subject.id) for subject in self.journal.subjects() if subject.kind == "app" and subject.state != "planned"]

    def _folders(self) -> list[Path]:
        return [folder for name in _FOLDERS if (folder := self.state / name).is_dir() and not folder.is_symlink()]

    def _summary(self, app: Subject) -> AppAtTheEnd:
        """An app is also down while a task takes its volumes to another node."""
        now = self.subjects.ports.clock.now()
        down = 0.0
        for moves in (self.journal.transitions(app.id), *self._relocations.get(app.name, ())):
            down += sum(outage.seconds(now) for outage in outages.outages(moves))
        return AppAtTheEnd(app.name, app.state, app.method, down)

    @cached_property
    def _relocations(self) -> Mapping[str, Sequence[Sequence[Transition]]]:
        """The transitions of each such task, by its app."""
        of_tasks = (self.journal.transitions(task.id) for task in self.journal.subjects() if task.method == RELOCATE)
        return grouped((moves[0].found["destination"]["app"], moves) for moves in of_tasks if moves and "destination" in moves[0].found)

    def _broken(self, apps: Sequence[Subject]) -> Iterator[str]:
        """Only a warning: an app can have got other routes in the weeks since its move."""
        for app in (app for app in apps if app.state != FORGOTTEN):
            try:
                result = answers_checks.differences_since_the_move(self.subjects.context(app), also_on_k3s=False)
            except MigrateError as error:
                yield f"{app.name} could not be checked: {error.what}"
                continue
            if not result.passes and severity_of(result) >= Severity.DOWN:
                yield f"{app.name} does not answer as before its move: {result.message}"

    def _what_stays(self, changes: Sequence[Ref], context: Context) -> Iterator[Listed]:
        yield from self._in_the_clusters(changes, context)
        yield from (Listed(_TALOS, reason, name) for reason, name in not_from_git(context))
        for step, row in sent_steps(context):
            if isinstance(step, ForAddress) and row.change is not None and row.change.call == "create":
                yield Listed(_TALOS, "for a moved address; put it in Git", _name(row.change.ref))
            elif type(step) is MakeHostPathPolicy and row.change is not None and context.exists(row.change.ref):
                yield Listed(_TALOS, "admission policy that refuses a copied hostPath", row.change.ref.name)
            elif isinstance(step, SnapshotFiles):
                yield Listed("file server", "snapshots by your command", step.task)
            elif isinstance(step, Blocklist) and row.change is not None:
                yield Listed("Ceph", "blocklist entry, for a week", row.change.ref.name)
        settings, plan = self.connections.settings, self.plan
        if plan.all_at_once is not None:
            yield Listed("restic", "exports, with Secrets", plan.all_at_once.exports)
        folders = {"snapshots of etcd, with Secrets": plan.etcd_snapshots, "dumps of databases": plan.database_dumps}
        folders = {what: str(settings.folder(folder)) for what, folder in folders.items() if folder}
        folders["credentials and keys; keep them"] = str(settings.credentials(plan.name))
        yield from (Listed(_HERE, what, folder) for what, folder in folders.items() if Path(folder).is_dir())
        if (objects := self.state / object_file.FILE).is_file():
            yield Listed(_HERE, "the K3s objects, encrypted; keep them", str(objects))
        yield Listed(_HERE, "credentials", "the kubeconfig of K3s")
        yield Listed(_HERE, "the journal, which guard needs", str(self.state))

    def _in_the_clusters(self, changes: Sequence[Ref], context: Context) -> Iterator[Listed]:
        machines = [self.subjects.inventory(self.subjects.find(f"node/{name}")) for name, node in self.plan.nodes.items() if node.new is None]
        for app in self._apps():
            inventory = self.subjects.inventory(app)
            if not isinstance(inventory, AppInventory):
                continue
            if app.state == FORGOTTEN:
                yield Listed("the clusters", "what is left of a forgotten app", app.name)
            elif inventory.members and not machines:
                is_fenced = any(row.item.get("effect") == "blocks-starts:source" for _, row in self.subjects.started_rows(app, "planned"))
                yield Listed(_K3S, "stopped app, and its fence" if is_fenced else "stopped app, without a fence", app.name)
            pinned = (member.ref("target") for member in inventory.members if is_still_pinned(context, member))
            yield from (Listed(_TALOS, _PINNED, _name(ref)) for ref in pinned)
            yield from (Listed(_TALOS, _RECREATES, _name(ref)) for ref in given_recreate(inventory, context))
            yield from (Listed(_TALOS, f"{what}; keep it in your manifests", name) for what, name in added_for_the_zone(inventory, context))
            if inventory.copied and inventory.moves_alone:
                yield Listed(_TALOS, "the file .portkey-migrate-filled in the volumes of", app.name)
            yield from (Listed(_TALOS, "retained volume", f"of {volume.namespace}/{volume.claim}") for volume in inventory.reused)
            yield from (Listed(disk.target_node, "ExistingVolumeConfig, to keep in its configuration", f"for {disk}") for disk in inventory.disks)
            volumes = [f"{volume.volume} of {volume.namespace}/{volume.claim}" for volume in inventory.copied]
            # A volume on the disk of a converted machine ends with that disk. One on a file server or in Ceph does not.
            yield from (Listed(_K3S, "old volume, unless its disk was erased" if machines else "old volume", name) for name in volumes)
        kept = (ref for ref in kept_files(context) if ref not in changes and (ref.system == "target" or not machines))
        yield from (Listed(_PLACES[ref.system], _KINDS[KEPT_FILES], _name(ref)) for ref in kept)
        directories = directories_that_stay(context)
        yield from (Listed(_PLACES[found.side], "directory of a volume that has changed its node", found.description) for found in directories)
        yield from (Listed(_K3S, _KINDS[CLAIM], _name(ref)) for ref in stores(context, "source"))
        yield from (Listed(_TALOS, "retained volume", ref.name) for ref, can_get_it in retained_volumes(context).items() if not can_get_it)
        for machine in (machine for machine in machines if isinstance(machine, NodeInventory) and not machine.volume):
            is_erased = machine.hardware is not None and any(disk.has_k3s for disk in machine.hardware.erased_disks)
            advice = "" if is_erased else ". The K3s disk still has old data and Secrets, so erase it yourself"
            yield Listed(machine.name, "disks", f"any that Talos was not installed on{advice}")


def _exposed_files(changes: Sequence[Ref], context: Context) -> Iterator[str]:
    """The kept files that stay in the volume of an app. One on a file server outlives K3s."""
    removed = {(ref.system, _name(ref)) for ref in changes if ref.kind == KEPT_FILES}
    for found in exposed(context.migration.sent_rows()):
        if (found.side, f"{found.claim}/{found.name}") not in removed:
            yield f"Old files stay in {found}, unless you have deleted them or that volume. Any app that mounts it can read them"


def _what(ref: Ref) -> str:
    """Only a stand-in has the name of an object of its app."""
    is_stand_in = ref.system == "target" and ref.kind not in (*_KINDS, "PersistentVolume") and not ref.name.startswith("pm-")
    return f"{ref.kind} of a stand-in" if is_stand_in else _KINDS.get(ref.kind, ref.kind)


def _name(ref: Ref) -> str:
    """The name of an old directory ends with the volume that the app uses now, which stays."""
    name = removal_of(ref).own_claim if ref.kind == OLD_FOLDER else ref.name
    return "/".join(filter(None, (ref.namespace, name)))
