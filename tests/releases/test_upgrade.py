"""The upgrade of a journal keeps its content, its trust and a copy, and the JSON of an older format is converted when it is read."""

import itertools
import os
import shutil
import signal
import sys

import pytest

from portkey_migrate.commands.cli.main import main
from portkey_migrate.core.errors import NewerSchema, NotAJournal, UntrustedJournal
from portkey_migrate.journal import acceptance, formats, hmac_keys, read, seal, tables, trust
from portkey_migrate.systems.local.real import RealClock, RealIds
from tests.releases import replay
from tests.releases.upgrades import KILLED, check_recovery, content, edit, open_and_close, restore, stored_format


@pytest.fixture
def state(tmp_path, monkeypatch):
    return replay.unpack(KILLED, tmp_path, monkeypatch)


def test_upgraded_journal_has_the_tables_of_a_new_one_and_stays_trusted(state):
    assert check_recovery(state, content(state / "journal.db")) == 2
    with read.reading_as_stored(state / "journal.db") as db:
        upgraded = {"".join(sql.split()) for (sql,) in db.execute("SELECT sql FROM sqlite_master WHERE sql IS NOT NULL")}
    assert upgraded == {"".join(sql.split()) for sql in tables.schema()}
    assert (state / "journal.db.format-2").stat().st_mode & 0o777 == 0o600


def test_copy_from_before_the_upgrade_counts_as_an_older_copy(state):
    open_and_close(state)
    (state / "journal.db.format-2").replace(state / "journal.db")
    with pytest.raises(UntrustedJournal, match="older copy"):
        open_and_close(state)


@pytest.mark.parametrize("reason", ["another program has changed it", "not written by this user"])
def test_untrusted_journal_is_upgraded_only_after_it_was_accepted(state, reason):
    if "changed" in reason:
        edit(state, "UPDATE subjects SET gate = 'operator'")
    else:
        shutil.rmtree(trust.own_folder())
    with pytest.raises(UntrustedJournal, match=reason):
        open_and_close(state)
    assert (stored_format(state / "journal.db"), list(state.glob("*.format-*"))) == (2, [])
    acceptance.accept(state, RealClock(), RealIds())
    assert check_recovery(state, content(state / "journal.db")) == 2


def test_older_journal_with_a_foreign_trigger_is_not_accepted(state):
    edit(state, "CREATE TRIGGER foreign_one AFTER UPDATE ON lock BEGIN UPDATE subjects SET gate = ''; END")
    with pytest.raises(NotAJournal, match="not a journal of this version"):
        acceptance.accept(state, RealClock(), RealIds())


def test_recipe_that_another_program_has_added_breaks_the_seal(state):
    open_and_close(state)
    edit(state, "INSERT INTO rollback_recipes VALUES (1, '{}')")
    with pytest.raises(UntrustedJournal, match="another program"):
        seal.refuse_untrusted(state)


def test_files_that_the_page_in_state_names_are_a_usable_backup(state, tmp_path, repo):
    """On another computer, which has no key for the seal."""
    backup = tmp_path / "backup"
    backup.mkdir()
    rows = [line.split("|") for line in (repo / "state" / "README.md").read_text().splitlines() if line.startswith("| `")]
    for name in (name.strip(" `") for row in rows if row[2].strip() == "yes" for name in row[1].split(",")):
        if (state / name).is_file():
            shutil.copy2(state / name, backup)
    shutil.rmtree(trust.own_folder())
    acceptance.accept(backup, RealClock(), RealIds())
    with read.reading(backup / "journal.db") as db:
        assert hmac_keys.load(backup, dict(db.execute("SELECT name, value FROM meta"))["key"])
    assert content(backup / "journal.db") == content(state / "journal.db")


@pytest.mark.world("fork")
def test_upgrade_survives_a_kill_after_each_statement_and_file_operation(state, tmp_path):
    """`tests/long/moves/test_killed_upgrade.py` also kills it inside SQLite."""
    work, formats_found = tmp_path / "killed", []
    restore(tmp_path, work)
    expected = content(work / "journal.db")
    for point in itertools.count(1):
        restore(tmp_path, work)
        if not was_killed(work, point):
            break
        formats_found.append(check_recovery(work, expected))
    assert formats_found == sorted(formats_found)
    assert set(formats_found) == {2, formats.CURRENT}


def was_killed(state, point):
    """Upgrades in a process that kills itself after its nth call to SQLite or the file system, counted from the start of the upgrade."""
    calls = []

    def count(frame, event, function):
        if event == "call" and frame.f_code.co_name == "upgrade":
            calls.append("upgrade")
        elif calls and event == "c_return" and function.__name__ in ("execute", "backup", "open", "replace", "fsync"):
            if frame.f_code.co_name not in ("track_changes", "is_valid"):  # they change no file
                calls.append(function.__name__)
            if len(calls) > point:
                os.kill(os.getpid(), signal.SIGKILL)

    pid = os.fork()
    if not pid:
        try:
            sys.setprofile(count)
            open_and_close(state)
            os._exit(0)
        finally:
            os._exit(1)
    status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    assert status in (0, -signal.SIGKILL)
    return status != 0


@pytest.mark.parametrize("verb", ["status", "history", "report", "trust"])
def test_newer_format_is_refused_with_the_version_that_wrote_it(state, tmp_path, capsys, verb):
    open_and_close(state)
    edit(state, "UPDATE meta SET value = '9.0.0+gabcdef12' WHERE name = 'upgraded'")
    edit(state, f"PRAGMA user_version = {formats.CURRENT + 1}")
    assert main([verb, "-C", str(tmp_path / "plan"), "--state", str(state)]) == NewerSchema.exit
    assert "portkey-migrate 9.0.0+gabcdef12 wrote it" in " ".join(capsys.readouterr().err.split())


def test_json_of_an_older_format_is_converted_when_it_is_read(state, monkeypatch):
    monkeypatch.setitem(formats.CONVERSIONS, (2, "inventory"), lambda data: {"converted": data})
    monkeypatch.setitem(formats.CONVERSIONS, (2, "item"), lambda data: {"converted": data})
    monkeypatch.setitem(formats.CONVERSIONS, (2, "change"), lambda data: {**data, "uid": "converted"})
    monkeypatch.setitem(formats.CONVERSIONS, (2, "result"), lambda data: {**data, "message": "converted"})
    move = next(entry.move for entry in read.history(state) if entry.move is not None and entry.subject == "app/speedtest")
    row = next(row for row in move.rows if row.undo)
    assert ([*move.transition.found], [*row.item]) == (["converted"], ["converted"])
    assert (row.change.uid, row.undo[0].uid, row.result.message) == ("converted",) * 3
    assert formats.converted("item", formats.stamped({"do": "check"})) == {"do": "check"}


def test_json_of_a_newer_format_is_refused():
    with pytest.raises(NewerSchema, match="data of format 99"):
        formats.decoded("item", '{"do": "check", "format": 99}')
