"""The NetworkPolicies that relays, copies and exports need where an app has policies.

An active relay has the app's labels, so the caller's own cluster applies the app's policies to it. Policies only add what is allowed
(facts/kubernetes#network-policies): those of a relay add the way between it and the app, and nothing else.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import ClassVar

from portkey_migrate.apps.network.network_policies import Manifest, is_other_policy, policies_of, restricts_callers
from portkey_migrate.apps.storage import helper_pods
from portkey_migrate.apps.storage.helper_pods import EXPORT_LABEL
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import COPY_LABEL, ENTRANCE, ENTRANCE_LABEL, NOT_A_RELAY, RELAY_LABEL, RELAY_STATE_LABEL, standby_name
from portkey_migrate.core.model import AppInventory, Fields, Observation, Ref, Side, value_at
from portkey_migrate.core.model.relays import OTHER_SIDE, STANDBY, Relay
from portkey_migrate.core.steps import Step, inventory_of
from portkey_migrate.traffic.relays.entrance import SIDES, MakeOnce, node_port_of
from portkey_migrate.traffic.relays.objects import entrance_addresses
from portkey_migrate.traffic.relays.steps import OfRelay

COPY_POLICY, EXPORT_POLICY = "pm-copy", "pm-export"


class _Policy(OfRelay, MakeOnce):
    verbs: ClassVar[tuple[str, ...]] = ("get", "list", "create", "delete")

    def _guards(self, context: Context) -> list[Manifest]:
        """The policies by which this cluster admits only some callers to the workload. Git can give Talos other ones than K3s has."""
        policies = context.list(self.side, "NetworkPolicy", self.relay.namespace)
        of_apps = (policy for policy in policies if RELAY_LABEL not in (value_at(policy, "metadata.labels") or {}))
        return [policy for policy in of_apps if restricts_callers([policy], self.relay.labels)]

    def _from_entrance(self) -> list[Manifest]:
        entrance = {
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": ENTRANCE}},
            "podSelector": {"matchLabels": {ENTRANCE_LABEL: "true"}},
        }
        return [{"from": [entrance], "ports": [{"protocol": "TCP", "port": number} for number in self.relay.port_numbers]}]


class MakeRelayPolicy(_Policy):
    """Lets a relay reach the other entrance. The relay of a guarded app admits only the entrance, and whom another policy names."""

    kind = "relay-policy"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "NetworkPolicy", self.relay.namespace, self.object_ref("ReplicaSet").name)

    def sent_only(self, context: Context) -> Fields:
        far_side = OTHER_SIDE[self.side]
        nodes = [{"ipBlock": {"cidr": f"{address}/32"}} for address in entrance_addresses(context, far_side)]
        return {
            "metadata.labels": {RELAY_LABEL: self.relay.name},
            "spec.podSelector": {"matchLabels": {RELAY_LABEL: self.relay.name}},
            "spec.policyTypes": ["Ingress", "Egress"] if self._guards(context) else ["Egress"],
            **({"spec.ingress": self._from_entrance()} if self._guards(context) else {}),
            "spec.egress": [{"to": nodes, "ports": [{"protocol": "TCP", "port": node_port_of(context, far_side)}]}],
        }


class MakeToPolicy(_Policy):
    """Admits the entrance to a guarded workload. For any other it would shut out all callers but the entrance."""

    kind = "to-policy"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "NetworkPolicy", self.relay.namespace, self.object_ref("Service").name)

    def desired(self, observed: Observation, context: Context) -> Fields | None:  # type: ignore[override]  # None: it stays absent
        return super().desired(observed, context) if observed.object is not None or self._guards(context) else None

    def sent_only(self, context: Context) -> Fields:
        return {
            "metadata.labels": {RELAY_LABEL: self.relay.name},
            "spec.podSelector": {"matchLabels": {**self.relay.labels, **self.relay.selector}, "matchExpressions": [NOT_A_RELAY]},
            "spec.policyTypes": ["Ingress"],
            "spec.ingress": self._from_entrance(),
        }


class MakeStandbyPolicy(_Policy):
    """Lets a relay on standby admit the callers of its app, which reach it until they have learned of the switch.

    The rules of a network plugin cannot be translated, so the relay of an app that has any admits nobody.
    """

    kind = "standby-policy"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "NetworkPolicy", self.relay.namespace, standby_name(self.relay.name))

    def desired(self, observed: Observation, context: Context) -> Fields | None:  # type: ignore[override]  # None: it stays absent
        is_needed = observed.object is not None or self._guards(context) or self._is_guarded_by_plugin(context)
        return super().desired(observed, context) if is_needed else None

    def sent_only(self, context: Context) -> Fields:
        guards = [] if self._is_guarded_by_plugin(context) else self._guards(context)
        rules = [rule for policy in guards for rule in value_at(policy, "spec.ingress") or ()]
        return {
            "metadata.labels": {RELAY_LABEL: self.relay.name},
            "spec.podSelector": {"matchLabels": {RELAY_LABEL: self.relay.name, RELAY_STATE_LABEL: STANDBY}},
            "spec.policyTypes": ["Ingress"],
            **({"spec.ingress": rules} if rules else {}),
        }

    def _is_guarded_by_plugin(self, context: Context) -> bool:
        """Each plugin has its own form of rules, so their text is searched."""
        names = _of_plugins(inventory_of(context), self.relay)
        found = (
            policy for kind, name in names for policy in context.list("source", kind, self.relay.namespace) if policy["metadata"]["name"] == name
        )
        return any("ingress" in str([policy.get("spec"), policy.get("specs")]).lower() for policy in found)


def _of_plugins(inventory: AppInventory, relay: Relay) -> Sequence[tuple[str, str]]:
    return [(kind, name) for kind, namespace, name in policies_of(inventory) if is_other_policy(kind) and namespace == relay.namespace]


class MakeCopyPolicy(MakeOnce):
    """Lets the Pods of a copy reach each other, in a namespace whose policies select all its Pods. They prove a key to each other."""

    kind = "copy-policy"
    name_format = "{kind}:{side}/{namespace}"
    namespace: str

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "NetworkPolicy", self.namespace, COPY_POLICY)

    def sent_only(self, context: Context) -> Fields:
        return {
            "metadata.labels": {RELAY_LABEL: COPY_POLICY},  # it ends with the relays
            "spec.podSelector": {"matchExpressions": [{"key": COPY_LABEL, "operator": "Exists"}]},
            "spec.policyTypes": ["Ingress", "Egress"],
            "spec.ingress": [{"ports": [{"protocol": "TCP", "port": helper_pods.COPY_PORT}]}],
            "spec.egress": [{"ports": [{"protocol": "TCP"}]}],  # Kubernetes chooses the node port of each receiver
        }


class MakeExportPolicy(MakeCopyPolicy):
    """Lets the Pods of restic reach the repository for exports, and DNS."""

    kind = "export-policy"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "NetworkPolicy", self.namespace, EXPORT_POLICY)

    def sent_only(self, context: Context) -> Fields:
        return {
            "spec.podSelector": {"matchExpressions": [{"key": EXPORT_LABEL, "operator": "Exists"}]},
            "spec.policyTypes": ["Egress"],
            "spec.egress": [{}],
        }


def admit_copies(inventory: AppInventory) -> list[MakeCopyPolicy]:
    return [MakeCopyPolicy(side, namespace) for namespace in _guarded_copies(inventory) for side in SIDES]


def admit_exports(side: Side, inventory: AppInventory) -> list[MakeExportPolicy]:
    return [MakeExportPolicy(side, namespace) for namespace in _guarded_copies(inventory)]


def _guarded_copies(inventory: AppInventory) -> list[str]:
    """The namespaces in which the app has a policy, and a volume whose files are copied."""
    return sorted({namespace for _, namespace, _ in policies_of(inventory)} & {volume.namespace for volume in inventory.copied})


def guard_standby(inventory: AppInventory) -> list[MakeStandbyPolicy]:
    """Cilium also takes an active relay for one on standby, for 5 s after its labels have changed."""
    relays = (relay for relay in inventory.relays if relay.has_policies or _of_plugins(inventory, relay))
    return [MakeStandbyPolicy(side, relay) for relay in relays for side in SIDES]


def admit_relay(side: Side, relay: Relay) -> list[Step]:
    """For the way from the relay of this side to the workload on the other one."""
    return [MakeToPolicy(OTHER_SIDE[side], relay), MakeRelayPolicy(side, relay)] if relay.has_policies else []
