"""Random homes, each with some of the traits that have stopped public ones."""

import random

import yaml

from tests.homes.conftest import CASES
from tests.homes.machines import agent
from tests.support.manifests import claim, ingress, manifest, website, workload

HOSTNAME = "kubernetes.io/hostname"
AGENTS = {"cellar": "192.0.2.12", "porch": "192.0.2.13", "shed": "192.0.2.14"}
#: With this mode, a volume can change its node on K3s.
LOCAL_PATH = manifest("StorageClass//local-path", provisioner="rancher.io/local-path", volumeBindingMode="WaitForFirstConsumer")


def _volume(namespace, name, machine):
    term = {"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [machine]}]}
    of_the_app, volume = claim(namespace, name, local={"path": f"/data/{namespace}-{name}"}, nodeAffinity={"required": {"nodeSelectorTerms": [term]}})
    of_the_app["spec"] |= {"resources": {"requests": {"storage": "1Gi"}}, "storageClassName": "local-path", "accessModes": ["ReadWriteOnce"]}
    volume["metadata"]["annotations"]["pv.kubernetes.io/provisioned-by"] = "rancher.io/local-path"
    volume["spec"] |= {"storageClassName": "local-path", "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}}
    return [of_the_app, volume]


def _with_memory(objects, amount):
    objects[0]["spec"]["template"]["spec"]["containers"][0]["resources"] = {"requests": {"memory": amount}}
    return objects


def _with_a_folder(name, machine):
    objects = website(name, name, pods={"nodeSelector": {HOSTNAME: machine}, "volumes": [{"name": "files", "hostPath": {"path": f"/srv/{name}"}}]})
    objects[0]["spec"]["template"]["spec"]["containers"][0]["volumeMounts"] = [{"name": "files", "mountPath": "/files"}]
    return objects


def _of_an_operator(name, spec):
    owner = manifest(f"Server.example.org/{name}/{name}", spec)
    return [owner, workload(f"Deployment/{name}/{name}", owner=owner)]


def _route_to_a_node(name):
    endpoints = {"endpoints": [{"addresses": ["192.0.2.11"]}], "ports": [{"port": 3000}]}
    return [
        manifest(f"Service/{name}/{name}", {"ports": [{"port": 80, "targetPort": 3000}]}),
        manifest(f"EndpointSlice/{name}/{name}", labels={"kubernetes.io/service-name": name}, **endpoints),
        ingress(name, name),
    ]


def _stopped_with_a_pending_claim(name):
    """In the namespace `default`, the plan selects it by its name."""
    pending = manifest(f"PersistentVolumeClaim/default/{name}", {"resources": {"requests": {"storage": "1Gi"}}}, status={"phase": "Pending"})
    return [pending, *website("default", name, claims=[name], spec={"replicas": 0})]


#: Each gets the name of an app, and a machine.
APPS = {
    "plain": lambda name, _: website(name, name),
    "large": lambda name, _: _with_memory(website(name, name), "3Gi"),
    "volume": lambda name, machine: [*_volume(name, "data", machine), *website(name, name, claims=["data"])],
    "pinned": lambda name, machine: website(name, name, pods={"nodeSelector": {HOSTNAME: machine}}),
    "pinned-volume": lambda name, machine: [
        *_volume(name, "data", machine),
        *website(name, name, claims=["data"], pods={"nodeSelector": {HOSTNAME: machine}}),
    ],
    "folder": _with_a_folder,
    "unused-claim": lambda name, machine: _volume(name, "old", machine),
    "route-without-app": lambda name, _: [ingress(name, name)],
    "bare-pod": lambda name, machine: [workload(f"Pod/{name}/{name}", pods={"nodeName": machine})],
    "operator": lambda name, _: _of_an_operator(name, {"instances": 1}),
    "route-to-a-node": lambda name, _: _route_to_a_node(name),
    "pending-claim": lambda name, _: _stopped_with_a_pending_claim(name),
    "host-network": lambda name, _: website(name, name, pods={"hostNetwork": True}),
}


def random_home(seed):
    """The objects of its K3s."""
    dice = random.Random(seed)  # noqa: S311 (a seed makes a failure repeatable)
    objects = [*yaml.safe_load_all((CASES / "one-machine.yaml").read_text()), LOCAL_PATH]
    for name in [*AGENTS][: dice.choice([0, 1, 2, 2, 3])]:
        node = agent(name, AGENTS[name], dice.choice(["4Gi", "8Gi", "8Gi", "16Gi"]))
        node["spec"] = dice.choice([{}, {}, {}, {"unschedulable": True}, {"taints": [{"key": "desk", "effect": "NoSchedule"}]}])
        objects.append(node)
    usable = [found["metadata"]["name"] for found in objects if found["kind"] == "Node" and not found.get("spec")]
    if dice.random() < 0.25 and "porch" in usable:
        objects += yaml.safe_load_all((CASES / "pinned-folder.yaml").read_text())
    for trait in dice.sample(sorted(APPS), dice.randint(2, 5)):
        objects += [manifest(f"Namespace//{trait}"), *APPS[trait](trait, dice.choice(usable))]
    return objects
