"""The fields that `metadata.managedFields` names, as sets of paths (facts/kubernetes#field-managers). Nothing here reads a cluster."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.cluster.managed_fields import Path

ABSENT = object()


def starts_of(path: Path) -> list[Path]:
    """From the first step to the whole path."""
    return [path[:length] for length in range(1, len(path) + 1)]


def value_in(manifest: Any, path: Path) -> Any:
    """The value at a path, or `ABSENT`."""
    for step in path:
        place = _place_in(manifest, step)
        if place is None:
            return ABSENT
        manifest = manifest[place]
    return manifest


def _place_in(value: Any, step: str) -> str | int | None:
    """The key or the index to which a step leads. An item of a manifest can lack a key that has a default, such as the protocol of a port."""
    if step.startswith("f:"):
        return step[2:] if isinstance(value, Mapping) and value.get(step[2:]) is not None else None
    wanted = json.loads(step[2:])
    items = value if isinstance(value, list) else []
    if step.startswith("k:"):
        defaults = {"protocol": "TCP"} if "protocol" in wanted else {}
        items = [{key: item.get(key, defaults.get(key)) for key in wanted} for item in items]
    return items.index(wanted) if wanted in items else None


def places_of(manifest: Any, path: Path) -> list[str | int]:
    """The keys and indexes of a path that the manifest has."""
    places = (_place_in(value_in(manifest, start[:-1]), start[-1]) for start in starts_of(path))
    return [place for place in places if place is not None]


def deletion(manifest: Mapping[str, Any], path: Path) -> list[dict[str, Any]]:
    """A JSON patch that deletes a field. It fails if another item has got the index since."""
    places = places_of(manifest, path)

    def pointer(*parts: str | int) -> str:
        return "".join("/" + str(part).replace("~", "~0").replace("/", "~1") for part in parts)

    item = max((length for length, step in enumerate(path, 1) if step.startswith("k:")), default=0)
    keys = json.loads(path[item - 1][2:]) if item else {}
    tests = [{"op": "test", "path": pointer(*places[:item], key), "value": value} for key, value in keys.items()]
    return [*tests, {"op": "remove", "path": pointer(*places)}]


def text_of(path: Path) -> str:
    """A path as `spec.template.spec.containers[web].env[TZ]`."""

    def shown(step: str) -> str:
        if step.startswith("f:"):
            return f".{step[2:]}"
        item = json.loads(step[2:])
        return f"[{'/'.join(map(str, item.values())) if isinstance(item, dict) else item}]"

    return "".join(map(shown, path)).removeprefix(".")
