"""The content of a copy of the journal: a tar.gz with all that another computer needs (docs/recovery.md#open-a-copy-by-hand).

copy.json        the `Manifest`
state/           journal.db, hmac.key, the rollback runbooks and the recorded plans
plan/            phases/, and the files beside it that the plan uses
credentials/     the secrets and the kubeconfig of Talos, the password of the exports, and the key for copies
settings.yaml    the settings of the operator
"""

from __future__ import annotations

import io
import json
import sqlite3
import tarfile
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import asdict, dataclass, fields
from pathlib import Path, PurePosixPath
from typing import Final

from portkey_migrate.core.errors import CopyRefused, JournalUnusable, NewerSchema, UnsafeFile
from portkey_migrate.core.ports import Clock, Ids
from portkey_migrate.journal import file, hmac_keys, state_files, trust
from portkey_migrate.journal.lock import Flock, Holder, locked_error
from portkey_migrate.journal.queries import ReadOnlyJournal
from portkey_migrate.journal.read import reading
from portkey_migrate.journal.rows import Position
from portkey_migrate.journal.seal import Seal
from portkey_migrate.journal.statements import SKIPPED_IDS, UNRESTORED

FORMAT: Final = 1
STATE, PLAN, CREDENTIALS, SETTINGS = "state", "plan", "credentials", "settings.yaml"
_MANIFEST: Final = "copy.json"
_COMPRESSION: Final = 6  # the default of 9 takes three times as long


@dataclass(frozen=True)
class Manifest:
    plan: str  # its name
    lineage: str
    world: str
    position: tuple[int, ...]  # as `Position`
    clusters: Mapping[str, str]  # by side: the uid of its kube-system
    repository: str  # for exports; "": the plan has none
    made: str  # the time, in UTC
    who: str
    format: int = FORMAT


@dataclass(frozen=True)
class Archive:
    manifest: Manifest
    files: Mapping[str, bytes]  # by path

    def below(self, folder: str) -> dict[str, bytes]:
        """The files of one folder, by their path in it."""
        return {path.removeprefix(f"{folder}/"): content for path, content in self.files.items() if path.startswith(f"{folder}/")}

    def packed(self) -> bytes:
        out = io.BytesIO()
        with tarfile.open(fileobj=out, mode="w:gz", compresslevel=_COMPRESSION) as tar:
            for path, content in {_MANIFEST: json.dumps(asdict(self.manifest), indent=2).encode(), **self.files}.items():
                member = tarfile.TarInfo(path)
                member.size, member.mode = len(content), 0o600
                tar.addfile(member, io.BytesIO(content))
        return out.getvalue()

    @classmethod
    def unpack(cls, packed: bytes, name: str) -> Archive:
        """`name`: of the copy, for errors. Nothing is written to a disk."""
        try:
            with tarfile.open(fileobj=io.BytesIO(packed), mode="r:gz") as tar:
                files = {member.name: content.read() for member in tar if member.isfile() and (content := tar.extractfile(member))}
            values = json.loads(files.pop(_MANIFEST))
            if values["format"] > FORMAT:
                raise NewerSchema(f"{name} has format {values['format']}, and this version reads format {FORMAT}", why="Install a newer version")
            known = {field.name: values[field.name] for field in fields(Manifest) if field.name in values}
            manifest = Manifest(**{**known, "position": tuple(values["position"])})
        except (tarfile.TarError, EOFError, OSError, KeyError, TypeError, ValueError):
            raise CopyRefused(f"{name} is not a copy of a journal", why="`migrate state backup` has not written it") from None
        if outside := next((path for path in files if path.startswith("/") or ".." in PurePosixPath(path).parts), ""):
            raise CopyRefused(f"{name} is not a copy of a journal", why=f"It has a file outside of its folders: {outside!a}")
        return cls(manifest, files)


# ---- writing its journal into state/ ----
# The journal appears last and complete, so a kill leaves either the earlier journal, or none, or this one.

