"""Lets an app start in a downtime without a registry, which can be down. While the home's DNS server moves, its name does not resolve.

For this one start, a workload names the images that its nodes have. Then it gets its own template back, and keeps its Pods.
Only the digest of a newer build can stay (`newer_builds.py`).
"""

from collections.abc import Mapping, Sequence
from typing import Any

from portkey_migrate.apps.pods.placeholder_pods import RECORDED_BY, nodes_with_images
from portkey_migrate.apps.workloads.newer_builds import is_deployed_by_gitops, kept_builds, newer_builds, what_stays
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.local_images import own_template, replacements
from portkey_migrate.core.cluster.workloads import BUILT_IN, OWNERS, containers_of, is_on
from portkey_migrate.core.model import CLUSTERS, Change, Fields, Observation, Ref, Side, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, Marks, ok, warn
from portkey_migrate.core.steps import OnRollback, Retry, Step, inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.nodes.node_liveness import nodes_of
from portkey_migrate.inspection.workloads.images import KnownImages, has_data, running_tags
from portkey_migrate.systems.kube import kube_of, template
from portkey_migrate.systems.kube.template import IMAGES, KEY, LOCAL, OWN, REPLACEMENTS, WORKLOAD


class _OfTemplate(Step):
    on_rollback = OnRollback.NOTHING  # a rollback has its own `RestoreOwnImages`, which goes by the objects
    retry = Retry.IN_PARTS
    side: Side
    workload: str  # its kind
    namespace: str
    member: str
    follows: str = ""  # a rollback before the switchover needs it only if this step was begun

    @property
    def _key(self) -> ObjectKey:
        return ObjectKey(self.workload, self.namespace, self.member)

    def ref(self, context: Context) -> Ref:
        return template.ref_of(self._key.ref(self.side))

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        """Each app needs those of `template.calls_for` on both clusters, so `moves/checks/permissions.py` has them."""
        return ()

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return self.follows in recorded_changes and not recorded_changes[self.follows].is_noop


class UseLocalImages(_OfTemplate):
    """Lets a stopped workload start without a pull, on the nodes that have its images. On K3s, it also gets the digests that ran."""

    kind = "local-images"
    name_format = "{kind}-{before}:{side}/{workload}/{namespace}/{member}"
    before: str = "start"  # or `pull`

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {IMAGES: LOCAL}

    def first_change(self, observed: Observation, context: Context) -> Change:
        found = observed.fields([IMAGES])
        if observed.object is None or found == {IMAGES: LOCAL}:
            return Change(self.ref(context), found, found)
        spec = own_template(observed.object[WORKLOAD]["spec"]["template"])["spec"]
        replaced = [list(replacement) for replacement in replacements(spec, self._digests(context), self._nodes(context), self._lasting(context))]
        if not replaced:
            return Change(self.ref(context), found, found)
        change = Change(self.ref(context), found, self.desired(observed, context), {REPLACEMENTS: replaced, KEY: context.key})
        obstacle = self._obstacle(change, observed, context) if found == {IMAGES: OWN} else ""
        return Change(change.ref, found, found, {"obstacle": obstacle}) if obstacle else change

    def reason_to_leave(self, context: Context) -> str:
        return "it is running, and changing its template would restart it" if is_on(context.get(self._key.ref(self.side)).object or {}) else ""

    def verify(self, change: Change, context: Context) -> CheckResult:
        if obstacle := change.sent_only.get("obstacle"):
            return warn(f"the start of {self.workload} {self.member} on {CLUSTERS[self.side]} may need its registry: {obstacle}")
        return ok()

    def _obstacle(self, change: Change, observed: Observation, context: Context) -> str:
        """A refusal must not stop a rollback, and no template is replaced that could not be restored."""
        if value_at(observed.object, f"{WORKLOAD}.spec.paused"):
            return "its rollouts are paused"
        return kube_of(context, self.side).refusal_of_patch(self._key.ref(self.side), {"spec": template.request(change, observed).body["spec"]})

    def _digests(self, context: Context) -> dict[str, str]:
        """If Talos has pulled a newer build since the move, the data can need that one."""
        known = KnownImages.of(context.results.get(RECORDED_BY[self.side])) or KnownImages()
        digests = dict(known.digests.get(str(self._key), {}))
        if self._follows_talos(context):
            digests |= running_tags(context, self._key.ref("target"))
        return digests

    def _follows_talos(self, context: Context) -> bool:
        has_moved = self.side == "source" and context.migration.reached(context.subject, "protected")
        return has_moved and self.before == "pull" and "target" in context.identity and has_data(inventory_of(context))

    def _lasting(self, context: Context) -> list[str]:
        """The images that keep the digest of a newer build. GitOps would restart the app to take it away."""
        if not self._follows_talos(context) or is_deployed_by_gitops(context):
            return []
        return [build.image for build in newer_builds(context, "target") if build.workload == self._key]

    def _nodes(self, context: Context) -> list[str]:
        """The nodes to prefer; none if the scheduler has no other choice."""
        nodes = nodes_with_images(context.results, self.side, self._key)
        if not nodes or self.workload == "DaemonSet":
            return []
        has_others = any(node["metadata"]["name"] not in nodes for node in context.list(self.side, "Node"))
        return nodes if has_others else []


class RestoreOwnImages(_OfTemplate):
    """Gives a workload its own template back without a restart. Its next Pod gets the owner's tag and policy."""

    kind = "own-images"
    name_format = "{kind}:{side}/{workload}/{namespace}/{member}"

    @property
    def takes_back(self) -> str:
        """On K3s, the same rollback has completed `UseLocalImages` before."""
        return self.follows if self.side == "target" else ""

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None if observed.object is None else {IMAGES: OWN}

    def verify(self, change: Change, context: Context) -> CheckResult:
        result = ok() if change.is_noop else super().verify(change, context)
        text = what_stays(context, self._key) if result.passes and self.side == "source" else ""
        return warn(text, leftover=str(self._key)) if text else result


@check(
    blocks=False,
    real_case="test_operators.py::test_workload_of_any_operator_moves_when_the_plan_says_how_it_is_stopped",
    when="moving",
    reads=("source",),
    sources="facts/kubernetes#image-pulls",
)
def starts_need_no_registry(context: Context) -> CheckResult:
    """No Pod that an operator creates for the app pulls at each start. The journal records the images and nodes of the others, for a rollback."""
    digests = {}
    nodes = {}
    operated = {}
    pulling = []
    for member in inventory_of(context).members:
        pods = context.pods(member.ref("source"))
        key = str(ObjectKey(member.kind, member.namespace, member.name))
        if member.kind not in BUILT_IN and (builds := kept_builds(pods)):
            operated[key] = builds
        if member.kind in OWNERS:
            digests[key] = running_tags(context, member.ref("source"))
            nodes[key] = nodes_of(pods)
        elif member.kind not in BUILT_IN and any(map(_always_pulls, pods)):
            pulling.append(f"{member.kind} {member.name}")
    values: Marks = {"details": KnownImages(digests, nodes, operated), "cluster": "source"}
    if not pulling:
        return ok("the running images are recorded for a rollback", **values)
    what = f"{listed(pulling)} can start only while the registry answers, even in a rollback"
    return warn(what, "let its operator give the Pods `imagePullPolicy: IfNotPresent`", **values).having(for_the_question=f"{what}.")


def _always_pulls(pod: Mapping[str, Any]) -> bool:
    return any(container.get("imagePullPolicy") == "Always" for container in containers_of(pod["spec"]))
