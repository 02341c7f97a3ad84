"""What the users of the apps need to know: what is down and until when, what moves next, and what they will notice.

These texts name no cluster, state or step. `tell:` in the plan says what users notice.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta, tzinfo
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.status.status import Report, SubjectStatus
from portkey_migrate.core.model import NEW_NODE, Plan
from portkey_migrate.core.plan.times import next_opening
from portkey_migrate.core.text import count, duration, listed
from portkey_migrate.journal import outages
from portkey_migrate.moves.kinds import lifecycle

#: An outage that ended earlier is only in the history.
_RECENT = timedelta(days=1)
_MOST_RECENT = 3
#: More would hide the first part of the page on a phone.
_MOST_NEXT = 3


class DownApp(NamedTuple):
    """An app that users cannot reach."""

    app: str
    since: datetime
    until: datetime | None  # the planned end; None: unknown
    why_unknown: str
    notice: str  # what users notice; "": the plan does not say it


class PastOutage(NamedTuple):
    """An outage that has ended."""

    app: str
    since: datetime
    until: datetime


class ComingMove(NamedTuple):
    """An app whose users have not been moved yet."""

    app: str
    notice: str
    now: bool = False  # it is being moved
    earliest: datetime | None = None  # None: no date is known


class UserNotices(NamedTuple):
    """The first part of the page."""

    state: str  # up | down | unknown
    headline: str
    sentences: tuple[str, ...]
    down: tuple[DownApp, ...]
    past: tuple[PastOutage, ...]
    undone: tuple[str, ...]  # apps that were moved back after such an outage
    coming: tuple[ComingMove, ...]
    earlier: int = 0  # recent outages that `past` has no room for

    @property
    def next(self) -> tuple[ComingMove, ...]:
        """The next moves that users notice. If the plan has no text for any, simply the next ones."""
        return tuple([move for move in self.coming if move.notice] or self.coming)[:_MOST_NEXT]

    @property
    def later(self) -> tuple[ComingMove, ...]:
        return tuple(move for move in self.coming if move not in self.next)

    def document(self) -> dict[str, Any]:
        return {
            "state": self.state,
            "headline": self.headline,
            "down": [
                {"app": app.app, "since": words.utc(app.since), "expectedUntil": words.utc(app.until), "notice": app.notice} for app in self.down
            ],
            "next": [{"app": move.app, "now": move.now, "earliest": words.utc(move.earliest), "notice": move.notice} for move in self.coming],
        }


def build(report: Report, plan: Plan | None, moves: Mapping[str, Sequence[Any]], parked: frozenset[str], now: datetime) -> UserNotices:
    """`moves`: the transitions of each subject. `parked`: the subjects whose move waits for the operator."""
    running = bool(report.holder)
    down = [_down(app, plan, running=running and app.subject not in parked, now=now) for app in report.apps if app.down_since is not None]
    down.sort(key=lambda outage: outage.since)
    uncertain = [app.name for app in report.apps if app.down_since is None and (app.subject in parked or not (app.confirmed or running))]
    ended = [
        PastOutage(app.name, outage.since, outage.until)
        for app in report.apps
        for outage in outages.outages(moves.get(app.subject, ()))
        if outage.until is not None and now - outage.until < _RECENT
    ]
    past = sorted(ended, key=lambda outage: outage.until, reverse=True)[:_MOST_RECENT]
    coming = tuple(_coming(report, plan, moves, now))
    state, headline = _headline(report, [outage.app for outage in down], uncertain, coming)
    undone = tuple(app.name for app in report.apps if app.serves == "K3s" and any(outage.app == app.name for outage in past))
    sentences = _sentences(report, down, uncertain)
    if running and _drains(moves):
        sentences.append("A node is being replaced, so apps may be unavailable for a moment.")
    return UserNotices(state, headline, tuple(sentences), tuple(down), tuple(past), undone, coming, len(ended) - len(past))


def clock(at: datetime, now: datetime, tz: tzinfo | None) -> str:
    """The time without seconds, with the day if it is not today."""
    local, local_now = at.astimezone(tz), now.astimezone(tz)
    return local.strftime("%H:%M" if local.date() == local_now.date() else "%a %-d %b, %H:%M")


def when(move: ComingMove, now: datetime, tz: tzinfo | None) -> str:
    """When an app moves, as far as it is known."""
    if move.now:
        return "Now"
    if move.earliest is None:
        return "No date yet"
    return "Any time from now" if move.earliest <= now else f"Not before {clock(move.earliest, now, tz)}"


def _notice(plan: Plan | None, app: str) -> str:
    """The text of the plan for users."""
    return plan.apps[app].tell if plan is not None and app in plan.apps else ""


def _down(status: SubjectStatus, plan: Plan | None, *, running: bool, now: datetime) -> DownApp:
    since = status.down_since or now
    planned = since + timedelta(seconds=status.budget) if status.budget else None
    why = ""
    if status.waits_for_talos:
        why = "" if planned is not None and planned > now else "It is taking longer than planned."
    elif not running:
        why = "The move has stopped. The operator has to continue it."
    elif planned is None:
        why = "The plan has no limit for this downtime."
    elif planned <= now:
        why = f"It is taking longer than the planned {duration(status.budget)}."
    return DownApp(status.name, since, None if why or planned is None else next_minute(planned), why, _notice(plan, status.name))


def next_minute(at: datetime) -> datetime:
    """Screens for users have no seconds, and `by 14:05` must not be earlier than 14:05:43."""
    return at + timedelta(minutes=1) - timedelta(seconds=at.second, microseconds=at.microsecond) if at.second or at.microsecond else at


def _coming(report: Report, plan: Plan | None, moves: Mapping[str, Sequence[Any]], now: datetime) -> list[ComingMove]:
    """In the order of the plan. An app that is down now is not listed."""
    out: list[ComingMove] = []
    soaking = {status.subject: status for status in (*report.apps, *report.phases) if status.soaks}
    waits = _soaks_before(plan, soaking) if plan is not None else {}
    for app in report.apps:
        moving = bool(report.holder) and any(move.ended is None and move.direction == "forward" for move in moves.get(app.subject, ()))
        if app.down_since is None and (app.serves == "K3s" or (moving and not app.confirmed)):
            name = app.name
            out.append(ComingMove(name, _notice(plan, name), moving, None if moving else _earliest(name, plan, waits.get(app.subject), now)))
    return sorted(out, key=lambda move: not move.now)


def _soaks_before(plan: Plan, soaking: Mapping[str, SubjectStatus]) -> dict[str, datetime]:
    """By subject: when the soaks of the items before it end. `migrate advance` waits for them."""
    out: dict[str, datetime] = {}
    ends: list[datetime] = []
    for phase in plan.phases:
        for row in phase.items:
            out.update((item.subject, max(ends)) for item in row if ends)
            before = [soaking[item.subject] for item in row if item.subject in soaking and soaking[item.subject].state != item.to]
            ends += [status.soak_until for status in before if status.soak_until is not None]
        own = soaking.get(phase.id)
        ends += [own.soak_until] if own is not None and own.soak_until is not None else []
    return out


def _earliest(app: str, plan: Plan | None, not_before: datetime | None, now: datetime) -> datetime | None:
    """The next window in which the downtime may begin, after the soaks before it. None: no date is known."""
    entry = plan.apps.get(app) if plan is not None else None
    if plan is None or entry is None or entry.window is None:
        return not_before
    start = max(not_before or now, now)
    return next_opening(entry.window, plan.timezone, start) or start


def _drains(moves: Mapping[str, Sequence[Any]]) -> bool:
    """Whether the Pods of a machine are moving to others: in its first transition from K3s, and when it leaves Talos."""
    open_ = [move for subject, known in moves.items() if subject.startswith("node/") for move in known if move.ended is None]
    return any(move.direction == "back" or (move.method != NEW_NODE and move.leaves == lifecycle("node", move.method).first) for move in open_)


def _headline(report: Report, down: Sequence[str], uncertain: Sequence[str], coming: Sequence[ComingMove]) -> tuple[str, str]:
    if report.untrusted:
        return "unknown", "It is unknown whether all apps are available"
    if down:
        return "down", f"{down[0]} is not available" if len(down) == 1 else f"{len(down)} apps are not available"
    if broken := [subject.partition("/")[2] for subject in report.not_working]:
        return "down", f"{broken[0]} did not answer at the last check" if len(broken) == 1 else f"{len(broken)} apps did not answer at the last check"
    if uncertain:
        return "unknown", f"{uncertain[0]} may not be available" if len(uncertain) == 1 else f"{len(uncertain)} apps may not be available"
    if report.apps and not coming:
        return "up", "All apps have moved, and none is down"
    return "up", "No app is down"


def _sentences(report: Report, down: Sequence[DownApp], uncertain: Sequence[str]) -> list[str]:
    if report.untrusted:
        return [words.untrusted(report.untrusted)]
    out = []
    if uncertain:
        out.append(f"Nobody has checked yet whether users can reach {listed(list(uncertain))}. The operator has to continue the move.")
    others = sum(report.totals.get("app", {}).values()) - len(down) - len(uncertain)
    if down and others > 0:
        out.append(
            f"The migration has not stopped the other {count(others, 'app')}." if others > 1 else "The migration has not stopped the other app."
        )
    return out
