"""Keeps K3s from starting an older build on the data of a newer one, after a rollback.

Once an app has its tag back, Talos can pull a newer build of it. A rollback starts that build by its digest, but the nodes of K3s still have the old
one under the tag (facts/kubernetes#image-pulls). Either of two measures keeps a restart from using that:

| measure | it is left out if |
|---|---|
| the workload keeps the digest (`local_starts.py`) | GitOps would set the tag again, or it is a CronJob, which a rollback does not start |
| the nodes pull the tag again | another app starts that tag from them, and would be updated too |

If both are left out, the operator has to set the digest, and is asked before the app stops.
"""

import hashlib
import re
from collections.abc import Iterator, Sequence
from dataclasses import astuple, dataclass
from typing import NamedTuple

from portkey_migrate.apps.pods.helper_starts import LONGEST_PULL
from portkey_migrate.apps.pods.placeholder_pods import Spec
from portkey_migrate.apps.workloads.placeholders import LASTING, EndPlaceholder, MakePlaceholder, has_its_images, problem_of, waiting
from portkey_migrate.core.cluster.context import Context, is_node_ready, is_ready
from portkey_migrate.core.cluster.local_images import keeps_old_build, own_template, with_own_template
from portkey_migrate.core.cluster.names import ARGOCD, MADE_BY_FIELD
from portkey_migrate.core.cluster.workloads import BUILT_IN, containers_of, pod_spec
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Change, Fields, Member, Ref, Side, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, Details, ok, warn
from portkey_migrate.core.steps import OnRollback, Step, inventory_of
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.workloads.images import KnownImages, digest, digests_of, has_data, short_reference
from portkey_migrate.systems.kube.clients import KUBECTL

_DIGEST = re.compile(r"sha\d+:\w+")


class NewerBuild(NamedTuple):
    """A build that a workload runs under a tag, and that K3s did not run before the move."""

    workload: ObjectKey
    image: str  # as K3s names it. An earlier rollback can have added a digest
    digest: str

    @property
    def tag(self) -> str:
        return self.image.partition("@")[0]

    @property
    def setting(self) -> str:
        return f"`image: {self.tag}@{self.digest}`"


def newer_builds(context: Context, side: Side) -> list[NewerBuild]:
    """The newer builds that the Pods of an app with data run on one side, unless K3s pulls their tags at each start."""
    builds: list[NewerBuild] = []
    has_moved = context.migration.reached(context.subject, "protected")
    if has_moved and context.inventory is not None and has_data(context.inventory) and side in context.identity:
        for member in context.inventory.members:
            builds += _builds_of(member, context, side) if member.kind in BUILT_IN else ()
    return builds


def _builds_of(member: Member, context: Context, side: Side) -> Iterator[NewerBuild]:
    """Init containers count too, because they often convert the data."""
    key = ObjectKey(member.kind, member.namespace, member.name)
    recorded = _before_the_move(context).digests.get(str(key), {})
    compared = context.results.get("images-are-equal")  # it also has CronJobs
    references = {*recorded.values(), *(str(compared.value).split(", ") if compared else ())}
    ran = set(filter(_DIGEST.fullmatch, references))
    # For a workload without a Pod, that check has the tag. Nobody knows which build K3s has for it.
    known_tags = {*recorded, *(tag for tag in member.tagged_images if tag not in references)}
    pods = context.pods(key.ref(side), ended=True) if ran else ()
    running = {image: found for image, found in digests_of(pods).items() if found not in ran}
    if not running:
        return
    spec = pod_spec(key.kind, with_own_template(context.get(key.ref("source")).object or {}))
    for image in dict.fromkeys(container["image"] for container in containers_of(spec) if keeps_old_build(container)):
        for its_image, found in running.items():
            build = NewerBuild(key, image, found)
            has_same_tag = build.tag == its_image.partition("@")[0] and build.tag in known_tags
            # Any other digest is a choice of the owner, which the comparison of the clusters names.
            is_replaceable = digest(image) in ("", found) or (digest(image) in ran and not digest(its_image))
            if has_same_tag and is_replaceable:
                yield build


def _before_the_move(context: Context) -> KnownImages:
    return KnownImages.of(context.results.get("starts-need-no-registry")) or KnownImages()


# ---- the measures ----


def is_deployed_by_gitops(context: Context) -> bool:
    inventory = inventory_of(context)
    return bool(inventory.deployed_by or (inventory.applications and context.uses("source", ARGOCD)))


