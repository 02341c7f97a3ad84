"""`migrate` uses a journal only if this user wrote all of it on this machine and no commits are missing.

The key and the number of commits that prove this are stored in the user's own folder, outside the repository.
"""

import os
import shutil
import sqlite3
import stat
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from portkey_migrate.core.errors import JournalUnusable, JournalUnwritable, Locked, NotAJournal, UntrustedJournal
from portkey_migrate.core.model.results import ok
from portkey_migrate.journal import read, seal, trust
from portkey_migrate.journal.acceptance import accept
from portkey_migrate.journal.read import load
from portkey_migrate.journal.rows import Transition
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves.kinds import lifecycle
from portkey_migrate.systems.local.real import RealIds
from tests.support.fake_clock import FakeClock
from tests.support.journals import CHANGE, FixedIds, plan_of

Open = Callable[..., Journal]
Begin = Callable[..., Transition]


@pytest.fixture
def closed_journal(journal: Journal, begin: Begin, state: Path) -> Path:
    """The folder of a closed journal with one step of a move."""
    move = begin(journal)
    row = journal.attempt(journal.rows(move.id)[0], CHANGE, (CHANGE.inverse,), "41")
    journal.done(journal.reply(row, "ok"), CHANGE, ok())
    journal.close()
    return state


class OtherIds(FixedIds):
    """Other random numbers than those of `FixedIds`."""

    def hex(self, length: int) -> str:
        return ("51ab" * length)[:length]


def edit_database(state: Path, *statements: str) -> None:
    """Change rows as somebody who knows SQLite could: without the triggers that protect them."""
    db = sqlite3.connect(state / "journal.db")
    triggers = db.execute("SELECT name, sql FROM sqlite_master WHERE type = 'trigger'").fetchall()
    for name, _ in triggers:
        db.execute(f"DROP TRIGGER {name}")
    for statement in statements:
        db.execute(statement)
    for _, sql in triggers:
        db.execute(sql)
    db.commit()
    db.close()


def test_journal_is_trusted_after_it_has_lost_the_pin_of_talos(journal, open_journal):
    journal.pin("target", "uid", "ca", "operator", replace=True)
    journal.unpin("target")
    journal.close()
    assert "target" not in open_journal().pins()


def test_moved_folder_is_trusted(closed_journal: Path, tmp_path: Path, clock: FakeClock) -> None:
    """The journal is identified by its lineage and not by its path."""
    new_folder = tmp_path / "moved"
    closed_journal.rename(new_folder)
    Journal.open(new_folder, world="real", clock=clock, ids=FixedIds()).close()


