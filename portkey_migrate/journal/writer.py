"""Writes the journal. All rows of a transition are on disk before its first call, and every attempt before its own call.

Other writes are held in memory and need no sync of their own: the next commit includes them. Each attempt is a commit, so most steps need only
one sync. If the process dies before a held write is committed, the next command checks the object again.
"""

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager
from dataclasses import replace
from datetime import datetime
from functools import cached_property
from pathlib import Path
from types import MappingProxyType
from typing import Any, Literal, Self

from sqlalchemy import Connection

from portkey_migrate import __version__
from portkey_migrate.core.cluster.names import key_prefix
from portkey_migrate.core.errors import Holder, JournalUnusable, WrongCluster
from portkey_migrate.core.model import Change, Direction, Plan, Ref
from portkey_migrate.core.model.effects import LOST_COMPUTER
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.ports import Clock, Ids
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.journal import file, hmac_keys, lock, open_warnings, state_files, statements, trust
from portkey_migrate.journal.commit import Commits, Question, require_one_row
from portkey_migrate.journal.earlier_releases.texts import warning_about_runbook
from portkey_migrate.journal.earlier_releases.upgrade import upgrade
from portkey_migrate.journal.forecasts import Forecast
from portkey_migrate.journal.formats import stamped
from portkey_migrate.journal.lock import is_held, locked_error
from portkey_migrate.journal.open_warnings import OpenWarning
from portkey_migrate.journal.outages import is_down
from portkey_migrate.journal.queries import Queries, rollback_recipe, subject
from portkey_migrate.journal.read import holder_of
from portkey_migrate.journal.restoration import MARGIN
from portkey_migrate.journal.rows import (
    CheckRecord,
    NewRow,
    Outcome,
    Pin,
    Position,
    Row,
    Statement,
    Subject,
    Transition,
    change_text,
    result_text,
    text,
    undo_text,
    when,
)
from portkey_migrate.journal.seal import Seal, verified_seal
from portkey_migrate.journal.seeding import Lifecycles, Seeding


def create_journal(path: Path, world: str, ids: Ids) -> None:
    """Creates a new journal. Its keys are on disk before the journal file appears, so a crash cannot leave a journal without its keys.

    The caller must hold the lock.
    """
    lineage = ids.hex(32)
    meta = {"lineage": lineage, "world": world, "made": __version__, "key": hmac_keys.make(path.parent, bytes.fromhex(ids.hex(64)))}
    seal = Seal(lineage, bytes.fromhex(ids.hex(64))) if trust.needs_seal(world) else None
    if seal is not None:
        seal.store()
    file.create(path, meta, seal.start if seal is not None else None)


