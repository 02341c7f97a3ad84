"""`migrate state restore`: finds the newest copy of the journal, and writes it to this computer. Every refusal comes before the first write.

Afterwards it compares each subject of the restored journal with the clusters, and says what comes next.
"""

import tempfile
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from portkey_migrate.commands.session.connections import environment, repository_of
from portkey_migrate.commands.session.end_of_k3s import finish_has_begun
from portkey_migrate.commands.session.init import connect_without_plan
from portkey_migrate.commands.session.leases import RENEW_DEADLINE
from portkey_migrate.commands.session.other_migrations import RESTORE, described, refuse_running_command
from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.commands.session.plan_folder import ignore_credentials_in_git
from portkey_migrate.commands.session.recovery.backup import open_file
from portkey_migrate.commands.session.recovery.journal_copies import REPOSITORY
from portkey_migrate.commands.session.recovery.passphrase import existing_passphrase
from portkey_migrate.core.closed_folders import has_file
from portkey_migrate.core.errors import (
    CopyRefused,
    MigrateError,
    NoCopy,
    NoKubeconfig,
    NoPlan,
    NoTarget,
    NotRestored,
    OtherEnvironment,
    OtherJournal,
    SendError,
    Unreachable,
    Usage,
    WrongCluster,
)
from portkey_migrate.core.hints import Hint
from portkey_migrate.core.model import CLUSTERS, Side
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.core.text import shell_word
from portkey_migrate.data.exports.journal_snapshots import JournalSnapshots
from portkey_migrate.journal import archive, encryption, restoration, state_files
from portkey_migrate.journal.archive import Archive
from portkey_migrate.moves.control.transitions import Outcome
from portkey_migrate.moves.engine.late_requests import SERVER_TIMEOUT
from portkey_migrate.moves.lost_computer.catch_up import CatchUp
from portkey_migrate.moves.questions.questions import ask
from portkey_migrate.moves.subjects.unfinished import Unfinished, unfinished
from portkey_migrate.systems.kube.journal_secrets import JournalSecrets, StoredCopy
from portkey_migrate.systems.kube.lease import DURATION, Lease, LeaseApi
from portkey_migrate.systems.settings import KubeContext, load_settings
from portkey_migrate.systems.talos.api import KUBECONFIG

if TYPE_CHECKING:
    from portkey_migrate.commands.session.prompts import Options
    from portkey_migrate.commands.session.session import Session
    from portkey_migrate.core.events import EventHandler
    from portkey_migrate.systems.kube.api import Kube

#: Seconds after the last renewal of a Lease in which its command can send a request, and that request can still land.
_LAST_REQUEST = RENEW_DEADLINE + SERVER_TIMEOUT
_LOOK_INTERVAL = 5.0
_OTHER_PLAN = "journal.db.plan"  # in state/


@dataclass(frozen=True)
class Request:
    """The arguments of the command."""

    file: Path | None = None
    takes_newest: bool = False  # `file` only says how the clusters are reached
    repository: str = ""
    passphrase_from: str = ""


