"""Lets the scheduler and the kubelets answer for each Pod of an app before its downtime, which also makes the nodes pull its images."""

from collections.abc import Iterator, Sequence
from typing import ClassVar

from portkey_migrate.apps.pods.attachments import decides_on_node, nodes_for_claim
from portkey_migrate.apps.pods.helper_pods import PATIENCE, is_for_one_pod, placed
from portkey_migrate.apps.pods.helper_starts import LONGEST_PULL
from portkey_migrate.apps.pods.placeholder_pods import (
    COMMAND,
    Spec,
    has_shares,
    label_of,
    name_of,
    placeholder_spec,
    with_images,
    with_shares,
)
from portkey_migrate.apps.workloads.admission import reason_of, running_spec, spec_on_talos, starting_members, waits_for_device
from portkey_migrate.apps.workloads.device_paths import with_device_types
from portkey_migrate.apps.workloads.pod_remedies import run_pod
from portkey_migrate.apps.workloads.sysctls import allow_sysctls
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_finished, is_ready
from portkey_migrate.core.cluster.local_images import preferring
from portkey_migrate.core.cluster.names import COPY_LABEL, MADE_BY_FIELD
from portkey_migrate.core.cluster.workloads import claims_of_pods, containers_of, pod_spec, pod_template_labels
from portkey_migrate.core.hints import Fix, file_lines
from portkey_migrate.core.model import CLUSTERS, Change, Fields, Member, Observation, Ref, Side, Volume, escape_key, unflatten, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok, skip, warn, worst_of
from portkey_migrate.core.steps import OnRollback, Retry, Step, inventory_of
from portkey_migrate.core.text import count
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.nodes.node_liveness import nodes_of
from portkey_migrate.inspection.storage.nfs import share_of
from portkey_migrate.inspection.workloads.images import KnownImages, image_ids, imported_images
from portkey_migrate.inspection.workloads.pod_problems import has_no_node, is_refused, pending_warning, problems_of, why_it_waits
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.kube.clients import KUBECTL

#: Seconds for which a problem may last. The kubelet repeats a failed pull after ten, and another Pod may be about to free its node.
LASTING = 20.0
_LOOK_AGAIN = 5.0  # seconds; an event does not change its Pod
LABEL_FIELD = f"metadata.labels.{escape_key(COPY_LABEL)}"
_IMPORT = file_lines("# push the image to a registry and name it in the workload,", "# or import the same archive on each Talos node")
_MOUNT = (
    "export the directory to each Talos node, and make sure that the DNS server of Talos resolves the server's name",
    "for NFS 3, add `nolock` to the `mountOptions` of the PV",
)

# ---- steps ----


class _OfPlaceholder(Step):
    name_format = "{kind}-{turn}:{side}/{workload}/{namespace}/{member}/{replica}"
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "delete")
    side: Side
    turn: str  # first or again
    workload: str  # its kind
    namespace: str
    member: str
    replica: int

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "Pod", self.namespace, name_of(self.workload, self.member, self.replica))


