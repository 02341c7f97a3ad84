"""The example plan of 0.4.0, which installs each component from its chart, runs to its end."""

import pytest

from portkey_migrate.commands.rehearsal.rehearse import rehearse
from portkey_migrate.commands.rehearsal.whole_plan import FEW_APPS
from tests.support.lab_operator import REPO

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")


def test_plan_converts_each_machine_and_moves_the_apps(tmp_path):
    document = rehearse("all", home=REPO / "tests/releases/9ab15901/shipped", world=FEW_APPS, folder=tmp_path)
    assert (document["verdict"], document["reasons"], document["refusal"]) == ("clean", [], "")
    assert {node["state"] for node in document["nodes"]} == {"joined"}
