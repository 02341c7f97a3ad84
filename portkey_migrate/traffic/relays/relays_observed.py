"""What steps and checks read about relays and entrances."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from ipaddress import ip_address
from typing import Any

from portkey_migrate.core.cluster.cluster_relay_names import CLOSED_LABEL, ENTRANCE, ENTRANCE_LABEL, RELAY_LABEL
from portkey_migrate.core.cluster.context import Context, is_finished
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import escape_key, value_at
from portkey_migrate.core.model.relays import OTHER_SIDE, Relay

#: Of a Service `pm-to-NAME`. It is missing while the Service is open.
CLOSED_FIELD = f"spec.selector.{escape_key(CLOSED_LABEL)}"


def relay_pods(context: Context, side: str, relay: Relay) -> list[Mapping[str, Any]]:
    return _with_label(context.list(side, "Pod", relay.namespace), RELAY_LABEL, relay.name)


def entrance_pods(context: Context, side: str) -> list[Mapping[str, Any]]:
    return _with_label(context.list(side, "Pod", ENTRANCE), ENTRANCE_LABEL, "true")


def entrance_addresses(context: Context, side: str) -> list[str]:
    """Where the entrance of a side can be until the migration ends. A machine keeps its address when it changes sides."""
    nodes = [node for cluster in (side, OTHER_SIDE[side]) for node in context.list(cluster, "Node")]
    found = [str(entry["address"]) for node in nodes for entry in value_at(node, "status.addresses") or [] if entry["type"] == "InternalIP"]
    if side == "target" and context.plan is not None:
        found += [str(node.new["ip"]).partition("/")[0] for node in context.plan.nodes.values() if node.new is not None and node.new.get("ip")]
    addresses = [address for address in dict.fromkeys(found) if ip_address(address).version == 4]  # noqa: PLR2004 (of IPv4)
    if not addresses:
        raise Blocked(f"no node of the {side} has an IPv4 address, which relays need")
    return addresses


def _with_label(pods: Sequence[Mapping[str, Any]], key: str, value: str) -> list[Mapping[str, Any]]:
    return [pod for pod in pods if (pod["metadata"].get("labels") or {}).get(key) == value and not is_finished(pod)]
