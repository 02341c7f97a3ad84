"""What NetworkPolicies say about a Pod, as far as relays need it (facts/kubernetes#network-policies)."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from portkey_migrate.apps.objects.arrival import digest_of
from portkey_migrate.core.cluster.selectors import selector_keys, selects_labels
from portkey_migrate.core.model import AppInventory, flatten, value_at

Manifest = Mapping[str, Any]


def is_other_policy(kind: str) -> bool:
    """Whether a kind is a policy of a network plugin, such as CiliumNetworkPolicy."""
    return kind != "NetworkPolicy" and kind.partition(".")[0].endswith("NetworkPolicy")


def policies_of(inventory: AppInventory) -> list[tuple[str, str, str]]:
    """Kind, namespace and name of the app's NetworkPolicies, and of its policies of a network plugin."""
    places = (name.split("/", 2) for name in (*inventory.owned, *inventory.shared))
    return [(kind, namespace, name) for kind, namespace, name in places if kind == "NetworkPolicy" or is_other_policy(kind)]


def rules_of(policy: Manifest) -> dict[str, Any]:
    """The field paths and values of what a policy says."""
    return {path: value for path, value in flatten(policy.get("spec") or {}, "spec").items() if value not in ({}, [])}


def digest_of_rules(policy: Manifest) -> str:
    return digest_of(rules_of(policy))


def applies_to(policy: Manifest, labels: Mapping[str, str]) -> bool:
    """Whether a policy selects a Pod of its namespace."""
    return selects_labels(value_at(policy, "spec.podSelector") or {}, labels)


def restricts_callers(policy: Manifest) -> bool:
    """Whether the Pods that a policy selects accept only the connections that some policy allows."""
    return "Ingress" in (value_at(policy, "spec.policyTypes") or ["Ingress"])


def allows_calls_by_labels(policy: Manifest, namespace: str, labels: Mapping[str, str]) -> bool:
    """Whether a rule for egress names a Pod by its labels. Any `namespaceSelector` is taken to select the namespace of the Pod."""
    called = (peer for rule in value_at(policy, "spec.egress") or () for peer in (rule or {}).get("to") or ())
    selectors = (peer.get("podSelector") for peer in called if "namespaceSelector" in peer or policy["metadata"].get("namespace") == namespace)
    return any(selector and selects_labels(selector, labels) and not selects_labels(selector, {}) for selector in selectors)


def pod_keys(policy: Manifest) -> set[str]:
    """The keys of the Pod labels that a policy looks at."""
    return {
        *selector_keys(value_at(policy, "spec.podSelector")),
        *(key for peer in peers(policy) for key in selector_keys(peer.get("podSelector"))),
    }


def namespace_keys(policy: Manifest) -> set[str]:
    """The keys of the namespace labels that a policy looks at."""
    return {key for peer in peers(policy) for key in selector_keys(peer.get("namespaceSelector"))}


def peers(policy: Manifest) -> Iterator[Manifest]:
    for rules, side in (("spec.ingress", "from"), ("spec.egress", "to")):
        yield from (peer for rule in value_at(policy, rules) or () for peer in (rule or {}).get(side) or ())
