"""The admission policy that refuses the Pods of one app in one namespace (facts/kubernetes#admission-policies)."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from portkey_migrate.core.cluster.cluster_operators import REPLICA_LABEL
from portkey_migrate.core.cluster.names import CLOSED_FENCE, MADE_BY, OPEN_FENCE, fence_label, fence_policy_name
from portkey_migrate.core.cluster.workloads import WORKLOADS
from portkey_migrate.core.model import AppInventory, Fields, Member

POLICY, BINDING = "ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"
SELECTED_NAMESPACES = "spec.matchResources.namespaceSelector.matchExpressions"
#: The owner of a Pod of a workload that does not own its Pods itself: its kind, a pattern for what follows the workload's name, and an example.
_OWNERS = {"Deployment": ("ReplicaSet", "-[^-]+", "-0"), "CronJob": ("Job", "-[0-9]+", "-0")}
#: Owners that show which workload a Pod belongs to, whatever its labels are. The name of a CronJob's Job ends with its time, in minutes.
_HAS_WORKLOAD = 'owner.kind in ["ReplicaSet", "StatefulSet", "DaemonSet"] || (owner.kind == "Job" && owner.name.matches("-[0-9]{8,}$"))'


def policy(inventory: AppInventory, namespace: str) -> Fields:
    """The spec of the policy. Its message is what people see in the events of a workload."""
    label = f"{fence_label(inventory.own_name)}={OPEN_FENCE}"
    message = f"`migrate` blocks the Pods of app {inventory.own_name} in this cluster while the namespace lacks the label {label}"
    return {
        "spec.failurePolicy": "Fail",
        "spec.matchConstraints.resourceRules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
        "spec.validations": [{"expression": _admits(inventory, namespace), "message": message, "reason": "Forbidden"}],
    }


def binding(own_name: str, namespace: str) -> Fields:
    """The spec of the binding."""
    return {
        "spec.policyName": fence_policy_name(own_name, namespace),
        "spec.validationActions": ["Deny"],
        SELECTED_NAMESPACES: selected_namespaces(own_name, namespace, without_label=True),
    }


def selected_namespaces(own_name: str, namespace: str, *, without_label: bool) -> list[dict[str, Any]]:
    """When the policy applies. `without_label`: also if the label is missing, because GitOps or a person has removed it."""
    operator, value = ("NotIn", OPEN_FENCE) if without_label else ("In", CLOSED_FENCE)
    return [
        {"key": "kubernetes.io/metadata.name", "operator": "In", "values": [namespace]},
        {"key": fence_label(own_name), "operator": operator, "values": [value]},
    ]


def metadata_of_own_pod(inventory: AppInventory, namespace: str) -> Mapping[str, Any]:
    """For the dry run of a Pod as the first member would create it."""
    member = next(member for member in inventory.members if member.namespace == namespace)
    kind, name, _, suffix = _owner(member)
    owner = {"apiVersion": "apps/v1", "kind": kind, "name": name + suffix, "uid": "00000000-0000-0000-0000-000000000000"}
    return {"labels": dict(member.pod_labels), "ownerReferences": [owner]}


def _admits(inventory: AppInventory, namespace: str) -> str:
    """Labels alone would not do: a CronJob can have none, and the Pods of a neighbour can have all those of the app, and more."""
    members = [member for member in inventory.members if member.namespace == namespace]
    created = [Member(kind, name, 0, namespace) for member in members for kind, _, name in (text.partition("/") for text in member.created)]
    refused = [_has_owner(_any([*map(_is_owner, [*members, *created]), *map(_is_job, _names(inventory.owned, f"Job/{namespace}/"))]))]
    if labels := list(dict.fromkeys(_has_labels(member.pod_labels) for member in members if member.pod_labels)):
        refused.append(f"has(object.metadata.labels) && ({_any(labels)}) && !({_has_owner(_HAS_WORKLOAD)})")
    if claims := _names(inventory.own_claims, f"{namespace}/"):
        mounts = f"has(volume.persistentVolumeClaim) && volume.persistentVolumeClaim.claimName in {_literal(claims)}"
        refused.append(f"has(object.spec.volumes) && object.spec.volumes.exists(volume, {mounts})")
    is_helper = f"has(object.metadata.annotations) && {_literal(MADE_BY)} in object.metadata.annotations"
    if inventory.replicated:
        is_helper = f"({is_helper}) || (has(object.metadata.labels) && {_literal(REPLICA_LABEL)} in object.metadata.labels)"
    return f"({is_helper}) || !({_any(refused)})"


def _owner(member: Member) -> tuple[str, str, str, str]:
    """The kind of its Pods' owner, how the name begins, and the pattern and an example of the rest."""
    if member.kind in _OWNERS:
        kind, pattern, example = _OWNERS[member.kind]
        return kind, member.name, pattern, example
    kind = member.kind.partition(".")[0]
    created = WORKLOADS[member.kind].creates if member.kind in WORKLOADS else ""
    return (created, f"{kind.lower()}-{member.name}", "", "") if created else (kind, member.name, "", "")


def _is_owner(member: Member) -> str:
    kind, name, pattern, _ = _owner(member)
    has_name = f"owner.name.matches({_literal(f'^{re.escape(name)}{pattern}$')})" if pattern else f"owner.name == {_literal(name)}"
    return f"owner.kind == {_literal(kind)} && {has_name}"


def _is_job(name: str) -> str:
    return f'owner.kind == "Job" && owner.name == {_literal(name)}'


def _has_owner(condition: str) -> str:
    return f"has(object.metadata.ownerReferences) && object.metadata.ownerReferences.exists(owner, {condition})"


def _has_labels(labels: Mapping[str, str]) -> str:
    pairs = sorted((_literal(key), _literal(value)) for key, value in labels.items())
    return " && ".join(f"{key} in object.metadata.labels && object.metadata.labels[{key}] == {value}" for key, value in pairs)


def _any(conditions: Iterable[str]) -> str:
    return " || ".join(f"({condition})" for condition in conditions)


def _names(paths: Iterable[str], prefix: str) -> list[str]:
    return [path.removeprefix(prefix) for path in paths if path.startswith(prefix)]


def _literal(text: str | Sequence[str]) -> str:
    """All text from a cluster passes through here. CEL reads every escape of JSON, except the surrogate pairs that `ensure_ascii` would write."""
    return json.dumps(text, ensure_ascii=False)
