"""`make test-lab SUITE=migration`: the whole plan in the lab, from K3s to Talos and back, and each conversion of a machine with kills and scenarios.

`make test-lab SUITE=migration ARGS="all --seed 7"` runs one of them, with the options of `migrate rehearse`.
`SAMPLE=TEXT` runs one case of each kind.
"""

import argparse
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from portkey_migrate.commands.cli import paths
from portkey_migrate.commands.rehearsal import run, sampling, whole_plan
from portkey_migrate.commands.rehearsal.crash_points import Checkpoint
from portkey_migrate.commands.rehearsal.rehearse import example_world, plan_for_world, rehearse
from portkey_migrate.commands.rehearsal.repeated_advance import advance_phases
from portkey_migrate.commands.rehearsal.sampling import Sample
from portkey_migrate.commands.rehearsal.whole_plan import ALL, FEW_APPS
from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.lab.worlds import catalog as worlds
from portkey_migrate.moves import registry
from tests.long.suite import Outcome, exit_status, outcomes
from tests.support.samples import sample_from_environment

SEEDS = range(1, 21)
SEEDS_OF_A_RUN = 5
#: For `--rollback-at`: the plan runs once, and a copy of the lab is rolled back after each phase.
EACH_PHASE = "each"
MACHINE, NEW_MACHINE = "node/metal2", "node/metal3"
#: Which machine meets a scenario. All others: `MACHINE`, which is converted first and creates the new cluster.
SUBJECTS = {
    "vm-id-taken": NEW_MACHINE,
    # A control plane that joins others.
    "control-planes-refuse-pods": "node/metal1",
    "talos-learner-stuck": "node/metal1",
    "talos-member-left": "node/metal1",
    # The last K3s server.
    "app-left-on-k3s": "node/metal0",
}
#: The check or step that finds a scenario, besides the checks that name it.
FOUND_BY = {
    "machine-lost-after-installation": "talos-runs-from-its-disk",
    "talos-learner-stuck": "node-has-joined",
    "vm-task-failed": "power-on",
    # Their own checks fail too, but an error names only the first. `plan-can-finish` runs those of the later machines.
    **dict.fromkeys(("pods-do-not-fit", "other-vm", "talos-configuration-invalid"), "plan-can-finish"),
    "node-reboots-itself": "k3s-keeps-quorum",
}
#: A task meets it, and not a machine.
_OF_TASKS = ("foreign-snapshot",)


@dataclass(frozen=True)
class Trial:
    """One rehearsal of the suite. `option` and `value` are those of `migrate rehearse`."""

    subject: str
    option: str = ""  # rollback_at, kill or scenario
    value: str = ""
    seed: int = 1
    sample: Sample = sampling.EVERYTHING
    world: str = ""

    def __str__(self) -> str:
        """The arguments for `make test-lab SUITE=migration ARGS=`."""
        option = f" --{self.option.replace('_', '-')} {self.value}" if self.option else ""
        return f"{self.subject} --seed {self.seed}{option}{f' --world {self.world}' if self.world else ''}"


def seeds() -> list[int]:
    """Those for the whole plan. They change with each commit to the package. Outside of Git, all run."""
    tree = subprocess.run(["git", "rev-parse", "--verify", "--quiet", "HEAD:portkey_migrate"], capture_output=True, check=False, text=True)
    return Sample(tree.stdout.strip()).choose(SEEDS, SEEDS_OF_A_RUN, "seeds")


def trials(sample: Sample) -> list[Trial]:
    """All rehearsals, the longest first."""
    plan = load_plan(paths.home(None))
    back = Trial(ALL, "rollback_at", EACH_PHASE)
    kills = [Trial(f"node/{name}", "kill", "all", sample=sample) for name in plan.nodes]
    problems = [Trial(SUBJECTS.get(name, MACHINE), "scenario", name) for name in node_scenarios()]
    if sample.is_complete:
        return [back, *(Trial(ALL, seed=seed) for seed in seeds()), *kills, *problems]
    # The first machines of the plan are reached within seconds.
    early = [trial for trial in kills if trial.subject in (MACHINE, NEW_MACHINE)]
    quick = [trial for trial in problems if trial.subject in (MACHINE, NEW_MACHINE)]
    return [Trial(ALL, world=FEW_APPS), *sample.choose(early, 1, "nodes"), *sample.choose(quick, 4, "problems")]


def node_scenarios() -> list[str]:
    """What can go wrong with a machine."""
    from portkey_migrate.lab.scenarios import catalog as scenarios

    return [name for name, scenario in scenarios.registry().items() if scenario.subject == "node" and not scenario.methods and name not in _OF_TASKS]


