"""The NetworkPolicies that relays and copies need where an app has policies.

An active relay has the app's labels, so the caller's own cluster applies the app's policies to it. Policies only add what is allowed
(facts/kubernetes#network-policies): those of a relay add the way between it and the app, and nothing else.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar

from portkey_migrate.apps.network_policies import restricts_callers
from portkey_migrate.cluster.context import Context
from portkey_migrate.cluster.names import COPY_LABEL
from portkey_migrate.cluster.relay_names import ENTRANCE, ENTRANCE_LABEL, NOT_A_RELAY, RELAY_LABEL
from portkey_migrate.model import AppInventory, Fields, Observation, Ref, Side, value_at
from portkey_migrate.model.relays import OTHER_SIDE, Relay
from portkey_migrate.relays.observed import entrance_addresses
from portkey_migrate.steps import Step
from portkey_migrate.steps.entrance import SIDES, MakeOnce, node_port_of
from portkey_migrate.steps.relay import OfRelay
from portkey_migrate.volumes import copy_pods

COPY_POLICY = "pm-copy"


@dataclass(frozen=True)
class _Policy(OfRelay, MakeOnce):
    verbs: ClassVar[tuple[str, ...]] = ("get", "list", "create", "delete")

    def _is_guarded(self, context: Context) -> bool:
        """Whether this cluster admits only some callers to the workload. Git can give Talos other policies than K3s has."""
        policies = context.list(self.side, "NetworkPolicy", self.relay.namespace)
        of_apps = (policy for policy in policies if RELAY_LABEL not in (value_at(policy, "metadata.labels") or {}))
        return restricts_callers(of_apps, self.relay.labels)


@dataclass(frozen=True)
class MakeRelayPolicy(_Policy):
    """Lets a relay reach the other entrance. On standby no policy of the app selects it, so the relay of a guarded app then admits nobody."""

    kind: ClassVar[str] = "relay-policy"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "NetworkPolicy", self.relay.namespace, self.object_ref("ReplicaSet").name)

    def sent_only(self, context: Context) -> Fields:
        far_side = OTHER_SIDE[self.side]
        nodes = [{"ipBlock": {"cidr": f"{address}/32"}} for address in entrance_addresses(context, far_side)]
        return {
            "metadata.labels": {RELAY_LABEL: self.relay.name},
            "spec.podSelector": {"matchLabels": {RELAY_LABEL: self.relay.name}},
            "spec.policyTypes": ["Ingress", "Egress"] if self._is_guarded(context) else ["Egress"],
            "spec.egress": [{"to": nodes, "ports": [{"protocol": "TCP", "port": node_port_of(context, far_side)}]}],
        }


@dataclass(frozen=True)
class MakeToPolicy(_Policy):
    """Admits the entrance to a guarded workload. For any other it would shut out all callers but the entrance."""

    kind: ClassVar[str] = "to-policy"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "NetworkPolicy", self.relay.namespace, self.object_ref("Service").name)

    def desired(self, observed: Observation, context: Context) -> Fields | None:  # type: ignore[override]  # None: it stays absent
        return super().desired(observed, context) if observed.object is not None or self._is_guarded(context) else None

    def sent_only(self, context: Context) -> Fields:
        entrance = {
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": ENTRANCE}},
            "podSelector": {"matchLabels": {ENTRANCE_LABEL: "true"}},
        }
        return {
            "metadata.labels": {RELAY_LABEL: self.relay.name},
            "spec.podSelector": {"matchLabels": {**self.relay.labels, **self.relay.selector}, "matchExpressions": [NOT_A_RELAY]},
            "spec.policyTypes": ["Ingress"],
            "spec.ingress": [{"from": [entrance], "ports": [{"protocol": "TCP", "port": number} for number in self.relay.port_numbers]}],
        }


@dataclass(frozen=True)
class MakeCopyPolicy(MakeOnce):
    """Lets the Pods of a copy reach each other, in a namespace whose policies select all its Pods. They prove a key to each other."""

    kind: ClassVar[str] = "copy-policy"
    namespace: str

    @property
    def name(self) -> str:
        return f"{self.kind}:{self.side}/{self.namespace}"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "NetworkPolicy", self.namespace, COPY_POLICY)

    def sent_only(self, context: Context) -> Fields:
        return {
            "metadata.labels": {RELAY_LABEL: COPY_POLICY},  # it ends with the relays
            "spec.podSelector": {"matchExpressions": [{"key": COPY_LABEL, "operator": "Exists"}]},
            "spec.policyTypes": ["Ingress", "Egress"],
            "spec.ingress": [{"ports": [{"protocol": "TCP", "port": copy_pods.PORT}]}],
            "spec.egress": [{"ports": [{"protocol": "TCP"}]}],  # Kubernetes chooses the node port of each receiver
        }


def admit_copies(inventory: AppInventory) -> list[MakeCopyPolicy]:
    guarded = {
        name.split("/")[1] for name in (*inventory.owned, *inventory.shared) if name.partition("/")[0].partition(".")[0].endswith("NetworkPolicy")
    }
    return [MakeCopyPolicy(side, namespace) for namespace in sorted(guarded & {volume.namespace for volume in inventory.copied}) for side in SIDES]


def admit_relay(side: Side, relay: Relay) -> list[Step]:
    """For the way from the relay of this side to the workload on the other one."""
    return [MakeToPolicy(OTHER_SIDE[side], relay), MakeRelayPolicy(side, relay)] if relay.has_policies else []
