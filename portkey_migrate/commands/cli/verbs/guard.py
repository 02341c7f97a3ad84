"""`migrate guard`."""

import sys
from contextlib import suppress
from datetime import timedelta

import click

from portkey_migrate.commands.cli import options, printing
from portkey_migrate.commands.cli.run_command import SharedOptions, Verb
from portkey_migrate.commands.report.drawing.pages import Lines
from portkey_migrate.core.errors import Refused, Unreachable, Usage
from portkey_migrate.core.text import count
from portkey_migrate.journal.read import load
lazy from portkey_migrate.commands.cli.team_status import TeamStatus
lazy from portkey_migrate.commands.report.team import messages
lazy from portkey_migrate.commands.session.guard import Finding, Guard
lazy from portkey_migrate.commands.session.viewer import Viewer
lazy from portkey_migrate.journal import guard_file, seal

SOMETHING_IS_WRONG = 9
#: A window is announced this long before it opens.
_NOTICE = timedelta(days=1)


@click.command("guard", cls=Verb, busy="Checking the moved apps")
@options.clusters
@options.folders
def command(shared: SharedOptions) -> int:
    """Checks the apps that have moved, and notifies people once of each new finding. Run it from cron or a systemd timer.

    It finds an app that does not answer, that an interrupted command has left down, or that runs or is synced on K3s again. It finds changes
    that a rollback cannot carry back (such as a new image), outdated relays, and a soak that is over. It also announces the next window, one day
    ahead. It changes no cluster. Exit 9 as long as something is wrong.
    """
    seal.refuse_untrusted(shared.state_folder)
    if load(shared.state_folder) is None:
        with suppress(Refused, Unreachable, Usage), shared.view() as viewer:
            viewer.subjects.connect()  # raises `OtherJournal` if the journal was lost
        _show_on_terminal("No app has been moved.")
        return 0
    with shared.view() as viewer, guard_file.locked(shared.state_folder) as free:
        if not free:
            printing.notice(Lines(("Another `migrate guard` is running.",)))
            return 0
        guard = Guard(viewer, shared.state_folder, _show_finding)
        guard.run(_announcement(shared, viewer))
    if guard.problems:
        printing.notice(Lines(tuple(guard.problems)))
    if guard.is_wrong:
        if guard.errors:
            printing.notice(Lines(tuple(f"Not checked: {error.what}" for error in guard.errors)))
        return SOMETHING_IS_WRONG
    if guard.errors:
        raise guard.errors[0]
    if not guard.new:
        _show_on_terminal(f"{count(guard.checked, 'moved app')} checked, no problem")
    return 0


def _show_finding(finding: Finding) -> None:
    with suppress(OSError):  # people still have to be notified if the output is a full disk or a closed pipe
        printing.result(Lines((f"{finding.message.title}.", *finding.message.text.split("\n"))))
        sys.stdout.flush()
    printing.LIVE.show()


def _show_on_terminal(line: str) -> None:
    """Says that all is well. Not in a pipe, because cron sends every line as a mail."""
    if sys.stdout.isatty():
        printing.result(Lines((line,)))


def _announcement(shared: SharedOptions, viewer: Viewer) -> list[Finding]:
    """The next window of the apps that are prepared. Others cannot move in it yet."""
    now = viewer.subjects.ports.clock.now()
    page = TeamStatus(shared).page()
    prepared = {app.subject.partition("/")[2] for app in page.apps if app.prepared}
    found = messages.build_announcement(page.users.coming, viewer.plan, now, page.tz, prepared)
    if found is None or found.opens is None or not now < found.opens <= now + _NOTICE:
        return []
    return [Finding(f"window:{found.opens.isoformat()}:{','.join(sorted(app for app, _ in found.apps))}", found.message())]
