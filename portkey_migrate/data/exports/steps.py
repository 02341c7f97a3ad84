"""Exports volumes to a restic repository outside both clusters, and restores them, for a home in which K3s ends before Talos exists."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, ClassVar

from portkey_migrate.apps.pods.helper_pods import PATIENCE, may_be_anywhere, node_of_app
from portkey_migrate.apps.pods.helper_starts import pending_pod
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.cluster.own_pods import EXPORT_IMAGE, helper_image
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Change, Fields, Observation, Ref, value_at
from portkey_migrate.core.model.results import CheckResult, Details, block, not_yet, ok
from portkey_migrate.core.sizes import size_text
from portkey_migrate.core.steps import OnRollback, Retry, Step
from portkey_migrate.core.text import count
from portkey_migrate.core.titles import Title
from portkey_migrate.data.exports.repository import BACKUP, EXPORTS, FIRST, HELPERS, LAST, OBJECTS, RESTORE, TRIAL, Job, exports_of
from portkey_migrate.data.exports.restore_nodes import place_of_restore
from portkey_migrate.systems.k3s import object_file

_PAUSE, _LONGEST_PAUSE = 2.0, 10.0  # seconds between two looks at the progress


class _Job(Step):
    """Runs restic in a Pod."""

    name_format = "{kind}-{copy}:{namespace}/{claim}"
    #: `EndExport` removes the Pod. What was exported stays.
    on_rollback = OnRollback.NOTHING
    verbs: ClassVar[tuple[str, ...]] = ()
    timeout = 86_400.0
    send_timeout = PATIENCE
    retry = Retry.RENEWED  # the plan can name another image, and the app can have restarted on another node
    what: ClassVar[str] = ""
    namespace: str
    claim: str
    copy: str

    @property
    def _job(self) -> Job:
        return Job(self.namespace, self.claim, self.what, self.copy)

    def ref(self, context: Context) -> Ref:
        return self._job.ref

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [(verb, ref) for ref in self._job.helpers() for verb in ("get", "create", "delete")]

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {MADE_BY_FIELD: context.key}

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        """A Pod that has failed or does not start counts as missing, so that a repeated command starts another one."""
        seen = super().observe(ref, context, attempted=attempted)
        return Observation(None) if value_at(seen.object, "status.problem") or value_at(seen.object, "status.is_overdue") else seen

    def verify(self, change: Change, context: Context) -> CheckResult:
        seen = context.get(change.ref)
        if seen.object is None or change.compare(seen) != "after":
            return block("its Pod was deleted")
        status = seen.object["status"]
        if status["problem"]:
            return block(str(status["problem"]))
        if status["phase"] == "Pending" and (pod := pending_pod(context, self._job.pod)) is not None:
            return pod.failure(context) or not_yet(str(pod), None, "restic", retry_after=_PAUSE)
        output = exports_of(context).output(self._job.pod, "restic")
        line: Mapping[str, Any] = next((record for record in reversed(output["records"]) if record.get("message_type") in ("status", "summary")), {})
        if status["phase"] != "Succeeded":
            progress = ", ".join(_progress(line)) or "its Pod is starting"
            pause = min(max(line.get("seconds_remaining", 0) / 20, _PAUSE), _LONGEST_PAUSE)
            share = _bytes_done(line) / line["total_bytes"] if line.get("message_type") == "status" and line.get("total_bytes") else None
            return not_yet(progress, None, "restic", retry_after=pause, progress=share)
        if output["problem"]:
            unread = f"restic has ended, and its result cannot be read: {output['problem']}"
            return block(unread) if output["forbidden"] else not_yet(unread, None, "the log of restic", retry_after=_PAUSE)
        return self._result(line)

    def _result(self, line: Mapping[str, Any]) -> CheckResult:
        raise NotImplementedError


class BackUpVolume(_Job):
    """Saves the files of a volume. restic sends only what the repository does not have yet."""

    kind = "back-up-volume"
    title = Title("Export the volumes", quotes=True)
    what: ClassVar[str] = BACKUP

    def sent_only(self, context: Context) -> Fields:
        """On which node its Pod runs. While the app runs, its volume can be attached to that node only."""
        earlier = context.changes.get(replace(self, copy=FIRST).name)
        place = node_of_app(context, "source", self.namespace, self.claim)
        if not place and earlier is not None and not may_be_anywhere(context, self.namespace, self.claim):
            place = earlier.sent_only.get("place", {})
        return {"place": place, "image": helper_image(context, EXPORT_IMAGE)}

    def _result(self, line: Mapping[str, Any]) -> CheckResult:
        if line.get("message_type") != "summary" or not line.get("snapshot_id"):
            return block("restic has ended without a snapshot")
        files, size = int(line["total_files_processed"]), int(line["total_bytes_processed"])
        return ok(f"{count(files, 'file')}, {size_text(size)}", details=Export(line["snapshot_id"], files, size))


@dataclass(frozen=True)
class Export(Details):
    snapshot: str
    files: int
    bytes: int


def snapshot_of(context: Context, job: Job) -> str:
    """The snapshot that a restore needs. Raises `Blocked` if its backup is not finished: another one could be older."""
    export = Export.of(context.results.get(BackUpVolume(job.namespace, job.claim, job.copy).name))
    if export is None:
        raise Blocked(f"PVC {job.namespace}/{job.claim} has no finished export ({job.copy})", hint="migrate history")
    return export.snapshot


class TryRestore(_Job):
    """Restores the backup to a volume beside the original, and reads it again to compare it. The next time only changes are restored."""

    kind = "try-restore"
    title = Title("Export the volumes")
    what: ClassVar[str] = TRIAL

    def sent_only(self, context: Context) -> Fields:
        return {"snapshot": snapshot_of(context, self._job), "image": helper_image(context, EXPORT_IMAGE)}

    def _result(self, line: Mapping[str, Any]) -> CheckResult:
        if line.get("message_type") != "summary":
            return block("restic has ended without a result")
        # restic leaves out counters that are 0. The totals do not include files that were equal already, but the volume's own folder.
        files = max(line.get("total_files", 0) + line.get("files_skipped", 0) - 1, 0)
        return ok(f"{files} files and directories are equal")


class RestoreVolume(TryRestore):
    """Restores the files of a volume on Talos, and reads them again to compare them."""

    kind = "restore-volume"
    name_format = "{kind}:{namespace}/{claim}"
    title = Title("Restore the volumes", quotes=True)
    effect = "copies:target"
    what: ClassVar[str] = RESTORE
    copy: str = LAST

    def sent_only(self, context: Context) -> Fields:
        """The app does not exist on Talos yet. Where its Pods can run is read from the workload on K3s."""
        return {**super().sent_only(context), "place": place_of_restore(context, self.namespace, self.claim)}


class EndExport(Step):
    """Deletes what an export has created in its cluster. The volume of the trial stays for the next one, unless `copy` is `all`."""

    kind = "end-export"
    name_format = "end-export-{copy}:{namespace}/{claim}"
    on_rollback = OnRollback.NOTHING
    retry = Retry.IN_PARTS  # one of the objects can have changed meanwhile
    verbs = ()
    namespace: str
    claim: str
    copy: str

    def ref(self, context: Context) -> Ref:
        return Ref(EXPORTS, HELPERS, self.namespace, f"{self.claim}.{self.copy}")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return any(name.startswith(f"{BackUpVolume.kind}-") and name.endswith(f":{self.namespace}/{self.claim}") for name in recorded_changes)


class ExportObjects(Step):
    """Saves the objects of K3s, with the values of its Secrets. After its end, they are read from there."""

    kind = "export-objects"
    name_format = "{kind}"
    title = Title("Export the K3s objects", quotes=True)
    #: The export stays.
    on_rollback = OnRollback.NOTHING
    verbs = ()
    timeout = 300.0

    def ref(self, context: Context) -> Ref:
        return Ref(EXPORTS, OBJECTS, "", "k3s")

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        """An export of an earlier time does not count."""
        seen = super().observe(ref, context, attempted=attempted)
        return seen if value_at(seen.object, "saved") == context.key else Observation(None)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"saved": context.key}


class ExportObjectsToFile(ExportObjects):
    """Saves them in an encrypted file, before the last server of a rolling migration stops. It has no repository for exports."""

    kind = "export-objects-to-file"
    title = Title("Export the K3s objects")

    def ref(self, context: Context) -> Ref:
        return Ref(object_file.SYSTEM, OBJECTS, "", object_file.FILE)


def _bytes_done(line: Mapping[str, Any]) -> int:
    return int(line.get("bytes_done", line.get("bytes_restored", 0)))


def _progress(line: Mapping[str, Any]) -> Iterator[str]:
    """What restic has written last, for the operator."""
    if line.get("message_type") == "summary":  # a restore writes nothing while it compares
        yield "comparing the files"
    if line.get("message_type") == "status" and line.get("total_bytes"):
        yield f"{size_text(_bytes_done(line))} of {size_text(line['total_bytes'])}"
        if line.get("seconds_remaining"):
            yield f"{line['seconds_remaining']} s left"
