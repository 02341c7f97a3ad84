"""What an ApplicationSet of K3s becomes on Talos. It adopts the Applications that have moved unchanged, and a selector keeps it from the others.

See facts/argo-cd#an-applicationset-for-applications-that-exist.
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from copy import deepcopy
from typing import Any

from portkey_migrate.apps.gitops.argocd.applications import IN_CLUSTER, destination_on_talos, generators_in, tolerates_pause
from portkey_migrate.core.cluster.conditions import condition_holds
from portkey_migrate.core.model import flatten, split_path, value_at
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.systems.helm import texts_in

#: It marks an ApplicationSet that comes from K3s, and lists the Applications that `git-takes-over` waits for.
ADOPTS = "portkey-migrate.io/adopts"
#: Any other generator asks a server with a token, or lists clusters that Talos does not know.
_GENERATORS = ("git", "list", "selector")
#: A text with one parameter, whose name a selector accepts as a key.
_WITH_PARAMETER = re.compile(r"([^{]*)\{\{\s*\.?([A-Za-z][\w.]*)\s*\}\}([^{]*)")
_FIELDS = ("metadata.name", "spec.source.path", "spec.source.chart", "spec.destination.namespace")


def is_from_k3s(application_set: Object | None) -> bool:
    return application_set is not None and ADOPTS in ObjectMeta(application_set).annotations


def to_adopt(application_set: Object) -> list[str]:
    return str(ObjectMeta(application_set).annotations.get(ADOPTS, "")).split()


def obstacle(application_set: Object, generated: Sequence[Object], *, is_of_this_cluster: bool) -> str:
    """Why Talos must not get it; "": it can. `generated`: its Applications on K3s. `is_of_this_cluster`: the plan moves one."""
    generators = list(generators_in(value_at(application_set, "spec.generators") or ()))
    if other := next((kind for kind, _ in generators if kind not in _GENERATORS), ""):
        return f"it has a generator `{other}`"
    if condition_holds(application_set, "ErrorOccurred"):
        return "it has an error there, so its Applications are not known"
    template = value_at(application_set, "spec.template") or {}
    if not (all(map(_names_this_cluster, generated or [template])) or (is_of_this_cluster and not _has_several_clusters(template))):
        return "it can deploy to another cluster"
    has_templates = any(any(texts_in(settings.get("template"))) for _, settings in generators)
    if has_templates or (generated and not _telling_parameter(application_set, generated)):
        return "no parameter tells its Applications apart"
    return ""


def for_talos(application_set: Object, generated: Sequence[Object], adopted: Collection[str]) -> dict[str, Any]:
    """Its spec. It deletes nothing, and leaves the pause of a rollback alone."""
    spec: dict[str, Any] = deepcopy(application_set["spec"])
    template = spec.setdefault("template", {})
    (template.get("metadata") or {}).pop("finalizers", None)
    if not _has_several_clusters(template):
        template.setdefault("spec", {})["destination"] = destination_on_talos(template)
    if not tolerates_pause(application_set):
        spec["ignoreApplicationDifferences"] = [*(spec.get("ignoreApplicationDifferences") or ()), {"jsonPointers": ["/spec/syncPolicy/automated"]}]
    only_creates = value_at(spec, "syncPolicy.applicationsSync") == "create-only"
    spec["syncPolicy"] = {"preserveResourcesOnDeletion": True, "applicationsSync": "create-only" if only_creates else "create-update"}
    parameter = _telling_parameter(application_set, generated)
    others = (application for application in generated if ObjectMeta(application).name not in adopted)
    if left_out := sorted(_parameters(application_set, application)[parameter] for application in others):
        for generator in spec.get("generators") or ():
            selector = generator["selector"] = generator.get("selector") or {}
            selector["matchExpressions"] = [*(selector.get("matchExpressions") or ()), {"key": parameter, "operator": "NotIn", "values": left_out}]
    return spec


def leaves_out(application_set: Object, application: Object) -> bool:
    """Whether the selector of each generator excludes an Application."""
    parameters = _parameters(application_set, application)

    def excludes(generator: Object) -> bool:
        rules = value_at(generator, "selector.matchExpressions") or ()
        return any(rule["operator"] == "NotIn" and parameters.get(rule["key"]) in rule["values"] for rule in rules)

    return all(map(excludes, value_at(application_set, "spec.generators") or ()))


def _names_this_cluster(application: Object) -> bool:
    destination = value_at(application, "spec.destination") or {}
    return destination.get("name") == "in-cluster" or str(destination.get("server")).startswith(IN_CLUSTER)


def _has_several_clusters(template: Object) -> bool:
    return any("{{" in (value_at(template, f"spec.destination.{field}") or "") for field in ("server", "name"))


def _telling_parameter(application_set: Object, generated: Sequence[Object]) -> str:
    """A parameter that has another value for each Application; "": there is none."""
    parameters = [_parameters(application_set, application) for application in generated]
    for name in parameters[0] if parameters else ():
        if len({found[name] for found in parameters if name in found}) == len(parameters):
            return name
    return ""


def _parameters(application_set: Object, application: Object) -> Mapping[str, str]:
    """The parameters from which an Application was made, as far as its fields show them. Argo CD records them nowhere."""
    template, patch = value_at(application_set, "spec.template") or {}, value_at(application_set, "spec.templatePatch") or ""
    actual, parameters = dict(_telling_fields(application)), dict[str, str]()
    for path, text in _telling_fields(template):
        match = _WITH_PARAMETER.fullmatch(text)
        if match is None or re.search(rf"\b{split_path(path)[-1]}\W?:", patch):
            continue
        if found := re.fullmatch(f"{re.escape(match[1])}(.+){re.escape(match[3])}", actual.get(path, "")):
            parameters.setdefault(match[2], found[1])
    return parameters


def _telling_fields(application: Object) -> Iterator[tuple[str, str]]:
    sources = flatten({str(number): source for number, source in enumerate(value_at(application, "spec.sources") or ())})
    yield from ((path, text) for path in _FIELDS if (text := value_at(application, path)))
    yield from ((path, text) for path, text in sources.items() if path.endswith((".path", ".chart")))
