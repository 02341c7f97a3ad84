"""The steps that lead the UDP ports of a Service to the other cluster, and their places in a recipe."""

import json
import zlib
from dataclasses import replace
from itertools import count

from portkey_migrate.apps.copies.node_ports import node_ports_in_use
from portkey_migrate.core.cluster.context import Context, is_node_ready
from portkey_migrate.core.cluster.names import RELAY_LABEL, own_name
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import back_to_planned
from portkey_migrate.core.items import Item, undo
from portkey_migrate.core.model import CLUSTERS, AppInventory, Change, Fields, Observation, Ref, Side, value_at
from portkey_migrate.core.model.changes import annotation_path
from portkey_migrate.core.model.inventory import UDP
from portkey_migrate.core.model.relays import OTHER_SIDE
from portkey_migrate.core.steps import OnRollback, Retry, Sharing
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.nodes.k3s_servers import address_of
from portkey_migrate.traffic.relays.entrance import SIDES, MakeOnce
from portkey_migrate.traffic.service_steps import OfService

#: Of a Service that forwards: its own traffic policy and the targets of its UDP ports, as JSON.
OWN_TARGETS = annotation_path("portkey-migrate.io/own-udp")
#: No Pod has a port of this name, so Kubernetes lists none for a port with this target.
_NO_POD = "pm-forwarded"
_POLICY = "spec.externalTrafficPolicy"
_NODE_PORTS = range(30500, 32500)


def _udp_ports(service: Object | None) -> list[Object]:
    return [port for port in value_at(service, "spec.ports") or () if port.get("protocol") == UDP]


def endpoints_on(context: Context, side: str) -> list[Object]:
    """One node, because nothing would take a second one out of the slice while it is off."""
    return [{"addresses": [_lasting_node(context, side)], "conditions": {"ready": True}}]


def _lasting_node(context: Context, side: str) -> str:
    """The address of the ready node that stays longest in a cluster: the oldest of Talos, or the last that the plan takes from K3s."""
    nodes = [node for node in context.list(side, "Node") if is_node_ready(node)]
    if not nodes:
        raise Blocked(f"no {CLUSTERS[side]} node is ready")
    if side == "target":
        return address_of(min(nodes, key=lambda node: str(value_at(node, "metadata.creationTimestamp"))))
    turns = {subject: turn for turn, subject in enumerate(context.plan.subjects())}
    return address_of(max(nodes, key=lambda node: turns.get(f"node/{node['metadata']['name']}", len(turns))))


def _existing(ref: Ref, context: Context) -> Object:
    if (found := context.get(ref).object) is None:
        raise Blocked(f"{ref} was deleted", hint=back_to_planned(context.subject))
    return found


class MakeUdpService(OfService, MakeOnce):
    """Opens a second node port for each UDP port of a Service. Each node answers there, and only with the Pods of its own cluster."""

    kind = "udp-service"
    sharing = Sharing.NONE

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "Service", self.namespace, f"pm-udp-{own_name(self.service)}")

    def sent_only(self, context: Context) -> Fields:
        """A node port of K3s has to stay free on Talos. The name decides where the search begins, because apps are prepared in parallel."""
        service = _existing(super().ref(context), context)
        taken = {*node_ports_in_use(context, "source"), *node_ports_in_use(context, "target")}
        first = _NODE_PORTS[zlib.crc32(self.name.encode()) % len(_NODE_PORTS)]
        free = (number for number in count(first) if number not in taken)
        ports = [{**port, "nodePort": next(free)} for port in _udp_ports(service)]
        kept = {key: value for key, value in service["spec"].items() if key in ("selector", "publishNotReadyAddresses")}
        return {"metadata.labels": {RELAY_LABEL: self.ref(context).name}, "spec": {"type": "NodePort", "ports": ports, **kept}}


class MakeUdpSlice(OfService, MakeOnce):
    """Gives a Service a slice for that node port of the other cluster (facts/kubernetes#more-endpoints-for-a-service). On K3s it is empty."""

    kind = "udp-slice"
    sharing = Sharing.NONE

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "EndpointSlice", self.namespace, f"{self.service}-pm-udp")

    def sent_only(self, context: Context) -> Fields:
        far_side = OTHER_SIDE[self.side]
        far = _existing(MakeUdpService(far_side, self.namespace, self.service).ref(context), context)
        return {
            "metadata.labels": {"kubernetes.io/service-name": self.service, "endpointslice.kubernetes.io/managed-by": "portkey-migrate.io"},
            "addressType": "IPv4",
            "endpoints": endpoints_on(context, far_side) if self.side == "target" else [],
            "ports": [{"name": port.get("name", ""), "port": port["nodePort"], "protocol": UDP} for port in _udp_ports(far)],
        }


