"""Checks, before an app with copied volumes is stopped, how long it will be down."""

from __future__ import annotations

import math
from typing import Any

from portkey_migrate.apps.downtime import STOP_AND_ROUTE, seconds_to_start, seconds_until_rollback, smallest_limit
from portkey_migrate.checks import check
from portkey_migrate.checks.app import inventory_of, pods_of
from portkey_migrate.cluster.context import Context
from portkey_migrate.model.results import EXPECTED_DOWNTIME, CheckResult, block, ok, warn
from portkey_migrate.text.durations import as_in_a_plan, duration
from portkey_migrate.volumes.copies import SYSTEM, TIMED, Pass

_RESERVE = 1.5  # of the limit that a refusal proposes: one measurement is not exact


@check(scenario="copy-too-slow", when="moving", sources="facts/kubernetes#downward-api")
def downtime_fits_the_limit(context: Context) -> CheckResult:
    """The Pods of the copy are ready, and the pass that they have just made and the start of the app on K3s were fast enough for the limit."""
    passes = []
    for volume in inventory_of(context).copied:
        if why := context.ask(SYSTEM, "lost", of=Pass(volume.namespace, volume.claim, "source", TIMED))["why"]:
            again = f"start new Pods: migrate advance {context.subject.replace('/', ' ')}"
            return block(f"the last pass of {volume.label} would have to read all files again, because {why}", again, cluster="both")
        result = context.results.get(f"copy-{TIMED}:source/{volume.label}")
        if result is None or "seconds" not in result.values:
            return warn(f"the time of a pass of {volume.label} is not known", cluster="both")
        passes.append(float(result.values["seconds"]))
    copy, start = max(passes, default=0.0), seconds_to_start(pods_of(context, "source"))
    total = copy + (start or 0.0) + STOP_AND_ROUTE
    parts = f"a pass took {duration(copy)}, and {'the start of the app is not known' if start is None else f'the app started in {duration(start)}'}"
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
