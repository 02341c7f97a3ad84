"""What `make test-lab SUITE=migration` accepts as the end of a scenario: the expected check or step has found it."""

from typing import Any

import pytest

from portkey_migrate.lab.scenarios import catalog as scenarios
from portkey_migrate.moves import registry
from tests.long.migration.scenarios import FOUND_BY, node_scenarios, scenario_errors

FAILED_START = "power-on:104: VM 104: start failed: QEMU exited with code 1"
LOST = "vaultwarden has lost 3 acknowledged writes"


@pytest.mark.parametrize(
    ("name", "verdict", "blocked_by", "reasons", "errors"),
    [
        ("iso-missing", "blocked", ["talos-iso-exists"], [], 0),
        ("iso-missing", "blocked", ["proxmox-has-room"], [], 1),
        ("iso-missing", "clean", [], [], 1),
        ("vm-config-changed", "clean", [], [], 0),
        ("vm-task-failed", "blocked", [FAILED_START], [], 0),
        ("vm-task-failed", "blocked", ["detach-disk:104: VM 104 is locked"], [], 1),
        ("vm-task-failed", "not-clean", [FAILED_START], [LOST], 1),
        ("iso-missing", "not-clean", ["talos-iso-exists"], [LOST], 1),
    ],
)
def test_end_of_a_scenario(name: str, verdict: str, blocked_by: list[str], reasons: list[str], errors: int) -> None:
    document: dict[str, Any] = {"verdict": verdict, "blocked_by": blocked_by, "reasons": reasons}
    assert len(scenario_errors(name, document)) == errors


def test_each_scenario_of_a_machine_is_found_or_is_harmless() -> None:
    found = {check.scenario for check in registry.CHECKS.values()} | {*FOUND_BY}
    without = [name for name in node_scenarios() if name not in found and not scenarios.registry()[name].passes]
    assert without == []
    assert len(node_scenarios()) >= 20
