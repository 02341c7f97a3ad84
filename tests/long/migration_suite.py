"""`make test-lab SUITE=migration`: the whole plan in the lab, from K3s to Talos and back, and each conversion of a machine with kills and scenarios.

`make test-lab SUITE=migration ARGS="all --seed 7"` runs one of them, with the options of `migrate rehearse`.
`SAMPLE=TEXT` runs one case of each kind.
"""

from __future__ import annotations

import argparse
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from portkey_migrate.commands.cli import paths
from portkey_migrate.commands.rehearsal import sampling
from portkey_migrate.commands.rehearsal.rehearse import rehearse
from portkey_migrate.commands.rehearsal.sampling import Sample
from portkey_migrate.commands.rehearsal.whole_plan import ALL, FEW_APPS
from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.moves import registry
from tests.long.suite import Outcome, exit_status, outcomes

SEEDS = range(1, 21)
SEEDS_OF_A_RUN = 5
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
    "pods-do-not-fit": "plan-can-finish",  # its own check fails too, but an error names only the first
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
    back = [Trial(ALL, "rollback_at", phase.name) for phase in plan.phases]
    kills = [Trial(f"node/{name}", "kill", "all", sample=sample) for name in plan.nodes]
    problems = [Trial(SUBJECTS.get(name, MACHINE), "scenario", name) for name in node_scenarios()]
    if sample.is_complete:
        return [*(Trial(ALL, seed=seed) for seed in seeds()), *back, *kills, *problems]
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
        options |= {"seed": trial.seed, "sample": trial.sample, "world": trial.world}
        document = rehearse(trial.subject, home=paths.home(None), folder=Path(folder), **options)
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
    jobs = [_trial(argv)] if argv else trials(sampling.sample_from_environment())
    failed = [outcome for outcome in outcomes(run_trial, jobs) if outcome.errors]
    sys.stdout.write(f"{len(jobs) - len(failed)} of {len(jobs)} rehearsals of machines are as expected\n")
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
