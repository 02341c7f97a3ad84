"""When a move runs a trial, and what follows from it. The engine and its journal are real; one toy step stands for the whole trial."""

from dataclasses import replace
from itertools import groupby
from types import SimpleNamespace

import pytest

from portkey_migrate.core.errors import Blocked, Unreachable, Usage
from portkey_migrate.core.items import Confirm
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.results import block, ok
from portkey_migrate.core.model.tasks import CopiedObjects
from portkey_migrate.core.model.trials import JUDGING_STEP, trial_task
from portkey_migrate.core.steps import OnRollback
from portkey_migrate.moves import methods, registry
from portkey_migrate.moves.control import transitions
from portkey_migrate.moves.control.preview import preview
from portkey_migrate.moves.recipes.all_at_once import BEGIN
from portkey_migrate.moves.trial import recipe
from portkey_migrate.moves.trial_runs import planned_trial, trial_run
from tests.support import toy_system
from tests.support.accepting import accepting
from tests.support.toy_moves import APP, ConfirmingOperator, advance, rollback

MOVE = advance("protected")
FINDING = "Pod x is not ready"


def set_key(harness, trial):
    lines = ["app/x:trial"] if trial == "accept-failure" else []
    harness.plan = replace(accepting(harness.plan, *lines), apps={"x": replace(APP, trial="run" if lines else trial)})


@pytest.fixture
def questions(harness, monkeypatch):
    """What the operator is asked about a prepared app that has a downtime and `trial: run`."""
    asked = []
    monkeypatch.setattr(ConfirmingOperator, "confirm", lambda _, question: asked.append(question) or True)
    monkeypatch.setitem(methods.METHODS, "toy", replace(toy_system.TOY, outage_states=("started", "routed")))
    set_key(harness, "run")
    harness.sides = (*harness.sides, "target")
    harness.run(advance("prepared"))
    return asked


@pytest.fixture
def ends(questions, monkeypatch):
    """How the next trials end. Each one takes the first item, and fails the test if there is none."""
    coming = []

    class Judge(toy_system.Put):
        kind = "toy-judge"
        name = JUDGING_STEP
        on_rollback = OnRollback.NOTHING

        def verify(self, change, context):
            end = coming.pop(0)
            if end == "killed":
                raise toy_system.Killed
            return block("Talos has no capacity") if end == "no-room" else ok(end, outcome=end, start_seconds=None, findings=[FINDING])

    monkeypatch.setitem(registry.STEPS, Judge.kind, Judge)
    monkeypatch.setattr(recipe, "forward", lambda *_: [Judge("old", 1)])
    monkeypatch.setattr(recipe, "inventory_for_removal", lambda _: CopiedObjects(()))
    monkeypatch.setattr(transitions, "why_never_tried", lambda *_: "")
    monkeypatch.setattr(planned_trial, "saved_addresses", lambda _: ())
    for name, value in {
        "policy_enforcer": "cilium",
        "not_granted": (),
        "read_draft": SimpleNamespace(),
        "_logs": (),
    }.items():
        monkeypatch.setattr(trial_run, name, lambda *_, value=value: value)
    yield coming
    assert coming == []


def decline_the_move(harness):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ConfirmingOperator, "confirm", lambda *_: False)
        harness.run(MOVE)
    assert harness.state() == "prepared"


@pytest.mark.parametrize(
    ("end", "result", "sentence"),
    [
        ("passed", "passed", ""),
        ("no-room", "not-tried", "Its trial on Talos was skipped: Talos has no capacity."),
    ],
)
def test_question_of_the_move_repeats_a_doubtful_result(harness, questions, ends, end, result, sentence):
    ends.append(end)
    outcome = harness.run(MOVE)
    assert (outcome.state, outcome.details["trial"]["result"]) == ("protected", result)
    assert questions == [f"Go? {sentence}".strip()]


@pytest.mark.parametrize(("obstacle", "state"), [("no-room", "prepared"), ("role", "prepared"), ("no-enforcer", "protected")])
def test_trial_without_a_verdict_needs_more_than_yes_unless_none_is_possible(harness, ends, monkeypatch, obstacle, state):
    monkeypatch.setattr(ConfirmingOperator, "can_answer", lambda *_, severe, **__: not severe)
    if obstacle == "role":
        monkeypatch.setattr(trial_run, "not_granted", lambda *_: ["create Pod"])
    elif obstacle == "no-enforcer":
        monkeypatch.setattr(trial_run, "policy_enforcer", lambda *_: "")
    else:
        ends.append(obstacle)
    harness.run(MOVE)
    assert harness.state() == state


