"""Calls between apps: a Pod on one cluster still reaches an app on the other one by the name of its Service.

The Service gets an address that the nodes of the other cluster can reach, or else a port of a node. There, an EndpointSlice of our own adds this
address to the Service of the same name. The Service itself is not changed (facts/kubernetes#more-endpoints-for-a-service).
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, ClassVar

from portkey_migrate.apps.objects.namespace import MakeNamespace
from portkey_migrate.core.cluster.context import Context, begun_apps, is_node_ready
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, lineage_of
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import AppInventory, Change, Fields, Observation, Ref, Side, escape_key, value_at
from portkey_migrate.core.model.relays import OTHER_SIDE
from portkey_migrate.core.model.results import CheckResult, not_yet, ok, warn
from portkey_migrate.core.steps import OnRollback, Sharing, Step
from portkey_migrate.inspection.network.route_addresses import published_addresses
from portkey_migrate.inspection.nodes.k3s_servers import addresses_of
from portkey_migrate.traffic.earlier_releases.inventory import CalledService, InventoryWithCalls
from portkey_migrate.traffic.earlier_releases.names import calls_name
from portkey_migrate.traffic.service_steps import OfService

_SERVICE_NAME = f"metadata.labels.{escape_key('kubernetes.io/service-name')}"
_MANAGED_BY = f"metadata.labels.{escape_key('endpointslice.kubernetes.io/managed-by')}"
_NODE_PORTS = "spec.allocateLoadBalancerNodePorts"
#: Seconds after which a Service without an address gets none. With K3s' ServiceLB, the port can be taken (facts/k3s#addresses-of-services).
_ADDRESS_TIMEOUT = 15.0


class _CallStep(OfService):
    """A step for one Service, which several apps can call."""

    sharing = Sharing.WITH_APPS
    on_rollback = OnRollback.UNDO_UNLESS_CHANGED
    object_kind: ClassVar[str] = "EndpointSlice"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, self.object_kind, self.namespace, calls_name(self.service))

    def _ports(self, context: Context, *fields: str) -> Fields:
        """The ports are sent but not compared, because the API server adds fields to them."""
        return {"spec.ports": [{key: port[key] for key in fields if key in port} for port in self._service(context)["spec"]["ports"]]}

    def _service(self, context: Context) -> Mapping[str, Any]:
        """The Service as it is on the source, from which the target's is created."""
        found = context.get(Ref("source", "Service", self.namespace, self.service)).object
        if found is None:
            raise Blocked(f"Service {self.namespace}/{self.service} is not on the source any more")
        return found


class OpenToCalls(_CallStep):
    """Gives a Service an address on the local network. Only the nodes of the other cluster may use it."""

    kind = "open-to-calls"
    object_kind = "Service"
    verbs = ("get", "create", "delete")
    node_ports: bool = True  # as earlier releases have recorded it, whose recipes have no `OpenNodePorts`

    def desired(self, observed: Observation, context: Context) -> Fields:
        if observed.object is not None:
            return {}  # another app that calls the Service has moved before
        return {
            "spec.type": "LoadBalancer",
            "spec.selector": dict(self._service(context)["spec"].get("selector") or {}),
            "spec.loadBalancerSourceRanges": sorted(f"{address}/32" for address in _node_addresses(context, OTHER_SIDE[self.side])),
            MADE_BY_FIELD: context.key,
        }

    def sent_only(self, context: Context) -> Fields:
        return {**self._ports(context, "name", "port", "protocol", "targetPort"), _NODE_PORTS: self.node_ports}

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.after is None:
            return super().verify(change, context)
        place = self.side, self.namespace, self.service
        if address := _address(context, *place):
            return ok(f"has the address {address}")
        if context.seconds_since(f"began:{self.name}") >= _ADDRESS_TIMEOUT:
            return ok("gets no address, so a port of a node is used")
        watch = Ref(self.side, "Service", self.namespace, "")
        return not_yet("has no address yet", watch, "an address for the Service", retry_after=_ADDRESS_TIMEOUT)


class OpenNodePorts(_CallStep):
    """Gives node ports to a Service of `OpenToCalls` that has got no address. Unlike the address, they admit everybody."""

    kind = "open-node-ports"
    object_kind = "Service"
    on_rollback = OnRollback.NOTHING  # the Service is deleted, unless another app needs it

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        """A Service that exists is not changed again, so the roles of an app that an earlier release has prepared are enough."""
        return super().possible_calls(context) if context.get(self.ref(context)).object is None else []

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {} if _address(context, self.side, self.namespace, self.service) else {_NODE_PORTS: True}

    def verify(self, change: Change, context: Context) -> CheckResult:
        ports = ", ".join(map(str, _node_ports(context, self.side, self.namespace, self.service).values()))
        return warn(f"everybody in your network can reach it at port {ports} of each node") if ports else ok("none is needed")


