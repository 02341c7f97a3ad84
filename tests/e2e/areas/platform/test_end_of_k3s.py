"""What `migrate finish` says about the platform of two real clusters. Longhorn itself does not run."""

import re

import pytest
import yaml

from tests.e2e.case import CASES
from tests.e2e.judge.users import ask
from tests.e2e.shared_home import in_home
from tests.e2e.site import platforms
from tests.e2e.site.waiting import wait_for

pytestmark = in_home("committed", "blog.yaml")

UI = (CASES / "blog.yaml").read_text().replace("example/blog", "example/longhornio/longhorn-ui").replace("blog", "disks")
ROUTE_OF_TRAEFIK = """
apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata: {name: volumes, namespace: disks}
spec: {routes: [{kind: Rule, match: "Host(`volumes.home.arpa`)", services: [{name: disks, port: 80}]}]}
"""


@pytest.fixture
def moved(case):
    """The first test moves the only app of the home."""
    if case.reports.apps().get("blog", {}).get("state") != "committed":
        case.migrate("advance app blog --to committed -y")
    case.site.set_address("blog.home.arpa", case.target.machine.address)
    return case


def serve(cluster, manifests, host):
    cluster.kubectl("apply", "--filename=-", stdin=manifests)
    wait_for(f"an answer of {host}", lambda: ask("GET", f"http://{host}/", at=cluster.machine.address).node == cluster.machine.name)


def test_route_of_the_platform_blocks_until_talos_serves_its_host(moved):
    for manifests, host, route in (
        (UI, "disks.home.arpa", "Ingress/disks/disks"),
        (ROUTE_OF_TRAEFIK, "volumes.home.arpa", "IngressRoute/disks/volumes"),
    ):
        serve(moved.source, manifests, host)
        said = moved.migrate("finish --dry-run", status=3)
        assert f"K3s still serves {host}" in said
        assert f"- {route}" in said
        serve(moved.target, manifests, host)
    assert "Both clusters serve disks.home.arpa" in moved.migrate("finish --dry-run")


def test_finish_names_the_volumes_with_one_replica(moved):
    """`longhorn-volumes-are-redundant` does not count the second replica, whose machine is no node of Talos."""
    talos, kinds = moved.target, ("Namespace", "PersistentVolume", "PersistentVolumeClaim", "Replica")
    manifests = yaml.safe_load_all((CASES / "longhorn.yaml").read_text().replace("spread", "blog").replace("barn", talos.machine.name))
    platforms.define(talos, ["longhorn"])
    try:
        talos.kubectl("apply", "--filename=-", stdin=yaml.safe_dump_all(manifest for manifest in manifests if manifest["kind"] in kinds))
        talos.kubectl("wait", "pv/archive", "--for=jsonpath={.status.phase}=Bound", "--timeout=10m")
        assert re.search(r"Warning: Longhorn [^.]*replica [^.]*blog/archive", moved.migrate("finish --dry-run"))
    finally:
        talos.kubectl("delete", "crd", "instancemanagers.longhorn.io", "replicas.longhorn.io")
