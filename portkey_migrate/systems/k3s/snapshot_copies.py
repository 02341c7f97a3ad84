"""Copies of etcd snapshots on the operator's machine (`etcd-snapshots` in the plan).

A snapshot with the server token is enough to read every Secret of its cluster, so only the operator can read the folder. Each snapshot has three
files: itself, `NAME.token` with K3s' server token, which a restore on another machine needs, and `NAME.sha256` for `sha256sum -c`. The last one is
written when the copy is complete.
"""

import hashlib
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from portkey_migrate.core.closed_folders import refuse_closed
from portkey_migrate.core.errors import Blocked, SendRefused
from portkey_migrate.core.hints import Fix
from portkey_migrate.systems.local.credential_files import require_private, write_private

_NAME = re.compile(r"(?P<key>pm-[0-9a-f]{4}-[0-9]+)-(?P<node>[a-z0-9.-]+)-(?P<created>[0-9]+)(?:\.zip)?")


class Copy(NamedTuple):
    """A complete copy."""

    file: str
    key: str  # the transition that has made it
    node: str
    created: int  # Unix time at which the server took the snapshot
    size: int
    intact: bool  # its SHA-256 is still the one that the server computed


class SnapshotCopies:
    def __init__(self, folder: Path | None) -> None:
        """`folder`: None if the plan names none."""
        self._folder = folder

    def __iter__(self) -> Iterator[Copy]:
        """The copies, the oldest first."""
        folder = self._path()
        refuse_closed(folder)
        require_private(folder)
        found = []
        for sums in folder.glob("*.sha256") if folder.is_dir() else ():
            name = _NAME.fullmatch(sums.stem)
            file = folder / sums.stem
            if name is not None and file.is_file() and Path(f"{file}.token").is_file():
                intact = sums.read_text(encoding="utf-8").split()[:1] == [_digest(file)]
                found.append(Copy(file.name, name["key"], name["node"], int(name["created"]), file.stat().st_size, intact))
        return iter(sorted(found, key=lambda copy: copy.created))

    def write(self, file: str, size: int, sha256: str, blocks: Iterable[bytes], token: bytes) -> None:
        """Writes a snapshot and its token. Raises `SendRefused` if what arrived is not what the server has."""
        if _NAME.fullmatch(file) is None:
            raise Blocked(f"{file[:80]!a} is not the name of a snapshot taken by `migrate`")
        folder = self._path()
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        require_private(folder)
        part = folder / f"{file}.part"
        written = write_private(part, blocks)
        if (written, _digest(part)) != (size, sha256):
            part.unlink()
            raise SendRefused(0, "SnapshotCopy", f"{file}: {written} of {size} bytes arrived, or their SHA-256 differs")
        part.rename(folder / file)
        write_private(folder / f"{file}.token", [token])
        write_private(folder / f"{file}.sha256", [f"{sha256}  {file}\n".encode()])

    def _path(self) -> Path:
        if self._folder is None:
            fix = Fix("add to phases/migration.yaml", "etcd-snapshots: ~/etcd-snapshots")
            raise Blocked("the plan has no directory for etcd snapshots", fix=fix, hint="migrate lint")
        return self._folder


def _digest(file: Path) -> str:
    with file.open("rb") as handle:
        return hashlib.file_digest(handle, "sha256").hexdigest()
