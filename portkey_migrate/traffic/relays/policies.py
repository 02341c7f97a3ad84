"""The NetworkPolicies that relays, copies and exports need where an app has policies.

An active relay has the app's labels, so the caller's own cluster applies the app's policies to it. Policies only add what is allowed
(facts/kubernetes#network-policies): those of a relay add the way between it and the app, and nothing else.
"""

from collections.abc import Iterable, Sequence
from typing import ClassVar

from portkey_migrate.apps.pods.helper_pods import COPY_PORT, EXPORT_LABEL, OWNERS
from portkey_migrate.core.cluster.context import Context, begun_apps
from portkey_migrate.core.cluster.names import COPY_LABEL, ENTRANCE, ENTRANCE_LABEL, NOT_A_RELAY, RELAY_LABEL, RELAY_STATE_LABEL
from portkey_migrate.core.model import AppInventory, Fields, Observation, Ref, Side, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.relays import OTHER_SIDE, STANDBY, Relay
from portkey_migrate.core.steps import Step
from portkey_migrate.core.titles import STARTS_RELAYS
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.network.network_policies import applies_to, is_other_policy, policies_of, restricts_callers
from portkey_migrate.inspection.network.plugins import UNSEEN_BY_CILIUM, may_have_cilium
from portkey_migrate.traffic.relays.entrance import SIDES, MakeOnce, node_ports_of
from portkey_migrate.traffic.relays.objects import entrance_addresses
from portkey_migrate.traffic.relays.steps import OfRelay

COPY_POLICY, EXPORT_POLICY = "pm-copy", "pm-export"


def policies_for(context: Context, side: str, relay: Relay) -> list[Object]:
    """The owner's policies that select a workload. Git can give Talos other ones than K3s has."""
    policies = context.list(side, "NetworkPolicy", relay.namespace)
    return [policy for policy in policies if RELAY_LABEL not in ObjectMeta(policy).labels and applies_to(policy, relay.labels)]


class Policy(OfRelay, MakeOnce):
    verbs: ClassVar[tuple[str, ...]] = ("get", "list", "create", "delete")

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "NetworkPolicy", self.relay.namespace, f"pm-{self.kind.removesuffix('-policy')}-{self.relay.name}")

    def desired(self, observed: Observation, context: Context) -> Fields | None:  # type: ignore[override]  # None: it stays absent
        return super().desired(observed, context) if observed.object is not None or self.is_needed(context) else None

    def is_needed(self, context: Context) -> bool:
        return bool(self._guards(context))

    def _guards(self, context: Context) -> list[Object]:
        """The policies by which this cluster admits only some callers to the workload."""
        return [policy for policy in policies_for(context, self.side, self.relay) if restricts_callers(policy)]

    def _of_plugins(self, context: Context) -> list[Object]:
        inventories = [context.inventory] if context.inventory is not None else begun_apps(context)
        own = (inventory for inventory in inventories if any(relay.name == self.relay.name for relay in inventory.relays))
        return [policy for app in own for key, policy in plugin_policies(app, context).items() if key.namespace == self.relay.namespace]

    def _fields(self, owners: Sequence[Object], selector: Object, **rules: Sequence[Object]) -> Fields:
        """Kubernetes deletes it with the last of its owners. Alone, it would shut out the callers of an app that is open again."""
        names = ({key: owner["metadata"][key] for key in ("name", "uid")} for owner in owners)
        references = [{"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", **name} for name in names]
        spec = {"podSelector": selector, "policyTypes": [*map(str.title, rules)], **{key: found for key, found in rules.items() if found}}
        return {"metadata.labels": {RELAY_LABEL: self.relay.name}, **({OWNERS: references} if references else {}), "spec": spec}

    def _from_entrance(self) -> list[Object]:
        entrance = {
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": ENTRANCE}},
            "podSelector": {"matchLabels": {ENTRANCE_LABEL: "true"}},
        }
        return [{"from": [entrance], "ports": _tcp(map(self.relay.target_port, self.relay.port_numbers))}]


