"""What NetworkPolicies say about a Pod and its connections (facts/kubernetes#network-policies)."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from ipaddress import ip_network
from itertools import chain
from typing import Any, NamedTuple

from portkey_migrate.core.cluster.selectors import selector_keys, selects_labels
from portkey_migrate.core.model import AppInventory, flatten, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.objects.object_rules import digest_of

INGRESS = "ingress"
EGRESS = "egress"
#: The field in which a rule of each direction lists its peers.
PEERS = {INGRESS: "from", EGRESS: "to"}


def is_other_policy(kind: str) -> bool:
    """Whether a kind is a policy of a network plugin, such as CiliumNetworkPolicy."""
    return kind != "NetworkPolicy" and kind.partition(".")[0].endswith("NetworkPolicy")


def policies_of(inventory: AppInventory) -> list[tuple[str, str, str]]:
    """Kind, namespace and name of the app's NetworkPolicies, and of its policies of a network plugin."""
    places = (name.split("/", 2) for name in (*inventory.owned, *inventory.shared))
    return [(kind, namespace, name) for kind, namespace, name in places if kind == "NetworkPolicy" or is_other_policy(kind)]


def rules_of(policy: Object) -> dict[str, Any]:
    """The field paths and values of what a policy says."""
    return {path: value for path, value in flatten(policy.get("spec") or {}, "spec").items() if value not in ({}, [])}


def digest_of_rules(policy: Object) -> str:
    return digest_of(rules_of(policy))


def applies_to(policy: Object, labels: Mapping[str, str]) -> bool:
    """Whether a policy selects a Pod of its namespace."""
    return selects_labels(value_at(policy, "spec.podSelector") or {}, labels)


def restricts_callers(policy: Object) -> bool:
    """Whether the Pods that a policy selects accept only the connections that some policy allows."""
    return "Ingress" in (value_at(policy, "spec.policyTypes") or ["Ingress"])


def allows_calls_by_labels(policy: Object, namespace: str, labels: Mapping[str, str]) -> bool:
    """Whether a rule for egress names a Pod by its labels. Any `namespaceSelector` is taken to select the namespace of the Pod."""
    called = (peer for rule in value_at(policy, "spec.egress") or () for peer in (rule or {}).get("to") or ())
    selectors = (peer.get("podSelector") for peer in called if "namespaceSelector" in peer or policy["metadata"].get("namespace") == namespace)
    return any(selector and selects_labels(selector, labels) and not selects_labels(selector, {}) for selector in selectors)


def pod_keys(policy: Object) -> set[str]:
    """The keys of the Pod labels that a policy looks at."""
    return {
        *selector_keys(value_at(policy, "spec.podSelector")),
        *(key for peer in peers(policy) for key in selector_keys(peer.get("podSelector"))),
    }


def namespace_keys(policy: Object) -> set[str]:
    """The keys of the namespace labels that a policy looks at."""
    return {key for peer in peers(policy) for key in selector_keys(peer.get("namespaceSelector"))}


def peers(policy: Object) -> Iterator[Object]:
    for rules, side in (("spec.ingress", "from"), ("spec.egress", "to")):
        yield from (peer for rule in value_at(policy, rules) or () for peer in (rule or {}).get(side) or ())


# ---- one connection ----


class End(NamedTuple):
    """The Pods at one end of a connection."""

    name: str
    namespace: str
    namespace_labels: Mapping[str, str]
    labels: Mapping[str, str]
    workload: ObjectKey | None = None


class Port(NamedTuple):
    protocol: str
    number: int
    name: str = ""


class Connection(NamedTuple):
    client: End
    server: End
    port: Port


class Rule(NamedTuple):
    """One entry of `ingress` or `egress`."""

    policy: ObjectKey
    direction: str
    position: int
    peers: Sequence[Object]  # empty: everybody
    ports: Sequence[Object]  # empty: all

    def selects(self, end: End) -> bool:
        """Whether the rule admits these Pods, whatever their addresses are."""
        namespace = {**end.namespace_labels, "kubernetes.io/metadata.name": end.namespace}
        own_namespace = {"matchLabels": {"kubernetes.io/metadata.name": self.policy.namespace}}
        return not self.peers or any(
            selects_labels(peer.get("namespaceSelector", own_namespace), namespace) and selects_labels(peer.get("podSelector") or {}, end.labels)
            for peer in self.peers
            if "ipBlock" not in peer
        )

    def covers(self, network: str) -> bool:
        """Whether an `ipBlock` of the rule has a network or an address."""
        blocks = (peer["ipBlock"] for peer in self.peers if "ipBlock" in peer)
        return any(_lies_in(network, [block["cidr"]]) and not _lies_in(network, block.get("except") or ()) for block in blocks)

    def has_port(self, port: Port) -> bool:
        for entry in (entry for entry in self.ports if entry.get("protocol", "TCP") == port.protocol):
            first = entry.get("port")
            if first in (None, port.name) or (isinstance(first, int) and first <= port.number <= entry.get("endPort", first)):
                return True
        return not self.ports


def _lies_in(network: str, others: Iterable[str]) -> bool:
    part = ip_network(network, strict=False)
    # Older API servers have accepted numbers with leading zeros, which Python refuses.
    wholes = (ip_network(re.sub(r"\b0+(?=\d)", "", other), strict=False) for other in others)
    return any(part[0] in whole and part[-1] in whole for whole in wholes)


def directions_of(policy: Object) -> list[str]:
    return [*map(str.lower, value_at(policy, "spec.policyTypes") or [INGRESS, *([EGRESS] if value_at(policy, "spec.egress") else [])])]


def rules_in(policy: Object, direction: str) -> Iterator[Rule]:
    key = ObjectKey("NetworkPolicy", ObjectMeta(policy).namespace, ObjectMeta(policy).name)
    for position, rule in enumerate(value_at(policy, f"spec.{direction}") or ()):
        yield Rule(key, direction, position, value_at(rule, PEERS[direction]) or (), value_at(rule, "ports") or ())


def rules_for(policies: Iterable[Object], end: End, direction: str, port: Port) -> list[Rule] | None:
    """The rules of which one has to admit a connection of these Pods. None: no policy restricts them."""
    beside = (policy for policy in policies if ObjectMeta(policy).namespace == end.namespace)
    selecting = [policy for policy in beside if direction in directions_of(policy) and applies_to(policy, end.labels)]
    rules = chain.from_iterable(rules_in(policy, direction) for policy in selecting)
    return [rule for rule in rules if rule.has_port(port)] if selecting else None


def refuses_somebody(policy: Object, direction: str) -> bool:
    """Many charts have a policy that only lists the ports of their own program, and admits everybody there."""
    rules = [*rules_in(policy, direction)]
    return direction in directions_of(policy) and (not rules or any(rule.peers or (direction == EGRESS and rule.ports) for rule in rules))
