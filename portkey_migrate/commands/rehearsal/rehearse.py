"""`migrate rehearse`: one rehearsal, or one for each crash point or call."""

import tempfile
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

from portkey_migrate.commands.cli import paths
from portkey_migrate.commands.rehearsal import crash_points, fault_at_each_call, lab_gaps, processes, run, subjects, whole_plan
from portkey_migrate.commands.rehearsal.run import RehearsalRequest, RunningRehearsal
from portkey_migrate.commands.rehearsal.sampling import EVERYTHING, Sample
from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.core.errors import Usage
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.model import Plan
from portkey_migrate.core.model.tasks import GIT_TAKES_OVER
from portkey_migrate.core.plan.faults import did_you_mean
from portkey_migrate.lab import faults
from portkey_migrate.lab.worlds import catalog as worlds
from portkey_migrate.moves import kinds
lazy from portkey_migrate.lab.scenarios import catalog as scenarios

SCENARIOS_ARE_LISTED = "docs/reference/supported.md#scenarios-of-the-lab lists the scenarios"


def rehearse(
    subject: str | None,
    *,
    seed: int = 1,
    world: str = "",
    to: str | None = None,
    rollback_at: str | None = None,
    kill: str | None = None,
    scenario: str | None = None,
    fault: str | None = None,
    home: Path | None = None,
    home_state: Path | None = None,
    folder: Path | None = None,
    draws: bool = True,
    sample: Sample = EVERYTHING,
) -> dict[str, Any]:
    """Runs one rehearsal and returns the document of `migrate rehearse -o json`.

    `home_state`: the folder in which `migrate init` may have described the clusters. `folder`: keeps all files there instead of in `state/lab/`.
    `sample`: of the crash points.
    """
    if subject is None:
        raise Usage("no subject is given", hint="migrate rehearse app speedtest")
    world = world or subjects.own_world(home_state) or example_world(subject)
    request = RehearsalRequest(subject, seed, world, to, rollback_at, scenario, fault, draws)
    refuse_unknown_names(request)
    if subject == whole_plan.ALL and (to or scenario or kill):
        raise Usage("`rehearse all` accepts only --seed, --world, --fault and --rollback-at PHASE", hint="migrate rehearse all")
    home = home or paths.home(None)
    processes.import_modules()
    with folders(home, request, folder) as (state, scratch):
        facts: Mapping[str, Any] = worlds.facts(world)
        if subjects.is_own_home(facts):
            request, facts = _leave_out(request, facts, lab_gaps.apps_that_do_not_work(request, facts))
            if subject == whole_plan.ALL:
                with lab_gaps.owning_its_faults():
                    return _whole_plan_of_own_home(request, facts, home, state, scratch)
        home, left_out = plan_for_world(request, facts, home, scratch)
        if subject == whole_plan.ALL:
            document = whole_plan.rehearse(request, home, state, scratch)
        elif kill is not None:
            document = crash_points.rehearse(request, kill, home, scratch, sample)
        elif fault is not None and fault.endswith("@all"):
            document = fault_at_each_call.rehearse(request, home, scratch, sample)
        else:
            document = run.run_rehearsal(request, home, state, scratch)
        return document | subjects.differences_from_own_home(facts, left_out)


def _whole_plan_of_own_home(request: RehearsalRequest, facts: Mapping[str, Any], home: Path, state: Path, scratch: Path) -> dict[str, Any]:
    """Begins again without each subject that is refused or fails (`lab_gaps.py`). The key `refused` names them."""
    plan = load_plan(home)
    refused: dict[str, str] = {}

    def find_refused(rehearsal: RunningRehearsal) -> None:
        refused.update(lab_gaps.subjects_that_stop_the_plan(rehearsal))

    has_run_checks = False
    while True:
        known = len(refused)
        request, facts = _leave_out(request, facts, refused)
        left_out = _left_out(request, facts, plan)
        if all(f"app/{name}" in left_out for name in plan.apps):
            document = lab_gaps.document_without_a_run(request)
            left_out = {subject: why for subject, why in left_out.items() if subject.startswith("app/")}
            break
        simulated_plan, _ = plan_for_world(request, facts, home, scratch)
        if not has_run_checks:
            has_run_checks = True
            refused |= lab_gaps.apps_refused_at_the_start(request, simulated_plan, scratch / "checks")
            if refused:
                continue
        document = whole_plan.rehearse(request, simulated_plan, state, scratch, find_refused)
        if len(refused) == known:
            break
    return document | subjects.differences_from_own_home(facts, left_out) | {"refused": [*refused]}


