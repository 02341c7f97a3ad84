"""Gives an app its VolSync backup on a target where no GitOps engine creates it."""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar

from portkey_migrate.apps.objects.copying import CopyObject
from portkey_migrate.apps.storage.steps_volsync import MANUAL
from portkey_migrate.apps.storage.volsync import TARGET_SUFFIX, is_deployed_by_flux, secret_on_target
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Change, Fields, Observation, Ref, escape_key, value_at
from portkey_migrate.core.steps import Step

_REPOSITORY = "RESTIC_REPOSITORY"
_SECRET = "spec.restic.repository"  # noqa: S105 (a field path)
#: With these, Flux leaves an object as it is (facts/flux#drift).
_NOT_RECONCILED = {
    f"metadata.annotations.{escape_key(key)}": "disabled"
    for key in ("kustomize.toolkit.fluxcd.io/reconcile", "helm.toolkit.fluxcd.io/driftDetection")
}


@dataclass(frozen=True)
class CopyBackupRepository(Step):
    """Copies the Secret that names the repository of a backup, with `-talos` added to the repository's path.

    In one repository, each cluster would delete the backups of the other (facts/volsync#one-writer-per-repository). A Secret that the operator
    has created on the target is used as it is.
    """

    kind: ClassVar[str] = "backup-repository"
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "delete")
    shared: ClassVar[bool] = True
    namespace: str
    replication_source: str

    @property
    def name(self) -> str:
        return f"backup-repository:target/{self.namespace}/{self.replication_source}"

    def ref(self, context: Context) -> Ref:
        return Ref("target", "Secret", self.namespace, secret_on_target(context, self.namespace, self._original(context)))

    def _original(self, context: Context) -> str:
        backup = context.get(Ref("source", "ReplicationSource", self.namespace, self.replication_source)).object
        if not (secret := value_at(backup, _SECRET)):
            raise Blocked(f"ReplicationSource {self.namespace}/{self.replication_source} on K3s names no restic repository")
        return str(secret)

    def possible_calls(self, context: Context) -> list[tuple[str, Ref]]:
        return [(verb, Ref("target", "Secret", self.namespace, "")) for verb in self.verbs]

    def desired(self, observed: Observation, context: Context) -> Fields:
        if observed.object is not None:
            return {}
        name = self._original(context)
        values = value_at(context.get(Ref("source", "Secret", self.namespace, name)).object, "data") or {}
        if _REPOSITORY not in values:
            raise Blocked(f"Secret {self.namespace}/{name} on K3s does not exist, or has no key {_REPOSITORY}")
        return {**{f"data.{escape_key(key)}": value for key, value in values.items() if key != _REPOSITORY}, MADE_BY_FIELD: context.key}

    def sent_only(self, context: Context) -> Fields:
        return {"copy-of": f"source/{self.namespace}/{self._original(context)}", "copy-with-suffix": {_REPOSITORY: TARGET_SUFFIX}}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """Deletes a created Secret, also if the operator has put another repository into it since."""
        return (change.inverse,) if change.before is not None else (Change(change.ref, before={MADE_BY_FIELD: context.key}, after=None),)


@dataclass(frozen=True)
class CopyBackupSchedule(CopyObject):
    """Creates the target's ReplicationSource. It comes last because it starts a backup at once (facts/volsync#first-sync)."""

    kind: ClassVar[str] = "backup-schedule"

    @property
    def effect(self) -> str:
        return "backs-up:target"

    def content(self, context: Context) -> Fields:
        """Leaves out the trigger of the safety backup, which would switch the schedule off (facts/volsync#manual-trigger)."""
        content = {path: value for path, value in super().content(context).items() if not (path == MANUAL and str(value).startswith("pm-"))}
        if content.get(_SECRET):
            content[_SECRET] = secret_on_target(context, self.namespace, content[_SECRET])
        return content | (_NOT_RECONCILED if is_deployed_by_flux(context) else {})
