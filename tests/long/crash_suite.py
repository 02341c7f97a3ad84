"""The crash suite: for each app, kills at every crash point, a rollback from every state, every scenario, and a delayed duplicate of every call.

Each is a run of `migrate rehearse` with the same options, with more checks than its verdict. Two apps also lose the operator's computer
at every crash point (`lost_computer.py`). The relocations of an app with two volumes get the kills and the duplicates in both directions.
"""

import argparse
import sys
import tempfile
import time
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from portkey_migrate.commands.cli import paths
from portkey_migrate.commands.rehearsal import crash_points, fault_at_each_call, run, sampling
from portkey_migrate.commands.rehearsal.rehearse import example_world
from portkey_migrate.commands.rehearsal.sampling import Sample
from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.core.checks import CheckDefinition
from portkey_migrate.core.items import Check, Confirm
from portkey_migrate.core.model import App
from portkey_migrate.core.model.relocation import RELOCATE
from portkey_migrate.core.model.tasks import ROLLING
from portkey_migrate.journal import read
from portkey_migrate.journal.queries import ReadOnlyJournal
from portkey_migrate.lab.verdict.fingerprint import allowed
from portkey_migrate.moves import registry
from tests.long import lost_computer
from tests.long.seed_suite import SUBJECTS
from tests.long.suite import Outcome, exit_status, outcomes
from tests.support.samples import sample_from_environment

SAMPLE_SIZES = {"rollback_at": 2, "scenario": 8}
MIN_POINTS = {"stateless": 20, "handover": 60, RELOCATE: 100}
MIN_KILLS = {"stateless": 8, "handover": 24, RELOCATE: 8}
#: The plan and the world of the relocations.
TWO_VOLUMES = Path(__file__).parents[1] / "plans" / "two-volumes"
ON_K3S, ON_TALOS = RELOCATIONS = "task/on-k3s", "task/on-talos"


def checks_by_scenario(method: str) -> dict[str, list[CheckDefinition]]:
    """Scenario → the checks that must detect it, among those that apply to an app of this method."""
    from portkey_migrate.lab.scenarios import catalog as scenarios

    in_recipe = recipe_checks(method)
    entry_checks = entry_checks_of(method)
    out: dict[str, list[CheckDefinition]] = {}
    for check in registry.CHECKS.values():
        if not check.scenario:
            continue
        scenario = scenarios.registry()[check.scenario]
        is_met = (not scenario.methods or method in scenario.methods) and scenario.strategy in ("", ROLLING)
        if (check.id in in_recipe or check.id in entry_checks) and is_met:
            out.setdefault(check.scenario, []).append(check)
    return dict(sorted(out.items()))


def scenarios_of(subject: str, method: str) -> list[str]:
    """The scenarios that change something for this app."""
    from portkey_migrate.lab import app_facts
    from portkey_migrate.lab.scenarios import catalog as scenarios
    from portkey_migrate.lab.worlds import catalog as worlds

    has = app_facts.features(worlds.facts(example_world(subject)), subject.partition("/")[2])
    return [name for name in checks_by_scenario(method) if has.issuperset(scenarios.registry()[name].needs)]


def entry_checks_of(method: str) -> set[str]:
    """The checks on all arrows that a method takes."""
    from portkey_migrate.moves import kinds
    from portkey_migrate.moves.methods import METHODS

    method_definition = METHODS[method]
    life = kinds.lifecycle_of(method_definition, App("n", method, (), 0.0, 0.0))
    return {check.id for state in life.states for check in registry.applicable_checks(life.checks_before(state), [method_definition.guarantee.data])}


def recipe_checks(method: str) -> set[str]:
    """All checks that the recipe of a method names, including those before an attempt."""
    from portkey_migrate.moves import kinds
    from portkey_migrate.moves.methods import METHODS

    method_definition, app = METHODS[method], App("n", method, (), 0.0, 0.0)
    inventory = kinds.by_name(method_definition.kind).typical(app.name, method_definition.guarantee.data)
    items = [
        item
        for recipe in (method_definition.forward(app, inventory), method_definition.back(app, inventory))
        for state in recipe.values()
        for item in state
    ]
    out = set(method_definition.rollback_checks)
    for item in items:
        out |= {item.check} if isinstance(item, Check) else set()
        out |= {*getattr(item, "required_checks", ()), *getattr(item, "only_if", ())}
    return out


