"""The app's backups by VolSync: not empty, more than one, and written by one ReplicationSource."""

import json
import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from datetime import datetime, timedelta
from functools import wraps
from typing import Any

from portkey_migrate.apps.gitops.flux.objects import RELEASE
from portkey_migrate.apps.volsync import (
    MANUAL,
    SECRET_FIELD,
    is_deployed_by_flux,
    is_idle,
    last_sync_start,
    mover_of,
    replication_sources,
    saved_snapshot,
    secret_on_target,
    uses_restic,
)
from portkey_migrate.core import text
from portkey_migrate.core.checks import WITH_DATA, CheckFunction, check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.cluster.names import is_default_class
from portkey_migrate.core.cluster.workloads import owner_of
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import CLUSTERS, Ref, value_at
from portkey_migrate.core.model.results import CheckResult, Marks, block, first_problem, not_yet, ok, skip, unknown, warn, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.data.volumes.claims import CLASS, spec_of_copy
from portkey_migrate.inspection.assignment.deployers import deployer_of
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.network.route_addresses import readable
from portkey_migrate.inspection.platform.provided import task_for_class
from portkey_migrate.inspection.storage.provisioners import is_csi_driver
from portkey_migrate.inspection.storage.schedules import scheduled_runs
from portkey_migrate.inspection.workloads.pod_problems import explain
from portkey_migrate.systems.kube.clients import KUBECTL

KEEPS = 3
_KEPT = ("hourly", "daily", "weekly", "monthly", "yearly", "last")
_DAILY = "@daily"  # assumed for a ReplicationSource without a schedule that is understood
_HOURS = {"y": 365 * 24, "m": 28 * 24, "d": 24, "h": 1}  # at least, in each unit of restic's durations
_RETAIN = FileEdit("commit to its values", 'replicationSource: {retain: {last: "3", daily: 7, weekly: 4}}')
_REPOSITORY = "RESTIC_REPOSITORY"
_OTHER_MOVER = "its mover is not restic"
#: The fields in which the other movers name where they write.
_DESTINATION = ("rclone.rcloneConfigSection", "rclone.rcloneDestPath", "rsync.address", "rsync.port", "rsyncTLS.address", "rsyncTLS.port")
_FIRST_SYNC_WITHIN = 600.0  # seconds after the creation of a ReplicationSource (facts/volsync#first-sync)


def of_each_backup(check_one: Callable[[Context, Ref, Mapping[str, Any]], CheckResult]) -> CheckFunction:
    """Makes a check of an app from that of one ReplicationSource on the source. If the app has none, only `backup-is-fresh` warns of that."""

    def check_if_there(context: Context, ref: Ref) -> CheckResult:
        if (source := context.get(ref).object) is None:
            return block(f"ReplicationSource {ref.namespace}/{ref.name} no longer exists on K3s", cluster="source")
        return check_one(context, ref, source)

    @wraps(check_one)
    def check_all(context: Context) -> CheckResult:
        results = (check_if_there(context, ref) for ref in _backups(context, "source"))
        return first_problem(results, none=skip("the app has no ReplicationSource", cluster="source"))

    return check_all


def _backups(context: Context, side: str) -> list[Ref]:
    """The ReplicationSources of the app on one cluster. They have the same names on both."""
    return [Ref(side, "ReplicationSource", *name.split("/")) for name in inventory_of(context).backups]


