"""Reads the journal for screens, with the standard library's sqlite3. It never writes to the journal.

It works while another process moves apps, and after a writer was killed. With 10,000 apps it reads one page of them and counts the rest with an
index.
"""

import json
import re
import sqlite3
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import lru_cache
from pathlib import Path
from typing import Any

from portkey_migrate.core.errors import Holder, MigrateError
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model.tasks import ADOPTED, ALL_AT_ONCE, FINISH_TASK, NOWHERE, ROLLING, method_text
from portkey_migrate.core.model.trials import TRIAL
from portkey_migrate.journal import file, formats, lock, trust
from portkey_migrate.journal.erased_disks import DESTROYS_K3S, K3sDisk, k3s_disk
from portkey_migrate.journal.open_warnings import OpenWarning, open_warnings
from portkey_migrate.journal.rows import CheckRecord, Pin, Row, Subject, Transition, recorded_method, select, when
from portkey_migrate.journal.trials import RecordedTrial, latest_trials


@dataclass(frozen=True)
class Move:
    """One transition with its rows, in order."""

    transition: Transition
    rows: Sequence[Row] = ()


@dataclass(frozen=True)
class Past:
    """The history of one app: all transitions, and the completed rows and entry checks with an effect. The oldest first."""

    moves: Sequence[Transition]
    rows: Sequence[Row]
    check_records: Sequence[CheckRecord]


@dataclass(frozen=True)
class Snapshot:
    """The journal at one moment."""

    world: str
    lineage: str
    plan: Mapping[str, Any]  # see `seeding.summary`
    operator: Holder | None  # who holds the lock, or held it last
    held: bool  # whether the lock is held now
    subjects: Sequence[Subject]  # the first page: parked, then unfinished, then the others in the plan's order
    totals: Mapping[str, Mapping[str, int]]  # by kind and state: the number of subjects
    serving: Mapping[str, Mapping[str, int]]  # by `Subject.serves` and state: the number of apps
    open: Sequence[Move]  # unfinished transitions with all rows, the oldest first
    last: Mapping[str, Move]  # by subject: its latest finished transition, without rows
    pins: Mapping[str, Pin]
    refused: Mapping[str, Sequence[CheckRecord]]  # by subject: the results of its entry checks, if they refused the latest move
    past: Mapping[str, Past] = field(default_factory=dict)  # by app that has moved data, if `load` was asked for it
    recorded: Mapping[str, str] = field(default_factory=dict)  # by subject that was begun: the method of its latest transition
    replaced: Mapping[str, str] = field(default_factory=dict)  # by subject that was begun: the plan's method, if it is another one
    untrusted: str = ""  # why commands refuse this journal; "": they do not
    is_restoring: bool = False  # a restore has subjects left to compare with the clusters
    erased: frozenset[str] = frozenset()  # the nodes whose disk with K3s was overwritten
    may_be_erased: frozenset[str] = frozenset()  # those whose installation was begun on that disk, and was not seen to end
    finish: str = ""  # `migrate finish` is "open" or "done"; "": it has not begun
    moves: Sequence[Transition] = ()  # all transitions, the oldest first, if `load` was asked for them
    states: Mapping[str, tuple[str, str | None]] = field(default_factory=dict)  # the state of each subject, and the end of its soak as it is stored
    trials: Mapping[str, RecordedTrial] = field(default_factory=dict)  # by app. Their tasks are not among the subjects
    warnings: Sequence[OpenWarning] = ()

    @property
    def count(self) -> int:
        return sum(sum(states.values()) for states in self.totals.values())

    def means(self, subject: Subject, meaning: str) -> bool:
        """Whether the subject's state is `first`, `prepared`, `done` or `one_way` in its lifecycle."""
        return subject.state in self.plan.get("kinds", {}).get(subject.kind, {}).get(meaning, ())


@dataclass(frozen=True)
class HistoryEntry:
    """A transition with the results of its entry checks, or the results of one run of such checks."""

    at: datetime  # when the transition began, or when the entry checks ran
    subject: str
    move: Move | None
    check_records: Sequence[CheckRecord] = ()


@contextmanager
def reading(path: Path) -> Iterator[sqlite3.Connection]:
    """One read transaction, so that all queries see the same moment. A journal of an older format is upgraded in memory."""
    with reading_as_stored(path) as db:
        if formats.format_of(db) == formats.CURRENT:
            yield db
            return
        with closing(sqlite3.connect(":memory:", isolation_level=None)) as copy:
            copy.deserialize(_upgraded(db.serialize()))
            yield copy


