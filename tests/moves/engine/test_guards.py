"""The declarations in kinds/lifecycles/ decide which guards run, and no guard can be removed from them unnoticed."""

import re
from collections import Counter
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from portkey_migrate.commands.report.drawing import formats
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.commands.report.preflight import Preflight
from portkey_migrate.core.errors import Blocked, Refused, Usage
from portkey_migrate.core.model import App, Need, Phase
from portkey_migrate.core.model.results import block, ok
from portkey_migrate.journal.rows import Subject
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves import kinds, methods, registry
from portkey_migrate.moves.control.phases import Phases
from portkey_migrate.moves.control.transitions import Transitions
from portkey_migrate.moves.engine.execution import Execution
from portkey_migrate.moves.state_machines import app, node, task
from portkey_migrate.moves.state_machines import phase as phase_lifecycle
from portkey_migrate.moves.state_machines.lifecycle import ADVANCE
from portkey_migrate.moves.triggers import back, finish, forward, phase, relocation, repeat, without_steps
from portkey_migrate.moves.triggers.forward import Advance, rules_ahead
from portkey_migrate.moves.triggers.model import Model
from tests.releases.record_names import new_checks
from tests.support import toy_system
from tests.support.toy_moves import APP, PLAN, ConfirmingOperator, advance, rollback

LIFECYCLES = {
    "app": app.ONE_BY_ONE,
    "app, all at once": app.ALL_AT_ONCE,
    "app, adopted": app.ADOPTED,
    "node": node.CONVERTED,
    "node, stopped": node.STOPPED,
    "node, new": node.NEW,
    "task": task.TASK,
    "task, relocation": task.RELOCATION,
    "phase": phase_lifecycle.PHASE,
}
#: (lifecycle, trigger, source, dest) → the guards that must stop it.
REQUIRED = {
    (name, *arrow.replace("stays", "").split(" ")): (guards if isinstance(guards, str) else " ".join(guards)).split()
    for name, arrows in yaml.safe_load((Path(__file__).parent / "required_guards.yaml").read_text()).items()
    for arrow, guards in arrows.items()
}
MODELS = {
    "phase": (phase.AdvancePhase, phase.RollBackPhase, without_steps.Reset, without_steps.Reopen),
    "": (
        forward.Advance,
        repeat.Repeat,
        back.Rollback,
        back.Abort,
        back.Waive,
        relocation.GiveUpRollback,
        back.Continue,
        back.Complete,
        without_steps.Reset,
        without_steps.Resolve,
    ),
}


class Probe(Model):
    """A model in which one guard fails, and which only notes its stages."""

    def __init__(self, life, trigger, source, dest, failing):
        super().__init__(life, Subject("kind", "name", source, 0, ""), dest)
        self.trigger, self.failing, self.stages = trigger, failing, []

    def run_rule(self, name):
        return self.run_check(name)

    def run_check(self, id_):
        if id_ == self.failing:
            self.refusals.append(Refused(id_))
        return True

    def record(self):
        self.stages.append("record")

    def act(self):
        self.stages.append("act")

    def commit(self):
        self.stages.append(f"commit {self.state}")


@pytest.mark.parametrize("arrow", REQUIRED, ids=" ".join)
def test_each_required_guard_stops_its_transition(arrow):
    name, trigger, source, dest = arrow
    for guard in REQUIRED[arrow]:
        probe = Probe(LIFECYCLES[name], trigger, source, dest, guard)
        refusal = probe.try_to_fire()
        assert (refusal and refusal.what, probe.stages, probe.state) == (guard, [], source)
    probe = Probe(LIFECYCLES[name], trigger, source, dest, "")
    probe.fire()
    assert probe.stages == ["record", "act", f"commit {dest or source}"]


