"""The journal records moves and rollbacks, and returns them to the engine and to the screens."""

import random
import sqlite3
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest

from portkey_migrate.core.errors import JournalUnusable, UnknownName, WrongCluster
from portkey_migrate.core.model import Node
from portkey_migrate.core.model.results import block as failed
from portkey_migrate.core.model.results import ok
from portkey_migrate.journal.queries import Queries, ReadOnlyJournal
from portkey_migrate.journal.read import comparable_text, history, load
from portkey_migrate.journal.rows import CheckRecord, NewRow, Row, Statement, Subject, Transition
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves.kinds import lifecycle
from tests.support.fake_clock import FakeClock
from tests.support.journals import CHANGE, STATES, plan_of

Begin = Callable[..., Transition]
Open = Callable[..., Journal]


def complete_move(journal: Journal, begin: Begin, leaves: str, reaches: str) -> Transition:
    """Record a complete forward move with one attempt."""
    move = begin(journal, leaves, reaches)
    row = journal.rows(move.id)[0]
    row = journal.reply(journal.attempt(row, CHANGE, (CHANGE.inverse,), "77"), "ok")
    journal.done(row, CHANGE, ok("it stands"))
    journal.end_transition(move.id, state=reaches, outcome="done")
    return move


def recorded_transition(journal: Journal, move: Transition) -> Transition:
    """The transition as it is stored now."""
    return next(transition for transition in journal.transitions(move.subject) if transition.id == move.id)


def complete_rollback(journal: Journal, begin: Begin, leaves: str, reaches: str) -> Transition:
    """Record a complete rollback."""
    move = begin(journal, leaves, reaches, direction="back", why="asked for")
    journal.end_transition(move.id, state=reaches, outcome="done")
    return move


def test_subjects_of_a_new_plan_are_in_their_first_states(journal: Journal) -> None:
    """They are listed in the order of the plan."""
    assert [(subject.id, subject.state) for subject in journal.subjects()] == [
        ("phase/1-first", "pending"),
        ("task/agree", "todo"),
        ("app/a", "planned"),
        ("app/b", "planned"),
    ]


def test_new_node_is_absent(open_journal: Open) -> None:
    """Existing nodes run K3s."""
    with open_journal() as journal:
        journal.seed(plan_of(nodes={"metal0": Node("metal0", 200, "control"), "metal4": Node("metal4", 204, "control", new={"cores": 4})}), lifecycle)
        assert (journal.subject("node/metal0").state, journal.subject("node/metal4").state) == ("k3s", "absent")


def test_changed_plan_changes_no_state(journal: Journal, begin: Begin) -> None:
    """An app that is no longer in the plan is listed last."""
    complete_move(journal, begin, "planned", "prepared")
    journal.seed(plan_of("c", "a"), lifecycle)
    assert [subject.id for subject in journal.subjects()] == ["phase/1-first", "task/agree", "app/c", "app/a", "app/b"]
    assert (journal.subject("app/a").state, journal.subject("app/a").version) == ("prepared", 1)
    assert journal.subject("app/b").position == -1


def test_screens_leave_out_a_removed_app_unless_it_has_begun(journal: Journal, begin: Begin) -> None:
    journal.seed(plan_of("a", "b", "c"), lifecycle)
    complete_move(journal, begin, "planned", "prepared")
    begin(journal, subject="app/c")
    journal.seed(plan_of("d"), lifecycle)
    snapshot = load(journal.state)
    assert [subject.name for subject in snapshot.subjects if subject.kind == "app"] == ["c", "d", "a"]
    assert snapshot.totals["app"] == {"planned": 2, "prepared": 1}


def test_seeding_an_unchanged_plan_commits_nothing(open_journal: Open) -> None:
    """A commit takes a sync, and crash tests stop at each one."""
    commits: list[int] = []
    journal = open_journal(committed=lambda: commits.append(1))
    journal.seed(plan_of("a"), lifecycle)
    before = len(commits)
    journal.seed(plan_of("a"), lifecycle)
    assert before == len(commits)


def test_key_consists_of_lineage_and_number(journal: Journal, begin: Begin) -> None:
    """It distinguishes the objects of this move from those of other moves and journals."""
    assert begin(journal).key == "pm-7c1e-1"