class MakeRelayPolicy(Policy):
    """Lets a relay reach the other entrance. The relay of a guarded app admits only its own entrance, and whom another policy names."""

    kind = "relay-policy"
    title = STARTS_RELAYS

    def is_needed(self, context: Context) -> bool:
        return self.relay.has_policies

    def sent_only(self, context: Context) -> Fields:
        far_side = OTHER_SIDE[self.side]
        nodes = [{"ipBlock": {"cidr": f"{address}/32"}} for address in entrance_addresses(context, far_side)]
        egress = [{"to": nodes, "ports": _tcp(node_ports_of(context, far_side))}]
        ingress = {"ingress": self._from_entrance()} if self._guards(context) else {}
        owners = [] if self._of_plugins(context) else policies_for(context, self.side, self.relay)
        return self._fields(owners, {"matchLabels": {RELAY_LABEL: self.relay.name}}, **ingress, egress=egress)


class MakeToPolicy(Policy):
    """Admits the entrance to a guarded workload. For any other it would shut out all callers but the entrance."""

    kind = "to-policy"
    title = STARTS_RELAYS

    def sent_only(self, context: Context) -> Fields:
        """With Cilium it admits the entrance to all Pods of a StatefulSet, and only `pm-to` tells them apart."""
        unseen = UNSEEN_BY_CILIUM if may_have_cilium(context, self.side) else ()
        labels = {key: value for key, value in {**self.relay.labels, **self.relay.selector}.items() if not key.startswith(unseen)}
        selector = {"matchLabels": labels, "matchExpressions": [NOT_A_RELAY]}
        return self._fields(self._guards(context), selector, ingress=self._from_entrance())


class MakeStandbyPolicy(Policy):
    """Lets a relay on standby admit the callers of its app, which reach it until they have learned of the switch.

    The rules of a network plugin cannot be translated, so the relay of an app that has any admits nobody.
    """

    kind = "standby-policy"

    def is_needed(self, context: Context) -> bool:
        return super().is_needed(context) or self._is_guarded_by_plugin(context)

    def sent_only(self, context: Context) -> Fields:
        guards = [] if self._is_guarded_by_plugin(context) else self._guards(context)
        rules = [rule for policy in guards for rule in value_at(policy, "spec.ingress") or ()]
        return self._fields(guards, {"matchLabels": {RELAY_LABEL: self.relay.name, RELAY_STATE_LABEL: STANDBY}}, ingress=rules)

    def _is_guarded_by_plugin(self, context: Context) -> bool:
        """Each plugin has its own form of rules, so their text is searched."""
        return any("ingress" in str([policy.get("spec"), policy.get("specs")]).lower() for policy in self._of_plugins(context))


def _tcp(ports: Iterable[int | str]) -> list[Object]:
    return [{"protocol": "TCP", "port": port} for port in ports]


def plugin_policies(inventory: AppInventory, context: Context) -> dict[ObjectKey, Object]:
    """The app's policies of a network plugin, as K3s has them now."""
    keys = (ObjectKey(*place) for place in policies_of(inventory) if is_other_policy(place[0]))
    return {key: policy for key in keys for policy in context.list("source", key.kind, key.namespace) if ObjectMeta(policy).name == key.name}


class MakeCopyPolicy(MakeOnce):
    """Lets the Pods of a copy reach each other, in a namespace whose policies select all its Pods. They prove a key to each other."""

    kind = "copy-policy"
    object_name: ClassVar[str] = COPY_POLICY
    name_format = "{kind}:{side}/{namespace}"
    namespace: str

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "NetworkPolicy", self.namespace, self.object_name)

    def sent_only(self, context: Context) -> Fields:
        return {
            "metadata.labels": {RELAY_LABEL: COPY_POLICY},  # it ends with the relays
            "spec.podSelector": {"matchExpressions": [{"key": COPY_LABEL, "operator": "Exists"}]},
            "spec.policyTypes": ["Ingress", "Egress"],
            "spec.ingress": [{"ports": [{"protocol": "TCP", "port": COPY_PORT}]}],
            "spec.egress": [{"ports": [{"protocol": "TCP"}]}],  # Kubernetes chooses the node port of each receiver
        }


class MakeExportPolicy(MakeCopyPolicy):
    """Lets the Pods of restic reach the repository for exports, and DNS."""

    kind = "export-policy"
    object_name = EXPORT_POLICY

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
    """Cilium also takes an active relay for one on standby, for 5 s or more (facts/cilium#new-labels-of-a-pod)."""
    return [MakeStandbyPolicy(side, relay) for relay in inventory.relays if relay.has_policies for side in SIDES]


def admit_relay(side: Side, relay: Relay) -> list[Step]:
    """For the way from the relay of this side to the workload on the other one."""
    return [MakeToPolicy(OTHER_SIDE[side], relay), MakeRelayPolicy(side, relay)] if relay.has_policies else []