def checks_that_code_runs(repo):
    """Those that a recipe, a step, the engine or `done-when:` in the example names, and those of tasks."""
    files = [file for file in (repo / "portkey_migrate").rglob("*.py") if not {"state_machines", "lab", "report"} & {*file.parts}]
    files.remove(repo / "portkey_migrate/moves/earlier_releases/checks.py")  # it adapts the checks that it names, and runs none
    named = {text for file in files for text in re.findall(r'"([a-z0-9-]+)"', file.read_text())}
    done_when = "".join(line for file in (repo / "phases").glob("*.yaml") for line in file.read_text().splitlines() if line.startswith("done-when"))
    named |= set(re.findall(r"[a-z0-9-]+", done_when))
    return {id_ for id_, check in registry.CHECKS.items() if id_ in named or check.for_tasks}


def test_every_check_is_run_somewhere(repo):
    on_arrows = {id_ for life in LIFECYCLES.values() for arrow in life.arrows for id_ in arrow.checks}
    assert set(registry.CHECKS) == on_arrows | checks_that_code_runs(repo)


def test_removal_of_any_guard_would_fail_a_test(repo):
    """A guard is in required_guards.yaml, or its check would run nowhere without its one line in a declaration, or no release has that check."""
    declarations = "".join(file.read_text() for file in (repo / "portkey_migrate/moves/state_machines").glob("*.py"))
    lines = Counter(re.findall(r'"([a-z0-9-]+)"', declarations))
    only_there = {id_ for id_ in registry.CHECKS if lines[id_] == 1} - checks_that_code_runs(repo)
    exempt = only_there | new_checks()
    unprotected = [
        f"{name}: {arrow.trigger} {arrow.sources[-1]} {arrow.dest or 'stays'}: {guard}"
        for name, life in LIFECYCLES.items()
        for arrow in life.arrows
        for guard in arrow.guards
        if guard not in (*REQUIRED.get((name, arrow.trigger, arrow.sources[-1], arrow.dest), ()), *exempt)
    ]
    assert not unprotected, "add to required_guards.yaml:\n" + "\n".join(unprotected)


def test_all_lifecycles_are_tested():
    used = {kinds.lifecycle(kind, method) for kind in kinds.KINDS for method in ("", *methods.METHODS)}
    used |= {lifecycle for kind in kinds.KINDS.values() for lifecycle in (*kind.by_strategy.values(), *kind.by_method.values())}
    assert used == set(LIFECYCLES.values())


@pytest.mark.parametrize("name", LIFECYCLES)
def test_each_rule_has_a_method_in_the_model_of_its_trigger(name):
    models = {model.trigger: model for model in (*MODELS.get(name, MODELS[""]), without_steps.Adopt, without_steps.Forget, finish.Finish)}
    for arrow in LIFECYCLES[name].arrows:
        assert [rule for rule in arrow.rules if rule not in models[arrow.trigger].rules] == []


def test_each_rule_is_declared_once_and_is_on_an_arrow():
    models = (*MODELS["phase"], *MODELS[""], forward.Resume, without_steps.Adopt, without_steps.Forget, finish.Finish)
    declared = {rule for model in models for rule, _ in model.rules.values()}
    named = {rule for life in LIFECYCLES.values() for arrow in life.arrows for rule in arrow.rules}
    assert sorted(rule.name for rule in declared) == sorted(named)


def test_resumed_transition_runs_its_own_bodies_of_two_rules():
    bodies = {name: body for name, (_, body) in forward.Resume.rules.items()}
    assert bodies == {"window-is-open": forward.Resume.window_is_open, "operator-can-answer": forward.Resume.operator_can_answer}


@pytest.mark.parametrize("method", [method for method in methods.METHODS.values() if method.kind == "app"], ids=lambda method: method.name)
def test_method_has_an_arrow_to_each_state_and_no_check_during_its_downtime(method):
    life = kinds.lifecycle_of(method, App("n", method.name, (), 0.0, 0.0))
    for source in life.states[: life.states.index("committed")]:
        arrow = life.arrow(ADVANCE, source, life.next(source))
        assert arrow is not None
        assert not (source in method.outage_states and arrow.checks)


def test_skipped_state_leaves_its_guards_on_the_arrow():
    life = app.ONE_BY_ONE.of(["prepared", "routed", "committed"])
    assert set(life.checks_before("routed")) == set(app.CUTOVER)
    assert set(life.checks_before("committed")) == {*app.PROTECTION, *app.RELEASE}
    assert "soak-is-over" in life.arrow(ADVANCE, "routed", "committed").guards


