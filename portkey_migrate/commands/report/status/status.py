"""`migrate status` and `migrate report`. They use only the journal."""

import textwrap
from collections.abc import Callable, Mapping, Sequence
from datetime import datetime, tzinfo
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing import fixes as drawing_fixes
from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.drawing.pages import MARK_COLUMN, NOTE_COLUMN, Block, Column, Command, Line, Rule, Table, Verbatim
from portkey_migrate.commands.report.status import open_warnings
from portkey_migrate.commands.report.status.serving import RollbackEnd
from portkey_migrate.core import soaks
from portkey_migrate.core.hints import Fix, arguments
from portkey_migrate.core.model.tasks import ALL_AT_ONCE
from portkey_migrate.core.model.trials import TrialResult
from portkey_migrate.core.text import count
from portkey_migrate.journal.open_warnings import OpenWarning

_WORDS = {"✔": "done", "◐": "moving", "‖": "waiting", "✖": "needs you", "○": "not begun"}
_SUBJECT_COLUMNS = (MARK_COLUMN, Column("SUBJECT"), Column("STATE"), NOTE_COLUMN)
_IN_A_DOWNTIME = ("rollback", "backup")  # topics of facts; the headline says where the data is
_MOST_IN_A_DOWNTIME = 4  # rows, each of which can take three lines
_SINCE = Column("SINCE")
_LONGEST_TITLE = 24  # a longer name would leave no room for the details beside it
_ALL_DETAILS = "All details: migrate status -o wide"


class SubjectStatus(NamedTuple):
    """The current state of one subject."""

    subject: str
    state: str
    symbol: str  # ✔ done · ◐ moving · ‖ waiting · ✖ needs the operator, or was rolled back · ○ not started
    serves: str  # K3s | Talos | nobody; "" for subjects that are not apps
    confirmed: bool = True  # whether a check has confirmed that users reach it on that cluster
    down: str = ""  # "38s (limit 5m)"
    back: str = ""  # how it can be rolled back
    note: str = ""  # what it does, waits for, or why it stopped
    method: str = ""
    phase: str = ""
    since: datetime | None = None
    soak_until: datetime | None = None
    down_since: datetime | None = None
    down_seconds: float = 0.0  # of the newest outage, finished or not
    budget: float = 0.0
    waits_for_talos: bool = False  # it has stopped like all others, until all machines run Talos
    facts: tuple[tuple[str, str], ...] = ()  # (topic, text) about its data
    fixes: tuple[Fix, ...] = ()  # lines to commit or to type after a refusal, prose is folded, commands are not
    prepared: bool = False  # a rollback without `--to` changes nothing more
    first: str = ""  # the state of a complete rollback
    soaks: bool = False  # only time opens its gate
    refused: bool = False  # a check has refused its latest move
    has_failed: bool = False  # its latest move was rolled back automatically
    routed: str = ""  # like `serves`; for an app that is down, the cluster to which its route leads
    rollback_end: RollbackEnd | None = None  # since when it can no longer be rolled back without loss
    strategy: str = ""
    trial: TrialResult | None = None  # of a prepared app
    stopped_by: str = ""  # the relocation for which an app is down
    is_early: bool = False  # it has failed, or has begun, before its turn in the plan

    @property
    def name(self) -> str:
        return self.subject.partition("/")[2]

    @property
    def moved_as(self) -> str:
        """The subject whose commands end its downtime."""
        return self.stopped_by or self.subject


def waiting_apps(apps: Sequence[SubjectStatus], now: datetime | None, tz: tzinfo | None) -> str:
    """`4 apps have been down since 14:01:29 (2h, limit 8h)`."""
    longest = max(apps, key=lambda one: one.down_seconds)
    since = longest.down_since
    assert since is not None  # noqa: S101 (an app that waits is down)
    down = words.down_since(since, now or since, tz, longest.down_seconds, longest.budget, "has" if len(apps) == 1 else "have")
    return f"{count(len(apps), 'app')} {down}"


def _own_commands(subject: str) -> str:
    return f"`migrate advance {arguments(subject)}` or `migrate rollback {arguments(subject)}`"


