"""A move whose fence is one quota for a whole namespace."""

from portkey_migrate.core.model import Member
from portkey_migrate.moves.registry import check_by_id
from tests.apps.test_fence_steps import context
from tests.support.earlier_releases import of_the_first_release
from tests.support.inventories import inventory_with
from tests.support.manifests import workload


def test_quota_of_an_earlier_release_is_not_closed_over_another_workload():
    prepared = context(inventory=of_the_first_release(inventory_with(Member("Deployment", "films", 1, "media"))))
    prepared.systems["source"].put(workload("Deployment/media/films"))
    assert check_by_id("fence-blocks-only-its-app").run(prepared).verdict == "ok"
    prepared.systems["source"].put(workload("Deployment/media/music"))
    assert check_by_id("fence-blocks-only-its-app").run(prepared.refresh()).verdict == "block"
