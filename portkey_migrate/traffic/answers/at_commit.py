"""The checks that watch an app during its commit. An answer that has changed in the soak may stay as it is."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass

from portkey_migrate.apps.gitops.pins.in_git import keep_digests
from portkey_migrate.apps.gitops.pins.restart import failed, failure_of_restart, other_builds, removed_pins, rollout_of
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.workloads import OWNERS, wanted_pods
from portkey_migrate.core.hints import Fix, arguments
from portkey_migrate.core.model import Member, Ref
from portkey_migrate.core.model.results import CheckResult, Details, block, first_problem, not_yet, ok, skip
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.workloads.images import digests_of
from portkey_migrate.traffic.answers.checks import NOT_SERVED_OR_EXPOSED
from portkey_migrate.traffic.answers.exposure import refusal_of_exposure
from portkey_migrate.traffic.answers.record import Comparison, Difference, Severity

_BEFORE = "app-works-before-the-commit"
_NOTICED_BY_USERS = tuple(severity for severity in Severity if severity is not Severity.NOTICE)
_FOR_ANSWERS = 120.0  # seconds after the Pods are ready, as in a move
_FOR_PODS = 600.0
_NOT_UP = "test_flux.py::test_app_that_does_not_come_up_with_its_tag_gets_its_digest_back"
_OTHER_ANSWERS = "test_flux.py::test_app_that_answers_otherwise_after_its_restart_gets_its_digest_back"
_BROKEN_IN_GIT = "test_flux.py::test_commit_fails_for_an_app_that_is_down_or_that_git_breaks"
_SOURCES = "facts/kubernetes#requests-through-the-api-server"


def _differences(context: Context, name: str, waits_for: Collection[Severity]) -> list[Difference]:
    comparison = Comparison(context, inventory_of(context), context.subject, addresses_as_now=True)
    requests = [*comparison.at_addresses("target", comparison.places), *comparison.at_services("target", comparison.hidden, own=True)]
    return [difference for difference in comparison.send(name, requests, waits_for) if difference.severity in _NOTICED_BY_USERS]


def _key(difference: Difference) -> str:
    return f"{difference.what}: {difference.severity.name}"


def _workloads(context: Context) -> Iterator[Member]:
    return (member for member in inventory_of(context).members if member.kind in OWNERS)


@dataclass(frozen=True)
class _BeforeCommit(Details):
    differences: Sequence[str] = ()  # from the answers of K3s
    not_ready: Sequence[str] = ()  # workloads
    running_digests: Sequence[str] = ()


def _before(context: Context) -> _BeforeCommit:
    return _BeforeCommit.of(context.results.get(_BEFORE)) or _BeforeCommit()


@check(real_case=_BROKEN_IN_GIT, when="moving", reads=("target",), timeout=30.0, sources=_SOURCES)
def app_works_before_the_commit(context: Context) -> CheckResult:
    """The app is neither down nor exposed on Talos. Its answers and its ready workloads are recorded, for the checks after a restart."""
    workloads = list(_workloads(context))
    found = _differences(context, _BEFORE, NOT_SERVED_OR_EXPOSED)
    if refusal := refusal_of_exposure(context, found):
        return refusal
    problems = [difference.text for difference in found if difference.severity is Severity.DOWN]
    problems += [f"{member.kind} {member.name} has no ready Pod" for member in workloads if _is_down(context, member.ref("target"))]
    if problems:
        fix = Fix("repair the app on Talos first, or roll it back", f"migrate rollback {arguments(context.subject)}")
        return not_yet(listed(problems, 3), None, "the app to answer", cluster="target", retry_after=2.0).changed(fix=[fix])
    details = _BeforeCommit(
        differences=sorted({*map(_key, found)}),
        not_ready=[member.label for member in workloads if not rollout_of(context, member.ref("target")).passes],
        running_digests=sorted({digest for member in workloads for digest in digests_of(context.pods(member.ref("target"))).values()}),
    )
    return ok("the app answers on Talos", cluster="target", details=details)


def _is_down(context: Context, workload: Ref) -> bool:
    return bool(wanted_pods(context.get(workload).object or {})) and not any(map(is_ready, context.pods(workload)))


def _pods_are_ready(context: Context) -> CheckResult:
    members = (member for member in _workloads(context) if member.label not in _before(context).not_ready)
    return first_problem((rollout_of(context, member.ref("target")) for member in members), none=ok())


def _answers_as_before(context: Context, name: str) -> CheckResult:
    found = [difference for difference in _differences(context, name, _NOTICED_BY_USERS) if _key(difference) not in _before(context).differences]
    if not found:
        return ok("the app answers as before", cluster="target")
    if refusal := refusal_of_exposure(context, found):
        return refusal
    what = listed([difference.text for difference in found], 3)
    if context.seconds_since(f"answers of {name}") > _FOR_ANSWERS:
        return block(what, found[0].remedy, cluster="target")
    return not_yet(what, None, "the same answers as before", cluster="target", retry_after=1.0).normal_for(10.0)


def _works_as_before(context: Context, name: str) -> CheckResult:
    result = _pods_are_ready(context)
    return _answers_as_before(context, name) if result.passes else result


@check(blocks=False, real_case=_OTHER_ANSWERS, when="moving", reads=("target",), timeout=2 * _FOR_PODS, sources=_SOURCES)
def new_pods_answer_as_before(context: Context) -> CheckResult:
    """The Pods that a commit has restarted run the same images, and answer as before. Otherwise the app gets its digests back."""
    restarted = [member.ref("target") for member in _workloads(context) if removed_pins(context, member.ref("target"))]
    if not restarted or failure_of_restart(context, but="new-pods-answer-as-before"):
        return skip("no new Pod runs", cluster="target")
    if others := [sentence for ref in restarted for sentence in other_builds(context, ref, _before(context).running_digests)]:
        return failed("; ".join(others), context)
    result = _works_as_before(context, "the restart")
    is_over = result.verdict == "block" or (result.verdict == "not-yet" and context.seconds_since("new Pods of a commit") > _FOR_PODS)
    return failed(result.message, context) if is_over else result


@check(real_case=_NOT_UP, when="moving", reads=("target",), timeout=_FOR_PODS, sources=_SOURCES)
def restart_has_worked(context: Context) -> CheckResult:
    """The app works with the tags in Git. If it does not, this check waits until it runs with its digests again, and then ends the commit."""
    failure = failure_of_restart(context)
    if not failure:
        return ok("no restart has failed", cluster="target")
    what = f"the app did not work after its restart: {failure}"
    result = _works_as_before(context, "the pinned images")
    if not result.passes:
        return result.changed(message=f"{what}. It has its pinned images again, and is not back yet: {result.message}")
    fixes = [fix for member in inventory_of(context).members for fix in keep_digests(context, member)]
    state = "The app runs on Talos with its pinned images again, and answers as before."
    return block(f"{what}. It runs with its pinned images again", fixes, cluster="target", taken_back=state)


@check(real_case=_BROKEN_IN_GIT, when="moving", reads=("target",), timeout=_FOR_PODS, sources=_SOURCES)
def app_works_with_gitops(context: Context) -> CheckResult:
    """After GitOps has applied the app on Talos, its Pods are ready, and it answers as before the commit."""
    result = _works_as_before(context, "the takeover")
    if result.passes:
        return result
    return result.changed(message=f"since GitOps has applied what is in Git: {result.message}", fix=["correct the app in Git", *result.fixes])
