"""`migrate advance`."""

import click

from portkey_migrate.commands.cli import completion, options, run_command, subjects
lazy from portkey_migrate.commands.cli.verbs import plan


@click.command("advance", cls=run_command.Verb)
@subjects.argument()
@click.option("--to", metavar="STATE", shell_complete=completion.states, help="Move to this state, even past a gate.")
@click.option("--once", is_flag=True, help="Stop at the next gate or at the end of the phase, even on a terminal.")
@click.option("--dry-run", is_flag=True, help="Show every step with its undo and change nothing, like `migrate plan`.")
@options.of_a_change(events=True)
def command(subject: tuple[str, ...], to: str | None, *, once: bool, dry_run: bool, shared: run_command.SharedOptions) -> int:
    """Continues the plan, or moves one subject to its next gate.

    On a terminal, it follows the plan until you have to wait, and asks before each downtime. With -y, --confirm or --no-input, with
    machine-readable output, or without a terminal, it stops at the next gate or at the end of the phase.

    After a crash, run the same command again to continue. An unfinished rollback is completed first.
    """
    wanted = run_command.known_subject(shared, subjects.parse(subject))
    if dry_run:
        return plan.show(shared, wanted)
    goes_on = shared.is_attended and not once
    return run_command.run("advance", shared, wanted, lambda session: session.advance(wanted, to, goes_on=goes_on))
