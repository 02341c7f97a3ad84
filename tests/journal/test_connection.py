"""SQLModel changes nothing about when the journal is synced, locked or given up."""

import re
import sqlite3
from contextlib import closing

import pytest
from sqlmodel import func, select

from portkey_migrate.core.model import Ref
from portkey_migrate.journal.queries import ReadOnlyJournal
from tests.journal.other_process import start_process
from tests.support.journals import CHANGE

READS = {
    "subjects": lambda journal: journal.subjects(),
    "one subject": lambda journal: journal.subject("app/a"),
    "rows": lambda journal: journal.rows(1),
    "one cell": lambda journal: (journal.pins_used_by(), journal.rollback_recipe("app/a")),
    "uids": lambda journal: journal.created_uids(1),
}


@pytest.mark.parametrize("held", [False, True], ids=["nothing held", "writes held"])
@pytest.mark.parametrize("read", READS.values(), ids=READS)
def test_read_leaves_no_transaction_open(journal, begin, state, read, held):
    """Another connection can empty the -wal file only if no transaction is open, not even one that reads."""
    move = begin(journal, recipe={"back": {}})
    row = journal.attempt(journal.rows(move.id)[0], CHANGE, (), "1")
    if held:
        journal.reply(row, "ok")
        journal.record_uid(move.id, 1, Ref("target", "Namespace", "", "a"), "7c1e")
    read(journal)
    with closing(sqlite3.connect(state / "journal.db", timeout=0)) as other:
        assert other.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone() == (0, 0, 0)


def test_interrupted_query_keeps_the_journal_writable(journal, begin, state):
    """After Ctrl-C the command still has to record where it stopped."""

    def interrupt(*_):
        raise KeyboardInterrupt

    journal._commits.db.row_factory = interrupt
    with pytest.raises(KeyboardInterrupt), journal._commits.read() as db:
        db.execute(select(func.random())).all()
    journal._commits.db.row_factory = None
    begin(journal)
    assert [move.subject for move in ReadOnlyJournal(state).open_transitions()] == ["app/a"]


def test_reader_without_a_journal_finds_nothing(state):
    reader = ReadOnlyJournal(state)
    assert (reader.subjects(), reader.entry_checks("app/a"), reader.rollback_recipe("app/a"), state.exists()) == ([], [], "", False)


@pytest.mark.strace
def test_failed_sync_ends_all_writes(tmp_path):
    """Only one sync fails. The next one would succeed, although the disk may have lost the first commit."""
    code = """
        from portkey_migrate.core.errors import JournalUnwritable
        journal = opened()
        os.getppid()  # marks this point in the trace
        for role in ("source", "target"):
            try:
                journal.pin(role, "7c1e", "ab", "bob")
            except JournalUnwritable as error:
                print(role, error.exit, error.why)
    """
    trace = tmp_path / "trace"
    strace = ["strace", "-o", str(trace), "-e", "trace=fsync,fdatasync,getppid"]
    for name in ("first", "second"):  # the user's first journal takes more syncs
        assert start_process(code, tmp_path / name, before=strace).communicate()[0] == ""
    before, _, after = trace.read_text().rpartition("getppid")
    sync = re.findall("fsync|fdatasync", after)[0]  # depends on the build of SQLite
    out, _ = start_process(code, tmp_path / "failing", before=[*strace, f"--inject={sync}:error=EIO:when={before.count(sync) + 1}"]).communicate()
    assert out.splitlines() == ["source 10 disk I/O error", "target 10 disk I/O error"]


@pytest.mark.world("subprocess")
def test_move_imports_nothing_after_the_journal_is_open(state):
    """An import would lengthen a downtime."""
    code = """
        from benchmarks.journals import plan, rows
        from portkey_migrate.moves.kinds import lifecycle
        from portkey_migrate.core.model.results import ok
        journal = opened()
        journal.seed(plan(1), lifecycle)
        new_rows, before = rows(1), set(sys.modules)
        move = journal.begin("app/app-00000", leaves="planned", reaches="prepared", direction="forward", method="",
            rows=new_rows, plan_hash="", found={})
        journal.done(journal.reply(journal.attempt(journal.rows(move.id)[0], change, (), "1"), "ok"), change, ok())
        journal.end_transition(move.id, state="prepared", outcome="done")
        print(sorted(set(sys.modules) - before))
    """
    assert start_process(code, state).communicate()[0] == "[]\n"


@pytest.mark.world("subprocess")
def test_screens_do_not_import_sqlmodel(journal, state):
    code = """
        import sys
        from portkey_migrate.commands.cli.main import main
        statuses = [main([verb, "--state", sys.argv[1]]) for verb in ("status", "history", "report")]
        print(statuses, "sqlalchemy" in sys.modules)
    """
    assert start_process(code, state, without_prologue=True).communicate()[0].splitlines()[-1] == "[0, 0, 0] False"