#: The lost computer has begun transitions that nobody knows. Their keys name snapshots and passes of copies, so none is used again.
MARGIN: Final = 1000
_REPLACED: Final = ".replaced"


def install(state: Path, files: Mapping[str, bytes], newest_id: int, clock: Clock, ids: Ids) -> Path | None:
    """Returns where the journal that was there is kept, if there was one. `newest_id`: of the transitions that any copy or Lease knows."""
    path = file.path_of(state)
    file.refuse_network(state)
    state_files.make_folder(state)
    flock = Flock.take(state, Holder(ids.who(), ids.host(), ids.pid(), clock.now()))
    if flock is None:
        raise locked_error(state, None)
    try:
        new = path.with_name(f"{path.name}.restored")
        for suffix in ("-wal", "-shm"):  # left by a killed restore
            new.with_name(new.name + suffix).unlink(missing_ok=True)
        state_files.replace(new, files[file.NAME])
        _prepare(new, newest_id, ids)
        replaced = _set_aside(path)
        for name, content in files.items():
            if name != file.NAME:
                state_files.make_folder((state / name).parent)
                state_files.replace(state / name, content)
        new.rename(path)
        state_files.sync_folder(state)
    except (OSError, sqlite3.Error) as fault:
        raise file.write_error(path, fault) from None
    finally:
        flock.release()
    return replaced


def is_unfinished(state: Path) -> bool:
    """Whether the journal is from a restore that has subjects left to compare with the clusters."""
    with _unless_damaged():
        if (path := file.path_of(state)).exists():
            with reading(path) as db:
                return any(json.loads(value) for (value,) in db.execute("SELECT value FROM meta WHERE name = ?", (UNRESTORED,)))
    return False


def journal_in(state: Path) -> tuple[str, Position]:
    """The lineage and the position of the journal that a restore would replace. A damaged one counts as none."""
    with _unless_damaged():
        journal = ReadOnlyJournal(state)
        return journal.lineage, journal.position()
    return "", Position(0, 0, 0)


@contextmanager
def _unless_damaged() -> Iterator[None]:
    try:
        yield
    except JournalUnusable as error:
        if isinstance(error, (NewerSchema, UnsafeFile)):
            raise


def _prepare(path: Path, newest_id: int, ids: Ids) -> None:
    """The copy was authenticated, so it is sealed for this user without a question."""
    meta = file.read_metadata(path, None)
    seal = Seal(meta["lineage"], bytes.fromhex(ids.hex(64))) if trust.needs_seal(meta["world"]) else None
    with closing(file.connect(path)) as db:
        db.execute("BEGIN IMMEDIATE")
        subjects = [f"{kind}/{name}" for kind, name in db.execute("SELECT kind, name FROM subjects")]
        skipped = max(newest_id, int(meta.get(SKIPPED_IDS, 0))) + MARGIN
        values = {UNRESTORED: json.dumps(subjects), SKIPPED_IDS: str(skipped)}
        db.executemany("INSERT INTO meta (name, value) VALUES (?, ?) ON CONFLICT (name) DO UPDATE SET value = excluded.value", values.items())
        if seal is not None:
            seal.start(db)
        db.execute("COMMIT")
    if seal is not None:
        seal.store()


def _set_aside(path: Path) -> Path | None:
    """The journal goes first: without its `-wal` it would be a valid, older one."""
    kept, existed = path.with_name(path.name + _REPLACED), path.exists()
    if existed:
        kept.with_name(f"{kept.name}-wal").unlink(missing_ok=True)
    moves = {path.name: kept.name, f"{path.name}-wal": f"{kept.name}-wal", hmac_keys.HMAC_KEY_FILE: hmac_keys.HMAC_KEY_FILE + _REPLACED}
    for old, new in moves.items():
        if path.with_name(old).exists():
            path.with_name(old).replace(path.with_name(new))
    path.with_name(f"{path.name}-shm").unlink(missing_ok=True)
    return kept if existed else None
