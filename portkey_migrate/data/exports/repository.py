"""A restic repository outside both clusters, with the data of K3s that Talos cannot reach.

Volumes are saved and restored by restic in a Pod: `Ref("exports", "backup", NAMESPACE, "CLAIM.COPY")`, and `trial` or `restore`. The objects of
K3s are saved by restic on the operator's machine: `Ref("exports", "Objects", "", "k3s")`.

restic tries for 15 minutes to reach a server that does not answer (measured with 0.18.1), so each command here has a timeout of its own.
"""

import contextlib
import fcntl
import hashlib
import json
import os
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any, Final, TypedDict, cast

from portkey_migrate.apps.pods.helper_pods import EXPORT_LABEL, PAUSE, HelperPods, failure_of_pod, part, placed
from portkey_migrate.apps.pods.helper_starts import is_overdue
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.cluster.own_pods import DEFAULT_IMAGES, EXPORT_IMAGE
from portkey_migrate.core.errors import NoReply, SendRefused, Unreachable
from portkey_migrate.core.model import Change, Fields, Observation, Ref, escape_key, flatten, value_at
from portkey_migrate.core.model.versions import minor
from portkey_migrate.core.ports import Clock, CommandResult, RunCommand, System
from portkey_migrate.systems.output import parsing
from portkey_migrate.systems.talos.private_folder import KeptFile, PrivateFolder

EXPORTS: Final = "exports"
BACKUP, TRIAL, RESTORE, HELPERS, OBJECTS = "backup", "trial", "restore", "helpers", "Objects"
FIRST, LAST = "first", "last"  # exports: while the app runs, and after it has stopped
FOR_A_TRIAL = "try"  # an export of `migrate try`. It is short, so the estimate of the downtime must not take it for the first one
ALL = "all"  # of a removal: also the volume of the trial
PASSWORD = "restic-password"  # noqa: S105 (the name of a file)
_FILE, _HOST = "objects.json", "k3s"
_SECONDS = 60.0
_VOLUME = "/volume"  # where a backup reads the files, and so their path in its snapshot
_RESTORED = "/restored"  # a restore has the volume below this folder, so that restic also restores the owner and mode of the volume's own folder
_ERROR_LINES = 2000  # of the log of a Pod that has failed. restic goes on after an error, and its last line only counts them
_NO_REPOSITORY = 10  # exit status of restic
LEAST = (0, 17)  # the first restic with this status, and with the size of each backup in `snapshots`


@dataclass(frozen=True)
class Job:
    """One run of restic for a volume."""

    namespace: str
    claim: str
    what: str  # BACKUP, TRIAL or RESTORE
    copy: str  # FIRST, LAST or FOR_A_TRIAL: the export that it makes or restores

    @property
    def ref(self) -> Ref:
        return Ref(EXPORTS, self.what, self.namespace, f"{self.claim}.{self.copy}")

    @classmethod
    def of(cls, ref: Ref) -> Job:
        claim, _, copy = ref.name.rpartition(".")
        return cls(ref.namespace, claim, ref.kind, copy)

    @property
    def side(self) -> str:
        return "target" if self.what == RESTORE else "source"

    @property
    def helper(self) -> str:
        return f"pm-{self.what}-{hashlib.sha256(self.claim.encode()).hexdigest()[:10]}"

    @property
    def pod(self) -> Ref:
        return Ref(self.side, "Pod", self.namespace, self.helper)

    @property
    def trial_claim(self) -> Ref:
        return Ref("source", "PersistentVolumeClaim", self.namespace, self.helper)

    @property
    def host(self) -> str:
        """How restic tells the volumes apart."""
        return f"{self.namespace}.{self.claim}"

    def command(self, snapshot: str) -> list[str]:
        """What its Pod runs (facts/restic#backups-and-restores). `snapshot`: the one to restore."""
        if self.what == BACKUP:
            # A write through mmap can leave the times of a file unchanged, so the last export reads every file.
            return ["restic", "--json", "backup", _VOLUME, "--host", self.host, "--tag", self.copy, *(["--force"] if self.copy == LAST else [])]
        options = ["--delete", "--verify", "--sparse", "--exclude-xattr", "security.selinux"]
        return ["restic", "--json", "restore", snapshot, "--target", _RESTORED, *options]

    def helpers(self) -> list[Ref]:
        """What exists in the cluster for it, in the order of its creation."""
        return [Ref(self.side, "Secret", self.namespace, self.helper), *([self.trial_claim] if self.what == TRIAL else []), self.pod]