@lru_cache(maxsize=1)  # `migrate plan` and `migrate preflight` read the same journal many times
def _upgraded(image: bytes) -> bytes:
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as db:
        # Bytes 18 and 19 select the WAL mode, which a database in memory cannot have: https://www.sqlite.org/c3ref/deserialize.html
        db.deserialize(image[:18] + b"\x01\x01" + image[20:])
        db.execute("BEGIN")
        formats.upgrade_tables(db)
        db.execute("COMMIT")
        return db.serialize()


@contextmanager
def reading_as_stored(path: Path) -> Iterator[sqlite3.Connection]:
    """Like `reading`, with the tables of the file's own format."""
    file.read_metadata(path, None)
    try:
        with closing(_connect(path)) as db:
            file.metadata_of(db, path)
            yield db
    except sqlite3.Error as fault:
        raise file.read_error(path, fault) from None


def _connect(path: Path) -> sqlite3.Connection:
    db = sqlite3.connect(file.uri(path, "mode=ro"), uri=True, isolation_level=None, timeout=1.0)
    try:
        with ExitStack() as on_error:
            on_error.callback(db.close)
            db.execute("BEGIN")
            db.execute("SELECT 1 FROM meta").fetchone()
            on_error.pop_all()
    except sqlite3.OperationalError:
        wal = path.with_name(path.name + "-wal")
        if wal.exists() and wal.stat().st_size:
            raise
        # On a read-only disk SQLite cannot create the shared memory that WAL needs. Without a -wal file it can be opened as immutable.
        db = sqlite3.connect(file.uri(path, "mode=ro&immutable=1"), uri=True, isolation_level=None)
        db.execute("BEGIN")
    return db


def holder_of(path: Path) -> Holder | None:
    """Who holds the lock, or held it last. None also if the journal is missing or cannot be read."""
    with suppress(MigrateError), reading(path) as db:
        return _holder(db)
    return None


def _holder(db: sqlite3.Connection) -> Holder | None:
    cells = db.execute("SELECT who, host, pid, since, doing FROM lock").fetchone()
    return Holder(cells[0], cells[1], cells[2], datetime.fromisoformat(cells[3]), cells[4]) if cells else None


def _is_shown(move: Transition) -> bool:
    """Whether a screen shows details of the app: it has data, or stops with all others."""
    return bool(move.guarantee.get("data", "none") != "none") or move.strategy == ALL_AT_ONCE


_STATES = "SELECT kind || '/' || name, state, soak_until FROM subjects"
#: An app that has left the plan is of no interest while it is at its beginning, and a phase has nothing to undo. A trial is shown with its app.
_MATTERS = f"""(position >= 0 OR method <> '{TRIAL}' AND kind <> 'phase' AND (
    state <> 'planned' OR kind || '/' || name IN (SELECT subject FROM transitions WHERE ended IS NULL)
))"""
_OVERWRITTEN_NODES = f"""
    SELECT DISTINCT transitions.subject FROM rows JOIN transitions ON transitions.id = rows.transition
    WHERE transitions.subject LIKE 'node/%' AND rows.attempt > 0 AND rows.item LIKE '%{DESTROYS_K3S}%'
"""
_SINCE_LATEST_ROLLBACK = """WHERE transition IN (
    SELECT id FROM transitions WHERE subject = ? AND id > (SELECT COALESCE(MAX(id), 0) FROM transitions WHERE subject = ? AND direction = 'back')
)"""