class Journal(Queries):
    """The journal, open for writing. Only one process can have it open."""

    def __init__(self, state: Path, commits: Commits, flock: ExitStack, meta: Mapping[str, str], clock: Clock, ids: Ids) -> None:
        self.state, self.who, self.lineage, self.world = state, ids.who(), meta["lineage"], meta["world"]
        self._commits, self._flock, self._meta, self._clock = commits, flock, meta, clock
        self._pages: dict[str, str] = {}
        self.older_copy: Path | None = None  # if this command has upgraded the journal: the file as it was before
        self.attempted: set[tuple[int, int]] = set()  # by this command: the transition and the number of each row

    # ---- open and close ----

    @staticmethod
    def refuse_locked(state: Path) -> None:
        """Raises `Locked` if another command holds the lock. It does not take the lock."""
        path = file.path_of(state)
        if is_held(state):
            raise locked_error(state, holder_of(path))

    @staticmethod
    def exists(state: Path, world: str) -> bool:
        """Whether a journal exists. Raises an error if this command cannot use it. Writes nothing."""
        path = file.path_of(state)
        with file.writing(path):
            if not path.exists():
                return False
            trust.refuse_unknown(path, file.read_metadata(path, world))
        return True

    @classmethod
    def open(cls, state: Path, *, world: str, clock: Clock, ids: Ids, committed: Callable[[], None] = lambda: None) -> Journal:
        """Takes the lock and opens, upgrades or creates the journal. Raises `Locked` without waiting. An unusable file is not changed."""
        state, path = Path(state), file.path_of(Path(state))
        with file.writing(path), ExitStack() as flock, ExitStack() as on_error:
            file.refuse_network(state)
            if state.exists():
                file.refuse_unwritable(state)
            if cls.exists(state, world):  # before the lock file is written: an unusable journal and its folder must not be changed
                file.refuse_unwritable(path)
            state_files.make_folder(state)
            holder = Holder(ids.who(), ids.host(), ids.pid(), clock.now())
            flock.enter_context(lock.held(state, holder, lambda: holder_of(path)))
            state_files.ignore_in_git(state)
            if not path.exists():
                create_journal(path, world, ids)
            meta = dict(file.read_metadata(path, world))
            if path.stat().st_mode & 0o077:
                path.chmod(0o600)
            seal = verified_seal(path, meta)  # before SQLite can write, because it would merge a malicious -wal file
            db = on_error.enter_context(closing(file.connect(path)))
            older_copy = upgrade(db, path, seal)
            commits = on_error.enter_context(closing(Commits(db, path, committed, seal)))
            cells = {"who": holder.who, "host": holder.host, "pid": holder.pid, "since": when(holder.since)}
            commits.write(lambda db: db.execute(statements.TAKE_LOCK, cells))
            on_error.pop_all()
            journal = cls(state, commits, flock.pop_all(), meta, clock, ids)
        journal.older_copy = older_copy
        return journal

    def close(self) -> None:
        """Commits held writes and releases the lock. After a failed write it only releases the lock."""
        with self._flock, file.writing(self._commits.path):
            self._commits.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def set_activity(self, what: str) -> None:
        """Sets what other operators see while this process holds the lock. Written with the next commit."""
        self._commits.hold(statements.UPDATE_LOCK, {"doing": what})

    def flush(self) -> None:
        """Commits held writes. Called before every wait that may be long."""
        self._commits.flush()

    def secret_key(self) -> bytes:
        """The journal's key for HMACs of Secret values."""
        return hmac_keys.load(self.state, self._meta["key"])

    def folder_id(self) -> str:
        """Tells this copy of the journal from others. In a lab the folder's name does, because crash tests continue in copies of `state/`."""
        seal = self._commits.seal
        return seal.id_of(self.state) if seal is not None else f"{self.world}/{self.state.name}".removesuffix("/state")

    # ---- pins ----

    def pin(self, role: str, uid: str, ca_sha256: str, who: str, *, replace: bool = False, verified: bool = True, **shown: str) -> Pin:
        """Pins a cluster. Another one needs `replace`, and the database refuses it after a transition has used the pinned one."""
        known = self.pins().get(role)
        made = Pin(role, uid, ca_sha256, self._clock.now(), who, **shown, verified=verified)
        if known is not None and not replace:
            if (known.uid, known.ca_sha256, known.verified) == (uid, ca_sha256, verified):
                return known
            raise WrongCluster(f"the {role} cluster is not the pinned one", why=f"its kube-system has uid {uid}, not {known.uid}")
        cells = {**vars(made), "at": when(made.at), "verified": int(verified)}
        statement, values = (statements.ADD_PIN, cells) if known is None else (statements.UPDATE_PIN, {**cells, "its_role": role})
        self._commits.write(lambda db: db.execute(statement, values))
        return made

    def unpin(self, role: str) -> None:
        """Removes the pin of a cluster that was rolled back. The database refuses it for the source, and while the cluster serves an app."""
        self._commits.write(lambda db: db.execute(statements.DELETE_PIN, {"its_role": role}))

    # ---- subjects ----

    def seed(self, plan: Plan, lifecycles: Lifecycles) -> None:
        """Adds the plan's subjects and updates their position, method and phase. It does not change states."""
        with self._read() as db:
            seeding = Seeding(db, plan, lifecycles)
        if not seeding.nothing:
            self._commits.write(seeding.write)

    def set_state(self, id_: str, state: str, gate: str = "", soak_until: datetime | None = None, direction: Direction = "forward") -> None:
        """Sets the state of a subject without steps, such as a phase. The history shows it as a transition.

        If the state is the same, only the gate and the soak change.
        """
        now = self._clock.now()

        def act(db: Connection) -> None:
            old = subject(db, id_)
            if old.state == state:
                db.execute(statements.UPDATE_SUBJECT, {"its_kind": old.kind, "its_name": old.name, "gate": gate, "soak_until": when(soak_until)})
            else:
                self._add_transition(db, old, state, direction, old.method, found={}, begun=now, ended=now, outcome="done")
                _set_subject_state(db, old, state, gate, soak_until, now, old.version)

        self._commits.write(act)

    def add_subject(self, new: Subject) -> None:
        """Adds a subject that no plan names, unless the journal has it."""
        cells = {"kind": new.kind, "name": new.name, "state": new.state, "method": new.method, "phase": "", "position": new.position, "outage": 0.0}
        self._commits.write(lambda db: db.execute(statements.ADD_SUBJECT, cells))

    def record_statement(self, id_: str, state: str, stated: Statement) -> None:
        """Sets a state that the subject has reached without steps, in one commit. That ends its unfinished transition and its outage."""
        now, moves = self._clock.now(), self.transitions(id_)

        def act(db: Connection) -> None:
            old = subject(db, id_)
            for move in (move for move in moves if move.ended is None):
                values = {"its_id": move.id, "ended": when(now), "outcome": "blocked", "error": f"it is {state} without these steps"}
                db.execute(statements.UPDATE_OPEN_TRANSITION, values)
            recorded = {"found": stated.found, "guarantee": stated.guarantee, "down_to": now if is_down(moves) else None}
            number = self._add_transition(db, old, state, "forward", stated.method, begun=now, ended=now, outcome="done", **recorded).id
            if stated.recipe is not None:
                db.execute(statements.ADD_RECIPE, {"transition": number, "recipe": text(stamped(stated.recipe))})
            db.execute(statements.UPDATE_SUBJECT_OF_TRANSITION, {"its_id": number, "serves": stated.serves})
            _set_subject_state(db, old, state, "", None, now, old.version)

        self._commits.write(act)

    # ---- transitions ----

    def begin(
        self,
        subject_id: str,
        *,
        leaves: str,
        reaches: str,
        direction: Direction,
        method: str,
        rows: Sequence[NewRow],
        plan_hash: str,
        found: Mapping[str, object],
        guarantee: Mapping[str, str] = MappingProxyType({}),
        of: int | None = None,
        by_itself: bool = False,
        why: str = "",
        recipe: Mapping[str, object] | None = None,
    ) -> Transition:
        """Records a transition, all its rows and the recipe for its rollback in one commit.

        A rollback also ends the unfinished transition (`rolled-back`), which can be a rollback that it replaces.
        From then on, every command completes the rollback. A transition forward with `of` repeats that one, and ends it too (`blocked`).
        """
        now = self._clock.now()

        def act(db: Connection) -> Transition:
            current = subject(db, subject_id)
            if current.state != leaves:
                raise JournalUnusable(f"{subject_id} is {current.state}, not {leaves}", why="another process has changed its state")
            if direction == "back":
                db.execute(statements.END_AS_ROLLED_BACK, {"its_subject": subject_id, "ended": when(now), "error": why})
            elif of is not None:
                db.execute(statements.UPDATE_OPEN_TRANSITION, {"its_id": of, "ended": when(now), "outcome": "blocked", "error": why})
            recorded = {"plan_hash": plan_hash, "found": found, "guarantee": guarantee, "of": of, "by_itself": by_itself, "why": why}
            made = self._add_transition(db, current, reaches, direction, method, begun=now, **recorded)
            db.execute(statements.UPDATE_LOCK, {"doing": f"{subject_id}, {leaves} -> {reaches}"})
            if rows:
                db.execute(statements.ADD_ROW, [_cells_of(new, made.id, n) for n, new in enumerate(rows, 1)])
            if recipe is not None and (stored := text(stamped(recipe))) != rollback_recipe(db, subject_id):
                db.execute(statements.ADD_RECIPE, {"transition": made.id, "recipe": stored})
            return made

        return self._commits.write(act)

    def add_rollback_recipe(self, transition_id: int, recipe: Mapping[str, object]) -> None:
        """Adds the recipe to a transition of an older format. Written with the next commit."""
        self._commits.hold(statements.ADD_RECIPE, {"transition": transition_id, "recipe": text(stamped(recipe))})

    def end_transition(
        self, transition_id: int, *, state: str, outcome: Outcome, gate: str = "", soak_until: datetime | None = None, why: str = ""
    ) -> Subject:
        """Ends a transition and sets the subject's state in one commit. With the outcome `blocked` the state does not change."""
        now = self._clock.now()

        def act(db: Connection) -> Subject:
            id_, version = db.execute(statements.SUBJECT_AND_VERSION, {"its_id": transition_id}).one()
            values = {"its_id": transition_id, "ended": when(now), "outcome": outcome, "error": why}
            require_one_row(db.execute(statements.UPDATE_OPEN_TRANSITION, values), self._commits.path)
            old = subject(db, id_)
            if outcome != "blocked":
                _set_subject_state(db, old, state, gate, soak_until, now, version)
            elif old.state != state:
                raise JournalUnusable(f"{id_} is {old.state}, not {state}", why="a blocked move does not change the state")
            return subject(db, id_)

        return self._commits.write(act)

    def park(self, transition_id: int, error: str) -> None:
        """Marks a transition as parked. It stays unfinished, so the same command can continue it."""
        values = {"its_id": transition_id, "outcome": "parked", "error": error}
        self._commits.write(lambda db: require_one_row(db.execute(statements.UPDATE_OPEN_TRANSITION, values), self._commits.path))

    def record_outage_start(self, transition_id: int, at: datetime) -> None:
        """Records the start of an outage. A second call does not change the time. Written with the next commit."""
        self._commits.hold(statements.START_OUTAGE, {"its_id": transition_id, "down_from": when(at)})

    def record_outage_end(self, transition_id: int, at: datetime) -> None:
        """Records the end of an outage. Written with the next commit."""
        self._commits.hold(statements.UPDATE_TRANSITION, {"its_id": transition_id, "down_to": when(at)})

    # ---- rows ----

    @contextmanager
    def in_the_name_of(self, who: str) -> Iterator[None]:
        """For transitions that another operator has made."""
        own, self.who = self.who, who
        try:
            yield
        finally:
            self.who = own

    def attempt(self, row: Row, change: Change, undo: tuple[Change, ...], sent_under: str, doubt_until: datetime | None = None) -> Row:
        """Records the next attempt, with its change, its undo and the expected version, in one commit. Must be called before the send.

        Change and undo are only written for the first attempt. `doubt_until`: None keeps the recorded time.
        """
        now = self._clock.now()
        values = {**_its_attempt(row), "sent_at": when(now), "sent_under": sent_under, "doubt_until": when(doubt_until)}
        values |= {"change": change_text(change), "undo": undo_text(undo)}
        what, _, where = str(row.item.get("effect", "")).partition(":")

        def act(db: Connection) -> None:
            require_one_row(db.execute(statements.NEXT_ATTEMPT, values), self._commits.path)
            if what == "routes":  # from now on, new requests may reach the other side
                db.execute(statements.UPDATE_SUBJECT_OF_TRANSITION, {"its_id": row.transition, "serves": where})

        self._commits.write(act, ("rows", "subjects") if what == "routes" else ("rows",))
        if sent_under != LOST_COMPUTER:
            self.attempted.add((row.transition, row.n))
        first = row.change is None
        return replace(
            row,
            attempt=row.attempt + 1,
            sent_at=now,
            sent_under=sent_under,
            reply="",
            doubt_until=doubt_until or row.doubt_until,
            change=change if first else row.change,
            undo=undo if first else row.undo,
        )

    def reply(self, row: Row, reply_: str, doubt_until: datetime | None = None) -> Row:
        """Records the reply to the latest attempt. `doubt_until`: None keeps the recorded time. Written with the next commit."""
        self._commits.hold(statements.SET_REPLY, {**_its_attempt(row), "reply": reply_, "doubt_until": when(doubt_until)})
        return replace(row, reply=reply_, doubt_until=doubt_until or row.doubt_until)

    def done(self, row: Row, change: Change | None, result: CheckResult) -> Row:
        """Marks a row as done. If a check runs again after a crash, its later result replaces the first. Written with the next commit."""
        now = self._clock.now()
        undone = None if change is None and row.change is None else undo_text(())
        values = {**_its_attempt(row), "change": change_text(change), "undo": undone, "result": result_text(result), "done_at": when(now)}
        self._commits.hold(statements.SET_DONE, values)
        what, _, where = str(row.item.get("effect", "")).partition(":")
        if what == "serves":  # an app without an Ingress has no route
            self._commits.hold(statements.UPDATE_SUBJECT_OF_TRANSITION, {"its_id": row.transition, "serves": where})
        return replace(row, change=row.change or change, result=result, done_at=now)

    def record_uid(self, transition: int, n: int, ref: Ref, uid: str) -> None:
        """Records a uid with the next commit. A known uid is not recorded again."""
        if uid not in self.created_uids(transition).get((n, ref), ()):
            stored = json.dumps([ref.system, ref.kind, ref.namespace, ref.name])
            self._commits.hold(statements.ADD_CREATED_UID, {"transition": transition, "n": n, "ref": stored, "uid": uid})

    def record_checks(self, records: Sequence[CheckRecord]) -> None:
        """Records the results of entry checks. Written with the next commit."""
        for record in records:
            result = {"verdict": record.result.verdict, "result": result_text(record.result)}
            self._commits.hold(statements.ADD_CHECK_RECORD, {**vars(record), **result, "at": when(record.at), "data": text(record.data)})

    def resolve(self, transition_id: int, n: int, as_: Literal["done", "undone"], who: str) -> Row:
        """Records the operator's statement that the call of this row was successful, or that it was not and has to be repeated."""
        now = when(self._clock.now())
        result = ok(f"{who} has recorded the step as {as_}", value=as_)
        stored, done_at = (result_text(result), now) if as_ == "done" else (None, None)
        values = {"its_transition": transition_id, "its_n": n, "reply": f"resolved {as_} by {who}", "result": stored, "done_at": done_at}
        self._commits.write(lambda db: require_one_row(db.execute(statements.RESOLVE, values), self._commits.path))
        return self.row(transition_id, n)

    # ---- copies and restores. All that they record is in `meta` ----

    def image(self) -> tuple[Position, bytes]:
        """The journal as one file, with its position."""
        self._commits.flush()
        return self._commits.image(lambda db: Position._make(db.execute(statements.POSITION).one()))

    def next_transition_id(self) -> int:
        with self._read() as db:
            return _next(db)

    def record_forecast(self, subject_id: str, forecast: Forecast) -> None:
        self._set_meta(f"forecast {subject_id}", forecast.stored())

    def forecast(self, subject_id: str) -> Forecast | None:
        """The latest forecast of a subject, unless a rollback has followed it."""
        stored = self._meta_value(f"forecast {subject_id}")
        forecast = Forecast.of(stored) if stored else None
        if forecast is None or any(move.direction == "back" and move.id > forecast.after for move in self.transitions(subject_id)):
            return None
        return forecast

    def set_unrestored(self, subject_ids: Sequence[str]) -> None:
        self._set_meta(statements.UNRESTORED, json.dumps([*subject_ids]))

    def mark_as_lagging(self) -> None:
        """For a copy that was not restored but can lack steps. Nothing moves until `migrate state restore` has compared it with the clusters."""
        self._set_meta(statements.SKIPPED_IDS, str(self.next_transition_id() + MARGIN))
        self.set_unrestored([subject.id for subject in self.subjects()])

    def record_takeover(self, takeovers: int) -> None:
        """Makes this copy newer than all others that have had fewer takeovers."""
        self._set_meta(f"attempts with {self.position().takeovers} takeovers", str(self.position().attempts))
        self._set_meta("takeovers", str(takeovers))

    def has_missed(self, other: tuple[int, ...]) -> bool:
        """Whether the copy at this position had come further than this one when a takeover outranked it."""
        return other[0] < self.position().takeovers and other[1:2] > (int(self._meta_value(f"attempts with {other[0]} takeovers") or 0),)

    # ---- open warnings. They are written with the next commit, so a crash can only show one again ----

    @cached_property
    def _warnings(self) -> dict[tuple[str, str], OpenWarning]:
        """They are read once, because each result of a check asks."""
        with self._read() as db:
            meta = {row.name: row.value for row in db.execute(statements.META)}
        return {(warning.subject, warning.topic): warning for warning in open_warnings.open_warnings(meta)}

    def open_warning(self, subject_id: str, topic: str) -> OpenWarning | None:
        return self._warnings.get((subject_id, topic))

    def record_warning(self, warning: OpenWarning) -> None:
        self._warnings[warning.subject, warning.topic] = warning
        self._commits.hold(statements.SET_META, {"name": open_warnings.row_name(warning.subject, warning.topic), "value": warning.stored()})

    def close_warning(self, subject_id: str, topic: str) -> None:
        """Its cause is gone. `subject_id`: "" for a warning about the whole migration."""
        if self._warnings.pop((subject_id, topic), None) is not None:
            self._commits.hold(statements.SET_META, {"name": open_warnings.row_name(subject_id, topic), "value": ""})

    # ---- rollback runbooks ----

    def write_runbook(self, subject_id: str, page: str) -> None:
        """Replaces the rollback runbook of a subject, unless it is unchanged. It is on the disk before a step is sent."""
        if self._pages.get(subject_id) == page:
            return
        with file.writing(path := state_files.page_of(self.state, subject_id)):
            state_files.make_folder(path.parent)
            replace_file(path, (self._commits.seal.signed(page) if self._commits.seal else page).encode())
        self._pages[subject_id] = page

    def remove_runbook(self, subject_id: str) -> None:
        self._pages.pop(subject_id, None)
        with file.writing(path := state_files.page_of(self.state, subject_id)):
            path.unlink(missing_ok=True)

    def subjects_with_outdated_runbook(self) -> list[Subject]:
        """Those whose runbook lacks the checks, or the signature: it is from before `migrate trust`, or another program has changed it."""
        seal = self._commits.seal
        outdated = set()
        for page in (self.state / "undo").glob("*.md"):
            text = state_files.read(page).decode(errors="replace")
            if warning_about_runbook(page.name, text) or (seal is not None and not seal.has_signed(text)):
                outdated.add(page)
        return [subject for subject in self.subjects() if state_files.page_of(self.state, subject.id) in outdated] if outdated else []

    # ---- internal ----

    def _read(self) -> AbstractContextManager[Connection]:
        return self._commits.read()

    def _answer[T](self, question: Question, query: Callable[[Connection], T]) -> T:
        return self._commits.answer(question, query)

    def _set_meta(self, name: str, value: str) -> None:
        self._commits.write(lambda db: db.execute(statements.SET_META, {"name": name, "value": value}), ("meta",))

    def _add_transition(self, db: Connection, old: Subject, reaches: str, direction: Direction, method: str, **fields: Any) -> Transition:
        """Adds the transition with which a subject leaves its present state. `fields`: the others of `Transition`."""
        id_ = _next(db)
        fields = {"key": f"{key_prefix(self.lineage)}-{id_}", "plan_hash": "", "tool_version": __version__, "who": self.who, **fields}
        move = Transition(id_, old.id, old.state, reaches, direction, method, **fields)
        cells = {**vars(move), "by_itself": int(move.by_itself), "found": text(stamped(move.found)), "guarantee": text(move.guarantee)}
        times = {"begun": when(move.begun), "ended": when(move.ended), "down_to": when(move.down_to)}
        db.execute(statements.ADD_TRANSITION, {**cells, **times, "version": old.version})
        return move


