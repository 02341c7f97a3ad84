"""What the journal knows about the data of an app: each fact with its evidence and its age.

A fact without a recorded check is shown as unknown or left out, and an estimate is marked as one.
"""

from datetime import datetime, tzinfo
from typing import Any

from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.status import serving
from portkey_migrate.commands.report.status.serving import CLUSTERS, OpenTransition, RollbackOutlook, effect, is_restored, source_node
from portkey_migrate.core import text as core_text
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.model import kept_files
from portkey_migrate.core.model.answers import Asked
from portkey_migrate.core.model.effects import POSTPONED, end_of_rollbacks
from portkey_migrate.core.model.kept_files import finished_pass
from portkey_migrate.core.model.shown_details import LastBackup, OldestSnapshot, SavedSnapshot, UsedNodes
from portkey_migrate.core.model.tasks import ADOPTED
from portkey_migrate.core.text import listed
from portkey_migrate.journal import outages, waits
from portkey_migrate.journal.expected_downtime import expected_downtimes
from portkey_migrate.journal.way_back import Way

WAITS_FOR_TALOS = "on Talos"  # the topic of what a rollback has postponed


def collect(
    snapshot: Any, subject: Any, moving: OpenTransition | None, serves: str, now: datetime, tz: tzinfo | None, rollback: RollbackOutlook
) -> tuple[tuple[str, str], ...]:
    """Every fact of one app as (topic, text)."""
    past = snapshot.past.get(subject.id)
    if past is None or subject.state == "forgotten":
        return ()
    facts = _RecordedFacts(past, now, tz)
    if rollback.way is Way.CLOSED:  # the path through K3s and the snapshots that the rows tell of are gone
        known = {"data": _data(facts, moving, serves, begun=True), "rollback": "not possible", "backup": _backup(facts)}
    elif subject.method == ADOPTED:
        by_hand = f"stop it on Talos, copy its data back, then {_command(subject)}"
        return ("data", "moved by hand, and not compared"), ("rollback", _why_no_rollback(facts, rollback) or by_hand)
    else:
        known = {
            "data": _data(facts, moving, serves, begun=not snapshot.means(subject, "first") and not snapshot.means(subject, "prepared")),
            "users": _users(facts, serves),
            "written": _written(facts, subject) if serves == "Talos" else "",
            "rollback": _rollback(facts, subject, moving, serves, rollback),
            WAITS_FOR_TALOS: _postponed(facts, subject),
            "blocked": _blocked_client(facts),
            "backup": _backup(facts),
            "VM snapshot": _vm_snapshots(facts),
            "kept": _leftovers(facts),
            "old files": _old_files(facts),
        }
    if counted := waits.of_last_downtime(past.moves, past.rows):
        seconds = outages.outages(past.moves)[-1].seconds()
        known[waits.TOPIC] = f"{words.outage(seconds, subject.outage)}; {counted}"
    known["last move"] = _last_move(facts)
    return tuple((topic, text) for topic, text in known.items() if text)


class _RecordedFacts:
    """The newest row, and the newest result of an entry check, for each effect."""

    def __init__(self, past: Any, now: datetime, tz: tzinfo | None) -> None:
        self.past, self.now, self.tz = past, now, tz
        self._rows = {effect(row): row for row in past.rows}
        self.entry_checks = {effect(one): one for one in past.check_records}

    def row(self, *effects: str) -> Any | None:
        """The newest completed row with one of these effects."""
        found = [row for one in effects if (row := self._rows.get(one)) is not None]
        return max(found, key=lambda row: (row.transition, row.n), default=None)

    def when(self, at: datetime) -> str:
        return f"{words.clock(at, self.now, self.tz)} ({words.ago(at, self.now)})"

    def when_done(self, row: Any) -> str:
        return f"before the restore at {words.clock(row.done_at, self.now, self.tz)}" if is_restored(row) else self.when(row.done_at)


