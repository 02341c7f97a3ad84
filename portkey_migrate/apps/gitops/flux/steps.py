"""The steps for an app that Flux deploys: they bring what Flux needs to Talos, and suspend and resume it.

A parent Kustomization removes only fields that `kubectl` has set, so a suspension by `migrate` stays (facts/flux#suspending).
"""

from collections.abc import Mapping, Sequence

import durationpy

from portkey_migrate.apps.copies.copying import StepOnTalos, copy_of
from portkey_migrate.apps.fence import was_released
from portkey_migrate.apps.gitops.engine import is_installed_by_the_plan
from portkey_migrate.apps.gitops.flux.objects import KUSTOMIZATION, RELEASE, SUSPEND, progress_of
from portkey_migrate.apps.gitops.flux.on_talos import PARENT_SUFFIX, read_kustomizations
from portkey_migrate.apps.objects.ownership import NOBODY, ReturnFields
from portkey_migrate.apps.platform.carried import stored_release
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.model import AppInventory, Change, Fields, Observation, Ref, Side, value_at
from portkey_migrate.core.model.changes import ObjectKey, annotation_path
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.steps import OnRollback, Sharing, Step, inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.assignment.deployers import deployer_of
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.assignment.reading import require_all_kinds
from portkey_migrate.inspection.objects.object_rules import SUSPENDED
from portkey_migrate.inspection.platform.shared_deployers import waiting_for

_BROUGHT = annotation_path("portkey-migrate.io/brought")


class BringAlong(StepOnTalos):
    """Copies a source, variables, a key or an account that GitOps needs. The copy follows K3s until Git deploys it on Talos.

    An object that Talos has from elsewhere is used as it is. A rollback leaves the copy, which runs nothing, and which Talos' root can need.
    """

    kind = "bring-along"
    name_format = "{kind}:target/{object_kind}/{namespace}/{object}"
    on_rollback = OnRollback.STAYS
    sharing = Sharing.IN_TURNS
    verbs = ("get", "create", "patch")

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [*super().possible_calls(context), ("get", self._original)]

    def first_change(self, observed: Observation, context: Context) -> Change:
        ref = self.ref(context)
        if not follows_k3s(observed.object) or not context.exists(self._original):
            return Change(ref, observed.fields(()), observed.fields(()))
        content = copy_of(self._original, context)
        return Change(ref, observed.fields([_BROUGHT]), {_BROUGHT: content["copy-content"]["digest"]}, content)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return self.first_change(observed, context).after


def follows_k3s(on_talos: Object | None) -> bool:
    """Whether `BringAlong` creates or updates an object."""
    return on_talos is None or (bool(value_at(on_talos, _BROUGHT)) and deployer_of(on_talos) is None)


def return_to_flux(key: ObjectKey) -> ReturnFields:
    """For what Talos' own directory in Git can have. It gets no labels of Flux, which tell `migrate` that Git deploys it there.

    The file of a Kustomization lacks the fields that can be secret. Flux would remove them if it managed them.
    """
    return ReturnFields("target", *key, NOBODY if key.kind == KUSTOMIZATION else "source")


class KeepClaim(Step):
    """Lets Flux keep a claim of the source if it disappears from Git, since its data would be deleted with it (facts/flux#pruning)."""

    kind = "flux-keep-claim"
    name_format = "{kind}:source/{namespace}/{claim}"
    sharing = Sharing.WITH_APPS
    namespace: str
    claim: str

    def ref(self, context: Context) -> Ref:
        return Ref("source", "PersistentVolumeClaim", self.namespace, self.claim)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {annotation_path("kustomize.toolkit.fluxcd.io/prune"): "disabled"}


