"""The steps that give a workload the tags in Git, and its digests back if it does not work with them.

A failure of the restart is recorded as a warning, so that the recipe goes on to `PinImagesBack`. The check `restart-has-worked` then ends the commit.
"""

import json
from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from portkey_migrate.apps.gitops.pins.in_git import differs_from_git, member_at, pins_to_remove
from portkey_migrate.apps.workloads.images import PinImages
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.workloads import REPLICAS, containers_of, pod_spec, wanted_pods
from portkey_migrate.core.model import Change, Fields, Observation, Ref, unflatten, value_at
from portkey_migrate.core.model.changes import annotation_path
from portkey_migrate.core.model.results import CheckResult, Details, block, not_yet, ok, warn
from portkey_migrate.core.text import count
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.workloads.images import changed_images, digest, digests_of, images_of, tag_of
from portkey_migrate.inspection.workloads.pod_problems import cannot_start, explain

_STRATEGY = ("spec.strategy.type", "spec.strategy.rollingUpdate")
_WITHOUT_DOWNTIME = ("RollingUpdate", {"maxSurge": 1, "maxUnavailable": 0})
#: It holds the values of these fields while they are replaced, so that they also come back in the commit after a rollback.
_OWN_STRATEGY = annotation_path("portkey-migrate.io/own-strategy")
#: Seconds for which a Pod may take to start: the limit of the app's downtime, within these bounds.
_SHORTEST_PATIENCE, _LONGEST_PATIENCE = 300.0, 1800.0
_MARGIN = 90.0  # seconds by which a step gives up before its time-out would stop the commit
_LOOK_AGAIN = 5.0


@dataclass(frozen=True)
class _Failure(Details):
    restart_failed_in: str  # the key of the commit


def failed(why: str, context: Context) -> CheckResult:
    return warn(why, details=_Failure(context.key))


def failure_of_restart(context: Context, but: str = "") -> str:
    """Why the restart of this commit has failed; "" if it has not. `but`: a check that runs again, and replaces its earlier result."""
    results = (result for name, result in context.results.items() if name != but)
    return next((result.message for result in results if _Failure.of(result) == _Failure(context.key)), "")


def rollout_of(context: Context, ref: Ref) -> CheckResult:
    """Whether all Pods of a workload on Talos have the images of its template, and are ready. It blocks if waiting is useless."""
    workload = context.get(ref).object
    name = f"{ref.kind} {ref.name}"
    if workload is None or ref.kind == "CronJob":
        return ok(f"{name} has no Pod to replace")
    watch = Ref("target", "Pod", ref.namespace, "")
    if not _is_observed(workload):
        return not_yet(f"the controller of {name} has not seen its change", watch, "Pods to be ready", retry_after=0.5)
    pods = context.pods(ref)
    new = [pod for pod in pods if not _is_outdated(pod, ref.kind, workload)]
    ready = sum(map(is_ready, new))
    if ready == len(pods) == wanted_pods(workload):
        return ok(f"{ready} of {ready} Pods are ready")
    why, looks = explain(context, ref, new)
    old = f", and {count(len(pods) - len(new), 'old Pod')}" if len(new) < len(pods) else ""
    what = f"{name} has {ready} of {wanted_pods(workload)} new Pods ready{old}" + (f": {why}" if why else "")
    return block(what, looks) if cannot_start(new) else not_yet(what, watch, "Pods to be ready", retry_after=_LOOK_AGAIN).changed(fix=looks)


def _is_observed(workload: Object) -> bool:
    return value_at(workload, "status.observedGeneration") in (None, value_at(workload, "metadata.generation"))


