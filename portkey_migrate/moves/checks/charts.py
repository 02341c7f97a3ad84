"""The check that follows the downloads of the charts, while K3s still runs."""

from portkey_migrate.apps.gitops.argocd.in_charts import roots_in_chart
from portkey_migrate.apps.platform.charts.comparison import losses
from portkey_migrate.apps.platform.charts.obstacles import obstacles
from portkey_migrate.apps.platform.charts.renderings import Rendering
from portkey_migrate.apps.platform.installation import CHART, SYSTEM
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import SendRefused
from portkey_migrate.core.model.results import CheckResult, ok, skip, unknown, worst_of


@check(
    real_case="test_charts.py::test_release_is_compared_with_k3s_and_keeps_its_password",
    reads=("source",),
    needs_target=False,
    sources="facts/platform-components#helm, facts/platform-components#custom-resource-definitions",
)
def releases_are_as_on_k3s(context: Context) -> CheckResult:
    """Helm can install each chart of the plan at its turn, and the result differs from K3s only by the plan's overrides."""
    if SYSTEM not in context.systems:
        return skip("only `migrate advance` runs Helm", cluster="source")
    downloaded = (change for change in context.changes.values() if change.ref.kind == CHART and change.ref.name in context.plan.tasks)
    recorded = {(change.ref.name, tuple(change.sent_only["chart"])) for change in downloaded}
    planned = ((task.name, words) for task in context.plan.tasks.values() for words in task.commands.run)
    releases = [Rendering(task, words, context) for task, words in planned if (task, words) in recorded]
    try:
        return _compared([release for release in releases if release.objects], context)
    except SendRefused as error:
        return unknown(error.message, cluster="source")


def _compared(releases: list[Rendering], context: Context) -> CheckResult:
    if not releases:
        return skip("the charts are compared when they are downloaded", cluster="source")
    results: list[CheckResult] = []
    for place, release in enumerate(releases):
        if not context.migration.reached(f"task/{release.task}", "done"):
            results += obstacles(release, releases[:place], context)
            results += roots_in_chart(release.task, release.owned, context)
            results += losses(release, context)
    result = worst_of(results, ok(f"{len(releases)} {'releases are' if releases[1:] else 'release is'} as on K3s, except for the plan's overrides"))
    return result.having(cluster="source")
