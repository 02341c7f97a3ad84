"""What a rehearsal of the operator's own home leaves out after it has tried it.

The lab has a simplified copy of that home, from the last `migrate init`. So neither an app that fails there, nor a check that
refuses it there, proves anything about the home. `migrate preflight` runs the same checks on the real cluster.
"""

import json
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

from portkey_migrate.commands.rehearsal import run
from portkey_migrate.commands.rehearsal.processes import LabEnded
from portkey_migrate.commands.rehearsal.repeated_advance import states_of
from portkey_migrate.commands.rehearsal.run import RehearsalRequest, RunningRehearsal
from portkey_migrate.commands.rehearsal.subjects import lifecycle
from portkey_migrate.commands.report.rehearsal import SKIPPED
from portkey_migrate.lab.verdict.baseline import broken_apps
from portkey_migrate.lab.worlds.catalog import without_apps


def apps_that_do_not_work(request: RehearsalRequest, facts: Mapping[str, Any]) -> dict[str, str]:
    """By subject, with the reason."""
    return {f"app/{name}": why for name, why in broken_apps(without_apps(facts, request.without), request.seed).items()}


def apps_refused_at_the_start(request: RehearsalRequest, home: Path, scratch: Path) -> dict[str, str]:
    """One `migrate preflight` finds most refusals, each of which would otherwise cost a whole run."""
    with run.start_rehearsal(replace(request, fault=None, draws=False), home, scratch / "state", scratch) as rehearsal:
        checks = json.loads(rehearsal.run_command("preflight").out or "{}").get("checks", ())
    blocks = [check for check in checks if check["verdict"] == "block" and check["subject"].startswith("app/")]
    return {check["subject"]: _refused(f"{check['check']}: {check['why']}") for check in reversed(blocks)}


def subjects_that_stop_the_plan(rehearsal: RunningRehearsal) -> dict[str, str]:
    """Each with the reason. An error of the whole plan does not name its subject, so each is advanced alone."""
    reasons = {}
    for subject in _next_subjects(rehearsal):
        result = rehearsal.run_command("advance", *subject.split("/", 1))
        if result.code == run.REFUSED and "check" in result.error:
            reasons[subject] = _refused(result.error["what"])
        elif result.code in (run.ROLLED_BACK, run.NEEDS_OPERATOR) and subject.startswith("app/") and not rehearsal.request.fault:
            reasons[subject] = f"the lab could not complete its move: {result.error['what']}"
    return reasons


@contextmanager
def owning_its_faults() -> Iterator[None]:
    """Says whose fault it is if the lab itself ends with an error."""
    try:
        yield
    except LabEnded as error:
        error.why = "this is a fault of the lab, and says nothing about your cluster or your plan"
        error.hint = "migrate preflight"
        raise


def document_without_a_run(request: RehearsalRequest) -> dict[str, Any]:
    """For a home of which no app is left. It has the keys of any rehearsal."""
    judgement = {"verdict": SKIPPED, "reasons": [], "apps": [], "double_effects": 0}
    stats = {"seed": request.seed, "name": request.world, "faults": [], "now": 0.0, "since": 0.0, "api_calls": 0}
    of_the_plan = {"phases": [], "nodes": [], "quorum_lost_seconds": {"source": 0.0, "target": 0.0}, "left_behind": []}
    return run.document_of(judgement, stats, {}) | {"subject": request.subject, "request": request.options, **of_the_plan}


def _next_subjects(rehearsal: RunningRehearsal) -> Iterator[str]:
    states = states_of(rehearsal)
    for phase in rehearsal.plan.phases:
        for row in phase.items:
            if left := [item.subject for item in row if not _has_reached(item.subject, states, item.to)]:
                yield from left
                return


def _has_reached(subject: str, states: Mapping[str, str], goal: str) -> bool:
    life = lifecycle(subject)
    return life.reached(states.get(subject, life.first), goal)


def _refused(what: str) -> str:
    return f"refused in the lab by {what}"