@dataclass
class Restore:
    """`home`: the folder of the plan, which gets the plan of the copy if it has none."""

    home: Path
    state: Path
    options: Options
    request: Request
    say: EventHandler
    _kubes: dict[str, Kube] = field(default_factory=dict)  # those that answer
    _own_contexts: dict[str, KubeContext] = field(default_factory=dict)  # those of them that the operator has named
    _leases: dict[str, Lease] = field(default_factory=dict)
    _stored: dict[str, StoredCopy] = field(default_factory=dict)  # by place
    _unread: dict[str, str] = field(default_factory=dict)  # by place: why it was not read

    def __post_init__(self) -> None:
        self._has_plan = (self.home / "phases").is_dir()
        self._connections = environment(self.options, load_plan(self.home)) if self._has_plan else connect_without_plan(self.home, self.options)
        self._clock, self._passphrase = self._connections.ports.clock, ""
        self._repositories: set[str] = set()  # that were read
        self._from_file: Archive | None = None
        self._has_written = False

    def run(self) -> None:
        try:
            self._restore()
        except MigrateError as error:
            if self._has_written and error.has_default_state:
                error.safe = "The credentials are restored, and the journal is not."
                error.hint = (*error.hints, RESTORE)
            error.hint = [self._with_typed_options(hint) for hint in error.hints]
            raise
        self._connections.close()

    def _with_typed_options(self, hint: Hint) -> Hint:
        """Nothing is remembered before a restore has written the journal, so its next command needs the same way to the clusters."""
        typed = {
            "--kubeconfig": self.options.kubeconfig,
            "--source-context": self.options.source_context,
            "--target-context": self.options.target_context,
        }
        lacking = "".join(f" {option} {shell_word(value)}" for option, value in typed.items() if value and option not in hint.command)
        return replace(hint, command=hint.command.replace(RESTORE, RESTORE + lacking, 1))

    def _restore(self) -> None:
        file = self.request.file
        from_file = self._from_file = open_file(file, self._asked_passphrase) if file is not None else None
        with tempfile.TemporaryDirectory(prefix="portkey-migrate-") as scratch:
            for side in CLUSTERS:
                self._read_cluster(side, partial(self._connections.kube, side))
            named = ("source", "target") if self._connections.settings.names_target else ("source",)
            self._own_contexts = {side: kube.context for side, kube in self._kubes.items() if side in named}
            self._read_repository(self.request.repository or repository_of(self._connections))
            if file is None and self._continues():
                if self.request.passphrase_from and self._stored:
                    self._refuse_wrong_passphrase(max(self._stored, key=lambda place: self._stored[place].position))
                self._warn_of_newer(restoration.journal_in(self.state)[1])
                return
            name, copy = (f"in {file}", from_file) if from_file is not None else self._open_newest()
            self._read_places_of(copy, Path(scratch))
            self._refuse_older_file()
            if self._places_newer_than(copy):
                name, copy = self._open_newest(copy.manifest.lineage)
            self._refuse_other_migration(copy)
        self._refuse_silent_talos()
        self._refuse_to_replace(copy)
        self._warn_of_newer(copy.manifest.position)
        self._install(copy, name)

    def _continues(self) -> bool:
        """Whether an unfinished restore still has the newest journal. A command that has died can have stored more at the same position."""
        lineage, position = restoration.journal_in(self.state)
        newest = max((stored.position for stored in self._stored.values() if stored.lineage == lineage), default=())
        has_died = any(lease.is_held for lease in self._leases.values())
        return restoration.is_unfinished(self.state) and (position > newest if has_died else position >= newest)

    def _warn_of_newer(self, position: tuple[int, ...]) -> None:
        for place, why in self._unread.items():
            self._note(f"Warning: {place} was not asked for a newer copy: {why}")
        if not self._stored and any(lease.position > position for lease in self._leases.values()):
            self._note("Warning: the migration has continued since this backup. What was done to nodes and in tasks since then is not restored")

    # ---- the places ----

    def _read_cluster(self, side: str, connect: Callable[[], Kube]) -> None:
        place = CLUSTERS[side]
        try:
            kube = connect()
            kube.identity()
            self._kubes[side] = kube
            self._read_secrets(kube, place)
            self._refuse_older_file()  # an app can be down, so refusals come before the wait
            self._wait_for_last_request(side)
            self._read_secrets(kube, place)
            self._unread.pop(place, None)
        except NoTarget:
            return
        except (NoKubeconfig, Unreachable, SendError) as error:
            self._unread[place] = str(error)

    def _read_secrets(self, kube: Kube, place: str) -> None:
        if (stored := JournalSecrets(kube).read(with_files=True)) is not None:
            self._stored[place] = stored

    def _wait_for_last_request(self, side: str) -> None:
        """Refuses a command that still runs. After one that has died, it waits until the clusters cannot change any more."""
        api = LeaseApi(self._kubes[side], self._clock)
        with suppress(SendError):
            first = lease = api.read()
            while lease is not None and first is not None:
                self._leases[side] = lease
                if lease.version != first.version:
                    refuse_running_command(api.kube, lease)
                left = _LAST_REQUEST - (DURATION - lease.seconds_left) if lease.is_held else 0.0
                if left <= 0:
                    return
                if lease is first:
                    self._refuse_wrong_passphrase(CLUSTERS[side])
                    self._note(f"{described(lease, CLUSTERS[side])}. Waiting {left:.0f} s, until none of its requests can still arrive")
                self._clock.sleep(min(left + 1, _LOOK_INTERVAL))
                lease = api.read()

    def _read_repository(self, address: str) -> None:
        if not address or address in self._repositories:
            return
        self._repositories.add(address)
        snapshots = partial(JournalSnapshots, self._connections.ports.run, self._connections.settings.words("exports", "restic"), address)
        found = (snapshots(encryption.repository_password(spelling)).read() for spelling in encryption.spellings(self._asked_passphrase()))
        try:
            if (stored := next(filter(None, found), None)) is not None:
                self._stored[REPOSITORY] = stored
        except (SendError, Unreachable) as error:
            self._unread[REPOSITORY] = str(error)

    def _read_places_of(self, copy: Archive, scratch: Path) -> None:
        """A copy has the kubeconfig of the Talos that `migrate` has created, and the address of the repository. They can have a newer one."""
        kubeconfig = copy.below(archive.CREDENTIALS).get(KUBECONFIG)
        if "target" not in self._kubes and kubeconfig is not None:
            replace_file(scratch / KUBECONFIG, kubeconfig)
            self._read_cluster("target", lambda: self._connections.created_kube(scratch / KUBECONFIG))
        if not self._repositories:
            self._read_repository(copy.manifest.repository)
        if "target" not in copy.manifest.clusters and kubeconfig is None:
            self._unread.pop(CLUSTERS["target"], None)

    def _places_newer_than(self, copy: Archive) -> list[str]:
        return [
            place for place, stored in self._stored.items() if stored.lineage == copy.manifest.lineage and stored.position > copy.manifest.position
        ]

    # ---- opening a copy ----

    def _asked_passphrase(self) -> str:
        self._passphrase = self._passphrase or existing_passphrase(self._connections, self.request.passphrase_from, self.options.hidden_prompt)
        return self._passphrase

    def _open_newest(self, lineage: str = "") -> tuple[str, Archive]:
        """An older copy never takes the place of one that cannot be opened. Another place with the same one does."""
        lineage = lineage or next((lease.journal for lease in self._leases.values()), "")
        stored = {place: copy for place, copy in self._stored.items() if lineage in ("", copy.lineage)}
        if not stored:
            reasons = [f"{place}: {why}" for place, why in self._unread.items()] + [f"{CLUSTERS[side]} has none" for side in self._kubes]
            reasons += ["The repository for exports has none for this passphrase"] if self._repositories and REPOSITORY not in self._unread else []
            hints = [] if self._kubes else [Hint(f"{RESTORE} --source-context NAME --target-context NAME")]
            hints += [Hint(f"{RESTORE} FILE", "from a backup")]
            raise NoCopy("no copy of a journal was found", why=". ".join(reasons), hint=hints)
        newest, refusals = max(copy.position for copy in stored.values()), list[CopyRefused]()
        for place in (place for place, copy in stored.items() if copy.position == newest):
            try:
                opened = self._open(stored[place], _at(place))
            except CopyRefused as refusal:
                refusals.append(refusal)
            else:
                for damaged in refusals:
                    self._note(f"Warning: {damaged.what}. {damaged.why}")
                return _at(place), opened
        raise refusals[0]

    def _open(self, stored: StoredCopy, at: str) -> Archive:
        copy = Archive.unpack(encryption.decrypt(stored.content, stored.identity, self._asked_passphrase(), at), f"the copy {at}")
        if (copy.manifest.lineage, copy.manifest.position) != (stored.lineage, stored.position):
            raise CopyRefused(f"the copy of the journal {at} was changed", why="Its label does not match its content", hint=f"{RESTORE} FILE")
        if copy.manifest.large_files:
            return copy.joined(encryption.decrypt(stored.files, stored.identity, self._asked_passphrase(), at), f"the copy {at}")
        return copy

    # ---- what is refused ----

    def _refuse_wrong_passphrase(self, place: str) -> None:
        if self._from_file is None and place in self._stored:
            encryption.opened_identity(self._stored[place].identity, self._asked_passphrase(), _at(place))

    def _refuse_older_file(self) -> None:
        file = self.request.file
        if file is None or self._from_file is None or self.request.takes_newest:
            return
        if newer := self._places_newer_than(self._from_file):
            what = f"{file} is older than the copy {_at(newer[0])}"
            raise CopyRefused(what, why="The migration has continued since that backup", hint=f"{RESTORE} {shell_word(file)} --newest")

    def _refuse_other_migration(self, copy: Archive) -> None:
        manifest, connections = copy.manifest, self._connections
        if manifest.world != connections.name:
            raise OtherEnvironment(f"the copy is of another environment: {manifest.world}, this command uses {connections.name}")
        if self._has_plan and manifest.plan != connections.plan.name:
            what = f"the copy is of plan {manifest.plan}, and {self.home} has plan {connections.plan.name}"
            raise Usage(what, why="To restore the plan from the copy, use an empty directory", hint=f"{RESTORE} -C FOLDER")
        for side, kube in self._kubes.items():
            if manifest.clusters.get(side, uid := kube.identity()[0]) != uid:
                why = f"The copy has pinned kube-system {manifest.clusters[side]}, and context {kube.context.name} has {uid}"
                raise WrongCluster(f"the copy is for another {CLUSTERS[side]} cluster", why=why, hint=f"{RESTORE} --{side}-context NAME")
        for side, lease in self._leases.items():
            if lease.journal != manifest.lineage:
                raise OtherJournal(
                    "the clusters are being migrated with a different journal than this copy", why=described(lease, CLUSTERS[side]), hint=RESTORE
                )

    def _refuse_silent_talos(self) -> None:
        """Talos can have a newer copy, and newer data. A takeover would outrank that copy."""
        why = self._unread.get(CLUSTERS["target"])
        if why is not None and "target" not in self._kubes and not self.options.talos_is_off:
            hint = (Hint(RESTORE, "when Talos answers"), f"{RESTORE} --talos-is-off")
            raise Unreachable("Talos cannot be asked for a newer copy of the journal", why=why, hint=hint)

    def _refuse_to_replace(self, copy: Archive) -> None:
        """An older copy of the same journal is replaced, and so is a journal that is damaged or has changed nothing."""
        lineage, position = restoration.journal_in(self.state)
        if position.attempts and lineage != copy.manifest.lineage:
            raise Usage(f"{self.state} has the journal of another migration", hint=f"{RESTORE} --state FOLDER")
        if position.attempts and position > copy.manifest.position:
            hint = (
                "migrate status",
                Hint("migrate state backup FILE", f"then `{self._with_typed_options(Hint(RESTORE))} FILE` compares it with the clusters"),
            )
            raise CopyRefused(f"the journal in {self.state} is newer than the copy", hint=hint)
        folder = self._connections.settings.credentials(copy.manifest.plan)
        for name, content in copy.below(archive.CREDENTIALS).items():
            if name not in (encryption.KEY_FILE, encryption.PASSPHRASE_FILE) and has_file(folder, name) and (folder / name).read_bytes() != content:
                what = f"{folder / name} differs from that file in the copy"
                raise Usage(
                    what, why="Credentials are never overwritten", hint=f"mv {shell_word(folder / name)} {shell_word(f'{folder / name}.old')}"
                )
        if not self._has_plan and "phases" not in {path.partition("/")[0] for path in copy.below(archive.PLAN)}:
            raise NoPlan("neither this directory nor the copy has a plan", hint=f"{RESTORE} -C FOLDER")

    # ---- writing ----

    def _install(self, copy: Archive, at: str) -> None:
        manifest, settings, ports = copy.manifest, self._connections.settings, self._connections.ports
        made = datetime.fromisoformat(manifest.made)
        self._note(f"Restoring the copy {at}, which {manifest.who} made at {made:%Y-%m-%d %H:%M:%S} UTC")
        for command in {lease.command for lease in self._leases.values() if lease.is_held and lease.command.startswith("rollback ")}:
            self._note(f"The lost command was a rollback. Repeat it after the restore: migrate {command}")
        credentials = settings.credentials(manifest.plan)
        try:
            _write(credentials, {**({} if has_file(credentials, ".gitignore") else {".gitignore": b"*\n"}), **copy.below(archive.CREDENTIALS)})
            self._write_plan(copy.below(archive.PLAN))
            own = settings if settings.lab else load_settings(manifest.plan, self.options)
            own.remember(self._own_contexts)
            if archive.SETTINGS in copy.files and not settings.lab:
                kept = Path(own.path).with_suffix(".lost.yaml")
                _write(kept.parent, {kept.name: copy.files[archive.SETTINGS]})
                self._note(f"The settings of the lost computer are in {kept}, for reference")
        except OSError as error:
            raise Usage(f"{error.filename} cannot be written: {error.strerror}", safe="The journal was not restored.", hint=RESTORE) from None
        self._has_written = True
        newest_id = max(position[-1] for position in (manifest.position, *(lease.position for lease in self._leases.values())))
        if replaced := restoration.install(self.state, copy.below(archive.STATE), newest_id, ports.clock, ports.ids):
            self._note(f"The journal that was here is kept as {replaced}")

    def _write_plan(self, files: Mapping[str, bytes]) -> None:
        """A plan that is here stays. `phases/` is written last, so that a repeated command completes an interrupted one."""
        if self._has_plan:
            changed = {
                path: content for path, content in files.items() if not (self.home / path).is_file() or (self.home / path).read_bytes() != content
            }
            if changed:
                _write(kept := self.state / _OTHER_PLAN, changed)
                self._note(f"The plan here is used. The copy has other versions of {', '.join(changed)}, which are now in {kept}")
            return
        phases = {path.removeprefix("phases/"): content for path, content in files.items() if path.startswith("phases/")}
        _write(self.home, {path: content for path, content in files.items() if not path.startswith("phases/") and not (self.home / path).exists()})
        _write(self.home / ".phases.new", phases)
        ignore_credentials_in_git(self.home)
        (self.home / ".phases.new").rename(self.home / "phases")
        self._note(f"The plan is written to {self.home / 'phases'}")

    def _note(self, text: str) -> None:
        self.say({"event": "note", "text": text})


