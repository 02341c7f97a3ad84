"""The throwaway copies of a trial: which volumes get one, their claims, and the steps that fill and delete them."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from portkey_migrate.apps.pods.helper_pods import is_for_one_pod, node_of_app
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import is_default_class
from portkey_migrate.core.cluster.own_pods import COPY_IMAGE, helper_image
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import CLUSTERS, Change, Fields, Observation, Ref, Side, Volume, value_at
from portkey_migrate.core.model.results import CheckResult, Details, ok
from portkey_migrate.core.sizes import GIB, size_text
from portkey_migrate.core.steps import OnRollback, Step, inventory_of
from portkey_migrate.core.titles import Title
from portkey_migrate.data.copy.copies import FIRST, Pass
from portkey_migrate.data.copy.early_start import StartCopy
from portkey_migrate.data.copy.steps import CopyVolume, EndCopy
from portkey_migrate.data.exports.repository import BACKUP, FOR_A_TRIAL, TRIAL, Job, exports_of
from portkey_migrate.data.volumes.new_volumes import creates_new_volumes
from portkey_migrate.inspection.network.route_addresses import readable
from portkey_migrate.inspection.storage import longhorn_settings
from portkey_migrate.inspection.storage.longhorn import DRIVER
from portkey_migrate.moves.trial.waits import TO_END, unless_never_ended
from portkey_migrate.systems.kube.quantities import value_of
from portkey_migrate.traffic.relays.policies import COPY_POLICY

CLAIM = "PersistentVolumeClaim"
SMALLER_COPY = "With a smaller `--copy-up-to`, `migrate try` leaves the volume empty"
_LEFT_FREE = 0.2  # of a disk, as in `reserve.py`


def restore_job(namespace: str, claim: str, trial: str) -> Job:
    """The run of restic that fills the throwaway copy of a claim on K3s."""
    return Job(trial, f"{namespace}.{claim}", TRIAL, FOR_A_TRIAL)


def claim_of_copy(namespace: str, claim: str, trial: str, side: Side) -> str:
    if side == "source":
        return restore_job(namespace, claim, trial).trial_claim.name
    return Pass(namespace, claim, "source", FIRST, trial).claim_on("target")


def why_not_copied(volume: Volume, context: Context) -> str:
    """Why no Pod of `migrate` can send the volume while the app runs; "" if one can."""
    claim = context.get(Ref("source", CLAIM, volume.namespace, volume.claim)).object
    if volume.disk or value_at(claim, "spec.volumeMode") == "Block":
        return "it is on a disk of its own"
    if is_for_one_pod(claim):
        return "only one Pod can mount it"
    policies = {policy["metadata"]["name"]: policy["spec"] for policy in context.list("source", "NetworkPolicy", volume.namespace)}
    is_shut_in = any("Egress" in spec.get("policyTypes", ()) and not spec.get("podSelector") for spec in policies.values())
    return "a NetworkPolicy on K3s blocks outgoing copies" if is_shut_in and COPY_POLICY not in policies else ""


def why_not_restored(volume: Volume, limit: int, context: Context) -> str:
    """Why a trial on K3s does not get the volume from an export; "" if it does."""
    if volume not in inventory_of(context).copied:
        return "it has no export: Talos will use the same data"
    size = _exported_bytes(volume, context)
    return _too_large(size) if size > limit else ""


def _exported_bytes(volume: Volume, context: Context) -> int:
    host = Job(volume.namespace, volume.claim, BACKUP, FOR_A_TRIAL).host
    return sum(size["bytes"] for size in context.remembered("sizes of exports", exports_of(context).sizes) if size["of"] == host)


def _too_large(size: int) -> str:
    return f"it holds {size_text(size)}, which is more than `--copy-up-to` of `migrate try`"


def spec_of_copy(volume: Volume, limit: int, context: Context, side: Side) -> dict[str, Any]:
    """A claim like that of the real move, if its class creates volumes. Else, and for a share, one of the default class."""
    real = value_at(context.get(Ref(side, CLAIM, volume.namespace, volume.claim)).object, "spec") or {}
    volumes = context.list(side, "PersistentVolume")
    waiting = {found["spec"].get("storageClassName") for found in volumes if not found["spec"].get("claimRef")}  # a claim would get one of these
    classes = {found["metadata"]["name"]: found for found in context.list(side, "StorageClass")}
    wanted = [*([] if volume.share else [real.get("storageClassName")]), *(name for name, found in classes.items() if is_default_class(found))]
    name = next((name for name in wanted if name in classes and name not in waiting and creates_new_volumes(classes[name])), None)
    if name is None:
        raise Blocked(
            f"no StorageClass on {CLUSTERS[side]} is certain to give the copy of PVC {volume.namespace}/{volume.claim} a new volume",
            why="its own StorageClass or the default one has to create a directory or a disk for each PVC, and must have no unbound PV",
        )
    is_shared = name == real.get("storageClassName") and "ReadWriteMany" in real["accessModes"]
    size = min(value_of(value_at(real, "resources.requests.storage") or "1Gi"), max(2 * limit, GIB))
    if side == "source":  # `MeasureRoom` counts one more block for each file
        size = max(size, 2 * _exported_bytes(volume, context))
    elif is_shared:  # Longhorn serves it with NFS, and a share keeps a reserve
        size *= 1.5
    return {
        "storageClassName": name,
        "accessModes": ["ReadWriteMany" if is_shared else "ReadWriteOnce"],
        "resources": {"requests": {"storage": str(int(size))}},
    }


def lack_of_replica_space(specs: Sequence[Mapping[str, Any]], limit: int, context: Context, side: Side) -> str:
    """Why Longhorn should not get the last of these claims beside the others; "" if it can. No Pod of a trial sees the disk of each replica."""
    classes = {found["metadata"]["name"] for found in context.list(side, "StorageClass") if found.get("provisioner") == DRIVER}
    sizes = [min(int(value_at(spec, "resources.requests.storage")), limit) for spec in specs if spec["storageClassName"] in classes]
    if specs[-1]["storageClassName"] not in classes:
        return ""
    settings = longhorn_settings.DEFAULTS | longhorn_settings.in_objects(readable(context, side, longhorn_settings.SETTING) or ())
    kept_free = longhorn_settings.share(settings, longhorn_settings.KEPT_FREE)
    for node in readable(context, side, longhorn_settings.NODE) or ():
        for disk in longhorn_settings.layout_in(node).disks:
            free = disk.size - disk.used
            if disk.is_schedulable and free > kept_free * disk.size and free - sum(sizes) < _LEFT_FREE * disk.size:
                return f"a Longhorn replica of it could leave node {node['metadata']['name']} less than {_LEFT_FREE:.0%} of {disk.path}"
    return ""


@dataclass(frozen=True)
class FilledCopy(Details):
    filled_on: Mapping[str, str]  # by throwaway claim, the node of its receiver


@dataclass(frozen=True)
class EmptyCopy(Details):
    starts_empty: str  # the sentence about a volume that was too large for a copy


class CopyForTrial(CopyVolume):
    """One pass into the throwaway copy of a volume. The app writes meanwhile, so a short second pass follows the first one."""

    kind = "trial-copy"
    title = Title("Copy the volumes")
    trial: str = ""  # its namespace
    limit: int = 0  # bytes
    place: Fields = field(default_factory=dict)  # of the receiver

    @property
    def batch(self) -> str:
        """Each volume is copied alone, so that its receiver sees the room that the others have taken."""
        return ""

    @property
    def _pass(self) -> Pass:
        return Pass(self.namespace, self.claim, self.sender, self.copy, self.trial)

    def sent_only(self, context: Context) -> Fields:
        return {
            "image": helper_image(context, COPY_IMAGE),
            "source": node_of_app(context, "source", self.namespace, self.claim),
            "target": self.place,
            "request": {"pass": "early", "throwaway": self.limit, "allow_empty": True},
            "reminds": self._is_unheard(context),
            "idle": 3600,  # seconds after which a sender lets go of the volume, if `migrate` was killed
        }

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return ()  # `EndTrialCopy` removes all helpers

    def _result(self, status: Mapping[str, Any], context: Context) -> CheckResult:
        size = status["line"]["bytes"]
        if size <= self.limit:
            node = value_at(context.get(self._pass.writer).object, "spec.nodeName")
            return ok(size_text(size), details=FilledCopy({self._pass.written_claim.name: node}))
        text = f"PVC {self.label} was empty, because {_too_large(size)}"
        return ok("too large, left empty", details=EmptyCopy(text) if self.copy == FIRST else None)

    def _remedy(self, reason: str, change: Change, context: Context) -> str:
        return f". {SMALLER_COPY}" if reason == "no-room" else ""


class StartTrialCopy(StartCopy, CopyForTrial):
    """Starts the Pods of a throwaway copy. Those of all volumes start side by side, although their passes take turns."""

    kind = "start-trial-copy"
    title = Title()

    def _place_of_receiver(self, context: Context) -> Fields:
        return self.place


class EndTrialCopy(EndCopy):
    """Deletes the helpers of a throwaway copy on both clusters."""

    kind = "end-trial-copy"
    name_format = "end-copy:{sender}/{label}"
    timeout = 2 * TO_END
    trial: str = ""

    @property
    def _pass(self) -> Pass:
        return Pass(self.namespace, self.claim, self.sender, self.copy, self.trial)

    def verify(self, change: Change, context: Context) -> CheckResult:
        return unless_never_ended(super().verify(change, context), context, map(self._pass.pod, self._pass.sides()))


class DiscardWithClaim(Step):
    """Lets the volume of a throwaway copy end with its claim, also if its class retains volumes."""

    kind = "discard-trial-volume"
    name_format = "discard:{claim}"
    on_rollback = OnRollback.NOTHING
    trial: str
    claim: str
    side: Side = "target"

    def ref(self, context: Context) -> Ref:
        """A provisioner names a new volume after the uid of its claim. So no other volume is changed, even if the claim was bound to one."""
        return Ref(self.side, "PersistentVolume", "", f"pvc-{context.get(Ref(self.side, CLAIM, self.trial, self.claim)).uid or self.claim}")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None if observed.object is None else {"spec.persistentVolumeReclaimPolicy": "Delete"}

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return any((change.ref.kind, change.ref.name) == (CLAIM, self.claim) for change in recorded_changes.values())
