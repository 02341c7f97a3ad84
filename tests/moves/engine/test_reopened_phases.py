"""A phase is opened again when one of its apps was rolled back."""

from contextlib import nullcontext
from types import SimpleNamespace
from typing import Any

import pytest

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Need
from portkey_migrate.core.model.results import block
from portkey_migrate.moves import registry
from portkey_migrate.moves.state_machines.phase import PHASE
from portkey_migrate.moves.triggers import reopened_phases
from portkey_migrate.moves.triggers.phase import AdvancePhase


def _subjects(**states: str) -> Any:
    """The phase `first`, which the phase `second` needs. Its app was rolled back."""
    first = SimpleNamespace(name="first", id="phase/first", done_when=("nodes",), needs=(), soak=0.0)
    second = SimpleNamespace(name="second", id="phase/second", done_when=(), needs=(Need("phase/first", "soaking"),))
    return SimpleNamespace(
        plan=SimpleNamespace(phases=[first, second], phase_of=lambda _: "first"),
        find=lambda id_: SimpleNamespace(id=id_, state=states.get(id_.removeprefix("phase/"), "prepared")),
        method=lambda _: SimpleNamespace(outage_task=""),
        goal=lambda _: "committed",
        phase_context=lambda _: SimpleNamespace(refresh=lambda: None),
        journal=SimpleNamespace(
            subject=lambda id_: SimpleNamespace(state=states[id_.removeprefix("phase/")]),
            set_state=lambda id_, state, **_: states.update({id_.removeprefix("phase/"): state}),
        ),
    )


def test_rollback_of_an_item_opens_its_closed_phase() -> None:
    subjects = _subjects(first="closed", second="open")
    reopened_phases.reopen(subjects, "app/alpha", lambda _: None)
    assert subjects.find("phase/first").state == "open"


def test_conditions_of_a_phase_are_not_checked_again_once_a_later_one_has_begun(monkeypatch: pytest.MonkeyPatch) -> None:
    """K3s then has fewer nodes than the first phase left, for example."""
    monkeypatch.setattr(registry, "check_by_id", lambda _: SimpleNamespace(run=lambda _: block("K3s has 1 of 2 nodes", "")))
    for second, refused in (("pending", True), ("open", False)):
        subjects = _subjects(first="open", second=second)
        soak = AdvancePhase(PHASE, subjects.find("phase/first"), "soaking", subjects, subjects.plan.phases[0])
        with pytest.raises(Blocked, match="K3s has 1 of 2 nodes") if refused else nullcontext():
            soak.fire()
        assert subjects.find("phase/first").state == ("open" if refused else "soaking")