def test_journal_of_another_user_is_refused(closed_journal: Path, open_journal: Open, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Also if the lineage is known to this user, because the key does not match."""
    state_home = tmp_path / "other"
    monkeypatch.setenv("XDG_STATE_HOME", str(state_home))
    with pytest.raises(UntrustedJournal, match="not written by this user on this machine"):
        open_journal()
    trust.store_key(FixedIds().hex(32), bytes(32), 0)
    with pytest.raises(UntrustedJournal, match="another program"):
        open_journal()


def test_older_copy_is_refused(closed_journal: Path, open_journal: Open, begin: Begin, tmp_path: Path) -> None:
    """A restored backup does not contain the newest steps, so `migrate` would repeat them."""
    shutil.copytree(closed_journal, tmp_path / "backup")
    newer = open_journal()
    begin(newer, subject="app/b")
    newer.close()
    shutil.rmtree(closed_journal)
    shutil.copytree(tmp_path / "backup", closed_journal)
    with pytest.raises(UntrustedJournal, match="older copy") as refusal:
        open_journal()
    assert refusal.value.hint == ["migrate state restore", "migrate trust"]
    snapshot = load(closed_journal)
    assert snapshot is not None
    assert "older copy" in snapshot.untrusted


def test_journal_is_not_an_older_copy_if_a_command_ends_while_it_is_read(journal: Journal, state: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The number of commits in the user's folder is then newer than the rows that were read."""
    reading = read.reading

    @contextmanager
    def read_while_command_ends(path: Path) -> Iterator[sqlite3.Connection]:
        with reading(path) as db:
            journal.set_activity("the last commit")
            journal.close()
            yield db

    monkeypatch.setattr(read, "reading", read_while_command_ends)
    snapshot = load(state)
    assert snapshot is not None
    assert snapshot.untrusted == ""


@pytest.mark.parametrize(
    "statement",
    [
        "UPDATE rows SET undo = replace(undo, 'Deployment', 'Namespace') WHERE attempt > 0",
        "UPDATE subjects SET state = 'prepared'",
        "DELETE FROM rows WHERE attempt = 0",
        "INSERT INTO pins VALUES ('source', 'x', 'y', '2026-11-24T12:00:00+00:00', 'eve', '', '', '', 1)",
        "CREATE TRIGGER later AFTER UPDATE ON rows BEGIN UPDATE subjects SET state = 'prepared'; END",
    ],
)
def test_change_by_another_program_is_detected(closed_journal: Path, open_journal: Open, statement: str) -> None:
    """In each table, although the lineage and the number of commits are unchanged."""
    edit_database(closed_journal, statement)
    with pytest.raises(UntrustedJournal, match="another program has changed it"):
        open_journal()


def test_foreign_wal_file_is_detected_and_not_applied(closed_journal: Path, open_journal: Open, tmp_path: Path) -> None:
    """A Git checkout can add one beside the journal, which Git does not track. SQLite would apply it to the database."""
    copy = tmp_path / "copy"
    shutil.copytree(closed_journal, copy)
    db = sqlite3.connect(copy / "journal.db")
    db.execute("UPDATE subjects SET gate = 'planted'")
    db.commit()
    shutil.copy(copy / "journal.db-wal", closed_journal / "journal.db-wal")
    db.close()
    before = (closed_journal / "journal.db").read_bytes()
    with pytest.raises(UntrustedJournal):
        open_journal()
    assert (closed_journal / "journal.db").read_bytes() == before
    (closed_journal / "journal.db-wal").unlink()
    open_journal()


def test_journal_of_a_killed_command_is_trusted(journal: Journal, begin: Begin, state: Path, tmp_path: Path) -> None:
    """The folder is copied after each write, in the state that SIGKILL would leave."""
    move = begin(journal)
    rows = journal.rows(move.id)
    writes: list[Callable[[], object]] = [
        lambda: None,
        lambda: journal.attempt(rows[0], CHANGE, (CHANGE.inverse,), "41"),
        lambda: journal.set_activity("committed with the next write"),
        lambda: journal.park(move.id, "waiting"),
    ]
    for n, write in enumerate(writes):
        write()
        copy = tmp_path / f"copy-{n}"
        shutil.copytree(state, copy, ignore=shutil.ignore_patterns("*-shm"))
        seal.refuse_untrusted(copy)


def test_rolled_back_transactions_do_not_break_the_seal(journal: Journal, begin: Begin, open_journal: Open) -> None:
    """One is rolled back by an error. The other one is a read that applies rows that are not committed yet."""

    def failing_write(db):
        db.exec_driver_sql("UPDATE subjects SET gate = 'never'")
        raise JournalUnusable("refused")

    with pytest.raises(JournalUnusable, match="refused"):
        journal._commits.write(failing_write)
    journal.record_outage_end(begin(journal).id, journal._clock.now())
    assert len(journal.subjects()) == 4
    journal.close()
    open_journal()


@pytest.mark.parametrize("name", ["journal.db", "journal.db-wal", "lock"])
def test_no_attempt_is_recorded_after_a_file_was_replaced(journal: Journal, begin: Begin, state: Path, name: str) -> None:
    """A Git checkout or a cleanup can do this while a command runs. New rows would be lost, and a second command could take the lock."""
    move = begin(journal)
    (state / name).rename(state / "old")
    shutil.copy(state / "old", state / name)
    with pytest.raises(JournalUnwritable, match="no longer the file that this command opened"):
        journal.attempt(journal.rows(move.id)[0], CHANGE, (), "1")
    with pytest.raises(JournalUnwritable):
        journal.set_activity("anything more")


def test_key_is_stored_before_a_new_journal_gets_its_name(state: Path, open_journal: Open, monkeypatch: pytest.MonkeyPatch) -> None:
    """If the command is killed before that, it leaves no journal."""
    rename = Path.rename

    def fail(path: Path, target: Path) -> Path:
        assert trust.load_key(FixedIds().hex(32)) is not None
        raise KeyboardInterrupt

    monkeypatch.setattr(Path, "rename", fail)
    with pytest.raises(KeyboardInterrupt):
        open_journal()
    assert not (state / "journal.db").exists()
    monkeypatch.setattr(Path, "rename", rename)
    open_journal().close()
    open_journal()


def test_stored_key_is_private(state: Path, open_journal: Open) -> None:
    """It is not in the repository. A key file that other users can read is ignored."""
    open_journal(ids=RealIds()).close()
    folder = Path(os.environ["XDG_STATE_HOME"]) / "portkey-migrate" / "journals"
    (key_file,) = folder.iterdir()
    assert [stat.S_IMODE(path.stat().st_mode) for path in (folder, key_file)] == [0o700, 0o600]
    key = key_file.read_text().split()[0]
    assert not [path for path in state.rglob("*") if path.is_file() and key.encode() in path.read_bytes()]
    key_file.chmod(0o644)
    assert trust.load_key(key_file.name) is None


def test_journal_of_the_lab_stores_no_key(open_journal: Open) -> None:
    """Otherwise rehearsals would fill the user's folder."""
    open_journal(world="lab:7").close()
    open_journal(world="lab:7")
    assert not trust.own_folder().exists()


@pytest.mark.parametrize("lineage", ["../../x", "", "7c1e", "7C1E" * 8])
def test_invalid_lineage_is_not_used_as_a_file_name(lineage: str) -> None:
    """A foreign journal can contain any text."""
    assert trust.load_key(lineage) is None
    with pytest.raises(NotAJournal):
        trust.store_key(lineage, bytes(32), 0)


def test_accepted_journal_is_trusted_and_its_older_copies_are_not(closed_journal: Path, open_journal: Open, tmp_path: Path, clock: FakeClock) -> None:
    """Accepting a journal gives it a new key."""
    edit_database(closed_journal, "UPDATE subjects SET gate = 'by hand'")
    shutil.copytree(closed_journal, tmp_path / "copy")
    accept(closed_journal, clock, OtherIds())
    open_journal().close()
    shutil.rmtree(closed_journal)
    shutil.copytree(tmp_path / "copy", closed_journal)
    with pytest.raises(UntrustedJournal):
        open_journal()


def test_journal_with_an_additional_trigger_is_not_accepted(closed_journal: Path, clock: FakeClock) -> None:
    """The trigger could change rows after the operator has checked them."""
    edit_database(closed_journal, "CREATE TRIGGER later AFTER UPDATE ON rows BEGIN UPDATE subjects SET state = 'prepared'; END")
    with pytest.raises(NotAJournal, match="not a journal of this version"):
        accept(closed_journal, clock, FixedIds())


def test_locked_journal_is_not_accepted(journal: Journal, state: Path, clock: FakeClock) -> None:
    """The running command would continue with the old key."""
    journal.seed(plan_of("a"), lifecycle)
    with pytest.raises(Locked):
        accept(state, clock, FixedIds("bob", 7))


def test_all_tables_except_the_lock_are_sealed() -> None:
    """Changes to other tables would not be detected. For example, `made` decides which objects a rollback deletes."""
    from portkey_migrate.journal.tables import Table

    assert sorted(seal.TABLES) == sorted(set(Table.metadata.tables) - {"lock"})
