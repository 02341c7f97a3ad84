"""How the users and callers of an app follow it to the other cluster, and back (docs/reference/traffic.md).

Each method of `Traffic` returns the items for one place of a recipe. A connection waits at an entrance while the `pm-to` there is closed. A `pm-to`
leads to a relay only while the other one leads to the app alone, so no connection can circle.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from portkey_migrate.apps.workloads.scaling import Scale, Suspend
from portkey_migrate.core.items import Check, Item, Undo, undo
from portkey_migrate.core.model import AppInventory, Side
from portkey_migrate.core.model.relays import OTHER_SIDE, Relay
from portkey_migrate.core.steps import Step
from portkey_migrate.traffic.relays.beside_apps import BridgeToRelay, EndBridge
from portkey_migrate.traffic.relays.entrance import SIDES
from portkey_migrate.traffic.relays.ingress_switch import AwaitTraefik, telling_host
from portkey_migrate.traffic.relays.open_connections import keep_connections
from portkey_migrate.traffic.relays.policies import admit_relay, guard_standby
from portkey_migrate.traffic.relays.selections import RestoreSelector, SelectOnlyApp, SelectOnlyRelays
from portkey_migrate.traffic.relays.steps import (
    ActivateRelay,
    CloseTo,
    EndLeadBack,
    LeadBack,
    MakeRelay,
    MakeRelaySecret,
    MakeToService,
    OpenTo,
    Settle,
    StandByRelay,
)
from portkey_migrate.traffic.relays.waiting import CountConnections
from portkey_migrate.traffic.udp import steps as udp

#: Seconds after which kube-proxy and an ingress controller have followed a change. Traefik can take 2 s, and ingress-nginx 4.3 s (docs/facts).
_SETTLE, _SETTLE_OF_NGINX = 3.0, 5.0
#: The part of these seconds that a stop does without, because connections wait meanwhile.
_RESERVE = 0.5
#: Seconds for which a caller may keep an address that the DNS of its cluster has given it (facts/kubernetes#names-of-headless-services).
TIME_TO_LIVE = {"source": 5.0, "target": 30.0}
#: kube-proxy writes its rules at most once in these seconds, so callers reach a Pod later than an ingress controller can.
_RULES_OF_NODES = 1.0


@dataclass(frozen=True)
class Traffic:
    """The traffic of one app."""

    inventory: AppInventory

    def prepare(self) -> list[Item]:
        """After the entrances and the objects of the app exist on Talos. Its routes and Services there lead to K3s from then on."""
        relays = (step for relay in self.inventory.relays for side in SIDES for step in (*way_from(side, relay), *keep_connections(side, relay)))
        for_tcp: list[Item] = [*guard_standby(self.inventory), *relays, Check("relays-are-ready")] if self.inventory.relays else []
        return [*udp.prepare(self.inventory), *for_tcp]

    # ---- an app that stops ----

    def stop(self, side: Side, stop: Sequence[Item]) -> list[Item]:
        """`stop`, with new connections led to the relays first. Users go first, because what they have begun can need the other workloads."""
        waiting = [relay for relay in self.inventory.relays if relay.services]
        others = [relay for relay in self.inventory.relays if not relay.services]
        items = [*self._close(side, others), *self._divert_users(side)]
        for item in stop:
            inner = [relay for relay in waiting if _stops(item, relay) and not self._has_route(relay)]
            items += [*self._divert(side, inner, _RULES_OF_NODES), item]
        restored = (RestoreSelector(side, step.namespace, step.service) for step in items if isinstance(step, SelectOnlyRelays))
        items += [*self._activate(side, others), *restored, *undo(self._bridges(side, self._holding) if side == "target" else [])]
        items += udp.forward(side, self.inventory)
        return [item for n, item in enumerate(items) if item.name not in (earlier.name for earlier in items[:n])]  # workloads can share a Service

    def _divert(self, side: Side, relays: Sequence[Relay], settle: float) -> list[Item]:
        return [*self._close(side, relays), *self._activate(side, relays), *self._selections(side, relays), *_pause(side, "stop", relays, settle)]

    def _divert_users(self, side: Side) -> list[Item]:
        relays, settle = [*filter(self._has_route, self.inventory.relays)], self._settle(side) - _RESERVE
        if not (only_app := self._select_only_app(side)):
            return self._divert(side, relays, settle)
        return [
            *only_app,
            *self._close(side, relays),
            *self._activate(side, relays),
            *_pause(side, "selection", relays, _RESERVE),  # kube-proxy has just written its rules, and the app still serves meanwhile
            *self._selections(side, relays),
            AwaitTraefik(side, relays[0], settle, "stop", at_least=_RULES_OF_NODES),
        ]

    def _select_only_app(self, side: Side) -> list[SelectOnlyApp]:
        """Not on Talos: a rollback can follow the start so closely that Traefik still knows both the app and the relay."""
        host = telling_host(self.inventory)
        if side == "target" or host is None or sum(map(self._has_route, self.inventory.relays)) != 1:
            return []
        service = host.service_ref(side)
        return [SelectOnlyApp(side, service.namespace, service.name)] if f"Service/{service.namespace}/{service.name}" in self.inventory.owned else []

    def _selections(self, side: Side, relays: Sequence[Relay]) -> list[SelectOnlyRelays]:
        services = {(relay.namespace, service) for relay in relays for service in relay.services}
        return [step for step in self._select_only_relays(side) if (step.namespace, step.service) in services]

    def before_start(self, side: Side) -> list[Item]:
        """A move that has failed in `stop` has left Services with another selector."""
        leaving = [relay for relay in self.inventory.relays if relay.bridged_services or relay not in self._holding]
        selectors = [*self.beside_source(), *undo(self._select_only_app(side))] if side == "source" else []
        return [*selectors, *udp.serve(side, self.inventory), *self._bridges(side, self._holding), *self._stand_by(side, leaving)]

    def after_start(self, side: Side) -> list[Item]:
        """A Service lists a ready Pod a moment later, and must not be empty meanwhile."""
        ends = [EndBridge(side, bridge.relay, bridge.service) for bridge in self._bridges(side, self._holding)]
        leaving = [relay for relay in self._holding if not relay.bridged_services]
        return [*self._stand_by(side, leaving), *_pause(side, "end-bridge", [end.relay for end in ends], _RULES_OF_NODES), *ends]

    def switch_over(self) -> list[Item]:
        """The check of a public app passes through the relay and `pm-to`, which shows that callers reach it too."""
        return [*map(_switchover, self.inventory.relays), *self._lead_back("source", waits=not self.inventory.is_public)]

    def switch_back(self) -> list[Item]:
        """For users and callers on Talos, and those who wait. New ones on K3s reach the app already, even if Talos stops answering now."""
        # The downtime is not over before callers reach the app. An address that moves next must not wait for them, and takes that long itself.
        lead_back = self._lead_back("target", waits=not any(port.moves for port in self.inventory.open_ports))
        return [*undo(self._close("source", self.inventory.relays)), *lead_back, *([Check("source-answers")] if self.inventory.hosts else [])]

    def _lead_back(self, side: Side, *, waits: bool) -> list[Item]:
        relays = self.inventory.relays
        return [*(LeadBack(side, relay) for relay in relays), *_pause("source", "served", relays if waits else (), _RULES_OF_NODES)]

    def after_downtime(self, side: Side) -> list[Item]:
        """When nobody uses the relays any more that have left the Services on `side`, where the app runs."""
        relays = self.inventory.relays
        settle = self._settle(side, self._holding)
        switches = self.after_start(side)
        last_switch = switches[-1].name if switches else ""
        items: list[Item] = [CountConnections("source", relay, settle, "end-lead-back", side, last_switch) for relay in relays[:1]]
        items += [EndLeadBack(OTHER_SIDE[side], relay) for relay in relays]
        if relays and self.inventory.hosts:  # the way back has hidden an ingress controller that still sends users to the relay
            check = Check("source-answers-publicly" if side == "source" else "app-answers-publicly")
            items += [*_pause("source", "asking-again", relays, _RULES_OF_NODES), check]
        return items

    @property
    def _holding(self) -> list[Relay]:
        """The relays that stay in their Services until the app is ready. A Pod of the app that calls one while it starts would wait for itself."""
        relays, pods = self.inventory.relays, [member.replicas for member in self.inventory.members if member.replicas]
        is_alone = pods == [1] or len(pods) == len(relays) == 1
        return [relay for relay in relays if relay.services and (is_alone or self._has_route(relay))]

    def _has_route(self, relay: Relay) -> bool:
        return any(host.service in relay.services and host.service_ref("source").namespace == relay.namespace for host in self.inventory.hosts)

    def _close(self, side: Side, relays: Sequence[Relay]) -> list[Item]:
        if side == "source":
            return [CloseTo(side, relay) for relay in relays]
        return undo([*map(_switchover, relays), *(LeadBack("source", relay) for relay in relays)])

    def _activate(self, side: Side, relays: Sequence[Relay]) -> list[Item]:
        return [ActivateRelay(side, relay, undo_effect="routes:source") if side == "source" else Undo(StandByRelay(side, relay)) for relay in relays]

    def _stand_by(self, side: Side, relays: Sequence[Relay]) -> list[Item]:
        return undo(self._activate(side, relays)) if side == "source" else [StandByRelay(side, relay) for relay in relays]

    # ---- an app that runs on both clusters meanwhile ----

    def make_room(self, side: Side) -> list[Item]:
        """Before an app starts that the scheduler keeps away from its own labels. A bridge leads its Services to the relays meanwhile."""
        bridged = [relay for relay in self.inventory.relays if relay.bridged_services]
        return [*self._bridges(side, bridged), *self._stand_by(side, bridged)]

    def beside_target(self) -> list[Item]:
        """After the app has started on Talos, which then serves its own users and callers."""
        steps = [StandByRelay("target", relay) for relay in self.inventory.relays if not relay.bridged_services]
        return [*self._until_forgotten(steps), *self._end_bridges("target"), *udp.serve("target", self.inventory)]

    def hand_over(self) -> list[Item]:
        """Each cluster serves itself while no relay is active, so both can be closed for a moment."""
        activate = self._each(ActivateRelay, "source", self._settle("source"), "routes:target", "routes:source")
        return [*self._each(CloseTo, "source", _SETTLE), *self._each(OpenTo, "target", _SETTLE), *udp.forward("source", self.inventory), *activate]

    def beside_source(self) -> list[Item]:
        """After the app has started on K3s again. A move that has stopped in `around_stop` has left Services that select only relays."""
        return undo(self._select_only_relays("source"))

    def hand_back(self) -> list[Item]:
        relays = [relay for relay in reversed(self.inventory.relays) if not relay.bridged_services]
        activations = [ActivateRelay("source", relay, effect="routes:target", undo_effect="routes:source") for relay in relays]
        return [
            *self._end_bridges("source"),
            *map(Undo, self._until_forgotten(activations)),
            *udp.serve("source", self.inventory),
            *udp.forward("target", self.inventory),
            *undo([*self._each(CloseTo, "source", _SETTLE), *self._each(OpenTo, "target", _SETTLE)]),
            *undo([*self._bridges("target", self.inventory.relays), *self._each(StandByRelay, "target", self._settle("target"))]),
        ]

    def _bridges(self, side: Side, relays: Sequence[Relay]) -> list[BridgeToRelay]:
        return [BridgeToRelay(side, relay, service) for relay in relays for service in relay.bridged_services]

    def _end_bridges(self, side: Side) -> list[EndBridge]:
        return self._until_forgotten([EndBridge(side, bridge.relay, bridge.service) for bridge in self._bridges(side, self.inventory.relays)])

    def _until_forgotten[Leaving: (ActivateRelay, EndBridge, SelectOnlyRelays)](self, steps: Sequence[Leaving]) -> list[Leaving]:
        """`steps` take Pods out of their Services. The last one waits until no caller uses these Pods, which stop answering soon after."""
        return [replace(step, settle=self._settle(step.side, self.inventory.relays)) if step is steps[-1] else step for step in steps]

    def _settle(self, side: Side, cached: Sequence[Relay] = ()) -> float:
        """`cached`: the relays for whose addresses DNS caches count too."""
        has_nginx = self.inventory.hosts and self.inventory.platforms.get(side, {}).get("ingress") == "ingress-nginx"
        in_dns = any(relay.is_headless or relay.subdomain for relay in cached)
        return (_SETTLE_OF_NGINX if has_nginx else _SETTLE) + (TIME_TO_LIVE[side] if in_dns else 0.0)

    def around_stop(self, side: Side, stop: Sequence[Item]) -> list[Item]:
        """`stop`, which ends the Pods on this side, without a request that fails."""
        before = self._until_forgotten(self._select_only_relays(side))
        return [*before, *stop, *(RestoreSelector(side, step.namespace, step.service) for step in before)]

    def _select_only_relays(self, side: Side) -> list[SelectOnlyRelays]:
        objects = (name.split("/", 2) for name in (*self.inventory.owned, *self.inventory.shared))
        namespaces = {relay.namespace for relay in self.inventory.relays}
        places = [(namespace, name) for kind, namespace, name in objects if kind == "Service" and namespace in namespaces]
        return [SelectOnlyRelays(side, *place) for place in places]

    # ---- one step for each relay ----

    def _each(self, step: type[OpenTo | ActivateRelay], side: Side, settle: float, effect: str = "", undo_effect: str = "") -> list[Step]:
        """Only the last step waits, and the first one, whose undo is the last."""
        relays = self.inventory.relays
        return [step(side, relay, settle if relay in (relays[0], relays[-1]) else 0.0, effect, undo_effect) for relay in relays]


def way_from(side: Side, relay: Relay) -> list[Step]:
    """Lets users and callers on a side reach a workload on the other one. The way from K3s carries nothing until it is switched."""
    return [*admit_relay(side, relay), MakeToService(OTHER_SIDE[side], relay), MakeRelaySecret(side, relay), MakeRelay(side, relay)]


def _switchover(relay: Relay) -> OpenTo:
    return OpenTo("target", relay, 0.0, "routes:target", "routes:nobody")


def _pause(side: Side, before: str, relays: Sequence[Relay], seconds: float) -> list[Item]:
    return [Settle(side, relay, seconds, before) for relay in relays[:1]]


def _stops(item: Item, relay: Relay) -> bool:
    step = item.step if isinstance(item, Undo) else item
    return isinstance(step, (Scale, Suspend)) and (step.namespace, step.member) == (relay.namespace, relay.workload)
