"""How the Pods of an app are blocked on each cluster without blocking those of its neighbours.

The admission policy refuses the Pods of one app in one namespace (facts/kubernetes#admission-policies).
"""

import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import product
from typing import Any, NamedTuple

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import CLOSED_FENCE, MADE_BY, OPEN_FENCE, fence_label, fence_policy_name, own_name
from portkey_migrate.core.cluster.workloads import REPLICA_LABEL, TEMPLATES, WORKLOADS, is_owned, pod_labels
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import AppInventory, Fields, Member, value_at
from portkey_migrate.core.model.inventory import BY_POLICY, BY_QUOTA, NO_FENCE
from portkey_migrate.core.model.versions import minor
from portkey_migrate.inspection.nodes.node_liveness import claims_of
from portkey_migrate.systems.kube import kube_of

# ---- the admission policy ----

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
    jobs = [Member("Job", name, 0, namespace) for name in _names(inventory.owned, f"Job/{namespace}/")]
    refused = [_has_owner(_any(map(_is_owner, [*members, *created, *jobs])))]
    if labels := list(dict.fromkeys(_has_labels(member.pod_labels) for member in members if member.pod_labels)):
        refused.append(f"has(object.metadata.labels) && ({_any(labels)}) && !({_has_owner(_HAS_WORKLOAD)})")
    if claims := _names(inventory.own_claims, f"{namespace}/"):
        mounts = f"has(volume.persistentVolumeClaim) && volume.persistentVolumeClaim.claimName in {cel_literal(claims)}"
        refused.append(f"has(object.spec.volumes) && object.spec.volumes.exists(volume, {mounts})")
    is_helper = f"has(object.metadata.annotations) && {cel_literal(MADE_BY)} in object.metadata.annotations"
    if inventory.replicated:
        is_helper = f"({is_helper}) || (has(object.metadata.labels) && {cel_literal(REPLICA_LABEL)} in object.metadata.labels)"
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
    has_name = f"owner.name.matches({cel_literal(f'^{re.escape(name)}{pattern}$')})" if pattern else f"owner.name == {cel_literal(name)}"
    return f"owner.kind == {cel_literal(kind)} && {has_name}"


def _has_owner(condition: str) -> str:
    return f"has(object.metadata.ownerReferences) && object.metadata.ownerReferences.exists(owner, {condition})"


def _has_labels(labels: Mapping[str, str]) -> str:
    pairs = sorted((cel_literal(key), cel_literal(value)) for key, value in labels.items())
    return " && ".join(f"{key} in object.metadata.labels && object.metadata.labels[{key}] == {value}" for key, value in pairs)


def _any(conditions: Iterable[str]) -> str:
    return " || ".join(f"({condition})" for condition in conditions)


def _names(paths: Iterable[str], prefix: str) -> list[str]:
    return [path.removeprefix(prefix) for path in paths if path.startswith(prefix)]


def cel_literal(text: str | Sequence[str]) -> str:
    """All text from a cluster passes through here. CEL reads every escape of JSON, except the surrogate pairs that `ensure_ascii` would write."""
    return json.dumps(text, ensure_ascii=False)


# ---- the neighbours ----


class Neighbour(NamedTuple):
    kind: str
    namespace: str
    name: str
    claims: frozenset[str]  # "namespace/name" of those that its template mounts

    def __str__(self) -> str:
        return f"{self.kind} {self.namespace}/{self.name}"


def neighbours(context: Context, inventory: AppInventory, kinds: Sequence[str] = tuple(TEMPLATES)) -> Iterator[Neighbour]:
    """The workloads of K3s that run beside an app, in its namespaces.

    Also those that are stopped: they can belong to an app that has moved and may return.
    """
    for namespace, kind in product(inventory.namespaces, kinds):
        own = [(member.kind, member.name) for member in inventory.members if member.namespace == namespace]
        for workload in context.list("source", kind, namespace):
            if (kind, workload["metadata"]["name"]) not in own and not any(is_owned(workload, *member) for member in own):
                claims = claims_of(value_at(workload, TEMPLATES[kind]) or {"spec": {}})
                yield Neighbour(kind, namespace, workload["metadata"]["name"], frozenset(f"{namespace}/{claim}" for claim in claims))


# ---- the choice of a fence ----

#: The first version of Kubernetes that serves ValidatingAdmissionPolicies without a feature gate (facts/kubernetes#admission-policies).
_WITH_POLICIES = (1, 30)


def with_fences(app: str, inventory: AppInventory, context: Context) -> AppInventory:
    """Decides how the Pods of an app are blocked on each cluster, and under which name its move creates objects.

    The inventory with all that the fences need, so that they do not depend on a later state of K3s.
    """
    shares = [f"{volume.namespace}/{volume.claim}" for volume in inventory.volumes if volume.share]
    mounted_by_others = {claim for neighbour in neighbours(context, inventory) for claim in neighbour.claims} if shares else set()
    fences = {side: kind_of_fence(context, side, installed=inventory.installed) for side in ("source", "target")}
    if inventory.replicated and BY_QUOTA in fences.values():  # a quota cannot tell the Pods of a replica from those of the app
        raise Blocked(f"{app} has a CloudNativePG cluster, which moves only with Kubernetes 1.30 or newer", why="upgrade K3s first")
    return replace(
        inventory,
        own_name=own_name(app),
        fences=fences,
        members=tuple(_with_labels(member, context) for member in inventory.members),
        common_claims=tuple(claim for claim in shares if claim in mounted_by_others),
    )


def kind_of_fence(context: Context, side: str, *, installed: bool) -> str:
    """A cluster that `migrate` has yet to create will be new enough. An installed app is in a namespace of the platform, where no quota may be."""
    version = minor(kube_of(context, side).version().get("gitVersion", "")) if side in context.systems else ()
    if not version or version >= _WITH_POLICIES:
        return BY_POLICY
    return NO_FENCE if installed else BY_QUOTA


def _with_labels(member: Member, context: Context) -> Member:
    workloads = context.list("source", member.kind, member.namespace)
    workload = next((workload for workload in workloads if workload["metadata"]["name"] == member.name), None)
    return member if workload is None or member.stopped else replace(member, pod_labels=dict(pod_labels(member.kind, workload)))