def scenario_errors(name: str, document: dict[str, Any]) -> tuple[str, ...]:
    """The expected check or step has to find the scenario, and nothing else may be wrong."""
    from portkey_migrate.lab.scenarios import catalog as scenarios

    if document["reasons"]:
        return tuple(document["reasons"])
    if document["verdict"] == "clean":
        return () if scenarios.registry()[name].passes else ("no check has found it",)
    expected = {check.id for check in registry.CHECKS.values() if name == check.scenario} | ({FOUND_BY[name]} if name in FOUND_BY else set())
    found = [cause.partition(":")[0] for cause in document["blocked_by"]]  # a failed step is reported as STEP:OBJECT: REASON
    return () if expected & {*found} else (f"refused by {', '.join(found)} and not by {' or '.join(sorted(expected))}",)


def run_trial(trial: Trial) -> Outcome:
    options: dict[str, Any] = {trial.option: trial.value} if trial.option else {}
    with tempfile.TemporaryDirectory(prefix="pm-migration-") as folder:
        if options == {"rollback_at": EACH_PHASE}:
            phases = list(_roll_back_after_each_phase(trial, Path(folder)))
            errors = tuple(f"{error}; again: {phase.command}" for phase in phases for error in phase.errors)
            return Outcome("\n  ".join(phase.line for phase in phases), errors)
        options |= {"seed": trial.seed, "sample": trial.sample, "world": trial.world}
        document = rehearse(trial.subject, home=paths.home(None), folder=Path(folder), **options)
    return _outcome(trial, document)


def _roll_back_after_each_phase(trial: Trial, folder: Path) -> Iterator[Outcome]:
    request = run.RehearsalRequest(ALL, trial.seed, trial.world or example_world(ALL), rollback_at=EACH_PHASE)
    home, _ = plan_for_world(request, worlds.facts(request.world), paths.home(None), folder)
    with run.start_rehearsal(request, home, folder / "state", folder) as forward:
        forward.lab.ask("advance", seconds=run.WARM_UP_SECONDS)
        forward.lab.ask("save", path=str(folder / "before"), state=False)
        for phase in forward.plan.phases:
            start = time.perf_counter()
            case = replace(trial, value=phase.name)
            if not advance_phases(forward, until=phase.name):
                outcome = _outcome(case, whole_plan.result_document(forward, start))
                yield replace(outcome, errors=(f"the phase {phase.name} was not closed", *outcome.errors))
                return
            with Checkpoint(forward, folder / phase.name / "copy").resumed(folder / phase.name) as back:
                back.record_refusal(back.run_command("rollback", ALL))
                yield _outcome(case, whole_plan.result_document(back, start))


def _outcome(trial: Trial, document: dict[str, Any]) -> Outcome:
    if trial.option == "scenario":
        errors = scenario_errors(trial.value, document)
    else:
        errors = tuple(document["reasons"]) or (() if document["verdict"] == "clean" else (document["verdict"],))
    return Outcome(f"{trial!s:<48} {_summary(document)}, {document['wall_seconds']:.0f} s", errors, f'make test-lab SUITE=migration ARGS="{trial}"')


def _summary(document: dict[str, Any]) -> str:
    crashes = document["crashes"]
    if crashes["points"]:
        return f"{crashes['points']} points, {crashes['recovered']} recovered, {crashes['by_sigkill']} real kills"
    if document["blocked_by"]:
        return f"refused by {', '.join(document['blocked_by'])}"
    longest = max(document["apps"], key=lambda app: app["outage_seconds"])
    lost = sum(app["lost_writes"] for app in document["apps"])
    users = f"lost {lost}, {longest['name']} down {longest['outage_seconds']:g} s"
    return f"{document['verdict']}: {document['virtual_seconds'] / 86400:.0f} days, {len(document['faults'])} faults, {users}"


def main(argv: list[str]) -> int:
    jobs = [_trial(argv)] if argv else trials(sample_from_environment())
    results = list(outcomes("migration", run_trial, jobs))
    failed = [outcome for outcome in results if outcome.errors]
    sys.stdout.write(f"{len(results) - len(failed)} of {len(results)} rehearsals of machines are as expected\n")
    return 1 if failed else 0


def _trial(argv: list[str]) -> Trial:
    parser = argparse.ArgumentParser(prog="make test-lab SUITE=migration ARGS=…")
    parser.add_argument("subject")
    parser.add_argument("--seed", type=int, default=Trial.seed)
    parser.add_argument("--world", default=Trial.world)
    for option in ("--rollback-at", "--kill", "--scenario"):
        parser.add_argument(option)
    arguments = vars(parser.parse_args(argv))
    subject, seed, world = (arguments.pop(name) for name in ("subject", "seed", "world"))
    option, value = next(((option, value) for option, value in arguments.items() if value), ("", ""))
    return Trial(subject, option, value, seed, world=world)


if __name__ == "__main__":
    sys.exit(exit_status(main))
