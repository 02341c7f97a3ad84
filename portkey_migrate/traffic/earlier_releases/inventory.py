"""What an inventory records about the calls that a move without relays leads to the other cluster."""

from collections.abc import Mapping
from dataclasses import dataclass

from portkey_migrate.core.model import AppInventory


@dataclass(frozen=True)
class CalledService:
    """A Service that Pods of another app call by its name."""

    namespace: str
    name: str
    ports: Mapping[str, int]  # name → number
    callers: tuple[str, ...]  # workloads, for messages


@dataclass(frozen=True)
class InventoryWithCalls(AppInventory):
    """The inventory of an app that has moved without relays, or whose callers have."""

    called: tuple[CalledService, ...] = ()  # its Services that other apps call
    calls: tuple[CalledService, ...] = ()  # Services of other apps that it calls

    @classmethod
    def of(cls, inventory: AppInventory) -> InventoryWithCalls:
        return cls(**vars(inventory))

    @property
    def target_namespaces(self) -> tuple[str, ...]:
        """Also those of the Services that it calls."""
        return tuple(dict.fromkeys((*super().target_namespaces, *(service.namespace for service in self.calls))))
