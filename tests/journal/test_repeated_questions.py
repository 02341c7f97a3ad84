"""What a step reads from the journal inside a downtime does not grow with the plan, and is never out of date."""

from dataclasses import replace

from portkey_migrate.core.model import Ref
from portkey_migrate.journal.rows import NewRow
from tests.support.journals import CHANGE


def test_repeated_question_runs_no_statement_until_the_journal_changes(journal, begin):
    move, statements = begin(journal), []
    journal.transitions("app/a")
    journal._commits.db.set_trace_callback(statements.append)
    assert journal.transitions("app/a") == [move]
    assert statements == []

    journal.record_outage_start(move.id, move.begun)  # held, not committed
    assert journal.transitions("app/a")[0].down_from == move.begun
    assert journal.rows(move.id)[0].attempt == 0
    journal.attempt(journal.rows(move.id)[0], CHANGE, (CHANGE.inverse,), "1")
    assert journal.rows(move.id)[0].attempt == 1


def test_attempt_keeps_the_answers_about_other_tables(journal, begin):
    move, statements = begin(journal), []
    first = journal.rows(move.id)[0]
    answers = journal.subjects(), journal.transitions("app/b")
    assert journal.subjects_that_may_change(CHANGE.ref.name) == []  # reads the rows in a subquery
    journal.reply(journal.attempt(first, CHANGE, (CHANGE.inverse,), "1"), "ok")
    journal.flush()
    journal._commits.db.set_trace_callback(statements.append)
    assert (journal.subjects(), journal.transitions("app/b")) == answers
    assert statements == []
    assert [subject.id for subject in journal.subjects_that_may_change(CHANGE.ref.name)] == ["app/a"]


def test_attempt_that_routes_users_changes_the_answer_about_its_subject(journal, begin):
    move = begin(journal, rows=[NewRow("open-to", {"do": "step", "effect": "routes:target"})])
    assert journal.subject("app/a").serves != "target"
    journal.attempt(journal.rows(move.id)[0], CHANGE, (CHANGE.inverse,), "1")
    assert journal.subject("app/a").serves == "target"


def test_only_subjects_whose_changes_mention_an_object_are_its_possible_users(journal, begin):
    for app, name in (("a", "common"), ("b", "common-of-b")):
        change = replace(CHANGE, ref=Ref("target", "Secret", "home", name))
        journal.attempt(journal.rows(begin(journal, subject=f"app/{app}").id)[0], change, (change.inverse,), "1")
    assert [subject.id for subject in journal.subjects_that_may_change("common")] == ["app/a"]
    assert [subject.id for subject in journal.subjects_that_may_change("home")] == ["app/a", "app/b"]


def test_users_of_many_objects_are_found_in_one_pass_through_the_rows(journal, begin):
    journal.attempt(journal.rows(begin(journal).id)[0], CHANGE, (CHANGE.inverse,), "1")
    statements = []
    journal._commits.db.set_trace_callback(statements.append)
    names = [f"stand-in-{number}" for number in range(40_000)]  # more than SQLite takes as parameters
    assert [subject.id for subject in journal.subjects_that_may_change(*names, CHANGE.ref.name)] == ["app/a"]
    assert len(statements) == 1
