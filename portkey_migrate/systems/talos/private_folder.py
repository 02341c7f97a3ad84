"""The folder with the credentials of the new cluster: files of mode 0600 in a folder of mode 0700."""

import hashlib
import os
from pathlib import Path
from typing import TypedDict

from portkey_migrate.core.closed_folders import has_file
from portkey_migrate.core.syncing import sync_folder
from portkey_migrate.core.text import shell_line
from portkey_migrate.systems.local.credential_files import require_private, write_private


class KeptFile(TypedDict):
    """A file of credentials, and the copy that the operator keeps of it."""

    file: str
    exists: bool
    copy: str  # "" if the settings name no second folder
    copied: bool


class PrivateFolder:
    """Files that are created once and never overwritten."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def file(self, name: str) -> Path:
        return self.path / name

    def digest(self, name: str) -> str:
        """SHA-256 of a file, by which it is recognized; "" if it does not exist. Refuses a file that other users can read."""
        file = self.file(name)
        if not has_file(self.path, name):
            return ""
        require_private(file)
        return hashlib.sha256(file.read_bytes()).hexdigest()

    def kept(self, name: str, backup: PrivateFolder | None) -> KeptFile:
        digest = self.digest(name)
        copied = bool(digest) and backup is not None and backup.digest(name) == digest
        return {"file": str(self.file(name)), "exists": bool(digest), "copied": copied, "copy": str(backup.file(name)) if backup else ""}

    def create(self, name: str, text: str) -> str:
        """Writes a complete file or none. Returns its digest. Raises `FileExistsError` if there is one."""
        self.path.mkdir(mode=0o700, parents=True, exist_ok=True)
        self.path.chmod(0o700)
        new = self.file(f".{name}.{os.getpid()}")  # it stays if this process dies here, and is as private as the file itself
        write_private(new, [text.encode()])
        try:
            os.link(new, self.file(name))  # unlike a rename, this does not replace a file
        finally:
            new.unlink()
        sync_folder(self.path)
        return self.digest(name)

    def delete(self, name: str) -> None:
        self.file(name).unlink(missing_ok=True)
        sync_folder(self.path)


def private_copy_command(file: str, copy: str) -> str:
    """The command for a copy that only the operator can read. Only GNU's `install` could also create the folder."""
    return " && ".join(map(shell_line, (["mkdir", "-p", "-m", "700", str(Path(copy).parent)], ["install", "-m", "600", file, copy])))
