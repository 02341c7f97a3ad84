"""Stops the Pods that mount the volumes of a relocation, and lets them start again.

The fence refuses their replacements meanwhile. No workload is scaled, so GitOps, operators and scalers have nothing to correct and need no pause.
"""

from collections.abc import Sequence
from dataclasses import replace

from portkey_migrate.apps.fence import LabelFence, MakeFencePolicy, ReleaseFence
from portkey_migrate.apps.workloads.slow_ends import with_known_end
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.names import MARK_FIELD
from portkey_migrate.core.cluster.workloads import wanted_pods
from portkey_migrate.core.errors import LogExcerpt
from portkey_migrate.core.model import AppInventory, Change, Fields, Member, Observation, Ref, Volume
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok, warn
from portkey_migrate.core.steps import OnRollback, PodStart, Retry
from portkey_migrate.core.text import count, listed
from portkey_migrate.core.titles import Title
from portkey_migrate.data.relocation.discovery import relocation_of, users_of
from portkey_migrate.data.relocation.folders import OfRelocation
from portkey_migrate.inspection.workloads.pod_problems import cannot_start, explain, has_no_node, log_excerpts
from portkey_migrate.systems.kube import claim_users

_TO_FIND_A_NODE = 30.0  # seconds

# ---- the fence ----


def _as_an_app(context: Context) -> Context:
    """The context for the steps of a fence. Its only member exists nowhere, and is what their dry runs try."""
    relocation = relocation_of(context)
    members = tuple(Member("StatefulSet", f"pm-{relocation.own_name}", 0, namespace) for namespace in relocation.namespaces)
    volumes = tuple(Volume(volume.namespace, volume.claim, volume.name, "", "") for volume in relocation.volumes)
    return replace(context, inventory=AppInventory((), members, (), (), "", "", volumes, own_name=relocation.own_name))


class FenceClaims(MakeFencePolicy):
    """Creates the policy that refuses each Pod with one of the claims."""

    kind = "claims-fence-policy"

    def sent_only(self, context: Context) -> Fields:
        return super().sent_only(_as_an_app(context))


class SwitchFence(LabelFence):
    """Closes or opens the fence. The label of the first of these steps is removed again by its undo."""

    kind = "switch-fence"
    effect = ""

    def sent_only(self, context: Context) -> Fields:
        return {}

    def verify(self, change: Change, context: Context) -> CheckResult:
        is_removed = not any((change.after or {}).values())
        return ok("the label is removed") if is_removed else super().verify(change, _as_an_app(context))


# ---- the Pods ----


class EndUsers(OfRelocation):
    """Deletes the Pods of one namespace that mount the claims, and waits until none can write."""

    kind = "end-claim-users"
    batch = kind
    name_format = "{kind}:{namespace}"
    title = Title("Stop the app")
    timeout = 300.0
    effect = "stops:machine"
    retry = Retry.IN_PARTS
    on_rollback = OnRollback.NOTHING
    namespace: str
    only_waits: bool = False  # for the Pods that were deleted before: they still write, and are replaced as soon as the fence opens

    @property
    def takes_back(self) -> str:
        """After a late deletion, an open fence would admit a new Pod while the old one still writes."""
        return self.name

    def ref(self, context: Context) -> Ref:
        relocation = relocation_of(context)
        return Ref(relocation.side, claim_users.KIND, self.namespace, ",".join(relocation.claims_in(self.namespace)))

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {} if self.only_waits else {claim_users.RUNNING: []}

    def verify(self, change: Change, context: Context) -> CheckResult:
        pods = [pod for pod in users_of(context) if pod["metadata"]["namespace"] == self.namespace]
        if self.only_waits:
            pods = [pod for pod in pods if "deletionTimestamp" in pod["metadata"] and context.migration.is_down()]
        if not pods:
            return ok("no Pod is ending" if self.only_waits else "all Pods have ended")
        is_new = any("deletionTimestamp" not in pod["metadata"] for pod in pods)
        what = f"{count(len(pods), 'Pod has', 'Pods have')} not ended"
        result = not_yet(what, Ref(change.ref.system, "Pod", self.namespace, ""), "Pods to terminate", send_again=is_new)
        return with_known_end(result, pods, context, waits=context.rolling_back)


class RestartWorkload(OfRelocation):
    """Annotates a workload, because a controller that the fence has refused waits for minutes otherwise. It waits until the Pods are ready."""

    kind = "restart-workload"
    name_format = "{kind}:{workload}/{namespace}/{member}"
    timeout = 300.0
    effect = "starts:machine"
    pod_start = PodStart.TOGETHER
    on_rollback = OnRollback.NOTHING
    workload: str  # its kind
    namespace: str
    member: str
    waits: bool = True  # False: the operator has given up a rollback, which has to end also if the app does not start

    def ref(self, context: Context) -> Ref:
        return Ref(relocation_of(context).side, self.workload, self.namespace, self.member)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is None:
            return None
        return {MARK_FIELD: context.key} if context.migration.is_down() or not context.rolling_back else {}

    def seconds_to_verify(self, context: Context) -> float:
        return max(self.timeout, context.task.outage if context.task is not None else 0.0)

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.is_noop:
            return ok("it was not stopped")
        wanted = wanted_pods(context.get(change.ref).object or {})
        pods = context.pods(change.ref)
        ready = [pod for pod in pods if is_ready(pod)]
        if len(ready) >= wanted:
            nodes = sorted({pod["spec"]["nodeName"] for pod in ready})
            return ok(f"{len(ready)} of {wanted} Pods ready on {listed(nodes)}" if ready else "it has no replicas")
        why, looks = explain(context, change.ref, pods)
        if not self.waits:
            return warn(f"{len(ready)} of {wanted} Pods are ready so far{f': {why}' if why else ''}", looks)
        if not context.rolling_back and _is_hopeless(context):
            return block(f"the app cannot start: {why}", looks)
        what = f"{len(ready)} of {wanted} Pods ready{f': {why}' if why else ''}"
        return not_yet(what, Ref(change.ref.system, "Pod", self.namespace, ""), "Pods to be ready").changed(fix=looks)

    def log_excerpts(self, change: Change, context: Context) -> Sequence[LogExcerpt]:
        return log_excerpts(context, change.ref, context.pods(change.ref))


def _is_hopeless(context: Context) -> bool:
    pods = users_of(context)
    waits = (context.seconds_since(f"no node for {pod['metadata']['uid']}") for pod in pods if has_no_node(pod))
    return cannot_start(pods) or max(waits, default=0.0) > _TO_FIND_A_NODE


class Unmark(OfRelocation):
    """Removes the annotation that has woken the controller of a claim or a workload."""

    kind = "unmark"
    name_format = "{kind}:{object_kind}/{namespace}/{object_name}"
    on_rollback = OnRollback.NOTHING
    object_kind: str
    namespace: str
    object_name: str

    def ref(self, context: Context) -> Ref:
        return Ref(relocation_of(context).side, self.object_kind, self.namespace, self.object_name)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None if observed.object is None else {MARK_FIELD: None}


class KeepFenceOpen(ReleaseFence):
    """Lets the app start also without the label. It is the first step after users are served again, so no failure is rolled back from here on."""

    kind = "keep-fence-open"
    switchover = True