@check(confirms="backed-up:source",
    data=WITH_DATA, scenario="backup-empty-but-successful", when="between", reads=("source",), timeout=1800.0,
    sources="facts/volsync#success-without-data, facts/volsync#log-in-the-status",
)  # fmt: skip
@of_each_backup
def backup_is_real(context: Context, ref: Ref, source: Mapping[str, Any]) -> CheckResult:
    """The newest backup on K3s saved a snapshot. VolSync also reports success for an empty backup."""
    status = value_at(source, "status") or {}
    backup = context.changes.get(f"safety-backup:source/{ref.name}")
    tag = (backup.after or {}).get("spec.trigger.manual") if backup is not None else None
    if tag and value_at(source, "spec.trigger.manual") == tag and status.get("lastManualSync") != tag:
        watch = Ref("source", "ReplicationSource", ref.namespace, "")
        return not_yet("the safety backup has not finished yet", watch=watch, waits_for="the safety backup", cluster="source")
    created, began = value_at(source, "metadata.creationTimestamp"), last_sync_start(status)
    is_first = bool(not tag and created and began and began - datetime.fromisoformat(created).timestamp() < _FIRST_SYNC_WITHIN)
    result = _saved(source, "source", new=is_first)
    if result.passes:
        return result
    patch = ["patch", "replicationsource", ref.name, "--type=merge", "-p", '{"spec":{"trigger":{"manual":"again"}}}']
    again = ["# for another backup; remove `manual` when it has ended:", KUBECTL.line(context, ref.system, ref.namespace, *patch)]
    log = KUBECTL.line(context, ref.system, ref.namespace, "get", f"replicationsource/{ref.name}", "-o", "jsonpath={.status.latestMoverStatus.logs}")
    return result.changed(fix=[Fix(to_copy=line) for line in (log, *again)])


def _saved(source: Mapping[str, Any], side: str, *, new: bool) -> CheckResult:
    """What the newest sync has saved. Only the log of restic tells that."""
    status = source.get("status") or {}
    is_unchecked = not uses_restic(source) and value_at(status, "latestMoverStatus.result") == "Successful"
    result = warn(f"VolSync reports Successful, which was not checked: {_OTHER_MOVER}") if is_unchecked else saved_snapshot(status, new=new)
    return result.having(value=value_at(status, "latestMoverStatus.result"), threshold="snapshot ID saved", cluster=side)


@check(
    data=WITH_DATA,
    scenario="retain-missing",
    reads=("source",),
    sources="facts/volsync#retention",
    settled_by=("commit",),
    settled_by_tasks=("retain-is-rendered",),
)
@of_each_backup
def backup_keeps_three(context: Context, ref: Ref, source: Mapping[str, Any]) -> CheckResult:
    """The ReplicationSource keeps at least three backups. Without `retain`, restic keeps only the last one, which can be empty."""
    return keeps_enough(source, context.now()) if uses_restic(source) else skip(_OTHER_MOVER)


def keeps_enough(source: Mapping[str, Any], now: datetime) -> CheckResult:
    retain = value_at(source, "spec.restic.retain") or {}
    # One snapshot can satisfy several rules, so only the largest one counts. For restic, -1 means all.
    counts = [KEEPS if (number := int(retain.get(key) or 0)) < 0 else number for key in _KEPT]
    count = max(*counts, _kept_within(str(retain.get("within") or ""), str(value_at(source, "spec.trigger.schedule") or ""), now))
    values: Marks = {"value": count or 1, "threshold": KEEPS, "cluster": "source"}
    if count < KEEPS:
        reason = "" if retain else "; the ReplicationSource has no retain"  # then restic deletes all snapshots but the last one
        return block(f"restic keeps only {count or 1} snapshot{'s' if count > 1 else ''}, at least {KEEPS} are required{reason}", _RETAIN, **values)
    return ok(f"keeps {', '.join(f'{retain[key]} {key}' for key in (*_KEPT, 'within') if retain.get(key))}", **values)


def _kept_within(duration: str, schedule: str, now: datetime) -> int:
    """How many of the last three scheduled backups `retain.within` keeps. restic counts the time from the newest one."""
    span = timedelta(hours=sum(int(number) * _HOURS[unit] for number, unit in re.findall(r"(\d{1,4})([ymdh])", duration)))
    latest = scheduled_runs(schedule, now, KEEPS, before=True) or scheduled_runs(_DAILY, now, KEEPS, before=True)
    return sum(latest[0] - run < span for run in latest)