def left_by(removal: Ref) -> list[Ref]:
    """What exports or a restore have left in their cluster, in the order of its removal. `removal`: `Ref(EXPORTS, HELPERS, NAMESPACE, "CLAIM.COPY")`.

    The volume of the trial stays after an export, so that the next one restores only what has changed.
    """
    of = Job.of(removal)
    jobs = [replace(of, what=what) for what in ((RESTORE,) if of.copy == RESTORE else (TRIAL, BACKUP))]
    return [ref for job in jobs for ref in reversed(job.helpers()) if of.copy == ALL or ref != job.trial_claim]


class BackupSize(TypedDict):
    of: str
    bytes: int
    seconds: float


class Exports(HelperPods, System):
    def __init__(
        self,
        systems: Mapping[str, System],
        clock: Clock,
        run: RunCommand,
        restic: Sequence[str],
        repository: str,
        files: PrivateFolder,
        new_password: Callable[[], str],
        objects: Callable[[], str],
        backup: PrivateFolder | None = None,
    ) -> None:
        """`files`: the folder with the password of the repository. `objects`: reads all objects of K3s."""
        super().__init__(systems, clock)
        self._run, self._restic, self.repository, self._files = run, restic, repository, files
        self._new_password, self._objects, self._backup = new_password, objects, backup

    # ---- reads ----

    def read(self, ref: Ref) -> Observation:
        if ref.kind == OBJECTS:
            saved = self._snapshots(_HOST)
            return Observation({"saved": saved[-1]["tags"][0]}, saved[-1]["id"], saved[-1]["id"]) if saved else Observation(None)
        if ref.kind == HELPERS:
            left = any(self.systems[helper.system].read(helper).object is not None for helper in left_by(ref))
            return Observation({"exist": True} if left else None)
        job = Job.of(ref)
        pod = self.systems[job.side].read(job.pod)
        if pod.object is None or value_at(pod.object, _COPY) != job.copy:
            return Observation(None)
        phase = value_at(pod.object, "status.phase")
        problem = self._first_error(job) if phase == "Failed" else ""
        status = {"phase": phase, "problem": problem, "is_overdue": is_overdue(pod, self.clock.now())}
        fields = {"metadata": {"annotations": value_at(pod.object, "metadata.annotations") or {}}, "status": status}
        return Observation(fields, pod.version, pod.uid, pod.deleting)

    def objects(self) -> str:
        """The export of all objects of K3s."""
        return _output_of_read(self._call(["dump", "latest", "--host", _HOST, f"/{_FILE}"]))

    def key(self) -> KeptFile:
        """The file with the password of the repository."""
        return self._files.kept(PASSWORD, self._backup)

    def sizes(self) -> Sequence[BackupSize]:
        newest = {snapshot["hostname"]: snapshot for snapshot in self._snapshots("") if FIRST in (snapshot.get("tags") or ())}
        return [_size(snapshot) for snapshot in newest.values()]

    def missing(self, ids: Sequence[str]) -> list[str]:
        """Those of these snapshots that the repository lacks."""
        present = [snapshot["id"] for snapshot in self._snapshots("")] if ids else []
        return [id_ for id_ in ids if not any(full.startswith(id_) for full in present)]

    def version(self) -> str:
        """The version of restic on this machine; "" if there is none."""
        found = re.match(r"restic (\S+)", self._run([*self._restic, "version"], _SECONDS).stdout)
        return found[1] if found else ""

    def _first_error(self, job: Job) -> str:
        reason = failure_of_pod(self.systems[job.side].read(job.pod).object).text
        output = self.output(job.pod, "restic", lines=_ERROR_LINES)
        messages = (value_at(record, "error.message") or record.get("message") for record in output["records"])
        if message := next(filter(None, messages), ""):
            return self.for_display(job.pod, str(message).partition("\n")[0].removeprefix("Fatal: "))
        return f"the restic Pod {reason.rstrip('.')}, and its log {'cannot be read: ' + output['problem'] if output['problem'] else 'has no error'}"

    # ---- changes ----

    def send(self, change: Change, observed: Observation, token: str) -> str:
        if change.ref.kind == OBJECTS:
            return self._save_objects(str((change.after or {})["saved"]))
        if change.after is None:
            objects = left_by(change.ref)
            if (ended := Job.of(change.ref)).copy != RESTORE:
                self._discard_failed_trial(replace(ended, what=TRIAL), token)
            self.let_helpers_pass(objects[0], part(token, "scope"))
            for n, ref in enumerate(objects):
                self.delete(ref, part(token, n))
        else:
            self._start(Job.of(change.ref), change.after[MADE_BY_FIELD], change.sent_only, token)
        return ""

    def _start(self, job: Job, made_by: str, sent: Fields, token: str) -> None:
        if self.repository.startswith("/"):
            what = f"Pods cannot reach {self.repository}, a directory on this machine"
            raise SendRefused(
                0, "Unreachable", f"{what}. `exports` in phases/migration.yaml needs a server, such as rest:http://192.168.1.5:8000/home"
            )
        if job.copy == LAST and job.what != RESTORE:  # the app has ended
            self.refuse_other_users(job.pod, job.claim)
        self._prepare()
        old = self.systems[job.side].read(job.pod)
        if old.object is not None and (is_overdue(old, self.clock.now()) or not _is_same_run(old, job, made_by)):
            if job.what == TRIAL:
                self._discard_failed_trial(job, token)
            self.delete(job.pod, part(token, "replace"))
            self.wait_for(lambda: self.systems[job.side].read(job.pod).uid != old.uid, f"{job.pod} is not deleted")
        if job.what == TRIAL:
            self.wait_for(lambda: not self.systems["source"].read(job.trial_claim).deleting, f"{job.trial_claim} is not deleted")
        for n, ref in enumerate(job.helpers()):
            if self.systems[ref.system].read(ref).object is None:
                content = {MADE_BY_FIELD: made_by, **self._content(job, ref, sent)}
                (self.start if ref.kind == "Pod" else self.create)(ref, content, part(token, n))

    def _discard_failed_trial(self, job: Job, token: str) -> None:
        """The next trial gets a new volume. This one can be full: restic fills the holes of a sparse file that it restores a second time."""
        pod = self.systems["source"].read(job.pod)
        if value_at(pod.object, "status.phase") == "Failed" or is_overdue(pod, self.clock.now()):
            self.delete(job.trial_claim, part(token, "discard"))

    def _content(self, job: Job, ref: Ref, sent: Fields) -> Fields:
        match ref.kind:
            case "Secret":
                password = self._files.file(PASSWORD).read_text(encoding="utf-8")
                return {"stringData.RESTIC_REPOSITORY": self.repository, "stringData.RESTIC_PASSWORD": password}
            case "PersistentVolumeClaim":
                original = self.systems["source"].read(replace(ref, name=job.claim)).object
                spec = {key: value_at(original, f"spec.{key}") for key in ("accessModes", "resources", "storageClassName")}
                return flatten({key: value for key, value in spec.items() if value is not None}, "spec")
        claim = job.trial_claim.name if job.what == TRIAL else job.claim
        container = {
            "name": "restic",
            "image": sent.get("image") or DEFAULT_IMAGES[EXPORT_IMAGE],
            "command": job.command(sent.get("snapshot", "")),
            "env": [{"name": "RESTIC_PROGRESS_FPS", "value": "1"}],  # otherwise 60 lines a second fill the log
            "envFrom": [{"secretRef": {"name": job.helper}}],
            "volumeMounts": [{"name": "volume", "mountPath": _VOLUME if job.what == BACKUP else _RESTORED + _VOLUME, "readOnly": job.what == BACKUP}],
        }
        spec = {"containers": [container], "volumes": [{"name": "volume", "persistentVolumeClaim": {"claimName": claim}}]}
        return {_COPY: job.copy, **placed(spec, sent.get("place") or {})}

    # ---- restic ----

    def _prepare(self) -> None:
        """Creates the repository and its password, unless they exist."""
        ran = self._call(["cat", "config"]) if self._files.digest(PASSWORD) else None
        if ran is None or ran.code == _NO_REPOSITORY:
            with self._only_creator():
                if not self._files.digest(PASSWORD):
                    self._files.create(PASSWORD, self._new_password())
                ran = self._call(["cat", "config"])
                if ran.code == _NO_REPOSITORY:
                    ran = self._call(["init"])
        if ran.code and not is_supported(version := self.version()):
            raise SendRefused(
                ran.code, "restic", f"restic on this machine is {version or 'not installed'}, and migrate needs {least_version()} or newer"
            )
        if ran.code:
            raise SendRefused(ran.code, "restic", restic_message(ran.stderr))

    @contextlib.contextmanager
    def _only_creator(self) -> Iterator[None]:
        """Apps begin at the same time, and two `restic init` at once damage a repository (facts/restic#repositories)."""
        self._files.path.mkdir(mode=0o700, parents=True, exist_ok=True)
        folder = os.open(self._files.path, os.O_RDONLY)
        try:
            while not _try_lock(folder):  # each command of the holder has a timeout
                self.clock.sleep(PAUSE)
            yield
        finally:
            os.close(folder)

    def _snapshots(self, host: str) -> Sequence[Mapping[str, Any]]:
        """The snapshots of a host, the oldest first; () if the repository does not exist yet."""
        if not self._files.digest(PASSWORD):
            return ()
        ran = self._call(["snapshots", "--json", *(["--host", host] if host else [])])
        if ran.code == _NO_REPOSITORY:
            return ()
        with parsing("the exports", "restic", ran.stdout):
            return [dict(snapshot) for snapshot in json.loads(_output_of_read(ran))]

    def _call(self, arguments: Sequence[str], stdin: str = "") -> CommandResult:
        """A read is repeated, because one lost connection does not mean that the server is gone."""
        command = [*self._restic, *arguments, "--repo", self.repository, "--password-file", str(self._files.file(PASSWORD))]
        ran = self._run(command, _SECONDS, stdin)
        is_lost_read = ran.code and "Fatal" not in ran.stderr and arguments[0] not in ("backup", "init")
        return self._run(command, _SECONDS, stdin) if is_lost_read else ran

    def _save_objects(self, tag: str) -> str:
        self._prepare()
        try:
            text = self._objects()
        except Unreachable as error:
            raise SendRefused(0, "Unreachable", f"{error.what}: {error.why}") from None
        ran = self._call(["backup", "--json", "--stdin", "--stdin-filename", _FILE, "--host", _HOST, "--tag", tag], text)
        if ran.code == 0:
            return tag
        if "Fatal" not in ran.stderr:  # it was killed, or the connection has broken
            raise NoReply("restic has ended without a result")
        raise SendRefused(ran.code, "restic", restic_message(ran.stderr))


