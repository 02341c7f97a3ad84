"""What a command says that moves something and is refused later, and that names a phase."""

from dataclasses import replace

import pytest

from portkey_migrate.core.errors import Refused
from portkey_migrate.core.model import Phase
from portkey_migrate.moves.control.phases import Phases
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.moves.triggers.forward import Advance
from portkey_migrate.moves.triggers.rule import rule_of
from tests.support.toy_moves import PLAN, ConfirmingOperator, Harness, advance


def test_error_after_a_completed_transition_says_how_far_the_app_was_moved(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    """It must not say that nothing was changed."""

    def refuse_after_preparation(trigger: Advance) -> None:
        if trigger.state == "prepared":
            raise Refused("app/x soaks")

    monkeypatch.setitem(Advance.rules, "needs-are-met", (rule_of(Advance.needs_are_met), refuse_after_preparation))
    error = harness.run(advance("committed"))
    assert isinstance(error, Refused)
    assert error.safe == "app/x was moved from planned to prepared."


def test_named_phase_is_not_replaced_by_another(harness: Harness) -> None:
    harness.plan = replace(PLAN, phases=(Phase("1-first", "", ()), Phase("2-second", "", ())))
    error = harness.run(lambda transitions: Phases(transitions).advance("phase/2-second"))
    assert isinstance(error, Refused)
    assert error.what == "phase/2-second is not the next phase: phase/1-first comes first"


def test_answer_no_is_a_refusal_and_not_a_failure(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    """The users have not left K3s. What was started on the target is undone."""
    harness.run(advance("prepared"))
    monkeypatch.setattr(ConfirmingOperator, "confirm", lambda *_: False)
    error = harness.run(advance("routed"))
    assert isinstance(error, Refused)
    assert error.exit == 3
    assert harness.state() == "prepared"


def test_rollback_of_everything_is_asked_before_anything_is_undone(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    harness.run(advance("prepared"))
    monkeypatch.setattr(ConfirmingOperator, "confirm", lambda *_: False)
    assert isinstance(harness.run(lambda transitions: Phases(transitions).rollback_all()), Refused)
    assert harness.state() == "prepared"


def test_rollback_of_everything_does_not_stop_halfway(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    """A step without an undo is found first."""
    harness.run(advance("prepared"))
    monkeypatch.setattr(Subjects, "step_without_undo", lambda *_: "delete-k3s-disk:metal2")
    error = harness.run(lambda transitions: Phases(transitions).rollback_all())
    assert isinstance(error, Refused)
    assert error.what == "app/x cannot be rolled back, because delete-k3s-disk:metal2 has no undo"
