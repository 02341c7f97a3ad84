"""The app `wiki` on the node attic, before a move to a Talos that runs on cellar or that will replace K3s."""

from dataclasses import replace

import yaml

from portkey_migrate.core.model import MachineSettings, Node
from portkey_migrate.core.model.plan import AllAtOnce
from tests.support.accepting import accepting
from tests.support.manifests import manifest, website
from tests.support.two_clusters import TwoClusters, controller

ROLE = "node-role.kubernetes.io/control-plane"


def node(name, address="192.0.2.2", labels=None, system="Talos (v1.14.1)", **spec):
    status = {"addresses": [{"type": "InternalIP", "address": address}], "nodeInfo": {"osImage": system}}
    return manifest(f"Node//{name}", spec, labels={"kubernetes.io/hostname": name, ROLE: "", **(labels or {})}, status=status)


def home_with(*objects, target=(), **of_workload):
    attic = node("attic", "192.0.2.1", {ROLE: "true", "disk": "large"}, podCIDR="10.42.0.0/24")
    source = [attic, *website("wiki", "wiki", **of_workload), *controller("traefik", "192.0.2.10"), *objects]
    home = TwoClusters(source, [node("cellar"), *controller("traefik", "192.0.2.20"), *target])
    home.plan = accepting(home.plan)
    return home


def all_at_once(home, folder, *patches):
    machine = Node("attic", 0, "controlplane", machine=MachineSettings(patches=patches))
    home.plan = replace(home.plan, nodes={"attic": machine}, home=str(folder), all_at_once=AllAtOnce(3600.0, "exports"))
    home.systems.pop("target", None)
    return home


def setting(*sysctls):
    return {"securityContext": {"sysctls": [{"name": name, "value": "1"} for name in sysctls]}}


def pasted(result):
    """The texts to copy in a remedy, one for each sentence that has some."""
    texts = []
    for fix in result.fixes:
        texts += [""] if fix.text else []
        texts[-1] += f"{fix.to_copy}\n" if fix.to_copy else ""
    return [text for text in texts if text]


def first_yaml(result):
    return yaml.safe_load(pasted(result)[0])
