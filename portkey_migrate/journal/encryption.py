"""Encrypts copies of the journal with age (docs/decisions/0111), so that the program `age` opens them too.

A passphrase costs a second of scrypt each time, and would have to be known to every command. So it protects only a key, which is stored beside
each copy. The public half of that key is kept as private as a secret: whoever lacks it cannot make a copy that the key opens.
"""

import hashlib
import json
from dataclasses import asdict, dataclass, field
from functools import cache
from pathlib import Path
from typing import Any, Final
from unicodedata import normalize

import pyrage

from portkey_migrate.core.errors import CopyRefused, Usage
from portkey_migrate.core.hints import Hint
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.core.text import shell_word
from portkey_migrate.journal import age_passphrase, archive, state_files
from portkey_migrate.journal.earlier_releases.passphrases import other_spellings

KEY_FILE: Final = "journal-key.json"  # in the folder of the credentials
PASSPHRASE_FILE: Final = "journal-passphrase"  # noqa: S105 (the name of the file beside it, which exists only for a generated one)
SHORTEST_PASSPHRASE: Final = 12  # characters; whoever can read Secrets can try passphrases without limit
_UNOPENED: Final = "the copy of the journal {} cannot be opened"
_KEY, _COPY, _GZIP = "key.age", "copy.age", b"\x1f\x8b"
_ROUNDS: Final = 100_000  # restic runs scrypt on the result


@dataclass(frozen=True)
class CopyKey:
    """What a command needs to store copies. It opens none of them."""

    identity: str  # the private half, encrypted with the passphrase
    recipient: str = field(repr=False)
    repository_password: str = field(repr=False)
    is_stored_elsewhere: bool = False  # the operator has said that of the passphrase

    @classmethod
    def new(cls, passphrase: str, *, is_random: bool = False) -> CopyKey:
        passphrase = spellings(passphrase)[0]
        if len(passphrase) < SHORTEST_PASSPHRASE:
            what = f"the passphrase has fewer than {SHORTEST_PASSPHRASE} characters"
            raise Usage(what, why="It protects the secrets of Talos from everybody who can read Secrets", hint="migrate state backup")
        identity = pyrage.x25519.Identity.generate()
        if is_random:
            protected = age_passphrase.encrypt_for_random_passphrase(f"{identity}\n".encode(), passphrase)
        else:
            protected = pyrage.passphrase.encrypt(f"{identity}\n".encode(), passphrase, armored=True).decode()
        return cls(protected, str(identity.to_public()), repository_password(passphrase))

    @classmethod
    def load(cls, credentials: Path) -> CopyKey | None:
        path = credentials / KEY_FILE
        try:
            return cls(**json.loads(state_files.read(path)))
        except FileNotFoundError:
            return None
        except OSError, ValueError, TypeError:
            raise Usage(f"{path} is not a key for copies of the journal", hint="migrate state backup --new-passphrase") from None

    def save(self, credentials: Path) -> None:
        state_files.make_folder(credentials)
        replace_file(credentials / KEY_FILE, json.dumps(asdict(self)).encode())

    def encrypt(self, content: bytes, *, as_text: bool = False) -> bytes:
        return bytes(pyrage.encrypt(content, [pyrage.x25519.Recipient.from_str(self.recipient)], armored=as_text))

    def with_key(self, content: bytes) -> bytes:
        """A tar.gz that the passphrase alone opens, made without knowing it."""
        return archive.pack({_KEY: self.identity.encode(), _COPY: self.encrypt(content)})

    def has_passphrase(self, passphrase: str) -> bool:
        return self.repository_password in map(repository_password, spellings(passphrase))


def spellings(passphrase: str) -> list[str]:
    """The forms of a passphrase that can open a copy. The first one encrypts."""
    normal = normalize("NFC", passphrase.removeprefix("\N{BOM}").strip())
    return [*dict.fromkeys([normal, *other_spellings(passphrase, normal)])]


def repository_password(passphrase: str) -> str:
    """The password with which the passphrase opens the restic repository. One that the operator has chosen is never written to a disk."""
    return hashlib.pbkdf2_hmac("sha256", passphrase.encode(), b"portkey-migrate", _ROUNDS).hex()


def encrypt_file(content: bytes, passphrase: str) -> bytes:
    return bytes(pyrage.passphrase.encrypt(content, spellings(passphrase)[0]))


def decrypt_file(encrypted: bytes, passphrase: str, path: Path) -> bytes:
    """Opens what `encrypt_file` or `CopyKey.with_key` has made."""
    if encrypted.startswith(_GZIP):
        files = archive.files_in(encrypted, str(path))
        return decrypt(files.get(_COPY, b""), files.get(_KEY, b""), passphrase, f"in {path}")
    try:
        return _open(encrypted, passphrase)
    except pyrage.DecryptError as error:
        why = f"The passphrase is wrong, or the file was changed (age: {error})"
        raise CopyRefused(f"{path} cannot be opened", why=why, hint=f"migrate state restore {shell_word(path)}") from None


def opened_identity(identity: bytes, passphrase: str, place: str) -> Any:
    """The private key of the copy in a place. `identity`: as in `CopyKey`."""
    try:
        return pyrage.x25519.Identity.from_str(_open(identity, passphrase).decode(errors="replace").strip())
    except pyrage.DecryptError, pyrage.IdentityError:
        raise CopyRefused(_UNOPENED.format(place), why="The passphrase is wrong, or its key was changed", hint="migrate state restore") from None


def decrypt(encrypted: bytes, identity: bytes, passphrase: str, place: str) -> bytes:
    """Opens what `CopyKey.encrypt` has made. `identity`: as in `CopyKey`."""
    opened = opened_identity(identity, passphrase, place)
    try:
        return bytes(pyrage.decrypt(encrypted, [opened]))
    except pyrage.DecryptError, OSError:  # a damaged part after the header is an error of reading
        raise CopyRefused(
            _UNOPENED.format(place), why="It was changed after `migrate` stored it", hint=Hint("migrate state restore FILE", "from a backup")
        ) from None


@cache
def _open(encrypted: bytes, passphrase: str) -> bytes:
    """The result is cached, because a restore opens the same key several times, and scrypt takes a second."""
    return age_passphrase.decrypt(encrypted, spellings(passphrase))