def _keeps_digest(context: Context, build: NewerBuild) -> bool:
    return digest(build.image) == build.digest or not (is_deployed_by_gitops(context) or build.workload.kind == "CronJob")


def _other_user(context: Context, tag: str) -> str:
    """A Pod of another app on K3s that starts a tag from its node; "" if there is none."""
    own: list[Spec] = []
    for member in inventory_of(context).members:
        own += context.pods(member.ref("source"), ended=True)
    own_names = {*map(_name_of, own)}
    for pod in context.list("source", "Pod"):
        containers = containers_of(own_template(pod)["spec"])
        images = (short_reference(container["image"]) for container in containers if container.get("imagePullPolicy") != "Always")
        if short_reference(tag) in images and _name_of(pod) not in own_names and not value_at(pod, MADE_BY_FIELD):
            return _name_of(pod)
    return ""


def _name_of(pod: Spec) -> str:
    return f"Pod {pod['metadata']['namespace']}/{pod['metadata']['name']}"


def _nodes_with_tag(context: Context, build: NewerBuild) -> Iterator[str]:
    """A node lists only its largest images, so those count too on which the app has run."""
    ran_on = set[str]().union(*_before_the_move(context).nodes_with_images.values())
    for node in filter(is_node_ready, context.list("source", "Node")):
        lists_it = any(
            short_reference(build.tag) in map(short_reference, image.get("names") or ()) for image in value_at(node, "status.images") or ()
        )
        if lists_it or not ran_on or node["metadata"]["name"] in ran_on:
            yield node["metadata"]["name"]


def pulls_of_tags(context: Context, builds: Sequence[NewerBuild]) -> list[Step]:
    """The steps with which the nodes of K3s replace their old builds."""
    steps: list[Step] = []
    for build in {build.tag: build for build in builds if not digest(build.image)}.values():
        for node in () if _other_user(context, build.tag) else _nodes_with_tag(context, build):
            pull = PullTag("source", "again", *build.workload, 0, build.tag, node)
            steps += [pull, EndTagPull(*astuple(pull))]
    return steps


def _pod_of(step: PullTag | EndTagPull) -> Ref:
    suffix = hashlib.sha256(f"{step.member} {step.tag} {step.node}".encode()).hexdigest()[:10]
    return Ref(step.side, "Pod", step.namespace, f"pm-placeholder-{suffix}")


@dataclass(frozen=True)
class _Pull(Details):
    pulled_tag: str


class PullTag(MakePlaceholder):
    """Lets one node of K3s pull a tag again, with the logins of a workload.

    A failure stops a rollback only while Talos serves, and only if the workload cannot keep the digest.
    """

    kind = "pull-tag"
    name_format = "{kind}:{node}/{tag}"
    title = Title("Pull its images on K3s")
    timeout = 2 * LONGEST_PULL
    on_rollback = OnRollback.NOTHING
    tag: str
    node: str

    def ref(self, context: Context) -> Ref:
        return _pod_of(self)

    def _candidates(self, context: Context) -> Iterator[Fields]:
        for pod in super()._candidates(context):
            anywhere = {path: value for path, value in pod.items() if not path.startswith(("spec.affinity", "spec.nodeSelector", "spec.volumes"))}
            container = {**pod["spec.containers"][0], "image": self.tag, "imagePullPolicy": "Always", "volumeMounts": [], "ports": []}
            # The node may have no room for the app, while a quota can demand its resources.
            for variant in ({**container, "resources": {}}, container):
                yield {**anywhere, "spec.containers": [variant], "spec.nodeName": self.node}

    def verify(self, change: Change, context: Context) -> CheckResult:
        pod = next((pod for pod in context.list(self.side, "Pod", self.namespace) if pod["metadata"]["name"] == change.ref.name), None)
        if pod is None:
            return self._failure(context, self._admitted_pod(context)[1] or f"Pod {change.ref.name} was deleted")
        if has_its_images(pod):
            return ok(f"node {self.node} has pulled {self.tag}", details=_Pull(self.tag))
        problem = problem_of(pod, change.ref, context)
        text = f"Pod {change.ref.name}: {problem or f'the pull of {self.tag} has not finished'}"
        is_over = context.seconds_since(f"began:{self.name}") > (LASTING if problem or context.migration.is_down() else LONGEST_PULL)
        if not is_over:
            return waiting(change.ref, text)
        delete = KUBECTL.line(context, self.side, self.namespace, "delete", "pod", change.ref.name)
        return self._failure(context, text, Fix("let K3s reach the registry, then", delete))

    def _failure(self, context: Context, why: str, *repeat: Fix) -> CheckResult:
        what = f"node {self.node} keeps its older image for {self.tag}: {why}"
        builds = newer_builds(context, "target") if _runs_on_talos(context) else []
        for build in builds:
            if build.tag == self.tag and not _keeps_digest(context, build):
                pin = Fix(f"if K3s cannot pull the tag, {_remedy(context, build)} before you accept this")
                harm = f"{what}. K3s would start that image on the newer data"
                return report(context, "older-build", [self.tag], harm, [*repeat, pin], details=_Pull(self.tag))
        return warn(what, details=_Pull(self.tag))


