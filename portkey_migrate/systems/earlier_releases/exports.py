"""Gives the export of K3s that an earlier release has saved today's form. It has no list of kinds, and knew only those with bare names."""

from collections.abc import Mapping
from dataclasses import asdict, replace
from typing import Any

from portkey_migrate.core.model.kind_names import BARE_KINDS
from portkey_migrate.systems.kube.catalog import kind_of, url


def with_kinds(saved: Mapping[str, Any], key: str) -> Mapping[str, Any]:
    """The export with the list of its kinds under `key`. NetworkPolicies count as absent if its release did not move them."""
    if key in saved:
        return saved
    todays = {url("NetworkPolicy"): [], **saved}
    by_resource = {(kind.group, kind.resource): kind for kind in map(kind_of, BARE_KINDS)}
    kinds = []
    for path, items in todays.items():
        if path.startswith("/api"):
            *front, version, resource = path.strip("/").split("/")
            kind = by_resource[front[1] if front[0] == "apis" else "", resource]
            namespaced = "namespace" in items[0]["metadata"] if items else kind.namespaced
            kinds.append(asdict(replace(kind, versions=(version,), namespaced=namespaced, verbs=("create", "list"))))
    return todays | {key: kinds}