@check(
    data=WITH_DATA,
    scenario="backup-tag-adopted",
    when="moving",
    reads=("source",),
    sources="facts/volsync#trigger-during-a-sync",
)
@of_each_backup
def volsync_is_idle(context: Context, ref: Ref, source: Mapping[str, Any]) -> CheckResult:
    """No backup of the app is running. VolSync would report the running backup as the one that the move requests."""
    free, reason = is_idle(source)
    values: Marks = {"value": reason, "threshold": "no lastSyncStartTime", "cluster": "source"}
    if context.key and value_at(source, "spec.trigger.manual") == f"{context.key}-backup":
        return ok("the running backup is the one that this move requested; the request took effect although its reply was lost", **values)
    if not free:
        since = value_at(source, "status.lastSyncStartTime")
        started = f", started {since}" if since else ""
        return block(f"a backup is running ({reason}{started})", "wait until the backup has finished, then run the same command again", **values)
    return ok(f"idle ({reason})", **values)


@check(data=WITH_DATA, scenario="repository-shared", sources="facts/volsync#one-writer-per-repository")
@of_each_backup
def restic_has_one_writer(context: Context, ref: Ref, source: Mapping[str, Any]) -> CheckResult:
    """No other ReplicationSource in the app's namespace, on either cluster, writes to the app's repository: each would prune the other.

    Another mover keeps its destination on Talos, so only the cluster that runs the app may sync.
    """
    if not uses_restic(source):
        return _mirror_has_one_writer(context, ref, source)
    repository = _repository(context, "source", ref.namespace, value_at(source, SECRET_FIELD))
    if repository is None:
        return unknown(f"the repository of {ref.name} is not known: its Secret has no {_REPOSITORY}", cluster="source")
    other_writers = [
        f"{side} {name_of(other)}"
        for side in ("source", "target")
        for other in context.list(side, "ReplicationSource", ref.namespace)
        if (side, ObjectMeta(other).name) != ("source", ref.name)
        and _repository(context, side, ref.namespace, value_at(other, SECRET_FIELD)) == repository
    ]
    values: Marks = {"value": 1 + len(other_writers), "threshold": 1, "cluster": "both"}
    if other_writers:
        return block(f"{', '.join(other_writers)} writes to the same backup repository", _OWN_REPOSITORY, **values)
    return ok(f"only {ref.name} writes to the repository", **values)


def _mirror_has_one_writer(context: Context, ref: Ref, source: Mapping[str, Any]) -> CheckResult:
    """Such a mover mirrors its volume, so a sync from the cluster without the app replaces the backup with old files, or with none."""
    side = "source" if context.migration.reached(context.subject, "routed") else "target"
    idle = context.get(replace(ref, system=side)).object if side in context.sides and not context.plan.moves_at_once else None
    is_elsewhere = any(value_at(idle, f"spec.{field}") != value_at(source, f"spec.{field}") for field in _DESTINATION)
    trigger = value_at(idle, MANUAL)  # it suspends the schedule (facts/volsync#manual-trigger)
    if idle is None or is_elsewhere or value_at(idle, "spec.paused") or (trigger and trigger == value_at(idle, "status.lastManualSync")):
        return ok(f"only one cluster syncs {ref.name} to its destination", cluster="both")
    what = f"ReplicationSource {ref.namespace}/{ref.name} on {CLUSTERS[side]} would overwrite the app's backup with files that the app does not use"
    if side == "target":
        fix = Fix("delete it there. The move creates it again", KUBECTL.line(context, side, ref.namespace, "delete", "replicationsource", ref.name))
    else:
        backup = context.changes.get(f"safety-backup:source/{ref.name}")
        tag = (backup.after or {}).get(MANUAL) if backup is not None else None  # a rollback expects this value
        patch = ["patch", "replicationsource", ref.name, "--type=merge", "-p", json.dumps({"spec": {"trigger": {"manual": tag or "pm-moved"}}})]
        fix = Fix("switch its schedule off, and wait for its last sync", KUBECTL.line(context, side, ref.namespace, *patch))
    return block(what, fix, cluster=side)


_OWN_REPOSITORY = FileEdit("commit for Talos, with a different path for each cluster and PVC", "RESTIC_REPOSITORY: /repository/NAME-talos")