class MakePlaceholder(_OfPlaceholder):
    """Creates the placeholder of one Pod. A cluster that refuses only the placeholder is no obstacle: a dry run has tried the true Pod."""

    kind = "placeholder"
    retry = Retry.AND_OUTWAIT

    @property
    def title(self) -> Title:
        """The second turn is like a check, and takes no line of a cutover."""
        return Title() if self.turn == "again" else Title("Create placeholders on Talos")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return {MADE_BY_FIELD: context.key}

    def first_change(self, observed: Observation, context: Context) -> Change:
        if observed.object is not None:  # of a rollback that another one has replaced
            return Change(self.ref(context), {}, {})
        pod, _ = self._admitted_pod(context)
        return Change(self.ref(context), None, self.desired(observed, context) if pod else None, pod)

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.before is None and change.is_noop:
            return warn(f"{self.workload} {self.member} is not tried on {CLUSTERS[self.side]}: {self._admitted_pod(context)[1]}")
        return super().verify(change, context) if change.after is None else ok()

    def _admitted_pod(self, context: Context) -> tuple[Fields, str]:
        """The fields of the Pod, or else why there can be none."""
        refusal = "it does not exist there"
        for pod in self._candidates(context):
            whole = unflatten({**pod, MADE_BY_FIELD: "dry-run"})
            tried = kube_of(context, self.side).dry_run_pod(namespace=self.namespace, metadata=whole["metadata"], spec=whole["spec"])
            if not (refusal := reason_of(tried)):
                return self._without_preemption(pod, tried["spec"], context)
        return {}, refusal

    def _candidates(self, context: Context) -> Iterator[Fields]:
        """The placeholder, and then one without init containers, whose changed requests a quota or a LimitRange can refuse."""
        members = {
            label_of(member.kind, member.name): member for member in starting_members(inventory_of(context)) if member.namespace == self.namespace
        }
        workloads = {label: found for label, member in members.items() if (found := context.get(member.ref(self.side)).object)}
        own_labels = {label: pod_template_labels(members[label].kind, workload) for label, workload in workloads.items()}
        if (label := label_of(self.workload, self.member)) not in workloads:
            return
        inventory = inventory_of(context)
        # Naming a volume attaches it, so no block device is named that the other cluster uses.
        own_claims = self._claims([*inventory.copied, *(volume for volume in inventory.reused if volume.disk)], workloads[label], context)
        claims = [claim for claim in own_claims if decides_on_node(context, self.side, self.namespace, claim)]
        nodes = {node for claim in own_claims for node in nodes_for_claim(context, self.side, self.namespace, claim)}
        spec = preferring(running_spec(members[label], workloads[label]), sorted(nodes))
        if self.side == "target" and not waits_for_device(context, spec):
            spec = with_device_types(context, members[label], spec)
        shares = self._shares(workloads[label], context) if self.side == "target" else []
        # One that restarts keeps its room, so that all Pods of the app have to fit together. The deadline frees that room after a kill.
        restarts = "Never" if self.workload == "CronJob" or self.side == "source" else "OnFailure"
        life = {"restartPolicy": restarts, "terminationGracePeriodSeconds": 0, "activeDeadlineSeconds": int(2 * LONGEST_PULL)}
        variants: list[Spec] = [spec, {**spec, "initContainers": []}]
        if self.side == "target" and inventory.serves_dns:
            variants.insert(0, with_images(spec, members[label].tagged_images))
        for variant in variants:
            yield {LABEL_FIELD: label, **placed({**with_shares(placeholder_spec(variant, claims, own_labels), shares), **life}, {})}

    def _shares(self, workload: Spec, context: Context) -> list[Spec]:
        """The volumes of its Pod that are on a file server, with or without a claim."""
        claims = self._claims([volume for volume in inventory_of(context).reused if volume.share], workload, context)
        direct = filter(share_of, pod_spec(self.workload, workload).get("volumes") or ())
        return [*direct, *({"persistentVolumeClaim": {"claimName": claim}} for claim in claims)]

    def _claims(self, volumes: Sequence[Volume], workload: Spec, context: Context) -> list[str]:
        """The claims of its Pod among these volumes, without those that only one Pod may use."""
        of_pod = claims_of_pods(self.workload, workload, self.replica + 1)[-1]
        names = [volume.claim for volume in volumes if volume.namespace == self.namespace and volume.claim in of_pod]
        return [name for name in names if not is_for_one_pod(context.get(Ref(self.side, "PersistentVolumeClaim", self.namespace, name)).object)]

    def _without_preemption(self, pod: Fields, admitted: Spec, context: Context) -> tuple[Fields, str]:
        """A Pod cannot state its own `preemptionPolicy`. It preempts only lower priorities, so it takes the lowest one that is in use."""
        running = (other["spec"] for other in context.list(self.side, "Pod") if not is_finished(other))
        lowest = min([admitted, *running], key=lambda spec: spec.get("priority") or 0)
        if lowest is admitted or admitted.get("preemptionPolicy") == "Never":
            return pod, ""
        if name := lowest.get("priorityClassName"):
            return {**pod, "spec.priorityClassName": name}, ""
        return {}, "with the default PriorityClass, its placeholder could preempt other Pods"


