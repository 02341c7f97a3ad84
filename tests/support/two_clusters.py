"""K3s and Talos as lists of manifests, with a plan for the app `wiki`."""

from dataclasses import replace

from portkey_migrate.apps.gitops import platforms
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Cluster
from portkey_migrate.moves.inventory import read_inventory
from portkey_migrate.moves.registry import check_by_id
from tests.support.fake_cluster import FakeCluster
from tests.support.manifests import manifest, plan


def balanced(namespace, name, address, *, labels=None, annotations=None, **spec):
    """A Service of type LoadBalancer. Without an address, it waits for one."""
    spec = {"type": "LoadBalancer", "selector": {"app": name}, "ports": [{"port": 80}], **spec}
    status = {"loadBalancer": {"ingress": [{"ip": address}]} if address else {}}
    return manifest(f"Service/{namespace}/{name}", spec, labels=labels, annotations=annotations, status=status)


class TwoClusters:
    def __init__(self, source, target, target_ingress="traefik", **app):
        self.systems = {"source": FakeCluster(source), "target": FakeCluster(target)}
        clusters = {
            "source": Cluster("k3s", products={"gitops": "none", "ingress": "traefik"}),
            "target": Cluster("talos", products={"gitops": "none", "ingress": target_ingress}),
        }
        self.plan = replace(plan({"wiki": {"method": "stateless", **app}}), **clusters)
        self.app = self.plan.apps["wiki"]

    def context(self, inventory=None):
        products = platforms.names(self.plan.platforms)
        return Context(
            "app/wiki",
            "pm-1a2b-3",
            None,
            self.systems,
            None,
            None,
            self.app,
            migration=NothingBegun(),
            inventory=inventory,
            plan=self.plan,
            products=products,
        )

    def inventory(self):
        return read_inventory(self.app, self.context(), "none")

    def check(self, name):
        return check_by_id(name).run(self.context(self.inventory()))


def controller(name, address, ports=None, product="traefik"):
    labels = {"app.kubernetes.io/name": product, "app.kubernetes.io/instance": name}
    ports = ports or [{"name": "web", "port": 80, "targetPort": 8000}, {"name": "websecure", "port": 443, "targetPort": "websecure"}]
    return [balanced("kube-system", name, address, ports=ports, labels=labels), manifest(f"IngressClass//{name}", labels=labels)]
