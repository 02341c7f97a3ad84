"""`migrate history`."""

from contextlib import suppress
from datetime import UTC, datetime, timedelta

import click

from portkey_migrate.commands.cli import journal_status, options, printing, run_command, subjects
from portkey_migrate.commands.report.status.history import History
from portkey_migrate.core.errors import Usage
from portkey_migrate.core.plan import times
from portkey_migrate.journal.read import history, load


@click.command("history", cls=run_command.Verb)
@subjects.argument()
@click.option("--since", metavar="TIME", help="Only entries since a duration ago (2h, 3d) or since a date (2026-11-24).")
@options.output("table", "wide", "json", "yaml", "name", "markdown")
@options.utc
@options.folders
def command(subject: tuple[str, ...], since: str | None, shared: run_command.SharedOptions) -> None:
    """Lists every move with its time, operator and result, and the steps that failed. `-o wide` lists all steps."""
    run_command.warn_unverified(shared.state_folder)
    wanted = subjects.parse(subject)
    journal = load(shared.state_folder, page=None)
    if journal is not None and journal.subjects:
        subjects.require_known(wanted, [known.id for known in journal.subjects], lambda id_: run_command.journal_knows(shared.state_folder, id_))
    elif wanted is not None:  # without a journal, only the plan knows the names
        run_command.known_subject(shared, wanted)
    after = _parse_since(since, journal_status.now_of(journal, shared.state_folder))
    entries = history(shared.state_folder, wanted, after)
    world, untrusted = (journal.world, journal.untrusted) if journal is not None else ("", "")
    printing.result(History(wanted or "", entries, world, UTC if shared.utc else None, untrusted, after), shared.output)


def _parse_since(since: str | None, now: datetime) -> datetime | None:
    """`now`: by the clock of the journal, which in the lab is not the clock of this machine."""
    if since is None:
        return None
    with suppress(ValueError):
        return now - timedelta(seconds=times.seconds(since))
    try:
        return datetime.fromisoformat(since).astimezone(UTC)
    except ValueError:
        raise Usage(f"--since {since!r} is neither a duration nor a date", hint="migrate history --since 2h") from None
