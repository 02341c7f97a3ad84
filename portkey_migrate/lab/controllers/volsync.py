"""VolSync 0.14 with its phases Initial, Synchronizing and CleaningUp, for backups and restores.

Its status is misleading in several ways: the tag is copied at the end of a sync, a successful sync may have copied nothing, and a new source
syncs at once. Its movers are normal Pods: a quota of 0 Pods stops them, and their Job tries again later.

Reproduces facts/volsync#first-sync, facts/volsync#manual-trigger, facts/volsync#trigger-during-a-sync, facts/volsync#success-without-data,
facts/volsync#conditions, facts/volsync#failed-runs and facts/simplifications#backups.
"""

import base64
from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import datetime

from portkey_migrate.lab.api.admission import start_refusal
from portkey_migrate.lab.controllers import jobs
from portkey_migrate.lab.controllers.controller import Controller, Key, is_active, key_of, owner_reference, updated_conditions
from portkey_migrate.lab.environment import with_server_defaults
from portkey_migrate.lab.objects.store import Object, Writer, timestamp
from portkey_migrate.lab.storage.records import Records
from portkey_migrate.lab.storage.restic import Backup, Repository
from portkey_migrate.lab.storage.volumes import image_of, volume_of
from portkey_migrate.lab.world import Simulation

IMAGE = "quay.io/backube/volsync:0.14.0@sha256:5f6e7d8c9b0a1f2e3d4c5b6a79880716253443526170819a0b1c2d3e4f506172"
_RETRY_IF_LOCKED = 10.0
_BACK_OFF, _MAX_BACK_OFF = 10.0, 360.0  # the back-off of a Job
_SOURCE, _DESTINATION = "ReplicationSource", "ReplicationDestination"
#: Seconds until a VolumeSnapshot is ready. The status of other objects follows within tens of milliseconds.
_SNAPSHOT_SECONDS = (1.0, 3.0)
_CLEAN_UP_SECONDS = (0.5, 2.0)
#: The whole log of a mover that finds an empty directory. It saves nothing, but reports Successful (facts/volsync#success-without-data).
EMPTY_BACKUP_LOG = "== Directory is empty skipping backup ==="


@dataclass
class Run:
    """One running sync."""

    started_at: float
    stage: str = "begin"  # begin, copy, mover or runs
    until: float = 0.0
    content: Records = ()
    failures: int = 0


