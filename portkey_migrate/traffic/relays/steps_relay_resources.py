"""The requests and limits of a relay, which runs in the namespace of an app and must fit its quotas and LimitRanges."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Any

from portkey_migrate.apps.nodes.placement import quantity
from portkey_migrate.core.cluster.cluster_pod_resources import Resources
from portkey_migrate.core.model import value_at
from portkey_migrate.traffic.relays.objects import RESOURCES

#: Where limits count against a quota, they are low, so that room is left for the app.
_LOW_LIMITS = {"cpu": "250m", "memory": "64Mi"}
_UNITS = {"cpu": "m", "memory": "Mi"}


def resources_beside(quotas: Sequence[Mapping[str, Any]], limit_ranges: Sequence[Mapping[str, Any]]) -> Resources:
    """What the namespace with these objects admits."""
    requests, limits = dict(RESOURCES["requests"]), dict(RESOURCES["limits"])
    ranges = [entry for found in limit_ranges for entry in value_at(found, "spec.limits") or [] if entry.get("type") in ("Container", "Pod")]
    for name, unit in _UNITS.items():
        if any(f"limits.{name}" in (value_at(quota, "spec.hard") or {}) for quota in quotas):
            limits[name] = _LOW_LIMITS[name]
        least, most, ratios = (_values(ranges, f"{key}.{name}") for key in ("min", "max", "maxLimitRequestRatio"))
        if least or most or ratios:
            limit = min([max([quantity(limits.get(name, _LOW_LIMITS[name])), *least]), *most])
            request = min(max([quantity(requests[name]), *least, *(limit / ratio for ratio in ratios)]), limit)
            in_units = [round(amount / quantity(f"1{unit}"), 6) for amount in (request, limit)]
            requests[name], limits[name] = f"{math.ceil(in_units[0])}{unit}", f"{max(math.floor(in_units[1]), math.ceil(in_units[0]))}{unit}"
    return {"requests": requests, "limits": limits}


def _values(ranges: Sequence[Mapping[str, Any]], path: str) -> list[float]:
    return [amount for entry in ranges if (amount := quantity(value_at(entry, path) or 0))]
