"""A stand-in for VolSync's controller. Each backup is a Job with the real restic; triggers and status follow docs/facts/volsync.md.

The mover rclone only lists the files. A ReplicationDestination gets its claim, but restores nothing into it or into a claim that names it.
"""

import json
import re
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta

from cronsim import CronSim

from tests.e2e.site import platforms
from tests.e2e.site.waiting import Repeated, wait_for

API = "/apis/volsync.backube/v1alpha1"
PRIVILEGED = "volsync.backube/privileged-movers"
MOVER = "restic cat config >/dev/null 2>&1 || restic init; cd /data && restic backup --no-cache --host volsync ."
#: The lines of the mover's log that VolSync copies into the status.
LOG_LINES = re.compile(
    r"^(?:created restic repository|repository \w+ opened|Added to the repo|processed |snapshot \w+ saved|Fatal|ERROR).*", re.MULTILINE
)


def _is_due(source, now):
    status, trigger = source.get("status", {}), source["spec"]["trigger"]
    if "lastSyncTime" not in status:
        return True
    if trigger.get("manual"):
        return trigger["manual"] != status.get("lastManualSync")
    return next(CronSim(trigger["schedule"], datetime.fromisoformat(status["lastSyncTime"]))) <= now


def _metadata(name, owner):
    reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], **{key: owner["metadata"][key] for key in ("name", "uid")}}
    return {"name": name, "ownerReferences": [{**reference, "controller": True}]}


def _claim(name, owner, storage_class):
    size = owner["spec"]["restic"].get("cacheCapacity", "1Gi")
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}, "storageClassName": storage_class}
    return {"metadata": _metadata(name, owner), "spec": spec}


def _mover(name, owner, script, claims, *, is_privileged):
    """Without capabilities, even root cannot read the private files of another user."""
    spec = owner["spec"]
    container = {
        "name": "restic",
        "image": "restic/restic",
        "command": ["sh", "-c", script],
        "envFrom": [{"secretRef": {"name": spec["restic"]["repository"] if "restic" in spec else spec["rclone"]["rcloneConfig"]}}],
        "securityContext": {"capabilities": {"drop": ["ALL"], "add": ["DAC_OVERRIDE", "CHOWN", "FOWNER"] if is_privileged else []}},
        "volumeMounts": [{"name": folder, "mountPath": f"/{folder}", "readOnly": True} for folder in claims],
    }
    volumes = [{"name": folder, "persistentVolumeClaim": {"claimName": claim}} for folder, claim in claims.items()]
    pod = {"restartPolicy": "Never", "containers": [container], "volumes": volumes}
    return {"metadata": _metadata(name, owner), "spec": {"template": {"spec": pod}}}