class PullImages(MakePlaceholder):
    """Waits for a placeholder on K3s, whose nodes may have deleted the unused images. Only a failed pull stops a rollback, while Talos serves."""

    kind = "pull-images"
    title = Title("Pull its images on K3s")
    timeout = 2 * LONGEST_PULL
    on_rollback = OnRollback.NOTHING
    batch = kind

    def verify(self, change: Change, context: Context) -> CheckResult:
        pod = next((pod for pod in context.list(self.side, "Pod", self.namespace) if pod["metadata"]["name"] == change.ref.name), None)
        if pod is None or has_its_images(pod):
            return super().verify(change, context)
        problem = problem_of(pod, change.ref, context)
        cannot_pull = "ErrImagePull" in problem or "ImagePullBackOff" in problem
        if cannot_pull and self._serves_on_talos(context) and self._still_needs_its_images(change, context):
            return self._failed_pull(change.ref, problem, context)
        if problem or context.seconds_since(f"pulls of {context.key}") > (LASTING if context.migration.is_down() else LONGEST_PULL):
            return warn(f"K3s may lack the images of {self.workload} {self.member}: {problem or 'their pull has not finished'}")
        return waiting(change.ref, f"K3s pulls the images of {self.workload} {self.member}")

    def _serves_on_talos(self, context: Context) -> bool:
        """A rollback waits for no Pod of a CronJob."""
        if self.workload == "CronJob" or "target" not in context.identity:
            return False
        return any(map(is_ready, context.pods(Ref("target", self.workload, self.namespace, self.member))))

    def _still_needs_its_images(self, change: Change, context: Context) -> bool:
        """A repeated rollback sends the recorded placeholder, also after the owner has given the workload another image."""
        workload = context.get(Ref(self.side, self.workload, self.namespace, self.member)).object
        needed = {container["image"] for container in containers_of(pod_spec(self.workload, workload))}
        return all(container["image"] in needed for container in change.sent_only.get("spec.containers", ()))

    def _failed_pull(self, pod: Ref, problem: str, context: Context) -> CheckResult:
        """The kubelet waits up to five minutes between two pulls, so the remedy has the rollback create a new placeholder."""
        what = f"K3s cannot pull an image of {self.workload} {self.member}, which still runs on Talos: {problem}"
        if context.seconds_since(f"failed pull of {pod}") < LASTING:
            return waiting(pod, what)
        delete = KUBECTL.line(context, self.side, pod.namespace, "delete", "pod", pod.name)
        return block(what, Fix("let K3s reach the registry, or give the workload an image that K3s can pull, then", delete))


class EndPlaceholder(_OfPlaceholder):
    """Deletes a placeholder."""

    kind = "end-placeholder"
    on_rollback = OnRollback.NOTHING

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None

    def verify(self, change: Change, context: Context) -> CheckResult:
        return ok("there is none") if change.is_noop else super().verify(change, context)


# ---- the answer ----


@check(
    real_case="test_ordinary_apps.py::test_talos_refuses_before_the_downtime",
    when="moving",
    timeout=LONGEST_PULL,
    sources="facts/kubernetes#placeholders",
)
def target_can_run_the_pods(context: Context) -> CheckResult:
    """A placeholder for each Pod of the app gets a Talos node, whose kubelet admits it, mounts its shares read-only, and has its images."""
    results: list[CheckResult] = []
    nodes = {}
    for member in starting_members(inventory_of(context)):
        pods = [pod for pod in context.list("target", "Pod", member.namespace) if value_at(pod, LABEL_FIELD) == label_of(member.kind, member.name)]
        results += (_answer(member, pod, context) for pod in pods)
        nodes[str(ObjectKey(member.kind, member.namespace, member.name))] = nodes_of([*filter(has_its_images, pods)])
    if not results:
        return skip("the app has no placeholder", cluster="target")
    problems = [result for result in results if result.verdict in ("block", "warn")]
    worst = worst_of(problems, ok(f"Talos has the capacity and the images for {count(len(results), 'Pod')}", cluster="target"))
    worst = worst.having(details=KnownImages(nodes_with_images=nodes))
    return next((result for result in results if result.verdict == "not-yet" and worst.passes), worst)


