"""Turns a snapshot of the journal into a Report. The same snapshot and time always give the same page."""

from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import datetime, tzinfo
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.status import app_facts, next_commands, open_warnings, serving, turns
from portkey_migrate.commands.report.status.serving import OpenTransition, RollbackOutlook
from portkey_migrate.commands.report.status.status import Report, SubjectStatus, waiting_apps
from portkey_migrate.core import soaks
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.model.effects import LOST_COMPUTER
from portkey_migrate.core.model.tasks import FINISH_TASK, NOWHERE, method_text, waits_for_talos
from portkey_migrate.core.text import age, listed
from portkey_migrate.journal import outages
from portkey_migrate.journal.guard_file import DOWN, LEFT_DOWN, GuardRecord, since_last_rollback
from portkey_migrate.journal.stored_texts import is_declined_downtime
from portkey_migrate.journal.trials import RecordedTrial
lazy from portkey_migrate.commands.report import failures

_GATES = {"operator": "ready for the next step", "soak": "soaking"}
#: Effects that a check of an app's data confirms. They are the evidence of the first line.
_OF_THE_DATA = ("backed-up:", "copies:", "one-writer:", "scheduled-backup:")


def nothing_begun(state_folder: str, plan: str = "", tz: tzinfo | None = None) -> Report:
    """Before the first command there is no journal. This is not an error."""
    return Report(
        plan=plan, world="", state_folder=state_folder, now=None,
        headline="No app has been moved.",
        sentences=["There is no journal yet. The first `migrate advance` creates it."],
        phases=[], apps=[], others=[], totals={}, serving={},
        next=[*next_commands.AT_FIRST, next_commands.ELSEWHERE],
        holder={}, clusters={}, subjects=0, tz=tz,
    )  # fmt: skip


def build(snapshot: Any, *, state_folder: str, now: datetime, tz: tzinfo | None = None, only: str = "", guard: GuardRecord | None = None) -> Report:
    """`now`: the current time. For the lab, the newest time in the journal. `only`: the subject that the next commands are for.

    `guard`: what `migrate guard` has found.
    """
    moving = {move.transition.subject: OpenTransition(move.transition, move.rows) for move in snapshot.open}
    last = {subject: move.transition for subject, move in snapshot.last.items()}
    every = grouped((move.subject, move) for move in snapshot.moves)
    known = {
        one.id: _MovesOfSubject(moving.get(one.id), last.get(one.id), snapshot.past.get(one.id), every.get(one.id, ())) for one in snapshot.subjects
    }
    rollbacks = serving.rollbacks(snapshot, guard)
    statuses = [_subject_status(snapshot, subject, known[subject.id], now, tz, rollbacks[subject.id]) for subject in snapshot.subjects]
    statuses = turns.with_early_ones_set_aside(statuses, only)
    statuses = [one if one.subject in moving else _with_trial(one, snapshot.trials.get(one.subject), now, tz) for one in statuses]
    serving_: dict[str, int] = Counter()
    for serves, states in snapshot.serving.items():
        serving_[serving.CLUSTERS.get(serves, "unknown")] += sum(states.values())
    if snapshot.untrusted:  # its author could have written the commands
        statuses = [one._replace(fixes=()) for one in statuses]
    locked = bool(snapshot.held and snapshot.operator is not None)
    if not only:  # nobody reads the same lines for each app of a whole cluster
        statuses = [one._replace(facts=()) if one.waits_for_talos else one for one in statuses]
    if guard is not None and not snapshot.untrusted and not snapshot.finish:
        statuses = [
            _with_changes(one, *since_last_rollback(guard.changes.get(one.subject), known[one.subject].moves()), tz, is_alone=bool(only))
            for one in statuses
        ]
    statuses = _with_relocations(statuses, moving)
    apps = [one for one in statuses if one.subject.startswith("app/")]
    found = {id_: guard.still_wrong(id_, known[id_].moves()) for id_ in known} if guard and guard.wrong and not snapshot.untrusted else {}
    abandoned = [] if locked else [move for move in moving.values() if move.transition.outcome != "parked"]
    interrupted = {move.transition.subject: _interrupted(snapshot, move, now, tz) for move in abandoned}
    activity = [_running_command(snapshot.operator, now, tz)] if locked else [*interrupted.values()]
    report = Report(
        plan=str(snapshot.plan.get("name", "")),
        world=snapshot.world,
        products=str(snapshot.plan.get("products", "")),
        state_folder=state_folder,
        now=now,
        headline=_headline(apps, serving_, known, (now, tz), locked=locked),
        sentences=[*words.unverified(snapshot.pins.values()), *activity, *_sentences(snapshot, moving, statuses), *_found_by_guard(found, tz)],
        interrupted=interrupted,
        can_return=not snapshot.erased,
        warnings=open_warnings.still_open(snapshot, only),
        not_working=tuple(id_ for id_, findings in found.items() if DOWN in findings),
        phases=[one for one in statuses if one.subject.startswith("phase/") and not (snapshot.finish and one.symbol == "○" and not only)],
        apps=apps,
        others=[one for one in statuses if not one.subject.startswith(("app/", "phase/")) and (one.symbol != "○" or one.subject == only)],
        totals={kind: dict(states) for kind, states in snapshot.totals.items()},
        serving=serving_,
        next=next_commands.commands(statuses, moving, only, locked=locked, erased=snapshot.erased)
        if not snapshot.untrusted
        else next_commands.for_untrusted(snapshot.untrusted),
        holder={**vars(snapshot.operator), "since": words.utc(snapshot.operator.since)} if locked else {},
        clusters={role: pin.uid for role, pin in snapshot.pins.items()},
        subjects=snapshot.count,
        tz=tz,
        untrusted=snapshot.untrusted,
        seconds_left=soaks.seconds_left(snapshot.plan["soaks"], snapshot.states, now) if snapshot.plan.get("soaks") and not snapshot.finish else None,
    )
    restore = ("migrate state restore", "a restore is unfinished, so this may be outdated")
    return report._replace(next=[restore]) if snapshot.is_restoring and not snapshot.untrusted else report