class LeadCalls(_CallStep):
    """Leads the callers of a Service on this side to the other cluster. Callers on the target are not led away from an app that has moved there."""

    kind = "lead-calls"
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "delete")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is not None:
            return {}
        return None if self.side == "target" and self._has_moved(context) else self._endpoints(context)

    def _has_moved(self, context: Context) -> bool:
        """Whether Talos serves the Service: the source leads its callers there, or it belongs to another app that was switched over."""
        if context.get(Ref("source", "EndpointSlice", self.namespace, calls_name(self.service))).object is not None:
            return True
        return any(map(self._belongs_to, begun_apps(context, "routed")))

    def _belongs_to(self, inventory: AppInventory) -> bool:
        if not inventory.owned:  # its move took all in its namespaces for its own
            return not inventory.installed and self.namespace in inventory.namespaces
        return f"Service/{self.namespace}/{self.service}" in inventory.owned

    def _endpoints(self, context: Context) -> Fields:
        place = OTHER_SIDE[self.side], self.namespace, self.service
        address, numbers = _address(context, *place), dict[int, int]()
        if not address:
            address, numbers = next(iter(_node_addresses(context, OTHER_SIDE[self.side], only_ready=True)), ""), _node_ports(context, *place)
            if not address or not numbers:
                raise Blocked(f"Service {self.namespace}/{calls_name(self.service)} on the {OTHER_SIDE[self.side]} has no address")
        ports = [
            {"name": port.get("name", ""), "port": numbers.get(port["port"], port["port"]), "protocol": port.get("protocol", "TCP")}
            for port in self._service(context)["spec"]["ports"]
        ]
        return {
            "addressType": "IPv4",
            "endpoints": [{"addresses": [address], "conditions": {"ready": True}}],
            "ports": ports,
            _SERVICE_NAME: self.service,
            _MANAGED_BY: "portkey-migrate.io",
            MADE_BY_FIELD: context.key,
        }


class LeadCallsBack(LeadCalls):
    """In a rollback: leads callers that came to Talos after the app to K3s. Their preparation has opened the Service there."""

    kind = "lead-calls-back"

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is not None:
            return {}
        has_callers = context.get(Ref("source", "Service", self.namespace, calls_name(self.service))).object is not None
        return self._endpoints(context) if has_callers else None


class StopLeadingCalls(_CallStep):
    """Ends that the callers of the app on Talos are led to K3s, because the app starts on Talos. It does nothing if there are no such callers."""

    kind = "stop-leading-calls"
    verbs = ("get", "create", "delete")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """Creates the same EndpointSlice again."""
        found = context.get(change.ref).object
        if found is None:
            return ()
        fields = {key: found[key] for key in ("addressType", "endpoints", "ports")}
        labels = {path: value_at(found, path) for path in (_SERVICE_NAME, _MANAGED_BY, MADE_BY_FIELD)}
        return (Change(change.ref, None, {**fields, **labels}),)


class EndLeadingCalls(_CallStep):
    """In a rollback: deletes the EndpointSlice on Talos when no app needs it. A rollback of the called app creates it, and no undo knows that one."""

    kind = "end-leading-calls"
    on_rollback = OnRollback.NOTHING
    verbs = ("get", "delete")

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return any((change.ref.namespace, change.ref.name) == (self.namespace, calls_name(self.service)) for change in recorded_changes.values())

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        is_ours = lineage_of(value_at(observed.object, MADE_BY_FIELD) or "") == lineage_of(context.key)
        return None if observed.object is None or (is_ours and not context.migration.other_users(self.ref(context))) else {}


class MakeCalledService(_CallStep):
    """Creates a Service without a selector on the target, for an app that has not moved yet. GitOps completes it when that app moves."""

    kind = "called-service"
    verbs = ("get", "create", "delete")

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "Service", self.namespace, self.service)

    def desired(self, observed: Observation, context: Context) -> Fields:
        if observed.object is not None:
            return {}
        return {MADE_BY_FIELD: context.key}

    def sent_only(self, context: Context) -> Fields:
        return self._ports(context, "name", "port", "protocol")


def _address(context: Context, side: str, namespace: str, service: str) -> str:
    return next(iter(published_addresses(context.get(Ref(side, "Service", namespace, calls_name(service))).object)), "")


def _node_ports(context: Context, side: str, namespace: str, service: str) -> dict[int, int]:
    """The port of each node that leads to a port of the Service."""
    found = context.get(Ref(side, "Service", namespace, calls_name(service))).object
    return {int(port["port"]): int(port["nodePort"]) for port in value_at(found, "spec.ports") or [] if port.get("nodePort")}


def _node_addresses(context: Context, side: str, *, only_ready: bool = False) -> list[str]:
    return [address for node in context.list(side, "Node") if is_node_ready(node) or not only_ready for address in addresses_of(node)]


def prepare_called_services(inventory: InventoryWithCalls) -> list[Step]:
    """Lets the app on the target reach apps that stayed on the source, and gives its own Services an address for their callers."""
    out: list[Step] = [step for service in inventory.called for step in _open("target", service.namespace, service.name)]
    for one in inventory.calls:
        place = one.namespace, one.name
        out += [*_open("source", *place), MakeNamespace(one.namespace), MakeCalledService("target", *place), LeadCalls("target", *place)]
    return list({step.name: step for step in out}.values())


def _open(side: Side, namespace: str, service: str) -> list[Step]:
    return [OpenToCalls(side, namespace, service, node_ports=False), OpenNodePorts(side, namespace, service)]


def with_led_callers(inventory: AppInventory, context: Context) -> AppInventory:
    """The inventory of a new move, with the Services whose callers on Talos a move without relays has led to K3s."""

    def read() -> dict[str, CalledService]:
        callers = (other for other in begun_apps(context, "prepared") if isinstance(other, InventoryWithCalls))
        return {f"Service/{called.namespace}/{called.name}": called for other in callers for called in other.calls}

    called = tuple(service for name, service in context.remembered("calls of earlier moves", read).items() if name in inventory.owned)
    return replace(InventoryWithCalls.of(inventory), called=called) if called else inventory
