"""Names and labels of entrances, relays and the Services between them (docs/traffic.md)."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

ENTRANCE = "pm-entrance"  # both sides: the namespace of the entrance, and its Deployment, Service and Secret
AUTHORITY = "pm-authority"  # source, in that namespace: the Secret that signs the certificates of entrances and relays
RELAY_PRIORITY = "pm-relay"  # the PriorityClass of relays on a cluster whose fences are quotas
ENTRANCE_LABEL = "portkey-migrate.io/entrance"  # of the Pods of an entrance
RELAY_LABEL = "portkey-migrate.io/relay"  # of the Pods of a relay; the value is `Relay.name`
RELAY_STATE_LABEL = "portkey-migrate.io/relay-state"  # of the same Pods: `active` or `standby`
CLOSED_LABEL = "portkey-migrate.io/closed"  # no Pod has it, so a Service that asks for it leads nowhere
#: Of a copy of a Service or a policy on Talos that the move of its own app has not taken over yet.
STAND_IN_FIELD = r"metadata.annotations.portkey-migrate\.io/stand-in"
#: Of such a policy: a digest of what it said when it was copied.
COPIED_RULES_FIELD = r"metadata.annotations.portkey-migrate\.io/copied-rules"
NOT_A_RELAY = {"key": RELAY_LABEL, "operator": "DoesNotExist"}  # for a LabelSelector


def relay_name(name: str) -> str:
    """The name of the ReplicaSet and the Secret of a relay."""
    return f"pm-relay-{name}"


def standby_name(name: str) -> str:
    """The name of the NetworkPolicy that guards a relay while it lacks the labels of its app."""
    return f"pm-standby-{name}"


def to_name(name: str) -> str:
    """The name of the Service to which an entrance connects a relay."""
    return f"pm-to-{name}"


def is_relay(pod: Mapping[str, Any]) -> bool:
    """Whether a Pod is a relay. It can have all labels of an app, but is no part of it."""
    return RELAY_LABEL in (pod["metadata"].get("labels") or {})