def _with_relocations(statuses: Sequence[SubjectStatus], moving: Mapping[str, OpenTransition]) -> list[SubjectStatus]:
    """An app is down while the task that takes its volumes to another machine is. A long page may not have listed that app."""
    by_subject = {status.subject: status for status in statuses}
    for task in statuses:
        move = moving.get(task.subject) if task.down_since is not None else None
        if move is not None and (destination := move.transition.found.get("destination")):
            subject = f"app/{destination['app']}"
            app = by_subject.get(subject, SubjectStatus(subject, "", "", ""))
            by_subject[subject] = task._replace(
                subject=subject,
                state=app.state,
                method=app.method,
                phase=app.phase,
                since=app.since,
                note=f"{task.subject}: {task.note}",
                routed=serving.CLUSTERS[destination["side"]],
                stopped_by=task.subject,
            )
    return list(by_subject.values())


def _with_trial(status: SubjectStatus, trial: RecordedTrial | None, now: datetime, tz: tzinfo | None) -> SubjectStatus:
    if trial is None or not status.prepared:
        return status
    summary = f"its trial of {words.clock(trial.at, now, tz)} {trial.summary}"
    left = f"`migrate rollback {arguments(status.subject)}` removes it" if trial.is_left else ""
    findings = ". ".join(trial.result.findings) if trial.result is not None else trial.obstacle
    facts = [("trial", findings)] if findings else []
    return status._replace(note="; ".join(filter(None, (status.note, summary, left))), facts=(*status.facts, *facts), trial=trial.result)


def _with_changes(status: SubjectStatus, at: str, what: str, tz: tzinfo | None, *, is_alone: bool) -> SubjectStatus:
    """`is_alone`: the page is about this app, and so lists its facts."""
    if what and not is_alone and status.serves == "Talos" and status.rollback_end is None:
        note = f"changed since its move: before a rollback, see `migrate status {arguments(status.subject)}`"
        status = status._replace(note="; ".join(filter(None, (status.note, note))))
    fact = at and f"since the move: {what or 'nothing'}; compared {words.moment(datetime.fromisoformat(at), tz)}"
    return status._replace(facts=(*status.facts, ("changed", fact))) if fact else status


def _found_by_guard(found: Mapping[str, Mapping[str, tuple[datetime, str]]], tz: tzinfo | None) -> list[str]:
    """That an app was left down is in the journal, and is shown from there."""
    findings = (finding for of_app in found.values() for kind, finding in of_app.items() if not kind.startswith(LEFT_DOWN))
    return [f"{what} (found by `migrate guard`, {words.moment(at, tz)})." for at, what in findings]


