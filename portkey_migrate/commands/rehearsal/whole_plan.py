"""`migrate rehearse all`: runs the whole plan in the lab as an operator does: `migrate advance` until all phases are closed, then `finish`."""

import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from portkey_migrate.commands.rehearsal import run
from portkey_migrate.commands.rehearsal.repeated_advance import advance_phases, states_of
from portkey_migrate.commands.rehearsal.run import RehearsalRequest, RunningRehearsal
from portkey_migrate.core.model import Plan
from portkey_migrate.core.model.tasks import FINISH_TASK, FREE_K3S_DISKS
from portkey_migrate.lab.verdict.judge import is_fence_of_source
from portkey_migrate.moves.kinds import NODE
from portkey_migrate.moves.state_machines.phase import CLOSED, PENDING

ALL = "all"
WORLD = "portkey-start-apps"  # in which the shipped plan begins
FEW_APPS = "portkey-start"  # the same, with four apps: for machines alone


def rehearse(
    request: RehearsalRequest, home: Path, state: Path, scratch: Path, when_stopped: Callable[[RunningRehearsal], object] = lambda _: None
) -> dict[str, Any]:
    """The document of the rehearsal. `rollback_at`: a phase after which everything is rolled back.

    `when_stopped` is called after the verdict, if the phases have stopped without harm to any data.
    """
    start = time.perf_counter()
    with run.start_rehearsal(request, home, state, scratch) as rehearsal:
        rehearsal.lab.ask("advance", seconds=run.WARM_UP_SECONDS)
        if request.rollback_at is None:
            has_ended = advance_phases(rehearsal)
            if has_ended and _ends_k3s(rehearsal.plan) and _all_are_committed(rehearsal):
                rehearsal.record_refusal(rehearsal.run_command("finish"))
        else:
            rehearsal.lab.ask("save", path=str(scratch / "before"), state=False)
            has_ended = advance_phases(rehearsal, until=request.rollback_at)
            if has_ended:
                rehearsal.record_refusal(rehearsal.run_command("rollback", ALL))
        document = result_document(rehearsal, start)
        if not has_ended and not any(app["lost_writes"] or app["double_writer_seconds"] for app in document["apps"]):
            when_stopped(rehearsal)
        return document


def _ends_k3s(plan: Plan) -> bool:
    """A plan that only moves apps leaves their names on K3s, so it cannot be finished. If everything moves at once, K3s ends with its machines."""
    moves_names = not plan.moves_at_once and any(task.method in ("move-ingress-address", "names-lead-to-talos") for task in plan.tasks.values())
    return moves_names or any(node.new is None for node in plan.nodes.values())


def _all_are_committed(rehearsal: RunningRehearsal) -> bool:
    """A plan can leave an app out of its phases, or stop it at an earlier gate."""
    states = states_of(rehearsal)
    return all(states.get(f"app/{name}") == "committed" for name in rehearsal.plan.apps)


def result_document(rehearsal: RunningRehearsal, start: float) -> dict[str, Any]:
    """The document of the rehearsal, with its phases and machines."""
    states = states_of(rehearsal)
    document = run.result_document(rehearsal, start)
    phases = [{"name": phase.name, "state": states.get(f"phase/{phase.name}", PENDING)} for phase in rehearsal.plan.phases]
    nodes = [{"name": name, "state": states.get(f"{NODE}/{name}", "")} for name in rehearsal.plan.nodes]
    judgement = rehearsal.lab.ask("verdict", request={"apps": []})
    lost = {side: sum(_caused_by_steps(one) for one in judgement["control_plane_outages"] if one["cluster"] == side) for side in ("source", "target")}
    in_use = () if rehearsal.request.rollback_at else ("pm-address-", "pm-ingress-address")  # for the addresses that have moved
    temporary = [name for name in judgement["leftovers"] if (own := name.rpartition("/")[2]).startswith("pm-") and not own.startswith(in_use)]
    document |= {"phases": phases, "nodes": nodes, "quorum_lost_seconds": lost, "left_behind": temporary}
    expected = PENDING if rehearsal.request.rollback_at else CLOSED
    found = problems(states, [phase["name"] for phase in phases], expected, temporary)
    if found and not document["blocked_by"] and document["verdict"] == "clean":
        document |= {"verdict": "not-clean", "reasons": found}
    return document


def problems(states: Mapping[str, str], phases: Sequence[str], expected: str, left_behind: Sequence[str]) -> list[str]:
    """What is wrong at the end, apart from the verdict of the lab. `expected`: the state in which all phases should be."""
    others = [name for name in phases if states.get(f"phase/{name}", PENDING) != expected]
    out = [f"these phases are not {expected}: {', '.join(others)}"] if others else []
    if "done" in (states.get(FINISH_TASK), states.get(f"task/{FREE_K3S_DISKS}")):  # each removes what only a rollback needs
        out += [f"not removed: {name}" for name in left_behind if not is_fence_of_source(name)]
    return out


def _caused_by_steps(outage: dict[str, Any]) -> float:
    """Seconds without a quorum that a step has caused. The planned end of K3s does not count."""
    return float(outage["seconds"]) if outage["cause"].startswith("migrate") and not outage["planned"] else 0.0
