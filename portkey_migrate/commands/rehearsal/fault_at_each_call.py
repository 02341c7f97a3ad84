"""`--fault KIND@all`: injects a fault into every call in turn. Each time the result must be the same as without it.

To save time, the run of an app starts from a copy of the gate before the call. It ends at the first gate at which no delayed request is left,
and is compared with the undisturbed run there.
"""

import time
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from portkey_migrate.commands.rehearsal import run, subjects
from portkey_migrate.commands.rehearsal.crash_points import Tally, continued, settled_copy, unexpected_differences, without_faults
from portkey_migrate.commands.rehearsal.run import RehearsalRequest, RunningRehearsal
from portkey_migrate.commands.rehearsal.sampling import EVERYTHING, Sample
from portkey_migrate.core.hints import arguments
from portkey_migrate.lab.faults import FAULTS
from portkey_migrate.lab.world import Simulation

SAMPLED_CASES = 4
VARIANTS = ("look", "send", "killed-and-continued", "killed-and-rolled-back")


@dataclass(frozen=True)
class Stage:
    """The part of the undisturbed run up to one gate, or all of it."""

    request: RehearsalRequest  # it ends at that gate
    calls: int  # the number of the last call that the fault can hit
    end: Path  # a copy with the journal
    settled: Path  # the same, when nothing changes any more


def rehearse(request: RehearsalRequest, home: Path, scratch: Path, sample: Sample = EVERYTHING) -> dict[str, Any]:
    """`KIND@all`: a fault at each call in turn; `KIND@N`: at that call. A delayed duplicate has four variants for each call."""
    start, tally = time.perf_counter(), Tally()
    kind, _, number = str(request.fault).partition("@")
    document, stages = run_without_fault(replace(without_faults(request), fault=None), home, scratch / "plain", kind)
    variants = VARIANTS if kind == "delayed-duplicate" else ("",)
    cases = [(n, variant) for n in (range(1, stages[-1].calls + 1) if number == "all" else [int(number)]) for variant in variants]
    errors: dict[int, list[str]] = {}
    for n, variant in sample.choose(cases, SAMPLED_CASES, kind, kind=lambda case: case[1]):
        error = run_with_fault(stages, kind, n, variant, home, scratch / "fault", tally)
        errors.setdefault(n, []).extend([f"{variant or kind}: {error}"] if error else [])
    for n, reasons in errors.items():
        tally.points += 1
        tally.recovered += not reasons
        if reasons:
            calls = n if len(variants) == 1 else "all"  # `--fault KIND@N` tries only one variant
            command = f"migrate rehearse {arguments(request.subject)} --seed {request.seed} --world {request.world} --fault {kind}@{calls}"
            command += f" --rollback-at {request.rollback_at}" if request.rollback_at else ""
            tally.add_failure(f"{kind}@{n}", "; ".join(reasons), command)
    return tally.document(document, request.options, start)


def run_without_fault(request: RehearsalRequest, home: Path, scratch: Path, kind: str) -> tuple[dict[str, Any], list[Stage]]:
    """A run without faults: its document, and its stages. Only the plain move of an app has more than one."""
    start, stages = time.perf_counter(), list[Stage]()
    is_plain_move = request.subject.startswith("app/") and not request.options
    with run.start_rehearsal(request, home, scratch / "state", scratch) as rehearsal:
        for gate in subjects.lifecycle(request.subject).gates if is_plain_move else [request.to]:
            rehearsal.request = replace(request, to=gate)
            run.run_commands(rehearsal, warm_up=not stages)
            end = scratch / f"stage-{len(stages)}"
            rehearsal.lab.ask("save", path=str(end))
            calls = int(rehearsal.lab.ask("stats")["counted"][FAULTS[kind].counts])
            stages.append(Stage(rehearsal.request, calls, end, settled_copy(end, end / "settled")))
            if rehearsal.blocked_by:
                break
        return run.result_document(rehearsal, start), stages


def run_with_fault(stages: list[Stage], kind: str, n: int, variant: str, home: Path, scratch: Path, tally: Tally) -> str:
    """Runs with one fault. Returns what is wrong; "" if nothing is."""
    start, kills = time.perf_counter(), variant.startswith("killed")
    first = next((position for position, stage in enumerate(stages) if n <= stage.calls), None)
    if first is None:
        return "the run has not made this call"
    request = stages[first].request
    with (
        continued(stages[first - 1].end, request, home, scratch) if first else run.start_rehearsal(request, home, scratch / "state", scratch)
    ) as rehearsal:
        rehearsal.lab.ask(
            "faults", planned=[{"kind": kind, "nth": n}], lands_after="end" if variant == "killed-and-rolled-back" else "look" if kills else variant
        )
        rehearsal.in_doubt, rehearsal.stay_killed = kills, variant == "killed-and-rolled-back"
        for stage in stages[first:]:
            rehearsal.request = stage.request
            run.run_commands(rehearsal, warm_up=stage is stages[0])
            if rehearsal.stay_killed or not rehearsal.lab.ask("stats")["delayed_calls"]:
                break
        if rehearsal.in_doubt or not rehearsal.lab.ask("stats")["faults"][0]["hit"]:
            return "the run has not made this call"
        if rehearsal.stay_killed:
            return roll_back_before_duplicate(rehearsal, scratch, tally)
        document = run.result_document(rehearsal, start)
        tally.double_effects += document["crashes"]["double_effects"]
        if document["verdict"] != "clean":
            return "; ".join(document["reasons"]) or str(document["blocked_by"])
        return "" if stage is stages[-1] else unexpected_differences(rehearsal.lab, stage.settled)


def roll_back_before_duplicate(rehearsal: RunningRehearsal, scratch: Path, tally: Tally) -> str:
    """Rolls back after a kill before a reply, and then lets the delayed duplicate take effect. It must change nothing.

    The rollback may also stop for the operator; then the command that it names is run.
    """
    rehearsal.stay_killed = False
    subject = rehearsal.commands[-1].argv[1:3]  # what the killed command moved: the app, or a task that it needs
    result = rehearsal.run_command("rollback", *subject)
    next_commands = result.error.get("next") or []
    if result.code == run.NEEDS_OPERATOR and next_commands:
        tally.parked += 1
        rehearsal.lab.ask("land-duplicates")
        result = rehearsal.run_command(*str(next_commands[0]).split(" (")[0].split()[1:])
    if result.code != 0:
        return f"`migrate {' '.join(result.argv)}` exited with {result.code}: {result.error.get('what') or result.err[-400:]}"
    rehearsal.lab.ask("save", path=str(scratch / "left"), state=False)
    expected = settled_copy(scratch / "left", scratch / "rested", forget_duplicates)
    rehearsal.lab.ask("land-duplicates")
    rehearsal.lab.ask("advance", seconds=run.SETTLE_SECONDS)
    verdict = rehearsal.lab.ask("verdict", request={"apps": run.apps_to_judge(rehearsal)})
    tally.double_effects += verdict["double_effects"]
    return "; ".join(verdict["reasons"]) or unexpected_differences(rehearsal.lab, expected)


def forget_duplicates(world: Simulation) -> None:
    """Removes all delayed duplicates, for a comparison."""
    for id_ in world.delayed_calls:
        world.calls.pop(id_, None)
    world.delayed_calls.clear()