def checks_before_outage(method: str) -> set[str]:
    """Checks before the outage: all entry checks, and the recipe's checks before its `Confirm`. For a method without an outage, all checks."""
    from portkey_migrate.moves import kinds
    from portkey_migrate.moves.methods import METHODS

    method_definition = METHODS[method]
    entry_checks = entry_checks_of(method)
    if not method_definition.outage_states:
        return entry_checks | recipe_checks(method)
    items = [item for state in kinds.typical_recipe(method_definition, App("n", method, (), 0.0, 0.0)).values() for item in state]
    confirm_index = next(n for n, item in enumerate(items) if isinstance(item, Confirm))
    return entry_checks | {item.check for item in items[:confirm_index] if isinstance(item, Check)}


def rollback_states(method: str) -> list[str]:
    from portkey_migrate.moves import kinds
    from portkey_migrate.moves.methods import METHODS

    method_definition = METHODS[method]
    return list(kinds.typical_recipe(method_definition, App("n", method, (), 0.0, 0.0)))


@dataclass(frozen=True)
class Trial:
    """One rehearsal of the suite. `option` and `value` are those of `migrate rehearse`."""

    subject: str
    option: str  # kill, fault, rollback_at, scenario or lose_computer
    value: str
    seed: int = 1
    world: str = ""  # "": the smallest one of the example that has the app
    sample: Sample = sampling.EVERYTHING
    rollback_at: str | None = None  # with a fault: it also hits the calls of a rollback from this state

    def __str__(self) -> str:
        """The arguments for `make test-lab SUITE=crash ARGS=`."""
        options = "" if (self.seed, self.world) == (1, "") else f" --seed {self.seed} --world {self.world or world_of(self.subject)}"
        options += f" --rollback-at {self.rollback_at}" if self.rollback_at else ""
        return f"{self.subject}{options} --{self.option.replace('_', '-')} {self.value}"


def trials(methods: dict[str, str], sample: Sample) -> list[Trial]:
    """All rehearsals for these subjects, the longest first."""
    out = [
        Trial(subject, option, value, sample=sample) for option, value in (("kill", "all"), ("fault", "delayed-duplicate@all")) for subject in methods
    ]
    for option in ("rollback_at", "scenario"):
        cases = [
            Trial(subject, option, value)
            for subject, method in methods.items()
            for value in (rollback_states(method) if option == "rollback_at" else scenarios_of(subject, method))
        ]
        out += sample.choose(cases, SAMPLE_SIZES[option], option, kind=lambda trial: trial.subject)
    return out


def relocation_trials(sample: Sample) -> list[Trial]:
    """Both clusters have the same steps, so Talos only gets one run. A sample has one of these rehearsals, with one case in each direction."""
    sample = replace(sample, most=1)
    out = [
        Trial(ON_K3S, "kill", "all", sample=sample),
        Trial(ON_K3S, "fault", "delayed-duplicate@all", sample=sample, rollback_at="done"),
        Trial(ON_TALOS, "rollback_at", "done"),
    ]
    return sample.choose(out, 1, "relocations")


def home_of(subject: str) -> Path:
    """The folder with the plan."""
    return TWO_VOLUMES if subject in RELOCATIONS else paths.home(None)


def world_of(subject: str) -> str:
    return str(TWO_VOLUMES / "world.yaml") if subject in RELOCATIONS else example_world(subject)


def run_trial(trial: Trial) -> Outcome:
    """Runs one rehearsal and lists what is wrong."""
    if trial.option == "lose_computer":
        return _lose_computer(trial)
    home = home_of(trial.subject)
    with tempfile.TemporaryDirectory(prefix="pm-crash-") as scratch:
        folder = Path(scratch)
        request = run.RehearsalRequest(trial.subject, trial.seed, trial.world or world_of(trial.subject), rollback_at=trial.rollback_at)
        match trial.option:
            case "kill":
                document = crash_points.rehearse(request, trial.value, home, folder, trial.sample)
                errors = [*document["reasons"], *(coverage_errors(document) if trial.value == "all" and trial.sample.is_complete else ())]
            case "fault":
                document = fault_at_each_call.rehearse(replace(request, fault=trial.value), home, folder, trial.sample)
                errors = list(document["reasons"])
            case "rollback_at":
                document = run.run_rehearsal(replace(request, rollback_at=trial.value), home, folder / "state", folder)
                errors = list(document["reasons"]) or ([] if document["verdict"] == "clean" else [document["verdict"]])
                if document["apps"][0]["serves"] != ("target" if trial.subject == ON_TALOS else "source"):
                    errors.append(f"served by {document['apps'][0]['serves']}")
            case _:
                document = run.run_rehearsal(replace(request, scenario=trial.value), home, folder / "state", folder)
                errors = refusal_errors(document, checks_by_scenario(_method(trial.subject, document))[trial.value], folder / "state", trial.subject)
    if trial.subject in RELOCATIONS and document["apps"][0]["outage_seconds"] == 0:
        errors.append("the app was not stopped, so no volume has changed its machine")
    differences = frozenset((difference["object"], difference["field"]) for difference in document["differences"])
    return Outcome(
        f"{trial!s:<58} {_summary(document)}  {document['wall_seconds']:.1f} s",
        tuple(errors),
        f'make test-lab SUITE=crash ARGS="{trial}"',
        differences,
    )


