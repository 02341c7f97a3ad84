"""`migrate report` and `migrate serve`: the migration on one page, for users, then for the team, then for the operator.

It contains what the journal has recorded and what the plan says. What neither knows is shown as unknown.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime, tzinfo
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.plan import plan_items
from portkey_migrate.commands.report.status import status_page
from portkey_migrate.commands.report.status.serving import k3s_of
from portkey_migrate.commands.report.status.status import Report, SubjectStatus
from portkey_migrate.commands.report.team import user_notices
from portkey_migrate.commands.report.team.timeline import Timeline, build_timeline
from portkey_migrate.commands.report.team.user_notices import UserNotices
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model.tasks import ALL_AT_ONCE
from portkey_migrate.core.plan import rules
from portkey_migrate.core.text import MINUTE, count
from portkey_migrate.journal import outages
from portkey_migrate.journal.way_back import K3s
from portkey_migrate.moves.kinds import lifecycle
lazy from portkey_migrate.core.model import Plan
lazy from portkey_migrate.journal.guard_file import GuardRecord
lazy from portkey_migrate.journal.read import Snapshot

#: The clusters in the order of the map.
CLUSTERS = ("K3s", "Talos", "nobody", "unknown")
#: The order of the apps: those that need attention first.
_SYMBOLS = "✖◐‖✔"
NO_NOTICE = "The plan does not say what users notice."
_NO_PLAN = "Unknown, because the plan cannot be read."


class PhaseProgress(NamedTuple):
    status: SubjectStatus
    goal: str
    reached: int
    items: int  # 0: unknown, because the plan cannot be read


class TeamPage(NamedTuple):
    """The migration at one moment."""

    report: Report  # what `migrate status` shows
    users: UserNotices
    apps: tuple[SubjectStatus, ...]  # with those of the plan that the journal does not have yet
    phases: tuple[PhaseProgress, ...]
    nodes: tuple[SubjectStatus, ...]
    serving: Mapping[str, tuple[str, ...]]  # cluster → apps
    timeline: Timeline | None
    rollback: tuple[str, ...]  # how long apps can be rolled back
    accepted: Sequence[Any]  # plan.rules.PlanWarning
    open_warnings: int | None  # None: the plan cannot be read
    plan_error: str
    now: datetime
    tz: tzinfo | None

    @property
    def begun(self) -> list[SubjectStatus]:
        """The apps that were begun. Those that need attention come first."""
        begun = [app for app in self.apps if app.symbol in _SYMBOLS]
        return sorted(begun, key=lambda app: _SYMBOLS.index(app.symbol))

    @property
    def finished(self) -> frozenset[str]:
        """What a phone shows only on request: closed phases, and the apps and nodes that are done."""
        return frozenset(status.subject for status in (*self.apps, *self.nodes, *(phase.status for phase in self.phases)) if status.symbol == "✔")

    @property
    def past(self) -> list[str]:
        """For users who noticed an outage and look at the page afterwards."""
        out = []
        for outage in self.users.past:
            since = self.clock(outage.since)
            is_short = (outage.until - outage.since).total_seconds() < MINUTE
            period = f"at {since}, for less than a minute" if is_short else f"from {since} to {self.clock(outage.until)}"
            out.append(f"{outage.app} was down {period}.")
        if self.users.earlier:
            out.append(f"The last 24 hours had {count(self.users.earlier, 'earlier downtime')}.")
        return [*dict.fromkeys(out), *(f"The move of {app} was undone, and it runs on K3s again." for app in self.users.undone)]

    @property
    def no_notice(self) -> str:
        """What stands for a missing text about what users notice."""
        return _NO_PLAN if self.plan_error else NO_NOTICE

    @property
    def lab(self) -> str:
        return words.world(self.report.world)

    def date(self) -> str:
        return self.now.astimezone(self.tz).strftime("%a %-d %b %Y, %H:%M")

    @property
    def zone(self) -> str:
        """The time zone of the page, because the reader can be in another one."""
        return str(self.tz or self.now.astimezone().tzname())

    def clock(self, at: datetime) -> str:
        return user_notices.clock(at, self.now, self.tz)

    def when(self, move: user_notices.ComingMove) -> str:
        return user_notices.when(move, self.now, self.tz)


def build(
    snapshot: Snapshot | None,
    plan: Plan | None,
    *,
    now: datetime,
    state_folder: str,
    tz: tzinfo | None,
    plan_error: str = "",
    guard: GuardRecord | None = None,
) -> TeamPage:
    """`snapshot`: with all subjects, their past and all moves. `plan_error`: why there is no plan. `guard`: what `migrate guard` has found."""
    if snapshot is None:
        report, moves, parked = status_page.nothing_begun(state_folder, plan.name if plan else "", tz), {}, frozenset[str]()
    else:
        report = status_page.build(snapshot, state_folder=state_folder, now=now, tz=tz, guard=guard)
        moves = grouped((move.subject, move) for move in snapshot.moves)
        stopped = (move.transition for move in snapshot.open if move.transition.outcome == "parked")
        parked = frozenset(transition.subject for transition in stopped if not outages.is_commit(transition))
    has_ended = snapshot is not None and bool(snapshot.finish)
    nodes = [node for node in report.others if node.subject.startswith("node/")]
    known = report  # with the subjects of the plan
    if plan is not None:
        known = report._replace(apps=_with_planned(report.apps, plan, "app"), phases=_with_planned(report.phases, plan, "phase"))
        nodes = _with_planned(nodes, plan, "node")
    last = _last_k3s_node(plan, nodes) if plan is not None else None
    k3s = k3s_of(snapshot) if snapshot is not None else K3s.of((), frozenset())
    found = rules.warnings(plan) if plan is not None else []
    return TeamPage(
        report=report,
        users=user_notices.build(known, plan, moves, parked, now),
        apps=tuple(known.apps),
        phases=tuple(_phases(known, plan, snapshot)),
        nodes=tuple(nodes),
        serving={cluster: names for cluster in CLUSTERS if (names := tuple(app.name for app in known.apps if app.serves == cluster))},
        timeline=build_timeline(_by_phase(known.phases, [*nodes, *known.apps]), moves, now, tz),
        rollback=(*_rollback(known, k3s, last, plan, has_ended=has_ended), *_exceptions(known, k3s, now, tz)),
        accepted=[warning for warning in found if warning.reason],
        open_warnings=sum(not warning.reason for warning in found) if plan is not None else None,
        plan_error=plan_error,
        now=now,
        tz=tz,
    )


def _with_planned(known: Sequence[SubjectStatus], plan: Plan, kind: str) -> list[SubjectStatus]:
    """Adds the subjects of the plan that the journal does not have yet, in the order of the plan."""
    by_id = {status.subject: status for status in known}
    planned = [subject for subject in plan.subjects() if subject.startswith(f"{kind}/")]
    return [by_id.get(id_) or _not_begun(id_, plan) for id_ in planned] + [status for status in known if status.subject not in planned]


def _not_begun(id_: str, plan: Plan) -> SubjectStatus:
    kind, method = id_.partition("/")[0], plan.method_of(id_)
    serves = "K3s" if kind == "app" else ""
    return SubjectStatus(id_, lifecycle(kind, method).first, "○", serves, method=method, phase=plan.phase_of(id_), routed=serves)


def _by_phase(phases: Sequence[SubjectStatus], subjects: Sequence[SubjectStatus]) -> list[SubjectStatus]:
    """Each phase, followed by its subjects."""
    grouped = [status for phase in phases for status in (phase, *(subject for subject in subjects if subject.phase == phase.name))]
    return grouped + [subject for subject in subjects if subject not in grouped]


def _phases(report: Report, plan: Plan | None, snapshot: Snapshot | None) -> list[PhaseProgress]:
    recorded = {phase["name"]: phase["goal"] for phase in (snapshot.plan.get("phases", ()) if snapshot is not None else ())}
    if plan is None:
        return [PhaseProgress(phase, recorded.get(phase.name, ""), 0, 0) for phase in report.phases]
    goals, items = {phase.name: phase.goal for phase in plan.phases}, [*plan_items(plan, snapshot)]
    reached = ((phase, [item.reached for item in items if item.phase == phase.name]) for phase in report.phases)
    return [PhaseProgress(phase, goals.get(phase.name, ""), sum(of_items), len(of_items)) for phase, of_items in reached]


def _rollback(report: Report, k3s: K3s, last: SubjectStatus | None, plan: Plan | None, *, has_ended: bool) -> list[str]:
    """Until when apps can be rolled back. They need a machine that runs K3s, so the last one that leaves it is the limit."""
    if has_ended:
        return ["No app can be rolled back, because `migrate finish` has ended the migration."]
    if all(app.serves != "Talos" for app in report.apps):
        return ["No app runs on Talos at present."]
    if k3s.is_destroyed:
        return ["No app can be rolled back, because the K3s disks are destroyed."]
    return _limit_of_rollbacks(report, k3s, last, plan)


def _limit_of_rollbacks(report: Report, k3s: K3s, last: SubjectStatus | None, plan: Plan | None) -> list[str]:
    """`last`: the machine that the plan converts last."""
    if any(app.strategy == ALL_AT_ONCE for app in report.apps):
        return ["Apps can be rolled back only together with all nodes: `migrate rollback all`."]
    if k3s.last is not None:
        return [f"No app can be rolled back now, because {k3s.last.name} was the last K3s node. Roll back {k3s.last.name} first."]
    if plan is None:
        return ["It is not known how long apps can be rolled back, because the plan cannot be read."]
    if last is None:
        return ["Apps can be rolled back until K3s is decommissioned, or `migrate finish` ends the migration. No date is set."]
    return [f"Apps can be rolled back until {last.name}, the last K3s node, is converted in phase {last.phase}. No date is set."]


def _exceptions(report: Report, k3s: K3s, now: datetime, tz: tzinfo | None) -> list[str]:
    """The apps that cannot be rolled back, or not without risk, for a reason of their own."""
    return [f"{app.rollback_end.sentence(now, tz)}." for app in report.apps if app.rollback_end is not None and app.rollback_end.why != k3s.end]


def _last_k3s_node(plan: Plan, nodes: Sequence[SubjectStatus]) -> SubjectStatus | None:
    """None: the phases do not convert every machine of K3s."""
    converted = {f"node/{name}" for name in plan.k3s_machines}
    moved = [item.subject for phase in plan.phases for row in phase.items for item in row if item.subject in converted]
    return next(node for node in nodes if node.subject == moved[-1]) if moved and set(moved) == converted else None
