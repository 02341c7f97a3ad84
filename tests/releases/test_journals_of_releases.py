"""The journals of releases can be read completely, without being changed. `tests/moves` continues them and rolls them back."""

import json
from dataclasses import asdict

import pytest

from portkey_migrate import checks, kinds
from portkey_migrate.cli import main
from portkey_migrate.journal import formats, read, seal
from portkey_migrate.steps import items
from tests.releases import outcomes, replay
from tests.releases.replay import Point
from tests.releases.upgrades import stored_format

BEGUN = Point("d6c8758a", "ceph", "downtime")


def files_of(state):
    """Without the files that SQLite creates for a reader."""
    return {path.name: path.read_bytes() for path in state.iterdir() if path.is_file() and path.stat().st_size and not path.name.endswith("-shm")}


def is_part_of(stored, decoded):
    """Whether all stored values were decoded. Fields that were added since have their defaults."""
    if isinstance(stored, dict):
        return all(key in decoded and is_part_of(value, decoded[key]) for key, value in stored.items())
    if isinstance(stored, list):
        return len(stored) == len(decoded) and all(map(is_part_of, stored, decoded))
    return stored == decoded


@pytest.mark.parametrize(("release", "expected"), [("90853d10", 1), ("d6c8758a", 2), ("ac31c35a", 3)])
def test_fixtures_of_a_release_have_its_format(release, expected, tmp_path, monkeypatch):
    state = replay.unpack(BEGUN._replace(release=release), tmp_path, monkeypatch, accept=False)
    assert stored_format(state / "journal.db") == expected


@pytest.mark.parametrize("point", replay.points(), ids=str)
def test_journal_of_a_release_is_read_completely_and_not_changed(point, tmp_path, monkeypatch, capsys):
    state = replay.unpack(point, tmp_path, monkeypatch)
    before, folders = files_of(state), ["-C", str(tmp_path / "plan"), "--state", str(state)]
    documents = {}
    for verb in ("status", "history", "report"):
        assert main([verb, *folders]) == 0, capsys.readouterr()
        assert "not trusted" not in "".join(capsys.readouterr())
        assert main([verb, *folders, "-o", "json"]) == 0
        documents[verb] = json.loads(capsys.readouterr().out)
    entries = read.history(state)
    assert len(documents["history"]["entries"]) == len(entries) > 0
    for entry in entries:
        for record in entry.check_records:
            assert checks.by_id(record.check)
            assert record.result.verdict
        if entry.move is None:
            continue
        inventory = kinds.by_name(entry.subject.partition("/")[0]).restore(entry.move.transition.found)
        assert is_part_of(entry.move.transition.found, asdict(inventory) if inventory else {})
        for row in entry.move.rows:
            item = items.from_data(row.item)
            assert item.name == row.name.partition("#")[0]
            assert all(change.ref.system for change in (*row.undo, *filter(None, [row.change])))
            assert (row.result is None) == (row.done_at is None)
    assert seal.refuse_untrusted(state) is not None
    assert files_of(state) == before


@pytest.mark.world("fork")
def test_commands_that_read_the_clusters_do_not_upgrade_the_journal(tmp_path, monkeypatch):
    """`preflight` of an app on Talos records a measurement in a journal of today's format."""
    with replay.operator_at(BEGUN._replace(name="protected"), tmp_path, monkeypatch) as operator:
        before = files_of(operator.state)
        assert "committed" in outcomes.run(operator, "plan", "app", "vaultwarden").out
        assert "written-since-switchover" in outcomes.run(operator, "preflight", "app", "vaultwarden", "-o", "name").out
        assert "undo-scale-to-0:source" in outcomes.run(operator, "rollback", "app", "vaultwarden", "--dry-run").out
        assert files_of(operator.state) == before


@pytest.mark.world("fork")
def test_downtime_that_a_release_began_ends_on_talos(tmp_path, monkeypatch):
    with replay.operator_at(BEGUN, tmp_path, monkeypatch) as operator:
        outcomes.continue_to_the_end(operator, BEGUN)
        told = [f"upgraded to format {formats.CURRENT}" in result.err for result in operator.results]
        assert told == [True] + [False] * (len(told) - 1)


@pytest.mark.world("fork")
def test_downtime_that_a_release_began_ends_on_k3s(tmp_path, monkeypatch):
    with replay.operator_at(BEGUN, tmp_path, monkeypatch) as operator:
        outcomes.roll_back_to_the_beginning(operator, BEGUN)
