"""Scripts that follow the manual keep working: commands print the JSON keys that it shows, and keep their exit statuses.

The lab runs no trial and counts no connections. Their keys are read in `tests/e2e/areas/trials/test_trials.py` and
`tests/e2e/areas/traffic/test_slow_switches.py`.
"""

import json
import shutil

import pytest

from tests.support.lab_operator import REPO, lab_operator

pytestmark = pytest.mark.world("fork", "subprocess")
#: Commands in the order in which they run, each with its exit status.
STATUSES = {
    "doctor": 0,
    "lint": 0,
    "roles": 0,
    "roles source": 0,
    "announce": 0,
    "graph app": 0,
    "plan": 0,
    "plan app alpha": 0,
    "preflight app alpha": 0,
    "advance app nobody": 2,
    "advance app alpha --events jsonl": 0,
    "advance app/alpha --events jsonl": 0,
    "status": 0,
    "status app alpha": 0,
    "report": 0,
    "history app alpha": 0,
    "pin": 0,
    "trust": 0,
    "init": 0,
    "resolve 99.9 --as done": 2,
    "rollback app alpha --dry-run": 0,
    "rollback app alpha --events jsonl": 0,
}


@pytest.fixture
def operator(tmp_path):
    home = shutil.copytree(REPO / "tests/plans/two-apps", tmp_path / "home")
    with lab_operator(tmp_path, "small", home) as operator:
        yield operator


def document(operator, command):
    return json.loads(operator.run_command(*command.split(), "-o", "json").out)


def test_each_command_prints_a_document_and_keeps_its_exit_status(operator):
    for command, status in STATUSES.items():
        result = operator.run_command(*command.split(), "-o", "json")
        assert result.code == status, command
        assert json.loads(result.out)["kind"], command


def test_inventory_has_its_keys(operator):
    assert document(operator, "inventory").keys() >= {"undecided", "apps", "objects", "components", "volumes", "hosts", "unread"}
