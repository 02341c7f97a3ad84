"""Lets a kubelet of Talos pull the tags in Git, before a Pod of the app does. Only it has the mirrors, logins and certificates of a pull."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from portkey_migrate.apps.gitops.pins.in_git import keep_digests, member_at, pins_to_remove
from portkey_migrate.apps.pods.helper_starts import LONGEST_PULL
from portkey_migrate.apps.pods.placeholder_pods import Spec, label_of, pulling_pods
from portkey_migrate.apps.workloads.placeholders import LABEL_FIELD, LASTING, MakePlaceholder, has_its_images, problem_of, waiting
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_finished
from portkey_migrate.core.cluster.workloads import containers_of, pod_spec
from portkey_migrate.core.model import AppInventory, Change, Fields, Member, Ref
from portkey_migrate.core.model.results import CheckResult, Details, block, ok
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.nodes.node_liveness import nodes_of
from portkey_migrate.inspection.workloads.images import digest, digests_of, short_reference, tag_of

_SHOWN = len("sha256:") + 12


@dataclass(frozen=True)
class _Pulls(Details):
    digests_of_tags: Mapping[str, str] = field(default_factory=dict)  # that the node has got
    pull_problem: str | None = None  # why it has got none


class ResolveTags(MakePlaceholder):
    """Creates a placeholder with the tags of a pinned workload, and records their digests. `tags-have-not-moved` judges them, once it is gone."""

    kind = "resolve-tags"
    title = Title("Pull the image tags")
    timeout = 2 * LONGEST_PULL
    batch = kind

    def _member(self, context: Context) -> Member:
        return member_at(context, Ref(self.side, self.workload, self.namespace, self.member))

    def _candidates(self, context: Context) -> Iterator[Fields]:
        member = self._member(context)
        pins = pins_to_remove(context, member)
        spec = pod_spec(member.kind, context.get(member.ref(self.side)).object)
        node = next(iter(nodes_of(context.pods(member.ref(self.side)))), "")
        policies = {tag_of(container["image"]): _policy(container, node, context) for container in containers_of(spec) if container["image"] in pins}
        for pod in pulling_pods(spec, policies, node) if policies else ():
            yield {LABEL_FIELD: label_of(self.workload, self.member), **pod}

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.after is None and not change.is_noop:
            return super().verify(change, context)
        pod = next((pod for pod in context.list(self.side, "Pod", self.namespace) if pod["metadata"]["name"] == change.ref.name), None)
        if pod is None and not pins_to_remove(context, self._member(context)):
            return ok("it keeps its images")
        if pod is None:
            return _unresolved(self._admitted_pod(context)[1] or f"Pod {change.ref.name} was deleted")
        if has_its_images(pod):
            return ok(f"node {pod['spec']['nodeName']} has pulled its tags", details=_Pulls(digests_of([pod])))
        problem = problem_of(pod, change.ref, context)
        waited = context.seconds_since(f"{'problem' if problem else 'pull'} of {pod['metadata']['uid']}")
        if waited > (LASTING if problem else LONGEST_PULL):
            return _unresolved(problem or "the pull has not finished")
        return waiting(change.ref, problem or f"Talos pulls the tags of {self.workload} {self.member}")


def _unresolved(why: str) -> CheckResult:
    return ok("its tags were not pulled", details=_Pulls(pull_problem=why))


def _policy(container: Spec, node: str, context: Context) -> str:
    """A node on which other Pods start the tag from its disk is asked for that image. A pull would upgrade them at their next start."""
    own = str(container.get("imagePullPolicy"))
    if own in ("Always", "Never"):
        return own
    pods = (pod for pod in context.list("target", "Pod") if node in ("", pod["spec"].get("nodeName")) and not is_finished(pod))
    kept = {short_reference(other["image"]) for pod in pods for other in containers_of(pod["spec"]) if other.get("imagePullPolicy") != "Always"}
    return "IfNotPresent" if short_reference(tag_of(container["image"])) in kept else "Always"


def resolve_tags(members: Sequence[Member]) -> list[ResolveTags]:
    return [ResolveTags("target", "commit", member.kind, member.namespace, member.name, 0) for member in members]


def _results(inventory: AppInventory, context: Context) -> Iterator[tuple[Member, CheckResult]]:
    for member, step in zip(inventory.members, resolve_tags(inventory.members), strict=True):
        if (result := context.results.get(step.name)) is not None:
            yield member, result


@check(
    real_case="test_flux.py::test_commit_is_refused_while_the_tag_has_moved", when="moving", reads=("target",), sources="facts/kubernetes#image-pulls"
)
def tags_have_not_moved(context: Context) -> CheckResult:
    """Each tag that GitOps would set in place of a pinned digest still points to that digest, so the commit upgrades nothing."""
    problems = []
    fixes = []
    for member, result in _results(inventory_of(context), context):
        if found := [*_problems(member, result, context)]:
            problems += found
            fixes += keep_digests(context, member)
    if problems:
        return block("; ".join(problems), fixes, cluster="target", taken_back="The app was not restarted, and keeps its pinned images.")
    return ok("each tag points to the image that runs", cluster="target")


def _problems(member: Member, result: CheckResult, context: Context) -> Iterator[str]:
    """A node reports any of the digests under which it knows an image, so the one that it reports for the app's Pods counts too."""
    name = f"{member.kind} {member.name}"
    pulls = _Pulls.required(result)
    pulled = pulls.digests_of_tags
    running = digests_of(context.pods(member.ref("target")))
    for pin in pins_to_remove(context, member):
        tag = tag_of(pin)
        if tag not in pulled:
            yield f"it is unknown which image {name} would get for {tag}: {pulls.pull_problem or 'the node reports no digest'}"
        elif pulled[tag] not in (digest(pin), running.get(pin)):
            yield f"the commit would upgrade {name}: it runs {digest(pin)[:_SHOWN]}, but {tag} now points to {pulled[tag][:_SHOWN]}"
