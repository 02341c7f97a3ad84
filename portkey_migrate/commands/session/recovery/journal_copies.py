"""Makes the encrypted copies of the journal, and stores them in the clusters, in the repository for exports, or in a file."""

import hmac
import threading
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from pathlib import Path
from typing import TYPE_CHECKING

from portkey_migrate.commands.session.connections import Connections, repository_of
from portkey_migrate.commands.session.end_of_k3s import is_finished
from portkey_migrate.commands.session.leases import is_under_way
from portkey_migrate.commands.session.other_migrations import kubes_of
from portkey_migrate.commands.session.recovery.named_files import files_of_plan
from portkey_migrate.commands.session.recovery.passphrase import chosen_passphrase, create_key
from portkey_migrate.core.cluster.names import JOURNAL_SECRET, OWN_NAMESPACE
from portkey_migrate.core.errors import MigrateError, SendError, SendRefused
from portkey_migrate.core.model import CLUSTERS
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.data.exports.journal_snapshots import JournalSnapshots
from portkey_migrate.data.exports.repository import PASSWORD
from portkey_migrate.journal import archive, file, hmac_keys, state_files
from portkey_migrate.journal.encryption import PASSPHRASE_FILE, CopyKey
from portkey_migrate.journal.rows import when
from portkey_migrate.moves import kinds
from portkey_migrate.moves.subjects.waiting import holding
from portkey_migrate.systems.k3s import object_file
from portkey_migrate.systems.kube.journal_secrets import TOO_LARGE, JournalSecrets, StoredCopy, position_text

if TYPE_CHECKING:
    from portkey_migrate.commands.session.prompts import Prompt
    from portkey_migrate.core.events import EventHandler
    from portkey_migrate.journal.writer import Journal
    from portkey_migrate.moves.control.clusters import Connected
    from portkey_migrate.systems.kube.api import Kube

REPOSITORY = "the repository for exports"
OTHER_PASSPHRASE = "the passphrase in the settings does not open the copies of the journal"  # noqa: S105 (a message)
NEW_PASSPHRASE = "migrate state backup --new-passphrase"  # noqa: S105 (a command)
#: The topics of warnings.
_NOT_COPIED, _OTHER_PASSPHRASE = "journal-is-not-copied", "passphrase-differs"
_FILE = "journal-{}.tar.gz"  # in the folder of the credentials
_JOURNAL = f"{archive.STATE}/{file.NAME}"
_PAUSE = 300.0  # seconds for which a place that has failed is left out, so that its time-out does not delay each step


