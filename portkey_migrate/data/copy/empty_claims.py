"""The claims on Talos that copies and exports fill."""

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Change, Fields, Observation, Ref, escape_key, flatten, value_at
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.core.steps import Step
from portkey_migrate.data.backup_tools.longhorn import job_labels
from portkey_migrate.data.volumes.claims import MakeClaim, spec_of_copy


class MakeEmptyClaim(MakeClaim):
    """Creates a claim like that on the source, with the class and size that the plan names. Its first Pod gives it a volume."""

    kind = "empty-claim"

    def desired(self, observed: Observation, context: Context) -> Fields:
        ref = self.ref(context)
        if observed.object is not None and not value_at(observed.object, MADE_BY_FIELD):
            raise Blocked(
                f"PVC {ref.namespace}/{ref.name} exists on Talos, and the copy would replace its files",
                why="`migrate` has not created it. Save what you need from it, then delete it",
            )
        original = context.get(Ref("source", ref.kind, ref.namespace, ref.name)).object
        if original is None:
            raise Blocked(f"PVC {ref.namespace}/{ref.name} is not on K3s", check="claim-is-bound")
        copied = context.inventory.copied if context.inventory is not None else ()
        volume = next(volume for volume in copied if (volume.namespace, volume.claim) == (ref.namespace, ref.name))
        # For local-path. To a `local` volume the kubelet would apply an `fsGroup` that the folder has never had.
        of_folder = {"metadata.annotations.volumeType": "hostPath"} if volume.folder and observed.object is None else {}
        jobs = job_labels(context, original) if observed.object is None else {}
        labels = {f"metadata.labels.{escape_key(name)}": value for name, value in jobs.items()}
        return {MADE_BY_FIELD: context.key, **of_folder, **labels, **flatten(spec_of_copy(original, volume, context), "spec")}

    def verify(self, change: Change, context: Context) -> CheckResult:
        return Step.verify(self, change, context)


class MakeMissingClaim(MakeEmptyClaim):
    """Creates an empty claim unless the app has one of this name. A copy into that one keeps the files that it replaces.

    It is for an app that Talos has already.
    """

    kind = "missing-claim"

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {} if observed.object is not None else super().desired(observed, context)
