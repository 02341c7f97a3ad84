"""The places of `Traffic` in a recipe, for a move that an earlier release has begun: its routes on K3s are rewritten to forward to Talos."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from portkey_migrate import platforms
from portkey_migrate.model import AppInventory, Side
from portkey_migrate.steps.calls import end_leading_to_source, lead_back_to_source, lead_to_target, prepare_called_services, stop_leading_to_source
from portkey_migrate.steps.items import Check, Item, undo
from portkey_migrate.steps.namespace import MakeNamespace


@dataclass(frozen=True)
class Rerouting:
    """The traffic of an app without relays."""

    inventory: AppInventory

    @property
    def _source(self) -> platforms.Ingress:
        return platforms.clusters_of(self.inventory.platforms)[0].ingress

    def prepare(self, *, stops: bool) -> list[Item]:
        inventory, target = self.inventory, platforms.clusters_of(self.inventory.platforms)[1].ingress
        return [
            *prepare_called_services(inventory),
            *self._source.prepare_forwarding(inventory),
            *(self._source.prepare_closing(inventory) if stops else []),
            *target.probe(inventory),
            *self._source.probe(inventory),
        ]

    def remove(self, *, stops: bool) -> list[Item]:
        """The namespaces are deleted last, with those of the app."""
        calls = prepare_called_services(self.inventory)
        routes = self.prepare(stops=stops)[len(calls) :]
        return [*undo(routes), *end_leading_to_source(self.inventory), *undo(step for step in calls if not isinstance(step, MakeNamespace))]

    def after_stop(self) -> list[Item]:
        return []

    def before_start(self) -> list[Item]:
        return [*stop_leading_to_source(self.inventory)]

    def switch_over(self) -> list[Item]:
        return [*self._source.switch(self.inventory), *lead_to_target(self.inventory)]

    def close(self) -> list[Item]:
        return [*self._source.close(self.inventory), *undo(lead_to_target(self.inventory))]

    def before_start_on_source(self) -> list[Item]:
        return []

    def switch_back(self) -> list[Item]:
        answers = [Check("source-answers")] if self.inventory.hosts else []
        return [*self._lead_callers_back(), *answers, *self._source.switch_back(self.inventory, closed=True)]

    def make_room_on_target(self) -> list[Item]:
        return []

    def make_room_on_source(self) -> list[Item]:
        return []

    def beside_target(self) -> list[Item]:
        return []

    def hand_over(self) -> list[Item]:
        return [*self._source.switch(self.inventory), *stop_leading_to_source(self.inventory), *lead_to_target(self.inventory)]

    def hand_back(self) -> list[Item]:
        return [*self._source.switch_back(self.inventory, closed=False), *undo(lead_to_target(self.inventory)), *self._lead_callers_back()]

    def around_stop(self, side: Side, stop: Sequence[Item]) -> list[Item]:
        return [*stop]

    def _lead_callers_back(self) -> list[Item]:
        return [*undo(stop_leading_to_source(self.inventory)), *lead_back_to_source(self.inventory)]
