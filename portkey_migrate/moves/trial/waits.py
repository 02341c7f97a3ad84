"""Ends the waits for Pods of a trial that never report or never end. Neither says anything about the app."""

from collections.abc import Iterable

from portkey_migrate.apps.pods.helper_pods import PATIENCE
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import CLUSTERS, Ref, value_at
from portkey_migrate.core.model.results import CheckResult, block
from portkey_migrate.core.text import duration
from portkey_migrate.inspection.workloads.pod_problems import newest_warning, problems_of
from portkey_migrate.systems.kube.clients import KUBECTL

#: Seconds in which a deleted Pod or claim has to be gone.
TO_END = 2 * PATIENCE


def named(ref: Ref) -> str:
    return f"{ref.kind} {ref.namespace}/{ref.name} on {CLUSTERS[ref.system]}"


def given_up(context: Context, ref: Ref, problem: str) -> CheckResult:
    """The result for a Pod whose time is over. It has all that Kubernetes says, because the events end with the trial."""
    pod = context.get(ref).object
    reasons = [newest_warning(context.systems[ref.system], ref, pod), *problems_of(pod)] if pod else []
    return block(f"{named(ref)} {problem}: {'; '.join(filter(None, reasons)) or 'Kubernetes gives no reason'}")


def unless_never_ended(result: CheckResult, context: Context, pods: Iterable[Ref]) -> CheckResult:
    """The result of a removal, or a block if one of its Pods stays. Only the operator can know that a silent node does not run it."""
    for ref in pods if result.verdict == "not-yet" else ():
        pod = context.get(ref).object
        if pod is not None and context.seconds_since(f"ending:{ref}") > TO_END:
            force = KUBECTL.line(context, ref.system, ref.namespace, "delete", "pod", ref.name, "--force")
            fix = Fix(f"start or repair the node {value_at(pod, 'spec.nodeName')}. If it stays off", force)
            return given_up(context, ref, f"has not ended in {duration(TO_END)}").changed(fix=fix)
    return result