class _FluxStep(Step):
    """Changes a Kustomization or a HelmRelease."""

    name_format = "{kind}:{side}/{object_kind}/{object}"
    sharing = Sharing.WITH_APPS
    side: Side
    object_kind: str
    namespace: str
    object: str

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, self.object_kind, self.namespace, self.object)

    def _change(self, fields: Fields, observed: Observation, context: Context) -> Fields | None:
        """Talos gets what stands for a parent, and the HelmRelease of an installed app, only with its own folder in Git."""
        is_installed = self.side == "target" and context.inventory is not None and context.inventory.installed
        if observed.object is None:
            return None if is_installed or self.object.endswith(PARENT_SUFFIX) else fields
        return {} if is_installed and not is_installed_by_the_plan(stored_release(observed.object), context) else fields


class SuspendFlux(_FluxStep):
    """Pauses what Flux does for the app on one side."""

    kind = "suspend-flux"
    title = Title("Pause GitOps", undo="Resume GitOps")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return self._change(SUSPENDED, observed, context)

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        """Git can take an app over after a commit that had nothing to resume. It would start it again, also if it had no switchover."""
        resume = ResumeFlux(self.side, self.object_kind, self.namespace, self.object)
        return self.side == "target" and was_released(recorded_changes) and resume.name not in recorded_changes


class ResumeFlux(_FluxStep):
    """Lets Flux deploy the app on the target, and waits until it has applied it. Of several apps, only the last one does."""

    kind = "resume-flux"
    title = Title("Resume GitOps", undo="Pause GitOps")
    timeout = 180.0
    required_checks = ("gitops-keeps-the-claims",)  # Git can change while a commit is interrupted

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return self._change({} if self.waits_for(context) else {SUSPEND: None}, observed, context)

    def sent_only(self, context: Context) -> Fields:
        """The same patch adapts a copy to Talos. A Kustomization that Git has for Talos stays as Git says."""
        copy = context.get(self.ref(context)).object
        if copy is None or not value_at(copy, MADE_BY_FIELD):
            return {}
        if self.object_kind == RELEASE:
            return {"spec.dependsOn": None} if value_at(copy, "spec.dependsOn") else {}
        require_all_kinds(context)
        original = read_kustomizations(context).by_key.get(self._original(context)) if deployer_of(copy) is None else None
        return {f"spec.{field}": value for field, value in original.beside(copy).differences().items()} if original is not None else {}

    def seconds_to_verify(self, context: Context) -> float:
        """Flux upgrades each copied release, and waits for its Pods. A Kustomization can wait too. Five minutes are the default of a release."""
        spec = value_at(context.get(self.ref(context)).object, "spec") or {}
        waits = self.object_kind == RELEASE or spec.get("wait") or spec.get("healthChecks")
        of_helm = durationpy.from_str(value_at(spec, "upgrade.timeout") or spec.get("timeout") or "5m")
        return self.timeout + (of_helm.total_seconds() if waits else 0.0)

    def waits_for(self, context: Context) -> list[str]:
        return waiting_for(context, self.ref(context), self.name, name_on_source=self._original(context).name)

    def reason_to_leave(self, context: Context) -> str:
        waiting = self.waits_for(context)
        return f"{self.object_kind} {self.object} stays suspended for {listed(waiting)}" if waiting else ""

    def verify(self, change: Change, context: Context) -> CheckResult:
        if not change.after:
            return ok(self.reason_to_leave(context))
        result = super().verify(change, context)
        found = context.get(change.ref).object if result.passes and not change.after.get(SUSPEND) else None
        return result if found is None else progress_of(context, found)

    def _original(self, context: Context) -> ObjectKey:
        key = ObjectKey(self.object_kind, self.namespace, self.object)
        return next((original for original, on_talos in deployers_on_talos(inventory_of(context)).items() if on_talos == key), key)


def deployers_on_talos(inventory: AppInventory) -> dict[ObjectKey, ObjectKey]:
    """The app's Kustomizations and HelmReleases on K3s, each with the one that stands for it on Talos. Only a parent is not copied."""
    keys = map(ObjectKey.parse, () if inventory.installed else inventory.deployed_by)
    return {key: key if str(key) in inventory.objects else key._replace(name=key.name + PARENT_SUFFIX) for key in keys}
