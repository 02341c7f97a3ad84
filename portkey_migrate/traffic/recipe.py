"""How the users and callers of an app follow it to the other cluster, and back (docs/traffic.md).

Each method of `Traffic` returns the items for one place of a recipe. After each step, at most one side has its `pm-to` open, and no side has an open
`pm-to` beside an active relay.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import ClassVar, TypeVar

from portkey_migrate.core.items import Check, Item, Undo, undo
from portkey_migrate.core.model import AppInventory, Side
from portkey_migrate.core.steps import Step
from portkey_migrate.traffic.earlier_releases.recipe import Rerouting
from portkey_migrate.traffic.relays.beside_apps import BridgeToRelay, EndBridge
from portkey_migrate.traffic.relays.policies import admit_relay, guard_standby
from portkey_migrate.traffic.relays.steps import (
    ActivateRelay,
    CloseTo,
    OfRelay,
    OpenTo,
    RestoreSelector,
    SelectOnlyRelays,
    StandByRelay,
    lead_to_source,
    prepare_way_to_target,
)

#: Seconds after which kube-proxy and an ingress controller have followed a change. Traefik reloads at most every 2 s (facts/traefik).
_SETTLE = 3.0
#: Seconds for which a caller may keep an address that the DNS of its cluster has given it (facts/kubernetes#names-of-headless-services).
_TIME_TO_LIVE = {"source": 5.0, "target": 30.0}
#: kube-proxy writes its rules at most once in these seconds, so callers reach a Pod later than an ingress controller can.
_RULES_OF_NODES = 1.0
_Leaving = TypeVar("_Leaving", ActivateRelay, EndBridge, SelectOnlyRelays)


@dataclass(frozen=True)
class Traffic:
    """The traffic of an app that has relays."""

    inventory: AppInventory
    note: ClassVar[str] = ""  # for the question before the switchover

    def prepare(self, *, stops: bool) -> list[Item]:
        """After the objects of the app exist on Talos. Its routes and Services there lead to K3s from then on."""
        steps = [*guard_standby(self.inventory, stops=stops), *self._objects()]
        return [*steps, Check("relays-are-ready")] if steps else []

    def remove(self, *, stops: bool) -> list[Item]:
        """Undoes `prepare`."""
        return undo([*guard_standby(self.inventory, stops=stops), *self._objects()])

    def _objects(self) -> list[Step]:
        """`before_objects` has created the entrances."""
        return [
            step
            for relay in self.inventory.relays
            for step in (*admit_relay("source", relay), *prepare_way_to_target(relay), *admit_relay("target", relay), *lead_to_source(relay))
        ]

    # ---- an app that stops ----

    def after_stop(self) -> list[Item]:
        """As early as possible, so that the ingress controller of K3s knows the relays long before the switchover."""
        return [*self._close_source(), *self._activate_source(undo_effect="routes:source")]

    def before_start(self) -> list[Item]:
        return [*self._stand_by_target()]

    def switch_over(self) -> list[Item]:
        """The check of a public app passes through the relay and `pm-to`, which shows that callers reach it too."""
        relays, settle = self.inventory.relays, 0.0 if self.inventory.is_public else _RULES_OF_NODES
        return [OpenTo("target", relay, settle if relay == relays[-1] else 0.0, "routes:target", "routes:nobody") for relay in relays]

    def close(self) -> list[Item]:
        """In a rollback, before the app stops on Talos."""
        return undo(self.switch_over())

    def before_start_on_source(self) -> list[Item]:
        return undo(self._activate_source(undo_effect="routes:source"))

    def switch_back(self) -> list[Item]:
        """For users and callers on Talos. Those on K3s reach the app since its start, even if Talos stops answering now."""
        # The downtime is not over before callers reach the app. An address that moves next must not wait for them, and takes that long itself.
        settle = 0.0 if any(port.moves for port in self.inventory.open_ports) else _RULES_OF_NODES
        relays = [StandByRelay("target", relay, 0.0 if number else settle) for number, relay in enumerate(self.inventory.relays)]
        return [*undo([*relays, *self._close_source()]), *([Check("source-answers")] if self.inventory.hosts else [])]

    # ---- an app that runs on both clusters meanwhile ----

    def make_room_on_target(self) -> list[Item]:
        """Before an app starts that the scheduler keeps away from its own labels. A bridge leads its Services to the relays meanwhile."""
        return [*self._bridges("target"), *_bridged(self._stand_by_target())]

    def make_room_on_source(self) -> list[Item]:
        return [*self._bridges("source"), *undo(_bridged(self._activate_source(effect="routes:target", undo_effect="routes:source")))]

    def beside_target(self) -> list[Item]:
        """After the app has started on Talos, which then serves its own users and callers."""
        steps = [StandByRelay("target", relay) for relay in self.inventory.relays if not relay.bridged_services]
        return [*self._until_forgotten(steps), *self._end_bridges("target")]

    def hand_over(self) -> list[Item]:
        """Each cluster serves itself while no relay is active, so both can be closed for a moment."""
        activate = self._activate_source(settle=_SETTLE, effect="routes:target", undo_effect="routes:source")
        return [*self._close_source(settle=_SETTLE), *self._open_target(settle=_SETTLE), *activate]

    def beside_source(self) -> list[Item]:
        """After the app has started on K3s again. A move that has stopped in `around_stop` has left Services that select only relays."""
        return undo(self._select_only_relays("source"))

    def hand_back(self) -> list[Item]:
        relays = [relay for relay in reversed(self.inventory.relays) if not relay.bridged_services]
        activations = [ActivateRelay("source", relay, effect="routes:target", undo_effect="routes:source") for relay in relays]
        return [
            *self._end_bridges("source"),
            *map(Undo, self._until_forgotten(activations)),
            *undo([*self._close_source(settle=_SETTLE), *self._open_target(settle=_SETTLE)]),
            *undo([*self._bridges("target"), *self._stand_by_target(settle=_SETTLE)]),
        ]

    def _bridges(self, side: Side) -> list[BridgeToRelay]:
        return [BridgeToRelay(side, relay, service) for relay in self.inventory.relays for service in relay.bridged_services]

    def _end_bridges(self, side: Side) -> list[EndBridge]:
        return self._until_forgotten([EndBridge(side, bridge.relay, bridge.service) for bridge in self._bridges(side)])

    def _until_forgotten(self, steps: Sequence[_Leaving]) -> list[_Leaving]:
        """`steps` take Pods out of their Services. The last one waits until no caller uses these Pods, which stop answering soon after."""
        in_dns: bool = any(relay.is_headless or relay.subdomain for relay in self.inventory.relays)
        return [replace(step, settle=_SETTLE + (_TIME_TO_LIVE[step.side] if in_dns else 0.0)) if step is steps[-1] else step for step in steps]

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

    def _close_source(self, settle: float = 0.0) -> list[Step]:
        return self._each(CloseTo, "source", settle, "", "")

    def _activate_source(self, settle: float = 0.0, effect: str = "", undo_effect: str = "") -> list[Step]:
        return self._each(ActivateRelay, "source", settle, effect, undo_effect)

    def _stand_by_target(self, settle: float = 0.0) -> list[Step]:
        return self._each(StandByRelay, "target", settle, "", "")

    def _open_target(self, settle: float) -> list[Step]:
        return self._each(OpenTo, "target", settle, "", "")

    def _each(self, step: type[OpenTo | ActivateRelay], side: Side, settle: float, effect: str, undo_effect: str) -> list[Step]:
        """Only the last step waits, and the first one, whose undo is the last."""
        relays = self.inventory.relays
        return [step(side, relay, settle if relay in (relays[0], relays[-1]) else 0.0, effect, undo_effect) for relay in relays]


def _bridged(steps: Sequence[Step]) -> list[Step]:
    return [step for step in steps if isinstance(step, OfRelay) and step.relay.bridged_services]


def traffic_of(inventory: AppInventory) -> Traffic | Rerouting:
    return Traffic(inventory) if inventory.has_relays else Rerouting(inventory)
