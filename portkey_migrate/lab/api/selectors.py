"""Label and field selectors.

Reproduces facts/kubernetes#lists.
"""

import re
from collections.abc import Callable
from functools import lru_cache
from typing import Any

from portkey_migrate.lab.api.message import bad_request
from portkey_migrate.lab.objects.kinds import Kind
from portkey_migrate.lab.objects.store import Object

Matches = Callable[[Object], bool]

_REQUIREMENT = re.compile(
    r"(?P<absent>!?)(?P<key>[\w./-]+)(?:\s*(?P<sign>==?|!=)\s*(?P<value>[\w.-]*)|\s+(?P<word>in|notin)\s*\((?P<values>[^()]*)\))?"
)
_OUTSIDE_PARENTHESES = re.compile(r",(?![^()]*\))")
_COMMON_FIELDS = ("metadata.name", "metadata.namespace")
_SUPPORTED_FIELDS: dict[str, tuple[str, ...]] = {
    "Pod": (
        "spec.nodeName",
        "spec.restartPolicy",
        "spec.schedulerName",
        "spec.serviceAccountName",
        "spec.hostNetwork",
        "status.phase",
        "status.podIP",
        "status.nominatedNodeName",
    ),
    "Secret": ("type",),
    "Namespace": ("status.phase",),
    "Node": ("spec.unschedulable",),
    "ReplicaSet": ("status.replicas",),
    "Job": ("status.successful",),
    "Event": ("involvedObject.kind", "involvedObject.namespace", "involvedObject.name", "involvedObject.uid", "reason", "type", "source"),
}


@lru_cache(maxsize=512)
def parse_labels(text: str) -> tuple[tuple[str, str, frozenset[str]], ...]:
    """A label selector as requirements (key, operator, values). Raises a 400."""
    out = []
    for term in _OUTSIDE_PARENTHESES.split(text) if text else ():
        found = _REQUIREMENT.fullmatch(term.strip())
        if found is None or (found["absent"] and (found["sign"] or found["word"])):
            raise bad_request(f"unable to parse requirement: {term}")
        operator = found["absent"] or found["sign"] or found["word"] or "exists"
        out.append((found["key"], operator, frozenset(value.strip() for value in (found["value"] or found["values"] or "").split(","))))
    return tuple(out)


def _matches_labels(requirement: tuple[str, str, frozenset[str]], object_labels: dict[str, str]) -> bool:
    key, operator, values = requirement
    value = object_labels.get(key)
    if operator == "exists":
        return value is not None
    if operator == "!":
        return value is None
    if operator in ("!=", "notin"):  # an object without the label matches too
        return value not in values
    return value in values


def label_matcher(selector: dict[str, Any] | None) -> Matches:
    """A LabelSelector of an object (matchLabels, matchExpressions). An empty one matches everything."""
    selector = selector or {}
    requirements = [(key, "=", frozenset((value,))) for key, value in selector.get("matchLabels", {}).items()]
    words = {"In": "in", "NotIn": "notin", "Exists": "exists", "DoesNotExist": "!"}
    requirements += [
        (requirement["key"], words[requirement["operator"]], frozenset(requirement.get("values", ())))
        for requirement in selector.get("matchExpressions", ())
    ]
    return lambda obj: all(_matches_labels(requirement, obj["metadata"].get("labels") or {}) for requirement in requirements)


def _field(obj: Object, path: str) -> str:
    value: Any = obj
    for key in path.split("."):
        value = value.get(key) if isinstance(value, dict) else None
    if value is None:
        return "false" if path in ("spec.unschedulable", "spec.hostNetwork") else ""
    return str(value).lower() if isinstance(value, bool) else str(value)


def parse_fields(kind: Kind, text: str) -> list[tuple[str, bool, str]]:
    """A field selector as (path, equal, value). Raises a 400 that names the supported fields."""
    out = []
    supported = _COMMON_FIELDS + _SUPPORTED_FIELDS.get(kind.kind, ())
    for term in filter(None, text.split(",")):
        match = re.fullmatch(r"([^=!]*)(==|!=|=)(.*)", term)
        if match is None:
            raise bad_request(f"invalid selector: '{text}'; can't understand '{term}'")
        path, operator, value = match.groups()
        if path not in supported:
            if kind.kind == "Pod" or kind.crd:
                raise bad_request(f"field label not supported: {path}")
            raise bad_request(f'"{path}" is not a known field selector: only ' + ", ".join(f'"{one}"' for one in supported))
        out.append((path, operator != "!=", value))
    return out


class Selection:
    """Both selectors of one request. Picklable, because an open watch is part of a copy of the simulation."""

    def __init__(self, kind: Kind, label_text: str = "", field_text: str = "") -> None:
        self.labels = parse_labels(label_text)
        self.fields = parse_fields(kind, field_text)

    def __call__(self, obj: Object) -> bool:
        has_labels = all(_matches_labels(requirement, obj["metadata"].get("labels") or {}) for requirement in self.labels)
        return has_labels and all((_field(obj, path) == value) is equal for path, equal, value in self.fields)

    @property
    def all(self) -> bool:
        return not self.labels and not self.fields