def _is_outdated(pod: Object, kind: str, workload: Object) -> bool:
    """Whether the controller will replace a Pod. A webhook can add containers, and change the registry of an image."""
    ordinal = pod["metadata"]["name"].rpartition("-")[2]
    is_held = kind == "StatefulSet" and int(ordinal) < (value_at(workload, "spec.updateStrategy.rollingUpdate.partition") or 0)
    if is_held or value_at(workload, "spec.updateStrategy.type") == "OnDelete" or value_at(workload, "spec.paused"):
        return False
    return not _last_parts(pod["spec"]) >= _last_parts(pod_spec(kind, workload))


def _last_parts(spec: Object) -> set[str]:
    return {image.rpartition("/")[2].replace(":latest", "") for image in images_of(spec)}


class UnpinImages(PinImages):
    """Gives the images their tags back, which restarts the Pods. It changes nothing if Git has the digests."""

    kind = "unpin-images"
    title = Title("Restore the image tags")
    timeout = _SHORTEST_PATIENCE
    #: Whatever its own strategy is, a Deployment ends its single Pod first, or else keeps it until the new one is ready. `RestoreStrategy` follows.
    recreates: bool = False
    is_watched: bool = False  # `PinImagesBack` follows. False: an earlier release has begun the commit

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is None:
            return None
        pins = () if failure_of_restart(context) else pins_to_remove(context, member_at(context, self.ref(context)))
        fields = changed_images(self.workload, observed.object, lambda _, image: tag_of(image) if image in pins else image)
        strategy = self._strategy(observed.object) if fields and self.workload == "Deployment" else None
        if strategy is None:
            return fields
        own = json.dumps([value_at(observed.object, path) for path in _STRATEGY])
        return {**fields, **dict(zip(_STRATEGY, strategy, strict=True)), _OWN_STRATEGY: own}

    def _strategy(self, deployment: Object) -> tuple[str, Object | None] | None:
        """The values for this one restart. None: its own fit (facts/kubernetes#rollout-strategies)."""
        ends_pods_first = value_at(deployment, "spec.strategy.type") == "Recreate"
        if self.recreates:
            return ("Recreate", None) if not ends_pods_first and value_at(deployment, REPLICAS) == 1 else None
        return _WITHOUT_DOWNTIME if ends_pods_first and _fits_beside_itself(pod_spec(self.workload, deployment)) else None

    def seconds_to_verify(self, context: Context) -> float:
        return self._patience(context) + _MARGIN

    def _patience(self, context: Context) -> float:
        """The Pods of a workload can be replaced one by one."""
        limit = context.app.outage if context.app is not None else 0.0
        return min(max(limit, _SHORTEST_PATIENCE), _LONGEST_PATIENCE) * max(member_at(context, self.ref(context)).replicas, 1)

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.is_noop:
            return ok("it keeps its images")
        result = rollout_of(context, change.ref)
        if not self.is_watched:
            return _agrees_with_git(change.ref, context) if result.passes else result
        if result.verdict == "not-yet" and context.seconds_since(f"restart of {change.ref}") < self._patience(context):
            return result
        return result if result.passes else failed(result.message, context)


def _fits_beside_itself(spec: Object) -> bool:
    """Whether a second Pod can start, also on the node of the first. A device, like a host port, can exist only once there."""
    containers = containers_of(spec)
    has_host_port = spec.get("hostNetwork") or any(port.get("hostPort") for container in containers for port in container.get("ports") or ())
    has_device = any("/" in name for container in containers for name in value_at(container, "resources.limits") or ())
    return not (has_host_port or has_device or value_at(spec, "affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution"))


def _agrees_with_git(ref: Ref, context: Context) -> CheckResult:
    if not value_at(context.get(ref).object, _OWN_STRATEGY) and differs_from_git(context, ref):
        what = f"Argo CD reports that {ref.kind} {ref.name} differs from Git"
        return not_yet(what, watch=context.application("target", ""), waits_for="Argo CD to compare")
    return ok("it has the images in Git")


