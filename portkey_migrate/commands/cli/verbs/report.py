"""`migrate report`."""

import click

from portkey_migrate.commands.cli import options, printing
from portkey_migrate.commands.cli.run_command import SharedOptions, Verb
from portkey_migrate.commands.report.drawing import formats
lazy from portkey_migrate.commands.cli.team_status import TeamStatus
lazy from portkey_migrate.commands.report.team.team_report import TeamReport
lazy from portkey_migrate.commands.web import html

HTML = "html"


@click.command("report", cls=Verb)
@click.option("-o", "--output", type=click.Choice([*formats.names(), HTML]), default="markdown", show_default=True, help="Output format.")
@options.utc
@options.folders
def command(shared: SharedOptions) -> None:
    """Prints a report for your team: what is down, what has moved, what moves next, and what users will notice.

    Markdown is for a ticket or a chat. HTML is one file that needs no network: migrate report -o html > status.html

    Times are in the time zone of the plan.
    """
    page = TeamStatus(shared).page()
    if shared.output == HTML:
        printing.document(html.page(page))
    else:
        printing.result(TeamReport(page), shared.output)
