"""The scenarios of apps: which checks have to detect each, and what else has to hold after a refusal."""

from pathlib import Path
from typing import Any

from portkey_migrate.commands.rehearsal.rehearse import example_world
from portkey_migrate.core.checks import CheckDefinition
from portkey_migrate.core.items import Check, Confirm
from portkey_migrate.core.model import App
from portkey_migrate.core.model.tasks import ROLLING
from portkey_migrate.journal import read
from portkey_migrate.journal.queries import ReadOnlyJournal
from portkey_migrate.lab import app_facts
from portkey_migrate.lab.scenarios import catalog as scenarios
from portkey_migrate.lab.worlds import catalog as worlds
from portkey_migrate.moves import kinds, registry
from portkey_migrate.moves.methods import METHODS


def checks_by_scenario(method: str) -> dict[str, list[CheckDefinition]]:
    """Scenario → the checks that must detect it, among those that apply to an app of this method."""
    in_recipe = recipe_checks(method)
    entry_checks = entry_checks_of(method)
    out: dict[str, list[CheckDefinition]] = {}
    for check in registry.CHECKS.values():
        if not check.scenario:
            continue
        scenario = scenarios.registry()[check.scenario]
        is_met = (not scenario.methods or method in scenario.methods) and scenario.strategy in ("", ROLLING)
        if (check.id in in_recipe or check.id in entry_checks) and is_met:
            out.setdefault(check.scenario, []).append(check)
    return dict(sorted(out.items()))


def scenarios_of(subject: str, method: str) -> list[str]:
    """The scenarios that change something for this app."""
    has = app_facts.features(worlds.facts(example_world(subject)), subject.partition("/")[2])
    return [name for name in checks_by_scenario(method) if has.issuperset(scenarios.registry()[name].needs)]


def entry_checks_of(method: str) -> set[str]:
    """The checks on all arrows that a method takes."""
    method_definition = METHODS[method]
    life = kinds.lifecycle_of(method_definition, App("n", method, (), 0.0, 0.0))
    return {check.id for state in life.states for check in registry.applicable_checks(life.checks_before(state), [method_definition.guarantee.data])}


def recipe_checks(method: str) -> set[str]:
    """All checks that the recipe of a method names, including those before an attempt."""
    method_definition, app = METHODS[method], App("n", method, (), 0.0, 0.0)
    inventory = kinds.by_name(method_definition.kind).typical(app.name, method_definition.guarantee.data)
    items = [
        item
        for recipe in (method_definition.forward(app, inventory), method_definition.back(app, inventory))
        for state in recipe.values()
        for item in state
    ]
    out = set(method_definition.rollback_checks)
    for item in items:
        out |= {item.check} if isinstance(item, Check) else set()
        out |= {*getattr(item, "required_checks", ()), *getattr(item, "only_if", ())}
    return out


def checks_before_outage(method: str) -> set[str]:
    """Checks before the outage: all entry checks, and the recipe's checks before its `Confirm`. For a method without an outage, all checks."""
    method_definition = METHODS[method]
    entry_checks = entry_checks_of(method)
    if not method_definition.outage_states:
        return entry_checks | recipe_checks(method)
    items = [item for state in kinds.typical_recipe(method_definition, App("n", method, (), 0.0, 0.0)).values() for item in state]
    confirm_index = next(n for n, item in enumerate(items) if isinstance(item, Confirm))
    return entry_checks | {item.check for item in items[:confirm_index] if isinstance(item, Check)}


def refusal_errors(document: dict[str, Any], expected_checks: list[CheckDefinition], state: Path, subject: str) -> list[str]:
    """What is wrong with the result of a scenario.

    A check that names the scenario must detect it, and no write may be lost or have two writers.

    Before the outage, the check refuses and users notice nothing. During the outage or a rollback, the command ends with status 6 or 7. A check
    that only warns is recorded, and the move continues.
    """
    names = [check.id for check in expected_checks]
    in_outage = (not set(names) & checks_before_outage(_method(subject, document))) or _scenario_state(document) not in ("", "planned", "prepared")
    errors: list[str] = []
    if document["verdict"] == "clean" and not document["blocked_by"]:
        if not has_warning(state, subject, names):
            errors.append(f"not detected by {' or '.join(names)}")
        return errors
    if not set(names) & {*document["blocked_by"][:1], *first_refusals(state, subject, str(document["request"]["scenario"]))}:
        errors.append(f"{document['verdict']}, refused by {document['blocked_by']} and not by {' or '.join(names)}")
    for app in document["apps"]:
        if app["lost_writes"] or app["double_writer_seconds"]:
            errors.append(f"{app['name']}: {app['lost_writes']} lost, two writers for {app['double_writer_seconds']} s")
        if app["outage_seconds"] and not in_outage:
            errors.append("users noticed an outage")
    if document["crashes"]["double_effects"]:
        errors.append("a step took effect more than once")
    if not in_outage:
        errors += document["reasons"]
    return errors + _transition_errors(state, subject)


def _method(subject: str, document: dict[str, Any]) -> str:
    return next(str(app["method"]) for app in document["apps"] if f"app/{app['name']}" == subject)


def _scenario_state(document: dict[str, Any]) -> str:
    """The state in which the scenario was applied."""
    return str(scenarios.registry()[document["request"]["scenario"]].after or "")


#: Scenarios that another check detects first: the step that scales down already waits for the Pods to end.
MASKED = {
    "node-frozen-400": ("scale-to-0", "source-is-quiet"),
    "target-pod-lingers": ("undo-scale-up:target", "target-is-quiet"),
}


def first_refusals(state: Path, subject: str, scenario: str) -> list[str]:
    """What refused first if a rollback followed: the reason of the rollback, and the check that MASKED lists for this scenario."""
    if not (state / "journal.db").exists():
        return []
    moves = ReadOnlyJournal(state).transitions(subject)
    reasons = [move.why.partition(":")[0] for move in moves if move.direction == "back" and move.by_itself]
    guard, check = MASKED.get(scenario, ("", ""))
    if guard and any(move.error.startswith(guard) for move in moves):
        reasons.append(check)
    return reasons


def has_warning(state: Path, subject: str, names: list[str]) -> bool:
    """Whether the journal has a warning of one of these checks, as an entry check or in a recipe."""
    journal = ReadOnlyJournal(state)
    rows = [row for move in journal.transitions(subject) for row in journal.rows(move.id)]
    warnings = [row for row in rows if row.result is not None and row.result.verdict == "warn"]
    in_recipes = any(row.name.partition("#")[0] in names or row.result.values.get("check") in names for row in warnings if row.result is not None)
    with read.reading(state / "journal.db") as db:
        as_entry_checks = db.execute("SELECT DISTINCT \"check\" FROM check_results WHERE subject = ? AND verdict = 'warn'", (subject,)).fetchall()
    return in_recipes or any(name in names for (name,) in as_entry_checks)


def _transition_errors(state: Path, subject: str) -> list[str]:
    """After a refusal no transition may go forward, and none may be left open unless it waits for the operator."""
    if not (state / "journal.db").exists():
        return []
    moves = ReadOnlyJournal(state).transitions(subject)
    forward_ids = [
        move.id for n, move in enumerate(moves) if move.direction == "forward" and any(earlier.direction == "back" for earlier in moves[:n])
    ]
    errors = [f"transition {id_} went forward after the refusal" for id_ in forward_ids]
    snapshot = read.load(state, page=None)
    open_transitions = [move.transition for move in snapshot.open if move.transition.subject == subject] if snapshot is not None else []
    return errors + [f"transition {transition.id} is open, and not parked" for transition in open_transitions if transition.outcome != "parked"]