def newest(snapshot: Any) -> datetime | None:
    """The newest time in the journal. It replaces the current time in the lab, which has its own clock."""
    moves = [*snapshot.open, *snapshot.last.values()]
    times = [time for move in moves for time in (move.transition.begun, move.transition.ended)]
    times += [time for move in moves for row in move.rows for time in (row.sent_at, row.done_at)]
    times += [subject.since for subject in snapshot.subjects] + [record.at for several in snapshot.refused.values() for record in several]
    times += [past.check_records[-1].at for past in snapshot.past.values() if past.check_records]
    return max((time for time in times if time is not None), default=None)


class _MovesOfSubject(NamedTuple):
    """The moves of one subject in the journal."""

    moving: OpenTransition | None
    last: Any
    past: Any
    every: Sequence[Any]  # if the snapshot has all moves

    def moves(self) -> Sequence[Any]:
        """All moves if the history was loaded, else the latest ones."""
        if self.past is not None:
            return tuple(self.past.moves)
        return self.every or [one for one in (self.last, self.moving.transition if self.moving else None) if one is not None]

    @property
    def has_failed(self) -> bool:
        """Whether a failure has rolled the latest move back. A downtime that the operator has declined is none."""
        if self.moving is not None or self.last is None:
            return False
        return self.last.by_itself and not self.last.gives_up_rollback and not is_declined_downtime(self.last.why)


def _subject_status(
    snapshot: Any, subject: Any, known: _MovesOfSubject, now: datetime, tz: tzinfo | None, rollback: RollbackOutlook
) -> SubjectStatus:
    moving, last, is_app = known.moving, known.last, subject.kind == "app"
    since, seconds = serving.outage(known.moves(), now)
    serves = "nobody" if since is not None else serving.CLUSTERS.get(subject.serves, "unknown") if is_app else ""
    refused_by = [record for record in snapshot.refused.get(subject.id, ()) if not record.result.passes] if moving is None else []
    return SubjectStatus(
        subject=subject.id,
        state=subject.state,
        symbol="✖" if refused_by else _symbol(snapshot, subject, moving, last),
        serves=serves,
        confirmed=not serving.switch_unconfirmed(moving),
        down=f"{'' if since else 'was '}{words.outage(seconds, subject.outage)}" if seconds or since else "",
        back=serving.rollback_note(snapshot, subject, serves, moving, rollback) if is_app else "",
        note=_refused(refused_by, now, tz) if refused_by else _note(subject, moving, last, now, tz),
        method=subject.method,
        strategy=subject.strategy,
        phase=subject.phase,
        since=subject.since,
        soak_until=subject.soak_until,
        down_since=since,
        down_seconds=seconds,
        budget=subject.outage,
        waits_for_talos=since is not None and moving is None and waits_for_talos(subject.state, subject.strategy),
        facts=app_facts.collect(snapshot, subject, moving, serves, now, tz, rollback),
        fixes=tuple(line for record in refused_by for line in record.result.fixes),
        prepared=snapshot.means(subject, "prepared"),
        soaks=subject.gate == "soak" and subject.soak_until is not None and subject.soak_until > now,
        refused=bool(refused_by) or (moving is None and last is not None and last.outcome == "blocked"),
        routed=serving.CLUSTERS.get(subject.serves, "unknown") if is_app else "",
        rollback_end=rollback.end,
        has_failed=known.has_failed,
        first=next(iter(snapshot.plan.get("kinds", {}).get(subject.kind, {}).get("first", ())), ""),
    )


def _symbol(snapshot: Any, subject: Any, moving: OpenTransition | None, last: Any) -> str:
    if moving is not None:
        return "✖" if moving.transition.outcome == "parked" else "◐"
    if last is not None and last.outcome in ("rolled-back", "blocked"):
        return "✖"
    if snapshot.means(subject, "done"):
        return "✔"
    if snapshot.means(subject, "first"):
        return "○"
    return "‖" if subject.gate else "◐"


def _note(subject: Any, moving: OpenTransition | None, last: Any, now: datetime, tz: tzinfo | None) -> str:
    if moving is not None:
        transition = moving.transition
        number, name = moving.position
        position = f"{words.transition(transition)}, step {number} of {len(moving.rows)}, {name}"
        return f"stopped: {transition.error}; {position}" if transition.outcome == "parked" else position
    if last is not None and last.outcome in ("rolled-back", "blocked") and last.ended is not None:
        verb = "rolled back" if last.outcome == "rolled-back" else "refused"
        why = last.error if last.is_repetition else last.why or last.error
        return f"{verb} {words.clock(last.ended, now, tz)}" + (f": {why}" if why else "")
    if subject.soak_until is not None and subject.gate == "soak":
        over = subject.soak_until <= now
        return "soak finished" if over else f"soaks until {words.clock(subject.soak_until, now, tz)}"
    if subject.gate == "expires" and subject.since is not None:
        return f"{age((now - subject.since).total_seconds())} old"
    back = last is not None and last.direction == "back" and last.ended is not None
    if back and (last.by_itself or last.gives_up_rollback):
        return _how_it_ended(last, words.clock(last.ended, now, tz))
    parts = [_GATES.get(subject.gate, str(subject.gate))]
    parts += [f"rolled back {words.clock(last.ended, now, tz)}" + (f": {last.why}" if last.why else "")] if back else []
    return "; ".join(part for part in parts if part)


