"""Decides whether a journal can be trusted, with keys in `$XDG_STATE_HOME/portkey-migrate/journals/LINEAGE`, outside of the repository.

A cloned repository may contain a journal with an "unfinished rollback" that deletes objects of its author's choice. So commands use a journal only
if its seal (seal.py) is valid for the key stored here, and if it has at least as many commits as recorded here: an older copy lacks the latest
steps. Any other journal is refused until the operator accepts it with `migrate trust`.

This module must be fast to import, because `migrate status` uses it.
"""

import os
import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Final

from portkey_migrate.core.errors import NotAJournal, UntrustedJournal
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.journal import state_files

SEAL: Final = "seal"  # the row in `meta` that holds the number of commits and the HMAC
_LINEAGE: Final = re.compile(r"[0-9a-f]{32}")  # checked because it is used as a file name and may come from a foreign journal
_DIGITS: Final = 19
ELSEWHERE: Final = "it was not written by this user on this machine"
OLDER: Final = "it is an older copy"


def own_folder() -> Path:
    """The folder for this user's data outside of the repository."""
    named = Path(os.environ.get("XDG_STATE_HOME", ""))
    return (named if named.is_absolute() else Path.home() / ".local" / "state") / "portkey-migrate"  # the XDG standard ignores relative paths


def needs_seal(world: str) -> bool:
    """Whether the journal needs a seal. That of a lab does not, because it cannot affect real clusters."""
    return not world.startswith("lab:")


def load_key(lineage: str) -> tuple[bytes, int] | None:
    """The journal's key and its last known number of commits. None if this user does not know the journal."""
    try:
        path = _path(lineage)
        key, commits = state_files.read(path).decode("ascii").split()
        # If the home folder is a Git checkout, this file could come from the repository. Git does not restore the mode 0600, so others can read it.
        return None if path.stat().st_mode & 0o077 else (bytes.fromhex(key), int(commits))
    except OSError, ValueError, NotAJournal:
        return None


def store_key(lineage: str, key: bytes, commits: int) -> None:
    """Stores the key and the number of commits, synced to disk."""
    path = _path(lineage)
    state_files.make_folder(path.parent)
    replace_file(path, f"{key.hex()} {commits}\n".encode())


def confirmed_commands(lineage: str) -> frozenset[str]:
    """The digests of the plan's commands that this user has confirmed for this journal."""
    path = _path(lineage, "commands")
    try:
        lines = state_files.read(path).decode("ascii").split()
        return frozenset() if path.stat().st_mode & 0o077 else frozenset(lines)  # as in `load_key`
    except OSError, ValueError:
        return frozenset()


def confirm_commands(lineage: str, digests: Iterable[str]) -> None:
    """Adds confirmed commands."""
    path = _path(lineage, "commands")
    state_files.make_folder(path.parent)
    replace_file(path, "".join(f"{digest}\n" for digest in sorted(confirmed_commands(lineage).union(digests))).encode())


def commits_of(seal: str) -> int:
    """The number of commits in a seal, or -1."""
    number = seal.partition(" ")[0]
    return int(number) if number.isdecimal() and number.isascii() and len(number) < _DIGITS else -1


def distrust_reason(meta: Mapping[str, str], known: tuple[bytes, int] | None) -> str:
    """Why the journal cannot be trusted according to its metadata, or "".

    `known`: the result of `load_key`, called before the journal was read. Otherwise the journal would look outdated if a command ends in between.
    """
    if not needs_seal(meta["world"]):
        return ""
    if known is None:
        return ELSEWHERE
    missing = known[1] - commits_of(meta.get(SEAL, ""))
    return f"{OLDER}: the newest {missing} commits are missing" if missing > 0 else ""


def refuse_unknown(path: Path, meta: Mapping[str, str]) -> None:
    """Refuses an unknown journal, without the lock and without reading all of it."""
    if needs_seal(meta["world"]) and load_key(meta["lineage"]) is None:
        raise untrusted_error(path, ELSEWHERE)


def untrusted_error(path: Path, why: str) -> UntrustedJournal:
    """The error for a journal that is not trusted. The clusters have the newest copy, and refuse an older one even if it is trusted."""
    hint = ["migrate state restore", "migrate trust"] if why.startswith(OLDER) else "migrate trust"
    risk = "a journal decides what the next command does, including deletions"
    return UntrustedJournal(f"{path} is not trusted: {why}", why=risk, hint=hint, reason=why)


def _path(lineage: str, folder: str = "journals") -> Path:
    if not _LINEAGE.fullmatch(lineage):
        raise NotAJournal(f"{lineage[:80]!r} is not the lineage of a journal")
    return own_folder() / folder / lineage
