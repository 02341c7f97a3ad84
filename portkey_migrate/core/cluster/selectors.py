"""Label selectors and node selector terms, with the meaning that Kubernetes gives them.

The sources are `LabelSelectorAsSelector` in k8s.io/apimachinery, and the package `nodeaffinity` in k8s.io/component-helpers.
"""

import re
from collections.abc import Iterable, Mapping
from typing import Any

from portkey_migrate.core.model import value_at

_INTEGER = re.compile(r"[+-]?[0-9]+")


def selects_labels(selector: Mapping[str, Any] | None, labels: Mapping[str, str]) -> bool:
    """Whether a label selector selects these labels. An empty one selects everything. A missing one, or one with an unknown operator, nothing."""
    if selector is None or not (selector.get("matchLabels") or {}).items() <= labels.items():
        return False
    return all(_matches(expression, labels) for expression in selector.get("matchExpressions") or ())


def selector_keys(selector: Mapping[str, Any] | None) -> set[str]:
    """The keys that a label selector looks at."""
    return {*(value_at(selector, "matchLabels") or {}), *(term["key"] for term in value_at(selector, "matchExpressions") or ())}


def selects_node(terms: Iterable[Mapping[str, Any]] | None, node: Mapping[str, Any]) -> bool:
    """Whether one of the terms of a required node affinity selects a node. None: nothing is required. An empty term selects no node."""
    return terms is None or any(_term_selects(term, node) for term in terms)


def node_labels(node: Mapping[str, Any]) -> Mapping[str, str]:
    """The labels of a node. Its name stands in for a host name that the kubelet has not set."""
    return {"kubernetes.io/hostname": node["metadata"]["name"], **(node["metadata"].get("labels") or {})}


def _term_selects(term: Mapping[str, Any], node: Mapping[str, Any]) -> bool:
    labels, fields = node_labels(node), {"metadata.name": node["metadata"]["name"]}
    results = [_matches(expression, labels) or _matches_number(expression, labels) for expression in term.get("matchExpressions") or ()]
    results += [_matches(expression, fields) for expression in term.get("matchFields") or ()]
    return bool(results) and all(results)


def _matches(expression: Mapping[str, Any], labels: Mapping[str, str]) -> bool:
    key, values = expression.get("key", ""), expression.get("values") or ()
    match expression.get("operator"):
        case "In":
            return labels.get(key) in values
        case "NotIn":
            return labels.get(key) not in values
        case "Exists":
            return key in labels
        case "DoesNotExist":
            return key not in labels
        case _:
            return False


def _matches_number(expression: Mapping[str, Any], labels: Mapping[str, str]) -> bool:
    """Whether an expression has `Gt` or `Lt`, which only the terms for nodes know, and holds."""
    label, limits = labels.get(expression["key"], ""), expression.get("values") or []
    if expression["operator"] not in ("Gt", "Lt") or len(limits) != 1 or not all(map(_INTEGER.fullmatch, (label, limits[0]))):
        return False
    return int(label) > int(limits[0]) if expression["operator"] == "Gt" else int(label) < int(limits[0])
