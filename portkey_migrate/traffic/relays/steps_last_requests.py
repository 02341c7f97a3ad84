"""Keeps new requests from the Pods of an app without data for the seconds in which they end.

Kubernetes signals a Pod at the moment at which it takes it out of its Services, and an ingress controller learns of that later. Many apps stop
answering at once. So a Service first selects only the relays, which serve beside the app, and gets its own selector back after the Pods have ended.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import ClassVar

from portkey_migrate.core.cluster.cluster_relay_names import RELAY_STATE_LABEL
from portkey_migrate.core.cluster.context import RETRY_AFTER, Context
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Side, escape_key, value_at
from portkey_migrate.core.model.relays import ACTIVE
from portkey_migrate.core.model.results import CheckResult, not_yet, ok
from portkey_migrate.core.steps import Step

_ONLY_RELAYS = f"spec.selector.{escape_key(RELAY_STATE_LABEL)}"


@dataclass(frozen=True)
class SelectOnlyRelays(Step):
    """Adds the label of active relays to the selector of a Service that selects one."""

    kind: ClassVar[str] = "select-only-relays"
    exclusive: ClassVar[bool] = True
    stays_if_changed: ClassVar[bool] = True
    side: Side
    namespace: str
    service: str
    settle: float = 0.0  # seconds that it waits for kube-proxy and the ingress controllers

    @property
    def name(self) -> str:
        return f"{self.kind}:{self.side}/{self.namespace}/{self.service}"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "Service", self.namespace, self.service)

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return any(name.startswith(f"stand-by-relay:{self.side}/") for name in recorded_changes)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is None:
            return None
        selector = (value_at(observed.object, "spec.selector") or {}).items()
        relays = (relay for relay in (context.inventory.relays if context.inventory is not None else ()) if relay.namespace == self.namespace)
        return {_ONLY_RELAYS: ACTIVE} if selector and any(selector <= relay.labels.items() for relay in relays) else {}

    def verify(self, change: Change, context: Context) -> CheckResult:
        """An operator may restore the selector at once. The app then ends as in a rolling update."""
        now, settle = context.clock.monotonic(), 0.0 if (change.before or {}).get(_ONLY_RELAYS) else self.settle
        left = settle - (now - context.observations.setdefault(f"{self.name} {context.key}", now))
        return ok() if left <= 0 else not_yet("the app may still get requests", waits_for="ingress controllers to follow", **{RETRY_AFTER: left})


@dataclass(frozen=True)
class RestoreSelector(SelectOnlyRelays):
    """Gives the Service its own selector back."""

    kind: ClassVar[str] = "restore-selector"

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None if observed.object is None else {_ONLY_RELAYS: None}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return ()

    def verify(self, change: Change, context: Context) -> CheckResult:
        return Step.verify(self, change, context)

    def manual_change(self, recorded_changes: Mapping[str, Change]) -> Change | None:
        return Change(Ref(self.side, "Service", self.namespace, self.service), {_ONLY_RELAYS: ACTIVE}, {_ONLY_RELAYS: None})