class Report(NamedTuple):
    """The journal as a page."""

    plan: str
    world: str
    state_folder: str  # the folder of the journal
    now: datetime | None  # for the lab the newest time in the journal, because the lab has its own clock
    headline: str
    sentences: list[str]
    phases: list[SubjectStatus]
    apps: list[SubjectStatus]
    others: list[SubjectStatus]  # subjects of other kinds that have started
    totals: dict[str, dict[str, int]]
    serving: dict[str, int]  # by cluster: the number of apps
    next: list[tuple[str, str]]
    holder: dict[str, Any]
    clusters: dict[str, str]
    subjects: int
    tz: tzinfo | None = None
    products: str = ""  # of both clusters
    untrusted: str = ""  # why no command acts on this journal
    not_working: tuple[str, ...] = ()  # the moved apps that did not answer `migrate guard`
    seconds_left: float | None = None  # None: unknown
    interrupted: Mapping[str, str] = {}  # by subject: the one of `sentences` about its move, if the command has died
    can_return: bool = True  # no disk with K3s is known to be erased
    warnings: Sequence[OpenWarning] = ()

    def down(self) -> dict[str, str]:
        """A sentence for each app that is down, the longest outage first, and one for all that wait for the machines."""
        waiting = [one for one in self.apps if one.waits_for_talos]
        down = sorted((one for one in self.apps if one not in waiting), key=lambda one: -one.down_seconds)
        together = "`migrate advance` or `migrate rollback all`" if self.can_return else "the only way forward is `migrate advance`"
        sentences = {"all": f"{waiting_apps(waiting, self.now, self.tz)}: {together}."} if waiting else {}
        return sentences | {
            app.subject: f"{app.subject} {words.down_since(app.down_since, self.now or app.down_since, self.tz, app.down_seconds, app.budget)}:"
            f" {together if app.strategy == ALL_AT_ONCE else _own_commands(app.moved_as)}."
            for app in down
            if app.down_since is not None
        }

    def names(self) -> list[str]:
        return [one.subject for one in (*self.phases, *self.apps, *self.others)]

    def document(self) -> dict[str, Any]:
        return {
            "kind": "Report",
            "plan": self.plan,
            "world": self.world,
            "products": self.products,
            "state": self.state_folder,
            "untrusted": self.untrusted,
            "asOf": words.utc(self.now),
            "headline": self.headline,
            "sentences": self.sentences,
            "phases": [_document(one) for one in self.phases],
            "apps": [_document(one) for one in self.apps],
            "others": [_document(one) for one in self.others],
            "warnings": [{"subject": warning.subject, "topic": warning.topic, "why": warning.text} for warning in self.warnings],
            "totals": self.totals,
            "durationSeconds": self.seconds_left,
            "holder": self.holder,
            "clusters": self.clusters,
            "subjects": self.subjects,
            "next": [{"command": command, "note": note} for command, note in self.next],
        }

    def blocks(self, *, wide: bool) -> list[Block]:
        out: list[Block] = [Line(self.head)]
        out += [Line(sentence) for sentence in (words.world(self.world), words.untrusted(self.untrusted)) if sentence]
        down = sorted((one for one in self.apps if one.down_since is not None), key=lambda one: -one.down_seconds)
        if down and not wide:
            return [*out, *self._downtime(down), *self.next_blocks()]
        out.append(Line(self.headline, strong=True))
        if wide and self.products:
            out.append(Line(f"Products: {self.products}."))
        out += [Line(sentence) for sentence in (*self.sentences, *soaks.sentences(self.seconds_left))]
        if self.phases:
            out += [Line(), self._phases(wide=wide)]
        shown = self.apps if wide else self._current_apps()
        if self.apps:
            out += [Line(), self._apps(shown, wide=wide)]
        for one in shown:
            if one.facts and (wide or one.symbol == "✖"):
                out += [Line(), details_table(one.name, one.facts)]
        for one in [*shown, *self.others]:
            if one.fixes:
                out += [Line(), Line(f"To fix {one.subject}:"), *fix_blocks(one.fixes)]
        if self.others:
            out += [Line(), self._others(wide=wide)]
        return [*out, *open_warnings.blocks(self.warnings, wide=wide), *self.next_blocks()]

    def next_blocks(self) -> list[Block]:
        commands = [Command(command, note, "Next:" if n == 0 else "or:  ") for n, (command, note) in enumerate(self.next)]
        return [Line(), *commands] if commands else []

    def _downtime(self, down: Sequence[SubjectStatus]) -> list[Block]:
        """Only what the operator needs to end it, on one screen of 24 lines. `down`: the longest downtime first."""
        moving = [one for one in down if not one.waits_for_talos]
        others = [one for one in (*self.apps, *self.others) if one.symbol in "✖◐" and one.down_since is None]
        out: list[Block]
        if len(moving) > 1:  # the headline and the sentences would have some lines for each app
            out = [Line(f"{waiting_apps(down, self.now, self.tz)}.", strong=True)]
            out += [Line(sentence) for sentence in self.sentences if sentence not in self.interrupted.values()]
            return [*out, *_briefly([*moving, *others])]
        out = [Line(self.headline, strong=True), *map(Line, self.sentences)]
        if not moving:
            return [*out, *_briefly(others)]
        app = moving[0]
        is_described = app.moved_as in self.interrupted
        facts = (*([] if is_described or not app.note else [("now", app.note)]), *(fact for fact in app.facts if fact[0] in _IN_A_DOWNTIME))
        if facts:
            out += [Line(), details_table(app.name, facts)]
        return [*out, Line(_ALL_DETAILS, prefix=" ")]

    @property
    def head(self) -> str:
        """The first line: which journal this is, and of which time."""
        parts = [self.plan or "not started", "K3s -> Talos"]
        if self.now is not None:
            parts.append(f"as of {words.moment(self.now, self.tz)}")
        return "   ".join([*parts, self.state_folder])

    def _phases(self, *, wide: bool) -> Table:
        """The last closed phase, the open ones and the next one. The other closed and pending phases are only counted."""
        shown = [one for one in self.phases if wide or one.state not in ("closed", "pending")]
        closed = [one for one in self.phases if one.state == "closed"]
        pending = [one for one in self.phases if one.state == "pending"]
        rows = [(one.symbol, one.name, one.state, one.note) for one in shown]
        if not wide:
            rows = [("✔", one.name, one.state, "") for one in closed[-1:]] + rows
            rows += [("○", one.name, one.state, one.note) for one in pending[:1]]
            left = {word: self.totals.get("phase", {}).get(word, 0) - 1 for word in ("closed", "pending")}
            counted = [f"{number} more {word}" for word, number in left.items() if number > 0]
            rows += [("", ", ".join(counted), "", "")] if counted else []
        return Table((MARK_COLUMN, Column("PHASE"), Column("STATE"), NOTE_COLUMN), tuple(rows))

    def _others(self, *, wide: bool) -> Block:
        """Subjects that are done are only counted, unless there is something to say about them."""
        shown = [one for one in self.others if wide or one.symbol != "✔" or one.note]
        rest = len(self.others) - len(shown)
        counted = f"{rest}{' more' if shown else ''} {'task or node' if rest == 1 else 'tasks and nodes'} done"
        if not shown:
            return Line(counted, prefix="    ")
        rows: list[tuple[str, ...] | Rule] = [(one.symbol, one.subject, one.state, one.note) for one in shown]
        return Table(_SUBJECT_COLUMNS, (*rows, Rule(f"   {counted}")) if rest else tuple(rows))

    def _current_apps(self) -> list[SubjectStatus]:
        """What is happening, the app that was completed last, and the next one."""
        done = max((one for one in self.apps if one.symbol == "✔" and one.since), key=lambda one: str(words.utc(one.since)), default=None)
        following = next((one for one in self.apps if one.symbol == "○"), None)
        shown = [one for one in self.apps if one in (done, following) or one.symbol in "✖◐‖" or (one.note and one.symbol != "✔")]
        if sum(self.serving.values()) == len(self.apps) == len(shown) + 1:  # counting a single app would save no line
            shown = list(self.apps)
        return [one._replace(note="next") if one is following and not one.note else one for one in shown]

    def _apps(self, shown: list[SubjectStatus], *, wide: bool) -> Table:
        empty = [column.title for column, cell in _COLUMNS.items() if column.title in _ONLY_IF_FILLED and not any(map(cell, shown))]
        columns = tuple(column for column in _COLUMNS if wide or column.title not in (*_ONLY_WIDE, *empty))
        cells = {**_COLUMNS, _SINCE: self.since}
        rows = [tuple(cells[column](one) for column in columns) for one in shown]
        rest = self._not_shown(shown)
        return Table(columns, (*rows, Rule(f"   {rest}")) if rest else tuple(rows))

    def since(self, one: SubjectStatus) -> str:
        return words.clock(one.since, self.now or one.since, self.tz) if one.since else "-"

    def _not_shown(self, shown: list[SubjectStatus]) -> str:
        """The other apps by cluster: `27 more on K3s`."""
        left = {cluster: total - sum(one.routed == cluster for one in shown) for cluster, total in self.serving.items()}
        places = {"K3s": "on K3s", "Talos": "on Talos"}
        return ", ".join(f"{number} more {places.get(cluster, 'on an unknown cluster')}" for cluster, number in left.items() if number > 0)


