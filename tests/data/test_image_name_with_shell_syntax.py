"""An RBD image whose name is a shell command. `preflight` and `advance` refuse the app, and its users notice nothing."""

from pathlib import Path

import pytest

from portkey_migrate.commands.rehearsal import processes, run
from portkey_migrate.commands.rehearsal.rehearse import rehearse
from tests.long.crash.scenarios import checks_by_scenario, refusal_errors

pytestmark = pytest.mark.world("fork")
HOME = Path(__file__).parents[2]
SUBJECT, SCENARIO, CHECK = "app/vaultwarden", "image-name-not-plain", "image-names-are-plain"


def test_preflight_reports_the_name_of_the_image(tmp_path: Path) -> None:
    processes.import_modules()
    request = run.RehearsalRequest(SUBJECT, scenario=SCENARIO)
    with run.start_rehearsal(request, HOME, tmp_path / "state", tmp_path) as rehearsal:
        result = rehearsal.run_command("preflight", "app", "vaultwarden")
    (check,) = result.document["checks"]
    assert (result.code, check["check"], check["verdict"]) == (3, CHECK, "block")
    assert check["why"].startswith("PersistentVolume pvc-")
    assert "has the image name 'x;id>/tmp/OWNED;#'" in check["why"]


def test_advance_refuses_to_move_the_app(tmp_path: Path) -> None:
    """Nothing is changed, and the source continues to serve."""
    result = rehearse(SUBJECT, home=HOME, folder=tmp_path, scenario=SCENARIO)
    assert refusal_errors(result, checks_by_scenario("handover")[SCENARIO], tmp_path / "state", SUBJECT) == []
