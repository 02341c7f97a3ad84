"""The steps that remove what a relocation has made: its objects, and the directories that nothing needs any more."""

from collections.abc import Collection, Iterator
from dataclasses import replace
from pathlib import PurePosixPath
from typing import Self

from portkey_migrate.apps.objects.temporary import LABEL, RemoveTemporary
from portkey_migrate.core.cluster.context import Context, is_node_ready
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Side, value_at
from portkey_migrate.core.model.results import CheckResult, not_yet, ok, warn
from portkey_migrate.core.steps import OnRollback, Step
from portkey_migrate.core.titles import Title
from portkey_migrate.data.relocation.folders import VOLUME, Folder, path_on_node
from portkey_migrate.data.volumes.claims import POLICY
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.systems.kube.volume_place import path_of, place_of

_TO_BE_REMOVED = 120.0  # seconds for the Pod of the provisioner, and for the Pods of a namespace


class RemoveOwnObject(RemoveTemporary):
    """Deletes one object of a relocation, or a label. It needs no record of its creation, so it also serves a rollback that is given up."""

    kind = "remove-relocation-object"
    name_format = "{kind}:{object_kind}/{namespace}/{object_name}"
    title = Title("Remove the helpers")
    timeout = 2 * _TO_BE_REMOVED
    side: Side
    made_by: str  # the name of the step

    @property
    def takes_back(self) -> str:
        return self.made_by

    @property
    def batch(self) -> str:
        return f"{self.kind}:{self.object_kind}"

    def ref(self, context: Context) -> Ref:
        return replace(super().ref(context), system=self.side)

    def verify(self, change: Change, context: Context) -> CheckResult:
        """A namespace cannot end while one of its Pods is on a node that is off."""
        if self.object_kind == LABEL or not context.get(change.ref).deleting:
            return super().verify(change, context)
        if context.seconds_since(f"ending:{self.batch}") > _TO_BE_REMOVED:
            return warn(f"{self.object_kind} {self.object_name} is still terminating")
        return not_yet(f"{self.object_kind} {self.object_name} is terminating", replace(change.ref, name=""), "its deletion", retry_after=5.0)


class _OfOwnVolume(Step):
    """A step for the PersistentVolume through which a relocation has reached a directory."""

    name_format = "{kind}:{own_namespace}/{volume_of_app}"
    on_rollback = OnRollback.NOTHING
    side: Side
    own_namespace: str
    own_claim: str
    volume_of_app: str

    @classmethod
    def of(cls, folder: Folder) -> Self:
        return cls(folder.relocation.side, folder.claim.namespace, folder.claim.name, folder.volume.name)

    def ref(self, context: Context) -> Ref:
        """An earlier attempt can have left a volume on a machine that was off, so the newest one counts."""
        reserved = [volume for volume in context.list(self.side, VOLUME) if self._is_reserved(volume)]
        newest = max(reserved, key=lambda volume: volume["metadata"].get("creationTimestamp", ""), default=None)
        return Ref(self.side, VOLUME, "", newest["metadata"]["name"] if newest else f"of-{self.own_claim}")

    def _is_reserved(self, volume: Object) -> bool:
        return (value_at(volume, "spec.claimRef.namespace"), value_at(volume, "spec.claimRef.name")) == (self.own_namespace, self.own_claim)

    def _other_volumes(self, context: Context) -> Iterator[Object]:
        for volume in context.list(self.side, VOLUME):
            if not self._is_reserved(volume) and "deletionTimestamp" not in volume["metadata"]:
                yield volume


class DropOwnVolume(_OfOwnVolume):
    """Deletes that PersistentVolume if another one leads to the same directory. The directory stays."""

    kind = "drop-folder-volume"
    verbs = ("get", "delete")
    made_by: str = ""  # the name of the step, if it is one of `migrate`

    @property
    def takes_back(self) -> str:
        return self.made_by

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None

    def reason_to_leave(self, context: Context) -> str:
        own = context.get(self.ref(context)).object
        is_spare = value_at(own, POLICY) == "Retain" and place_of(own) in map(place_of, self._other_volumes(context))
        return "" if is_spare else "no other PV points to its directory"

    def verify(self, change: Change, context: Context) -> CheckResult:
        """The next step for this directory must not take the volume for one of its users."""
        return super().verify(change, context) if not change.is_noop else ok("there is none")