def _briefly(subjects: Sequence[SubjectStatus]) -> list[Block]:
    """The first ones, those that need the operator before all others."""
    shown = sorted(subjects, key=lambda one: one.symbol != "✖")[:_MOST_IN_A_DOWNTIME]
    rows = tuple((one.symbol, one.subject, one.state, textwrap.shorten(one.note, 140, placeholder=" ...")) for one in shown)
    more = f"{len(subjects) - len(shown)} more. " if len(subjects) > len(shown) else ""
    last = Line(more + _ALL_DETAILS, prefix=" ")
    return [Line(), Table(_SUBJECT_COLUMNS, rows), last] if rows else [last]


def served_by(one: SubjectStatus) -> str:
    served = "none" if one.serves == "nobody" else one.serves
    return served if one.confirmed else f"{served} (not confirmed)"


#: The columns of the table of apps, each with its cell. The note is last, because it can be shown below its row.
_COLUMNS: dict[Column, Callable[[SubjectStatus], str]] = {
    MARK_COLUMN: lambda one: one.symbol,
    Column("APP"): lambda one: one.name,
    Column("STATE"): lambda one: one.state,
    Column("SERVED BY"): served_by,
    Column("DOWN"): lambda one: one.down,
    Column("BACK TO K3S", folds=True): lambda one: one.back,
    Column("METHOD"): lambda one: one.method,
    Column("PHASE"): lambda one: one.phase,
    _SINCE: lambda _: "",  # its cell needs the time zone of the page
    NOTE_COLUMN: lambda one: one.note,
}
_ONLY_WIDE = ("METHOD", "PHASE", "SINCE")
_ONLY_IF_FILLED = ("DOWN", "BACK TO K3S", "NOTE")