@dataclass
class JournalCopies:
    """The copies of one command. `before_change` raises `Locked` if this command may not change that cluster."""

    journal: Journal
    connections: Connections
    say: EventHandler
    before_change: Callable[[str], None]
    _kubes: dict[str, Kube] = field(default_factory=dict)
    _used: dict[str, Kube] = field(default_factory=dict)  # also a K3s that `migrate finish` no longer asks
    _failures: dict[str, tuple[float, str]] = field(default_factory=dict)  # by place: when it has failed, and why
    _turn: threading.Lock = field(default_factory=threading.Lock)  # apps move in parallel

    def __post_init__(self) -> None:
        self._plan, self._settings, self._clock = self.connections.plan, self.connections.settings, self.connections.ports.clock
        self._credentials = self._settings.credentials(self._plan.name)
        self._repository = repository_of(self.connections)
        self._warning = ""  # why the first copy of this command has failed
        self._key: CopyKey | None = None
        self._first_position = self.journal.position()
        self._large_files, self._largest = {"": b""}, ""  # encrypted, by their id; and the name of the largest file
        self._stored_position: tuple[int, ...] = ()
        self.places: list[str] = []  # that have taken the latest copy

    def use(self, connected: Connected) -> None:
        """Called with the clusters after they were compared with the pinned ones."""
        self._kubes = kubes_of(connected)
        self._used |= self._kubes

    # ---- the key ----

    def require_key(self, ask: Prompt | None = None) -> CopyKey:
        """Creates the key unless it exists. Without `ask` and a passphrase in the settings, a passphrase is generated."""
        with holding(self._turn, self._clock):
            if self._key is None:
                self._key = CopyKey.load(self._credentials)
            if self._key is None:
                self._key, said = create_key(self.connections, chosen_passphrase(self.connections, "", ask))
                self.say({"event": "note", "text": said})
            return self._key

    def confirm_passphrase(self) -> None:
        """Records that the operator keeps the passphrase outside this computer. The next copy has that too."""
        self._key = replace(self.require_key(), is_stored_elsewhere=True)
        with file.writing(self._credentials):
            self._key.save(self._credentials)

    def about_the_passphrase(self) -> list[str]:
        """A sentence if only this computer is known to have it."""
        generated = self._credentials / PASSPHRASE_FILE
        is_only_here = generated.is_file() and not self.require_key().is_stored_elsewhere
        return [f"Only its passphrase opens it, so store that in another place: {generated}"] if is_only_here else []

    # ---- storing ----

    def store(self, subject_id: str = "", *, tries_again: bool = False) -> bool:
        """`subject_id`: the subject that is being moved, if any. `tries_again`: also the places that have just failed are asked."""
        if not (self._kubes or self._repository) or is_finished(self.journal):
            return False
        try:
            copy_key = self.require_key()
        except MigrateError as error:  # only a command that goes forward with all apps up has asked for the key, and has stopped here
            self._warn(error.what)
            return False
        with holding(self._turn, self._clock):
            if tries_again:
                self._failures.clear()
            return self._store(copy_key, subject_id)

    @property
    def path(self) -> Path:
        """Of the file with a copy. Each migration has its own."""
        return self._credentials / _FILE.format(self.journal.lineage[:8])

    def write_file(self) -> Path:
        copy_key = self.require_key()
        with file.writing(self.path):
            replace_file(self.path, copy_key.with_key(self.archive(for_file=True).packed()))
        return self.path

    def _store(self, copy_key: CopyKey, subject_id: str) -> bool:
        try:
            content = self.archive()
        except OSError as error:
            self._warn(f"{error.filename} cannot be read: {error.strerror}")
            return False
        lineage = content.manifest.lineage
        position = content.manifest.position
        self.places = []
        if self._kubes:
            copy = self._for_clusters(content, copy_key)
            for side in self._kubes:
                self._attempt(CLUSTERS[side], partial(self._write, side, copy))
        # The step of a machine can end K3s with its copy.
        ends_k3s = bool(subject_id) and kinds.by_name(subject_id.partition("/")[0]).changes_machines
        password = self._credentials / PASSWORD
        if self._repository and password.is_file() and CLUSTERS["target"] not in self.places and (ends_k3s or not self.places):
            whole = StoredCopy(lineage, position, copy_key.identity.encode(), copy_key.encrypt(content.packed(), as_text=True))
            self._attempt(REPOSITORY, partial(self._snapshots.write, whole, password))
        if not self.places and self._failures:
            self._warn(". ".join(self.problems()))
        if self.places:
            self.journal.close_warning("", _NOT_COPIED)
        self._stored_position = position if self.places else ()
        return bool(self.places)

    def _for_clusters(self, content: archive.Archive, copy_key: CopyKey) -> StoredCopy:
        rest, large = content.split(_JOURNAL)
        manifest = rest.manifest
        identity = copy_key.identity.encode()
        files_id = hmac.digest(copy_key.recipient.encode(), manifest.large_files.encode(), "sha256").hex() if large else ""
        if files_id not in self._large_files:
            self._large_files[files_id] = copy_key.encrypt(archive.pack(large))
        self._largest = max(content.files, key=lambda path: len(content.files[path]))
        return StoredCopy(manifest.lineage, manifest.position, identity, copy_key.encrypt(rest.packed()), self._large_files[files_id], files_id)

    def problems(self) -> list[str]:
        """Why places lack the latest copy."""
        return [f"{place} did not accept it ({why})" for place, (_, why) in self._failures.items()] or [*filter(None, [self._warning])]

    def _attempt(self, place: str, write: Callable[[], None]) -> None:
        if place in self._failures and self._clock.monotonic() - self._failures[place][0] <= _PAUSE:
            return
        try:
            write()
            self.places.append(place)
            self._failures.pop(place, None)
        except SendError as error:
            is_too_large = isinstance(error, SendRefused) and error.reason == TOO_LARGE
            self._failures[place] = self._clock.monotonic(), f"{error}; the largest file is {self._largest}" if is_too_large else str(error)

    def _write(self, side: str, copy: StoredCopy) -> None:
        self.before_change(side)
        self._secrets(self._kubes[side], side).write(copy)

    def _secrets(self, kube: Kube, side: str) -> JournalSecrets:
        """The Secrets, to replace or delete their copy. One that a takeover has missed, because its cluster was silent, is saved first."""
        secrets = JournalSecrets(kube)
        stored = secrets.read() if self.journal.position().takeovers else None
        if stored is not None and stored.lineage == self.journal.lineage and self.journal.has_missed(stored.position):
            folder = self.journal.state / f"{file.NAME}.missed-{position_text(stored.position)}"
            with file.writing(folder):
                state_files.make_folder(folder)
                replace_file(folder / "key.age", stored.identity)
                replace_file(folder / "copy.age", stored.content)
            text = f"{CLUSTERS[side]} had a copy of the journal with steps that this one may lack. It is kept in {folder}"
            self.say({"event": "note", "text": f"Warning: {text}. See docs/trouble/recovery.md#a-copy-that-was-missed"})
        return secrets

    def close(self, renew_forecasts: Callable[[], None]) -> None:
        """At the end of a command: stores what it has changed, or deletes the copies of a migration that has ended."""
        with suppress(MigrateError):  # the result of the command matters more
            position = self.journal.position()
            if not is_under_way(self.journal):
                if (position.attempts or self.places) and (self.path.exists() or not is_finished(self.journal)):
                    self._delete()
            elif position not in (self._first_position, self._stored_position):
                renew_forecasts()
                self.store()
            # Only now, because a password manager can wait for its user, which no downtime may do.
            if self.places and self.has_other_passphrase():
                self.say({"event": "note", "text": f"Warning: {OTHER_PASSPHRASE}. To use it: {NEW_PASSPHRASE}", "topic": _OTHER_PASSPHRASE})
            elif self.places:
                self.journal.close_warning("", _OTHER_PASSPHRASE)

    def has_other_passphrase(self) -> bool:
        """Whether the settings name one that does not open the copies."""
        given = self._settings.passphrase(self.connections.ports.run)
        return bool(given) and not self.require_key().has_passphrase(given)

    def _delete(self) -> None:
        """Also after an earlier command was killed before it came here."""
        has_key = CopyKey.load(self._credentials) is not None
        for side, kube in (self._used or (kubes_of(self.connections.connect()) if has_key else {})).items():
            try:
                self._secrets(kube, side).delete(self.journal.lineage)
            except SendError as error:
                if has_key and (side in self._kubes or not self._used):  # K3s may have ended since it was used
                    secrets = f"the Secrets {OWN_NAMESPACE}/{JOURNAL_SECRET}* on {CLUSTERS[side]}"
                    self.say({"event": "note", "text": f"Warning: {secrets} may be left, with a copy of the journal: {error}"})

    @cached_property
    def _snapshots(self) -> JournalSnapshots:
        assert self._key is not None  # noqa: S101 (only a copy uses it)
        return JournalSnapshots(
            self.connections.ports.run, self._settings.words("exports", "restic"), self._repository, self._key.repository_password
        )

    def _warn(self, why: str) -> None:
        if not self._warning:
            self._warning = why
            self.say({"event": "note", "text": f"Warning: the journal is not copied off this computer: {why}", "topic": _NOT_COPIED})

    # ---- the content ----

    def archive(self, *, for_file: bool = False) -> archive.Archive:
        """The journal as it is now, with all that belongs to it. A file outlasts the migration, so it also says which clusters had a Lease."""
        journal, state = self.journal, self.journal.state
        position, image = journal.image()
        of_state = [state / hmac_keys.HMAC_KEY_FILE, state / "guard.json", *state.glob("undo/*.md"), *state.glob("plans/*/phases/*")]
        of_state += [state / object_file.FILE]
        of_state += [state / state_files.LEASES_FILE] if for_file else []
        credentials = (path for path in self._credentials.glob("[!.]*") if not path.match(_FILE.format("*") + "*"))
        files = {
            _JOURNAL: image,
            **_read(archive.STATE, state, of_state),
            **self._plan_files,
            **_read(archive.CREDENTIALS, self._credentials, credentials),
        }
        with suppress(FileNotFoundError):
            files[archive.SETTINGS] = Path(self._settings.path).read_bytes()
        clusters = {side: pin.uid for side, pin in journal.pins().items()}
        made = str(when(self._clock.now()))
        manifest = archive.Manifest(self._plan.name, journal.lineage, journal.world, tuple(position), clusters, self._repository, made, journal.who)
        return archive.Archive(manifest, files)

    @cached_property
    def _plan_files(self) -> dict[str, bytes]:
        home = Path(self._plan.home)
        return _read(archive.PLAN, home, files_of_plan(home, self.journal.state))


def _read(name: str, folder: Path, paths: Iterable[Path]) -> dict[str, bytes]:
    files = {}
    for path in sorted(paths):
        with suppress(FileNotFoundError, IsADirectoryError):
            files[f"{name}/{path.relative_to(folder)}"] = path.read_bytes()
    return files