def _repository(context: Context, side: str, namespace: str, secret: str | None) -> str | None:
    """The HMAC of the repository path in a Secret."""
    found = context.get(Ref(side, "Secret", namespace, secret)).object if secret else None
    value = (found or {}).get("data", {}).get(_REPOSITORY)
    return str(value) if value else None


@check(
    scenario="repository-not-own",
    when="between",
    data=WITH_DATA,
    sources="facts/volsync#one-writer-per-repository, facts/volsync#first-sync",
)
def target_repository_is_its_own(context: Context) -> CheckResult:
    """On Talos, each app has its own backup repository. In a shared one, the first backup deletes the last one from K3s."""
    if not context.has_target:
        return skip("the Talos cluster does not exist yet, so it backs up nothing", cluster="target")
    pairs = list(_pairs(context))
    same = [name for name, source, target in pairs if source == target]
    values: Marks = {"value": len(same), "threshold": 0, "cluster": "both"}
    if same:
        return block(f"these backups on Talos would write to the same repository as K3s: {', '.join(same)}", _OWN_REPOSITORY, **values)
    own = _backups(context, "source") if context.inventory is not None else ()
    of_restic = {f"{ref.namespace}/{ref.name}" for ref in own if (source := context.get(ref).object) is None or uses_restic(source)}
    missing = sorted(of_restic - {name for name, *_ in pairs})
    if missing:
        return unknown(f"Talos has no Secret that names the repository of {', '.join(missing)}", _OWN_REPOSITORY, cluster="target")
    counted = text.count(len(pairs), "backup on Talos has its own repository", "backups on Talos have their own repositories")
    return ok(counted if pairs else "no backup is configured on Talos yet", **values)


def _pairs(context: Context) -> Iterator[tuple[str, str, str]]:
    """The name of each ReplicationSource, with the HMACs of its repository paths on the source and on the target."""
    inventory = context.inventory
    namespaces = inventory.namespaces if inventory is not None else ("",)
    for replication_source in (one for namespace in namespaces for one in replication_sources(context, "source", namespace)):
        meta, secret = replication_source["metadata"], str(value_at(replication_source, SECRET_FIELD) or "")
        if inventory is not None and name_of(replication_source) not in inventory.backups:
            continue  # it belongs to another app of the namespace
        source = _repository(context, "source", meta["namespace"], secret)
        on_target = context.get(Ref("target", "ReplicationSource", meta["namespace"], meta["name"])).object or {}
        named = value_at(on_target, SECRET_FIELD) or secret_on_target(context, meta["namespace"], secret)
        target = _repository(context, "target", meta["namespace"], str(named))
        if source and target:
            yield name_of(replication_source), source, target


@check(
    confirms="backed-up:target",
    scenario="target-backup-empty",
    when="moving",
    reads=("target",),
    timeout=1800.0,
    sources="facts/volsync#first-sync, facts/volsync#success-without-data",
)
def target_backup_is_real(context: Context) -> CheckResult:
    """The first backup of each PVC on Talos finished and saved a snapshot."""
    results = (_target_is_real(context, ref) for ref in _backups(context, "target"))
    return first_problem(results, none=warn("the app has no ReplicationSource", value="none", cluster="target"))


def _target_is_real(context: Context, ref: Ref) -> CheckResult:
    watch = Ref("target", "ReplicationSource", ref.namespace, "")
    source = context.get(ref).object
    if source is None:
        return not_yet(f"ReplicationSource {ref.name} is not on Talos", watch=watch, waits_for="it to be created", cluster="target")
    status = value_at(source, "status") or {}
    if not status.get("lastSyncTime") or not is_idle(source)[0]:
        job = Ref("target", "Job", *mover_of(f"{ref.namespace}/{ref.name}"))
        problem, fix = explain(context, job, [pod for pod in context.list("target", "Pod", ref.namespace) if owner_of(pod) == ("Job", job.name)])
        what = f"the mover {job.name} has not finished: {problem}" if problem else "the first backup on Talos is running"
        return not_yet(what, watch, "the first backup on Talos", cluster="target", retry_after=10.0).changed(fix=fix)
    return _saved(source, "target", new=True)