def _how_it_ended(back: Any, at: str) -> str:
    if back.gives_up_rollback:
        return f"its rollback was abandoned {at}" + (f": {back.why}" if back.by_itself else "")
    return f"its downtime was declined {at}" if is_declined_downtime(back.why) else f"rolled back automatically {at}: {back.why}"


def _refused(refused_by: Sequence[Any], now: datetime, tz: tzinfo | None) -> str:
    first = refused_by[0]
    more = f" and {len(refused_by) - 1} more" if len(refused_by) > 1 else ""
    return f"refused {words.clock(first.at, now, tz)} by {first.check}{more}: {first.result.message}"


def _headline(
    apps: Sequence[SubjectStatus],
    totals: Mapping[str, int],
    known: Mapping[str, _MovesOfSubject],
    when: tuple[datetime, tzinfo | None],
    *,
    locked: bool,
) -> str:
    """What is down or needs the operator, then what moves, how many apps each cluster serves, and the last check of data."""
    routed = {side: totals.get(side, 0) for side in ("K3s", "Talos")}
    for one in apps:  # an app that is down counts for no cluster, although its route may still lead to one
        if one.down_since is not None and one.routed in routed:
            routed[one.routed] -= 1
    counts = ", ".join(f"{number} on {side}" for side, number in routed.items() if number)
    waiting = [one for one in apps if one.waits_for_talos]
    first = {one.subject: _first(one, known[one.moved_as], *when, locked=locked) for one in apps if one not in waiting}
    others = [one.subject for one in apps if known[one.moved_as].moving is not None and not first.get(one.subject)]
    is_asked = bool(others) and all(_is_at_a_question(known[id_].moving) for id_ in others)
    unfinished = "rollback" if {_direction(known[id_].moving) for id_ in others if id_ in known} == {"rollback"} else "move"
    label = f"Unfinished {unfinished}" if not locked else "Waiting for an answer" if is_asked else "Moving now"
    moving = f"{label}: {listed(others)}." if others else ""
    if all(moves.moving is None for moves in known.values()) and all(app.down_since is None for app in apps):
        moving = "No app is moving."
    if waiting:
        moving = f"{waiting_apps(waiting, *when)}, and will be until all nodes run Talos. {moving}".strip()
    return " ".join(part for part in (*first.values(), moving, f"Apps: {counts}." if counts else "", _last_check(known, *when)) if part)


def _checks_data(row: Any) -> bool:
    """The comparison of an export has no recorded effect."""
    return serving.effect(row).startswith(_OF_THE_DATA) or row.name.startswith("try-restore-")


def _last_check(known: Mapping[str, _MovesOfSubject], now: datetime, tz: tzinfo | None) -> str:
    pasts = [one.past for one in known.values() if one.past is not None]
    rows = [row for past in pasts for row in past.rows if _checks_data(row) and not serving.is_restored(row)]
    times = [row.done_at for row in rows if row.done_at is not None]
    times += [
        record.at for past in pasts for record in past.check_records if serving.effect(record).startswith(_OF_THE_DATA) and record.result.passes
    ]
    return f"Last data check: {words.clock(max(times), now, tz)}." if times else ""


def _first(one: SubjectStatus, known: _MovesOfSubject, now: datetime, tz: tzinfo | None, *, locked: bool) -> str:
    """The sentence about an app that is down, that needs the operator, or that was rolled back automatically."""
    moving = known.moving
    parked = moving is not None and moving.transition.outcome == "parked"
    if one.serves == "nobody":
        down = words.down_since(one.down_since, now, tz, one.down_seconds, one.budget) if one.down_since else "is down"
        then = "has stopped and needs you" if parked else _running(moving) if locked else "is not finished"
        return f"{one.subject} {down}: {serving.describe_writer(moving, past=known.past)}. The {_direction(moving)} {then}."
    if moving is not None and parked and outages.is_commit(moving.transition):
        return f"The commit of {one.subject} has stopped and needs you. Its users stay on Talos; `migrate guard` checks that it answers."
    if moving is not None and parked and moving.transition.direction == "back" and one.serves == "Talos":
        return f"The rollback of {one.subject} has stopped and needs you. Its users stay on Talos."
    if parked:
        return f"The {_direction(moving)} of {one.subject} has stopped and needs you. It is unknown whether users can reach the app."
    if known.has_failed and known.past is not None:
        down = failures.ended_downtime(known.moves(), known.last, one.budget, outages.connection_wait(known.last, known.past.rows))
        return f"{failures.rolled_back(one.subject, known.past.rows, known.last, now, tz)}{down}"
    return ""