def _leave_out(request: RehearsalRequest, facts: Mapping[str, Any], reasons: Mapping[str, str]) -> tuple[RehearsalRequest, Mapping[str, Any]]:
    """The request and the world without these subjects."""
    not_simulated = {**(facts.get("not-simulated") or {}), **reasons}
    without = tuple(name for name in facts["apps"] if f"app/{name}" in not_simulated)
    return replace(request, without=without), {**facts, "not-simulated": not_simulated}


def _left_out(request: RehearsalRequest, facts: Mapping[str, Any], plan: Plan) -> dict[str, str]:
    left_out = subjects.left_out(facts, plan.apps if run.moves_machines(request.subject) else ()) | subjects.apps_with_disks(plan)
    if GIT_TAKES_OVER in plan.tasks and not request.subject.startswith("app/"):
        left_out[f"task/{GIT_TAKES_OVER}"] = "the lab does not have your Git repository"
    if subjects.is_own_home(facts):
        left_out |= {f"node/{name}": "the lab does not create your new VMs" for name, node in plan.nodes.items() if node.new is not None}
    return subjects.relocations_without_app(plan, _simulated_apps(facts, left_out)) | left_out


def _simulated_apps(facts: Mapping[str, Any], left_out: Collection[str]) -> set[str]:
    return {name for name in (*facts["apps"], *facts.get("together", ())) if f"app/{name}" not in left_out}


def plan_for_world(request: RehearsalRequest, facts: Mapping[str, Any], home: Path, scratch: Path) -> tuple[Path, dict[str, str]]:
    """The folder with the plan that the lab runs, and why subjects are left out of it."""
    subject = request.subject
    plan = load_plan(home)
    left_out = _left_out(request, facts, plan)
    apps = _simulated_apps(facts, left_out)
    if subject in left_out:
        raise Usage(f"{subject} is not simulated", why=left_out[subject], hint="migrate rehearse all")
    _refuse_absent_apps(request, plan.apps, apps, left_out)
    if run.moves_machines(subject) or left_out or subjects.names_other_places(plan):
        home = subjects.write_world_plan(home, scratch / "plan", apps, left_out, rolls_back=request.rollback_at is not None)
    return home, left_out


def _refuse_absent_apps(request: RehearsalRequest, planned: Collection[str], simulated: set[str], left_out: Mapping[str, str]) -> None:
    if request.subject == whole_plan.ALL and planned and simulated.isdisjoint(planned):
        reasons = dict.fromkeys(left_out[f"app/{name}"] for name in planned)
        raise Usage("no app of this plan is simulated", why="; ".join(reasons), hint="migrate preflight")
    if request.subject.startswith("app/") and request.subject.removeprefix("app/") not in simulated:
        what = f"the simulated clusters ({request.world}) do not have {request.subject}"
        raise Usage(what, why="`migrate init` describes your own clusters for the lab", hint="migrate init")


@contextmanager
def folders(home: Path, request: RehearsalRequest, folder: Path | None) -> Iterator[tuple[Path, Path]]:
    """The folders for the journal, which is kept, and for other files, which are kept only in a given folder."""
    if folder is not None:
        yield folder / "state", folder
        return
    with tempfile.TemporaryDirectory(prefix="pm-rehearse-") as scratch:
        yield run.journal_folder(home, request.world, request.seed), Path(scratch)


def refuse_unknown_names(request: RehearsalRequest) -> None:
    """Raises `Usage` for an unknown name, before a process starts."""
    try:
        worlds.facts(request.world)
        if request.fault:
            faults.parse_fault(request.fault)
    except (KeyError, ValueError) as error:
        raise Usage(str(error.args[0]), hint="migrate rehearse app speedtest") from None
    kind = request.subject.partition("/")[0]
    for state in {request.to, request.rollback_at} - {None} if kind != whole_plan.ALL else ():
        states = kinds.lifecycle(kind, "").states
        if state not in states:
            raise Usage(f"{kind} has no state {state}", why=f"the states are {', '.join(states)}", hint=f"migrate graph {arguments(request.subject)}")
    if request.scenario is not None and request.scenario not in scenarios.registry():
        near = did_you_mean(request.scenario, scenarios.names())
        raise Usage(f"there is no scenario {request.scenario}{near}", why=SCENARIOS_ARE_LISTED, hint="migrate rehearse app speedtest")


def example_world(subject: str) -> str:
    """The smallest world of the example that has the subject."""
    if subject == whole_plan.ALL:
        return whole_plan.WORLD
    if run.moves_machines(subject):
        return whole_plan.FEW_APPS
    kind, _, name = subject.partition("/")
    return "portkey" if kind != "app" or name in worlds.facts("portkey")["apps"] else "portkey-apps"
