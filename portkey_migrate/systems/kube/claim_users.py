"""Treats the Pods that mount some claims of a namespace as one object, `ClaimUsers`. Its name has the claims, with commas between them."""

from collections.abc import Collection, Mapping
from typing import Any

from portkey_migrate.core.cluster.context import is_finished
from portkey_migrate.core.errors import Conflict
from portkey_migrate.core.model import Observation, Ref, value_at
lazy from portkey_migrate.systems.kube.reader import Reader

KIND = "ClaimUsers"
#: Fields of the object: the names of the Pods that were not deleted yet, and of those that were and can still write.
RUNNING, ENDING = "running", "ending"


def uses(pod: Mapping[str, Any], claims: Collection[str]) -> bool:
    """Whether a Pod can write to one of these claims of its namespace, now or later."""
    mounted = (value_at(volume, "persistentVolumeClaim.claimName") for volume in pod["spec"].get("volumes") or ())
    return not is_finished(pod) and any(claim in claims for claim in mounted)


def read(kube: Reader, ref: Ref) -> Observation:
    """The object has no version: each deletion names the uid of its Pod."""
    users = [pod["metadata"] for pod in kube.list("Pod", ref.namespace)[0] if uses(pod, ref.name.split(","))]
    uids = {user["name"]: user["uid"] for user in users if "deletionTimestamp" not in user}
    return Observation({RUNNING: sorted(uids), ENDING: sorted(user["name"] for user in users if user["name"] not in uids), "uids": uids})


def next_deletion(ref: Ref, seen: Observation) -> tuple[str, dict[str, Any]]:
    """The name of the next Pod, and the body of the request that deletes it."""
    uids = (seen.object or {})["uids"]
    if not uids:
        raise Conflict(f"{ref}: no Pod is left")
    name = min(uids)
    return name, {"apiVersion": "v1", "kind": "DeleteOptions", "preconditions": {"uid": uids[name]}}
