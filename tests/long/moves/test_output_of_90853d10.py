"""The commands of a migration with the plan that release 90853d10 has shipped end with the same exit statuses, and print all its keys."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.releases import interface
from tests.support.lab_operator import REPO, lab_operator

RELEASE = REPO / "tests/releases/90853d10"
OFFERED = json.loads((RELEASE / "interface.json").read_text())
pytestmark = pytest.mark.world("fork", "subprocess")


def assert_as_recorded(recorded, status, stdout, stderr):
    assert status == recorded["status"], f"migrate {recorded['command']}\n{stdout}{stderr}"
    assert set(recorded["keys"]) - interface.output_keys(stdout, stderr) == set(), f"migrate {recorded['command']}"


def test_migration_with_the_shipped_plan(tmp_path):
    with lab_operator(tmp_path, home=RELEASE / "shipped") as operator:
        for recorded in OFFERED["migration"]:
            if "wait" in recorded:
                operator.wait(recorded["wait"])
            else:
                result = operator.run_command(*recorded["command"].split())
                assert_as_recorded(recorded, result.code, result.out, result.err)


@pytest.mark.parametrize("recorded", OFFERED["rehearsals"], ids=lambda recorded: recorded["command"])
def test_rehearsal_with_the_shipped_plan(recorded, tmp_path):
    home = shutil.copytree(RELEASE / "shipped", tmp_path / "plan")
    argv = [Path(sys.executable).with_name("migrate"), *recorded["command"].split()]
    result = subprocess.run(argv, cwd=home, capture_output=True, text=True, check=False)
    assert_as_recorded(recorded, result.returncode, result.stdout, result.stderr)