@check(
    data=WITH_DATA,
    needs_target=False,
    real_case="test_claims_in_git.py::test_usual_setups_of_volsync",
    sources="facts/volsync#volumes-of-a-mover",
    settled_by=("commit",),
)
def backups_can_continue(context: Context) -> CheckResult:
    """Talos has the StorageClasses and VolumeSnapshotClasses that the app's ReplicationSources name, and storage that supports their `copyMethod`."""
    sources = ((ref, context.get(ref).object) for ref in _backups(context, "source"))
    results = (result for ref, source in sources if source is not None for result in _obstacles(context, ref, source))
    worst = worst_of(results, ok("no backup needs anything that Talos is known to lack"))
    return worst.having(cluster="both")


def _names_of(context: Context, side: str, kind: str) -> list[str] | None:
    """None: the role of `migrate` may not list that kind. It is asked once for all apps."""
    found = context.remembered(f"readable {side} {kind}", lambda: readable(context, side, kind))
    return None if found is None else [ObjectMeta(manifest).name for manifest in found]


def _obstacles(context: Context, ref: Ref, source: Mapping[str, Any]) -> Iterator[CheckResult]:
    name, spec, inventory = f"ReplicationSource {ref.namespace}/{ref.name}", source["spec"], inventory_of(context)
    if uses_restic(source) and (release := ObjectMeta(source).annotations.get("meta.helm.sh/release-name")):
        what = f"Helm release {release} points {name} back to the K3s backup repository at its first upgrade on Talos"
        fix = "on K3s, switch the backup off in the chart's values, and define the same ReplicationSource and its Secret outside the release"
        is_upgraded = deployer_of(source, RELEASE) and is_deployed_by_flux(context)
        if is_upgraded:
            yield block(f"{what}, which Flux runs at the commit", fix)
        else:
            yield report(context, "backup-repository", [f"{ref.namespace}/{ref.name}"], what, fix)
    if not context.has_target:
        return
    mover: Mapping[str, str] = next((part for part in spec.values() if isinstance(part, Mapping) and "copyMethod" in part), spec.get("restic") or {})
    method, classes = mover.get("copyMethod"), {ObjectMeta(found).name: found for found in context.list("target", "StorageClass")}
    kinds = {"cacheStorageClassName": "StorageClass", **({CLASS: "StorageClass"} if method in ("Snapshot", "Clone") else {})}
    kinds |= {"volumeSnapshotClassName": "VolumeSnapshotClass.snapshot.storage.k8s.io"} if method == "Snapshot" else {}
    for field in (field for field, kind in kinds.items() if mover.get(field) and mover[field] in (_names_of(context, "source", kind) or ())):
        if (of_talos := _names_of(context, "target", kinds[field])) is None:
            yield warn(f"{name} needs the {field} {mover[field]} on Talos, where `migrate` may not list {kinds[field]}", "check that Talos has it")
        elif mover[field] not in of_talos and not task_for_class(context, kinds[field], mover[field]):
            yield block(f"{name} has the {field} {mover[field]}, which Talos lacks", "create it on Talos, or remove the field on K3s").until("time")
    for volume in (
        volume for volume in inventory.copied if CLASS in kinds and (volume.namespace, volume.claim) == (ref.namespace, spec["sourcePVC"])
    ):
        chosen = spec_of_copy({"spec": {CLASS: volume.storage_class}}, volume, context).get(CLASS, "")
        provisioner = value_at(classes.get(chosen) or next(filter(is_default_class, classes.values()), None), "provisioner") or ""
        if provisioner and not is_csi_driver(provisioner, "target", context.get):
            fix = "set `copyMethod: Direct` on K3s, or give the volume another `storage-class` in phases/apps.yaml"
            refusal = block(f"{name} has the copyMethod {method}, which {provisioner} on Talos does not support", fix)
            yield refusal if chosen in classes else refusal.until("time")  # Talos can still get that class, or another default
