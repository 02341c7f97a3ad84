"""Checks before the stop of an app that a rollback could copy its files back. An automatic one would find that out only in the downtime."""

from collections.abc import Iterator

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.findings import report
from portkey_migrate.core.model import Ref, Volume
from portkey_migrate.core.model.kept_files import finished_pass
from portkey_migrate.core.model.results import CheckResult, ok, skip, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.data.copy.copies import AGAIN, TIMED, Pass
from portkey_migrate.data.copy.kept_files import KeptFiles
from portkey_migrate.data.copy.store import CLAIM, size_for

_REMEDY = "let Pods on Talos reach all node ports of K3s (TCP 30000-32767 by default)"


@check(
    data=("copied",),
    real_case="test_kept_files.py::test_rollback_that_a_quota_denies_a_claim_keeps_files_in_the_volume_only_on_request",
    reads=("source",),
    needs_target=False,
    sources="docs/decisions/0075",
)
def copy_back_can_keep_files(context: Context) -> CheckResult:
    """For each copied volume, K3s accepts a PVC for the files that a rollback replaces. Without it, an automatic rollback copies nothing back."""
    if context.plan.moves_at_once:
        return skip("an all-at-once migration copies nothing back", cluster="source")
    results = (result for volume in inventory_of(context).copied for result in _lack_of_a_store(context, volume, size_for(0, 0)))
    return worst_of(results, ok("K3s accepts a PVC for the files that a rollback replaces", cluster="source"))


def _lack_of_a_store(context: Context, volume: Volume, size: int) -> Iterator[CheckResult]:
    """A `hostPath` gets its claim only when the app is prepared."""
    files = KeptFiles(context, Ref("source", CLAIM, volume.namespace, volume.claim), size)
    if not files.named_claim and context.exists(files.claim) and (why := files.why_exposed()):
        what = f"an automatic rollback could not copy PVC {volume.label} back, because the files that it replaces get no PVC: {why.rstrip('.')}"
        fix = "remove that cause, or name another PVC as `keep-replaced-in` of the app in phases/apps.yaml"
        yield report(context, "copy-back", [f"{volume.namespace}/{volume.claim}"], what, fix, cluster="source")


@check(
    real_case="test_kept_files.py::test_app_is_not_stopped_while_a_firewall_would_stop_its_copy_back",
    when="moving",
    sources="facts/kubernetes#endpoints",
)
def copy_back_can_connect(context: Context) -> CheckResult:
    """For each copied volume, the Pod on Talos has reached the one on K3s through a node port, as a rollback would have to.

    K3s also accepts a PVC for kept files of the size that the copy has measured.
    """
    return worst_of(_problems(context), ok("Pods on Talos reach a node port on K3s", cluster="both"))


def _problems(context: Context) -> Iterator[CheckResult]:
    for volume in inventory_of(context).copied:
        problem = finished_pass(context.results.get(f"copy-{AGAIN}:source/{volume.label}")).no_return
        if problem is None:
            what = f"it is not known whether a rollback could copy PVC {volume.label} back, because no pass has recorded a trial of that"
            yield report(context, "copy-back", [f"{volume.namespace}/{volume.claim}"], what, "run the same command again")
        elif problem:
            service = Pass(volume.namespace, volume.claim, "source", AGAIN).return_service
            cause = f"Pods on Talos do not reach {service}"
            fix = _REMEDY
            if service is not None and not context.exists(service):
                cause = "K3s refuses its Service"
                fix = f"allow one more Service of type NodePort for each copied volume in namespace {volume.namespace} on K3s"
            what = f"a rollback could not copy PVC {volume.label} back, because {cause}: {problem}"
            yield report(context, "copy-back", [f"{volume.namespace}/{volume.claim}"], what, fix, cluster="both")
        elif (timed := context.results.get(f"copy-{TIMED}:source/{volume.label}")) is not None:
            yield from _lack_of_a_store(context, volume, finished_pass(timed).store_size or 0)
