"""`migrate graph`."""

from __future__ import annotations

from typing import Any

import click

from portkey_migrate.cli import options, printing, run_command, subjects
from portkey_migrate.cli.subjects import kind_names
from portkey_migrate.report.diagram import Diagram, StateDiagram


@click.command("graph")
@subjects.argument()
@options.output("table", "json", "yaml", "name", "markdown")
@options.folders
def command(subject: tuple[str, ...], **values: Any) -> int:
    """Draws the states of a kind (`graph app`), or of one subject with its current state marked, as a Mermaid diagram.

    Without a subject it draws all kinds.
    """
    shared = run_command.shared_options(values)
    wanted = subjects.parse(subject, kind_alone=True)
    if wanted is None or wanted in kind_names():
        printing.result(Diagram(tuple(_diagram_of_kind(kind) for kind in ([wanted] if wanted else kind_names()))), shared.output)
        return 0
    diagram = _diagram_of_subject(shared, str(run_command.known_subject(shared, wanted)))
    run_command.warn_unverified(shared.state_folder)
    printing.result(Diagram((diagram,)), shared.output)
    return 0


def _diagram_of_kind(kind: str) -> StateDiagram:
    from portkey_migrate import kinds, state_machines

    life = kinds.lifecycle(kind, "")
    return StateDiagram(kind, "", life.states, state_machines.mermaid(kind, life))


def _diagram_of_subject(shared: run_command.SharedOptions, subject: str) -> StateDiagram:
    from portkey_migrate import kinds, session, state_machines

    plan, states = session.load_plan(shared.plan_folder), run_command.states(shared.state_folder)
    kind, name = subject.split("/", 1)
    method = run_command.recorded_methods(shared.state_folder).get(subject) or plan.method_of(subject)
    life = kinds.lifecycle(kind, method)
    used = _states_of(method, name)
    life = life.of(used) if used else life
    current = states.get(subject, life.first)
    return StateDiagram(subject, current, life.states, state_machines.mermaid(kind, life, current))


def _states_of(name: str, subject: str) -> tuple[str, ...]:
    """The states that a method uses. Empty if it is not built yet."""
    from portkey_migrate import kinds, recipes
    from portkey_migrate.model import App, Entry, Node, Task

    method = recipes.methods().get(name)
    if method is None:
        return ()
    entries: dict[str, Entry] = {"app": App(subject, name, (), 0.0, 0.0), "node": Node(subject, 100, "controlplane")}
    return tuple(kinds.typical_recipe(method, entries.get(method.kind, Task(subject, name))))
