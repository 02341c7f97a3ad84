"""A journal of release 90853d10 becomes what release d6c8758a writes for the same move, and is used only after the operator has accepted it."""

import json
import os
import re
import signal

import pytest

from portkey_migrate.commands.cli.main import main
from portkey_migrate.core.errors import NotAJournal, UntrustedJournal
from portkey_migrate.journal import acceptance, formats, read, seal
from portkey_migrate.journal.earlier_releases import format_1
from portkey_migrate.systems.local.real import RealClock, RealIds
from tests.releases import outcomes, replay
from tests.releases.replay import Point
from tests.releases.upgrades import edit, open_and_close, stored_format

DOWN = Point("90853d10", "ceph", "downtime")
#: What later commands read. The texts of questions differ between the releases, and only format 2 has the uid of a volume.
QUERIES = {
    "schema": "SELECT replace(replace(replace(sql, char(10), ''), char(9), ''), ' ', '') FROM sqlite_master WHERE sql IS NOT NULL",
    "plan": "SELECT json_remove(value, '$.not_built', '$.kinds.node', '$.kinds.task') FROM meta WHERE name = 'plan'",
    "subjects": "SELECT kind, name, state, method, gate, serves FROM subjects WHERE kind <> 'node'",
    "transitions": "SELECT subject, leaves, reaches, method, outcome, found, guarantee FROM transitions",
    "rows": "SELECT name, json_remove(item, '$.question'), attempt FROM rows",
    "undos": "SELECT name, json_remove(undo, '$[0].uid') FROM rows WHERE name LIKE '%sync%' OR name LIKE 'retain%'",
    "checks": "SELECT \"check\", json_remove(data, '$.says') FROM check_results",
}


@pytest.fixture
def state(tmp_path, monkeypatch):
    """The journal as the release has left it."""
    return replay.unpack(DOWN, tmp_path, monkeypatch, accept=False)


def comparable(point, work, monkeypatch):
    """Without the keys of transitions, which are random."""
    with read.reading(replay.unpack(point, work, monkeypatch) / "journal.db") as db:
        return {name: {re.sub(r"pm-\w{4}-", "pm-", repr(row)) for row in db.execute(sql)} for name, sql in QUERIES.items()}


@pytest.mark.parametrize("point", [point for point in replay.points() if point.release == DOWN.release and point.story != "rollback"], ids=str)
def test_converted_journal_equals_that_of_the_next_release(point, tmp_path, monkeypatch):
    converted = comparable(point, tmp_path / "converted", monkeypatch)
    expected = comparable(point._replace(release="d6c8758a"), tmp_path / "expected", monkeypatch)
    renamed = {row.replace("namespace-is-the-apps-own", "app-is-not-on-the-target") for row in expected.pop("checks")}
    assert converted.pop("checks") <= renamed  # the next release has more
    assert {name: rows ^ expected[name] for name, rows in converted.items() if rows != expected[name]} == {}


def test_journal_is_used_only_after_migrate_trust(state, tmp_path, capsys):
    folders = ["-C", str(tmp_path / "plan"), "--state", str(state)]
    assert main(["status", *folders, "-o", "json"]) == 0
    assert json.loads(capsys.readouterr().out)["untrusted"]
    with pytest.raises(UntrustedJournal) as raised:
        open_and_close(state)
    assert raised.value.hint == "migrate trust"
    assert main(["trust", *folders, "--no-input"]) == 2
    assert "app/vaultwarden" in capsys.readouterr().out
    assert stored_format(state / "journal.db") == 1

    assert main(["trust", *folders, "--confirm", "ceph"]) == 0
    open_and_close(state)
    assert (stored_format(state / "journal.db"), stored_format(state / "journal.db.format-1")) == (formats.CURRENT, 1)
    assert seal.refuse_untrusted(state) is not None


def test_seal_covers_the_table_that_only_format_1_has(state):
    acceptance.accept(state, RealClock(), RealIds())
    edit(state, 'INSERT INTO answers SELECT id + 1000, "transition", subject, "check", verdict, answer, cluster_uid, at, data FROM answers')
    with pytest.raises(UntrustedJournal, match="another program has changed it"):
        open_and_close(state)


@pytest.mark.parametrize(
    ("sql", "message"),
    [
        ("CREATE TRIGGER added AFTER INSERT ON meta BEGIN UPDATE subjects SET gate = ''; END", "not the triggers of that format"),
        ("UPDATE meta SET value = 'text' WHERE name = 'plan'", "not the content of that format"),
        ("UPDATE rows SET answer = '[]'", "not the content of that format"),
    ],
)
def test_journal_that_the_release_cannot_have_written_is_not_accepted(state, sql, message):
    edit(state, sql)
    with pytest.raises(NotAJournal, match=message):
        acceptance.accept(state, RealClock(), RealIds())


def test_transition_that_went_back_is_rolled_back(state):
    edit(state, "UPDATE transitions SET ended = begun, outcome = 'went-back' WHERE ended IS NULL")
    assert [entry.move.transition.outcome for entry in read.history(state) if entry.move is not None].count("rolled-back") == 1


@pytest.mark.world("fork")
def test_kill_after_the_old_tables_are_dropped_loses_nothing(state, monkeypatch):
    acceptance.accept(state, RealClock(), RealIds())
    expected = read.history(state)
    pid = os.fork()
    if not pid:
        try:
            monkeypatch.setattr(format_1, "_write", lambda *_: os.kill(os.getpid(), signal.SIGKILL))
            open_and_close(state)
        finally:
            os._exit(1)
    assert os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == -signal.SIGKILL
    assert (stored_format(state / "journal.db"), stored_format(state / "journal.db.format-1")) == (1, 1)
    open_and_close(state)
    assert (stored_format(state / "journal.db"), read.history(state)) == (formats.CURRENT, expected)


@pytest.mark.world("fork")
@pytest.mark.parametrize("point", [DOWN, Point("90853d10", "rollback", "in-removal")], ids=str)
def test_rollback_deletes_all_that_the_release_has_created(point, tmp_path, monkeypatch):
    """The journal has no uids, so each object has to be recognized by an annotation."""
    with replay.operator_at(point, tmp_path, monkeypatch) as operator:
        outcomes.roll_back_to_the_beginning(operator, point)
        rows = [row for entry in read.history(operator.state) if entry.move is not None for row in entry.move.rows if row.undoes]
        assert {row.change.ref.kind for row in rows if row.change.after is None} >= {"Deployment", "Ingress", "PersistentVolume", "Namespace"}
        assert [row.result.message for row in rows if row.result.verdict != "ok"] == []


@pytest.mark.world("fork")
def test_unsigned_runbook_is_shown_after_any_command_has_written_it_again(tmp_path, monkeypatch):
    with replay.operator_at(DOWN._replace(name="protected"), tmp_path, monkeypatch) as operator:
        dry_run = ("rollback", "app", "vaultwarden", "--dry-run")
        refused = operator.run_command(*dry_run)
        assert (refused.code, "is not signed" in refused.err) == (8, True)
        outcomes.run(operator, "advance", "task", "users-are-informed")
        assert "undo-pause-sync:source/vaultwarden" in outcomes.run(operator, *dry_run).out
