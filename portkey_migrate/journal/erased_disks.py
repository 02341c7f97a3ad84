"""What the journal knows about a disk with K3s that Talos was told to overwrite. `migrate status` uses it, so it must be fast to import.

A configuration that was sent proves nothing: Talos downloads its installer before it writes, and that can fail (facts/talos#a-failed-installation).
"""

from collections.abc import Sequence
from enum import Enum, auto

from portkey_migrate.core.model.hardware import FINDS_K3S
from portkey_migrate.journal.rows import Row

DESTROYS_K3S = "destroys-k3s"
#: These checks pass only on a machine that has started Talos from its disk.
_PROOFS = ("talos-runs-from-its-disk", "node-has-joined")


class K3sDisk(Enum):
    KEPT = auto()
    MAY_BE_ERASED = auto()
    ERASED = auto()


def k3s_disk(rows: Sequence[Row]) -> K3sDisk:
    """`rows`: those of one node since its latest rollback began, for which the disk was whole."""
    is_kept = True
    for row in sorted((row for row in rows if row.attempt), key=lambda row: (row.transition, row.n)):
        if row.item.get("effect") == DESTROYS_K3S:
            is_kept = False
        elif row.change is not None and row.change.sent_only.get(FINDS_K3S):  # the plan has named another disk since
            is_kept = True
    if is_kept:
        return K3sDisk.KEPT
    proofs = [row.result for row in rows if row.name in _PROOFS and row.result is not None]
    return K3sDisk.ERASED if any(proof.verdict in ("ok", "warn") for proof in proofs) else K3sDisk.MAY_BE_ERASED
