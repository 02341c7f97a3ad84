"""The restart of a component on Talos that reads something only when it starts."""

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.workloads import REPLICAS
from portkey_migrate.core.errors import LogExcerpt
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Change, Fields, Observation, Ref, value_at
from portkey_migrate.core.model.changes import annotation_path
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok
from portkey_migrate.core.steps import OnRollback, Step
from portkey_migrate.inspection.workloads.pod_problems import cannot_start, explain, log_excerpts

_RESTARTED_AT = annotation_path("kubectl.kubernetes.io/restartedAt")
_IN_TEMPLATE = f"spec.template.{_RESTARTED_AT}"


class Restart(Step):
    """Replaces the Pods of a Deployment, and waits until only new ones run."""

    name_format = "{kind}:target"
    timeout = 300.0
    awaited: ClassVar[str] = "the controller to restart"
    on_rollback = OnRollback.NOTHING

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None if observed.object is None else {_IN_TEMPLATE: context.now().isoformat()}

    def rollout(self, ref: Ref, deployment: Mapping[str, Any], context: Context) -> CheckResult:
        pods = [pod for pod in context.pods(ref) if "deletionTimestamp" not in pod["metadata"]]
        new_pods = [pod for pod in pods if value_at(pod, _RESTARTED_AT) == value_at(deployment, _IN_TEMPLATE)]  # also of a restart by the owner
        ready = sum(map(is_ready, new_pods))
        wanted = value_at(deployment, REPLICAS)
        progress = f"{ready} of {wanted} new Pods ready"
        if ready == len(pods) >= wanted:
            return ok(progress)
        why, looks = explain(context, ref, new_pods)
        if cannot_start(new_pods):
            return self.failure(why, looks, context)
        return not_yet(f"{progress}: {why}" if why else progress, Ref("target", "Pod", ref.namespace, ""), self.awaited).changed(fix=looks)

    def failure(self, why: str, looks: Sequence[Fix], context: Context) -> CheckResult:
        return block(f"its new Pods do not start: {why}", looks)

    def log_excerpts(self, change: Change, context: Context) -> Sequence[LogExcerpt]:
        return log_excerpts(context, change.ref, context.pods(change.ref))
