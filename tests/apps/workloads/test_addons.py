"""K3s applies its folder of manifests again at each start."""

import pytest

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.moves.registry import check_by_id
from tests.support.fake_cluster import FakeCluster
from tests.support.inventories import make_inventory
from tests.support.journals import EMPTY_PLAN


@pytest.mark.parametrize(("owner", "verdict"), [("k3s.cattle.io/v1, Kind=Addon", "warn"), ("/v1, Kind=Service", "ok")])
def test_workload_from_the_folder_of_k3s_is_a_warning(owner, verdict):
    annotations = {"objectset.rio.cattle.io/owner-gvk": owner, "objectset.rio.cattle.io/owner-name": "pages"}
    k3s = FakeCluster([{"kind": "Deployment", "metadata": {"name": "blog", "namespace": "blog", "annotations": annotations}}])
    context = Context("app/blog", "", None, {"source": k3s}, None, None, inventory=make_inventory("blog"), plan=EMPTY_PLAN, migration=NothingBegun())
    result = check_by_id("k3s-does-not-deploy-the-app").run(context)
    assert (result.verdict, "touch pages.yaml.skip" in result.fix) == (verdict, verdict == "warn")
