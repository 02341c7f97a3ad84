"""Today's version continues and rolls back what a release has begun. `tests/releases` runs a few of these cases in `make test`."""

import pytest

from tests.releases import outcomes, replay

pytestmark = [pytest.mark.world("fork"), pytest.mark.parametrize("point", replay.points(), ids=str)]


def test_move_of_a_release_is_continued(point, tmp_path, monkeypatch):
    with replay.operator_at(point, tmp_path, monkeypatch) as operator:
        outcomes.continue_to_the_end(operator, point)


def test_move_of_a_release_is_rolled_back(point, tmp_path, monkeypatch):
    with replay.operator_at(point, tmp_path, monkeypatch) as operator:
        outcomes.roll_back_to_the_beginning(operator, point)
