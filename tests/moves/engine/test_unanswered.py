"""An interrupted move is not rolled back because nobody can answer its question."""

from typing import Any

import pytest

from portkey_migrate.core.errors import Refused, Usage
from portkey_migrate.core.items import Confirm, Item, Question, Recipe, Undo
from portkey_migrate.core.recipes import Method
from portkey_migrate.moves import methods
from tests.support import toy_system
from tests.support.toy_moves import ConfirmingOperator, Harness, advance, rollback, run_until_done


def forward(app: Any, found: Any) -> Recipe:
    return {"prepared": [toy_system.Make("a")], "routed": [toy_system.Put("a", 5), Confirm("Go?"), toy_system.Switchover("old", 2)]}


def test_interrupted_move_waits_until_its_question_can_be_answered(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    """Without a terminal and without `-y`, the command exits with 2 and changes nothing."""
    monkeypatch.setattr(methods, "METHODS", {"toy": Method("toy", forward, toy_system.back, 0.0, (), {"moves": "", "back": ""})})
    run_until_done(harness, advance("prepared"))
    harness.toy.faults = {1: "kill-after"}
    assert harness.run(advance("routed")) is None
    objects_before = dict(harness.toy.objects)
    with monkeypatch.context() as no_terminal:
        no_terminal.setattr(ConfirmingOperator, "can_answer", lambda _self, **_: False)
        no_terminal.setattr(ConfirmingOperator, "confirm", lambda _self, _question: False)
        refused = harness.run(advance("routed"))
        assert isinstance(refused, Usage)
        assert refused.why == "Go?"
        assert harness.toy.objects == objects_before
    assert run_until_done(harness, advance("routed")).state == "routed"


def test_answer_no_suggests_the_same_command_and_no_check(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(methods, "METHODS", {"toy": Method("toy", forward, toy_system.back, 0.0, (), {"moves": "", "back": ""})})
    monkeypatch.setattr(ConfirmingOperator, "confirm", lambda _self, _question: False)
    run_until_done(harness, advance("prepared"))
    refused = harness.run(advance("routed"))
    assert isinstance(refused, Refused)
    subject = refused.hint.removeprefix("migrate advance ")
    assert refused.what == f"{subject.replace(' ', '/')}: the answer was no"


def test_question_during_an_outage_is_refused_before_the_outage(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    """`-y` confirms the move, but cannot say whether somebody has carried a device to the other machine."""

    def asks(_app: Any, _found: Any) -> Recipe:
        return {"prepared": [toy_system.Make("a")], "routed": [Confirm("Go?"), toy_system.Put("a", 5), Question("Is the device there?")]}

    def asks_again(_app: Any, _found: Any) -> Recipe:
        back: list[Item] = [Undo(toy_system.Put("a", 5)), Question("Is the device back?")]
        return {"prepared": back, "planned": [Undo(toy_system.Make("a"))]}

    monkeypatch.setattr(methods, "METHODS", {"toy": Method("toy", asks, asks_again, 0.0, (), {"moves": "", "back": ""})})
    run_until_done(harness, advance("prepared"))
    objects_before = dict(harness.toy.objects)
    with monkeypatch.context() as only_yes:
        only_yes.setattr(ConfirmingOperator, "can_answer", lambda _self, **question: not question["severe"])
        refused = harness.run(advance("routed"))
        assert isinstance(refused, Usage)
        assert refused.why == "Is the device there?"
        assert harness.toy.objects == objects_before
    assert run_until_done(harness, advance("routed")).state == "routed"
    objects_before = dict(harness.toy.objects)
    with monkeypatch.context() as only_yes:
        only_yes.setattr(ConfirmingOperator, "can_answer", lambda _self, **question: not question["severe"])
        refused = harness.run(rollback("prepared"))
        assert isinstance(refused, Usage)
        assert refused.why == "Is the device back?"
        assert harness.toy.objects == objects_before
