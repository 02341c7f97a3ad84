"""Keeps the backups of VolSync going after a volume has changed its node."""

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Change, Fields, Observation, Ref
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.steps import OnRollback
from portkey_migrate.core.titles import Title
from portkey_migrate.data.relocation.discovery import local_volume, relocation_of
from portkey_migrate.data.relocation.folders import OfRelocation
from portkey_migrate.data.volumes.claims import CLAIM


class DropBackupCache(OfRelocation):
    """Deletes a local cache on another node than the volume that it is for, because no mover could mount both (facts/volsync#volumes-of-a-mover)."""

    kind = "drop-backup-cache"
    name_format = "{kind}:{namespace}/{source}"
    title = Title("Renew the backup cache")
    on_rollback = OnRollback.NOTHING
    namespace: str
    source: str  # the name of the ReplicationSource
    claim: str

    def ref(self, context: Context) -> Ref:
        """Older versions of VolSync have the second name."""
        names = (f"volsync-src-{self.source}-cache", f"volsync-{self.source}-cache")
        refs = [Ref(relocation_of(context).side, CLAIM, self.namespace, name) for name in names]
        return next(filter(context.exists, refs), refs[0])

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None

    def reason_to_leave(self, context: Context) -> str:
        side = relocation_of(context).side
        cache = local_volume(side, self.namespace, self.ref(context).name, context)
        backed_up = local_volume(side, self.namespace, self.claim, context)
        return "a mover can mount it" if cache is None or backed_up is None or cache.machine == backed_up.machine else ""

    def verify(self, change: Change, context: Context) -> CheckResult:
        """The claim can exist again at once."""
        return ok("there is none" if change.is_noop else "VolSync creates a new cache for the next backup")
