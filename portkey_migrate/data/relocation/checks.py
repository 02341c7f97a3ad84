"""The checks of a relocation."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from http import HTTPStatus

from portkey_migrate.apps.workloads.next_pods import obstacles_to_restart
from portkey_migrate.apps.workloads.slow_ends import certain_delays
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.hints import Fix, arguments
from portkey_migrate.core.model.estimates import Estimate, Part, named
from portkey_migrate.core.model.kept_files import finished_pass
from portkey_migrate.core.model.relocation import Page
from portkey_migrate.core.model.results import CheckResult, Details, Marks, block, not_yet, ok, skip, warn, worst_of
from portkey_migrate.core.text import listed
from portkey_migrate.data import downtime
from portkey_migrate.data.copy.copies import TIMED, copies_of
from portkey_migrate.data.pod_files.check import look_into_pods
from portkey_migrate.data.relocation import placement, way_back
from portkey_migrate.data.relocation.discovery import relocation_of, users_of
from portkey_migrate.data.relocation.folders import Folder, has_its_volume
from portkey_migrate.data.relocation.passes import pass_into
from portkey_migrate.data.relocation.side_effects import side_effects

_REFUSED = "test_relocation.py::test_obstacles_are_refused_before_the_app_stops"
_DISTURBED = "test_relocation.py::test_disturbed_change_is_rolled_back"
_REPLACED = "test_relocation_rollbacks.py::test_old_files_outlive_a_pvc_that_was_created_again"
_SOURCES = "facts/kubernetes#replacing-a-bound-volume"
_SWITCH = 2.0  # seconds until the volumes are replaced, and their claims are bound again
_TO_ANSWER = 60.0  # seconds in which an ingress controller follows a Pod that is ready


@dataclass(frozen=True)
class _Pages(Details):
    answered: Sequence[str] = ()  # those that the app has served


# ---- before anything changes ----


@check(real_case=_REFUSED, reads=(), sources=_SOURCES, settled_by=("commit",))
def volumes_can_change_machines(context: Context) -> CheckResult:
    """A provisioner can create a directory for each volume on the destination, and each Pod that mounts one can run there."""
    relocation = relocation_of(context)
    if not relocation.volumes:
        return skip(f"{relocation.destination.app} has no local volume that is not on {relocation.destination.machine}", cluster=relocation.side)
    if refusal := placement.why_cluster_refuses(relocation, context):
        return refusal
    if not context.rolling_back and (refusal := next(obstacles_to_restart(context, relocation.side, users_of(context)), None)):
        return refusal
    results = placement.obstacles(relocation, context) or [*side_effects(relocation, context)]
    starting = [result for result in results if result.verdict == "not-yet"]
    if starting and len(starting) == len(results):
        return starting[0]
    results = [result for result in results if result not in starting]
    return worst_of(results, ok(f"{listed(relocation.machines)} can take the volumes and their Pods", cluster=relocation.side))


@check(real_case=_REFUSED, reads=(), sources="facts/kubernetes#files-that-end-with-a-pod")
def restarted_pods_lose_no_data(context: Context) -> CheckResult:
    """No Pod that a relocation restarts has data outside of its persistent volumes, except what the plan leaves behind."""
    return look_into_pods(context, relocation_of(context).side, users_of(context))


# ---- before the downtime ----


@check(real_case=_REFUSED, reads=(), when="moving", sources="facts/kubernetes#downward-api")
def relocation_fits_the_limit(context: Context) -> CheckResult:
    """The stop, the latest pass of the copy and the start fit into the app's downtime limit."""
    relocation = relocation_of(context)
    passes = []
    for volume in relocation.copied:
        seconds = finished_pass(context.results.get(f"copy-{TIMED}:new/{volume.label}")).seconds
        if seconds is not None and (why := copies_of(context).why_lost(pass_into(Folder(relocation, volume, "new"), TIMED))):
            again = Fix("start new Pods", f"migrate {'rollback' if context.rolling_back else 'advance'} {arguments(context.subject)}")
            return block(f"the last pass of {volume.label} would have to read all files again, because {why}", again, cluster=relocation.side)
        passes.append(seconds or 0.0)
    pods = users_of(context)
    delay = max((seconds for pod in pods for seconds, _ in certain_delays(context, pod, relocation.side)), default=0)
    parts = [
        Part("stop", downtime.STOP_AND_ROUTE / 2 + delay),
        Part("copy", max(passes, default=0.0) + _SWITCH),
        Part("start", downtime.STOP_AND_ROUTE / 2 + (downtime.seconds_to_start(pods) or 0.0)),
    ]
    of_app = replace(context, app=context.plan.apps.get(relocation.destination.app))
    result = downtime.against_limit(of_app, sum(part.seconds for part in parts), named(parts))
    return result.having(details=Estimate(parts).summary, cluster=relocation.side)


