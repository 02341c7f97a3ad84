"""An app whose volumes attach to one node, as those of Longhorn do, between clusters of two nodes each."""

import math
import re
from contextlib import ExitStack

import pytest

from tests.e2e.case import OwnClusters
from tests.e2e.site.attaching import AttachingCsi
from tests.e2e.site.policies import Enforcer
from tests.e2e.site.waiting import wait_for

URL, CLAIMS = "http://diary.home.arpa/", ("entries", "pictures")


class TwoNodesEach(OwnClusters):
    """K3s also has the node stairs, and Talos the node roof. Both have the attaching class, and Talos enforces the policy of a trial."""

    def __init__(self, folder, installed, site, stack):
        super().__init__(folder, installed, site, stack, ("coredns", "traefik", "local-path"))
        self._add_node(self.source, "stairs", "192.168.1.63")
        self._add_node(self.target, "roof", "192.168.1.64")
        self.on_k3s, self.on_talos = map(self._add_storage, self.clusters)
        for node in self.target.nodes:
            stack.callback(Enforcer(self.target, node.machine).stop)
        stack.callback(self.stop_users)

    def _add_node(self, cluster, name, address):
        node = cluster.add_node(self.site.add_machine(name, address))
        self.stack.callback(node.machine.remove)
        node.start()

    def _add_storage(self, cluster):
        for name in (node.machine.name for node in cluster.nodes):
            wait_for(f"the node {name}", lambda name=name: cluster.kubectl("wait", "--for=condition=Ready", f"node/{name}"))
        driver = AttachingCsi(cluster)
        self.stack.callback(driver.stop)
        return driver


@pytest.fixture
def home(tmp_path, installed, site):
    with ExitStack() as stack:
        yield TwoNodesEach(tmp_path, installed, site, stack)


def make_busy(cluster, node):
    """Requests half of a node's memory, so that the scheduler takes the other node unless it has a reason."""
    memory = int(cluster.get(f"/api/v1/nodes/{node}")["status"]["allocatable"]["memory"].removesuffix("Ki")) // 2
    container = {"name": "ballast", "image": "registry.k8s.io/pause:3.10", "resources": {"requests": {"memory": f"{memory}Ki"}}}
    pod = {"metadata": {"name": "ballast"}, "spec": {"nodeName": node, "containers": [container]}}
    cluster.request("POST", "/api/v1/namespaces/kube-system/pods", pod).raise_for_status()


def only_node(driver, namespace):
    """The one node to which all volumes of a namespace have ever been attached."""
    nodes = driver.nodes_by_claim(namespace)
    assert len(nodes) >= len(CLAIMS)
    assert len(set().union(*nodes.values())) == 1, nodes
    return next(iter(nodes.values())).pop()


def prepare(home):
    home.deploy("two-attached-volumes.yaml")
    home.init()
    assert home.connection_wait >= 60
    home.migrate("advance app diary --to prepared -y")
    make_busy(home.target, only_node(home.on_talos, "diary"))


def try_out(home):
    assert home.json("try app diary -y")["trial"]["result"] == "passed"
    assert only_node(home.on_talos, "pm-try-diary")


def move(home):
    said = home.migrate("advance app diary --to protected", answer=lambda _: "y")
    assert re.search(r"Expected downtime: .*estimate: .*attach 15s", said)
    assert home.served_by(URL) == only_node(home.on_talos, "diary")


def stay_on_talos_while_k3s_has_no_room_for_kept_files(home):
    make_busy(home.source, only_node(home.on_k3s, "diary"))
    home.on_k3s.room = 0
    said = home.migrate("rollback app diary -y", status=None)
    assert re.search(r"PVC pm-kept-.* has no room", said)
    assert home.served_by(URL) == only_node(home.on_talos, "diary")


def roll_back(home):
    home.on_k3s.room = math.inf
    home.migrate("rollback app diary -y")
    assert home.served_by(URL) == only_node(home.on_k3s, "diary")
    assert only_node(home.on_talos, "diary")


def test_app_with_two_volumes_is_tried_moved_and_rolled_back_and_no_volume_changes_its_node(home):
    for stage in (prepare, try_out, move, stay_on_talos_while_k3s_has_no_room_for_kept_files, roll_back):
        stage(home)
    assert home.faults() == []