def _next(db: Connection) -> int:
    return int(db.execute(statements.NEXT_TRANSITION_ID).scalar_one())


def _cells_of(new: NewRow, transition: int, n: int) -> dict[str, object]:
    undoes_transition, undoes_n = new.undoes or (None, None)
    cells = {"transition": transition, "n": n, "name": new.name, "item": text(stamped(new.item)), "change": change_text(new.change)}
    return {**cells, "undoes_transition": undoes_transition, "undoes_n": undoes_n}


def _its_attempt(row: Row) -> dict[str, object]:
    """Selects the row, unless it has had another attempt since it was read."""
    return {"its_transition": row.transition, "its_n": row.n, "its_attempt": row.attempt}


def _set_subject_state(db: Connection, old: Subject, state: str, gate: str, soak_until: datetime | None, now: datetime, version: int) -> None:
    """Sets the state if the subject's version is unchanged. The state can be the same, for a task that was done again."""
    selected = {"its_kind": old.kind, "its_name": old.name, "its_version": version}
    values = {**selected, "state": state, "since": when(now), "gate": gate, "soak_until": when(soak_until)}
    if db.execute(statements.SET_STATE, values).rowcount != 1:
        why = f"its version is {old.version}, and this move began at version {version}"
        raise JournalUnusable(f"{old.id} was changed by another process", why=why)
