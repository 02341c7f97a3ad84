"""`state/leases`: the uids of the clusters in which this folder has written a Lease.

The end of a migration deletes the Leases, so this file is all that tells an older folder or a backup file that it must not act. The copies in the
clusters end together with the Leases, and do without it.
"""

from __future__ import annotations

from collections.abc import Set as AbstractSet
from pathlib import Path

from portkey_migrate.journal import state_files

NAME = "leases"


def load(state: Path) -> frozenset[str]:
    return frozenset(state_files.read(state / NAME).decode(errors="replace").split() if state_files.is_there(state / NAME) else ())


def save(state: Path, uids: AbstractSet[str]) -> None:
    if uids != load(state):
        state_files.replace(state / NAME, "".join(f"{uid}\n" for uid in sorted(uids)).encode())
