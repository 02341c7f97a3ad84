"""The Applications of Argo CD that `migrate init` writes for Talos. Inline settings of a source can contain secrets, so they are never written."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from portkey_migrate.apps.assignment.discovery_object_index import Object
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.core.plan.secrets import hide

#: The fields of a source that hold no secrets, by their parent.
_PLAIN_FIELDS = {
    "source": ("repoURL", "path", "targetRevision", "chart", "ref"),
    "helm": ("releaseName", "valueFiles", "ignoreMissingValueFiles", "skipCrds", "namespace", "version"),
    "kustomize": ("namePrefix", "nameSuffix", "namespace", "images", "replicas", "components", "commonLabels", "version"),
    "directory": ("recurse", "include", "exclude"),
}
_PLACES = ("repoURL", "path")  # a long one can look like a secret


def can_be_written(application: Object) -> bool:
    """Whether an Application has a source, and nothing in it that could be secret."""
    sources = _sources(application)
    return bool(sources) and all(_is_plain(source, "source") for source in sources)


def for_talos(application: Object) -> dict[str, Any]:
    """An Application that `can_be_written`, without automatic sync."""
    name, sources = application["metadata"]["name"], [_without_password(source) for source in _sources(application)]
    spec = {
        "project": "default",
        **({"sources": sources} if value_at(application, "spec.sources") else {"source": sources[0]}),
        "destination": {"server": "https://kubernetes.default.svc", "namespace": value_at(application, "spec.destination.namespace") or name},
        "syncPolicy": {"syncOptions": ["ServerSideApply=true", "CreateNamespace=true"]},
    }
    metadata = {"name": name, "namespace": PlatformNames.argocd_namespace}
    return {"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": metadata, "spec": spec}


def _sources(application: Object) -> list[Object]:
    return [source for source in value_at(application, "spec.sources") or [value_at(application, "spec.source")] if source]


def _is_plain(settings: Object, parent: str) -> bool:
    return all(
        _is_plain(value, field)
        if parent == "source" and field in _PLAIN_FIELDS
        else field in _PLAIN_FIELDS[parent] and (field in _PLACES or not _looks_secret(value))
        for field, value in settings.items()
        if value
    )


def _looks_secret(value: Any) -> bool:
    if isinstance(value, Mapping | list):
        return any(map(_looks_secret, value.values() if isinstance(value, Mapping) else value))
    return isinstance(value, str) and hide(value) != value


def _without_password(source: Object) -> dict[str, Any]:
    return {field: re.sub(r"(?<=://)[^/@]*@", "", value) if field == "repoURL" else value for field, value in source.items() if value}
