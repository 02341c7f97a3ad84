"""Phase items, needs and repeated commands ask whether a subject has reached a state, not whether it is in exactly that state."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.commands.session.session import Connections, Session
from portkey_migrate.core.errors import MigrateError, Refused, Usage
from portkey_migrate.core.model import Need, Node, Phase, PhaseItem
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves.control.phases import Phases
from portkey_migrate.moves.control.transitions import Outcome
from portkey_migrate.moves.kinds import lifecycle
from tests.support.toy_moves import APP, PLAN, Harness, Ids, advance, rollback, run_until_done


def _phase(to: str, **more: Any) -> Phase:
    return Phase("1-first", "x moves", ((PhaseItem("app/x", to),),), **more)


def test_phase_closes_when_an_app_is_beyond_its_state(harness: Harness) -> None:
    """An operator has moved the app further than the phase requires."""
    run_until_done(harness, advance("committed"))
    harness.plan = replace(PLAN, phases=(_phase("protected"),))
    assert run_until_done(harness, lambda transitions: Phases(transitions).advance()).state == "closed"
    assert harness.state() == "committed"


@pytest.mark.parametrize("to", ["prepared", "started"])
def test_phase_stops_an_app_at_the_state_of_its_item(harness: Harness, to: str) -> None:
    """Also if the app's next gate is at a later state. For example, one phase installs a node and another one joins it."""
    harness.plan = replace(PLAN, phases=(_phase(to),))
    for _ in range(1 if to == "prepared" else 2):
        run_until_done(harness, lambda transitions: Phases(transitions).advance())
    assert harness.state() == to


def test_app_waits_for_a_new_node(harness: Harness) -> None:
    """A new node has states that an existing node does not have."""
    need = Need("node/metal3", "joined")
    harness.plan = replace(PLAN, nodes={"metal3": Node("metal3", 3, "metal3", new={})}, apps={"x": replace(APP, needs=(need,))})
    refused = harness.run(advance("prepared"))
    assert isinstance(refused, Refused)
    assert refused.what == "app/x needs node/metal3 joined; it is absent"
    harness.plan = replace(harness.plan, apps={"x": APP}, phases=(_phase("committed", needs=(need,)),))
    waiting = harness.run(lambda transitions: Phases(transitions).advance())
    assert isinstance(waiting, Outcome)
    assert waiting.lines == ("phase/1-first needs node/metal3 joined; then come app/x",)


@pytest.mark.parametrize(
    ("kind", "method", "state", "wanted", "reached"),
    [
        ("app", "handover", "committed", "protected", True),
        ("app", "handover", "prepared", "protected", False),
        ("node", "create", "absent", "joined", False),
        ("node", "create", "installed", "provisioned", True),
        ("node", "convert", "removed", "drained", True),
        ("node", "create", "absent", "drained", False),
    ],
)
def test_current_and_earlier_states_are_reached(kind: str, method: str, state: str, wanted: str, reached: bool) -> None:  # noqa: FBT001 - a parameter of the test
    """A state of another method is never reached."""
    assert lifecycle(kind, method).reached(state, wanted) is reached


def test_repeated_rollback_keeps_what_was_prepared(harness: Harness) -> None:
    """An operator whose connection dropped types the command again."""
    run_until_done(harness, advance("committed"))
    for _ in range(2):
        assert run_until_done(harness, rollback()).state == "prepared"
        assert set(harness.values()) == {"a", "b", "old"}
    assert run_until_done(harness, rollback()).next.endswith(": migrate rollback app x --to planned")
    assert run_until_done(harness, rollback("planned")).state == "planned"
    assert run_until_done(harness, rollback()).state == "planned"
    assert harness.values() == {"old": 0}


def test_rollback_of_an_interrupted_preparation_ends_at_planned(harness: Harness) -> None:
    """The app never reached `prepared`."""
    harness.toy.faults = {1: "kill-after"}
    harness.run(advance("prepared"))
    assert run_until_done(harness, rollback()).state == "planned"
    assert harness.values() == {"old": 0}


@pytest.mark.parametrize(
    ("to", "command"),
    [("prepared", "migrate advance app x"), ("protected", "migrate advance app x"), ("committed", "migrate advance")],
)
def test_advance_names_the_next_command_at_each_gate(harness: Harness, to: str, command: str) -> None:
    """At the last gate it is the command for the rest of the plan."""
    assert run_until_done(harness, advance(to)).next.endswith(f": {command}")


def test_phase_names_the_command_for_the_phase(harness: Harness) -> None:
    """The same command continues with every app of the phase."""
    harness.plan = replace(PLAN, phases=(_phase("committed"),))
    outcome = run_until_done(harness, lambda transitions: Phases(transitions).advance())
    assert (outcome.lines, outcome.next) == (("app/x is prepared",), "Next: migrate advance")


@pytest.mark.parametrize("row", ["99.9", "1.1", "99999999999999999999.1", "²1.1"])
def test_resolve_refuses_a_step_that_is_not_open(tmp_path: Path, harness: Harness, row: str) -> None:
    """The operator has mistyped the number; the journal is not damaged. Step 1.1 is already done."""
    run_until_done(harness, advance("prepared"))
    unused: Any = None
    with Journal.open(harness.folder, world="lab:toy", clock=harness.clock, ids=Ids()) as journal:
        session = Session(PLAN, journal, Connections("lab:toy", harness.ports(), unused, PLAN), *[unused] * 6)
        with pytest.raises(MigrateError) as caught:
            session.resolve(row, "done")
    assert isinstance(caught.value, Usage)
    assert caught.value.hint == "migrate history"
    if row in ("99.9", "1.1"):
        assert caught.value.what == f"There is no open step {row}"
