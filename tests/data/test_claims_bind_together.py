"""A claim for a reserved volume can wait 15 s for the binder, so the claims of an app are all created before the first wait."""

from dataclasses import replace

import pytest

from portkey_migrate.core.model import Volume
from portkey_migrate.data import recipe
from tests.support.inventories import make_inventory


@pytest.mark.parametrize(
    ("steps_for", "kind", "fields"),
    [(recipe.create_claims, "claim", {"way": "remount"}), (recipe.prepare_source, "folder-claim", {"way": "copy", "folder": "/var/media"})],
)
def test_claims_follow_their_volumes_in_one_batch(steps_for, kind, fields):
    volumes = tuple(Volume("player", name, name, "1Gi", "", **fields) for name in ("films", "music"))
    *_, first, second = steps_for(replace(make_inventory("player"), volumes=volumes))
    assert first.kind == second.kind == kind
    assert first.batch == second.batch != ""
