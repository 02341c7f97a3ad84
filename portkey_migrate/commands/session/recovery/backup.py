"""`migrate state backup`: sets the passphrase of the copies, and makes one now."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from portkey_migrate.commands.session.connections import Connections
from portkey_migrate.commands.session.end_of_k3s import is_finished
from portkey_migrate.commands.session.leases import is_under_way
from portkey_migrate.commands.session.prompts import Prompt
from portkey_migrate.commands.session.recovery.passphrase import (
    chosen_passphrase,
    create_key,
    credentials_of,
    existing_passphrase,
    generated_passphrase,
)
from portkey_migrate.commands.session.session import Session
from portkey_migrate.core.errors import CopyRefused, Locked, Refused, Unreachable, Usage
from portkey_migrate.core.hints import Hint
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.core.text import listed, shell_word
from portkey_migrate.journal import encryption, restoration
from portkey_migrate.journal.archive import Archive
from portkey_migrate.journal.encryption import CopyKey

_LARGEST_FILE = 256 * 1024 * 1024


class Request(NamedTuple):
    """The arguments of the command."""

    file: Path | None
    passphrase_from: str
    ask: Prompt | None
    replaces_passphrase: bool
    passphrase_is_stored: bool


def set_up(connections: Connections, request: Request, state: Path) -> tuple[str, list[str]]:
    """Creates the key unless it exists. Returns the passphrase if one was given or needed, and what was done."""
    file = request.file
    credentials = credentials_of(connections)
    lines = list[str]()
    if file is not None and not file.parent.is_dir():
        raise Usage(f"the directory {file.parent} does not exist", hint="migrate state backup FILE")
    key = None if request.replaces_passphrase else CopyKey.load(credentials)
    passphrase = _new_passphrase(connections, request) if key is None else _given_passphrase(connections, request)
    if key is not None and passphrase and not key.has_passphrase(passphrase):
        _require_replaceable(key, credentials)
        key = None
    if file is not None and file.exists():
        _refuse_to_replace(file, passphrase, state)
    if key is None:
        key, said = create_key(connections, passphrase)
        passphrase = passphrase or existing_passphrase(connections, "", None)
        lines = [said]
    if request.passphrase_is_stored:
        replace(key, is_stored_elsewhere=True).save(credentials)
        lines = ["You have stated that the passphrase is stored outside this computer."]
    return passphrase, lines


def _new_passphrase(connections: Connections, request: Request) -> str:
    passphrase = chosen_passphrase(connections, request.passphrase_from, request.ask)
    if request.passphrase_is_stored and not passphrase:
        hints = (Hint("migrate state backup", "generates one"), "migrate state backup --passphrase-is-stored --passphrase-from env:NAME")
        raise Usage("there is no passphrase yet that you could have stored", hint=hints)
    return passphrase


def _given_passphrase(connections: Connections, request: Request) -> str:
    if not (request.file or request.passphrase_from or connections.settings.values.get("passphrase")):
        return ""
    return existing_passphrase(connections, request.passphrase_from, request.ask)


def _require_replaceable(key: CopyKey, credentials: Path) -> None:
    """Only a generated passphrase that nobody has confirmed gives way. Otherwise a typing error would make a backup that nobody can open."""
    if key.is_stored_elsewhere or not generated_passphrase(credentials):
        raise CopyRefused("this is not the passphrase of the earlier copies", hint=Hint("migrate state backup --new-passphrase", "replaces it"))


def back_up(session: Session, file: Path | None, passphrase: str) -> list[str]:
    """Stores a copy in the clusters, and in `file`. That is also written if the clusters do not answer, or know a newer journal."""
    session.command.words = "state backup"
    copies, lines = session.copies, list[str]()
    try:
        session.clusters()
        if is_under_way(session.journal):
            session.write_ahead.renew_forecasts(subject.id for subject in session.journal.subjects())
            if copies.store():
                lines += [f"The journal is copied to {listed(copies.places)}.", *(f"Warning: {problem}." for problem in copies.problems())]
            elif file is None:
                raise Unreachable("no cluster accepted the copy of the journal", why=". ".join(copies.problems()), hint="migrate state backup FILE")  # noqa: TRY301 (with a file it is not raised)
        elif is_finished(session.journal):
            lines.append("The migration is finished, so the clusters keep no copy.")
    except (Locked, Refused, Unreachable) as error:
        if file is None:
            raise
        lines.append(f"Warning: the clusters did not receive a copy: {error.what}.")
    if file is not None:
        try:
            replace_file(file, encryption.encrypt_file(copies.archive(for_file=True).packed(), passphrase))
        except OSError as error:
            raise Usage(f"{error.filename or file} cannot be used: {error.strerror}", hint=f"ls -ld {shell_word(file.parent)}") from None
        lines.append(f"The journal is copied to {file}.")
    return lines


def open_file(file: Path, passphrase: Callable[[], str]) -> Archive:
    try:
        if not file.is_file() or file.stat().st_size > _LARGEST_FILE:
            raise Usage(f"{file} {'is not a backup of a journal' if file.exists() else 'does not exist'}", hint="migrate state restore --help")
        encrypted = file.read_bytes()
    except OSError as error:
        raise Usage(f"{file} cannot be read: {error.strerror}", hint=f"ls -l {shell_word(file)}") from None
    return Archive.unpack(encryption.decrypt_file(encrypted, passphrase(), file), str(file))


def _refuse_to_replace(file: Path, passphrase: str, state: Path) -> None:
    """Only an earlier backup of this journal is replaced. One with more attempts is not earlier, even if a takeover has outranked it."""
    hint = f"migrate state backup {shell_word(file / 'journal.age') if file.is_dir() else 'ANOTHER-FILE'}"
    try:
        found = open_file(file, lambda: passphrase).manifest
    except (CopyRefused, Usage) as error:
        raise Usage(f"{file} exists, and is not an earlier backup with this passphrase", why=error.why or error.what, hint=hint) from None
    lineage, position = restoration.journal_in(state)
    if found.lineage != lineage:
        raise Usage(f"{file} is the backup of another journal, of plan {found.plan}", hint=hint)
    if found.position > position or found.position[1] > position.attempts:
        hints = (f"migrate state restore {shell_word(file)} --newest", "migrate state backup ANOTHER-FILE")
        raise CopyRefused(f"{file} is newer than the journal in {state}", hint=hints)