@check(blocks=False, real_case=_DISTURBED, reads=(), when="moving", sources="facts/kubernetes#endpoints")
def pages_are_noted(context: Context) -> CheckResult:
    """The pages of the app that answer before it stops are recorded. They have to answer afterwards."""
    relocation = relocation_of(context)
    if context.migration.is_down():
        return context.results.get("pages-are-noted") or skip("the app is down", cluster=relocation.side)
    reasons = {str(page): _why_silent(page, context) for page in relocation.pages}
    answered = [page for page, why in reasons.items() if not why]
    values: Marks = {"cluster": relocation.side, "details": _Pages(answered)}
    if silent := [f"{page} ({why})" for page, why in reasons.items() if why]:
        return warn(f"not checked after the start, because it does not answer now: {listed(silent)}", **values)
    return ok(f"these pages answer: {listed(answered) or 'none'}", **values)


def _why_silent(page: Page, context: Context) -> str:
    try:
        reply = context.fetch(page.address, page.host, page.path, port=page.port)
    except Unreachable as error:
        return error.what
    return "" if HTTPStatus.OK <= reply.status < HTTPStatus.INTERNAL_SERVER_ERROR else reply.result


# ---- in the downtime ----


@check(real_case=_DISTURBED, reads=(), when="moving", sources="facts/kubernetes#terminating-pods")
def claims_have_no_users(context: Context) -> CheckResult:
    """No Pod mounts a volume that is about to be switched to its other directory."""
    relocation = relocation_of(context)
    if pods := users_of(context):
        return block(f"{listed([name_of(pod) for pod in pods])} has started although its start was blocked", cluster=relocation.side)
    return ok("no Pod mounts the volumes", cluster=relocation.side)


@check(real_case=_REPLACED, reads=(), when="moving", sources=_SOURCES)
def claims_keep_their_volumes(context: Context) -> CheckResult:
    """The PVC whose PV is about to be replaced was neither deleted nor created again since the relocation began."""
    relocation = relocation_of(context)
    volumes = [volume for volume in relocation.volumes if context.changing is None or context.changing.name == volume.name]
    if changed := [volume.label for volume in volumes if not has_its_volume(relocation, volume, context)]:
        return block(f"PVC {listed(changed)} was deleted or created again", cluster=relocation.side)
    return ok("the PVC still has its PV", cluster=relocation.side)


@check(confirms="serves:machine", real_case=_DISTURBED, reads=(), when="moving", timeout=2 * _TO_ANSWER, sources="facts/kubernetes#endpoints")
def pages_answer_again(context: Context) -> CheckResult:
    """Each page of the app that answered before the relocation answers again. A rollback only warns."""
    relocation = relocation_of(context)
    noted = (_Pages.of(context.results.get("pages-are-noted")) or _Pages()).answered
    silent = [f"{page} {why}" for page in relocation.pages if str(page) in noted and (why := _why_silent(page, context))]
    if not silent:
        return ok(f"these pages answer: {listed(noted)}" if noted else "no page has to answer", cluster=relocation.side)
    if context.seconds_since(f"pages of {context.key}") < _TO_ANSWER:
        return not_yet(listed(silent), None, "the app to answer", cluster=relocation.side, retry_after=0.2)
    return (warn if context.rolling_back else block)(listed(silent), cluster=relocation.side)


# ---- before a rollback ----


@check(real_case=_REPLACED, reads=(), when="between", sources=_SOURCES)
def volumes_can_return(context: Context) -> CheckResult:
    """Each PVC is still the one that the relocation has recorded, and the node with its newest files is Ready."""
    relocation = relocation_of(context)
    refusal = way_back.why_no_return(relocation, context) or way_back.why_no_copy_back(relocation, context)
    return refusal or ok("each PVC has its recorded PV, and its node is Ready", cluster=relocation.side)
