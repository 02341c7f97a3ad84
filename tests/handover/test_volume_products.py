"""Storage is a product of the plan: its checks run for its variants too, and never for other storage."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from portkey_migrate import platforms
from portkey_migrate.checks import applicable, by_id
from portkey_migrate.discovery.inventory import read_inventory
from portkey_migrate.errors import Blocked
from portkey_migrate.kinds.lifecycles.app import PREPARATION
from portkey_migrate.model import Cluster
from portkey_migrate.platforms.volumes.ceph_rbd import CephRbd

from .conftest import APP, Clusters, add_routing

CEPH_CHECKS = {"same-ceph", "csi-secrets-are-there", "image-names-are-plain"}


@pytest.fixture
def more_storage(monkeypatch: pytest.MonkeyPatch) -> None:
    """A variant of `ceph-rbd`, and a storage that has nothing in common with it."""
    known = platforms.registry()

    class Variant(CephRbd):
        name = "variant"

    class Other(platforms.Volumes):
        name = storage = "other"

    found: Mapping[str, Any] = {**known, "volumes": {**known["volumes"], "variant": Variant, "other": Other}}
    monkeypatch.setattr(platforms, "registry", lambda: found)


def _entry_checks(storage: str) -> set[str]:
    products = platforms.names({side: {"volumes": storage} for side in ("source", "target")})
    return {check.id for check in applicable(PREPARATION, "same-volume", products)}


@pytest.mark.usefixtures("more_storage")
def test_checks_of_ceph_run_for_its_variants_only() -> None:
    assert _entry_checks("ceph-rbd") == _entry_checks("variant") > CEPH_CHECKS
    assert _entry_checks("other") == _entry_checks("ceph-rbd") - CEPH_CHECKS


@pytest.mark.usefixtures("more_storage")
@pytest.mark.parametrize(("target", "refused"), [("ceph-rbd", False), ("variant", False), ("other", True)])
def test_target_with_other_storage_is_refused(clusters: Clusters, target: str, refused: bool) -> None:  # noqa: FBT001 (a parameter of the test)
    add_routing(clusters)
    context = clusters.context()
    context.plan = SimpleNamespace(apps={APP.name: APP}, source=Cluster("k3s"), leave_behind={}, platforms={"target": {"volumes": target}})  # type: ignore[assignment] # only the products are read
    if refused:
        with pytest.raises(Blocked, match=r"the target \(other\) cannot use the volumes of the source \(ceph-rbd\)"):
            read_inventory(APP, context, "same-volume")
    else:
        assert read_inventory(APP, context, "same-volume").volumes


def test_silent_node_is_not_passed_over_if_the_storage_cannot_block_it(clusters: Clusters) -> None:
    """Otherwise the target would start the app while a frozen client can still write."""
    clusters.app = replace(APP, silent_node="blocklist")
    clusters.inventory = replace(clusters.inventory, platforms={"source": {"volumes": "other"}})
    clusters.stop_source()
    for at in (0, 1, 30, 300):
        clusters.clock.at = at
        assert by_id("node-is-responsive").run(clusters.context()).verdict == "not-yet"