def test_inconclusive_trial_needs_more_than_yes(harness, questions, ends, monkeypatch):
    ends += ["inconclusive", "no-room"]
    with monkeypatch.context() as patch:
        patch.setattr(ConfirmingOperator, "can_answer", lambda *_, severe, **__: not severe)
        for _ in ends[:]:  # a trial that cannot run does not undo the earlier one
            refusal = harness.run(MOVE)
            assert (type(refusal), harness.state(), questions) == (Usage, "prepared", [])
            assert f"-y --confirm {harness.plan.name}" in str(refusal.hints[0])
            harness.clock.sleep(4000)

    ends.append("inconclusive")
    assert harness.run(MOVE).details["trial"]["result"] == "inconclusive"
    assert questions[-1] == f"Go? Its last trial was inconclusive. {FINDING}."


def test_line_that_accepts_a_failure_also_accepts_an_inconclusive_trial(harness, ends, monkeypatch):
    monkeypatch.setattr(ConfirmingOperator, "can_answer", lambda *_, severe, **__: not severe)
    set_key(harness, "accept-failure")
    ends.append("inconclusive")
    assert harness.run(MOVE).state == "protected"


@pytest.mark.parametrize(("end", "state"), [("passed", "protected"), ("inconclusive", "prepared"), ("no-room", "prepared")])
def test_saved_addresses_stop_a_move_unless_its_trial_has_passed(harness, ends, monkeypatch, end, state):
    monkeypatch.setattr(planned_trial, "saved_addresses", lambda _: [block("nodes.conf has an address")])
    ends.append(end)
    harness.run(MOVE)
    assert harness.state() == state


def test_failed_trial_stops_each_move_until_the_plan_accepts_it(harness, questions, ends):
    before = harness.values()
    for end in ("failed", "no-room", "failed"):
        ends.append(end)
        refusal = harness.run(MOVE)
        assert isinstance(refusal, Blocked)
        assert FINDING in refusal.why
        assert (harness.state(), harness.values(), questions) == ("prepared", before, [])

    harness.plan = accepting(harness.plan, refusal.result.fixes[-1].to_copy)

    assert harness.run(MOVE).state == "protected"
    assert questions == ["Go? Its last trial failed, which the plan accepts."]


@pytest.mark.parametrize("first", ["failed", "killed"])
def test_same_command_tries_again(harness, ends, first):
    ends += [first, "passed"]
    harness.run(MOVE)
    assert harness.state() == "prepared"
    assert harness.run(MOVE).state == "protected"


def test_only_the_first_trial_reuses_what_the_checks_have_read(harness, ends, monkeypatch):
    """The checks before a later one can have seen objects of the trial that it removes."""
    of_checks, of_drafts = [], []
    try_before_downtime = transitions.try_before_downtime

    def try_app(run, app, context):
        of_checks.append(context)
        try_before_downtime(run, app, context)

    def read_draft(context, *_):
        of_drafts.append(context)
        return SimpleNamespace()

    monkeypatch.setattr(transitions, "try_before_downtime", try_app)
    monkeypatch.setattr(trial_run, "read_draft", read_draft)
    ends += ["failed", "passed"]
    harness.run(MOVE)
    harness.run(MOVE)
    assert [checks is draft for checks, draft in zip(of_checks, of_drafts, strict=True)] == [True, False]


def moves_and_trial(harness):
    """The subjects of the transitions since the preparation, each with its direction, and without repetitions."""

    def read(transitions):
        journal = transitions.subjects.journal
        moves = sorted([*journal.transitions("app/x")[1:], *journal.transitions(trial_task("app/x"))], key=lambda move: move.id)
        return [key for key, _ in groupby(f"{'app' if move.subject == 'app/x' else 'trial'} {move.direction}" for move in moves)]

    return harness.run(read)


def kill_in_the_downtime(harness, ends):
    ends.append("passed")
    harness.toy.faults = {harness.toy.sends + 2: "kill-after"}
    assert harness.run(MOVE) is None
    assert moves_and_trial(harness) == ["trial forward", "app forward"]


def test_trial_that_has_passed_is_removed_after_the_move(harness, ends):
    ends.append("passed")
    harness.run(MOVE)
    assert moves_and_trial(harness) == ["trial forward", "app forward", "trial back"]


def test_trial_without_that_verdict_is_removed_before_the_move(harness, ends):
    ends.append("inconclusive")
    harness.run(MOVE)
    assert moves_and_trial(harness) == ["trial forward", "trial back", "app forward"]


def test_trial_is_removed_if_the_answer_is_no(harness, ends):
    ends.append("passed")
    decline_the_move(harness)
    assert moves_and_trial(harness)[-1] == "trial back"


