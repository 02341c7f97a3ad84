"""K3s and Talos as lists of manifests, with a plan for the app `wiki`."""

from dataclasses import replace

from portkey_migrate.apps.platform import platforms
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Cluster, Observation
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.moves.inventory import read_inventory
from portkey_migrate.moves.registry import check_by_id
from tests.apps.assignment.manifests import manifest, plan
from tests.inventories import all_objects


def balanced(namespace, name, address, *, labels=None, annotations=None, **spec):
    """A Service of type LoadBalancer. Without an address, it waits for one."""
    spec = {"type": "LoadBalancer", "selector": {"app": name}, "ports": [{"port": 80}], **spec}
    status = {"loadBalancer": {"ingress": [{"ip": address}]} if address else {}}
    return manifest(f"Service/{namespace}/{name}", spec, labels=labels, annotations=annotations, status=status)


class Manifests:
    """A cluster that can only be read."""

    def __init__(self, manifests):
        self.objects = {ObjectKey.of(found): found for found in manifests}

    def read(self, ref):
        return Observation(self.objects.get((ref.kind, ref.namespace, ref.name)))

    def list(self, kind, namespace=""):
        return [found for key, found in self.objects.items() if key.kind == kind and namespace in ("", key.namespace)], "1"

    def ask(self, question):
        assert question == "all-objects"
        return all_objects(self.objects.values())


class TwoClusters:
    def __init__(self, source, target, target_ingress="traefik", **app):
        self.systems = {"source": Manifests(source), "target": Manifests(target)}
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