def fix_blocks(lines: Sequence[Fix]) -> list[Block]:
    if any(line.text for line in lines):
        return [block for line in lines for block in drawing_fixes.blocks(line, "   ")]
    return [Verbatim(tuple(f"    {line}" for line in lines))]  # a part of a file


def details_table(name: str, details: Sequence[tuple[str, str]]) -> Table:
    """What is known about a subject, with one topic in each row."""
    half = _LONGEST_TITLE // 2
    title = f"{name[:half]}...{name[3 - half :]}" if len(name) > _LONGEST_TITLE else name
    return Table((Column(title.upper()), Column("DETAILS", folds=True)), tuple(details))


def _document(one: SubjectStatus) -> dict[str, Any]:
    return {
        "subject": one.subject,
        "state": one.state,
        "status": _WORDS[one.symbol],
        "serves": {"K3s": "source", "Talos": "target", "nobody": "none"}.get(one.serves),
        "back": one.back,
        "note": one.note,
        "method": one.method,
        "strategy": one.strategy,
        "phase": one.phase,
        "since": words.utc(one.since),
        "soakUntil": words.utc(one.soak_until),
        "downSince": words.utc(one.down_since),
        "downSeconds": round(one.down_seconds, 3),
        "downBudgetSeconds": one.budget,
        "losslessRollbackEnded": {"at": words.utc(one.rollback_end.at), "why": one.rollback_end.why} if one.rollback_end else None,
        "known": [{"about": topic, "said": text} for topic, text in one.facts],
        "fix": list(map(str, one.fixes)),
        **({"trial": {"result": one.trial.outcome, "startSeconds": one.trial.start_seconds}} if one.trial is not None else {}),
    }
