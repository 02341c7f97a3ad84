"""`migrate` is killed while it prepares the namespace on the target. The rollback deletes the namespace only if it is empty."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from portkey_migrate.core.cluster.names import FENCE
from portkey_migrate.lab.faults import CallHook, add_hook
from portkey_migrate.lab.initial_objects import INITIAL_WRITER
from portkey_migrate.lab.verdict import cluster_audit
from portkey_migrate.lab.world import Simulation
from tests.long.mutation.lab_run import LabRun, RunResult

pytestmark = pytest.mark.world("fork")
APP = "speedtest"
KILL_POINTS = {
    "the-namespace-exists": r"after POST .*/namespaces@",
    "the-binding-was-never-created": r"before POST .*validatingadmissionpolicybindings",
    "the-binding-exists": r"after POST .*validatingadmissionpolicybindings",
}


def no_other_team(_: Simulation) -> None:
    pass


def create_config_of_other_team(world: Simulation) -> None:
    add_hook(world, CallHook("after", "target", "POST", r"/api/v1/namespaces", _create_config))


def _create_config(world: Simulation) -> None:
    world.store.create("target", "ConfigMap", {"metadata": {"name": "theirs", "namespace": APP}}, INITIAL_WRITER)


def run_and_roll_back(folder: Path, kill_point: str, disturbance: Callable[[Simulation], None]) -> tuple[RunResult, list[str]]:
    """The result, and the lines that `rollback` has printed."""
    result = LabRun(f"app/{APP}", to="prepared", kill_point=kill_point, next_command="rollback", disturbance=lambda world, _: disturbance(world))(
        folder
    )
    *_, last = sorted((result.state.parent / "commands").iterdir())
    document = json.loads((last / "stdout").read_text())
    assert (document["exit"], document["state"], document["error"]) == (0, "planned", None)
    return result, document["lines"]


@pytest.mark.parametrize("kill_point", KILL_POINTS.values(), ids=KILL_POINTS)
def test_empty_namespace_is_deleted(tmp_path: Path, kill_point: str) -> None:
    result, lines = run_and_roll_back(tmp_path, kill_point, no_other_team)
    assert lines[:2] == [f"app/{APP} is planned", f"K3s serves the users of {APP}."]
    assert result.world.store.get("target", "Namespace", "", APP) is None


@pytest.mark.parametrize("kill_point", KILL_POINTS.values(), ids=KILL_POINTS)
def test_namespace_in_use_is_kept_without_the_quota(tmp_path: Path, kill_point: str) -> None:
    result, lines = run_and_roll_back(tmp_path, kill_point, create_config_of_other_team)
    assert cluster_audit.deleted_objects_of_others(result.world) == []
    assert "the namespace contains ConfigMap theirs, which `migrate` did not create" in lines[1]
    assert lines[1].endswith(f"delete namespace {APP}`")
    assert result.world.store.get("target", "ConfigMap", APP, "theirs") is not None
    assert result.world.store.get("target", "ResourceQuota", APP, FENCE) is None