def test_returned_rows_are_equal_to_the_stored_ones(journal: Journal, begin: Begin) -> None:
    move = begin(journal)
    row = journal.attempt(journal.rows(move.id)[0], CHANGE, (CHANGE.inverse,), "77", datetime(2026, 11, 24, 13, tzinfo=UTC))
    assert row == journal.row(move.id, 1)
    row = journal.reply(row, "no-reply", datetime(2026, 11, 24, 14, tzinfo=UTC))
    assert row == journal.row(move.id, 1)
    row = journal.done(row, CHANGE, ok("it stands", pods=0))
    assert row == journal.row(move.id, 1)
    assert move == recorded_transition(journal, move) == journal.open_transition("app/a")


@pytest.mark.parametrize("seed", range(6))
def test_cached_rows_are_equal_to_the_stored_ones(open_journal: Open, begin: Begin, seed: int) -> None:
    """The writer caches what it has read. The test makes random writes, some of which are refused or not committed yet."""
    journal, rng = open_journal(), random.Random(seed)  # noqa: S311 - the numbers are no secrets
    journal.seed(plan_of("a", "b"), lifecycle)
    writes: dict[str, Callable[[Transition, Row], object]] = {
        "attempt": lambda _, row: journal.attempt(row, CHANGE, (CHANGE.inverse,), "77"),
        "old attempt": lambda _, row: journal.attempt(replace(row, attempt=row.attempt + 1), CHANGE, (), "77"),
        "reply": lambda _, row: journal.reply(row, "ok"),
        "done": lambda _, row: journal.done(row, CHANGE, ok("it stands")),
        "resolve": lambda move, row: journal.resolve(move.id, row.n, "done", "me"),
        "down": lambda move, _: journal.record_outage_start(move.id, datetime(2026, 11, 24, 13, tzinfo=UTC)),
        "up": lambda move, _: journal.record_outage_end(move.id, datetime(2026, 11, 24, 14, tzinfo=UTC)),
        "park": lambda move, _: journal.park(move.id, "why"),
        "arrive": lambda move, _: journal.end_transition(move.id, state=move.reaches, outcome="done"),
        "check_results": lambda move, _: journal.record_checks(
            [CheckRecord(move.subject, "c", ok("yes"), datetime(2026, 11, 24, tzinfo=UTC), move.id)]
        ),
        "flush": lambda _, __: journal.flush(),
    }
    compared = 0
    known_rows: list[Row] = []
    for _ in range(80):
        subject = f"app/{rng.choice('ab')}"
        move, state = journal.open_transition(subject), journal.subject(subject).state
        if move is None:
            next_state = "prepared" if state == "planned" else "planned"
            begin(journal, state, next_state, subject=subject, direction="forward" if next_state == "prepared" else "back")
        else:
            rows = journal.rows(move.id)
            current = [old for old in known_rows if any((old.transition, old.n, old.attempt) == (row.transition, row.n, row.attempt) for row in rows)]
            known_rows = current if current and rng.random() < 0.3 else rows  # a row that was read before the last reply is still accepted
            with suppress(JournalUnusable):  # the cache must be correct after a refused write, too
                rng.choice(list(writes.values()))(move, rng.choice(known_rows))
        for app in ("app/a", "app/b"):
            moves = journal.transitions(app)
            assert moves == Queries.transitions(journal, app)
            assert journal.started_rows(app, "planned", STATES) == Queries.started_rows(journal, app, "planned", STATES)
            for transition in moves:
                assert journal.rows(transition.id) == Queries.rows(journal, transition.id)
                compared += 1
    assert compared > 200


def test_later_attempt_keeps_the_recorded_change(journal: Journal, begin: Begin) -> None:
    """A second read would record the value that the first attempt has written."""
    row = journal.attempt(journal.rows(begin(journal).id)[0], CHANGE, (CHANGE.inverse,), "77")
    second = journal.attempt(row, CHANGE.inverse, (), "78")
    assert (2, "78", CHANGE, (CHANGE.inverse,)) == (second.attempt, second.sent_under, second.change, second.undo)
    assert second == journal.row(row.transition, row.n)


def test_attempt_with_an_outdated_row_is_refused(journal: Journal, begin: Begin) -> None:
    row = journal.rows(begin(journal).id)[0]
    journal.attempt(row, CHANGE, (), "77")
    with pytest.raises(JournalUnusable):
        journal.attempt(row, CHANGE, (), "77")
    assert journal.row(row.transition, 1).attempt == 1


def test_step_takes_one_commit(open_journal: Open, begin: Begin) -> None:
    """Its reply and its result are committed with the next attempt."""
    commits: list[int] = []
    journal = open_journal(committed=lambda: commits.append(1))
    journal.seed(plan_of("a"), lifecycle)
    rows = journal.rows(begin(journal).id)
    before = len(commits)
    for row in rows:
        sent = journal.reply(journal.attempt(row, CHANGE, (), "1"), "ok")
        journal.done(sent, CHANGE, ok())
    assert len(rows) == len(commits) - before


