"""Writes the rollback runbook: the commands with which an operator can roll an app back without `migrate`, in the order that `migrate` uses."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from portkey_migrate.core.items import Check, Question, Undo
from portkey_migrate.core.model import Change
from portkey_migrate.core.ports import System
from portkey_migrate.core.steps import Step
from portkey_migrate.core.text import markdown, shell_line
from portkey_migrate.journal.rows import NewRow
from portkey_migrate.moves import registry, stored_items
from portkey_migrate.moves.rollback.copies_back import replication_back


def text(
    subject: str,
    to_state: str,
    command: str,
    rows: Sequence[NewRow],
    recorded_changes: Mapping[str, Change],
    systems: Mapping[str, System],
    world: str,
) -> str:
    """The runbook as markdown: for each step its command and the command that shows the result. `command`: the one that runs the same steps."""
    lines = [
        f"# Rollback of {subject} to {to_state}",
        "",
        f"Environment: {world}. `{command}` runs these steps. To run them without `migrate`, follow this order:",
        "",
    ]
    if clusters := sorted({replicating.cluster for replicating in map(replication_back, rows) if replicating is not None}):
        warning = f"Warning: no command here replicates cluster {markdown(', '.join(clusters))} back, so K3s would lack what was written on Talos."
        lines += [f"{warning} Dump its databases there before you begin, and restore them on K3s before the app starts.", ""]
    if any(row.item.get("effect") == "stops:target" for row in rows):
        lines += ["No command here carries a changed Secret, ConfigMap, workload or claim back. Make such changes on K3s before the app starts.", ""]
    if not rows:
        lines.append("There is nothing to undo.")
    for n, row in enumerate(rows, 1):
        item = stored_items.from_data(row.item)
        if isinstance(item, Check):
            lines += [f"{n}. Check: {registry.check_by_id(item.check).summary} (`{item.check}`)", ""]
            continue
        change = row.change or (item.manual_change(recorded_changes) if isinstance(item, Step) else None)
        if change is None:
            what = markdown(item.question) if isinstance(item, Question) else "only `migrate` needs this step, there is no command"
            lines += [f"{n}. {markdown(row.name)}: {what}", ""]
            continue
        lines += [f"{n}. {markdown(f'{row.name}: {change.ref}')}", ""]
        for check in item.required_checks if isinstance(item, Undo) else ():
            lines += [f"   First check: {registry.check_by_id(check).summary} (`{check}`)", ""]
        for check in item.only_if if isinstance(item, Undo) else ():
            lines += [f"   Only if this is true, else leave the object in place: {registry.check_by_id(check).summary} (`{check}`)", ""]
        step = item.step if isinstance(item, Undo) else item
        if isinstance(item, Undo) and item.step.sharing.is_with_apps:
            lines += ["   Leave this step out if another app that has begun its move needs the same object.", ""]
        own = step.manual_commands(change) if isinstance(step, Step) else None
        argvs = own if own is not None else systems[change.ref.system].manual_commands(change)
        lines += ["   ```", *(f"   {_command_line(argv)}" for argv in argvs), "   ```", ""]
    return "\n".join(lines) + "\n"


def _command_line(argv: Sequence[str]) -> str:
    """The command line. `sh -c LINE` is shown as LINE."""
    return argv[2] if list(argv[:2]) == ["sh", "-c"] else shell_line(argv)
