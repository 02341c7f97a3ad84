"""Treats the folder to which a PersistentVolume leads as one object, `VolumePlace`.

No patch can change that folder, so the volume is deleted and created again with its name and its `claimRef`
(facts/kubernetes#replacing-a-bound-volume). Each request does the next part, from whatever the last one has left.
"""

from collections.abc import Mapping
from http import HTTPStatus
from typing import Any, NamedTuple

from portkey_migrate.core.errors import SendRefused
from portkey_migrate.core.model import Change, Observation, Ref, value_at
lazy from portkey_migrate.systems.kube.reader import Reader

KIND = "VolumePlace"
#: Fields of the object. `place` is MACHINE:PATH, or "" while the volume is missing or is being deleted.
PLACE, POLICY = "place", "policy"
#: In `sent_only`: the whole volume as it has to be, and the only other place that it may have now.
MANIFEST, LEAVES = "manifest", "leaves"


class Request(NamedTuple):
    """One call for the PersistentVolume."""

    part: str
    method: str
    body: Mapping[str, Any]


def path_of(volume: Mapping[str, Any] | None) -> str:
    """The directory of a PersistentVolume on its node; "" if it has other storage."""
    return str(value_at(volume, "spec.local.path") or value_at(volume, "spec.hostPath.path") or "")


def place_of(volume: Mapping[str, Any] | None) -> str:
    """MACHINE:PATH of a PersistentVolume that is a folder on exactly one machine; "" for any other."""
    path = path_of(volume)
    machines: list[str] = []
    for term in value_at(volume, "spec.nodeAffinity.required.nodeSelectorTerms") or ():
        for rule in (*(term.get("matchExpressions") or ()), *(term.get("matchFields") or ())):
            machines += rule.get("values") or () if rule["operator"] == "In" else ()
    return f"{machines[0]}:{path}" if path and len(machines) == 1 else ""


def read(kube: Reader, ref: Ref) -> Observation:
    """The object exists also while the volume does not."""
    volume = kube.raw("PersistentVolume", "", ref.name)
    if volume is None:
        return Observation({PLACE: "", POLICY: ""})
    metadata = volume["metadata"]
    is_ending = "deletionTimestamp" in metadata
    shown = {PLACE: "" if is_ending else place_of(volume), POLICY: volume["spec"].get("persistentVolumeReclaimPolicy"), "is_ending": is_ending}
    return Observation(shown, str(metadata["resourceVersion"]), str(metadata["uid"]))


def request(change: Change, seen: Observation) -> Request:
    """The next call. Only a retained volume is deleted, and only in the version that was read, so no provisioner removes its folder."""
    found = seen.object or {}
    wanted = change.after or {}
    if not seen.uid:
        manifest = change.sent_only[MANIFEST]
        metadata = {**manifest["metadata"], "name": change.ref.name}
        return Request("create", "POST", {**manifest, "apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata})
    if found[PLACE] == wanted[PLACE]:
        return _set_policy("policy", wanted[POLICY], seen)
    if found[PLACE] != change.sent_only[LEAVES] and not found["is_ending"]:
        what = f"PV {change.ref.name} points to {found[PLACE] or 'other storage'}, and not to {change.sent_only[LEAVES]}"
        raise SendRefused(HTTPStatus.CONFLICT, "OtherPlace", what)
    if found[POLICY] != "Retain":
        return _set_policy("retain", "Retain", seen)
    if found["is_ending"]:
        return Request("release", "PATCH", {"metadata": {"finalizers": None, "resourceVersion": seen.version}})
    preconditions = {"uid": seen.uid, "resourceVersion": seen.version}
    return Request("delete", "DELETE", {"apiVersion": "v1", "kind": "DeleteOptions", "preconditions": preconditions})


def _set_policy(part: str, policy: str, seen: Observation) -> Request:
    return Request(part, "PATCH", {"metadata": {"resourceVersion": seen.version}, "spec": {"persistentVolumeReclaimPolicy": policy}})
