"""The pause of a ScaledObject along a move and its rollback. The lab has no KEDA, so a ConfigMap stands in for that kind."""

import pytest

from portkey_migrate.apps.workloads import scalers
from portkey_migrate.apps.workloads.scalers import FOR_THE_MOVE, PAUSED
from tests.long.moves.owner import K3S, TALOS, owner_of
from tests.long.moves.plans import attic_with_a_copy

pytestmark = pytest.mark.world("fork")
KIND = "ConfigMap"


def test_move_and_rollback_end_the_pause_only_where_the_app_runs(tmp_path, monkeypatch):
    monkeypatch.setattr(scalers, "SCALED_OBJECT", KIND)
    with owner_of(tmp_path, attic_with_a_copy(tmp_path)) as owner:
        metadata = {"name": "scaler", "namespace": "notes", "annotations": {PAUSED: "true", FOR_THE_MOVE: "true"}}
        owner.create(K3S, KIND, "scaler", metadata=metadata, data={"replicas": "1"})

        owner.expect(0, "advance app notes --to protected -y --confirm attic")
        assert PAUSED not in owner.get(TALOS, KIND, "scaler")["metadata"].get("annotations", {})

        owner.expect(0, "rollback app notes -y")
        assert PAUSED in owner.get(TALOS, KIND, "scaler")["metadata"]["annotations"]
        assert PAUSED not in owner.get(K3S, KIND, "scaler")["metadata"].get("annotations", {})
