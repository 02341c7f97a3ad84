"""What Talos needs of an app that is still `planned`, so that Pods there can call it (docs/traffic.md)."""

from __future__ import annotations

from dataclasses import dataclass

from portkey_migrate.core.model.changes import Ref
from portkey_migrate.core.model.relays import Relay


@dataclass(frozen=True)
class AppStandIn:
    """The stand-in of one app, as K3s has the app now. It is never recorded."""

    app: str
    objects: tuple[Ref, ...] = ()  # on Talos: its NetworkPolicies, its Services, and the endpoints of those without a selector
    relays: tuple[Relay, ...] = ()
    is_complete: bool = False  # Talos has all of it, with the policies as they are now
    outdated: tuple[Ref, ...] = ()  # the ReplicaSets of relays for other workloads, labels or ports, and the policies that K3s has deleted
    problem: str = ""  # why the app cannot have one

    @property
    def namespaces(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(ref.namespace for ref in self.objects))
