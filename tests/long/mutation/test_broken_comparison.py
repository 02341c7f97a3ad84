"""The stories with random changes have to notice a comparison that overlooks something. Their result is no metric of the lab."""

import pytest

from portkey_migrate.moves import comparison
from tests.long.moves.random_changes import CONFIG_MAP, LARGER_CLAIM, SECRET, VARIABLE, tell

SEED = 22  # its story changes a Secret, a ConfigMap, the Deployment and the claim on Talos


@pytest.mark.parametrize("overlooked", [[], [SECRET, CONFIG_MAP], [VARIABLE, LARGER_CLAIM]], ids=["nothing", "settings", "workload-and-claim"])
def test_story_loses_what_the_comparison_overlooks(tmp_path, monkeypatch, overlooked):
    differences = comparison._Comparison.differences
    monkeypatch.setattr(
        comparison._Comparison,
        "differences",
        lambda self: (change for change in differences(self) if not any(name in change.text for name in overlooked)),
    )
    assert tell(tmp_path, SEED, "rollback app notes")[1] == overlooked
