"""Today's version continues and rolls back what a release has begun. `tests/releases` runs a few of these cases in each run of CI."""

import pytest

from tests.releases import outcomes, reading, replay

#: Each case costs seconds. Of these releases, the journals at other points are only read.
ONLY_AT = {"ac31c35a": ("downtime", "downtime-of-rollback", "committed"), "e57bed37": ("switchover", "caller-moved", "downtime", "protected")}
POINTS = [point for point in replay.points() if point.release not in ONLY_AT or point.name in ONLY_AT[point.release]]
#: An app that never starts cannot get to the end. `test_nothing_holds_an_app_down.py` has these journals.
POINTS = [point for point in POINTS if not replay.STORIES[point.story].never_up]

pytestmark = pytest.mark.world("fork")


@pytest.mark.parametrize("point", POINTS, ids=str)
def test_move_of_a_release_is_continued(point, tmp_path, monkeypatch):
    with replay.operator_at(point, tmp_path, monkeypatch) as operator:
        outcomes.continue_to_the_end(operator, point)


@pytest.mark.parametrize("point", POINTS, ids=str)
def test_move_of_a_release_is_rolled_back(point, tmp_path, monkeypatch):
    with replay.operator_at(point, tmp_path, monkeypatch) as operator:
        outcomes.roll_back_to_the_beginning(operator, point)


@pytest.mark.parametrize("point", reading.READ_WITH_THE_MOVES, ids=str)
def test_journal_of_a_release_is_read_completely_and_not_changed(point, tmp_path, monkeypatch, capsys):
    reading.check_reading(point, tmp_path, monkeypatch, capsys)