class SwitchUdpEndpoint(OfService):
    """Fills that slice on K3s, or empties it on Talos."""

    kind = "switch-udp-endpoint"
    on_rollback = OnRollback.UNDO_UNLESS_DELETED

    def ref(self, context: Context) -> Ref:
        return MakeUdpSlice(self.side, self.namespace, self.service).ref(context)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None if observed.object is None else {"endpoints": endpoints_on(context, "target") if self.side == "source" else None}


class DivertUdp(OfService):
    """Takes the Pods out of the UDP ports of a Service, because a relay would drop its share of the datagrams.

    It also sets the policy Cluster. With Local, a node keeps the address of the client, and the reply would not pass it.
    """

    kind = "divert-udp"
    on_rollback = OnRollback.UNDO_UNLESS_DELETED
    retry = Retry.RENEWED

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        service = observed.object
        if service is None:
            return None
        targets = {str(port["port"]): port.get("targetPort", port["port"]) for port in _udp_ports(service)}
        return {OWN_TARGETS: value_at(service, OWN_TARGETS) or json.dumps({"policy": value_at(service, _POLICY), "targets": targets})}

    def sent_only(self, context: Context) -> Fields:
        """Only the annotation is compared, so a port that the owner adds later stops no rollback, and stays."""
        return diverted(context.get(self.ref(context)).object)

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return (self.undo_to_send(change.inverse, context.get(change.ref), context),)

    def undo_to_send(self, undo: Change, observed: Observation, context: Context) -> Change:
        diverts = (undo.after or {}).get(OWN_TARGETS)
        return replace(undo, sent_only=diverted(observed.object) if diverts else restored(observed.object))


class RestoreUdp(DivertUdp):
    """Leads the UDP ports of a Service to its Pods again."""

    kind = "restore-udp"

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None if observed.object is None else {OWN_TARGETS: None}

    def sent_only(self, context: Context) -> Fields:
        return restored(context.get(self.ref(context)).object)


def diverted(service: Object | None) -> Fields:
    """The fields of a Service while it forwards."""
    ports = [{**port, "targetPort": _NO_POD} if port.get("protocol") == UDP else port for port in value_at(service, "spec.ports") or ()]
    return {"spec.ports": ports, _POLICY: value_at(service, _POLICY) and "Cluster"}


def restored(service: Object | None) -> Fields:
    """The same fields, with its own values."""
    own = json.loads(value_at(service, OWN_TARGETS) or "{}")
    ports = []
    for port in value_at(service, "spec.ports") or ():
        target = own.get("targets", {}).get(str(port["port"]), port["port"])
        ports.append({**port, "targetPort": target} if port.get("targetPort") == _NO_POD else port)
    policy = value_at(service, _POLICY)
    return {"spec.ports": ports, _POLICY: policy and own.get("policy", policy)}


# ---- parts of recipes ----


def prepare(inventory: AppInventory) -> list[Item]:
    """Talos leads to K3s from then on, so clients can get their new address before the move."""
    items: list[Item] = []
    for step in (MakeUdpService, MakeUdpSlice):
        for side in SIDES:
            items += [step(side, *service) for service in forwarded_services(inventory)]
    return [*items, *diversions(DivertUdp, "target", inventory)]


def forward(side: Side, inventory: AppInventory) -> list[Item]:
    """When the app leaves a side."""
    if side == "target":
        return undo(serve(side, inventory))
    return [*_switches(side, inventory), *diversions(DivertUdp, side, inventory)]


def serve(side: Side, inventory: AppInventory) -> list[Item]:
    """When the app comes to a side."""
    if side == "source":
        return undo(forward(side, inventory))
    return [*diversions(RestoreUdp, side, inventory), *_switches(side, inventory)]


def _switches(side: Side, inventory: AppInventory) -> list[Item]:
    return [SwitchUdpEndpoint(side, *service) for service in forwarded_services(inventory)]


def forwarded_services(inventory: AppInventory) -> list[tuple[str, str]]:
    """The namespace and the name of each."""
    return list(dict.fromkeys((port.namespace, port.service) for port in inventory.open_ports if port.is_forwarded))


def diversions(step: type[DivertUdp], side: Side, inventory: AppInventory) -> list[DivertUdp]:
    """On Talos, Services share an address only while they have the same policy. So those without UDP change theirs too."""
    keys = {port.sharing_key for port in inventory.open_ports if port.is_forwarded and port.is_local and side == "target"} - {""}
    beside = [(port.namespace, port.service) for port in inventory.open_ports if port.sharing_key in keys]
    return [step(side, *service) for service in dict.fromkeys([*forwarded_services(inventory), *beside])]
