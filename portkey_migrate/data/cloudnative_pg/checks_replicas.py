"""Checks of the clusters of CloudNativePG, whose replicas carry their data to the other side."""

from __future__ import annotations

from portkey_migrate.apps.storage import cloudnative_pg_progress, postgres
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model.results import CheckResult, block, first_problem, ok
from portkey_migrate.core.steps import inventory_of

_CASE = "test_operators.py::test_rollback_empties_k3s_only_while_talos_has_the_database"
_FACTS = "facts/databases#cloudnativepg"


def _sides(context: Context) -> tuple[str, str]:
    """The side that sends, and the side that receives."""
    return ("target", "source") if context.rolling_back else ("source", "target")


@check(real_case=_CASE, timeout=20.0, sources=_FACTS)
def only_the_sender_takes_writes(context: Context) -> CheckResult:
    """Before a cluster of CloudNativePG is emptied: it has no Pod that takes writes, and the one on the other side has."""
    (sender, receiver), results = _sides(context), []
    for cluster in inventory_of(context).replicated:
        if context.pods(cluster.ref(receiver)):
            return block(f"{cluster.ref(receiver)} is running, so it may have newer data than the {sender}")
        results.append(cloudnative_pg_progress.takes_writes(context, cluster.ref(sender)))
    return first_problem(results, ok("the app has no cluster of CloudNativePG"))


@check(real_case=_CASE, timeout=30.0, sources=_FACTS)
def replicas_follow(context: Context) -> CheckResult:
    """Each replica of CloudNativePG is connected and close behind, so that the downtime does not wait for it."""
    sender, receiver = _sides(context)
    clusters = (cluster for cluster in inventory_of(context).replicated if postgres.is_replica(context.get(cluster.ref(receiver)).object))
    sending = (cluster for cluster in clusters if not postgres.is_fenced(context.get(cluster.ref(sender)).object))
    return first_problem((cloudnative_pg_progress.follows(context, cluster.ref(receiver)) for cluster in sending), ok("no replica has to follow"))
