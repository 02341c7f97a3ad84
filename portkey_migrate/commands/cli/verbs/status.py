"""`migrate status`."""

import click

from portkey_migrate.commands.cli import journal_status, options, printing, subjects
from portkey_migrate.commands.cli.run_command import SharedOptions, Verb, known_subject
from portkey_migrate.commands.report.drawing.pages import Page
from portkey_migrate.core.errors import Usage
from portkey_migrate.core.hints import arguments
lazy from portkey_migrate.commands.report.status.subject_page import SubjectPage
lazy from portkey_migrate.systems.local.real import RealClock

_INTERVAL = 2.0  # seconds


@click.command("status", cls=Verb)
@subjects.argument()
@click.option("-w", "--watch", is_flag=True, help="Keep the screen up to date until Ctrl-C.")
@options.output()
@options.utc
@options.folders
def command(subject: tuple[str, ...], watch: bool, shared: SharedOptions) -> int:  # noqa: FBT001 - click passes by keyword
    """Shows what moves, what has moved and what is next; which cluster serves each app; and the next command. For one subject it shows all details.

    It contacts no cluster, so it also works while both clusters are down.
    """
    wanted = subjects.parse(subject)

    def page() -> Page:
        report = journal_status.read(shared.home, shared.state, utc=shared.utc, only=wanted or "")
        if wanted is None:
            return report
        found = next((status for status in (*report.apps, *report.phases, *report.others) if status.subject == wanted), None)
        if found is None:
            known_subject(shared, wanted)  # suggests the nearest name
            raise Usage(f"{wanted} has not begun", why="the journal has no entry for it", hint=f"migrate plan {arguments(wanted)}")
        return SubjectPage(report, found)

    if not watch:
        printing.result(page(), shared.output)
        return 0
    if not printing.redraws():
        raise Usage("--watch needs a terminal", hint="migrate status")
    try:
        while True:
            printing.screen(page(), shared.output)
            RealClock().sleep(_INTERVAL)
    except KeyboardInterrupt:
        return 0
