"""Gives Services one address on Talos if they share one on K3s that cannot move, such as those for TCP and UDP of a DNS server."""

from collections.abc import Sequence
from dataclasses import replace

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.items import Item
from portkey_migrate.core.model import AppInventory, Change, Fields, Observation, Ref, value_at
from portkey_migrate.core.model.changes import annotation_path
from portkey_migrate.core.model.results import CheckResult, not_yet, ok, warn
from portkey_migrate.core.steps import OnRollback
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.network.route_addresses import published_addresses
from portkey_migrate.traffic.addresses import pools
from portkey_migrate.traffic.service_steps import OfServiceOnOneSide

_ACROSS_NAMESPACES = {annotation_path("lbipam.cilium.io/sharing-cross-namespace"): "*"}
_PATIENCE = 30.0  # seconds. The app starts also without the address, because its users can be waiting


class AllowSharing(OfServiceOnOneSide):
    """Gives a Service on Talos the key with which its load balancer shares addresses. One with an address or a key from Git stays as it is."""

    kind = "allow-sharing"
    on_rollback = OnRollback.UNDO_UNLESS_CHANGED
    key: str

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        kinds = {*(pool.product.pool_kind for pool in pools.pools_of(context, "target")), *pools.unread_pool_kinds(context, "target")}
        return [*super().possible_calls(context), *(("list", Ref("target", kind, "", "")) for kind in sorted(kinds))]

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        service = observed.object
        if service is None:
            return None
        product = pools.product_of(context, "target")
        if product is None or value_at(service, "spec.type") != "LoadBalancer" or _requested(service, product):
            return {}
        return self._fields(service, product, context)

    def _fields(self, service: Object, product: pools.LoadBalancer, context: Context) -> Fields:
        if pools.annotations_named(service, product.shares):
            return {}
        return {annotation_path(product.shares[0]): self.key, **(_ACROSS_NAMESPACES if product == pools.CILIUM else {})}

    def verify(self, change: Change, context: Context) -> CheckResult:
        result = super().verify(change, context)
        if not result.passes or context.rolling_back or not change.after:
            return result
        addresses = published_addresses(context.get(change.ref).object)
        wanted = next((change.after[path] for path in pools.REQUESTS if path in change.after), "")
        if addresses and wanted in ("", *addresses):
            return ok(f"it has {addresses[0]}")
        what = f"Service {self.namespace}/{self.service} has not received {wanted or 'an IP address'} on Talos"
        if context.seconds_since(f"{self.name} {context.key}") > _PATIENCE:
            return warn(what)
        return not_yet(what, replace(change.ref, name=""), "the load balancer on Talos", retry_after=1.0)


class ShareAddress(AllowSharing):
    """Lets it ask for the address of the others with that key. Without a request, it would get another one whenever it differs from them."""

    kind = "share-address"

    def _fields(self, service: Object, product: pools.LoadBalancer, context: Context) -> Fields:
        key = annotation_path(product.shares[0])
        if value_at(service, key) != self.key:
            return {}
        sharing = [other for other in context.refresh().list("target", "Service") if value_at(other, key) == self.key]
        sharing.sort(key=lambda other: other["metadata"]["namespace"] != self.namespace)
        addresses = [*filter(None, (_requested(other, product) for other in sharing)), *published_addresses(service)]
        return {annotation_path(product.requests[0]): addresses[0]} if addresses else {}


def _requested(service: Object, product: pools.LoadBalancer) -> str:
    return str(next(iter(pools.annotations_named(service, product.requests).values()), value_at(service, pools.REQUESTED_ADDRESS) or ""))


def share_addresses(inventory: AppInventory) -> list[Item]:
    services = dict.fromkeys((port.namespace, port.service, port.sharing_key) for port in inventory.open_ports if port.sharing_key)
    return [*(AllowSharing(*service), ShareAddress(*service)) for service in services]
