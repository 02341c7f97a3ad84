"""Objects in the form that Longhorn gives them (facts/longhorn#healthy-replicas)."""

from tests.support.speedtest import make_object

EARLIER, LATER = "2026-01-09T08:00:00Z", "2026-01-09T09:00:00Z"
_SPEC = {"claimRef": {"namespace": "notes", "name": "data"}, "csi": {"driver": "driver.longhorn.io", "volumeHandle": "restored"}}
VOLUME = make_object("PersistentVolume", "pvc-1", "", spec=_SPEC, status={"phase": "Bound"})


def replica(node, state="running", **spec):
    healthy = {"volumeName": "restored", "nodeID": node, "active": True, "healthyAt": EARLIER, "lastHealthyAt": EARLIER, "failedAt": ""}
    return make_object("Replica", f"restored-r-{node}", "longhorn-system", spec=healthy | spec, status={"currentState": state})
