"""The journals of releases can be read completely, without being changed. `tests/long/moves` continues them and rolls them back."""

import pytest

from portkey_migrate.journal import formats
from tests.releases import outcomes, replay
from tests.releases.reading import READ_WITH_THE_MOVES, check_reading, files_of
from tests.releases.replay import Point
from tests.releases.upgrades import stored_format

BEGUN = Point("d6c8758a", "ceph", "downtime")


@pytest.mark.parametrize(("release", "expected"), [("90853d10", 1), ("d6c8758a", 2), ("ac31c35a", 3)])
def test_fixtures_of_a_release_have_its_format(release, expected, tmp_path, monkeypatch):
    state = replay.unpack(BEGUN._replace(release=release), tmp_path, monkeypatch, accept=False)
    assert stored_format(state / "journal.db") == expected


@pytest.mark.parametrize("point", [point for point in replay.points() if point not in READ_WITH_THE_MOVES], ids=str)
def test_journal_of_a_release_is_read_completely_and_not_changed(point, tmp_path, monkeypatch, capsys):
    check_reading(point, tmp_path, monkeypatch, capsys)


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
