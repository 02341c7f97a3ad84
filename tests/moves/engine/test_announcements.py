"""What whole commands in the lab record for the next announcement."""

import json
import shutil

import pytest

from portkey_migrate.core.model.shown_details import OldVolumes
from portkey_migrate.journal import read
from portkey_migrate.journal.expected_downtime import expected_downtimes
from tests.releases import outcomes, replay
from tests.support.lab_operator import lab_operator

PLAN = replay.Point("e8ad31ab", "commit", "committed").folder


@pytest.mark.world("fork")
def test_killed_move_is_no_basis_and_a_whole_rollback_is(tmp_path):
    def past():
        return read.load(operator.state, past=True).past["app/photos"]

    def rollback_basis():
        known = past()
        return expected_downtimes(known.moves, known.rows, known.check_records).rollback.basis

    def plan_has_downtime():
        return any(step["down"] for step in json.loads(operator.run_command("plan", "app", "photos", "-o", "json").out)["steps"])

    with lab_operator(tmp_path, "attic", shutil.copytree(PLAN, tmp_path / "plan")) as operator:
        outcomes.run(operator, "advance", "app", "photos", "--to", "prepared")
        operator.kill("advance", "app", "photos", "-y", when=lambda: bool(operator.apps_down()))
        assert plan_has_downtime()
        outcomes.run(operator, "advance", "app", "photos", "--to", "protected")
        assert not plan_has_downtime()
        assert rollback_basis() == "estimate"
        assert OldVolumes(["attic"]) in [OldVolumes.of(record.result) for record in past().check_records]
        outcomes.run(operator, "rollback", "app", "photos")
        assert rollback_basis() == "last time"