def _data(facts: _RecordedFacts, moving: OpenTransition | None, serves: str, *, begun: bool) -> str:
    """Which checks of the data passed, where and when."""
    if serves == "nobody":
        before = source_node(facts.past.rows)
        opened = f"before the outage only {before} had the RBD image open; now " if before else ""
        return f"{opened}{serving.describe_writer(moving, past=facts.past)}"
    if (relocated := facts.row("copies:machine")) is not None and finished_pass(relocated.result).sha256:
        return f"copied to the other node, where all files have the same checksums ({_amounts(facts, relocated)}); {facts.when_done(relocated)}"
    check = facts.row("one-writer:target", "one-writer:source")
    if check is None and (copied := facts.row("copies:target", "copies:source")) is not None:
        to, started = CLUSTERS[effect(copied).partition(":")[2]], facts.row("starts:target")
        if to != serves == "K3s" and started is not None and started.transition > copied.transition:
            return "`migrate` has copied nothing back. Unless you have done that by hand, K3s lacks what was written on Talos"
        return f"copied to {to}, where all files have the same checksums ({_amounts(facts, copied)}); {facts.when_done(copied)}"
    if check is None:
        return "unknown: no check is recorded" if begun else "not checked yet"
    side = effect(check).partition(":")[2]
    answer = facts.row(f"answers:{side}", f"serves:{side}")
    nodes = (UsedNodes.of(check.result) or UsedNodes()).nodes
    opened = f"only {listed(nodes)} has the RBD image open" if nodes else str(check.result.message or "checked")
    return f"{opened}, {answered(answer)}contents not checked; last check {facts.when_done(check)}"


def _amounts(facts: _RecordedFacts, last: Any) -> str:
    """What the last copy has counted, and the copies of the app's other claims before it."""
    copies = [row for row in facts.past.rows if row.transition == last.transition and effect(row) == effect(last) and row.result is not None]
    if len(copies) == 1:
        return str(last.result.message)
    return "; ".join(f"{row.name.rpartition('/')[2]}: {row.result.message}" for row in copies)


def answered(row: Any) -> str:
    """`/alive answers 200, ` if a check of the app is recorded, else ""."""
    asked = Asked.of(row.result) if row is not None else None
    return f"{asked.path or '/'} answers {row.result.value}, " if asked and row.result.value else ""


def _users(facts: _RecordedFacts, serves: str) -> str:
    if serves == "nobody":
        return "cannot use the app"
    row = facts.row("serves:target", "serves:source")
    if row is None:
        return f"served by {serves}, not checked yet" if serves else ""
    asked = Asked.of(row.result) or Asked()
    entry = f"the K3s ingress{f' ({asked.address})' if asked.address else ''}"
    if CLUSTERS.get(effect(row).partition(":")[2]) != serves:
        return f"served by {serves}, not checked since the last change"
    if row.name.startswith("app-runs-on-") or asked.without_route:
        return f"served by {serves}, without an ingress; last check {facts.when_done(row)}"
    path = f", also through {entry}" if serves == "Talos" else f" through {entry}"
    if asked.direct:
        path = f" at {asked.address}"
    return f"served by {serves}{path}; last check {facts.when_done(row)}"


def _written(facts: _RecordedFacts, subject: Any) -> str:
    """The last measurement of what was written since the switchover. One from before the latest rollback is about an earlier move."""
    measured = facts.entry_checks.get("written:target")
    last_rollback = max((move.id for move in facts.past.moves if move.direction == "back"), default=0)
    if measured is None or (measured.transition or 0) < last_rollback:
        return f"since the switchover: not measured yet (`migrate preflight {arguments(subject.id)}` measures Ceph volumes and databases)"
    return f"since the switchover: {measured.result.message}; measured {facts.when(measured.at)}"


