"""The admission policy that refuses a tag in place of a digest, while the owner's annotation says that Git has that digest.

Flux tries all objects in a dry run before it applies any. So if the annotation is wrong, it reports the refusal, and the Pods keep running.
"""

from collections.abc import Iterator, Sequence
from typing import Any, ClassVar

from portkey_migrate.apps.fence import MakeFencePolicy
from portkey_migrate.apps.fence_policy import BINDING, cel_literal
from portkey_migrate.apps.gitops.pins.in_git import DIGESTS_IN_GIT, pins_of
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import FENCE, MADE_BY_FIELD
from portkey_migrate.core.cluster.workloads import WORKLOADS
from portkey_migrate.core.model import AppInventory, Change, Fields, Member, Observation, Ref, unflatten, value_at
from portkey_migrate.core.model.changes import annotation_path
from portkey_migrate.core.model.inventory import BY_POLICY
from portkey_migrate.core.model.results import CheckResult, not_yet, ok
from portkey_migrate.core.steps import Step, inventory_of
from portkey_migrate.inspection.workloads.images import changed_images, tag_of
from portkey_migrate.systems.kube import kube_of


class MakeDigestPolicy(MakeFencePolicy):
    """Creates the policy for one namespace, if a workload there has the annotation. It has no effect without its binding."""

    kind = "digest-policy"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, self.object_kind, "", f"{FENCE}.digests.{self.own_name}.{self.namespace}")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        """A repeated commit leaves the object of the earlier one as it is."""
        if observed.object is None and not any(self._unpinning(context)):
            return None
        return {MADE_BY_FIELD: value_at(observed.object, MADE_BY_FIELD) or context.key}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return (Change(change.ref, change.after, None),)

    def sent_only(self, context: Context) -> Fields:
        members = self._members(context)
        return {
            "spec.failurePolicy": "Fail",
            "spec.matchConstraints.resourceRules": [_rule(context, member) for member in members],
            "spec.validations": [_validation(member, tag) for member in members for tag in member.tagged_images],
        }

    def _members(self, context: Context) -> list[Member]:
        return [member for member in inventory_of(context).members if member.namespace == self.namespace and member.tagged_images]

    def _unpinning(self, context: Context) -> Iterator[tuple[Ref, Fields]]:
        """Each workload with the annotation and a pinned image, and the change that Flux makes if Git lacks the digest."""
        for member in self._members(context):
            workload = context.get(member.ref(self.side)).object or {}
            if pins_of(member, workload) and value_at(workload, annotation_path(DIGESTS_IN_GIT)):
                yield member.ref(self.side), _with_tags(member, workload)


class BindDigestPolicy(MakeDigestPolicy):
    """Applies that policy to the namespace, and waits until the API server has loaded it."""

    kind = "digest-binding"
    object_kind: ClassVar[str] = BINDING

    def sent_only(self, context: Context) -> Fields:
        namespace = {"key": "kubernetes.io/metadata.name", "operator": "In", "values": [self.namespace]}
        return {
            "spec.policyName": self.ref(context).name,
            "spec.validationActions": ["Deny"],
            "spec.matchResources.namespaceSelector.matchExpressions": [namespace],
        }

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.after is None:
            return super().verify(change, context)
        for ref, fields in self._unpinning(context):
            if not kube_of(context, self.side).refusal_of_patch(ref, unflatten(fields)):
                return not_yet(f"{ref.kind} {ref.name} can still lose its digests", None, "the admission policy", retry_after=0.5)
        return ok("the pinned digests cannot be removed (checked with a dry run)")


def fence_digests(inventory: AppInventory, members: Sequence[Member]) -> list[Step]:
    namespaces = sorted({member.namespace for member in members}) if inventory.fences["target"] == BY_POLICY else ()
    return [step("target", namespace, inventory.own_name) for namespace in namespaces for step in (MakeDigestPolicy, BindDigestPolicy)]


def _with_tags(member: Member, workload: Fields) -> Fields:
    return changed_images(member.kind, workload, lambda _, image: tag_of(image) if image in pins_of(member, workload) else image)


def _rule(context: Context, member: Member) -> dict[str, Any]:
    served = kube_of(context, "target").kind(member.kind)
    return {
        "apiGroups": [served.group],
        "apiVersions": ["*"],
        "operations": ["UPDATE"],
        "resources": [served.resource],
        "resourceNames": [member.name],
    }


def _validation(member: Member, tag: str) -> dict[str, str]:
    """The default reason is Invalid, for which a Kustomization with `force` would delete the workload and create it again."""
    conditions = (
        f"object.kind == {cel_literal(member.kind.partition('.')[0])}",
        f"object.metadata.name == {cel_literal(member.name)}",
        "has(oldObject.metadata.annotations)",
        f"{cel_literal(DIGESTS_IN_GIT)} in oldObject.metadata.annotations",
        _has_image("object", member, tag),
        f"!{_has_image('oldObject', member, tag)}",
    )
    message = f"Git lacks the digest that {member.kind} {member.name} runs for {tag}, so this could upgrade the app. Commit and push that digest"
    return {"expression": f"!({' && '.join(conditions)})", "message": message, "reason": "Forbidden"}


def _has_image(workload: str, member: Member, image: str) -> str:
    lists = (f"{workload}.{WORKLOADS[member.kind].template}.spec.{part}" for part in ("initContainers", "containers"))
    return f"({' || '.join(f'(has({path}) && {path}.exists(container, container.image == {cel_literal(image)}))' for path in lists)})"
