"""The volumes of a trial on K3s. Each is exported and restored with restic, as in the downtime, but into a throwaway claim."""

from collections.abc import Mapping
from dataclasses import field

from portkey_migrate.apps.pods.helper_pods import placed
from portkey_migrate.apps.pods.helper_starts import LONGEST_PULL
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.own_pods import COPY_IMAGE, EXPORT_IMAGE, helper_image
from portkey_migrate.core.model import Change, Fields
from portkey_migrate.core.model.results import CheckResult, block, ok
from portkey_migrate.core.sizes import size_text
from portkey_migrate.core.titles import Title
from portkey_migrate.data.exports.repository import BACKUP, FOR_A_TRIAL, Job, left_by
from portkey_migrate.data.exports.steps import BackUpVolume, EndExport, Export, TryRestore, snapshot_of
from portkey_migrate.moves.trial.pods import probe_container
from portkey_migrate.moves.trial.steps import TrialStep
from portkey_migrate.moves.trial.volumes import SMALLER_COPY, restore_job
from portkey_migrate.moves.trial.waits import TO_END, unless_never_ended

_BLOCK = 4096  # bytes that a file can take beyond its size
_FOLDER = "/volume"


class MeasureRoom(TrialStep):
    """Measures the disk of a new claim before it is filled. local-path does not limit a volume, and the live apps have the same disk."""

    kind = "trial-room"
    title = Title("Restore the volumes")
    timeout = 2 * LONGEST_PULL  # `while_silent` ends it
    namespace: str  # of the app's claim
    claim: str
    place: Fields

    def sent_only(self, context: Context) -> Fields:
        container = probe_container(helper_image(context, COPY_IMAGE), "measure", {"folder": _FOLDER})
        container["volumeMounts"] = [{"name": "volume", "mountPath": _FOLDER}]
        volume = {"name": "volume", "persistentVolumeClaim": {"claimName": restore_job(self.namespace, self.claim, self.trial).helper}}
        return placed({"containers": [container], "volumes": [volume]}, self.place)

    def verify(self, change: Change, context: Context) -> CheckResult:
        report = self.report_of(context, self.object)
        if not report:
            return self.while_silent(context, self.object)
        if shortage := self.shortage_in(context, self.object, report):
            return shortage
        exported = Export.required(context.results[BackUpVolume(self.namespace, self.claim, FOR_A_TRIAL).name])
        needed = exported.bytes + _BLOCK * exported.files
        if needed <= report["spare"]:
            return ok(f"{size_text(needed)} of {size_text(report['spare'])}")
        return block(
            f"a copy of PVC {self.claim} needs {size_text(needed)}, and K3s can spare {size_text(max(report['spare'], 0))} "
            f"beside the reserve for the live apps. {SMALLER_COPY}"
        )


class RestoreForTrial(TryRestore):
    """Restores the export of a volume into its throwaway claim."""

    kind = "trial-restore"
    name_format = "{kind}:{namespace}/{claim}"
    title = Title("Restore the volumes")
    trial: str = ""  # its namespace
    place: Fields = field(default_factory=dict)

    @property
    def _job(self) -> Job:
        return restore_job(self.namespace, self.claim, self.trial)

    def sent_only(self, context: Context) -> Fields:
        snapshot = snapshot_of(context, Job(self.namespace, self.claim, BACKUP, self.copy))
        return {"snapshot": snapshot, "image": helper_image(context, EXPORT_IMAGE), "place": self.place}


class EndTrialRestore(EndExport):
    """Deletes the Pod of restic and the password of the exports from the namespace of a trial."""

    kind = "end-trial-restore"
    name_format = "{kind}:{claim}"
    timeout = 2 * TO_END

    def verify(self, change: Change, context: Context) -> CheckResult:
        return unless_never_ended(super().verify(change, context), context, (ref for ref in left_by(change.ref) if ref.kind == "Pod"))

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return any(name.startswith(f"{RestoreForTrial.kind}:") for name in recorded_changes)
