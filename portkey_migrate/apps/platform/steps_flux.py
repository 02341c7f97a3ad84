"""Flux: suspends and resumes a Kustomization or a HelmRelease.

A parent Kustomization removes only fields that `kubectl` has set, so a suspension by `migrate` stays (facts/flux#suspending).
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, ClassVar

from portkey_migrate.apps.objects.object_rules import SUSPENDED
from portkey_migrate.apps.platform.shared_deployers import waiting_for
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Side, escape_key, value_at
from portkey_migrate.core.model.results import CheckResult, not_yet, ok
from portkey_migrate.core.steps import Step
from portkey_migrate.core.text import listed

_SUSPEND = "spec.suspend"


@dataclass(frozen=True)
class KeepClaim(Step):
    """Lets Flux keep a claim of the source if it disappears from Git, since its data would be deleted with it (facts/flux#pruning)."""

    kind: ClassVar[str] = "flux-keep-claim"
    shared: ClassVar[bool] = True
    namespace: str
    claim: str

    @property
    def name(self) -> str:
        return f"{self.kind}:source/{self.namespace}/{self.claim}"

    def ref(self, context: Context) -> Ref:
        return Ref("source", "PersistentVolumeClaim", self.namespace, self.claim)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {f"metadata.annotations.{escape_key('kustomize.toolkit.fluxcd.io/prune')}": "disabled"}


@dataclass(frozen=True)
class _FluxStep(Step):
    """Changes a Kustomization or a HelmRelease."""

    shared: ClassVar[bool] = True
    side: Side
    object_kind: str
    namespace: str
    object: str

    @property
    def name(self) -> str:
        return f"{self.kind}:{self.side}/{self.object_kind}/{self.object}"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, self.object_kind, self.namespace, self.object)


@dataclass(frozen=True)
class SuspendFlux(_FluxStep):
    """Pauses what Flux does for the app on one side."""

    kind: ClassVar[str] = "suspend-flux"

    def desired(self, observed: Observation, context: Context) -> Fields:
        return SUSPENDED


@dataclass(frozen=True)
class ResumeFlux(_FluxStep):
    """Lets Flux deploy the app on the target, and waits until it has applied it. Of several apps, only the last one does."""

    kind: ClassVar[str] = "resume-flux"
    timeout: ClassVar[float] = 180.0

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {} if waiting_for(context, self.ref(context), self.name) else {_SUSPEND: None}

    def reason_to_leave(self, context: Context) -> str:
        waiting = waiting_for(context, self.ref(context), self.name)
        return f"{self.object_kind} {self.object} stays suspended for {listed(waiting)}" if waiting else ""

    def verify(self, change: Change, context: Context) -> CheckResult:
        if not change.after:
            return ok(self.reason_to_leave(context))
        result = super().verify(change, context)
        if not result.passes or change.after.get(_SUSPEND):
            return result
        found = context.get(change.ref).object or {}
        ready: Mapping[str, Any] = next((one for one in value_at(found, "status.conditions") or [] if one["type"] == "Ready"), {})
        is_current = value_at(found, "status.observedGeneration") == value_at(found, "metadata.generation")
        if is_current and ready.get("status") == "True":
            return ok(f"{ready.get('message', 'is ready')}; add {self.object_kind} {self.object} to the target's folder in Git, if it is not there")
        message = str(ready.get("message", "")) if is_current else ""
        watch = Ref(change.ref.system, change.ref.kind, change.ref.namespace, "")
        return not_yet(message or "it is not applied yet", watch=watch, waits_for="Flux to apply it")