@dataclass
class VolSync(Controller):
    """Handles all ReplicationSources and ReplicationDestinations of one cluster."""

    name = "volsync"
    kinds = frozenset({_SOURCE, _DESTINATION, "Pod", "PersistentVolumeClaim"})

    runs: dict[Key, Run] = field(default_factory=dict)
    clean_up_at: dict[Key, float] = field(default_factory=dict)

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind in (_SOURCE, _DESTINATION):
            if new is None:
                self._forget(world, (kind, *key_of(obj)))
            elif old is None or old["spec"] != new["spec"]:
                yield (kind, *key_of(obj)), world.rng(f"{self.cluster}/volsync").uniform(0.02, 0.2)
            return
        owner = obj["metadata"].get("labels", {}).get("volsync.backube/owner", "")
        if owner:
            yield (obj["metadata"]["labels"]["volsync.backube/kind"], obj["metadata"]["namespace"], owner), 0.05

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        replication = self.get(world, *key)
        if replication is None or not is_active(replication):
            return None
        status = replication.get("status", {})
        condition = next((one for one in status.get("conditions", ()) if one["type"] == "Synchronizing"), None)
        if condition is None:
            # The first sync ignores the schedule, so a source that is created with stale data replaces the good backup (facts/volsync#first-sync).
            return self._start(world, now, key, replication)
        if status.get("lastSyncStartTime"):
            return self._continue(world, now, key, replication)
        if condition["reason"] == "CleaningUp":
            if now < self.clean_up_at.get(key, 0.0):
                return self.clean_up_at[key]
            self._delete_temporary_objects(world, key)
        return self._start(world, now, key, replication) if self._due(replication, now) else self._wait_for_trigger(world, now, replication)

    # ---- phases ----

    def _due(self, replication: Object, now: float) -> bool:
        """A manual trigger wins over a schedule (facts/volsync#manual-trigger).

        Without a trigger the real VolSync syncs all the time; this one never does.
        """
        trigger, status = replication["spec"].get("trigger") or {}, replication.get("status", {})
        if trigger.get("manual"):
            return bool(trigger["manual"] != status.get("lastManualSync"))
        return bool(trigger.get("schedule")) and now >= self._next_time(replication, now)

    def _next_time(self, replication: Object, now: float) -> float:
        last = replication.get("status", {}).get("lastSyncTime") or replication["metadata"].get("creationTimestamp")
        return jobs.next_time(replication["spec"]["trigger"]["schedule"], datetime.fromisoformat(last).timestamp() if last else now)

    def _start(self, world: Simulation, now: float, key: Key, replication: Object) -> float | None:
        self.runs[key] = Run(now)
        self._write_status(world, replication, now, "True", "SyncInProgress", {"lastSyncStartTime": timestamp(now)})
        return now + 0.05

    def _wait_for_trigger(self, world: Simulation, now: float, replication: Object) -> float | None:
        trigger = replication["spec"].get("trigger") or {}
        if trigger.get("manual") or not trigger.get("schedule"):
            self._write_status(world, replication, now, "False", "WaitingForManual", {"nextSyncTime": None})
            return None
        next_sync = self._next_time(replication, now)
        self._write_status(world, replication, now, "False", "WaitingForSchedule", {"nextSyncTime": timestamp(next_sync)})
        return next_sync

    def _continue(self, world: Simulation, now: float, key: Key, replication: Object) -> float | None:
        run = self.runs.setdefault(key, Run(now))
        if run.stage == "begin":
            run.stage, run.until = "copy", now + world.rng(f"{self.cluster}/volsync/copies").uniform(*_SNAPSHOT_SECONDS)
            if key[0] == _SOURCE:
                self._create_copy(world, key, replication)
        if run.stage == "copy":
            if now < run.until:
                return run.until
            if not self._copy_is_ready(world, key, replication, run):
                return now + _BACK_OFF  # or woken by its claim
            run.stage = "mover"
        if run.stage == "mover":
            return self._run_mover(world, now, key, replication, run)
        if now < run.until:
            return run.until
        return self._finish(world, now, key, replication, run)

    def _run_mover(self, world: Simulation, now: float, key: Key, replication: Object, run: Run) -> float | None:  # noqa: PLR0911 (the reasons to wait, in their order)
        """Starts a Job with one Pod. If the Pod is refused, the Job tries again, later each time."""
        job = self.get(world, "Job", key[1], _job_name(key))
        if job is None:
            spec = {"backoffLimit": 8, "parallelism": 1, "template": {"metadata": {"labels": _labels(key)}, "spec": _mover_spec(key)}}
            job = self.create_owned(world, replication, "Job", {"name": _job_name(key), "labels": _labels(key)}, spec=spec, status={"active": 1})
            if job is None:
                return now + _BACK_OFF
        pod = next((one for one in self.list(world, "Pod", key[1]) if _is_owned_by(one, key)), None)
        if pod is None or not is_active(pod):
            if now < run.until:
                return run.until
            mover = {"metadata": {"namespace": key[1], "labels": _labels(key)}, "spec": _mover_spec(key)}
            if pod is None and not start_refusal(world, self.cluster, mover):
                jobs.create_pod(self, world, job, f"{self.cluster}/volsync/names")
                return None
            run.failures += 1
            run.until = now + min(_BACK_OFF * 2.0 ** (run.failures - 1), _MAX_BACK_OFF)
            return run.until
        if pod.get("status", {}).get("phase") != "Running":
            return None  # woken by its Pod
        repository = self._repository(world, replication)
        if repository.lock and repository.lock != self._lock_owner(key):
            # the repository is locked, by any source that uses its path (facts/volsync#one-writer-per-repository)
            return now + _RETRY_IF_LOCKED
        repository.lock = self._lock_owner(key)
        jitter = world.latency("backup-jitter", self.cluster) if key[0] == _SOURCE else 0.0
        run.stage, run.until = "runs", now + jitter + world.latency("backup", self.cluster)
        return run.until

    def _finish(self, world: Simulation, now: float, key: Key, replication: Object, run: Run) -> float | None:
        pod = next((one for one in self.list(world, "Pod", key[1]) if _is_owned_by(one, key)), None)
        if pod is None or not is_active(pod):
            # The Pod was evicted or deleted: the Job creates another one, and this source keeps the lock.
            run.stage, run.until = "mover", now
            return now + _BACK_OFF
        repository = self._repository(world, replication)
        logs = self._back_up(world, replication, run, repository) if key[0] == _SOURCE else self._restore(world, key, replication, repository)
        repository.lock = ""
        status_of_pod = {"phase": "Succeeded", "conditions": updated_conditions(pod, {"type": "Ready", "status": "False"}, time=timestamp(now))}
        world.store.replace(self.cluster, "Pod", {**pod, "status": pod["status"] | status_of_pod}, Writer("kubelet"))
        replication = self.get(world, *key) or replication
        trigger = replication["spec"].get("trigger") or {}
        # The tag is read at the end, so the backup with a tag may have begun before its request (facts/volsync#trigger-during-a-sync).
        tag = trigger.get("manual")
        status = {
            "lastSyncTime": timestamp(now),
            "lastSyncStartTime": None,
            "lastSyncDuration": go_duration(now - int(run.started_at)),  # facts/volsync#start-of-a-sync
            "lastManualSync": tag or None,
            "latestMoverStatus": {"result": "Successful", "logs": logs},
        }
        self._write_status(world, replication, now, "False", "CleaningUp", status)
        del self.runs[key]
        self.clean_up_at[key] = now + world.rng(f"{self.cluster}/volsync/cleans").uniform(*_CLEAN_UP_SECONDS)
        return self.clean_up_at[key]

    def _delete_temporary_objects(self, world: Simulation, key: Key) -> None:
        for kind in ("Job", "PersistentVolumeClaim", "VolumeSnapshot"):
            obj = self.get(world, kind, key[1], _job_name(key))
            if obj is not None and is_active(obj):
                world.volsync.snapshot_contents.pop(obj.get("status", {}).get("boundVolumeSnapshotContentName", ""), None)
                self.delete(world, obj)
        for pod in self.list(world, "Pod", key[1]):
            if _is_owned_by(pod, key):
                self.delete(world, pod)

    def _forget(self, world: Simulation, key: Key) -> None:
        self.runs.pop(key, None)
        for repository in world.volsync.repositories.values():
            if repository.lock == self._lock_owner(key):
                repository.lock = ""
        self._delete_temporary_objects(world, key)

    def start_sync(self, world: Simulation, kind: str, namespace: str, name: str) -> None:
        """Starts a scheduled sync now, regardless of the schedule."""
        replication = self.get(world, kind, namespace, name)
        if replication is not None and not replication.get("status", {}).get("lastSyncStartTime"):
            self.enqueue((kind, namespace, name), self._start(world, world.now, (kind, namespace, name), replication) or world.now)
            world.wake(self.name, world.now)

    # ---- snapshot of the data ----

    def _create_copy(self, world: Simulation, key: Key, replication: Object) -> None:
        """Creates a snapshot of the claim and a claim from it: the mover never opens the app's own image."""
        claim = self.get(world, "PersistentVolumeClaim", key[1], replication["spec"]["sourcePVC"])
        if claim is None:
            return
        labels = _labels(key)
        metadata = {"name": _job_name(key), "namespace": key[1], "labels": labels, "ownerReferences": [owner_reference(replication)]}
        spec: Object = {"source": {"persistentVolumeClaimName": replication["spec"]["sourcePVC"]}, "volumeSnapshotClassName": "ceph-block"}
        self.create(world, "VolumeSnapshot", {"metadata": metadata, "spec": spec})
        source = {"apiGroup": "snapshot.storage.k8s.io", "kind": "VolumeSnapshot", "name": _job_name(key)}
        copied_fields = {key_: claim["spec"][key_] for key_ in ("accessModes", "storageClassName", "resources")}
        obj = {"kind": "PersistentVolumeClaim", "metadata": metadata, "spec": {**copied_fields, "dataSourceRef": source}}
        self.create(world, "PersistentVolumeClaim", with_server_defaults(world, self.cluster, obj))

    def _copy_is_ready(self, world: Simulation, key: Key, replication: Object, run: Run) -> bool:
        """Whether the copy exists. It has the image's content from the time of the snapshot."""
        if key[0] == _DESTINATION:
            return True
        if self.get(world, "VolumeSnapshot", key[1], _job_name(key)) is None:
            self._create_copy(world, key, replication)
        snapshot = self.get(world, "VolumeSnapshot", key[1], _job_name(key))
        if snapshot is None:
            return False
        if not snapshot.get("status", {}).get("readyToUse"):
            image = image_of(world, volume_of(world, self.cluster, key[1], replication["spec"]["sourcePVC"]))
            if image is None:
                return False
            run.content = world.ceph.content(world, image)
            self._set_ready(world, snapshot, run.content)
        claim = self.get(world, "PersistentVolumeClaim", key[1], _job_name(key))
        return claim is not None and claim.get("status", {}).get("phase") == "Bound"

    def _set_ready(self, world: Simulation, snapshot: Object, content: Records) -> None:
        name = f"snapcontent-{snapshot['metadata']['uid']}"
        world.volsync.snapshot_contents[name] = content
        status = {"readyToUse": True, "boundVolumeSnapshotContentName": name, "creationTime": timestamp(world.now)}
        self.replace(world, {**snapshot, "status": status})

    # ---- restic ----

    def _back_up(self, world: Simulation, source: Object, run: Run, repository: Repository) -> str:
        empty = f"{self.cluster}/{source['metadata']['namespace']}/{source['metadata']['name']}" in world.volsync.empty
        if not run.content or empty:
            return EMPTY_BACKUP_LOG
        parent = f"using parent snapshot {repository.backups[-1].id}" if repository.backups else "no parent snapshot found, will read all files"
        saved = repository.save(world, run.content, self.cluster)
        retain = source["spec"].get("restic", {}).get("retain")
        # Without `retain`, each backup removes the one before, although the documentation says otherwise (facts/volsync#retention).
        repository.forget(retain)
        files = 180 + saved.t % 60 // 1
        lines = [parent, "Added to the repository: 1.214 MiB (402.118 KiB stored)", f"processed {files:.0f} files, 18.402 MiB in 0:02"]
        return "\n".join([*lines, f"snapshot {saved.id} saved", "Restic completed in 4s"])

    def _restore(self, world: Simulation, key: Key, destination: Object, repository: Repository) -> str:
        """Restores the newest backup into an image. Without a backup the image is empty, but the result is Successful.

        See facts/volsync#success-without-data.
        """
        backups = repository.backups
        now = world.now
        name = f"volsync-{key[2]}-dest-{timestamp(now).translate(str.maketrans('', '', '-:TZ'))}"
        spec = {"source": {"persistentVolumeClaimName": _job_name(key)}, "volumeSnapshotClassName": "ceph-block"}
        snapshot = self.create_owned(world, destination, "VolumeSnapshot", {"name": name}, spec=spec)
        if snapshot is not None:
            self._set_ready(world, snapshot, backups[-1].content if backups else ())
            image = {"apiGroup": "snapshot.storage.k8s.io", "kind": "VolumeSnapshot", "name": name}
            self.patch(world, self.get(world, *key) or destination, {"status": {"latestImage": image}})
        return _restore_log(backups)

    # ---- helpers ----

    def _write_status(self, world: Simulation, replication: Object, now: float, status: str, reason: str, fields: Object) -> None:
        current = self.get(world, replication["kind"], *key_of(replication)) or replication
        condition = {"type": "Synchronizing", "status": status, "reason": reason, "message": _MESSAGES[reason]}
        new_conditions = updated_conditions(current, condition, time=timestamp(now))
        new_status = {key: value for key, value in {**current.get("status", {}), **fields, "conditions": new_conditions}.items() if value is not None}
        self.set_status(world, current, new_status)

    def _repository(self, world: Simulation, replication: Object) -> Repository:
        return world.volsync.repository(repository_path(world, self.cluster, replication) or f"/lost/{self.cluster}")

    def _lock_owner(self, key: Key) -> str:
        return f"{self.cluster}/{key[1]}/{key[2]}"


