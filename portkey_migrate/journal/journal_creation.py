"""Creates a new journal. Its keys are on disk before the journal file appears, so a crash cannot leave a journal without its keys."""

from __future__ import annotations

from pathlib import Path

from portkey_migrate import __version__
from portkey_migrate.core.ports import Ids
from portkey_migrate.journal import file, journal_key, trust
from portkey_migrate.journal.seal import Seal


def create(path: Path, world: str, ids: Ids) -> None:
    """The caller must hold the lock."""
    lineage = ids.hex(32)
    meta = {"lineage": lineage, "world": world, "made": __version__, "key": journal_key.make(path.parent, bytes.fromhex(ids.hex(64)))}
    seal = Seal(lineage, bytes.fromhex(ids.hex(64))) if trust.needs_seal(world) else None
    if seal is not None:
        seal.store()
    file.create(path, meta, seal.start if seal is not None else None)
