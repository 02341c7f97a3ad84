"""The file with all objects of K3s, which a rolling migration writes before its last server stops (docs/trouble/recovery.md#an-object-of-k3s).

It has the values of Secrets, so it is encrypted with age. The file is in state/, and its key is with the credentials, as the password of an
all-at-once export is. The copies of the journal contain both.
"""

import gzip
import json
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

lazy import pyrage

from portkey_migrate.core.errors import SendRefused, Usage
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.core.ports import System
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.core.text import shell_line
from portkey_migrate.systems.talos.private_folder import PrivateFolder

SYSTEM: Final = "object-file"
FILE: Final = "k3s-objects.json.gz.age"
KEY: Final = "k3s-objects.key"
_SAVED = "/saved"  # has the key of the transition that has made the export; no API has this path


@dataclass
class ObjectFile(System):
    state: Path
    credentials: PrivateFolder
    objects: Callable[[], str]  # reads all objects of K3s

    def read(self, ref: Ref) -> Observation:
        """The whole file is opened, so that one which its key does not open counts as missing."""
        file = self.state / FILE
        if not file.is_file() or not self.credentials.digest(KEY):
            return Observation(None)
        try:
            content = json.loads(gzip.decompress(pyrage.decrypt(file.read_bytes(), [self._identity()])))
        except pyrage.DecryptError, OSError:  # a damaged part after the header is an error of reading
            return Observation(None)
        return Observation({"saved": content[_SAVED]})

    def send(self, change: Change, observed: Observation, token: str) -> str:
        """An earlier export stays until the new one is complete."""
        content = {**json.loads(self.objects()), _SAVED: (change.after or {})["saved"]}
        try:
            if not self.credentials.digest(KEY):
                self.credentials.create(KEY, f"{pyrage.x25519.Identity.generate()}\n")
            replace_file(self.state / FILE, pyrage.encrypt(gzip.compress(json.dumps(content).encode()), [self._identity().to_public()]))
        except OSError as error:
            raise SendRefused(0, "File", f"{error.filename or FILE} cannot be written: {error.strerror}") from None
        return ""

    def _identity(self) -> pyrage.x25519.Identity:
        file = self.credentials.file(KEY)
        try:
            return pyrage.x25519.Identity.from_str(file.read_text(encoding="utf-8", errors="replace").strip())
        except pyrage.IdentityError:
            raise Usage(f"{file} is not a key of age", why="Without it, a new one is generated", hint=shell_line(["rm", file])) from None
