"""Flux applies whatever Git has, so it could replace the claim of a copied folder with an empty hostPath."""

from dataclasses import replace

import pytest

from portkey_migrate.apps.platform.platforms import clusters_of
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Volume
from tests.support.inventories import make_inventory

PRODUCTS = {side: {"gitops": "flux", "ingress": "traefik"} for side in ("source", "target")}


def test_app_of_flux_with_a_folder_of_its_node_is_refused():
    folder = Volume("game", "game-srv-world", "pm-folder-game", "10Gi", "", way="copy", folder="/srv/world", node="attic")
    inventory = replace(make_inventory("game", folder), platforms=PRODUCTS, deployed_by=("Kustomization/flux-system/apps",))
    with pytest.raises(Blocked, match="Flux would mount the hostPath /srv/world again on Talos") as refusal:
        clusters_of(PRODUCTS)[1].gitops.objects(inventory, None)
    assert "leave-behind: [/srv/world]" in refusal.value.why