def load(state: Path, *, page: int | None = 40, past: bool = False, moves: bool = False, also: str = "") -> Snapshot | None:
    """Reads the journal. Returns None if there is none yet.

    `page`: the number of subjects, None for all. `also`: a subject to list in any case. `past` and `moves`: also reads these fields of the snapshot.
    """
    path = file.path_of(Path(state))
    if not path.exists():
        return None
    known = trust.load_key(file.read_metadata(path, None)["lineage"])
    with reading(path) as db:
        meta = dict(db.execute("SELECT name, value FROM meta"))
        plan = json.loads(meta.get("plan", "{}"))
        moving = select(db, Transition, "WHERE ended IS NULL AND method <> ? ORDER BY id", (TRIAL,))
        listed = _page(db, moving, -1 if page is None else page)
        if also and all(subject.id != also for subject in listed):
            listed += select(db, Subject, "WHERE kind = ? AND name = ?", also.partition("/")[::2])
        ids = [subject.id for subject in listed]
        last = _last_moves(db, ids)
        newest = {id_: move.transition for id_, move in last.items()} | {move.subject: move for move in moving}
        first = {kind: states.get("first", ()) for kind, states in plan.get("kinds", {}).items()}
        methods = {subject.id: recorded_method(newest.get(subject.id), at_first=subject.state in first.get(subject.kind, ())) for subject in listed}
        recorded = {id_: method for id_, method in methods.items() if method}
        listed = [replace(subject, strategy=subject.strategy or _planned_strategy(subject, plan)) for subject in listed]
        effective = [
            replace(subject, method=recorded[subject.id], strategy=newest[subject.id].strategy) if subject.id in recorded else subject
            for subject in listed
        ]
        totals: dict[str, dict[str, int]] = {}
        serving: dict[str, dict[str, int]] = {}
        for kind, state_, serves, count in db.execute(f"SELECT kind, state, serves, COUNT(*) FROM subjects WHERE {_MATTERS} GROUP BY 1, 2, 3"):
            totals.setdefault(kind, {})[state_] = totals.get(kind, {}).get(state_, 0) + count
            if kind == "app" and serves != NOWHERE:
                serving.setdefault(serves, {})[state_] = count
        disks = {node: k3s_disk(select(db, Row, _SINCE_LATEST_ROLLBACK, (node, node))) for (node,) in db.execute(_OVERWRITTEN_NODES)}
        return Snapshot(
            world=meta["world"],
            lineage=meta["lineage"],
            is_restoring=bool(json.loads(meta.get("unrestored", "[]"))),
            untrusted=trust.distrust_reason(meta, known),
            plan=plan,
            operator=_holder(db),
            held=lock.is_held(Path(state)),
            subjects=effective,
            totals=totals,
            serving=serving,
            open=[_whole(db, move) for move in moving],
            last=last,
            pins={pin.role: pin for pin in select(db, Pin, "ORDER BY role")},
            refused=_refusals(db, ids),
            erased=frozenset(node for node, disk in disks.items() if disk is K3sDisk.ERASED),
            may_be_erased=frozenset(node for node, disk in disks.items() if disk is K3sDisk.MAY_BE_ERASED),
            finish=_finish(db),
            past={id_: _past(db, id_) for id_, move in newest.items() if past and _is_shown(move)},
            recorded=recorded,
            states={id_: (state_, until) for id_, state_, until in db.execute(_STATES)} if page is None or plan.get("soaks") else {},
            replaced={
                planned.id: method_text(planned.method, planned.strategy)
                for planned, subject in zip(listed, effective, strict=True)
                if planned.position >= 0 and (planned.method, planned.strategy) != (subject.method, subject.strategy)
                if subject.method != ADOPTED and subject.serves != NOWHERE
            },
            moves=select(db, Transition, "WHERE method <> ? ORDER BY id", (TRIAL,)) if moves else (),
            trials=latest_trials(db),
            warnings=open_warnings(meta),
        )


def _finish(db: sqlite3.Connection) -> str:
    moves = [move for move in select(db, Transition, "WHERE subject = ? ORDER BY id", (FINISH_TASK,)) if move.outcome != "blocked"]
    return "" if not moves else "open" if moves[-1].ended is None else "done"


def _planned_strategy(subject: Subject, plan: Mapping[str, Any]) -> str:
    """`plan`: its summary. Only apps have a method for each strategy."""
    return str(plan.get("strategy", ROLLING)) if subject.kind == "app" else ROLLING


def _page(db: sqlite3.Connection, moving: Sequence[Transition], page: int) -> list[Subject]:
    """Parked subjects, then other unfinished ones, then the rest in the plan's order."""
    first = sorted(moving, key=lambda move: (move.outcome != "parked", move.id))
    listed: dict[str, Subject] = {}
    for move in first if page < 0 else first[:page]:
        listed[move.subject] = select(db, Subject, "WHERE kind = ? AND name = ?", move.subject.split("/", 1))[0]
    # Subjects that are no longer in the plan (`position < 0`) need their own query. Then SQLite can use the index and stop after one page.
    for named in (">= 0", f"< 0 AND {_MATTERS}"):
        for subject in select(db, Subject, f"WHERE position {named} ORDER BY position, kind, name LIMIT ?", (page,)):
            if 0 <= page <= len(listed):
                break
            listed.setdefault(subject.id, subject)
    return list(listed.values())


def _whole(db: sqlite3.Connection, move: Transition) -> Move:
    return Move(move, select(db, Row, 'WHERE "transition" = ? ORDER BY n', (move.id,)))


#: For a parameter that is a JSON list of subjects. One query for all of them is faster than one for each.
_LISTED = "subject IN (SELECT value FROM json_each(?))"


def _last_moves(db: sqlite3.Connection, subjects: Sequence[str]) -> dict[str, Move]:
    """The latest finished transition of each subject."""
    newest = f"SELECT MAX(id) FROM transitions WHERE ended IS NOT NULL AND {_LISTED} GROUP BY subject"
    return {move.subject: Move(move) for move in select(db, Transition, f"WHERE id IN ({newest})", (json.dumps(subjects),))}


