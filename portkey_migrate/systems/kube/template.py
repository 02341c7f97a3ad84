"""Treats the Pod template of a workload, and what its controller has made from it, as one object, `Template`. Its images are `own` or `local`.

One request gives a stopped workload its local template. Its own one returns while it runs, and no Pod may be replaced for that
(facts/kubernetes#changing-a-template-without-a-restart):

1. The workload gets its own template, and its rollouts are suspended in the same request.
2. What runs is declared current: the ReplicaSet of a Deployment gets that template, and other Pods the label of its revision.
3. When the status shows that the controller agrees, the rollouts are allowed again.

Each request follows from the objects alone, so any later command can go on.
"""

import json
from collections.abc import Mapping
from typing import Any, NamedTuple

from portkey_migrate.core.cluster.context import is_finished
from portkey_migrate.core.cluster.local_images import Replacement, is_local, local_template, own_template
from portkey_migrate.core.cluster.managed_fields import Object
from portkey_migrate.core.cluster.workloads import is_owned
from portkey_migrate.core.errors import Conflict
from portkey_migrate.core.model import Change, Fields, Observation, Ref, escape_key, unflatten, value_at
from portkey_migrate.core.model.changes import annotation_path
from portkey_migrate.systems.kube.ownership import object_of
lazy from portkey_migrate.systems.kube.reader import Reader

KIND = "Template"
#: The field of the object, and its values.
IMAGES = "images"
OWN, LOCAL, _RETURNING = "own", "local", "returning"
#: What a change to `local` sends with it: the arguments of `local_template`.
REPLACEMENTS = "replacements"
KEY = "key"
#: The field of the object that has the workload.
WORKLOAD = "workload"
#: Seconds in which a controller usually answers a change.
FOR_A_CONTROLLER = 0.3

#: It is a label, because a Deployment would leave an annotation in its ReplicaSet.
_IS_RETURNING = f"metadata.labels.{escape_key('portkey-migrate.io/rollouts-suspended')}"
_OWN_STRATEGY = annotation_path("portkey-migrate.io/own-update-strategy")
_HASH = "pod-template-hash"
_REVISION = "metadata.labels.controller-revision-hash"
#: The field that counts the Pods of the current revision.
_UPDATED = {"StatefulSet": "status.updatedReplicas", "DaemonSet": "status.updatedNumberScheduled"}


class Request(NamedTuple):
    method: str
    kind: str
    name: str
    body: Object


def ref_of(workload: Ref) -> Ref:
    return Ref(workload.system, KIND, workload.namespace, f"{workload.kind}/{workload.name}")


def calls_for(kind: str) -> list[tuple[str, str]]:
    """The verbs and kinds that both changes need for a workload of this kind."""
    if kind == "Deployment":
        return [("patch", kind), *((verb, "ReplicaSet") for verb in ("list", "patch", "delete"))]
    return [("patch", kind), ("patch", "Pod"), *([("list", "ControllerRevision")] if kind == "DaemonSet" else [])]


def read(kube: Reader, ref: Ref) -> Observation:
    """The observation has the version and the uid of the workload."""
    place = object_of(ref)
    workload = kube.raw(place.kind, place.namespace, place.name)
    if workload is None:
        return Observation(None)
    shown: dict[str, Any] = {IMAGES: LOCAL if is_local(workload["spec"]["template"]) else OWN, WORKLOAD: workload}
    if value_at(workload, _IS_RETURNING):
        owned = _owned(kube, place, "ReplicaSet" if place.kind == "Deployment" else "Pod")
        shown |= {IMAGES: _RETURNING, "owned": owned, "revision": _revision(kube, place, workload)}
    metadata = workload["metadata"]
    return Observation(shown, str(metadata["resourceVersion"]), str(metadata["uid"]), "deletionTimestamp" in metadata)


def _owned(kube: Reader, workload: Ref, kind: str) -> list[Object]:
    beside, _ = kube.list(kind, workload.namespace)
    lasting = (found for found in beside if "deletionTimestamp" not in found["metadata"] and not is_finished(found))
    return [found for found in lasting if is_owned(found, workload.kind, workload.name)]


def _revision(kube: Reader, place: Ref, workload: Object) -> Any:
    """The label of a current Pod. The status of a DaemonSet does not have it."""
    if place.kind != "DaemonSet":
        return value_at(workload, "status.updateRevision")
    return value_at(max(_owned(kube, place, "ControllerRevision"), key=lambda found: found["revision"], default=None), _REVISION)


