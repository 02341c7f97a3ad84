"""The key state/hmac.key. Values of Secrets are recorded and compared as HMACs with this key. Each journal has its own.

The key is not in the journal, because journals are copied and sent to others for support, and whoever has the key can guess a short password from
its HMAC. The journal contains a digest of the key. Without it, a wrong key would look as if every Secret had changed.
"""

import hashlib
from pathlib import Path
from typing import Final

from portkey_migrate.core.errors import JournalUnusable
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.core.text import shell_word
from portkey_migrate.journal import state_files

HMAC_KEY_FILE: Final = "hmac.key"


def digest(key: bytes) -> str:
    return hashlib.sha256(key).hexdigest()


def make(state: Path, key: bytes) -> str:
    """Writes the key to disk and returns its digest for the journal."""
    replace_file(state / HMAC_KEY_FILE, key.hex().encode())
    return digest(key)


def load(state: Path, expected: str) -> bytes:
    path = state / HMAC_KEY_FILE
    if path.exists() and path.stat().st_mode & 0o077:
        raise JournalUnusable(f"other users of this machine can read {path}", why="it is a key", hint=f"chmod 600 {shell_word(path)}")
    try:
        key = bytes.fromhex(state_files.read(path).decode("ascii"))
    except OSError, ValueError:
        key = b""
    if digest(key) != expected:
        raise JournalUnusable(
            f"{path} is not the key of this journal",
            why="Secrets are recorded as HMACs with the key, so without it they cannot be compared",
        )
    return key