def _lose_computer(trial: Trial) -> Outcome:
    began, arguments = time.perf_counter(), f"--lose-computer {trial.value} --seed {trial.seed}"
    with tempfile.TemporaryDirectory(prefix="pm-crash-") as scratch:
        points, errors = lost_computer.lose_everywhere(trial.value, trial.seed, paths.home(None), Path(scratch), trial.sample)
    summary = f"{points} points, {len(errors)} failed runs  {time.perf_counter() - began:.1f} s"
    return Outcome(f"{arguments:<58} {summary}", tuple(errors), f'make test-lab SUITE=crash ARGS="{arguments}"')


def coverage_errors(document: dict[str, Any]) -> list[str]:
    """An error if a complete run reached fewer crash points, or had fewer kills, than expected."""
    crashes, method = document["crashes"], _method(document["subject"], document)
    if crashes["points"] >= MIN_POINTS.get(method, 0) and crashes["by_sigkill"] >= MIN_KILLS.get(method, 0):
        return []
    return [f"too few: {crashes['points']} crash points, {crashes['by_sigkill']} real kills"]


def refusal_errors(document: dict[str, Any], expected_checks: list[CheckDefinition], state: Path, subject: str) -> list[str]:
    """What is wrong with the result of a scenario.

    A check that names the scenario must detect it, and no write may be lost or have two writers.

    Before the outage, the check refuses and users notice nothing. During the outage or a rollback, the command ends with status 6 or 7. A check
    that only warns is recorded, and the move continues.
    """
    names = [check.id for check in expected_checks]
    in_outage = (not set(names) & checks_before_outage(_method(subject, document))) or _scenario_state(document) not in ("", "planned", "prepared")
    errors: list[str] = []
    if document["verdict"] == "clean" and not document["blocked_by"]:
        if not has_warning(state, subject, names):
            errors.append(f"not detected by {' or '.join(names)}")
        return errors
    if not set(names) & {*document["blocked_by"][:1], *first_refusals(state, subject, str(document["request"]["scenario"]))}:
        errors.append(f"{document['verdict']}, refused by {document['blocked_by']} and not by {' or '.join(names)}")
    for app in document["apps"]:
        if app["lost_writes"] or app["double_writer_seconds"]:
            errors.append(f"{app['name']}: {app['lost_writes']} lost, two writers for {app['double_writer_seconds']} s")
        if app["outage_seconds"] and not in_outage:
            errors.append("users noticed an outage")
    if document["crashes"]["double_effects"]:
        errors.append("a step took effect more than once")
    if not in_outage:
        errors += document["reasons"]
    return errors + _transition_errors(state, subject)


def _method(subject: str, document: dict[str, Any]) -> str:
    if subject in RELOCATIONS:
        return RELOCATE
    return next(str(app["method"]) for app in document["apps"] if f"app/{app['name']}" == subject)


def _scenario_state(document: dict[str, Any]) -> str:
    """The state in which the scenario was applied."""
    from portkey_migrate.lab.scenarios import catalog as scenarios

    return str(scenarios.registry()[document["request"]["scenario"]].after or "")


#: Scenarios that another check detects first: the step that scales down already waits for the Pods to end.
MASKED = {
    "node-frozen-400": ("scale-to-0", "source-is-quiet"),
    "target-pod-lingers": ("undo-scale-up:target", "target-is-quiet"),
}


def first_refusals(state: Path, subject: str, scenario: str) -> list[str]:
    """What refused first if a rollback followed: the reason of the rollback, and the check that MASKED lists for this scenario."""
    if not (state / "journal.db").exists():
        return []
    moves = ReadOnlyJournal(state).transitions(subject)
    reasons = [move.why.partition(":")[0] for move in moves if move.direction == "back" and move.by_itself]
    guard, check = MASKED.get(scenario, ("", ""))
    if guard and any(move.error.startswith(guard) for move in moves):
        reasons.append(check)
    return reasons


