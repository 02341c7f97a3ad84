"""How many Pods a machine takes. Each needs an address from the Pod network of its node (facts/kubernetes#pods-that-do-not-fit)."""

import re
from collections.abc import Iterable, Mapping
from typing import Any

from portkey_migrate.core.model import Node, Plan, value_at
from portkey_migrate.inspection.network.cluster_networks import networks_of_nodes
from portkey_migrate.systems.talos.documents import Document, documents_of

DEFAULT_PODS = 110
MOST_PODS = 250  # of the 254 addresses of a /24, the network plugin takes some
_USUAL_PREFIX = 24
_MASK_SIZE = re.compile(r"(?i)node-?cidr-?mask-?size(?:-?ipv4)?\W+(\d+)")


def patch_for(pods: int) -> Document:
    return {"machine": {"kubelet": {"extraConfig": {"maxPods": pods}}}}


def max_pods_on_talos(machine: Node, plan: Plan, default: int) -> int:
    """The limit in the patches of a machine, as far as its node has addresses. An argument of the kubelet overrides its configuration."""
    documents = documents_of(machine, plan)
    kubelets = [document if document.get("kind") == "KubeletConfig" else value_at(document, "machine.kubelet") for document in documents]
    limits = [DEFAULT_PODS if machine.config else default]
    for key in ("config.maxPods", "extraConfig.maxPods", "extraArgs.max-pods"):
        limits += _numbers(value_at(kubelet, key) for kubelet in kubelets)
    masks = _MASK_SIZE.findall(str([documents_of(node, plan) for node in plan.nodes.values()])) if limits[1:] else []
    return min(limits[-1], _addresses(int(masks[-1]) if masks else _USUAL_PREFIX))


def most_on_k3s(node: Mapping[str, Any]) -> int:
    """The limit to which the owner can raise a node of K3s."""
    return min([MOST_PODS, *(_addresses(network.prefixlen) - 1 for network in networks_of_nodes([node]))])


def _addresses(prefix: int) -> int:
    return (1 << max(32 - prefix, 1)) - 2


def _numbers(values: Iterable[object]) -> list[int]:
    return [int(str(value)) for value in values if str(value).isdecimal() and int(str(value))]
