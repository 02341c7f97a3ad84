"""Reads the values with which K3s runs a chart. They can be secret: callers keep them in memory, and give them only to Helm or Argo CD.

Helm, Flux and K3s' own controller all store them in the release, merged from all their sources. Argo CD stores no release.
See facts/platform-components#values-of-a-release.
"""

import base64
import gzip
import json
from collections.abc import Mapping
from copy import deepcopy
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import flatten, unflatten, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.systems import helm_yaml
from portkey_migrate.systems.helm import RELEASE, merged
from portkey_migrate.systems.kube.catalog import url
from portkey_migrate.systems.kube.reader import Reader

UNREADABLE = (ValueError, LookupError, TypeError, OSError, EOFError, yaml.YAMLError)


class ChartValues(NamedTuple):
    values: Mapping[str, Any]
    chart: str = ""
    version: str = ""
    manifest: str = ""  # what the chart has rendered, without its hooks


def read_values(kube: Reader, origin: ObjectKey) -> ChartValues:
    """The values of a release, an Application or a HelmChartConfig. Raises `Blocked`, and never quotes them."""
    if origin.kind == RELEASE:
        query = {"labelSelector": f"owner=helm,name={origin.name},status=deployed"}
        revisions = kube.get(url("Secret", origin.namespace), str(origin), query).json.get("items") or ()
        found = max(revisions, key=lambda secret: int(secret["metadata"]["labels"]["version"]), default=None)
    else:  # the role of `migrate` may list every kind, but not get it
        found = next((manifest for manifest in kube.list(origin.kind, origin.namespace)[0] if manifest["metadata"]["name"] == origin.name), None)
    if found is None:
        raise Blocked(f"K3s has no {'deployed ' if origin.kind == RELEASE else ''}{origin}")
    try:
        return {RELEASE: _of_release, "Application": _of_application, "HelmChartConfig": _of_config}[origin.kind](found)
    except UNREADABLE:
        raise Blocked(f"the values of {origin} on K3s cannot be read") from None


def rendered_objects(release: ChartValues) -> list[Mapping[str, Any]]:
    """The objects of a release, also those inside a List. Raises one of `UNREADABLE`."""
    documents = [document for document in helm_yaml.documents(release.manifest.encode()) if document]
    objects = (item for document in documents for item in (document.get("items") or [document]))
    return [found for found in objects if found.get("kind") and value_at(found, "metadata.name")]


def values_in_file(checkout: str, path: str) -> Mapping[str, Any] | None:
    """The values in a file of the Git checkout, which an Application names. None: they cannot be read."""
    try:
        return _parsed(Path(checkout, path).read_text(encoding="utf-8")) if checkout and not path.startswith(("..", "/")) else None
    except ValueError, TypeError, OSError, yaml.YAMLError:
        return None


def documents_in_file(file: Path) -> list[Mapping[str, Any]]:
    """The values or the manifests in a file that a command of the plan names. There are none if it cannot be read."""
    try:
        return [dict(document) for document in helm_yaml.documents(file.read_bytes()) if document]
    except UNREADABLE:
        return []


def is_encrypted(values: Mapping[str, Any]) -> bool:
    """Whether they are the content of a file that SOPS has encrypted."""
    return bool(value_at(values, "sops.mac"))


def chart_source(application: Mapping[str, Any]) -> dict[str, Any]:
    """The source of an Application that has its chart."""
    sources = value_at(application, "spec.sources") or [value_at(application, "spec.source") or {}]
    source: dict[str, Any] = max(sources, key=lambda source: ("chart" in source, "path" in source))
    return source


def overridden_values(application: Mapping[str, Any], overrides: Mapping[str, Any]) -> dict[str, Any]:
    """The inline values of an Application as Helm gets them on Talos (`helm.with_values`)."""
    own = flatten(_of_application(application).values)
    kept = {path: value for path, value in own.items() if path not in overrides}
    return merged(unflatten(kept), unflatten({path: value for path, value in overrides.items() if value is not None or path not in own}))


def overridden_spec(application: Mapping[str, Any], overrides: Mapping[str, Any]) -> dict[str, Any]:
    """The spec with all inline values in one text: a parameter would win over an override, and a patch would drop a null from an object."""
    spec: dict[str, Any] = deepcopy(application["spec"])
    if overrides:
        source = chart_source({"spec": spec})
        options = {field: value for field, value in (source.get("helm") or {}).items() if field not in ("valuesObject", "parameters")}
        source["helm"] = {**options, "values": json.dumps(overridden_values(application, overrides), indent=2, sort_keys=True, ensure_ascii=False)}
    return spec


def with_last_source(spec: Mapping[str, Any], last: Mapping[str, Any] | None) -> dict[str, Any]:
    """The spec of an Application with a further source, which replaces one with the same path."""
    if last is None:
        return dict(spec)
    sources = [source for source in spec.get("sources") or [spec.get("source")] if source and source.get("path") != last["path"]]
    return {**{field: value for field, value in spec.items() if field != "source"}, "sources": [*sources, dict(last)]}


def _parsed(text: str | None) -> dict[str, Any]:
    return dict(helm_yaml.document(text or "") or {})


def _of_release(secret: Mapping[str, Any]) -> ChartValues:
    release = json.loads(gzip.decompress(base64.b64decode(base64.b64decode(secret["data"]["release"]))))
    chart = release["chart"]["metadata"]
    return ChartValues(release.get("config") or {}, chart["name"], chart["version"], release.get("manifest") or "")


def _of_config(config: Mapping[str, Any]) -> ChartValues:
    return ChartValues(_parsed(value_at(config, "spec.valuesContent")))


def _of_application(application: Mapping[str, Any]) -> ChartValues:
    options = chart_source(application).get("helm") or {}
    values = options.get("valuesObject") or _parsed(options.get("values"))
    for parameter in options.get("parameters") or ():
        text = parameter.get("value", "")
        if "[" in parameter["name"] or text.startswith("{"):
            raise ValueError("a list in the syntax of --set")
        values = merged(values, unflatten({parameter["name"]: text if parameter.get("forceString") else helm_yaml.set_value(text)}))
    return ChartValues(values)