def has_warning(state: Path, subject: str, names: list[str]) -> bool:
    """Whether the journal has a warning of one of these checks, as an entry check or in a recipe."""
    journal = ReadOnlyJournal(state)
    rows = [row for move in journal.transitions(subject) for row in journal.rows(move.id)]
    warnings = [row for row in rows if row.result is not None and row.result.verdict == "warn"]
    in_recipes = any(row.name.partition("#")[0] in names or row.result.values.get("check") in names for row in warnings if row.result is not None)
    with read.reading(state / "journal.db") as db:
        as_entry_checks = db.execute("SELECT DISTINCT \"check\" FROM check_results WHERE subject = ? AND verdict = 'warn'", (subject,)).fetchall()
    return in_recipes or any(name in names for (name,) in as_entry_checks)


def _transition_errors(state: Path, subject: str) -> list[str]:
    """After a refusal no transition may go forward, and none may be left open unless it waits for the operator."""
    if not (state / "journal.db").exists():
        return []
    moves = ReadOnlyJournal(state).transitions(subject)
    forward_ids = [
        move.id for n, move in enumerate(moves) if move.direction == "forward" and any(earlier.direction == "back" for earlier in moves[:n])
    ]
    errors = [f"transition {id_} went forward after the refusal" for id_ in forward_ids]
    snapshot = read.load(state, page=None)
    open_transitions = [move.transition for move in snapshot.open if move.transition.subject == subject] if snapshot is not None else []
    return errors + [f"transition {transition.id} is open, and not parked" for transition in open_transitions if transition.outcome != "parked"]


def main(argv: list[str]) -> int:
    """Runs everything, a sample (`sampling.py`), or one rehearsal: `app/speedtest --scenario pause-reverted`."""
    arguments = _arguments(argv)
    is_for_all = not any(arguments[option] for option in ("kill", "fault", "rollback_at", "scenario"))
    names = arguments.pop("subjects") or (*SUBJECTS, *(RELOCATIONS if is_for_all else ()))
    plan = load_plan(paths.home(None))
    methods = {subject: plan.apps[subject.partition("/")[2]].method for subject in names if subject not in RELOCATIONS}
    seed, world, sample = arguments.pop("seed"), arguments.pop("world"), sample_from_environment()
    chosen = arguments.pop("lose_computer")
    losses = [Trial("", "lose_computer", way, seed, sample=sample) for way in ([chosen] if chosen else () if argv else lost_computer.WAYS)]
    rollback_at = arguments.pop("rollback_at") if arguments["fault"] else None
    options = [(option, value) for option, value in arguments.items() if value]
    jobs = [Trial(subject, option, value, seed, world, rollback_at=rollback_at) for subject in names for option, value in options]
    if not jobs and not chosen:
        jobs = [*(trial for trial in relocation_trials(sample) if trial.subject in names), *trials(methods, sample)]
    jobs = [*losses, *jobs]
    results = list(outcomes("crash", run_trial, jobs))
    failed = sum(bool(result.errors) for result in results)
    if len(results) < len(jobs):
        sys.stdout.write("Only a run without SKIP_PASSED checks that each line of allowed.yaml is needed.\n")
    elif not argv and sample.is_complete:
        occurred = {difference for result in results for difference in result.differences}
        for allowed_difference in allowed():
            if (
                allowed_difference.of == "app" and (allowed_difference.object, allowed_difference.field) not in occurred
            ):  # the line is not needed, and could hide a new difference
                failed += 1
                sys.stdout.write(f"✖ allowed.yaml: {allowed_difference.object} {allowed_difference.field} is not needed\n")
    return 1 if failed else 0


def _arguments(argv: list[str]) -> dict[str, Any]:
    parser = argparse.ArgumentParser(prog="make test-lab SUITE=crash ARGS=…")
    parser.add_argument("subjects", nargs="*", metavar="SUBJECT")
    parser.add_argument("--seed", type=int, default=Trial.seed)
    parser.add_argument("--world", default=Trial.world)
    for option in ("--kill", "--fault", "--rollback-at", "--scenario", "--lose-computer"):
        parser.add_argument(option)
    return vars(parser.parse_args(argv))


def _summary(document: dict[str, Any]) -> str:
    crashes = document["crashes"]
    if crashes["points"]:
        return f"{crashes['points']} points, {crashes['recovered']} recovered, {crashes['by_sigkill']} real kills, {crashes['parked']} parked"
    if document["blocked_by"]:
        return f"refused by {', '.join(document['blocked_by'])}"
    differences = len(document["differences"])
    return (
        f"{document['verdict']}, served by {document['apps'][0]['serves']}, {differences} differences, all allowed"
        if differences
        else f"{document['verdict']}, served by {document['apps'][0]['serves']}"
    )


if __name__ == "__main__":
    sys.exit(exit_status(main))