def _rollback(facts: _RecordedFacts, subject: Any, moving: OpenTransition | None, serves: str, rollback: RollbackOutlook) -> str:
    """How the app can be rolled back, for how long it would be down, and until when this works."""
    if moving is not None and moving.transition.direction == "back":
        return "has stopped" if moving.transition.outcome == "parked" else "has begun"
    if serves == "Talos":
        return _rollback_from_talos(facts, subject, rollback)
    if moving is None:
        return ""
    if moving.transition.outcome == "parked":
        node = source_node(facts.past.rows) or "its node"
        return f"{_command(subject)}; K3s starts the app only after its old Pods have ended and {node} has responded"
    return f"automatic if a step fails before the switchover{_expected_downtime(facts)}"


def _why_no_rollback(facts: _RecordedFacts, rollback: RollbackOutlook) -> str:
    end = rollback.end
    if end is None or not end.needs:
        return "not possible" if rollback.way is Way.DESTROYED else ""
    outlook = ", and its disks are destroyed" if rollback.way is Way.DESTROYED else f"; first `migrate rollback node {end.needs}`"
    return f"{end.sentence(facts.now, facts.tz)}{outlook}"


def _rollback_from_talos(facts: _RecordedFacts, subject: Any, rollback: RollbackOutlook) -> str:
    if why := _why_no_rollback(facts, rollback):
        return why
    command = "`migrate rollback all`" if rollback.way is Way.WITH_ALL else _command(subject)
    if rollback.way is Way.IF_VOLUMES_EXIST:
        command += " if K3s has its volumes"
    guarantee, volumes = facts.past.moves[-1].guarantee, facts.past.moves[-1].found.get("volumes")
    # Only RBD has a check of its clients. CephFS and shares have the same files on both clusters.
    has_only_files = guarantee.get("data") == "same-volume" and volumes and not any(volume.get("image") for volume in volumes)
    data = "same-files" if has_only_files else str(guarantee.get("data"))
    same = {"same-volume": "same RBD image", "same-files": "same files", "copied": "with the files copied back"}.get(data, "")
    if guarantee.get("data") == "none":
        return f"{command}; the app has no data to keep"
    if not same or guarantee.get("writes") != "kept":
        unknown = "it is not known whether writes since the switchover are kept"
        return f"{command}; {'what was written on Talos is lost' if guarantee.get('writes') == 'lost' else unknown}"
    if data == "same-volume" and facts.row("one-writer:target") is None:
        return "unknown: no check recorded that Talos uses the same RBD image as K3s"
    takes = _expected_downtime(facts)
    if (end := rollback.end) is not None:
        return f"{command}, {same}{takes}. {end.sentence(facts.now, facts.tz)}"
    return f"{command}, {same}{takes}; possible until {end_of_rollbacks(data)}"


def _command(subject: Any) -> str:
    return f"`migrate rollback {arguments(subject.id)}`"


def _expected_downtime(facts: _RecordedFacts) -> str:
    """The end of a sentence about a rollback. It is empty until something has been measured."""
    downtime = expected_downtimes(facts.past.moves, facts.past.rows, facts.past.check_records).rollback
    return "" if downtime.seconds is None else f", expected downtime {downtime}"


def _backup(facts: _RecordedFacts) -> str:
    """The two newest backups that passed their check, the newest first. If there is none: the last failed check."""
    known: list[tuple[datetime, str]] = []
    for what, label in (("backed-up:target", "first backup on Talos"), ("backed-up:source", "safety backup before the outage")):
        row = facts.row(what)
        if row is not None:
            saved = SavedSnapshot.of(row.result)
            known.append((row.done_at, f"{label} {facts.when_done(row)}{f', restic snapshot {saved.snapshot}' if saved else ''}"))
    fresh = facts.entry_checks.get("scheduled-backup:source")
    if fresh is not None and fresh.result.passes and (last := LastBackup.of(fresh.result)):
        ended = datetime.fromisoformat(last.ended)
        known.append((ended, f"last scheduled backup {facts.when(ended)}"))
    elif fresh is not None and not known:
        return f"{'' if fresh.result.passes else 'check failed: '}{fresh.result.message}; checked {facts.when(fresh.at)}"
    return "; ".join(text for _, text in sorted(known, reverse=True)[:2])