def _is_at_a_question(moving: OpenTransition | None) -> bool:
    return moving is not None and moving.position[1].partition("#")[0] in ("confirm", "question")


def _running(moving: OpenTransition | None) -> str:
    return "waits for an answer" if _is_at_a_question(moving) else "is running"


def _direction(moving: OpenTransition | None) -> str:
    return "rollback" if moving is not None and moving.transition.direction == "back" else "move"


def _running_command(lock: Any, now: datetime, tz: tzinfo | None) -> str:
    doing = f": {lock.doing}" if lock.doing else ""
    return f"A command by {lock.who}@{lock.host} (pid {lock.pid}) has been running since {words.clock(lock.since, now, tz)}{doing}."


def _sentences(snapshot: Any, moving: Mapping[str, OpenTransition], statuses: Sequence[SubjectStatus]) -> list[str]:
    changed = (subject for subject in snapshot.subjects if subject.id in snapshot.replaced)
    out = [words.changed_method(subject.id, snapshot.replaced[subject.id], method_text(subject.method, subject.strategy)) for subject in changed]
    removed = (one for one in snapshot.subjects if one.position < 0 and one.id in snapshot.recorded and one.id != FINISH_TASK)
    out += [words.not_planned(one.id) for one in removed if not snapshot.means(one, "done")]
    out += _end_of_k3s(snapshot)
    out += app_facts.exposed_files(snapshot)
    needs = [one.subject for one in statuses if one.symbol == "✖" and one.subject in moving and not one.subject.startswith("app/")]
    if needs:
        out.append(f"{listed(needs)} {'needs' if len(needs) == 1 else 'need'} you.")
    return out


def _interrupted(snapshot: Any, one: OpenTransition, now: datetime, tz: tzinfo | None) -> str:
    """Where a command ended that did not finish its move: who ran it, how far it came, and what is unknown."""
    transition = one.transition
    number, name = one.position
    last = snapshot.operator
    who = transition.who or (last.who if last is not None else "unknown operator")
    who = f"{who}@{last.host}" if last is not None and last.who == who else who
    open_ = one.unconfirmed_row
    number = number if open_ is None else one.rows.index(open_) + 1  # the rows of a batch are sent together
    start = f"Interrupted: {transition.subject} {words.transition(transition)} by {who}, step {number} of {len(one.rows)}"
    if open_ is None or open_.sent_at is None:
        return f"{start} ({name}) not started. Run the same command to continue."
    result = "accepted, result not confirmed yet" if open_.reply == "ok" else "no reply"
    sent = f"{'before ' if open_.sent_under == LOST_COMPUTER else ''}{words.clock(open_.sent_at, now, tz)}"
    return f"{start} ({open_.name}) sent {sent}, {result}. The next command checks the result before it repeats the step."


def _end_of_k3s(snapshot: Any) -> list[str]:
    """After the end of K3s: how an app can still be rolled back."""
    if snapshot.finish:
        forgotten = [one.name for one in snapshot.subjects if one.serves == NOWHERE]
        ended = f"The migration is {'finished' if snapshot.finish == 'done' else 'being finished'}: nothing can be rolled back to K3s."
        return [ended, *([f"Forgotten: {listed(forgotten)}."] if forgotten else [])]
    k3s = serving.k3s_of(snapshot)
    if snapshot.may_be_erased and not k3s.is_destroyed:
        return [f"Talos may have erased K3s on {listed(sorted(snapshot.may_be_erased))}. A rollback needs the old system to start."]
    if k3s.last is None:
        return []
    if k3s.is_destroyed:
        return ["K3s is decommissioned and its disks are destroyed: nothing can be rolled back to K3s."]
    return [f"K3s is decommissioned. To roll an app back, first start K3s again: `migrate rollback {arguments(k3s.last.id)}`."]
