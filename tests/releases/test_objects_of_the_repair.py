"""`migrate doctor --repair` reads from the journal of a release which objects it may change."""

import pytest

from portkey_migrate.commands.earlier_releases.repair import back_on_k3s, still_moving
from portkey_migrate.journal.queries import ReadOnlyJournal
from tests.releases import replay

DEPLOYMENT = "Deployment/photos/photos"


@pytest.mark.parametrize(
    ("name", "is_moving", "on_k3s"),
    [
        ("in-commit", True, set()),
        ("committed", False, set()),
        ("downtime-of-rollback", True, set()),
        ("rolled-back", True, {DEPLOYMENT, "Service/photos/photos"}),
    ],
)
def test_repair_leaves_out_what_a_move_still_changes(tmp_path, monkeypatch, name, is_moving, on_k3s):
    [point] = (point for point in replay.points() if str(point) == f"9ab15901/commit/{name}")

    journal = ReadOnlyJournal(replay.unpack(point, tmp_path, monkeypatch))

    assert (DEPLOYMENT in still_moving(journal), back_on_k3s(journal)) == (is_moving, on_k3s)
