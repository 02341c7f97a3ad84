"""Treats the ReplicaSet of a relay and its Pods as one object, `Relay`, which is active or on standby.

A change takes one request for the template, so that a new Pod gets the right labels, and then one for each Pod. It marks the template, and each
Pod gets this mark too. So an undo changes every Pod, and a delayed duplicate of any earlier request fails.
"""

import json
from collections.abc import Mapping, Sequence
from typing import Any

from portkey_migrate.core.cluster.context import is_finished
from portkey_migrate.core.cluster.names import MARK, MARK_FIELD, RELAY_LABEL, RELAY_STATE_LABEL
from portkey_migrate.core.errors import Conflict
from portkey_migrate.core.model import Change, Observation, Ref, unflatten, value_at
from portkey_migrate.core.model.relays import ACTIVE
from portkey_migrate.core.text import shell_line
lazy from portkey_migrate.systems.kube.reader import Reader

KIND = "Relay"
#: The field of the object, and those that a change sends with it: `Relay.name` and `Relay.labels`.
STATE, NAME, LABELS = "state", "name", "labels"
_SWITCHING = "switching"


def read(kube: Reader, ref: Ref) -> Observation:
    """It has the version and the uid of the ReplicaSet."""
    found = kube.raw("ReplicaSet", ref.namespace, ref.name)
    if found is None:
        return Observation(None)
    metadata, (state, mark) = found["metadata"], _state_and_mark(found["spec"]["template"])
    own = (RELAY_LABEL, found["spec"]["selector"]["matchLabels"].get(RELAY_LABEL))
    pods = [pod for pod in kube.list("Pod", ref.namespace)[0] if own in (pod["metadata"].get("labels") or {}).items() and not is_finished(pod)]
    behind = {pod["metadata"]["name"]: pod["metadata"]["resourceVersion"] for pod in pods if _state_and_mark(pod) != (state, mark)}
    shown = {STATE: _SWITCHING if behind else state, "template": state, "mark": mark, "behind": behind}
    return Observation(shown, str(metadata["resourceVersion"]), str(metadata["uid"]), "deletionTimestamp" in metadata)


def request(change: Change, seen: Observation, token: str) -> tuple[str, str, dict[str, Any]]:
    """The next merge patch: the kind and the name of its object, and its body."""
    found, version = seen.object or {}, {"resourceVersion": seen.version}
    if MARK_FIELD in change.sent_only:
        return "ReplicaSet", change.ref.name, {"metadata": {**unflatten(change.sent_only)["metadata"], **version}}
    if found.get("template") != (change.after or {})[STATE]:
        template = {"metadata": {"labels": _labels(change), "annotations": {MARK: token}}}
        return "ReplicaSet", change.ref.name, {"metadata": version, "spec": {"template": template}}
    if not found["behind"]:
        raise Conflict(f"{change.ref}: no Pod is left")
    pod = min(found["behind"])
    return "Pod", pod, {"metadata": {"resourceVersion": found["behind"][pod], "labels": _labels(change), "annotations": {MARK: found["mark"]}}}


def commands(change: Change, kubectl: Sequence[str]) -> list[list[str]]:
    """For the rollback runbook."""
    front, labels = [*kubectl, "-n", change.ref.namespace], _labels(change)
    patch = json.dumps({"spec": {"template": {"metadata": {"labels": labels}}}}, separators=(",", ":"), sort_keys=True)
    pods = ["pods", f"--selector={RELAY_LABEL}={change.sent_only[NAME]}"]
    changed = [f"{key}-" if value is None else f"{key}={value}" for key, value in sorted(labels.items())]
    both = [[*front, "patch", f"replicasets/{change.ref.name}", "--type=merge", "-p", patch], [*front, "label", *pods, "--overwrite", "--", *changed]]
    return [["sh", "-c", " && ".join(map(shell_line, both))], [*front, "get", *pods, f"--label-columns={RELAY_STATE_LABEL}"]]


def _labels(change: Change) -> dict[str, str | None]:
    state = (change.after or {})[STATE]
    return {**{key: value if state == ACTIVE else None for key, value in change.sent_only[LABELS].items()}, RELAY_STATE_LABEL: state}


def _state_and_mark(pod: Mapping[str, Any]) -> tuple[str | None, str | None]:
    return (value_at(pod, "metadata.labels") or {}).get(RELAY_STATE_LABEL), (value_at(pod, "metadata.annotations") or {}).get(MARK)
