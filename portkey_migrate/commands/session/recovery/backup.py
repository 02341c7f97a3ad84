"""`migrate state backup`: sets the passphrase of the copies, and makes one now."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from portkey_migrate.commands.session.end_of_k3s import is_finished
from portkey_migrate.commands.session.leases import is_under_way
from portkey_migrate.core.errors import Locked, Refused, Unreachable, Usage
from portkey_migrate.core.text import listed, shell_word
from portkey_migrate.journal import encryption, state_files
from portkey_migrate.journal.encryption import CopyKey

if TYPE_CHECKING:
    from portkey_migrate.commands.session.connections import Connections
    from portkey_migrate.commands.session.session import Session

#: Asks for the passphrase on the terminal, twice if it is a new one. None: there is no terminal.
AskPassphrase = Callable[[bool], str] | None
_AGE = b"age-encryption.org/"


def passphrase_of(connections: Connections, reference: str, ask: AskPassphrase, *, is_new: bool = False) -> str:
    """From the option, else from the settings, else from the terminal."""
    if passphrase := connections.settings.passphrase(connections.ports.run, reference):
        return passphrase
    if ask is None:
        why = f"Give env:NAME, file:PATH or cmd:COMMAND with --passphrase-from, or as `passphrase` in {connections.settings.path}"
        raise Usage("there is no terminal to ask for the passphrase of the journal's copies", why=why, hint="migrate state --help")
    return ask(is_new)


def set_up(connections: Connections, reference: str, ask: AskPassphrase, file: Path | None, *, replaces: bool) -> tuple[str, list[str]]:
    """Creates the key unless it exists. Returns the passphrase if `file` or a new key has needed it, and what was done."""
    if file is not None:
        _refuse_file(file)
    credentials = connections.settings.credentials(connections.plan.name)
    key = None if replaces else CopyKey.load(credentials)
    if key is not None and file is None:
        return "", []
    passphrase = passphrase_of(connections, reference, ask, is_new=key is None)
    if key is not None:
        key.refuse_other_passphrase(passphrase)
        return passphrase, []
    CopyKey.new(passphrase).save(credentials)
    return passphrase, ["The passphrase is set. Keep it away from this computer: a restore needs it."]


def back_up(session: Session, file: Path | None, passphrase: str) -> list[str]:
    """Stores a copy in the clusters, and in `file`. That is also written if the clusters do not answer, or know a newer journal."""
    copies, lines = session.copies, list[str]()
    try:
        session.clusters()
        if copies.is_set_up() and is_under_way(session.journal):
            session.write_ahead.renew_forecasts(subject.id for subject in session.journal.subjects())
            if not copies.store() and file is None:
                raise Unreachable("no cluster has taken the copy of the journal", why=". ".join(copies.problems()), hint="migrate state backup FILE")  # noqa: TRY301 (with a file it is not raised)
            lines += (
                [f"The journal is copied to {listed(copies.places)}.", *(f"Warning: {problem}." for problem in copies.problems())]
                if copies.places
                else []
            )
        elif is_finished(session.journal):
            lines.append("The migration is finished, so the clusters keep no copy.")
    except (Locked, Refused, Unreachable) as error:
        if file is None:
            raise
        lines.append(f"Warning: the clusters have got no copy: {error.what}.")
    if file is not None:
        try:
            state_files.replace(file, encryption.encrypt_file(copies.archive(for_file=True).packed(), passphrase))
        except OSError as error:
            raise Usage(f"{error.filename or file} cannot be used: {error.strerror}", hint=f"ls -ld {shell_word(file.parent)}") from None
        lines.append(f"The journal is copied to {file}.")
    return lines


def _refuse_file(file: Path) -> None:
    """Only an earlier backup is replaced."""
    hint = f"migrate state backup {shell_word(file / 'journal.age') if file.is_dir() else 'FILE'}"
    if not file.parent.is_dir():
        raise Usage(f"the folder {file.parent} does not exist", hint=hint)
    if file.exists() and not _is_encrypted(file):
        raise Usage(f"{file} exists, and is not an earlier backup", hint=hint)


def _is_encrypted(file: Path) -> bool:
    if not file.is_file():
        return False
    with suppress(OSError), file.open("rb") as content:
        return content.read(len(_AGE)) == _AGE
    return False
