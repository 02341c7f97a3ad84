"""What the file of an Application, an ApplicationSet or an AppProject may have. An inline setting can be secret, unless the repository has it."""

import json
import re
from collections.abc import Iterator
from copy import deepcopy
from typing import Any

from portkey_migrate.apps.gitops.argocd.applications import destination_on_talos, generators_in, names_a_cluster, sources_of
from portkey_migrate.apps.gitops.repository import PlainValues, without_comments
from portkey_migrate.core.model import flatten, unflatten, value_at
from portkey_migrate.core.plan.secrets import looks_secret
from portkey_migrate.core.yaml_writer import document
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.systems.helm import texts_in

LOGIN = re.compile(r"(?<=://)(?!git@)[^/@]*@")
#: The fields of a source that hold no secrets, by their parent.
_PLAIN_FIELDS = {
    "source": ("repoURL", "path", "targetRevision", "chart", "ref", "name"),
    "helm": ("releaseName", "valueFiles", "ignoreMissingValueFiles", "skipCrds", "namespace", "version"),
    "kustomize": ("namePrefix", "nameSuffix", "namespace", "images", "replicas", "components", "commonLabels", "version"),
    "directory": ("recurse", "include", "exclude"),
    "plugin": ("name",),
}
_PLACES = ("repoURL", "path", "targetRevision")  # a long one can look like a secret
#: Those by which Argo CD tracks an object, and those with which the root would wait for an app.
_NOT_WRITTEN = ("app.kubernetes.io/instance", *(f"argocd.argoproj.io/{name}" for name in ("instance", "tracking-id", "sync-wave", "hook", "refresh")))


def last_applied(manifest: Object) -> Object:
    """What the root, or `kubectl apply`, has given to an object."""
    applied: Object = json.loads(ObjectMeta(manifest).annotations.get("kubectl.kubernetes.io/last-applied-configuration") or "{}")
    return applied


def has_inline_settings(manifest: Object) -> bool:
    """Whether an object on Talos has some that its file lacks."""
    applied = last_applied(manifest)
    fields = (f"spec.{field}" for field in _inline_fields(manifest.get("spec") or {}, PlainValues()))
    return any(value_at(applied, path) != value_at(manifest, path) for path in fields)


def metadata_for_file(manifest: Object, plain: PlainValues) -> dict[str, Object]:
    """The owner's labels and annotations, such as those for notifications."""
    metadata: dict[str, Object] = {}
    for field in ("labels", "annotations"):
        entries = (value_at(manifest, f"metadata.{field}") or {}).items()
        if own := {name: text for name, text in entries if not name.startswith((*_NOT_WRITTEN, "kubectl.")) and plain.has(field, {name: text})}:
            metadata[field] = own
    return metadata


def spec_for_file(kind: str, manifest: Object, plain: PlainValues) -> tuple[Object | None, list[str]]:
    """The spec without all that could be secret, and the fields that it lacks. None: there is no safe file.

    An incomplete file names no cluster either, so an Application that the root creates from it cannot sync.
    """
    spec = {field: value for field, value in manifest["spec"].items() if field != "info"}
    inline = list(_inline_fields(spec, plain))
    if kind == "Application":
        inline += ["destination.server"] if inline or not names_a_cluster(manifest) else []
        fields = flatten(spec | {"destination": destination_on_talos(manifest)})
        kept = {path: value for path, value in fields.items() if not any(f"{path}.".startswith(f"{field}.") for field in inline)}
        spec = _with_readable_values(unflatten({field.rpartition(".")[0]: {} for field in inline if "." in field} | kept))
    # The root removes each field that an earlier file had, with all below it. That is also why the empty parents stay.
    would_lose = any(value_at(last_applied(manifest), f"spec.{field}") for field in inline)
    places = {**spec, "source": None, "sources": [[*_unchecked(source)] for source in sources_of({"spec": spec})]}
    return None if would_lose or _generates_secrets(spec, plain) or any(map(LOGIN.search, texts_in(places))) else spec, inline


def can_be_written(application_set: Object, plain: PlainValues) -> bool:
    """Whether one of K3s has no secret. A parent can have put one into any text that is not a place in Git."""
    spec = application_set["spec"]
    texts = [value_at(spec, f"template.{path}") for path in ("metadata.labels", "metadata.annotations", "spec.info")]
    for kind, settings in generators_in(spec.get("generators") or ()):
        texts += [settings.get("values"), *((settings.get("elements"), {"elementsYaml": settings.get("elementsYaml")}) if kind == "list" else ())]
    has_texts = all(plain.has("values", text) for text in texts if any(texts_in(text)))
    return has_texts and spec_for_file("ApplicationSet", {"metadata": {}, "spec": spec}, plain)[0] is not None


def _unchecked(source: Object) -> Iterator[object]:
    """The fields that are written without a look into the repository."""
    for parent, fields in _PLAIN_FIELDS.items():
        settings = source if parent == "source" else source.get(parent) or {}
        yield from map(settings.get, fields)


def _generates_secrets(spec: Object, plain: PlainValues) -> bool:
    settings = [found for _, found in generators_in(spec.get("generators") or ())]
    templates = [value_at(holder, "template.spec") or {} for holder in (spec, *settings)]
    if any(any(_inline_fields(template, plain)) for template in templates):
        return True
    if "templatePatch" in spec and not plain.has("templatePatch", spec["templatePatch"]):
        return True
    # A template passes the elements of a list on to its inline settings.
    passes_on = "templatePatch" in spec or any(any(_inline_fields(template, PlainValues())) for template in templates)
    doubtful = (found for found in settings if passes_on or looks_secret(found, _PLACES))
    return not all(plain.has("generator", {**found, "template": None}) for found in doubtful)


def _with_readable_values(spec: dict[str, Any]) -> dict[str, Any]:
    """`migrate` gives values to Argo CD as JSON. The owner edits them as YAML."""
    readable = deepcopy(spec)
    for options in (source.get("helm") or {} for source in sources_of({"spec": readable})):
        if values := without_comments(options.get("values") or ""):
            options["values"] = document(values)
    return readable


def _inline_fields(spec: Object, plain: PlainValues) -> Iterator[str]:
    """A list is applied as a whole, so a file has all of `sources` or nothing."""
    yield from _inline_in(spec.get("source") or {}, "source", plain)
    yield from ["sources"] if any(any(_inline_in(source, "source", plain)) for source in spec.get("sources") or ()) else ()


def _inline_in(settings: Object, parent: str, plain: PlainValues) -> Iterator[str]:
    for field, value in settings.items():
        if parent == "source" and field in _PLAIN_FIELDS:
            yield from (f"source.{path}" for path in _inline_in(value or {}, field, plain))
        elif value and (field not in _PLAIN_FIELDS[parent] or looks_secret({field: value}, _PLACES)) and not plain.has(field, value):
            yield f"{parent}.{field}"
