"""Checks, before an app with copied volumes or a replicated database is stopped, how long it will be down."""

from __future__ import annotations

import math
from typing import Any

from portkey_migrate.apps.storage.cloudnative_pg_progress import seconds_to_shut_down
from portkey_migrate.apps.workloads.on_source import pods_of
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model.results import EXPECTED_DOWNTIME, CheckResult, block, ok, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text_durations import as_in_a_plan, duration
from portkey_migrate.data.copy.copies import SYSTEM, TIMED, Pass
from portkey_migrate.data.downtime import PROMOTION, STOP_AND_ROUTE, seconds_to_start, seconds_until_rollback, smallest_limit

_RESERVE = 1.5  # of the limit that a refusal proposes: one measurement is not exact


@check(scenario="copy-too-slow", when="moving", sources="facts/kubernetes#downward-api")
def downtime_fits_the_limit(context: Context) -> CheckResult:
    """The Pods of the copy are ready, and their latest pass, a checkpoint of CloudNativePG and the start of the app on K3s fit into the limit."""
    inventory, passes = inventory_of(context), []
    for volume in inventory.copied:
        if why := context.ask(SYSTEM, "lost", of=Pass(volume.namespace, volume.claim, "source", TIMED))["why"]:
            again = f"start new Pods: migrate advance {context.subject.replace('/', ' ')}"
            return block(f"the last pass of {volume.label} would have to read all files again, because {why}", again, cluster="both")
        result = context.results.get(f"copy-{TIMED}:source/{volume.label}")
        if result is None or "seconds" not in result.values:
            return warn(f"the time of a pass of {volume.label} is not known", cluster="both")
        passes.append(float(result.values["seconds"]))
    total, measured = STOP_AND_ROUTE + max(passes, default=0.0), [f"a pass took {duration(max(passes))}"] if passes else []
    pods = pods_of(context, "source")
    for cluster in inventory.replicated:  # each starts before the next one, and all before the app
        instances = context.pods(cluster.ref("source"))
        shutdown, start = seconds_to_shut_down(context, cluster.ref("target")), seconds_to_start(instances)
        total += PROMOTION + shutdown + (start or 0.0)
        measured += [f"checkpoints of {cluster.name} took {duration(shutdown)}", _started(cluster.name, start)]
        pods = [pod for pod in pods if pod not in instances]
    start = seconds_to_start(pods)
    total += start or 0.0
    parts = f"{', '.join(measured)}, and {_started('the app', start)}"
    limit = context.app.outage if context.app is not None else 0.0
    allowed = seconds_until_rollback(limit, context.rollback_seconds)
    values: dict[str, Any] = {"value": round(total, 1), "threshold": allowed, "cluster": "both"}
    if limit and total > allowed:
        minutes = math.ceil(smallest_limit(total * _RESERVE, context.rollback_seconds) / 60)
        return block(
            f"the downtime would be about {duration(math.ceil(total))} ({parts}). With the limit of {as_in_a_plan(limit)}, `migrate` would roll back "
            f"after {duration(allowed)}",
            f"phases/apps.yaml: outage: {as_in_a_plan(minutes * 60)}",
            **values,
        )
    return ok(f"about {duration(math.ceil(total))}: {parts}", **values, **{EXPECTED_DOWNTIME: parts})


def _started(what: str, seconds: float | None) -> str:
    """Kubernetes records whole seconds."""
    if seconds is None:
        return f"the start of {what} is not known"
    return f"{what} started in {duration(seconds) if seconds else 'less than 1s'}"
