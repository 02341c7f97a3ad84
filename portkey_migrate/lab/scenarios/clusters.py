"""Scenarios of a whole cluster: its API, its nodes, and what is installed on it."""

from dataclasses import replace

from portkey_migrate.lab.api.rights import Rule
from portkey_migrate.lab.initial_objects import INITIAL_WRITER, workload_spec
from portkey_migrate.lab.scenarios.changes import patch_all
from portkey_migrate.lab.scenarios.scenario import scenario
from portkey_migrate.lab.world import Simulation


@scenario(subject="node")
def app_left_on_k3s(world: Simulation, _node: str) -> None:
    """K3s still serves an app that the plan does not name."""
    namespace = {"metadata": {"name": "forgotten"}, "spec": {"finalizers": ["kubernetes"]}, "status": {"phase": "Active"}}
    world.store.create("source", "Namespace", namespace, INITIAL_WRITER)
    labels = {"kubernetes.io/service-name": "forgotten"}
    endpoints = [{"addresses": ["10.0.3.77"], "conditions": {"ready": True}}]
    slices = {"metadata": {"name": "forgotten-1", "namespace": "forgotten", "labels": labels}, "addressType": "IPv4", "endpoints": endpoints}
    world.store.create("source", "EndpointSlice", slices, INITIAL_WRITER)
    backend = {"service": {"name": "forgotten", "port": {"number": 80}}}
    rule = {"host": "forgotten.lab", "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}
    ingress = {"metadata": {"name": "forgotten", "namespace": "forgotten"}, "spec": {"ingressClassName": "nginx", "rules": [rule]}}
    world.store.create("source", "Ingress", ingress, INITIAL_WRITER)


_TAINT = {"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}


@scenario(subject="node")
def control_planes_refuse_pods(world: Simulation, _node: str) -> None:
    """No Pod can run on the control planes of Talos.

    The machine configuration does not let Pods run on control planes, which is the default (facts/talos#machine-configuration).
    """
    world.talos.refuses_pods = True
    for node in world.store.list("target", "Node"):
        if _TAINT["key"] in node["metadata"].get("labels", {}):
            world.store.patch("target", "Node", "", node["metadata"]["name"], {"spec": {"taints": [_TAINT]}}, INITIAL_WRITER)


@scenario(passes=True)
def helm_interrupted(world: Simulation, _app: str) -> None:
    """An installation with Helm is killed halfway.

    The next `helm upgrade` is killed, so its release stays `pending-install` (facts/platform-components#helm).
    """
    world.environment.helm_is_killed = True


@scenario(passes=True)
def playbook_matches_nothing(world: Simulation, _app: str) -> None:
    """Ansible finds no host for a playbook and reports success.

    The operator's playbooks are for a group that has none of the machines, and still succeed (facts/platform-components#ansible).
    """
    world.environment.playbooks_match_nothing = True


@scenario(needs=("service",))
def permission_missing(world: Simulation, _app: str) -> None:
    """Our role on K3s may not patch ReplicaSets and Nodes.

    Our role on the source may no longer patch ReplicaSets, which a move needs only to switch a relay, and Nodes, which a conversion drains.
    """

    def without_patch(rule: Rule) -> Rule:
        return replace(rule, verbs=tuple(verb for verb in rule.verbs if verb != "patch")) if {"replicasets", "nodes"} & set(rule.resources) else rule

    world.tokens["source"] = {token: replace(user, rules=tuple(map(without_patch, user.rules))) for token, user in world.tokens["source"].items()}


@scenario(after="prepared")
def rollback_blocked(world: Simulation, _app: str) -> None:
    """No K3s node accepts Pods.

    All nodes of the source were cordoned after the app was prepared, so nothing could start there again.
    """
    patch_all(world, "source", world.store.list("source", "Node"), {"spec": {"unschedulable": True}})


@scenario()
def same_cluster_twice(world: Simulation, _app: str) -> None:
    """Both contexts point to K3s.

    The cause is a copied kubeconfig, or a VIP that flapped (facts/talos#an-address-of-its-own).
    """
    world.hosts["target.lab"] = "source"
    world.tokens["source"] = {**world.tokens["source"], **world.tokens["target"]}


@scenario()
def target_api_down(world: Simulation, _app: str) -> None:
    """The Kubernetes API server on Talos refuses connections.

    The virtual address of the new cluster does not answer (facts/talos#an-address-of-its-own).
    """
    world.refused_hosts |= {"target.lab", *(host for host, cluster in world.hosts.items() if cluster == "target")}


@scenario()
def target_has_another_node(world: Simulation, _app: str) -> None:
    """Talos has a node that is not in the plan.

    Somebody has added a machine to the new cluster by hand (facts/talos#bootstrap-once).
    """
    status = {"conditions": [{"type": "Ready", "status": "True"}]}
    node = {"metadata": {"name": "by-hand"}, "spec": {"unschedulable": True}, "status": status}
    world.store.create("target", "Node", node, INITIAL_WRITER)


@scenario()
def target_node_not_ready(world: Simulation, _app: str) -> None:
    """One Talos node is NotReady.

    Its Lease is old, and it is NotReady.
    """
    node = world.store.list("target", "Node")[-1]
    name = node["metadata"]["name"]
    world.environment.silent_nodes["target", name] = world.now
    world.store.patch("target", "Node", "", name, {"metadata": {"annotations": {"scenario": "target-node-not-ready"}}}, INITIAL_WRITER)


_ADDRESS = "192.168.0.99"  # which the operator has chosen for Talos


@scenario(subject="node")
def virtual_address_on_both_clusters(world: Simulation, _node: str) -> None:
    """Both clusters answer at the Talos VIP.

    kube-vip on K3s also announces the virtual address of Talos: each of them answers for some seconds (facts/talos#an-address-of-its-own).
    """
    container = {"name": "kube-vip", "image": "ghcr.io/kube-vip/kube-vip:v0.8.9", "env": [{"name": "address", "value": _ADDRESS}]}
    spec = workload_spec({"app.kubernetes.io/name": "kube-vip"}, {"containers": [container]})
    world.store.create("source", "DaemonSet", {"metadata": {"name": "kube-vip", "namespace": "kube-system"}, "spec": spec}, INITIAL_WRITER)
    talos = world.talos
    claimed = {address for one in talos.running.values() if one.config for address in one.config.virtual_addresses}
    for address in sorted(claimed):
        talos.alternate(address, "source", world.hosts.get(address, "target"))
