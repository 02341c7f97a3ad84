"""Writes the journal of a copy into state/. It appears last and complete, so a kill leaves either the earlier journal, or none, or this one."""

import json
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Final

from portkey_migrate.core.errors import Holder, JournalUnusable, NewerSchema, UnsafeFile
from portkey_migrate.core.ports import Clock, Ids
from portkey_migrate.core.syncing import replace_file, sync_folder
from portkey_migrate.journal import file, hmac_keys, lock, state_files, trust
from portkey_migrate.journal.queries import ReadOnlyJournal
from portkey_migrate.journal.read import load
from portkey_migrate.journal.rows import Position
from portkey_migrate.journal.seal import Seal
from portkey_migrate.journal.statements import SKIPPED_IDS, UNRESTORED

#: The lost computer has begun transitions that nobody knows. Their keys name snapshots and passes of copies, so none is used again.
MARGIN: Final = 1000
_REPLACED: Final = ".replaced"


def install(state: Path, files: Mapping[str, bytes], newest_id: int, clock: Clock, ids: Ids) -> Path | None:
    """Returns where the journal that was there is kept, if there was one. `newest_id`: of the transitions that any copy or Lease knows."""
    path = file.path_of(state)
    file.refuse_network(state)
    state_files.make_folder(state)
    with lock.held(state, Holder(ids.who(), ids.host(), ids.pid(), clock.now())), file.writing(path):
        new = path.with_name(f"{path.name}.restored")
        for suffix in ("-wal", "-shm"):  # left by a killed restore
            new.with_name(new.name + suffix).unlink(missing_ok=True)
        replace_file(new, files[file.NAME])
        _prepare(new, newest_id, ids)
        replaced = _set_aside(path)
        for name, content in files.items():
            if name != file.NAME:
                state_files.make_folder((state / name).parent)
                replace_file(state / name, content)
        new.rename(path)
        sync_folder(state)
    return replaced


def is_unfinished(state: Path) -> bool:
    """Whether the journal is from a restore that has subjects left to compare with the clusters."""
    with _unless_damaged():
        return (snapshot := load(state, page=0)) is not None and snapshot.is_restoring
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