def test_uncommitted_rows_are_visible_only_to_their_writer(journal: Journal, begin: Begin, state: Path) -> None:
    row = journal.attempt(journal.rows(begin(journal).id)[0], CHANGE, (), "1")
    journal.done(row, CHANGE, ok())
    assert journal.row(row.transition, 1).done_at is not None
    assert ReadOnlyJournal(state).row(row.transition, 1).done_at is None
    journal.flush()
    assert ReadOnlyJournal(state).row(row.transition, 1).done_at is not None


def test_move_must_begin_at_the_current_state(journal: Journal, begin: Begin) -> None:
    """Otherwise the decision to begin it was based on outdated data."""
    with pytest.raises(JournalUnusable, match="is planned, not prepared"):
        begin(journal, "prepared", "started")
    assert journal.transitions("app/a") == []


def test_second_open_move_of_a_subject_is_refused(journal: Journal, begin: Begin) -> None:
    begin(journal)
    with pytest.raises(JournalUnusable):
        begin(journal)
    assert len(journal.transitions("app/a")) == 1


def test_rollback_ends_the_move_that_it_undoes(journal: Journal, begin: Begin) -> None:
    """Only the rollback is open then."""
    forward = begin(journal)
    back = begin(journal, "planned", "planned", direction="back", of=forward.id, by_itself=True, why="no quota")
    assert back == journal.open_transition("app/a")
    assert (recorded_transition(journal, forward).outcome, recorded_transition(journal, forward).error) == ("rolled-back", "no quota")


def test_end_of_a_move_changes_the_state_once(journal: Journal, begin: Begin) -> None:
    """The new state, gate and version are one commit."""
    move = begin(journal)
    arrived = journal.end_transition(move.id, state="prepared", outcome="done", gate="operator")
    assert (arrived.state, arrived.version, arrived.gate) == ("prepared", 1, "operator")
    assert journal.open_transition("app/a") is None
    with pytest.raises(JournalUnusable):
        journal.end_transition(move.id, state="started", outcome="done")
    assert arrived == journal.subject("app/a")


def test_blocked_move_does_not_change_its_subject(journal: Journal, begin: Begin) -> None:
    """For example, the soak time continues."""
    move = complete_move(journal, begin, "planned", "prepared")
    journal.set_state("app/a", "prepared", gate="soak", soak_until=datetime(2026, 12, 1, tzinfo=UTC))
    before = journal.subject("app/a")
    blocked = begin(journal, "prepared", "started")
    journal.end_transition(blocked.id, state="prepared", outcome="blocked", why="no quota")
    assert before == journal.subject("app/a")
    assert move.id + 1 == journal.transitions("app/a")[-1].id


def test_parked_move_stays_open(journal: Journal, begin: Begin) -> None:
    """The next command continues it."""
    move = begin(journal)
    journal.park(move.id, "not seen from outside")
    parked = journal.open_transition("app/a")
    assert parked is not None
    assert (parked.outcome, parked.error) == ("parked", "not seen from outside")


def test_repeated_task_gets_a_new_time(journal: Journal, begin: Begin) -> None:
    """The age of its result begins again."""
    for leaves in ("todo", "done"):
        move = begin(journal, leaves, "done", subject="task/agree")
        subject = journal.end_transition(move.id, state="done", outcome="done")
        assert recorded_transition(journal, move).ended == subject.since


def test_change_of_state_without_steps_is_in_the_history(journal: Journal, state: Path) -> None:
    """For example, who opened a phase."""
    journal.set_state("phase/1-first", "open")
    entries = history(state, "phase/1-first")
    assert [(entry.move.transition.leaves, entry.move.transition.reaches, entry.move.transition.who) for entry in entries if entry.move] == [
        ("pending", "open", "anna")
    ]


def test_statement_ends_the_unfinished_move_and_its_outage(journal: Journal, begin: Begin) -> None:
    move = begin(journal)
    journal.record_outage_start(move.id, move.begun)
    journal.record_statement("app/a", "committed", Statement("adopted", serves="target"))
    unfinished, stated = journal.transitions("app/a")
    assert (unfinished.outcome, stated.outcome, stated.down_to) == ("blocked", "done", stated.begun)
    assert journal.subject("app/a").state == "committed"