def _past(db: sqlite3.Connection, subject: str) -> Past:
    """Reads only rows with an effect, an estimate, figures of waits, or a look at kept files: about 30 of the 150 rows of a committed app."""
    moves = select(db, Transition, "WHERE subject = ? ORDER BY id", (subject,))
    is_wanted = """instr(item, '"effect"') OR instr(item, '"lead-back"') OR name GLOB 'copy-restore:*' OR name GLOB 'copy-timed:*'"""
    has_estimate = "instr(result, 'expected_downtime')"  # a field of `EstimateSummary`
    has_count = "name GLOB 'count-connections:*'"
    with_effect = f'WHERE "transition" = ? AND done_at IS NOT NULL AND ({is_wanted} OR {has_estimate} OR {has_count}) ORDER BY n'
    rows = [row for move in moves for row in select(db, Row, with_effect, (move.id,))]
    return Past(moves, rows, select(db, CheckRecord, """WHERE subject = ? AND instr(data, '"effect":"') ORDER BY id""", (subject,)))


def _refusals(db: sqlite3.Connection, subjects: Sequence[str]) -> dict[str, list[CheckRecord]]:
    """By subject: the latest entry checks that refused a move, unless a transition has begun since."""
    newest = f'SELECT subject, MAX(at) FROM check_results WHERE "transition" IS NULL AND {_LISTED} GROUP BY subject'
    out = {}
    for subject, at in db.execute(newest, (json.dumps(subjects),)).fetchall():
        latest_move = db.execute("SELECT MAX(COALESCE(ended, begun)) FROM transitions WHERE subject = ?", (subject,)).fetchone()[0]
        if latest_move is None or latest_move <= at:
            records = select(db, CheckRecord, 'WHERE subject = ? AND "transition" IS NULL AND at = ? ORDER BY id', (subject, at))
            if any(not record.result.passes for record in records):
                out[subject] = records
    return out


def history(state: Path, subject: str | None = None, since: datetime | None = None) -> list[HistoryEntry]:
    """All transitions and all refused moves, the oldest first. Empty if there is no journal."""
    path = file.path_of(Path(state))
    if not path.exists():
        return []
    limits = {"subject": subject, "since": when(since)}
    with reading(path) as db:
        moves = select(db, Transition, "WHERE (:subject IS NULL OR subject = :subject) AND (:since IS NULL OR begun >= :since) ORDER BY id", limits)
        with_move = 'WHERE "transition" IS NOT NULL AND (:subject IS NULL OR subject = :subject) ORDER BY id'
        of_moves = grouped((record.transition, record) for record in select(db, CheckRecord, with_move, limits))
        entries = [HistoryEntry(move.begun, move.subject, _whole(db, move), of_moves.get(move.id, ())) for move in moves]
        without_move = 'WHERE "transition" IS NULL AND (:subject IS NULL OR subject = :subject) AND (:since IS NULL OR at >= :since) ORDER BY id'
        refusals = grouped(((record.at, record.subject), record) for record in select(db, CheckRecord, without_move, limits))
        entries += [HistoryEntry(at, subject_id, None, check_records) for (at, subject_id), check_records in refusals.items()]
    return [*_with_entry_checks(sorted(entries, key=lambda entry: entry.at))]


def _with_entry_checks(entries: Sequence[HistoryEntry]) -> Iterator[HistoryEntry]:
    """Gives each move forward the checks that let it begin. They are recorded before it has an id, as the previous entry of its subject."""
    passed: dict[str, Sequence[CheckRecord]] = {}
    for entry in entries:
        before = passed.pop(entry.subject, ())
        if entry.move is None and all(record.result.passes for record in entry.check_records):
            passed[entry.subject] = entry.check_records
        is_forward = entry.move is not None and entry.move.transition.direction == "forward"
        yield replace(entry, check_records=(*before, *entry.check_records)) if is_forward else entry


#: Some changes contain a time, for example that of a backup request. It differs between runs.
_TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d[.0-9]*(?:Z|[+-]\d\d:\d\d)")


def comparable_text(state: Path) -> str:
    """The journal as one text: the state of every subject, and the changes and undos of every transition.

    It leaves out times, attempts, results and operators, so an interrupted and resumed run gives the same text as an uninterrupted one.
    """
    path = file.path_of(Path(state))
    with reading(path) as db:
        subjects = db.execute("SELECT kind, name, state, gate FROM subjects ORDER BY kind, name").fetchall()
        moves = []
        for move in select(db, Transition, "ORDER BY id"):
            rows = db.execute(
                'SELECT n, name, item, change, undo, undoes_transition, undoes_n, done_at IS NOT NULL FROM rows WHERE "transition" = ? ORDER BY n',
                (move.id,),
            ).fetchall()
            moves.append([move.subject, move.leaves, move.reaches, move.direction, move.method, move.of, move.ended is not None, move.outcome, rows])
    return _TIME.sub("T", json.dumps({"subjects": subjects, "moves": moves}, separators=(",", ":")))