@pytest.mark.parametrize(("command", "of_the_app"), [(MOVE, []), (rollback(), ["app back"]), (rollback("planned"), ["app back"])])
def test_command_after_a_kill_ends_the_downtime_before_it_removes_the_trial(harness, ends, command, of_the_app):
    kill_in_the_downtime(harness, ends)
    assert harness.run(command).exit == 0
    assert moves_and_trial(harness) == ["trial forward", "app forward", *of_the_app, "trial back"]


def test_trial_waits_for_the_next_command_if_talos_is_silent_after_the_move(harness, ends, monkeypatch):
    def is_off():
        raise Unreachable("Talos does not answer")

    ends.append("passed")
    with monkeypatch.context() as patch:
        patch.setattr(harness.toy, "version", is_off)
        assert harness.run(MOVE).exit == 0
    assert moves_and_trial(harness) == ["trial forward", "app forward"]
    harness.run(MOVE)
    assert moves_and_trial(harness)[-1] == "trial back"


def test_refused_command_leaves_a_trial_that_the_owner_has_kept(harness, ends):
    ends.append("passed")
    harness.run(try_and_keep)
    assert isinstance(harness.run(advance("nowhere")), Usage)
    assert moves_and_trial(harness) == ["trial forward"]


def test_result_counts_for_an_hour(harness, ends):
    ends.append("passed")
    decline_the_move(harness)
    harness.clock.sleep(3000)
    decline_the_move(harness)
    harness.clock.sleep(1000)
    ends.append("failed")
    assert isinstance(harness.run(MOVE), Blocked)


def test_app_is_tried_again_after_a_downtime(harness, ends):
    ends += ["passed", "failed"]
    harness.run(MOVE)
    harness.run(rollback())
    assert isinstance(harness.run(MOVE), Blocked)


@pytest.mark.usefixtures("ends")
def test_no_trial_runs_for_a_move_that_another_guard_refuses(harness, monkeypatch):
    monkeypatch.setattr(ConfirmingOperator, "can_answer", lambda *_, **__: False)
    assert isinstance(harness.run(MOVE), Usage)


@pytest.mark.usefixtures("ends")
def test_plan_that_skips_the_trial_has_none(harness, questions):
    set_key(harness, "skip")
    assert harness.run(MOVE).details == {}
    assert questions == ["Go?"]


def test_question_and_dry_run_say_that_the_lab_has_no_trial(harness, questions):
    assert harness.run(lambda engine: preview(engine.subjects, "app/x")).words["trial"] == "none, because the lab runs no code of an app"
    assert harness.run(MOVE).state == "protected"
    assert questions == ["Go? Its trial on Talos was skipped: the lab runs no code of an app."]


# ---- before all apps stop together ----


@pytest.fixture
def evening(harness, questions, monkeypatch):
    """The command that begins the downtime of all apps. Its task only asks."""
    monkeypatch.setitem(methods.METHODS, BEGIN.name, replace(BEGIN, forward=lambda *_: {"done": [Confirm("Stop all?")]}))
    harness.plan = replace(harness.plan, tasks={BEGIN.name: Task(BEGIN.name, BEGIN.name)})
    return lambda engine: engine.advance(f"task/{BEGIN.name}")


def try_and_keep(engine):
    return trial_run.TrialRun(engine.execution, "app/x", engine.remove_trial, is_requested=False).run(0, recipe.Afterwards.KEPT)


@pytest.mark.parametrize(("end", "sentence"), [("passed", "Trial on K3s passed: x."), ("killed", "Not tried: x.")])
def test_evening_removes_a_trial_and_asks_with_its_result(harness, questions, ends, evening, end, sentence):
    ends.append(end)
    harness.run(try_and_keep)
    assert harness.run(evening).state == "done"
    assert questions == [f"Stop all? {sentence} Talos itself was not tried."]
    assert not harness.run(lambda engine: engine.subjects.journal.latest_trials())["app/x"].is_left


@pytest.mark.parametrize(("key", "sentence"), [("accept-failure", "failed, which the plan accepts: x."), ("skip", "failed: x.")])
def test_failed_trial_stops_the_evening_only_while_the_plan_says_so(harness, questions, ends, evening, key, sentence):
    for end in ("failed", "no-room"):
        ends.append(end)
        harness.run(try_and_keep)
        assert harness.run(evening).result.fixes[-1].to_copy == "- app/x:trial"
    set_key(harness, key)
    assert harness.run(evening).state == "done"
    assert questions == [f"Stop all? Trial on K3s {sentence} Talos itself was not tried."]
