"""`migrate announce`."""

import click

from portkey_migrate.commands.cli import options, printing
from portkey_migrate.commands.cli.run_command import SharedOptions, Verb
from portkey_migrate.commands.report.drawing.pages import Lines
lazy from portkey_migrate.commands.cli.team_status import TeamStatus
lazy from portkey_migrate.commands.report.team import messages
lazy from portkey_migrate.journal import seal


@click.command("announce", cls=Verb)
@options.output()
@options.folders
def command(shared: SharedOptions) -> None:
    """Prints what users should know before the next window: when it is, which apps move, and what they will notice.

    The texts come from `tell:` in phases/apps.yaml. Times are in the time zone of the plan. It sends nothing.
    """
    seal.refuse_untrusted(shared.state_folder)  # its author could decide what people are told
    plan = shared.plan()  # an error of the plan is an error of this command
    page = TeamStatus(shared).page()
    found = messages.build_announcement(page.users.coming, plan, page.now, page.tz)
    printing.result(found if found is not None else Lines(("All apps have moved.",)), shared.output)