@pytest.mark.parametrize(
    ("trigger", "source", "dest"), [("advance", "planned", "routed"), ("rollback", "reclaimed", "prepared"), ("to", "planned", "routed")]
)
def test_no_trigger_leaves_the_arrows(trigger, source, dest):
    probe = Probe(app.ONE_BY_ONE, trigger, source, dest, "")
    with pytest.raises(Refused, match="is not possible from"):
        probe.fire()
    assert probe.stages == []


# ---- with the engine and a journal ----


@pytest.fixture
def ran(harness, monkeypatch):
    """All checks apply. Each notes that it ran, and passes unless its id is in `harness.failing`."""
    ran, harness.failing = [], set()

    def noting(check):
        def run(_):
            """It is so."""
            ran.append(check.id)
            return block("it is not so") if check.id in harness.failing else ok("it is so")

        return replace(check, run=run, blocks=True, needs_target=False)

    monkeypatch.setattr(registry, "applicable_checks", lambda ids, *_: [noting(registry.CHECKS[id_]) for id_ in ids])
    return ran


def test_all_checks_run_and_are_recorded_although_the_first_one_fails(harness, ran):
    harness.failing = {min(app.PREPARATION), "backup-is-fresh", "vm-snapshot-is-fresh"}
    error = harness.run(advance("prepared"))
    assert isinstance(error, Blocked)
    assert [check for check in sorted(app.PREPARATION) if f"{check}:" in f"{error.what} {error.why}"] == sorted(harness.failing)
    assert sorted(ran) == sorted(app.PREPARATION)
    assert [record.check for record in harness.run(lambda engine: engine.subjects.journal.entry_checks("app/x"))] == sorted(ran)
    assert harness.run(lambda engine: engine.subjects.journal.transitions("app/x")) == []
    assert harness.values() == {"old": 0}


def test_only_the_declaration_decides_which_checks_run(harness, ran, monkeypatch):
    first, *others = app.ONE_BY_ONE.arrows
    monkeypatch.setattr(kinds.Apps, "lifecycle", app.ONE_BY_ONE._replace(arrows=(first._replace(checks=("volume-is-retained",)), *others)))
    harness.failing = {"backup-is-fresh"}
    assert harness.run(advance("prepared")).state == "prepared"
    assert ran == ["volume-is-retained"]


def test_refusal_names_each_rule_that_fails_and_no_check_runs(harness, ran):
    harness.plan = replace(PLAN, apps={"x": replace(APP, soak=3600.0), "y": replace(APP, name="y")})
    harness.run(advance("protected"))
    ran.clear()
    harness.plan = replace(harness.plan, apps={**harness.plan.apps, "x": replace(APP, soak=3600.0, needs=(Need("app/y", "prepared"),))})
    error = harness.run(advance("committed"))
    assert error.what == "app/x needs app/y prepared; it is planned"
    assert error.why.startswith("Also: app/x soaks until ")
    assert ran == []


def notes_of(harness, command):
    events = []
    assert isinstance(harness.run(lambda engine: command(Transitions(engine.subjects, events.append))), Refused)
    return [event["text"] for event in events if event["event"] == "note"]


def test_shorter_soak_is_reported_and_applies_to_the_next_move(harness, ran):
    harness.plan = replace(PLAN, apps={"x": replace(APP, soak=3600.0)})
    harness.run(advance("protected"))
    usual = notes_of(harness, advance("committed"))
    harness.plan = replace(PLAN, apps={"x": replace(APP, soak=0.0)})
    note = (
        "The plan now has a shorter soak for app/x, but a soak that has begun keeps its end. "
        "To commit earlier, roll the app back and move it again: migrate rollback app x"
    )
    assert notes_of(harness, advance("committed")) == [note, *usual]
    assert harness.run(rollback("prepared")).state == "prepared"
    assert harness.run(advance("committed")).state == "committed"