def _answer(member: Member, pod: Spec, context: Context) -> CheckResult:
    ref, name = Ref("target", "Pod", member.namespace, pod["metadata"]["name"]), f"{member.kind} {member.name}"
    if has_its_images(pod):
        return _compare_imported(member, pod, context)
    problem, since = problem_of(pod, ref, context), f"problem of {pod['metadata']['uid']}"
    if not problem:
        context.forget(since)
        return waiting(ref, f"{name} waits for {'its images' if pod['spec'].get('nodeName') else 'a node and its volumes'}")
    is_about_a_share = problem.startswith("FailedMount") and "hostPath" not in problem and has_shares(pod["spec"])
    is_about_the_node = not pod["spec"].get("nodeName") or (problem.startswith("FailedMount") and not is_about_a_share)
    if is_about_the_node and waits_for_device(context, running_spec(member, context.get(member.ref("target")).object)):
        return warn(f"{name} cannot run on Talos before its device is there: {problem}", cluster="target")
    if not is_refused(pod) and context.seconds_since(since) < LASTING:
        return waiting(ref, f"{name}: {problem}")
    if is_about_a_share:
        may_open_later = context.app is not None and context.app.while_stopped
        return (warn if may_open_later else block)(f"Talos cannot mount a share of {name}: {problem}", _MOUNT, cluster="target")
    return _refusal(member, pod, problem, context)


def _refusal(member: Member, pod: Spec, problem: str, context: Context) -> CheckResult:
    name = f"{member.kind} {member.name}"
    if "Pull" in problem and imported_images(context, member.ref("source")):
        return block(f"{name} runs an image that is not from a registry, and Talos lacks it: {problem}", _IMPORT, cluster="target")
    if value_at(pod, "status.reason") == "SysctlForbidden":
        fix = allow_sysctls(context, spec_on_talos(context, member))
    else:
        fix = run_pod(context, member, pod["spec"], problem)
    return block(f"Talos cannot run a Pod of {name}: {problem}", fix, cluster="target")


def has_its_images(pod: Spec) -> bool:
    return all(container["name"] in image_ids(pod) for container in pod["spec"]["containers"] if container.get("command") == COMMAND)


def problem_of(pod: Spec, ref: Ref, context: Context) -> str:
    """What the cluster holds against a placeholder. That a container fails once it was created is intended."""
    uncreated = [status for status in value_at(pod, "status.containerStatuses") or () if not status.get("imageID")]
    problem = "; ".join(problems_of({"status": {**pod["status"], "containerStatuses": uncreated}}))
    waited = context.seconds_since(f"start of {pod['metadata']['uid']}")
    if not pod["spec"].get("nodeName") and not has_no_node(pod):  # a provisioner may be creating its volumes
        return why_it_waits(context.systems[ref.system], ref) if waited > PATIENCE else ""
    return problem or (pending_warning(context, ref, pod) if waited > _LOOK_AGAIN and not image_ids(pod) else "")


def _compare_imported(member: Member, pod: Spec, context: Context) -> CheckResult:
    """An image from no registry cannot be pinned, so its tag has to name the same image on both clusters."""
    for container, on_k3s in imported_images(context, member.ref("source")).items():
        if not (on_talos := image_ids(pod).get(container, on_k3s)).endswith(on_k3s):
            what = f"the image of {member.label}/{container} is not from a registry, and Talos has a different image with that name"
            return block(f"{what}: {on_talos.rpartition('@')[2][:19]}, and not {on_k3s[:19]}", _IMPORT, cluster="both")
    return ok()


def waiting(pod: Ref, why: str) -> CheckResult:
    return not_yet(why, Ref(pod.system, "Pod", pod.namespace, ""), "placeholders", retry_after=_LOOK_AGAIN)