class RemoveFolder(_OfOwnVolume):
    """Lets the provisioner delete a directory whose claim of ours is gone, unless it can be the last copy or any PersistentVolume uses it."""

    kind = "remove-folder"
    batch = kind
    name_format = "{kind}:{volume_of_app}"
    title = Title("Remove unused directories")
    verbs = ("get", "patch")
    timeout = 2 * _TO_BE_REMOVED
    keeps: str = ""  # what the directory has, if it is only to be named

    def possible_calls(self, context: Context) -> list[tuple[str, Ref]]:
        return []

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is None:
            return None
        return {} if self.why_it_stays(context) else {POLICY: "Delete"}

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        """The provisioner deletes the volume after its folder."""
        seen = context.get(ref)
        is_removed = attempted and (seen.object is None or seen.deleting)
        return Observation({"spec": {"persistentVolumeReclaimPolicy": "Delete"}}) if is_removed else seen

    def why_it_stays(self, context: Context, ending: Collection[str] = ()) -> str:
        """The end of a sentence about the directory; "" if it can go. `ending`: the names of volumes that are deleted before."""
        own = context.get(self.ref(context)).object
        if value_at(own, POLICY) != "Retain":
            return ""
        if user := self._user(own, context, ending):
            return f"PV {user} uses it"
        of_app = context.get(Ref(self.side, VOLUME, "", self.volume_of_app)).object
        node = context.get(Ref(self.side, "Node", "", machine)).object if (machine := place_of(of_app).partition(":")[0]) else None
        if value_at(of_app, "status.phase") != "Bound":
            return "its PVC was deleted or created again, so it may be the last copy"
        if self.keeps:
            return f"it has {self.keeps}"
        return "" if is_node_ready(node or {}) else f"node {machine} is not Ready, so it may be the last copy"

    def _user(self, own: Object | None, context: Context, ending: Collection[str] = ()) -> str:
        """A volume of another directory counts too, if one of the two contains the other. One without a node can be on any."""
        machine = place_of(own).partition(":")[0]
        path = PurePosixPath(path_of(own))
        for volume in self._other_volumes(context):
            other = PurePosixPath(path_of(volume))
            overlaps = other.is_absolute() and (other.is_relative_to(path) or path.is_relative_to(other))
            if overlaps and place_of(volume).partition(":")[0] in ("", machine) and volume["metadata"]["name"] not in ending:
                return str(volume["metadata"]["name"])
        return ""

    def reason_to_leave(self, context: Context) -> str:
        return f"the directory stays, because {why}" if (why := self.why_it_stays(context)) else ""

    def verify(self, change: Change, context: Context) -> CheckResult:
        seen = context.get(change.ref)
        if seen.object is None or seen.deleting:
            return ok("there is no directory to remove" if change.is_noop else "the directory is removed")
        place = place_of(seen.object)
        if why := self.why_it_stays(context):
            return warn(f"The directory {path_on_node(place)} stays, because {why}", self.deletion(seen.object, context), leftover=place)
        if context.seconds_since(f"ending:{self.batch}") > _TO_BE_REMOVED:
            return warn(f"The provisioner has not removed the directory {path_on_node(place)}, which PV {change.ref.name} names", leftover=place)
        what = f"the directory on {place.partition(':')[0]} is being removed"
        return not_yet(what, replace(change.ref, name=""), "the provisioner", retry_after=5.0)

    def deletion(self, own: Object, context: Context) -> list[Fix]:
        """The command with which the owner removes the directory. Without its node, only the PersistentVolume is left."""
        name = own["metadata"]["name"]
        if self._user(own, context):
            return []
        if not context.exists(Ref(self.side, "Node", "", place_of(own).partition(":")[0])):
            return [Fix(to_copy=KUBECTL.line(context, self.side, "", "delete", "pv", name))]
        return [Fix(to_copy=KUBECTL.line(context, self.side, "", "patch", "pv", name, "-p", '{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}'))]