def _output_of_read(ran: CommandResult) -> str:
    if ran.code:
        raise Unreachable("the repository for exports cannot be read", why=restic_message(ran.stderr))
    return ran.stdout


def exports_of(context: Context) -> Exports:
    return cast("Exports", context.system(EXPORTS))


_COPY = f"metadata.labels.{escape_key(EXPORT_LABEL)}"


def _try_lock(descriptor: int) -> bool:
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def _is_same_run(pod: Observation, job: Job, made_by: Any) -> bool:
    """Whether a Pod is from an earlier attempt whose reply was lost, and not from another export or one that has failed."""
    same = value_at(pod.object, _COPY) == job.copy and value_at(pod.object, MADE_BY_FIELD) == made_by
    return same and not pod.deleting and value_at(pod.object, "status.phase") != "Failed"


def _size(snapshot: Mapping[str, Any]) -> BackupSize:
    """What a backup has read, and how long that took."""
    summary = snapshot["summary"]
    began, ended = (datetime.fromisoformat(summary[key]) for key in ("backup_start", "backup_end"))
    return {"of": snapshot["hostname"], "bytes": summary["total_bytes_processed"], "seconds": (ended - began).total_seconds()}


def is_supported(version: str) -> bool:
    return minor(version) >= LEAST


def least_version() -> str:
    return ".".join(map(str, LEAST))


def restic_message(text: str) -> str:
    """The error of restic, without the repository's address, which can contain a password and is in a line of its own."""
    lines = text.strip().splitlines() or ["no message"]
    last = next((line for line in reversed(lines) if line.startswith(("Fatal: ", "{"))), lines[0])
    with contextlib.suppress(ValueError, KeyError, TypeError):
        last = str(json.loads(last)["message"])
    return last.partition("\n")[0].removeprefix("Fatal: ")[:200]