def removed_pins(context: Context, ref: Ref) -> dict[str, str]:
    """Tag → the image with its digest, for each one that `UnpinImages` has replaced in this commit."""
    change = context.changes.get(UnpinImages(ref.kind, ref.namespace, ref.name).name)
    if change is None or change.before is None or change.after is None:
        return {}
    before, after = (containers_of(pod_spec(ref.kind, unflatten(fields))) for fields in (change.before, change.after))
    return {new["image"]: old["image"] for old, new in zip(before, after, strict=True) if old["image"] != new["image"]}


def other_builds(context: Context, ref: Ref, known: Sequence[str]) -> list[str]:
    """A sentence for each tag with which a restarted Pod has got another image. `known`: the digests that the app ran before."""
    pins = removed_pins(context, ref)
    running = digests_of(context.pods(ref))
    others = [tag for tag, found in running.items() if tag in pins and found not in (digest(pins[tag]), *known)]
    return [f"a node has started another image for {tag}: {running[tag]}" for tag in others]


class PinImagesBack(UnpinImages):
    """After a failed restart, gives the images their digests again. A Deployment keeps the strategy of that restart until its failed Pod ends."""

    kind = "pin-images-back"
    title = Title()

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        pins = removed_pins(context, self.ref(context)) if failure_of_restart(context) else {}
        return None if observed.object is None else changed_images(self.workload, observed.object, lambda _, image: pins.get(image, image))

    def verify(self, change: Change, context: Context) -> CheckResult:
        workload = None if change.is_noop else context.get(change.ref).object
        if workload is None:
            return ok("it keeps its images")
        has_failed_pods = value_at(workload, _OWN_STRATEGY) and any(_is_outdated(pod, self.workload, workload) for pod in context.pods(change.ref))
        if has_failed_pods or not _is_observed(workload):
            return not_yet("its failed Pods have not ended", Ref("target", "Pod", self.namespace, ""), "Pods to end", retry_after=1.0)
        return ok("it has its digests again")


class DeleteFailedPod(UnpinImages):
    """After `PinImagesBack`: a StatefulSet does not replace a Pod that has never been ready (facts/kubernetes#forced-rollbacks)."""

    kind = "delete-failed-pod"
    title = Title()
    verbs: ClassVar[tuple[str, ...]] = ("get", "delete")

    def ref(self, context: Context) -> Ref:
        """Without such a Pod it is the workload, which then stays as it is."""
        owner = super().ref(context)
        workload = context.get(owner).object if failure_of_restart(context) else None
        pods = [pod for pod in context.pods(owner) if not is_ready(pod) and _is_outdated(pod, self.workload, workload)] if workload else []
        return Ref("target", "Pod", self.namespace, pods[0]["metadata"]["name"]) if pods else owner

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        """`ResolveTags` has needed the same."""
        return ()

    def first_change(self, observed: Observation, context: Context) -> Change:
        found = observed.object
        if found is None or found["kind"] != "Pod":
            return Change(super().ref(context), {}, {})
        return Change(Ref("target", "Pod", self.namespace, found["metadata"]["name"]), {}, None, uid=observed.uid)

    def verify(self, change: Change, context: Context) -> CheckResult:
        return ok("it has no failed Pod" if change.is_noop else f"Pod {change.ref.name} is deleted")

    def _patience(self, context: Context) -> float:
        return self.timeout


class RestoreStrategy(UnpinImages):
    """Gives a Deployment its own strategy back, which restarts nothing. Argo CD then has to find a restarted workload as it is in Git."""

    kind = "restore-strategy"
    title = Title()

    def desired(self, observed: Observation, context: Context) -> Fields:
        own = value_at(observed.object, _OWN_STRATEGY)
        return {**dict(zip(_STRATEGY, json.loads(own), strict=True)), _OWN_STRATEGY: None} if own else {}

    def verify(self, change: Change, context: Context) -> CheckResult:
        is_restarted = removed_pins(context, change.ref) or not change.is_noop
        return _agrees_with_git(change.ref, context) if is_restarted and not failure_of_restart(context) else ok("it has its own strategy")
