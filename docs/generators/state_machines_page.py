"""The diagrams of all state machines. On the site, they replace docs/reference/state-machines.md."""

from collections.abc import Iterator

from portkey_migrate.commands.report.graph import state_diagram
from portkey_migrate.moves import kinds
from portkey_migrate.moves.state_machines.lifecycle import ADVANCE, Lifecycle
from portkey_migrate.moves.triggers import back, finish, forward, phase, without_steps
from portkey_migrate.moves.triggers.model import Model

_FIRED_BY = {
    "advance": "`migrate advance`",
    "rollback": "`migrate rollback KIND NAME`",
    "abort": "a failure before the switchover: the automatic rollback",
    "give-up": "`migrate advance task NAME`, if the rollback of a task with `volumes` has stopped",
    "waive": "`migrate rollback KIND NAME` with `--talos-is-off`, `--without-copy` or `--overwrite`",
    "complete": "`migrate rollback KIND NAME`, for the steps that were postponed while Talos was off",
    "continue": "`migrate advance`, if the operator has begun a rollback with the runbook",
    "resolve": "`migrate resolve ROW --as done`",
    "repeat": "`migrate advance`, if [a node has lost its configuration, or the plan corrects what has failed]"
    "(../trouble/troubleshooting.md#the-installation-of-talos-has-failed)",
    "reopen": "the rollback of an item of the phase",
    "reset": "`migrate pin --replace`, or the rollback of the last app that had stopped together with all others",
    "adopt": "`migrate adopt app NAME`",
    "forget": "`migrate forget app NAME`",
    "finish": "`migrate finish`",
}
_HEAD = """# The state machines

A subject changes its state only by a trigger. A trigger runs the guards on its arrow, records the transition with its rollback, runs the steps,
and commits the new state, in this order.

A guard is a [rule](#rules) of the engine or a [check](checks.md) of the clusters. The rules run first, and a refusal lists each one that fails.
If none does, all checks run, and each result is shown and recorded. Otherwise the command says which guards it has left out.
`migrate preflight KIND NAME` runs the rules and the checks of the next transition, whichever of them fail.

The diagrams show only the rules. [The table of checks](checks.md) says before which state each check runs, and `migrate graph app NAME` draws the
machine of one subject with both.

- A check that is only for a product or a kind of data is left out where it does not apply.
- If a method skips states, its arrow has the guards of all arrows that it replaces.
- No check runs on an arrow that leaves a state in which users are down. The checks that are needed then are steps of the recipe.
- The checks of a task are steps of its recipe. A task with `done: CHECK` runs that check.
- An interrupted transition runs its checks again, unless it has begun to change something after its last confirmation. An interrupted rollback
  continues without guards."""


def _machines(kind: str) -> Iterator[str]:
    """The usual machine of a kind, and each other one that a method or a strategy has."""
    yield f"## {kind}\n\n{_machine(kind, kinds.by_name(kind).lifecycle)}"
    for name, life in kinds.by_name(kind).by_method.items():
        yield f"### With the method `{name}`\n\n{_machine(kind, life)}"
    for strategy, life in kinds.by_name(kind).by_strategy.items():
        yield f"### With the strategy `{strategy}`\n\n{_variant(kind, life)}"


def _variant(kind: str, life: Lifecycle) -> str:
    """Only the way forward, if the other arrows are those of the usual machine."""
    usual = kinds.by_name(kind).lifecycle
    if [arrow for arrow in life.arrows if arrow.trigger != ADVANCE] != [arrow for arrow in usual.arrows if arrow.trigger != ADVANCE]:
        return _machine(kind, life)
    forward_only = life._replace(arrows=tuple(arrow for arrow in life.arrows if arrow.trigger == ADVANCE))
    return f"{_machine(kind, forward_only)}\n\nThe other triggers are as in [the usual machine](#{kind})."


def _machine(kind: str, life: Lifecycle) -> str:
    used = {state for arrow in life.arrows if arrow.trigger == ADVANCE for state in (*arrow.sources, arrow.dest)}
    arrows = tuple(arrow._replace(checks=()) for arrow in life.arrows)
    without_checks = life._replace(arrows=arrows).of(used)
    diagram = f"```mermaid\n{state_diagram(kind, without_checks)}\n```"
    staying = [f"`{arrow.trigger}` ({', '.join(arrow.guards)})" for arrow in life.arrows if not arrow.dest]
    return diagram + (f"\n\nWithout a change of state: {'; '.join(staying)}." if staying else "")


def page() -> str:
    members = [member for module in (forward, back, without_steps, phase, finish) for member in vars(module).values()]
    models = [member for member in members if isinstance(member, type) and issubclass(member, Model)]
    rules = sorted({rule for model in models for rule, _ in model.rules.values()})
    trigger_rows = "".join(f"\n| `{trigger}` | {fired_by} |" for trigger, fired_by in _FIRED_BY.items())
    rule_rows = "".join(f"\n| `{rule.name}` | {rule.meaning} |" for rule in rules)
    parts = [
        _HEAD,
        *(machine for kind in kinds.KINDS for machine in _machines(kind)),
        f"## Triggers\n\n| trigger | fired by |\n|---|---|{trigger_rows}",
        "## Rules\n\nA rule that connects to the clusters or asks the operator is left out after another one has refused.",
        f"| rule | condition |\n|---|---|{rule_rows}",
    ]
    return "\n\n".join(parts) + "\n"