def request(change: Change, seen: Observation) -> Request:
    """The next request. Raises `Conflict` while the controller has not seen the one before."""
    found = seen.object or {}
    kind = object_of(change.ref).kind
    workload = found[WORKLOAD]
    template = workload["spec"]["template"]
    if found[IMAGES] == OWN:
        local = local_template(template, [*map(Replacement._make, change.sent_only[REPLACEMENTS])], change.sent_only[KEY])
        return _patch(kind, workload, {"spec.template": _merge_patch(template, local)})
    if found[IMAGES] == LOCAL:
        return _patch(kind, workload, {"spec.template": _merge_patch(template, own_template(template)), **_suspended(kind, workload)})
    _await(workload, "status.observedGeneration", workload["metadata"]["generation"])
    declaration = _declare_replica_set(workload, found["owned"]) if kind == "Deployment" else _declare_pod(kind, found)
    return declaration or _patch(kind, workload, {**_resumed(kind, workload), **_without_our_manager(workload)})


def _suspended(kind: str, workload: Object) -> Fields:
    if kind == "Deployment":
        return {_IS_RETURNING: "true", "spec.paused": True}
    own = json.dumps(workload["spec"].get("updateStrategy"))
    return {_IS_RETURNING: "true", _OWN_STRATEGY: own, "spec.updateStrategy": {"type": "OnDelete", "rollingUpdate": None}}


def _resumed(kind: str, workload: Object) -> Fields:
    if kind == "Deployment":
        return {_IS_RETURNING: None, "spec.paused": None}
    return {_IS_RETURNING: None, _OWN_STRATEGY: None, "spec.updateStrategy": json.loads(value_at(workload, _OWN_STRATEGY) or "null")}


def _without_our_manager(workload: Object) -> Fields:
    """Whoever applies the workload, such as Helm, could otherwise not change its image any more (facts/kubernetes#field-managers)."""
    others = [entry for entry in value_at(workload, "metadata.managedFields") or () if entry.get("manager") != "portkey-migrate"]
    return {"metadata.managedFields": others} if any(entry.get("operation") == "Apply" for entry in others) else {}


def _declare_replica_set(deployment: Object, replica_sets: list[Object]) -> Request | None:
    """The controller takes the oldest ReplicaSet that has the template. So the empty one from before the start goes, and its equal stays."""
    equal = [found for found in replica_sets if _compared(found) == _compared(deployment)]
    if not equal:
        return None
    running = max(equal, key=lambda found: (found["spec"]["replicas"], not is_local(found["spec"]["template"])))
    for found in equal:
        if found is not running and not found["spec"]["replicas"]:
            preconditions = {key: found["metadata"][key] for key in ("uid", "resourceVersion")}
            options = {"apiVersion": "v1", "kind": "DeleteOptions", "preconditions": preconditions, "propagationPolicy": "Background"}
            return Request("DELETE", "ReplicaSet", found["metadata"]["name"], options)
    template = running["spec"]["template"]
    if is_local(template):
        return _patch("ReplicaSet", running, {"spec.template": _merge_patch(template, own_template(template))})
    _await(deployment, "status.updatedReplicas", min(value_at(running, "status.replicas") or 0, 1))
    return None


def _compared(owner: Object) -> list[Object]:
    template = own_template(owner["spec"]["template"])
    return [template["spec"], {**template["metadata"]["labels"], _HASH: ""}, template["metadata"].get("annotations") or {}]


def _declare_pod(kind: str, found: Object) -> Request | None:
    workload = found[WORKLOAD]
    started = [*filter(is_local, found["owned"])]
    for pod in started:
        if value_at(pod, _REVISION) != found["revision"]:
            return _patch("Pod", pod, {_REVISION: found["revision"]})
    # A DaemonSet does not count a Pod on a node that should have none.
    _await(workload, _UPDATED[kind], len(started) - (value_at(workload, "status.numberMisscheduled") or 0))
    return None


def _await(workload: Object, field: str, least: int) -> None:
    if (value_at(workload, field) or 0) < least:
        raise Conflict(f"{field} of {workload['metadata']['name']} is not {least} yet")


def _patch(kind: str, found: Object, fields: Fields) -> Request:
    metadata = found["metadata"]
    return Request("PATCH", kind, metadata["name"], unflatten({**fields, "metadata.resourceVersion": metadata["resourceVersion"]}))


def _merge_patch(old: Any, new: Any) -> Any:
    if not (isinstance(old, Mapping) and isinstance(new, Mapping)):
        return new
    return {key: _merge_patch(old.get(key), new.get(key)) for key in {**old, **new} if old.get(key) != new.get(key)}
