"""Moves the address of K3s' ingress, which DNS gives to all users, to the ingress of Talos.

Cilium on each cluster does not know what the other one announces, so K3s releases the address before Talos takes it
(facts/platform-components#one-address-on-two-clusters).
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar

from portkey_migrate.apps.network.apps_ingress_address import ADDRESS_POOL, POOL_BLOCKS, addresses, moving_address, service_of
from portkey_migrate.apps.platform.steps_gitops import TRACKED_BY, PauseSync
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Side, escape_key, value_at
from portkey_migrate.core.model.results import CheckResult, not_yet, ok
from portkey_migrate.core.steps import Step

_IPS = f"metadata.annotations.{escape_key('lbipam.cilium.io/ips')}"


@dataclass(frozen=True)
class PauseIngressSync(PauseSync):
    """Argo CD on K3s must not give its ingress the address back."""

    kind: ClassVar[str] = "pause-ingress-sync"
    side: Side = "source"
    application: str = "ingress-nginx"  # for a Service that does not say which Application deploys it

    def ref(self, context: Context) -> Ref:
        tracked = str(value_at(context.get(service_of(context, self.side)).object, TRACKED_BY) or "")
        return context.application(self.side, tracked.partition(":")[0] or self.application)

    def desired(self, observed: Observation, context: Context) -> Fields | None:  # type: ignore[override]  # None: there is no such Application
        return super().desired(observed, context) if observed.object is not None else None


@dataclass(frozen=True)
class AddressPool(Step):
    """Allows Cilium on Talos to use the address. Nothing asks for it yet."""

    kind: ClassVar[str] = ADDRESS_POOL
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "delete")

    @property
    def name(self) -> str:
        return self.kind

    def ref(self, context: Context) -> Ref:
        return Ref("target", "CiliumLoadBalancerIPPool", "", "ingress-address")

    def desired(self, observed: Observation, context: Context) -> Fields:
        address = moving_address(context)
        return {POOL_BLOCKS: [{"start": address, "stop": address}]}


@dataclass(frozen=True)
class ReleaseAddress(Step):
    """The ingress of K3s gives up its address. It is only reachable inside its cluster from then on."""

    kind: ClassVar[str] = "release-address"

    @property
    def name(self) -> str:
        return self.kind

    def ref(self, context: Context) -> Ref:
        return service_of(context, "source")

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"spec.type": "ClusterIP", _IPS: moving_address(context)}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """The annotation stays, so that K3s gets the same address again."""
        return (Change(change.ref, {"spec.type": "ClusterIP"}, {"spec.type": "LoadBalancer"}),)

    def verify(self, change: Change, context: Context) -> CheckResult:
        wants, found = (change.after or {}).get("spec.type") == "LoadBalancer", addresses(context, "source")
        if bool(found) == wants:
            return ok(f"K3s has {found[0]}" if found else "K3s has released the address")
        waits_for = "Cilium on K3s to announce the address" if wants else "Cilium on K3s to release the address"
        return not_yet(
            "K3s has no address yet" if wants else f"K3s still has {found[0]}", Ref("source", "Service", change.ref.namespace, ""), waits_for
        )


@dataclass(frozen=True)
class TakeAddress(Step):
    """The ingress of Talos gets the address, besides its own one."""

    kind: ClassVar[str] = "take-address"
    required_checks: tuple[str, ...] = ("ingress-address-is-free",)

    @property
    def name(self) -> str:
        return self.kind

    def ref(self, context: Context) -> Ref:
        return service_of(context, "target")

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {_IPS: ",".join(dict.fromkeys([*addresses(context, "target"), moving_address(context)]))}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """Requests only its own address. Without a request, Cilium could keep both."""
        own = [address for address in addresses(context, "target") if address != moving_address(context)]
        return (Change(change.ref, change.after, {_IPS: ",".join(own)}),)

    def verify(self, change: Change, context: Context) -> CheckResult:
        address, found = moving_address(context), addresses(context, "target")
        taken = address in str((change.after or {}).get(_IPS) or "").split(",")
        if (address in found) == taken:
            return ok(f"Talos has {', '.join(found)}")
        waits_for = "Cilium on Talos to announce the address" if taken else "Cilium on Talos to release the address"
        return not_yet(f"Talos has {', '.join(found) or 'no address'}", Ref("target", "Service", change.ref.namespace, ""), waits_for)