def test_guards_that_are_left_out_after_a_refusal_are_named(harness, ran):
    harness.plan = replace(PLAN, apps={"x": APP, "y": replace(APP, name="y", needs=(Need("app/x", "prepared"),))})
    assert notes_of(harness, lambda engine: engine.advance("app/y")) == [
        "The checks of the clusters did not run. To run them: migrate preflight app y"
    ]
    harness.failing = {"backup-is-fresh"}
    assert notes_of(harness, advance("prepared")) == []
    harness.failing = set()
    harness.run(advance("prepared"))
    harness.run(lambda engine: engine.subjects.journal.set_state("app/y", "prepared"))
    assert notes_of(harness, rollback("planned")) == ["Not checked for the rollback of app/x: rollback-is-safe"]


def test_preflight_reports_every_rule_and_keeps_its_exit_status(harness, ran):
    harness.plan = replace(PLAN, apps={"x": replace(APP, soak=3600.0), "y": replace(APP, name="y")})
    harness.run(advance("protected"))
    harness.plan = replace(harness.plan, apps={**harness.plan.apps, "x": replace(APP, soak=3600.0, needs=(Need("app/y", "prepared"),))})
    page = Preflight("app/x", [], rules=harness.run(lambda engine: rules_ahead(engine.subjects, engine.subjects.find("app/x"))))
    passes = {rule["rule"]: rule["passes"] for rule in page.document()["rules"]}
    assert passes == {"is-in-the-plan": True, "rollback-is-complete": True, "needs-are-met": False, "soak-is-over": False}
    screen = formats.render(page, "table", Terminal())
    assert "needs-are-met refuses the move at present: app/x needs app/y prepared; it is planned\n" in screen
    assert screen.endswith("Next: migrate advance app y\n")
    assert (page.blocked_by, page.warned_by) == ([], [])


def test_phase_names_each_done_when_check_that_fails(harness, monkeypatch):
    harness.plan = replace(PLAN, phases=(Phase("1-first", "", (), done_when=("same-ceph", "source-is-frozen")),))
    monkeypatch.setattr(registry, "check_by_id", lambda id_: replace(registry.CHECKS[id_], run=lambda _: block("it is not so")))
    error = harness.run(lambda engine: Phases(engine).advance())
    assert (error.what, error.why) == ("phase/1-first: same-ceph: it is not so", "Also: phase/1-first: source-is-frozen: it is not so")
    assert harness.run(lambda engine: engine.subjects.find("phase/1-first").state) == "open"


@pytest.mark.parametrize(
    ("command", "model", "guard"),
    [(advance("started"), forward.Advance, "needs-are-met"), (rollback("planned"), back.Rollback, "nobody-needs-it")],
)
def test_trigger_guards_records_acts_and_commits_in_this_order(harness, monkeypatch, command, model, guard):
    harness.run(advance("prepared"))
    stages = []
    rule, body = model.rules[guard]
    monkeypatch.setitem(model.rules, guard, (rule, lambda trigger: stages.append(guard) or body(trigger)))
    for owner, name in ((Journal, "begin"), (Execution, "run"), (Journal, "end_transition")):
        original = getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *args, _name=name, _original=original, **values: stages.append(_name) or _original(*args, **values))
    harness.run(command)
    assert stages == [guard, "begin", "run", "end_transition"]


@pytest.mark.parametrize("agrees", [True, False])
def test_step_is_resolved_only_if_the_operator_agrees(harness, monkeypatch, agrees):
    def killed(*_):
        raise toy_system.Killed

    def resolve(engine):
        journal = engine.subjects.journal
        with nullcontext() if agrees else pytest.raises(Usage, match=r"step 1\.1 was not confirmed"):
            engine.resolve(journal.row(1, 1), "done")
        return journal.row(1, 1).done_at is not None, journal.subject("app/x").state

    monkeypatch.setattr(harness.toy, "send", killed)
    monkeypatch.setattr(ConfirmingOperator, "confirm_typed", lambda *_: agrees)
    harness.run(advance("prepared"))
    assert harness.run(resolve) == (agrees, "planned")


def test_rule_cannot_be_replaced_without_a_mark():
    with pytest.raises(TypeError, match="replaces the rule soak-is-over"):
        type("Impatient", (Advance,), {"soak_is_over": lambda _: None})