def _vm_snapshots(facts: _RecordedFacts) -> str:
    """The VM snapshots, and the age of the oldest one."""
    check = facts.entry_checks.get("vm-snapshots:proxmox")
    if check is None:
        return ""
    oldest = (OldestSnapshot.of(check.result) or OldestSnapshot(None)).oldest
    found = check.result.message.partition(", the oldest is ")[0]  # that age is the one at the time of the check
    made = f", the oldest from {facts.when(datetime.fromisoformat(oldest))}" if oldest else ""
    return f"{found}{made}; checked {facts.when(check.at)}"


def _postponed(facts: _RecordedFacts, subject: Any) -> str:
    """What a rollback could not do while Talos was off."""
    latest = max((move.id for move in facts.past.moves), default=0)
    count = sum(row.transition == latest and effect(row) == POSTPONED for row in facts.past.rows)
    waiting = core_text.count(count, "step or check of the rollback waits", "steps and checks of the rollback wait")
    return f"{waiting} for Talos, where the app may still run: migrate rollback {arguments(subject.id)}" if count else ""


def _leftovers(facts: _RecordedFacts) -> str:
    """Objects that are kept for a rollback and use storage."""
    points = [_snapshot_name(row) for row in facts.past.rows if effect(row).startswith("keeps-snapshot:")]
    started, stopped = facts.row("backs-up:target"), facts.row("stops-backups:target")
    parts = [f"RBD snapshots {listed(points, 6)}" if len(points) > 1 else f"RBD snapshot {points[0]}"] if points else []
    # While the app runs on Talos, that repository holds its current backups.
    if started is not None and stopped is not None and stopped.transition > started.transition:
        parts.append("Talos's own restic repository (not in use now)")
    return f"{', '.join(parts)}; can be deleted after the soak" if parts else ""


def _old_files(facts: _RecordedFacts) -> str:
    """Where rollbacks have kept what they replaced. Only a copy looks into the volumes."""
    copies_back = (row for row in facts.past.rows if effect(row) == "copies:source" or row.name.startswith("copy-restore:"))
    stores = dict.fromkeys(filter(None, (finished_pass(row.result).store for row in copies_back)))
    places = [f"PVC {store} on K3s" for store in stores]
    places += [f"{found}, which the app can read" for found in kept_files.exposed(facts.past.rows)]
    return f"unless deleted since: {'; '.join(places)}" if places else ""


def exposed_files(snapshot: Any) -> list[str]:
    """A sentence for each app that has kept files in a volume. After `migrate finish`, the closing report has them."""
    found = {} if snapshot.finish else {id_: kept_files.exposed(past.rows) for id_, past in snapshot.past.items()}
    return [f"{id_}: {kept_files.warning(files)}, if you have not yet." for id_, files in found.items() if files]


def _blocked_client(facts: _RecordedFacts) -> str:
    """A client that is still blocked from Ceph. A forgotten entry causes an outage when its address is used again."""
    sent = [row for row in facts.past.rows if row.attempt]
    added, removed = (next((row for row in reversed(sent) if effect(row) == what), None) for what in ("blocks-writer:source", "allows-writer:source"))
    if added is None or (removed is not None and removed.transition > added.transition):
        return ""
    return f"{added.change.ref.name}, the old writer on K3s, cannot use Ceph since {facts.when_done(added)}; `migrate rollback` unblocks it"


def _snapshot_name(row: Any) -> str:
    """The name of the snapshot for `rbd`. A row that changed nothing has no recorded change."""
    return f"{row.change.ref.namespace}/{row.change.ref.name}" if row.change is not None else str(row.name)


def _last_move(facts: _RecordedFacts) -> str:
    if not facts.past.moves:
        return ""
    move = facts.past.moves[-1]
    way = f"{move.leaves} -> {move.reaches}" + ((" (automatic rollback)" if move.by_itself else " (rollback)") if move.direction == "back" else "")
    return f"{move.who or 'unknown operator'}, {way}, started {facts.when(move.begun)}"
