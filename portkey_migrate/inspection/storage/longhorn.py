"""Which replicas of a Longhorn volume have all its data (facts/longhorn#healthy-replicas)."""

from collections.abc import Iterable, Sequence

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import value_at
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.systems.kube.clients import KUBECTL

DRIVER = "driver.longhorn.io"
ALLOW_THE_DRAIN = "set Longhorn's node-drain-policy to allow-if-replica-is-stopped"


def replicas_of(volume: Object, replicas: Iterable[Object]) -> list[Object]:
    """Those of a PersistentVolume. One that was made by hand, for example after a restore, can have another name than Longhorn's volume."""
    name = value_at(volume, "spec.csi.volumeHandle") or ObjectMeta(volume).name
    return [replica for replica in replicas if value_at(replica, "spec.volumeName") == name]


def healthy_machines(replicas: Sequence[Object]) -> set[str]:
    """The machines with a healthy one of a volume's replicas. While one of them runs, a stopped one can miss writes."""
    running = [replica for replica in replicas if value_at(replica, "status.currentState") == "running"]
    return {str(value_at(replica, "spec.nodeID")) for replica in running or replicas if _is_healthy(replica)}


def _is_healthy(replica: Object) -> bool:
    spec = replica["spec"]
    is_complete = spec.get("healthyAt") and not spec.get("failedAt") and spec.get("active", True)
    has_recovered = not spec.get("lastFailedAt") or spec.get("lastHealthyAt", "") > spec["lastFailedAt"]  # both are in UTC
    is_lost = "deletionTimestamp" in replica["metadata"] or value_at(replica, "status.currentState") in ("error", "unknown")
    return bool(is_complete and has_recovered and not is_lost)


def show_replicas(context: Context, side: str) -> Fix:
    return Fix(to_copy=KUBECTL.line(context, side, "", "get", "replicas.longhorn.io", "-A"))
