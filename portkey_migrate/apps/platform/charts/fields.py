"""The fields in which an object of a chart differs from the same object on a cluster. A field's name never has one of its values."""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

import durationpy

from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.workloads.images import short_reference
from portkey_migrate.systems.kube.quantities import value_of

Path = tuple[str, ...]
#: Controllers fill in their content, and it has no settings of the owner.
_WITHOUT_SETTINGS = ("APIService", "CustomResourceDefinition", "MutatingWebhookConfiguration", "ServiceAccount", "ValidatingWebhookConfiguration")
#: The cluster changes these, or they say nothing about what runs.
_IGNORED = frozenset({"apiVersion", "metadata", "status", "replicas", "caBundle", "nodePort", "clusterIP", "clusterIPs", "volumeName"})
_OF_INGRESS_CONTROLLERS = ("nginx.ingress.kubernetes.io/", "traefik.ingress.kubernetes.io/")
#: No API server adds an entry below these. In any other place, a field that only the cluster has can be a default.
_WITHOUT_DEFAULTS = ("data", "annotations", "args", "command")
_ADDED_BY_RELOADER = "STAKATER_"
_OPTION = re.compile(r"(--?[A-Za-z][\w.-]{0,80})=|(--[A-Za-z][\w.-]{0,80})$")
_ITEM = sentinel("_ITEM")  # stands for an item of a list, beside its fields


def differing_fields(first: Object, second: Object) -> set[Path]:
    """Of an item of a list that only one of them has, the item is named and not its fields."""
    if first["kind"] in _WITHOUT_SETTINGS or first.get("aggregationRule"):
        return set()
    ours, theirs = dict(_fields(first)), dict(_fields(second))
    changed = {path for path in ours.keys() & theirs.keys() if not _are_equal(ours[path], theirs[path])}
    of_one = {path for path in ours.keys() ^ theirs.keys() if ours.get(path, theirs.get(path)) is _ITEM or _has_no_default(path)}
    return changed | {path for path in of_one if not any(path[:length] in of_one for length in range(1, len(path)))}


def name_of(path: Path) -> str:
    """Such as `containers[grafana].env[GF_SERVER_ROOT_URL].value`."""
    return ".".join(path).replace(".[", "[").removeprefix("spec.template.spec.")


def _has_no_default(path: Path) -> bool:
    return bool(path[1:]) and path[-2] in _WITHOUT_DEFAULTS


def _fields(manifest: Object) -> Iterator[tuple[Path, Any]]:
    yield from _below((), {field: value for field, value in manifest.items() if field != "data"})
    data = manifest.get("data")
    yield from ((("data", str(name)), str(value)) for name, value in (data.items() if isinstance(data, Mapping) else ()) if value)
    annotations = manifest["metadata"].get("annotations") or {}
    yield from ((("annotations", name), value) for name, value in annotations.items() if name.startswith(_OF_INGRESS_CONTROLLERS))


def _below(path: Path, value: Any) -> Iterator[tuple[Path, Any]]:
    if isinstance(value, Mapping):
        for field, inner in value.items():
            yield from _below((*path, str(field)), inner) if field not in _IGNORED else ()
    elif isinstance(value, list) and path[-1] in ("args", "command"):
        yield from (((*path, f"[{option}]"), words) for option, words in _by_option(value).items())
    elif isinstance(value, list):
        for name, item in _named(value):
            yield (*path, f"[{name}]"), _ITEM
            yield from _below((*path, f"[{name}]"), item)
    elif path[-1] == "image" and isinstance(value, str):
        yield path, short_reference(value)
    elif value not in (None, ""):
        yield path, value


def _named(items: Sequence[Any]) -> Iterator[tuple[str, Any]]:
    """By their names if they have some, so that one more item does not shift the others."""
    names = [str(item.get("name") or "") if isinstance(item, Mapping) else "" for item in items]
    if not all(names):
        names = [str(place) for place in range(len(items))]
    return ((name, item) for name, item in zip(names, items, strict=True) if not name.startswith(_ADDED_BY_RELOADER))


def _by_option(words: Sequence[Any]) -> dict[str, list[str]]:
    """The words of a command line. Any word that is no option counts with the option before it, because it can be a password."""
    options: dict[str, list[str]] = {}
    option = "0"
    for word in map(str, words):
        option = found[1] or found[2] if (found := _OPTION.match(word)) else option
        options.setdefault(option, []).append(word)
    return options


def _are_equal(first: Any, second: Any) -> bool:
    """A cluster stores `1000m` as `1`, and `1h` as `1h0m0s`."""
    return first == second or str(first) == str(second) or not _amounts(str(first)).isdisjoint(_amounts(str(second)))


def _amounts(text: str) -> set[tuple[str, float]]:
    """`90m` can be a quantity or a time."""
    amounts = set()
    with suppress(ValueError):
        amounts.add(("quantity", value_of(text)))
    with suppress(durationpy.DurationError):
        amounts.add(("seconds", durationpy.from_str(text).total_seconds()))
    return amounts
