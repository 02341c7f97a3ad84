"""`migrate graph`."""

import click

from portkey_migrate.commands.cli import options, printing, run_command, subjects
from portkey_migrate.commands.cli.subjects import KIND_NAMES
from portkey_migrate.commands.report.graph import Diagram, StateDiagram, state_diagram
from portkey_migrate.core.model import App, Entry, Node, Task
from portkey_migrate.moves.state_machines.lifecycle import Lifecycle
lazy from portkey_migrate.commands.cli import task_checks
lazy from portkey_migrate.moves import kinds, methods


@click.command("graph", cls=run_command.Verb)
@subjects.argument()
@options.output("table", "json", "yaml", "name", "markdown")
@options.folders
def command(subject: tuple[str, ...], shared: run_command.SharedOptions) -> None:
    """Draws the states and guards of a kind (`graph app`), or of one subject with its current state marked, as a Mermaid diagram.

    Without a subject it draws all kinds.
    """
    wanted = subjects.parse(subject, kind_alone=True)
    if wanted is None or wanted in KIND_NAMES:
        diagrams = tuple(map(_diagram_of_kind, [wanted] if wanted else KIND_NAMES))
    else:
        diagrams = (_diagram_of_subject(shared, str(run_command.known_subject(shared, wanted))),)
        run_command.warn_unverified(shared.state_folder)
    printing.result(Diagram(diagrams), shared.output)


def _diagram_of_kind(kind: str) -> StateDiagram:
    life = kinds.lifecycle(kind, "")
    return StateDiagram(kind, "", life.states, state_diagram(kind, life, among_steps=task_checks.of_kind(kind)))


def _diagram_of_subject(shared: run_command.SharedOptions, subject: str) -> StateDiagram:
    plan, snapshot = shared.plan(), run_command.trusted_snapshot(shared.state_folder)
    kind, name = subject.split("/", 1)
    known = next((known for known in snapshot.subjects if known.id == subject), None) if snapshot else None
    begun = known if snapshot and subject in snapshot.recorded else None
    life = _lifecycle_of(kind, begun.method if begun else plan.method_of(subject), begun.strategy if begun else plan.strategy_of(subject), name)
    current = known.state if known else life.first
    return StateDiagram(subject, current, life.states, state_diagram(kind, life, current, task_checks.of_task(plan.entry(subject))))


def _lifecycle_of(kind: str, method_name: str, strategy: str, name: str) -> Lifecycle:
    """The states and the checks of one method. All of its kind if this version does not know the method."""
    method = methods.method_for(method_name, strategy)
    if method is None:
        return kinds.lifecycle(kind, method_name)
    entries: dict[str, Entry] = {"app": App(name, method_name, (), 0.0, 0.0), "node": Node(name, 100, "controlplane")}
    life = kinds.lifecycle_of(method, entries.get(kind, Task(name, method_name)))
    applicable = {state: {check.id for check in kinds.entry_checks(method, life, state)} for state in life.states}
    arrows = (arrow._replace(checks=tuple(id_ for id_ in arrow.checks if id_ in applicable[arrow.dest])) for arrow in life.arrows)
    return life._replace(arrows=tuple(arrows))
