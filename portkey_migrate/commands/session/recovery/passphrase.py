"""Gets the passphrase of the journal's copies from the operator, or generates one, and creates their key."""

from contextlib import suppress
from pathlib import Path
from textwrap import wrap
from typing import TYPE_CHECKING

from portkey_migrate.core.errors import Usage
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.core.text import shell_word
from portkey_migrate.journal import state_files
from portkey_migrate.journal.encryption import PASSPHRASE_FILE, CopyKey

if TYPE_CHECKING:
    from portkey_migrate.commands.session.connections import Connections
    from portkey_migrate.commands.session.prompts import Prompt

_IS_SET = "The passphrase is set. Keep it away from this computer: a restore needs it."
_DIGITS = 32  # hexadecimal, so 128 bits


def credentials_of(connections: Connections) -> Path:
    return connections.settings.credentials(connections.plan.name)


def existing_passphrase(connections: Connections, reference: str, ask: Prompt | None) -> str:
    """From the option, the settings, the file with a generated one, or the terminal."""
    if passphrase := connections.settings.passphrase(connections.ports.run, reference) or generated_passphrase(credentials_of(connections)):
        return passphrase
    if ask is None:
        why = f"Give env:NAME, file:PATH or cmd:COMMAND with --passphrase-from, or as `passphrase` in {connections.settings.path}"
        raise Usage("there is no terminal to ask for the passphrase of the journal's copies", why=why, hint="migrate state --help")
    return ask("Passphrase of the journal's copies: ")


def generated_passphrase(credentials: Path) -> str:
    """The file counts only if it belongs to the key: a restore can have replaced that."""
    with suppress(OSError, Usage):
        passphrase = state_files.read(credentials / PASSPHRASE_FILE).decode(errors="replace").strip()
        key = CopyKey.load(credentials)
        if key is not None and key.has_passphrase(passphrase):
            return passphrase
    return ""


def chosen_passphrase(connections: Connections, reference: str, ask: Prompt | None) -> str:
    """A new one from the option, the settings or the terminal. "": the operator has chosen none."""
    if (passphrase := connections.settings.passphrase(connections.ports.run, reference)) or ask is None:
        return passphrase
    passphrase = ask("New passphrase for the copies of the journal (Enter generates one): ")
    if passphrase and ask("Repeat the passphrase: ") != passphrase:
        raise Usage("the two passphrases differ", hint="migrate state backup")
    return passphrase


def create_key(connections: Connections, passphrase: str) -> tuple[CopyKey, str]:
    """Saves a new key. Returns it with a sentence for the operator. Without a passphrase it generates one, which only its file has."""
    credentials = credentials_of(connections)
    file = credentials / PASSPHRASE_FILE
    generated = "" if passphrase else "-".join(wrap(connections.ports.ids.hex(_DIGITS), 4))
    key = CopyKey.new(passphrase or generated, is_random=not passphrase)
    try:
        state_files.make_folder(credentials)
        if generated:  # before the key, so that no copy is ever made for a passphrase that is lost
            if not state_files.is_there(credentials / ".gitignore"):
                replace_file(credentials / ".gitignore", b"*\n")  # ~/.config can be a repository of dotfiles
            replace_file(file, f"{generated}\n".encode())
        key.save(credentials)
        if not generated:
            file.unlink(missing_ok=True)
    except OSError as error:
        what = f"the key for the copies of the journal cannot be saved in {credentials}: {error.strerror}"
        raise Usage(what, hint=f"ls -ld {shell_word(credentials.parent)} {shell_word(credentials)}") from None
    return key, f"A passphrase for the copies of the journal was generated. Save it in your password manager: {file}" if generated else _IS_SET