def test_subject_that_is_added_again_keeps_its_state(journal: Journal) -> None:
    for state in ("done", "todo"):
        journal.add_subject(Subject("task", "extra", state, 0, position=-1))
    assert journal.subject("task/extra").state == "done"


def test_moves_that_were_rolled_back_are_not_rolled_back_again(journal: Journal, begin: Begin) -> None:
    """`begun` returns the moves that a rollback has to undo."""
    first = complete_move(journal, begin, "planned", "prepared")
    second = complete_move(journal, begin, "prepared", "started")
    complete_rollback(journal, begin, "started", "prepared")
    assert [first.id] == [move.id for move, _ in journal.started_rows("app/a", "planned", STATES)]
    fourth = complete_move(journal, begin, "prepared", "started")
    fifth = complete_move(journal, begin, "started", "routed")
    assert [first.id, fourth.id, fifth.id] == [move.id for move, _ in journal.started_rows("app/a", "planned", STATES)]
    assert [fourth.id, fifth.id] == [move.id for move, _ in journal.started_rows("app/a", "prepared", STATES)]
    assert second.id not in [move.id for move, _ in journal.started_rows("app/a", "prepared", STATES)]


def test_step_without_an_attempt_is_not_undone(journal: Journal, begin: Begin) -> None:
    move = begin(journal)
    journal.attempt(journal.rows(move.id)[1], CHANGE, (), "1")
    assert [row.name for _, row in journal.started_rows("app/a", "planned", STATES)] == ["scale-to-0"]


def test_unknown_state_in_the_journal_is_an_error(journal: Journal, begin: Begin) -> None:
    begin(journal, "planned", "teleported")
    with pytest.raises(UnknownName, match="teleported"):
        journal.started_rows("app/a", "planned", STATES)


def test_outage_lasts_from_the_first_down_to_the_last_up(journal: Journal, begin: Begin, clock: FakeClock) -> None:
    move, times = begin(journal), [clock.now() for _ in range(4)]
    journal.record_outage_start(move.id, times[0])
    journal.record_outage_end(move.id, times[1])
    journal.record_outage_start(move.id, times[2])
    assert (times[0], None) == (recorded_transition(journal, move).down_from, recorded_transition(journal, move).down_to)
    journal.record_outage_end(move.id, times[3])
    assert (times[0], times[3]) == (recorded_transition(journal, move).down_from, recorded_transition(journal, move).down_to)


def test_operator_resolves_a_step_whose_result_is_unknown(journal: Journal, begin: Begin) -> None:
    """A step that was not done is sent again."""
    rows = [journal.attempt(row, CHANGE, (), "1") for row in journal.rows(begin(journal).id)[:2]]
    done = journal.resolve(rows[0].transition, 1, "done", "anna")
    undone = journal.resolve(rows[1].transition, 2, "undone", "anna")
    assert (done.in_doubt, undone.in_doubt) == (False, False)
    assert (done.done_at is not None, undone.done_at is not None) == (True, False)
    with pytest.raises(JournalUnusable):
        journal.resolve(rows[0].transition, 3, "done", "anna")


def test_pin_does_not_change_without_replace(journal: Journal) -> None:
    """Pinning the same cluster again changes nothing."""
    pin = journal.pin("source", "7c1e", "ab", "anna")
    assert pin == journal.pin("source", "7c1e", "ab", "bob") == journal.pins()["source"]
    with pytest.raises(WrongCluster):
        journal.pin("source", "other", "ab", "bob")


def test_database_protects_a_pin_that_a_transition_has_used(journal: Journal, begin: Begin) -> None:
    """Only a rotated CA can be recorded."""
    journal.pin("source", "7c1e", "ab", "anna")
    assert (journal.pin("source", "other", "ab", "bob", replace=True).uid, journal.pins_used_by()) == ("other", "")
    begin(journal)
    assert journal.pins_used_by() == "app/a"
    with pytest.raises(JournalUnusable):
        journal.pin("source", "7c1e", "ab", "bob", replace=True)
    assert journal.pin("source", "other", "cd", "bob", replace=True) == journal.pins()["source"]


