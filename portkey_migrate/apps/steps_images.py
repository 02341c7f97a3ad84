"""Images that Git names by a tag, in workloads that Argo CD creates. They have the digest that ran on K3s until Argo CD takes over."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from portkey_migrate.apps.images import running_digests, updates_side_by_side
from portkey_migrate.apps.platform.shared_deployers import resource_name
from portkey_migrate.apps.workloads.steps_target_workload import TargetWorkloadStep
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.workloads import WORKLOADS, containers_of, pod_spec, wanted_pods
from portkey_migrate.core.model import Change, Fields, Observation, Ref, escape_key, value_at
from portkey_migrate.core.model.results import CheckResult, not_yet, ok

_STRATEGY = ("spec.strategy.type", "spec.strategy.rollingUpdate")
#: It holds the values of these fields while they are replaced, so that they also come back in the commit after a rollback.
_OWN_STRATEGY = f"metadata.annotations.{escape_key('portkey-migrate.io/own-strategy')}"


@dataclass(frozen=True)
class PinImages(TargetWorkloadStep):
    """Adds the digest that runs on K3s to each image of a stopped workload on Talos that has the same tag as on K3s."""

    kind: ClassVar[str] = "pin-images"
    verbs: ClassVar[tuple[str, ...]] = ("get", "annotate")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        original = Ref("source", self.workload, self.namespace, self.member)
        digests = running_digests(context, original)
        tags = {container["name"]: container["image"] for container in containers_of(pod_spec(self.workload, context.get(original).object))}

        def pinned(name: str, image: str) -> str:
            return f"{image}@{digests[name]}" if name in digests and "@" not in image and image == tags.get(name) else image

        return self._with_images(observed, pinned)

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """A rollback deletes the workload, or leaves it prepared."""
        return ()

    def _with_images(self, observed: Observation, image_of: Callable[[str, str], str]) -> Fields | None:
        """The lists of containers that change."""
        if observed.object is None:
            return None
        fields = {}
        for path in (f"{WORKLOADS[self.workload].template}.spec.{part}" for part in ("initContainers", "containers")):
            containers = value_at(observed.object, path) or []
            if (wanted := [{**container, "image": image_of(container["name"], container["image"])} for container in containers]) != containers:
                fields[path] = wanted
        return fields


@dataclass(frozen=True)
class UnpinImages(PinImages):
    """Gives the images their tags back, which restarts the Pods. It changes nothing if Git has the digests."""

    kind: ClassVar[str] = "unpin-images"
    timeout: ClassVar[float] = 300.0
    recreates: bool = False  # the old Pod ends before the new one starts, whatever the strategy of the Deployment is. `RestoreStrategy` follows

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        members = context.inventory.members if context.inventory is not None and self._differs_from_git(context) else ()
        tags = {image for member in members if member.ref("target") == self.ref(context) for image in member.tagged_images}
        fields = self._with_images(observed, lambda _, image: tag if (tag := image.partition("@")[0]) in tags else image)
        if not fields or not self.recreates or not updates_side_by_side(observed.object):
            return fields
        own = json.dumps([value_at(observed.object, path) for path in _STRATEGY])
        return {**fields, **dict(zip(_STRATEGY, ("Recreate", None), strict=True)), _OWN_STRATEGY: own}

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.is_noop:
            return ok("its images are those in Git")
        workload, pods = context.get(change.ref).object or {}, context.pods(change.ref)
        if not value_at(workload, _OWN_STRATEGY) and self._differs_from_git(context):
            what = f"Argo CD reports that {self.workload} {self.member} differs from Git"
            return not_yet(what, watch=context.application("target", ""), waits_for="Argo CD to compare")
        if self.workload == "CronJob" or value_at(workload, "spec.updateStrategy.type") == "OnDelete":
            return ok("its next Pods get the images in Git")
        new = [pod for pod in pods if is_ready(pod) and _images(pod["spec"]) >= _images(pod_spec(self.workload, workload))]
        if len(new) == len(pods) == wanted_pods(workload):
            return ok("its Pods run the images in Git")
        return not_yet(f"{len(new)} of {len(pods)} Pods are new and ready", Ref("target", "Pod", self.namespace, ""), "Pods to be ready")

    def _differs_from_git(self, context: Context) -> bool:
        applications = context.list("target", "Application", context.names("target").argocd_namespace)
        resources: Sequence[Mapping[str, Any]] = [
            resource for application in applications for resource in value_at(application, "status.resources") or []
        ]
        name = f"{self.workload}/{self.namespace}/{self.member}"
        return any(resource_name(resource) == name and resource.get("status") == "OutOfSync" for resource in resources)


@dataclass(frozen=True)
class RestoreStrategy(UnpinImages):
    """Gives a Deployment its rolling update back, after `UnpinImages` has replaced its Pod. This restarts nothing."""

    kind: ClassVar[str] = "restore-strategy"

    def desired(self, observed: Observation, context: Context) -> Fields:
        own = value_at(observed.object, _OWN_STRATEGY)
        return {**dict(zip(_STRATEGY, json.loads(own), strict=True)), _OWN_STRATEGY: None} if own else {}

    def verify(self, change: Change, context: Context) -> CheckResult:
        return ok("it has its own strategy") if change.is_noop else super().verify(change, context)


def _images(pods: Mapping[str, Any]) -> set[str]:
    return {str(container["image"]) for container in containers_of(pods)}
