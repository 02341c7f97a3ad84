"""The text of `migrate report`, which the operator sends to the team as it is. It counts what it does not list."""

from collections.abc import Iterator
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.drawing.pages import MARK_COLUMN, NOTE_COLUMN, Block, Column, Command, Line, Table
from portkey_migrate.commands.report.status.status import served_by
from portkey_migrate.commands.report.team.team_page import TeamPage
from portkey_migrate.core import soaks
from portkey_migrate.core.text import count
from portkey_migrate.journal import waits

#: The states in which an app rests, for a team that does not run `migrate`.
_MEANINGS = {
    "prepared": "is ready to move",
    "protected": "runs on Talos and is being watched",
    "committed": "has completed its move",
    "reclaimed": "has completed its move",
}


class TeamReport(NamedTuple):
    """The team's page as text, or as a document for scripts."""

    page: TeamPage

    def names(self) -> list[str]:
        return self.page.report.names()

    def document(self) -> dict[str, Any]:
        page = self.page
        accepted = [{"rule": one.rule, "phase": one.phase, "message": one.message, "reason": one.reason} for one in page.accepted]
        return {**page.report.document(), "users": page.users.document(), "rollback": list(page.rollback), "acceptedWarnings": accepted}

    def blocks(self, *, wide: bool) -> list[Block]:
        out: list[Block] = []
        for section in (_head, _for_users, _coming, _apps, _progress, _risks):
            if blocks := [*section(self.page)]:
                out += [*blocks, Line()]
        return [*out, *_for_the_operator(self.page)]


def _head(page: TeamPage) -> Iterator[Block]:
    yield Line(f"Migration of {page.report.plan or 'the cluster'} from K3s to Talos, {page.date()} (time zone {page.zone})", strong=True)
    yield from map(Line, filter(None, (page.lab, words.untrusted(page.report.untrusted))))


def _for_users(page: TeamPage) -> Iterator[Block]:
    yield Line(f"{page.users.headline}.", strong=True)
    yield from (Line(sentence) for sentence in page.users.sentences if not page.report.untrusted)
    for down in page.users.down:
        until = f"is expected back by {page.clock(down.until)}." if down.until else f"the end is unknown. {down.why_unknown}"
        yield Line(f"{down.app} has been down since {page.clock(down.since)}, and {until} {down.notice or page.no_notice}")
    yield from map(Line, page.past)


def _coming(page: TeamPage) -> Iterator[Block]:
    if rows := tuple((move.app, page.when(move), move.notice or page.no_notice) for move in page.users.coming):
        yield Table((Column("MOVES NEXT"), Column("WHEN"), Column("WHAT USERS NOTICE", folds=True, below=True)), rows)


def _apps(page: TeamPage) -> Iterator[Block]:
    """The apps that have not begun are those that move next."""
    yield Line(page.report.headline, strong=True)
    yield from map(Line, page.report.sentences)
    if not page.begun:
        return
    columns = (MARK_COLUMN, *map(Column, ("APP", "STATE", "SERVED BY", "SINCE", "DOWN")), Column("BACK TO K3S", folds=True), NOTE_COLUMN)
    rows = ((app, page.clock(app.since) if app.since else "") for app in page.begun)
    yield Table(columns, tuple((app.symbol, app.name, app.state, served_by(app), since, app.down, app.back, app.note) for app, since in rows))
    states = {app.state for app in page.begun if app.symbol in "‖✔"}  # any other app is leaving its state
    if meanings := [f"A {state} app {meaning}." for state, meaning in _MEANINGS.items() if state in states]:
        yield Line(" ".join(meanings))
    for app in page.begun:
        yield from (Line(f"Last downtime of {app.name}: {text}.") for topic, text in app.facts if topic == waits.TOPIC and app.symbol != "✔")


def _progress(page: TeamPage) -> Iterator[Block]:
    rows = []
    for status, goal, reached, items in page.phases:
        done = f"{reached} of {items}" if items else ""
        rows.append((status.symbol, status.name, status.state, done, ". ".join(filter(None, (goal, status.note)))))
    if rows:
        yield Table((MARK_COLUMN, Column("PHASE"), Column("STATE"), Column("DONE"), Column("GOAL", folds=True, below=True)), tuple(rows))
    if page.nodes:
        on_talos = [node.name for node in page.nodes if node.symbol == "✔"]
        names = f": {', '.join(on_talos)}" if on_talos else ""
        yield Line(f"Talos runs on {len(on_talos)} of {count(len(page.nodes), 'node')}{names}.")
    for one in page.report.others:
        if one.symbol in "✖◐‖":
            yield Line(f"{one.subject} is in the state {one.state}{f': {one.note}' if one.note else ''}.", prefix=f"{one.symbol} ")
    yield from map(Line, soaks.sentences(page.report.seconds_left))


def _risks(page: TeamPage) -> Iterator[Block]:
    yield from map(Line, filter(None, (*page.rollback, page.plan_error)))
    yield from (Line(f"Accepted warning {warning.rule} ({warning.reason}): {warning.message}") for warning in page.accepted)


def _for_the_operator(page: TeamPage) -> list[Block]:
    warnings = f", {count(len(page.report.warnings), 'open warning')}" if page.report.warnings else ""
    details = Line(f"The operator can see all tasks{warnings} and the details of each app with: migrate status -o wide")
    return [details, *(Command(command, note, "Next command:") for command, note in page.report.next[:1])]