def test_database_rejects_changes_to_recorded_data(journal: Journal, begin: Begin, state: Path) -> None:
    """The triggers also stop other programs."""
    journal.pin("source", "7c1e", "ab", "anna")
    complete_move(journal, begin, "planned", "prepared")
    journal.record_checks([CheckRecord("app/a", "gitops-stays-paused", ok(), datetime(2026, 11, 24, tzinfo=UTC))])
    journal.close()
    db = sqlite3.connect(state / "journal.db")
    for statement in (
        "UPDATE rows SET change = '{}' WHERE n = 1",
        "UPDATE rows SET undo = NULL WHERE n = 1",
        "UPDATE rows SET attempt = 3 WHERE n = 1",
        "UPDATE rows SET attempt = 0 WHERE n = 1",
        "UPDATE rows SET item = '{}'",
        "UPDATE rows SET attempt = 1 WHERE n = 2",
        "DELETE FROM rows",
        "DELETE FROM transitions",
        "UPDATE transitions SET ended = NULL",
        "UPDATE transitions SET found = '[]'",
        "UPDATE pins SET uid = 'x'",
        "UPDATE check_results SET verdict = 'ok'",
        "UPDATE subjects SET state = 'planned' WHERE name = 'a'",
        "UPDATE meta SET value = 'x' WHERE name = 'world'",
    ):
        with pytest.raises(sqlite3.IntegrityError):
            db.execute(statement)
    db.close()


def test_snapshot_contains_the_data_of_the_status_screen(journal: Journal, begin: Begin, state: Path) -> None:
    """Open moves have all their rows, finished ones only the last step. Failed checks are included until something newer happens."""
    complete_move(journal, begin, "planned", "prepared")
    parked = begin(journal, subject="app/b")
    journal.park(parked.id, "no quota")
    journal.record_checks([CheckRecord("app/a", "gitops-stays-paused", failed("it was reverted"), datetime(2026, 11, 25, tzinfo=UTC))])
    journal.set_activity("app/b, step 1 of 3")
    journal.flush()
    snapshot = load(state)
    assert snapshot is not None
    assert [subject.id for subject in snapshot.subjects] == ["app/b", "phase/1-first", "task/agree", "app/a"]
    assert snapshot.totals == {"phase": {"pending": 1}, "task": {"todo": 1}, "app": {"planned": 1, "prepared": 1}}
    assert [(parked.id, 3)] == [(move.transition.id, len(move.rows)) for move in snapshot.open]
    assert snapshot.last["app/a"].transition.reaches == "prepared"
    assert [record.result.message for record in snapshot.refused["app/a"]] == ["it was reverted"]
    assert (snapshot.held, snapshot.operator and snapshot.operator.who, snapshot.operator and snapshot.operator.doing) == (
        True,
        "anna",
        "app/b, step 1 of 3",
    )
    assert (snapshot.plan["name"], snapshot.count) == ("small", 4)
    journal.close()
    last_page = load(state, page=2)
    assert last_page is not None
    assert (last_page.held, len(last_page.subjects), last_page.count) == (False, 2, 4)


def test_reading_a_missing_journal_creates_nothing(state: Path) -> None:
    journal = ReadOnlyJournal(state)
    assert (load(state), history(state), journal.subjects(), journal.pins(), journal.open_transition("app/a")) == (None, [], [], {}, None)
    with pytest.raises(KeyError):
        journal.subject("app/a")
    assert not state.exists()


def test_fold_ignores_times_and_attempts(journal: Journal, begin: Begin, state: Path) -> None:
    move = begin(journal)
    row = journal.attempt(journal.rows(move.id)[0], CHANGE, (), "1")
    before = comparable_text(state)
    journal.attempt(row, CHANGE, (), "2")
    assert before == comparable_text(state)
    journal.attempt(journal.rows(move.id)[1], CHANGE, (), "2")
    assert before != comparable_text(state)


def test_history_can_be_limited_to_a_subject_and_a_time(journal: Journal, begin: Begin, state: Path) -> None:
    """It contains failed checks, too."""
    complete_move(journal, begin, "planned", "prepared")
    journal.record_checks([CheckRecord("app/b", "gitops-stays-paused", failed("no"), datetime(2026, 11, 25, tzinfo=UTC))])
    journal.flush()
    assert [entry.subject for entry in history(state)] == ["app/a", "app/b"]
    assert [entry.subject for entry in history(state, since=datetime(2026, 11, 25, tzinfo=UTC))] == ["app/b"]
    assert history(state, "task/agree") == []


def test_rows_of_a_rollback_refer_to_the_rows_that_they_undo(journal: Journal, begin: Begin) -> None:
    move = complete_move(journal, begin, "planned", "prepared")
    rows = [NewRow("undo-fence-on", {"do": "undo"}, CHANGE.inverse, (move.id, 1))]
    back = begin(journal, "prepared", "planned", direction="back", rows=rows, of=move.id)
    (row,) = journal.rows(back.id)
    assert ((move.id, 1), CHANGE.inverse) == (row.undoes, row.change)
