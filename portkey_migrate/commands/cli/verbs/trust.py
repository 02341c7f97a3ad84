"""`migrate trust`."""

from datetime import UTC

import click

from portkey_migrate.commands.cli import options, printing, run_command
from portkey_migrate.commands.report.drawing.pages import Lines
from portkey_migrate.core.errors import Usage
lazy from portkey_migrate.commands.report.trust import Contents
lazy from portkey_migrate.commands.session.session import Prompter
lazy from portkey_migrate.journal.acceptance import accept
lazy from portkey_migrate.systems.local.real import RealClock, RealIds


@click.command("trust", cls=run_command.Verb)
@options.confirmations
@options.output("table", "wide", "json", "yaml", "name")
@options.utc
@options.folders
def command(shared: run_command.SharedOptions) -> None:
    """Shows a journal that was not written on this computer, and accepts it.

    Commands refuse a journal from a repository, another computer or a backup, and one that another program has changed: it could make them delete
    objects that its author chose. To accept it, type the name of the plan, or give it with --confirm.
    """
    run_command.warn_unverified(shared.state_folder)
    plan = shared.plan()
    page = Contents.read(shared.state_folder, UTC if shared.utc else None)
    printing.result(page, shared.output)
    if page.untrusted:
        _accept(shared, plan.name)


def _accept(shared: run_command.SharedOptions, name: str) -> None:
    operator, hint = Prompter(shared.options(), None), f"migrate trust --confirm {name}"
    if not operator.can_answer(severe=True, name=name):
        raise Usage("the journal was not accepted: there is no terminal to type the name of the plan", hint=hint)
    if not operator.confirm_typed("Commands will use this journal from now on.", name):
        raise Usage("the journal was not accepted", hint=hint)
    accept(shared.state_folder, RealClock(), RealIds())
    printing.notice(Lines(("The journal is trusted now, and commands use it.", "Next: migrate status")))
