"""CronJob → Job → Pod. VolSync runs the Pods of its own Jobs itself (volsync.py).

Reproduces facts/volsync#schedules, facts/simplifications#backups, facts/kubernetes#jobs-on-a-schedule and facts/simplifications#workloads.
"""

import math
from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import UTC, datetime

from cronsim import CronSim

from portkey_migrate.lab.api.admission import next_pod, refusal
from portkey_migrate.lab.controllers import secrets
from portkey_migrate.lab.controllers.controller import Controller, Key, ObjectController, ended, is_active, is_ready, key_of, owner_name
from portkey_migrate.lab.gitops.argocd_sync import TRACKING
from portkey_migrate.lab.objects.store import Object, has_ended, timestamp
from portkey_migrate.lab.world import Simulation

# ---- schedules ----


def next_time(schedule: str, after: float) -> float:
    """The first time of a cron schedule after `after`, in UTC. Only its minutes and hours count, so it is due every day."""
    minute, hour, *_ = ("0", "*" if schedule == "@hourly" else "0") if schedule.startswith("@") else schedule.split()
    return next(CronSim(f"{minute} {hour} * * *", datetime.fromtimestamp(after, UTC))).timestamp()


# ---- CronJobs and Jobs ----

_RETRY = 10.0  # seconds until a Pod that was refused is tried again
_KEPT = 3  # ended Jobs that a CronJob keeps


class CronJobs(ObjectController):
    """Creates a Job at each scheduled time. The last time that was missed, for example during a suspension, is made up for."""

    name = "cronjob-controller"
    kinds = frozenset({"CronJob", "Job"})
    subject = "CronJob"

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind == "CronJob":
            if new is not None and (old is None or old["spec"] != new["spec"]):
                yield key_of(obj), 0.02
        elif (name := owner_name(obj, "CronJob")) is not None:
            yield (obj["metadata"]["namespace"], name), 0.02

    def handle_object(self, world: Simulation, now: float, key: Key, cronjob: Object) -> float | None:
        jobs = [job for job in self.list(world, "Job", key[0]) if owner_name(job, "CronJob") == key[1]]  # by name, so the oldest is first
        for one in [one for one in jobs if _is_complete(one)][:-_KEPT]:
            self.delete(world, one)
        if cronjob["spec"].get("suspend"):
            return None
        last = cronjob.get("status", {}).get("lastScheduleTime") or cronjob["metadata"]["creationTimestamp"]
        due = next_time(cronjob["spec"]["schedule"], datetime.fromisoformat(last).timestamp())
        if due > now:
            return due
        while (later := next_time(cronjob["spec"]["schedule"], due)) <= now:
            due = later
        spec = cronjob["spec"]
        is_too_late = now > due + spec.get("startingDeadlineSeconds", math.inf)
        has_to_wait = spec.get("concurrencyPolicy") == "Forbid" and not all(_is_complete(one) for one in jobs)
        if not (is_too_late or has_to_wait):
            self.start_job(world, cronjob, due)
            cronjob = self.get(world, "CronJob", *key) or cronjob
            self.replace(world, {**cronjob, "status": {**cronjob.get("status", {}), "lastScheduleTime": timestamp(due)}})
        return later

    def start_job(self, world: Simulation, cronjob: Object, due: float = 0.0) -> None:
        """Starts a Job for a time of the schedule, or now."""
        template, metadata = cronjob["spec"]["jobTemplate"], cronjob["metadata"]
        labels = dict(template["spec"]["template"]["metadata"].get("labels", {}))
        job_metadata = {"name": f"{metadata['name']}-{int((due or world.now) // 60)}", "labels": labels}
        self.create_owned(world, cronjob, "Job", job_metadata, spec={"backoffLimit": 6, **template["spec"]}, status={})


@dataclass
class Jobs(ObjectController):
    """Runs one Pod for each Job, until it has succeeded."""

    name = "job-controller"
    kinds = frozenset({"Job", "Pod"})
    subject = "Job"

    ends_at: dict[str, float] = field(default_factory=dict)  # uid of a Pod → when its program ends

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind == "Pod":
            job = self.get(world, "Job", obj["metadata"]["namespace"], owner_name(obj, "Job") or "")
            if job is not None and _is_handled(job):
                yield key_of(job), 0.02
        elif new is not None and _is_handled(new):
            yield key_of(new), 0.05

    def handle_object(self, world: Simulation, now: float, key: Key, job: Object) -> float | None:
        if _is_complete(job) or job["spec"].get("suspend"):
            return None
        pod = next((one for one in self.list(world, "Pod", key[0]) if owner_name(one, "Job") == key[1] and is_active(one)), None)
        if pod is None:
            if refusal(world, self.cluster, next_pod(job)):
                return now + _RETRY
            create_pod(self, world, job, f"{self.cluster}/jobs/names")
            return None
        if has_ended(pod):
            self._complete(world, now, job)
            return None
        return self._run(world, now, pod) if is_ready(pod) else None

    def _run(self, world: Simulation, now: float, pod: Object) -> float | None:
        """The program of a Pod takes some time, and then succeeds."""
        uid = pod["metadata"]["uid"]
        due = self.ends_at.get(uid) or now + world.latency("job", self.cluster)
        if now < due:
            self.ends_at[uid] = due
            return due
        self.ends_at.pop(uid, None)
        secrets.run_generator(world, self.cluster, pod)
        self.replace(world, ended(pod, 0, timestamp(now)))
        return None

    def _complete(self, world: Simulation, now: float, job: Object) -> None:
        condition = {"type": "Complete", "status": "True", "lastTransitionTime": timestamp(now)}
        self.replace(world, {**job, "status": {"succeeded": 1, "completionTime": timestamp(now), "conditions": [condition]}})


def create_pod(controller: Controller, world: Simulation, job: Object, purpose: str) -> None:
    """`purpose`: that of the random numbers for its name."""
    metadata, template = job["metadata"], job["spec"]["template"]
    suffix = f"{world.rng(purpose).getrandbits(25):05x}"[:5]
    labels = {**template["metadata"].get("labels", {}), "job-name": metadata["name"]}
    spec = {"terminationGracePeriodSeconds": 30, **template["spec"]}
    controller.create_owned(world, job, "Pod", {"name": f"{metadata['name']}-{suffix}", "labels": labels}, spec=spec, status={"phase": "Pending"})


def _is_handled(job: Object) -> bool:
    return owner_name(job, "CronJob") is not None or TRACKING in job["metadata"].get("annotations", {})


def _is_complete(job: Object) -> bool:
    return any(one["type"] in ("Complete", "Failed") and one["status"] == "True" for one in job.get("status", {}).get("conditions", ()))
