"""Names the logins that end with a move, because each cluster accepts only its own tokens (facts/kubernetes#token-reviews)."""

from collections.abc import Iterator
from typing import cast

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import App
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, ok, warn, worst_of
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.objects import short_kind
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.assignment.token_logins import is_vault
from portkey_migrate.inspection.platform.provided import items_before_move


@check(
    real_case="test_own_cluster.py::test_app_that_has_tokens_reviewed_moves_with_its_callers",
    reads=("source",),
    sources="facts/kubernetes#token-reviews",
)
def tokens_can_be_reviewed(context: Context) -> CheckResult:
    """The move does not separate an app that uses TokenReviews from its callers."""
    app = cast("App", context.app)
    assignment = read_assignment(context, app)
    results: list[CheckResult] = []
    for reviewer, callers in assignment.token_logins.items():
        if app.moves_alone:
            results += _parted(app.name, reviewer, assignment, context)
        if callers and app.name in assignment.places[reviewer].apps and is_vault(reviewer, assignment.index):
            results.append(_stored_settings(reviewer))
    return worst_of(results, ok("no TokenReview was found that the move separates from a caller", cluster="source"))


def _parted(app: str, reviewer: ObjectKey, assignment: Assignment, context: Context) -> Iterator[CheckResult]:
    """The second of two apps that moves brings them together again."""
    of_reviewer = assignment.places[reviewer].apps
    for caller in assignment.token_logins[reviewer]:
        of_caller = assignment.places[caller].apps
        what = f"{reviewer.name} validates tokens with its own cluster, so {short_kind(caller)} {caller.name} cannot log in with a token"
        if caller not in assignment.index.workloads:
            if app in of_reviewer:  # each cluster has that store
                yield report(context, "token-reviews", [caller.name], f"{what} from K3s. Its Secrets there stay as they are", cluster="source")
        elif (app in of_reviewer) != (app in of_caller):
            others = [other for other in (*of_reviewer, *of_caller) if other != app and not context.migration.reached(f"app/{other}", "routed")]
            if others:
                fix = f"make {app} and {others[0]} one app in phases/apps.yaml"
                result = report(context, "token-reviews", others, f"{what} until both have moved", fix, cluster="source")
                moved = {item.subject for item in items_before_move(context.plan, f"app/{app}") if item.to != "prepared"}
                yield result.until("time") if moved.issuperset(f"app/{other}" for other in others) else result


def _stored_settings(vault: ObjectKey) -> CheckResult:
    """They are encrypted in its storage, so no check can read them."""
    what = f"{vault.name} refuses each login on Talos if its Kubernetes auth method uses the URL, the CA or a token of K3s"
    command = [Fix(to_copy="vault write auth/kubernetes/config \\"), Fix(to_copy="  kubernetes_host=https://kubernetes.default.svc")]
    return warn(what, [Fix("this setting works on both clusters, so make it before the move:"), *command], cluster="source")
