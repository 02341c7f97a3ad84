"""Lets the scheduler and the kubelet of the destination answer for each Pod before the downtime, which also pulls its images."""

from collections.abc import Iterator, Mapping
from typing import Any

from portkey_migrate.apps.pods.helper_pods import placed
from portkey_migrate.apps.pods.helper_starts import LONGEST_PULL
from portkey_migrate.apps.pods.placeholder_pods import label_of, placeholder_spec
from portkey_migrate.apps.workloads.placeholders import LABEL_FIELD, LASTING, MakePlaceholder, has_its_images, problem_of, waiting
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import containers_of, pod_spec, pod_template_labels, wanted_pods
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import Change, Fields, Ref, value_at
from portkey_migrate.core.model.results import CheckResult, block, ok
from portkey_migrate.core.text import listed
from portkey_migrate.core.titles import Title
from portkey_migrate.data.relocation.discovery import machines_of_workload, relocation_of
from portkey_migrate.inspection.nodes.on_talos import HOSTNAME
from portkey_migrate.inspection.workloads.images import digests_of
from portkey_migrate.systems.kube.clients import KUBECTL


class TryOnDestination(MakePlaceholder):
    """Creates the placeholder of one workload on a destination, and waits until that has its images. `replica` counts the destinations."""

    kind = "placeholder-on-destination"
    title = Title("Test the other node")
    timeout = LONGEST_PULL

    def _workload(self) -> Ref:
        return Ref(self.side, self.workload, self.namespace, self.member)

    def _machine(self, context: Context) -> str:
        return relocation_of(context).machines[self.replica]

    def _candidates(self, context: Context) -> Iterator[Fields]:
        workload = context.get(self._workload()).object
        if workload is None:
            return
        machine = self._machine(context)
        label = label_of(self.workload, self.member)
        spec = placeholder_spec(pod_spec(self.workload, workload), (), {label: pod_template_labels(self.workload, workload)})
        name_on_node = value_at(context.get(Ref(self.side, "Node", "", machine)).object, "metadata.labels") or {}
        spec["nodeSelector"] = {**spec.get("nodeSelector", {}), HOSTNAME: name_on_node.get(HOSTNAME, machine)}
        life = {"terminationGracePeriodSeconds": 0, "activeDeadlineSeconds": int(2 * LONGEST_PULL)}
        yield {LABEL_FIELD: label, **placed({**spec, **life}, {})}

    def reason_to_leave(self, context: Context) -> str:
        workload = context.get(self._workload()).object or {}
        if not wanted_pods(workload):
            return "it has no replicas"
        return "" if self._machine(context) in machines_of_workload(relocation_of(context), self._workload(), workload) else "no Pod goes there"

    def verify(self, change: Change, context: Context) -> CheckResult:
        pod = context.get(change.ref).object if change.after is not None else None
        if pod is None:
            return super().verify(change, context)
        name = f"{self.workload} {self.member}"
        machine = self._machine(context)
        if has_its_images(pod):
            return self._compare_builds(pod, machine, context)
        problem = problem_of(pod, change.ref, context)
        if problem and context.seconds_since(f"problem of {pod['metadata']['uid']}") > LASTING:
            fix = "remove that cause" if context.rolling_back else "remove that cause, or name another node as `to` of the task"
            return block(f"{machine} cannot run a Pod of {name}: {problem}", fix)
        return waiting(change.ref, problem or f"{machine} pulls the images of {name}")

    def _compare_builds(self, pod: Mapping[str, Any], machine: str, context: Context) -> CheckResult:
        """A placeholder has the init containers too. Old files need no particular build: the one that has written them may be gone."""
        relocation = relocation_of(context)
        running = digests_of(context.pods(self._workload())) if relocation.copied else {}
        others = sorted(image for image, digest in digests_of([pod]).items() if running.get(image, digest) != digest)
        if not others:
            return ok(f"{machine} has the images")
        what = f"{machine} has a different image digest for {listed(others)} than the one that is running"
        fix = self._pinning({image: f"{image.partition('@')[0]}@{running[image]}" for image in others}, context)
        if relocation.is_rollback:
            return report(context, "older-build", others, f"{what}. An older image may refuse the data, or damage it", fix)
        return report(context, "other-build", others, f"{what}, so the task would upgrade the app", fix)

    def _pinning(self, pinned: Mapping[str, str], context: Context) -> list[Fix]:
        """`migrate` cannot set the digests itself: GitOps is not paused, and would restart the app with the tag."""
        spec = pod_spec(self.workload, context.get(self._workload()).object)
        settings = [f"{container['name']}={pinned[container['image']]}" for container in containers_of(spec) if container["image"] in pinned]
        command = KUBECTL.line(context, self.side, self.namespace, "set", "image", f"{self.workload.lower()}/{self.member}", *settings)
        return [
            FileEdit(f"give {self.member} the digest that runs, in Git or in its Helm values, and deploy that:"),
            *(FileEdit(to_copy=f"image: {image}") for image in pinned.values()),
            Fix("if neither deploys it", command),
        ]