class VolSync:
    def __init__(self, cluster):
        self._cluster = cluster
        self._definitions = json.dumps({"apiVersion": "v1", "kind": "List", "items": list(platforms.definitions("volsync"))})
        cluster.kubectl("apply", "--filename=-", stdin=self._definitions)
        self.start()

    def start(self):
        self._controller = Repeated(self._reconcile_all, 0.3)

    def stop(self):
        self._controller.stop()

    def remove(self):
        self.stop()
        self._cluster.kubectl("delete", "--filename=-", stdin=self._definitions)

    def wait_for_backup(self, path, after=""):
        def is_finished():
            status = self._cluster.get(path).get("status", {})
            return status.get("lastSyncTime", "") > after and "lastSyncStartTime" not in status

        wait_for(f"a backup of {path}", is_finished)

    @contextmanager
    def missed(self, path):
        """The last backup of a ReplicationSource is four days old. After the context, the controller catches up."""
        self.stop()
        last = (datetime.now(UTC) - timedelta(days=4)).strftime("%FT%TZ")
        self._cluster.patch(f"{path}/status", {"status": {"lastSyncTime": last}})
        try:
            yield
        finally:
            self.start()
        self.wait_for_backup(path, last)

    def _reconcile_all(self):
        for source in (self._cluster.get(f"{API}/replicationsources") or {}).get("items", ()):
            self._reconcile({"apiVersion": "volsync.backube/v1alpha1", "kind": "ReplicationSource", **source}, datetime.now(UTC))
        for destination in (self._cluster.get(f"{API}/replicationdestinations") or {}).get("items", ()):
            self._prepare_restore(destination)

    def _prepare_restore(self, destination):
        namespace, name = destination["metadata"]["namespace"], destination["metadata"]["name"]
        if self._ensure_claim(f"volsync-{name}-dest", destination, destination["spec"]["restic"].get("storageClassName")):
            job = _mover(f"volsync-dst-{name}", destination, "true", {"data": f"volsync-{name}-dest"}, is_privileged=False)
            self._cluster.request("POST", f"/apis/batch/v1/namespaces/{namespace}/jobs", job | {"spec": job["spec"] | {"ttlSecondsAfterFinished": 0}})

    def _ensure_claim(self, name, owner, storage_class):
        """Returns whether the claim is new."""
        claims = f"/api/v1/namespaces/{owner['metadata']['namespace']}/persistentvolumeclaims"
        is_new = self._cluster.get(f"{claims}/{name}") is None
        if is_new:
            self._cluster.request("POST", claims, _claim(name, owner, storage_class))
        return is_new

    def _backup_job(self, source):
        name, restic, claims = f"volsync-src-{source['metadata']['name']}", source["spec"].get("restic"), {"data": source["spec"]["sourcePVC"]}
        if restic:
            claims["cache"] = f"{name}-cache"
            self._ensure_claim(claims["cache"], source, restic.get("cacheStorageClassName"))
        annotations = self._cluster.get(f"/api/v1/namespaces/{source['metadata']['namespace']}")["metadata"].get("annotations", {})
        job = _mover(name, source, MOVER if restic else "echo /data/*", claims, is_privileged=annotations.get(PRIVILEGED) == "true")
        job["spec"]["template"]["spec"]["nodeSelector"] = self._node_with(source["metadata"]["namespace"], claims["data"])
        return job

    def _node_with(self, namespace, claim):
        """The selector for the node of a running Pod that has the claim."""
        for pod in self._cluster.get(f"/api/v1/namespaces/{namespace}/pods?fieldSelector=status.phase=Running")["items"]:
            if claim in (volume.get("persistentVolumeClaim", {}).get("claimName") for volume in pod["spec"].get("volumes", ())):
                return {"kubernetes.io/hostname": pod["spec"]["nodeName"]}
        return {}

    def _reconcile(self, source, now):
        cluster, namespace, name = self._cluster, source["metadata"]["namespace"], source["metadata"]["name"]
        jobs, time = f"/apis/batch/v1/namespaces/{namespace}/jobs", now.strftime("%Y-%m-%dT%H:%M:%SZ")
        job, began = cluster.get(f"{jobs}/volsync-src-{name}"), source.get("status", {}).get("lastSyncStartTime")

        def set_status(reason, **status):
            condition = {"type": "Synchronizing", "status": str(reason == "SyncInProgress"), "reason": reason, "lastTransitionTime": time}
            cluster.patch(f"{API}/namespaces/{namespace}/replicationsources/{name}/status", {"status": {**status, "conditions": [condition]}})

        if not began and job is not None:
            cluster.request("DELETE", f"{jobs}/volsync-src-{name}?propagationPolicy=Background")
        elif not began and _is_due(source, now):
            set_status("SyncInProgress", lastSyncStartTime=time)
        elif began and job is None:
            cluster.request("POST", jobs, self._backup_job(source))
        elif began and job["status"].get("succeeded"):
            log = cluster.kubectl("logs", f"--namespace={namespace}", f"job/volsync-src-{name}")
            manual = source["spec"]["trigger"].get("manual")
            set_status(
                "WaitingForManual" if manual else "WaitingForSchedule",
                lastSyncStartTime=None,
                lastSyncTime=time,
                lastSyncDuration=f"{(now - datetime.fromisoformat(began)).total_seconds():.3f}s",
                lastManualSync=manual,
                latestMoverStatus={"result": "Successful", "logs": "\n".join(LOG_LINES.findall(log))[-1024:]},
            )
