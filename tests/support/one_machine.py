"""A home with one machine that moves in one evening, as `migrate init` sees it."""

from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.contents import Contents
from tests.support.manifests import manifest, workload
from tests.support.two_clusters import controller

MACHINE = "192.0.2.11"


def home_with(*objects, address=MACHINE, all_at_once=True):
    labels = {"kubernetes.io/hostname": "attic", "node-role.kubernetes.io/control-plane": "true"}
    node = manifest("Node//attic", labels=labels, status={"addresses": [{"type": "InternalIP", "address": address}]})
    return Home("home", "UTC", Contents.of(ClusterObjects.from_manifests([node, *objects])), all_at_once=all_at_once)


def ingress_at(address):
    pods = {"containers": [{"name": "main", "image": "rancher/mirrored-library-traefik:3.5.1"}]}
    return [workload("Deployment/kube-system/traefik", pods=pods), *controller("traefik", address)]
