"""Brings the inventory that a release has stored for an app into today's form."""

from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.model import AppInventory
from portkey_migrate.core.model.inventory import BY_QUOTA, NO_FENCE
from portkey_migrate.core.model.relays import BY_ROUTES
from portkey_migrate.core.model.tasks import ALL_AT_ONCE
from portkey_migrate.core.model.ways import COPY, REBIND, REMOUNT
from portkey_migrate.traffic.earlier_releases.inventory import InventoryWithCalls

type _Stored = Mapping[str, Any]

#: By the name of its dataclass, a field that nothing reads any more.
DROPPED = {"Database": "has_trial", "NetworkNeeds": "pod_networks", "ReplicatedCluster": "tries_room"}
_CALLS = ("called", "calls")


def completed(stored: _Stored) -> _Stored:
    """The stored inventory with all that its release did not record. One of today's form stays as it is."""
    return {
        **{name: value for name, value in stored.items() if value or name not in _CALLS},
        "traffic": stored.get("traffic", BY_ROUTES),
        "fences": stored.get("fences") or _namespace_fences(stored),
        "volumes": [{**volume, "way": volume.get("way") or _way(volume, stored)} for volume in stored.get("volumes", ())],
        "databases": [_without_dropped("Database", database) for database in stored.get("databases", ())],
        "replicated": [_without_dropped("ReplicatedCluster", cluster) for cluster in stored.get("replicated", ())],
        "network_needs": _without_dropped("NetworkNeeds", stored.get("network_needs", {})),
    }


def class_of(inventory: _Stored) -> type[AppInventory]:
    """The dataclass of a completed inventory."""
    return AppInventory if inventory.keys().isdisjoint(_CALLS) else InventoryWithCalls


def _namespace_fences(stored: _Stored) -> Mapping[str, str]:
    """The quota `pm-fence` blocks a whole namespace. An installed app has it only on K3s, and only if all apps stop together."""
    if not stored.get("installed"):
        return {"source": BY_QUOTA, "target": BY_QUOTA}
    return {"source": BY_QUOTA if stored.get("strategy") == ALL_AT_ONCE else NO_FENCE, "target": NO_FENCE}


def _way(volume: _Stored, stored: _Stored) -> str:
    """The first releases recorded one way for all volumes of an app, as the storage of the source."""
    if stored.get("platforms", {}).get("source", {}).get("volumes") == "local-path":
        return COPY
    return REBIND if volume.get("image") else REMOUNT


def _without_dropped(class_name: str, stored: _Stored) -> _Stored:
    return {name: value for name, value in stored.items() if name != DROPPED[class_name]}
