"""Keeps the node ports of an app's Services, and moves the addresses that their load balancer has given them.

A Service has an address only while its type is LoadBalancer. On the side that must not have it, the Service is *parked*: its type is NodePort.
See facts/platform-components#one-address-on-two-clusters.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import ClassVar

from portkey_migrate.apps.copies.node_ports import fix_for_node_port, node_port_for, patch_for_node_port
from portkey_migrate.apps.gitops.argocd.engine import TRACKED_BY
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.errors import Blocked, NotServed, SendRefused
from portkey_migrate.core.hints import Fixes
from portkey_migrate.core.items import Item, undo
from portkey_migrate.core.model import CLUSTERS, AppInventory, Change, Fields, Observation, OpenPort, Ref, Side, flatten, value_at
from portkey_migrate.core.model.changes import annotation_path
from portkey_migrate.core.model.results import CheckResult, not_yet, ok, warn
from portkey_migrate.core.steps import OnRollback, Sharing, Step, inventory_of
from portkey_migrate.core.titles import SWITCHES_USERS
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.network.route_addresses import published_addresses
from portkey_migrate.traffic.addresses import pools
from portkey_migrate.traffic.addresses.sharing import share_addresses
from portkey_migrate.traffic.external_dns import DNS_TARGETS, fixed_target
from portkey_migrate.traffic.service_steps import OfServiceOnOneSide

_TYPE, _CLASS, _POLICY, _LOAD_BALANCER = "spec.type", "spec.loadBalancerClass", "spec.externalTrafficPolicy", "LoadBalancer"
#: The API server accepts these fields only with the type LoadBalancer.
_OF_LOAD_BALANCERS = (
    _CLASS,
    "spec.allocateLoadBalancerNodePorts",
    "spec.loadBalancerSourceRanges",
    annotation_path("service.beta.kubernetes.io/load-balancer-source-ranges"),
)
#: They decide whom the address admits, and whether the Pods see the address of a client.
KEPT_WITH_THE_ADDRESS = (*_OF_LOAD_BALANCERS, _POLICY)
_IS_FREE = ("address-is-free",)


def _parked(service: Object, address: str) -> Fields:
    """The fields of a Service that has no address. It keeps its node ports, and gets no new ones."""
    has_node_ports = any(port.get("nodePort") for port in value_at(service, "spec.ports") or [])
    policy = {} if has_node_ports or value_at(service, "spec.externalIPs") else {_POLICY: None}
    return {_TYPE: "NodePort" if has_node_ports else "ClusterIP", **dict.fromkeys(_OF_LOAD_BALANCERS), **policy, **fixed_target(service, address)}


def _unparked(change: Change) -> Fields:
    """The earlier values of the fields that a change has set or removed. A request for the address stays."""
    before, after = change.before or {}, change.after or {}
    return {path: value for path, value in before.items() if path != pools.REQUESTED_ADDRESS and (value, after[path]) != (None, None)}


def has_address(service: Ref, address: str, context: Context, *, wanted: bool) -> CheckResult:
    """Whether the load balancer has given a Service the address, or has taken it away."""
    cluster = CLUSTERS[service.system]
    if (address in published_addresses(context.get(service).object)) == wanted:
        return ok(f"{cluster} has {address}" if wanted else f"{cluster} has released {address}")
    what = f"Service {service.namespace}/{service.name} on {cluster} {'has not received' if wanted else 'still has'} {address}"
    return not_yet(what, replace(service, name=""), f"the load balancer on {cluster}")


class _OfService(OfServiceOnOneSide):
    def _existing(self, observed: Observation, context: Context) -> Object:
        if observed.object is None:
            raise Blocked(f"{self.ref(context)} is missing", why=f"create it again on {CLUSTERS[self.side]}")
        return observed.object

    def _open_ports(self, context: Context) -> list[OpenPort]:
        return [port for port in inventory_of(context).open_ports if (port.namespace, port.service) == (self.namespace, self.service)]


class KeepNodePorts(_OfService):
    """Gives the node ports of K3s to a Service that was created with others, as by Argo CD. It parks a Service whose address moves later."""

    kind = "node-ports"
    sharing = Sharing.WITH_APPS
    on_rollback = OnRollback.UNDO_UNLESS_CHANGED
    parks: bool = False

    def desired(self, observed: Observation, context: Context) -> Fields:
        service = self._existing(observed, context)
        ports = [
            {**port, "nodePort": number} if port.get("nodePort") and (number := node_port_for(self.ref(context), port, context)) else port
            for port in value_at(service, "spec.ports") or []
        ]
        return {"spec.ports": ports, **(_parked(service, self._open_ports(context)[0].addresses[0]) if self.parks else {})}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """A Service that a move has brought is deleted next, and must not ask for an address again before that."""
        service = context.get(change.ref).object
        return () if value_at(service, MADE_BY_FIELD) or value_at(service, TRACKED_BY) else (Change(change.ref, change.after, _unparked(change)),)

    def verify(self, change: Change, context: Context) -> CheckResult:
        result = super().verify(change, context)
        kept = {port.get("nodePort") for port in (change.after or {}).get("spec.ports") or []}
        lost = dict.fromkeys(str(port.node_port) for port in self._open_ports(context) if port.node_port and port.node_port not in kept)
        if result.passes and lost and not context.rolling_back:
            return warn(f"Service {self.namespace}/{self.service} has a different node port on Talos, where {', '.join(lost)} is in use")
        return result

    def fix_for(self, refusal: SendRefused) -> Fixes:
        return patch_for_node_port(refusal) or fix_for_node_port(refusal)


class KeepExternalIps(_OfService):
    """Gives a Service on Talos its `externalIPs`, which a copy lacks because it could take them from a running K3s."""

    kind = "external-ips"
    sharing = Sharing.WITH_APPS

    def desired(self, observed: Observation, context: Context) -> Fields:
        if pools.external_ips(self._existing(observed, context)):  # from Git
            return {}
        port = self._open_ports(context)[0]
        return {"spec.externalIPs": list(port.external_ips), **({_POLICY: "Local"} if port.is_local else {})}


class AddressStep(Step):
    address: str

    def _address(self, context: Context) -> str:
        return self.address

    def _takers(self, context: Context) -> list[str]:
        """`namespace/name` of the Services that get the address on Talos."""
        return [f"{namespace}/{name}" for namespace, name, address in _moving(inventory_of(context)) if address == self.address]


class _OfAddress(AddressStep, _OfService):
    def verify(self, change: Change, context: Context) -> CheckResult:
        return has_address(change.ref, self._address(context), context, wanted=(change.after or {}).get(_TYPE) == _LOAD_BALANCER)


class ReleaseServiceAddress(_OfAddress):
    """Parks a Service on K3s. It asks for its address from then on, so that a rollback gets the same one."""

    kind = "release-service-address"
    title = SWITCHES_USERS
    side: ClassVar[Side] = "source"

    def desired(self, observed: Observation, context: Context) -> Fields:
        service, address = self._existing(observed, context), self._address(context)
        return {**_parked(service, address), **pools.request_for(address, service, pools.product_of(context, "source", address) or pools.METALLB)}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return (Change(change.ref, {_TYPE: (change.after or {})[_TYPE]}, _unparked(change)),)


class TakeServiceAddress(_OfAddress):
    """Lets a Service on Talos ask for the address. `k3s_has_ended`: nobody can have it there, and the app starts also without it."""

    kind = "take-service-address"
    k3s_has_ended: bool = False

    @property
    def required_checks(self) -> tuple[str, ...]:
        return () if self.k3s_has_ended else _IS_FREE

    def desired(self, observed: Observation, context: Context) -> Fields:
        self._existing(observed, context)
        product, sharing = pools.product_of(context, "target"), self._takers(context)
        if self.k3s_has_ended and (product is None or not set(pools.holders_of(context, "target", self.address)) <= set(sharing)):
            return {}
        if product is None:
            raise Blocked(f"Talos has no pool for the IP address {self.address} any more", check="addresses-can-move")
        original = context.get(Ref("source", "Service", self.namespace, self.service)).object or {}
        release = context.changes.get(ReleaseServiceAddress(self.namespace, self.service, self.address).name)
        earlier = {path: value_at(original, path) for path in KEPT_WITH_THE_ADDRESS} | dict(release.before or {} if release else {})
        kept = {path: value for path, value in earlier.items() if path in DNS_TARGETS or (path in KEPT_WITH_THE_ADDRESS and value is not None)}
        if self.k3s_has_ended or product != pools.product_of(context, "source", self.address):  # the class of a load balancer cannot be changed
            kept.pop(_CLASS, None)
        shared = {annotation_path(product.shares[0]): self.address} if len(sharing) > 1 else {}
        shared = pools.annotations_named(original, product.shares) or shared
        return {_TYPE: _LOAD_BALANCER, **kept, **shared, **pools.request_for(self.address, original, product)}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """Only the type is expected, because GitOps can have taken over the Service since."""
        return (Change(change.ref, {_TYPE: _LOAD_BALANCER}, {**dict.fromkeys(_OF_LOAD_BALANCERS), **(change.before or {})}),)

    def verify(self, change: Change, context: Context) -> CheckResult:
        if not change.after:
            fix = f"give the clients of {self.address} the IP address that the Service has on Talos"
            return warn(f"Service {self.namespace}/{self.service} cannot have {self.address} on Talos", fix)
        return super().verify(change, context)


class ForAddress(AddressStep):
    """Creates an object on Talos, if its load balancer needs that for the address."""

    name_format = "{kind}:target/{address}"
    verbs: ClassVar[tuple[str, ...]] = ("get", "list", "create", "delete")

    def _spec(self, context: Context) -> Object | None:
        """The spec of the object, or None if the load balancer needs none. Each subclass gives its own."""
        raise NotImplementedError

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        try:
            return context.get(ref)
        except NotServed:
            if attempted or context.rolling_back:
                raise
            return Observation(None)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is not None:
            return {}
        spec = self._spec(context)
        return None if spec is None else {**flatten(spec, "spec"), MADE_BY_FIELD: context.key}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return (Change(change.ref, {MADE_BY_FIELD: context.key}, None),)

    def verify(self, change: Change, context: Context) -> CheckResult:
        return ok("Talos does not need it") if change.is_noop else super().verify(change, context)


class ServiceAddressPool(ForAddress):
    """Allows the load balancer of Talos to give the address to the Services of the app, and to no other Service that does not ask for it."""

    kind = "service-address-pool"

    def ref(self, context: Context) -> Ref:
        model = next(iter(pools.pools_of(context, "target")), pools.Pool(pools.CILIUM, {}))
        return Ref("target", model.product.pool_kind, value_at(model.manifest, "metadata.namespace") or "", pools.pool_name(self._address(context)))

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        unread = [(verb, Ref("target", kind, "", "")) for kind in pools.unread_pool_kinds(context, "target") for verb in self.verbs]
        return super().possible_calls(context) if pools.product_of(context, "target") else unread

    def _spec(self, context: Context) -> Object | None:
        product, address = pools.product_of(context, "target"), self._address(context)
        if product is None or pools.product_of(context, "target", address):  # pools must not overlap
            return None
        if product == pools.METALLB:
            return {"addresses": [f"{address}/32"], "autoAssign": False}
        namespaces, names = zip(*(service.split("/") for service in self._takers(context)), strict=True)
        terms = [
            {"key": f"io.kubernetes.service.{key}", "operator": "In", "values": sorted(set(values))}
            for key, values in (("namespace", namespaces), ("name", names))
        ]
        return {"blocks": [{"start": address, "stop": address}], "serviceSelector": {"matchExpressions": terms}}


class AdvertiseAddress(ForAddress):
    """Lets MetalLB announce that pool in the way in which it announces the nearest other one, unless it announces all of them."""

    kind = "advertise-address"
    _CHOOSES: ClassVar[tuple[str, ...]] = ("ipAddressPools", "ipAddressPoolSelectors", "serviceSelectors")

    def ref(self, context: Context) -> Ref:
        pool = ServiceAddressPool(self._address(context)).ref(context)
        return next((Ref("target", kind, pool.namespace, pool.name) for kind, _ in pools.advertisements_near(context, self._address(context))), pool)

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        if pools.advertisements_of(context):
            return super().possible_calls(context)
        kinds = pools.METALLB.advertisement_kinds if pools.product_of(context, "target") == pools.METALLB else ()
        return [(verb, Ref("target", kind, "", "")) for kind in kinds for verb in self.verbs]

    def _spec(self, context: Context) -> Object | None:
        specs = [advertisement.get("spec") or {} for _, advertisement in pools.advertisements_near(context, self._address(context))]
        if not specs or any(not any(map(spec.get, self._CHOOSES)) for spec in specs):
            return None
        return {**{key: value for key, value in specs[0].items() if key not in self._CHOOSES}, "ipAddressPools": [self.ref(context).name]}


# ---- parts of recipes ----


def prepare(inventory: AppInventory) -> list[Item]:
    """After the Services exist on Talos. The pools come last: Argo CD creates a Service that asks for its address already."""
    return [*_keep_node_ports(inventory, parks=True), *_allow(inventory), *share_addresses(inventory)]


def to_target(inventory: AppInventory) -> list[Item]:
    """After the switchover, because clients of the address write to the app on Talos at once."""
    return [step(*service) for step in (ReleaseServiceAddress, TakeServiceAddress) for service in _moving(inventory)]


def to_source(inventory: AppInventory) -> list[Item]:
    """When the app runs on K3s again."""
    takes, releases = ([step(*service) for service in _moving(inventory)] for step in (TakeServiceAddress, ReleaseServiceAddress))
    return [*undo(takes), *undo(releases, required_checks=_IS_FREE)]


def without_source(inventory: AppInventory) -> list[Item]:
    """If everything moves at once, K3s has ended before the Services exist on Talos."""
    takes = (TakeServiceAddress(*service, k3s_has_ended=True) for service in _moving(inventory))
    external = dict.fromkeys(KeepExternalIps(port.namespace, port.service) for port in arriving_ports(inventory) if port.external_ips)
    return [*external, *_allow(inventory), *takes, *share_addresses(inventory)]


def after_start_without_source(inventory: AppInventory) -> list[Item]:
    """The load balancer has had time for its own changes of a new Service by now, and a refused node port does not keep the app from starting."""
    return _keep_node_ports(inventory, parks=False)


def arriving_ports(inventory: AppInventory) -> list[OpenPort]:
    """An operator would undo a change of a Service that it has created, and an installed app has its own Services on Talos."""
    arriving = () if inventory.installed else (*inventory.owned, *inventory.shared)
    return [port for port in inventory.open_ports if f"Service/{port.namespace}/{port.service}" in arriving]


def _keep_node_ports(inventory: AppInventory, *, parks: bool) -> list[Item]:
    ports = [port for port in arriving_ports(inventory) if port.node_port or port.moves]
    return list(dict.fromkeys(KeepNodePorts(port.namespace, port.service, parks and port.moves) for port in ports))


def _allow(inventory: AppInventory) -> list[Item]:
    addresses = dict.fromkeys(address for _, _, address in _moving(inventory))
    return [step(address) for address in addresses for step in (ServiceAddressPool, AdvertiseAddress)]


def _moving(inventory: AppInventory) -> list[tuple[str, str, str]]:
    """The namespace, the name and the address of each Service whose address moves."""
    return list(dict.fromkeys((port.namespace, port.service, port.addresses[0]) for port in inventory.open_ports if port.moves))
