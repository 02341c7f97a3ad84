"""What Proxmox would refuse for a later machine is found before anything stops."""

import pytest

from tests.long.moves.test_fit_of_talos import home_with, refusal, verdict

pytestmark = pytest.mark.world("fork")


def test_evening_does_not_begin_without_the_iso(tmp_path):
    begin = ("task", "begin-downtime")
    with home_with(tmp_path) as operator:
        assert operator.run_command("preflight").code == 0
        assert verdict(operator, "plan-can-finish", *begin) == "ok"
        operator.change_plan("local:iso/", "local:iso/missing-", "migration.yaml")
        assert verdict(operator, "talos-iso-exists") == "block"
        assert "the plan stops at node/solo" in refusal(operator, "preflight", *begin)
