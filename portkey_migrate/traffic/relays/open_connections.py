"""Keeps connections open on a cluster with Cilium while their Pod leaves the Services of an app.

Cilium forgets a Pod that no Service selects, and sends the next packet of its connections to another one, which resets them
(facts/cilium#a-pod-that-leaves-a-service). So two further Services, which nobody calls, go on selecting the relay and the workload.
"""

from dataclasses import replace
from typing import Literal

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import RELAY_LABEL
from portkey_migrate.core.model import Fields, Observation, Ref, Side
from portkey_migrate.core.model.relays import Relay
from portkey_migrate.inspection.network.plugins import may_have_cilium
from portkey_migrate.traffic.relays import objects
from portkey_migrate.traffic.relays.entrance import MakeOnce
from portkey_migrate.traffic.relays.steps import OfRelay


class KeepConnections(OfRelay, MakeOnce):
    """Creates the Service `pm-relay-NAME` or `pm-app-NAME`, if the cluster has Cilium."""

    kind = "keep-connections"
    name_format = "{kind}-of-{pods}:{side}/{relay.namespace}/{relay.name}"
    pods: Literal["relay", "app"]

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "Service", self.relay.namespace, f"pm-{self.pods}-{self.relay.name}")

    def desired(self, observed: Observation, context: Context) -> Fields | None:  # type: ignore[override]  # None: it stays absent
        return super().desired(observed, context) if observed.object is not None or may_have_cilium(context, self.side) else None

    def sent_only(self, context: Context) -> Fields:
        selector = {RELAY_LABEL: self.relay.name} if self.pods == "relay" else self.relay.selector
        return objects.to_service(replace(self.relay, selector=selector), is_open=True)


def keep_connections(side: Side, relay: Relay) -> list[KeepConnections]:
    return [KeepConnections(side, relay, "relay"), KeepConnections(side, relay, "app")]
