"""Looks for data that would end with the Pods on Talos, before a commit restarts them or a rollback stops them."""

from collections.abc import Mapping, Sequence
from typing import Any

from portkey_migrate.apps.gitops.pins.in_git import keep_digests, pins_to_remove
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model.results import CheckResult, Marks, skip
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.data.pod_files.check import look_into_pods
from portkey_migrate.systems.kube import kube_of


def look_into_pods_on_talos(context: Context, pods: Sequence[Mapping[str, Any]] | None = None) -> CheckResult:
    """A container that was not read is only a warning there, and `kubectl exec` does not show whether an outage is the cause."""
    result = look_into_pods(context, "target", pods)
    if result.verdict != "warn":
        return result
    kube_of(context, "target").require_answer()
    return look_into_pods(context, "target", pods)


@check(
    real_case="test_flux.py::test_commit_is_refused_while_its_restart_would_delete_data",
    when="moving",
    reads=("target",),
    sources="facts/kubernetes#files-that-end-with-a-pod",
)
def restart_deletes_no_data(context: Context) -> CheckResult:
    """No Pod that a commit restarts has data outside of its persistent volumes, except what the plan leaves behind."""
    members = [member for member in inventory_of(context).members if pins_to_remove(context, member)]
    if not members:
        return skip("the commit restarts no Pod", cluster="target")
    result = look_into_pods_on_talos(context, [pod for member in members for pod in context.pods(member.ref("target"))])
    if result.passes:
        return result
    without_restart = [Fix("Or avoid the restart:"), *(fix for member in members for fix in keep_digests(context, member))]
    state: Marks = {"taken_back": "The app was not restarted, and keeps its files."}
    return result.changed(fix=[*result.fixes, *without_restart]).having(**state)