_MESSAGES = {
    "SyncInProgress": "Synchronization in-progress",
    "CleaningUp": "Cleaning up",
    "WaitingForManual": "Waiting for manual trigger",
    "WaitingForSchedule": "Waiting for next scheduled synchronization",
}


def repository_path(world: Simulation, cluster: str, replication: Object) -> str:
    """The path in the Secret of a ReplicationSource or a ReplicationDestination; "" without one."""
    secret = world.store.get(cluster, "Secret", replication["metadata"]["namespace"], replication["spec"].get("restic", {}).get("repository", ""))
    return base64.b64decode((secret or {}).get("data", {}).get("RESTIC_REPOSITORY", "")).decode()


def _restore_log(backups: list[Backup]) -> str:
    if not backups:
        return "No eligible snapshots found\n=== No data will be restored ===\nRestic completed in 0s"
    return f"restoring snapshot {backups[-1].id} of [/data] at {timestamp(backups[-1].t)} by root@volsync to .\nRestic completed in 6s"


def _job_name(key: Key) -> str:
    return f"volsync-{'src' if key[0] == _SOURCE else 'dst'}-{key[2]}"


def _labels(key: Key) -> dict[str, str]:
    return {"app.kubernetes.io/created-by": "volsync", "volsync.backube/owner": key[2], "volsync.backube/kind": key[0], "job-name": _job_name(key)}


def _is_owned_by(pod: Object, key: Key) -> bool:
    labels = pod["metadata"].get("labels", {})
    return bool(labels.get("volsync.backube/owner") == key[2] and labels.get("volsync.backube/kind") == key[0])


def _mover_spec(key: Key) -> Object:
    spec: Object = {"restartPolicy": "Never", "containers": [{"name": "restic", "image": IMAGE}]}
    if key[0] == _SOURCE:
        spec["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": _job_name(key)}}]
    return spec


def go_duration(seconds: float) -> str:
    """Go writes no exponent, however small the rest of a minute is."""
    minutes, rest = divmod(round(seconds, 4), 60)
    return f"{minutes:g}m{round(rest, 4):g}s".removeprefix("0m")