def _at(place: str) -> str:
    return f"in {place}" if place == REPOSITORY else f"on {place}"


def _write(folder: Path, files: Mapping[str, bytes]) -> None:
    """Only their owner can read the files, and new folders."""
    for name, content in files.items():
        path = folder / name
        if not path.parent.is_dir():
            state_files.make_folder(path.parent)
        replace_file(path, content)
        if content.startswith(b"#!"):
            path.chmod(0o700)


# ---- the comparison with the clusters ----


def compare_with_clusters(session: Session, stated: Mapping[str, Side]) -> Outcome:
    """`stated`: by subject, the side with the newest data according to the operator. A subject that stays unknown does not stop the others."""
    journal, transitions = session.journal, session.transitions
    if unknown := sorted({*stated} - {*journal.unrestored()}):
        raise Usage(f"--newest-data is not needed for {unknown[0]}: no restore of it is unfinished", hint="migrate state restore")
    session.take_over()
    may_have_talos = "target" in journal.pins() or has_file(session.connections.settings.credentials(session.plan.name), KUBECONFIG)
    lists: dict[tuple[str, str], Any] = {}
    sides, errors, left = dict[str, "Side | None"](), list[NotRestored](), list[str]()
    for id_ in () if finish_has_begun(journal) else journal.unrestored():
        try:
            sides[id_] = _catch_up(CatchUp(transitions.execution, id_, may_have_talos, lists), stated.get(id_))
        except NotRestored as error:
            errors.append(error)
            left.append(id_)
    journal.set_unrestored(left)
    moves = [move for move in unfinished(transitions.subjects) if move.subject.id not in left]
    lines = ["The journal is restored, and any other copy of it is refused from now on."]
    for move in moves:
        lines += _described(move, sides.get(move.subject.id))
    if not errors:
        return Outcome("", "", lines=(*lines, *([] if moves else ["No move is unfinished. Next: migrate status"])))
    first = errors[0]
    first.safe = f"No app was changed. Until a restore has ended, no command moves {', '.join(left)}."
    first.why = ". ".join([first.why, *(f"Also: {error.what}" for error in errors[1:])])
    return Outcome(left[0], "", first.exit, tuple(lines), first)


def _catch_up(catch_up: CatchUp, stated: Side | None) -> Side | None:
    """A statement counts only where the clusters do not tell, and after the operator has confirmed it."""
    try:
        return catch_up.run()
    except NotRestored as error:
        if stated is None or not error.can_be_stated:
            raise
        question = f"{error.why}. You state that {CLUSTERS[stated]} has the newest data of {catch_up.id_}. If it has not, newer writes are lost."
    ask(catch_up.execution.subjects, question, "migrate state restore", typed=True)
    return replace(catch_up, stated=stated).run()


def _described(move: Unfinished, side: Side | None) -> list[str]:
    id_, data = move.subject.id, f" Its newest data is on {CLUSTERS[side]}." if side is not None else ""
    typed = id_.replace("/", " ", 1)
    if move.transition is not None and move.transition.direction == "back":
        return [f"The rollback of {id_} is unfinished.{data}", f"Next: migrate rollback {typed}"]
    down = ", and its users may be down" if move.down_since is not None else ""
    return [f"The move of {id_} is unfinished{down}.{data}", f"Next: migrate advance {typed}, or migrate rollback {typed}"]