def _runs_on_talos(context: Context) -> bool:
    """Whether a rollback can wait without holding the app down. A CronJob has no Pod between its runs."""
    if "target" not in context.identity or context.migration.is_down():
        return False
    members = [member for member in inventory_of(context).members if member.replicas]
    return all(any(map(is_ready, context.pods(member.ref("target")))) for member in members)


class EndTagPull(EndPlaceholder):
    """Deletes the Pod of `PullTag`."""

    kind = "end-tag-pull"
    name_format = PullTag.name_format
    tag: str
    node: str

    def ref(self, context: Context) -> Ref:
        return _pod_of(self)


# ---- what the operator is told ----


def is_unprotected(context: Context, build: NewerBuild) -> bool:
    return not _keeps_digest(context, build) and not pulls_of_tags(context, [build])


def forecast(context: Context, build: NewerBuild) -> str:
    """The sentences about a build before the question of a rollback."""
    what = f"{build.workload.kind} {build.workload.name} runs a newer image for {build.tag} on Talos than K3s ran"
    if is_unprotected(context, build):
        user = _other_user(context, build.tag)
        why = f", which {user} uses too" if user else ""
        return f"Warning: {what}. K3s keeps its older image{why}. Before you go on, {_remedy(context, build)}"
    sentences = [f"{what}, and its data may need that image."]
    if _keeps_digest(context, build):
        sentences.append("It keeps that digest on K3s.")
    if pulls_of_tags(context, [build]):
        sentences.append("The K3s nodes pull that tag again.")
    return " ".join(sentences)


def older_builds_of_operators(context: Context) -> list[str]:
    """A warning for each image of an operator's Pods of which K3s would start an older build. Only the owner knows the field that names it."""
    recorded = _before_the_move(context).operated_digests
    if not recorded or "target" not in context.identity or not has_data(inventory_of(context)):
        return []
    warnings = []
    for name, ran in recorded.items():
        key = ObjectKey.parse(name)
        for image, found in digests_of(context.pods(key.ref("target"))).items():
            if ran.get(image, found) != found and found not in str(value_at(context.get(key.ref("source")).object, "spec")):
                what = f"{key.kind} {key.name} runs a newer image for {image} on Talos than K3s ran"
                warnings.append(f"Warning: {what}. Before you go on, give it the image `{image}@{found}` on K3s")
    return warnings


def kept_builds(pods: Sequence[Spec]) -> dict[str, str]:
    """Image → the digest that these Pods run, and that their nodes would start again without a pull."""
    kept = {container["image"] for pod in pods for container in containers_of(pod["spec"]) if keeps_old_build(container)}
    return {image: found for image, found in digests_of(pods).items() if image in kept and not digest(image)}


def what_stays(context: Context, workload: ObjectKey) -> str:
    """What the next restart of a workload will run, once it has its own template again; "" if it has no newer build."""
    return ". ".join(_next_restart(context, build) for build in newer_builds(context, "source") if build.workload == workload)


def _next_restart(context: Context, build: NewerBuild) -> str:
    what = f"{build.workload.kind} {build.workload.name} runs a newer image for {build.tag} than before its move"
    is_pulled = {result.verdict for result in context.results.values() if _Pull.of(result) == _Pull(build.tag)} == {"ok"}
    if digest(build.image):
        return f"{what}, and keeps its digest until you set another image" if is_pulled else f"{what}. Set {build.setting} in your own manifest too"
    if is_pulled:
        return f"{what}. K3s has pulled that tag again for its next restart"
    return f"Warning: {what}, but a restart can run the older one on its data. To prevent that, {_remedy(context, build)}"


def _remedy(context: Context, build: NewerBuild) -> str:
    return f"{'commit' if is_deployed_by_gitops(context) else 'set on K3s'} {build.setting}"
