"""What one command learns about the claims for the kept files of a volume. One can be bound and never mount, so only a Pod shows that it works."""

from dataclasses import dataclass, field

from portkey_migrate.apps.pods.helper_starts import PendingPod
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Change, Fields, value_at
from portkey_migrate.data.copy.copies import PASS, RESTORE, SYSTEM, Pass, copies_of
from portkey_migrate.data.copy.copy_pods import KEPT_IN, STORED_IN, claim_at, keeps_in
from portkey_migrate.data.copy.kept_place import REQUIRED

# Seconds in which such a claim has to be provisioned and mounted.
_WHILE_THE_APP_RUNS = 90.0
_LEAST_IN_A_DOWNTIME = 15.0
_MOST_IN_A_DOWNTIME = 60.0
_SHARE_OF_OUTAGE = 1 / 6  # a third of what a failed move leaves to its rollback


@dataclass
class ClaimFailures:
    """The facts for `kept_place.py`. The journal does not have them, so the next command tries each claim again."""

    unusable: dict[str, str] = field(default_factory=dict)
    why_full: str = ""
    needs_new_writer: bool = False

    @classmethod
    def of(cls, copy: Pass, context: Context) -> ClaimFailures:
        return context.state(cls, copy.writer)

    def fields(self) -> Fields:
        return {"unusable": dict(self.unusable), "why_full": self.why_full, "replaces": self.needs_new_writer}

    def give_up_claim(self, writer: PendingPod, context: Context) -> str:
        """Returns why the next writer goes without one of its claims; "" if this one is still worth waiting for."""
        if writer.has_its_volumes or writer.seconds < _LEAST_IN_A_DOWNTIME or writer.seconds < _patience(context):
            return ""
        pod = context.get(writer.ref).object
        claim = claim_at(pod, STORED_IN) or claim_at(pod, KEPT_IN)
        if not claim:
            return ""
        self.unusable[claim] = f"with PVC {claim}, {writer}"
        self.needs_new_writer = True
        return self.unusable[claim]

    def give_up_full_store(self, store: str, error: str) -> str:
        self.why_full = f"PVC {store} is full: {error.rstrip('.')}"
        self.needs_new_writer = True
        return self.why_full


def _patience(context: Context) -> float:
    if not context.migration.is_down():
        return _WHILE_THE_APP_RUNS
    limit = context.app.outage if context.app is not None else 0.0
    return min(limit * _SHARE_OF_OUTAGE, _MOST_IN_A_DOWNTIME) or _MOST_IN_A_DOWNTIME


def is_first_writer(copy: Pass, context: Context) -> bool:
    """Whether no writer of this copy can have run so far."""
    if copy.name == RESTORE:
        return False
    if context.exists(copy.writer):
        return copies_of(context).has_written_nothing(copy)
    for row in reversed(context.migration.sent_rows()):
        if row.change is None or (row.change.ref.system, row.change.ref.kind) != (SYSTEM, PASS):
            continue
        earlier = Pass.of(row.change.ref)
        if (earlier.namespace, earlier.claim, earlier.trial) == (copy.namespace, copy.claim, ""):
            has_kept = earlier.writer.system == "source" or "store" in row.change.sent_only
            return not has_kept or earlier.writer.system != copy.writer.system
    return True


def has_had_claim(copy: Pass, completed: Change | None, context: Context) -> bool:
    """Whether a writer has run with a claim for kept files. `completed`: the change of the pass, if that has ended."""
    if completed is not None and completed.sent_only.get("store") == REQUIRED:
        return True
    writer = context.get(copy.writer).object
    return bool(keeps_in(writer)) and value_at(writer, "status.phase") not in (None, "Pending")
