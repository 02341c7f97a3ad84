"""`migrate advance`."""

from __future__ import annotations

import click

from portkey_migrate.commands.cli import completion, options, run_command, subjects


@click.command("advance", cls=run_command.Verb)
@subjects.argument()
@click.option("--to", metavar="STATE", shell_complete=completion.states, help="Move to this state, also past a gate.")
@click.option("--dry-run", is_flag=True, help="Show every step with its undo and change nothing, like `migrate plan`.")
@options.of_a_change(events=True)
def command(subject: tuple[str, ...], to: str | None, dry_run: bool, shared: run_command.SharedOptions) -> int:  # noqa: FBT001 - click passes by keyword
    """Continues the open phase, or moves one subject, until a gate.

    After a crash, run the same command again to continue. An unfinished rollback is completed first.
    """
    wanted = run_command.known_subject(shared, subjects.parse(subject))
    if dry_run:
        from portkey_migrate.commands.cli.verbs import plan

        return plan.show(shared, wanted)
    return run_command.run("advance", shared, wanted, lambda session: session.advance(wanted, to))
