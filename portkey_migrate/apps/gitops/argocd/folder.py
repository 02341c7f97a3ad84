"""Talos' folder for Argo CD: a root Application, and the Applications, ApplicationSets and AppProjects of what has moved."""

from __future__ import annotations

import json
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from fnmatch import fnmatchcase
from pathlib import PurePosixPath

from portkey_migrate.apps.assignment.assignment import Assignment
from portkey_migrate.apps.assignment.objects import ClusterObjects, Object, annotations_of
from portkey_migrate.apps.gitops.argocd.applications import (
    IGNORED_PAUSE,
    IN_CLUSTER,
    RESPECT_IGNORED,
    applications_of_apps,
    destination_on_talos,
    generator_of,
    generators_in,
    in_git,
    names_a_cluster,
    sources_of,
)
from portkey_migrate.apps.gitops.folder import ROOT, FolderRequest, Location, TalosFolder
from portkey_migrate.apps.platform.carried import installation_of
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import flatten, unflatten, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.plan.secrets import looks_secret
from portkey_migrate.systems.helm import Installation, address_requests, texts_in
from portkey_migrate.systems.kube.helm_values import UNREADABLE, chart_source, overridden_spec, overridden_values

KINDS = ("Application", "ApplicationSet", "AppProject")
#: The fields of a source that hold no secrets, by their parent.
_PLAIN_FIELDS = {
    "source": ("repoURL", "path", "targetRevision", "chart", "ref", "name"),
    "helm": ("releaseName", "valueFiles", "ignoreMissingValueFiles", "skipCrds", "namespace", "version"),
    "kustomize": ("namePrefix", "nameSuffix", "namespace", "images", "replicas", "components", "commonLabels", "version"),
    "directory": ("recurse", "include", "exclude"),
    "plugin": ("name",),
}
#: The values with which the chart of a GitOps engine deploys apps.
DEPLOYS_APPS = re.compile(r"(.*\.)?(extraObjects|additionalApplications)|argocd-apps\.application(set)?s")
_LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
_GENERATES = "it would start all its Applications"
_PLACES = ("repoURL", "path", "targetRevision")  # a long one can look like a secret
_LOGIN = re.compile(r"(?<=://)(?!git@)[^/@]*@")
#: A Git generator passes over a folder whose name begins with a dot.
_FOLDERS = ("talos-apps", ".talos-apps")


def build(request: FolderRequest) -> TalosFolder | None:
    """Each object is written as Talos has it, or else as it will get it from K3s."""
    assignment, namespace = request.assignment, request.names.argocd_namespace
    of_k3s = {key: assignment.objects[key] for key in sorted(assignment.index.of_kind(*KINDS))}
    of_talos = {key: manifest for key, manifest in request.on_talos.items() if key.kind in KINDS and key.name != ROOT}
    known = {(key.kind, key.name): manifest for key, manifest in (*of_k3s.items(), *of_talos.items())}
    apps = applications_of_apps(assignment, request.installed)
    parents = {key: manifest for key, manifest in of_k3s.items() if in_git(manifest, "Application") or in_git(manifest, "ApplicationSet")}
    if not apps or (repository := _repository([known[key.kind, key.name] for key in apps], [*parents.values()])) is None:
        return None
    wanted, notes = set[tuple[str, str]](), defaultdict[str, list[str]](list)
    releases, public = list[ObjectKey](), list[str]()
    for key in (key for key in of_k3s if key.kind != "AppProject" and key not in apps):
        found, copy = installation_of(key, request.tasks), of_talos.get(key._replace(namespace=namespace))
        reason = _obstacle(key, found, assignment) if found else "the plan installs nothing with its values"
        if found and not reason:
            releases.append(key)
            planned = {"metadata": {}, "spec": overridden_spec(of_k3s[key], found.overrides)}
            public += texts_in(overridden_spec({"spec": {"source": {"helm": {}}}}, found.overrides))  # values that are only the plan's
            known[key.kind, key.name] = copy if copy and names_a_cluster(copy) else planned
        elif copy is None and (found or key not in parents):
            notes[f"{key.kind} of K3s that Talos does not get, because {reason if key.kind == 'Application' else _GENERATES}"].append(key.name)
    for key in (*releases, *(key for key, names in apps.items() if names.isdisjoint(request.waiting))):
        copy = of_talos.get(key._replace(namespace=namespace))
        wanted.add(("ApplicationSet", generator_of(copy)) if copy and generator_of(copy) else (key.kind, key.name))
        wanted.add(("AppProject", value_at(known[key.kind, key.name], "spec.project")))
    wanted -= {("AppProject", "default"), *((entry["kind"], entry["name"]) for manifest in of_talos.values() for entry in in_git(manifest))}
    objects = []
    for kind, name in sorted(wanted & known.keys()):
        spec, inline = _for_file(kind, known[kind, name], public)
        if spec is None:
            notes["inline settings can be secret, so add your own file"].append(f"{kind} {name}")
            continue
        objects.append(_manifest(kind, namespace, name, spec))
        if inline:
            notes["settings that are only in the cluster, until you add them to these files"].append(f"{name} ({', '.join(inline)})")
    objects += _new_releases(request, {name for kind, name in wanted if kind == "Application"} | _names_of_the_owner(request.on_talos))
    location = _locate(request.names.git_folder, repository["repoURL"], [*of_k3s.values(), *of_talos.values()])
    return TalosFolder(location, _root(namespace, {**repository, "path": location.path}), objects, dict(notes), tuple(releases))


def _new_releases(request: FolderRequest, taken: Collection[str]) -> Iterator[Object]:
    """An Application for each chart that only the plan had. `taken`: the names of other Applications.

    None syncs automatically: Argo CD renders a chart without the cluster, so a sync replaces the passwords and certificates that it has generated.
    """
    for key, release in request.releases.items():
        origin, is_unique = release.installation.origin, sum(other.name == key.name for other in request.releases) == 1
        if not is_unique or key.name in taken or (origin is not None and origin.kind == "Application"):
            continue
        if applied := request.on_talos.get(ObjectKey("Application", request.names.argocd_namespace, key.name)):
            # This is what the root has applied from Git, without the parameters that somebody has set in the cluster.
            edited = json.loads(annotations_of(applied).get(_LAST_APPLIED) or "{}").get("spec")
            yield from [_manifest(*ObjectKey.of(applied), edited)] if edited and not looks_secret(edited) else ()
        elif release.can_follow_git:
            url, chart = release.installation.repository_and_chart
            source = {
                "repoURL": url.removeprefix("oci://"),
                "chart": chart,
                "targetRevision": release.version,
                "helm": {"valuesObject": release.values},
            }
            spec = {"project": "default", "source": source, "destination": {"server": IN_CLUSTER, "namespace": key.namespace}}
            yield _manifest("Application", request.names.argocd_namespace, key.name, spec | {"syncPolicy": {"syncOptions": ["ServerSideApply=true"]}})


def _names_of_the_owner(on_talos: ClusterObjects) -> set[str]:
    """The Applications on Talos that do not come from this folder."""
    applications = {manifest["metadata"]["name"]: manifest for manifest in on_talos.list("Application")}
    return applications.keys() - {entry["name"] for entry in value_at(applications.get(ROOT), "status.resources") or ()}


def has_inline_settings(manifest: Object) -> bool:
    return any(_inline_fields(manifest.get("spec") or {}, ()))


def _obstacle(key: ObjectKey, installation: Installation, assignment: Assignment) -> str:
    """Why Talos must not get an Application of the platform. "": it describes just what the plan has installed."""
    application, options = assignment.objects[key], chart_source(assignment.objects[key]).get("helm") or {}
    are_taken_out = any(value is None and DEPLOYS_APPS.fullmatch(path) for path, value in installation.overrides.items())
    deployers = set(assignment.index.of_kind("Application", "ApplicationSet"))
    of_running_apps = (other for other in assignment.keys("app") if assignment.apps[assignment.places[other].apps[0]].workloads)
    others = {*assignment.keys("left-behind"), *of_running_apps, *deployers} - (deployers if are_taken_out else set())
    deploying = [source for source in sources_of(application) if source.get("chart") or source.get("path")]
    if len(deploying) > 1 or key in map(assignment.deployers.source_of, others):
        return "it deploys more than the plan installs"
    if installation.other_layers != len(options.get("valueFiles") or ()) or installation.release != (options.get("releaseName") or key.name):
        return "its task differs from it in more than whole values"
    try:
        requests = address_requests(overridden_values(application, dict.fromkeys(installation.overrides)))
    except UNREADABLE:
        return "its values cannot be read"
    return "it asks for an address of K3s" if requests else ""


def _manifest(kind: str, namespace: str, name: str, spec: Object) -> Object:
    """It has no finalizer, so its deletion deletes no app (facts/argo-cd#cascading-deletion)."""
    return {"apiVersion": "argoproj.io/v1alpha1", "kind": kind, "metadata": {"name": name, "namespace": namespace}, "spec": spec}


def _root(namespace: str, source: Object) -> Object:
    policy = {"automated": {"selfHeal": True}, "syncOptions": [RESPECT_IGNORED]}
    spec = {"project": "default", "source": source, "destination": {"server": IN_CLUSTER, "namespace": namespace}, "syncPolicy": policy}
    return _manifest("Application", namespace, ROOT, {**spec, "ignoreDifferences": [IGNORED_PAUSE]})


def _repository(applications: Sequence[Object], parents: Sequence[Object]) -> dict[str, str] | None:
    """The repository that has the Applications of K3s, or else most apps, at the revision that most apps follow."""
    of_apps, of_parents = (
        Counter(
            (_LOGIN.sub("", source["repoURL"]), source.get("targetRevision") or "HEAD")
            for application in group
            for source in sources_of(application)
            if not source.get("chart") and not source.get("repoURL", "oci:").startswith("oci:")
        )
        for group in (applications, parents)
    )
    own = {url for url, _ in of_parents or of_apps}
    ranked = (*of_apps.most_common(), *of_parents.most_common())
    return next(({"repoURL": url, "targetRevision": revision} for (url, revision), _ in ranked if url in own), None)


def _locate(chosen: str, url: str, deployers: Sequence[Object]) -> Location:
    """Argo CD does not stop at a kustomization.yaml when it searches folders, so the files cannot be hidden from it."""
    what = ""
    for top in map(PurePosixPath, [chosen] if chosen else _FOLDERS):
        finder = next((ObjectKey.of(deployer) for deployer in deployers if any(_finds(deployer, url, top))), None)
        if finder is None:
            return Location(str(top))
        what = f"{finder.kind} {finder.name} would deploy Talos' folder {top} in Git"
    raise Blocked(
        what, fix=Fix("exclude it there, or name another folder in phases/migration.yaml", "target: {git-folder: PATH}"), hint="migrate git"
    )


def _finds(deployer: Object, url: str, top: PurePosixPath) -> Iterator[bool]:
    """For each place that an Application or a Git generator reads: whether it can include files of a folder."""
    generators = (settings for kind, settings in generators_in(value_at(deployer, "spec.generators") or ()) if kind == "git")
    for source in (*sources_of(deployer), *generators):
        if PurePosixPath(source.get("repoURL", "")).stem != PurePosixPath(url).stem:  # one repository has several addresses
            continue
        if "path" in source:
            searches = value_at(source, "directory.recurse") and f"{top.name}/*" not in (value_at(source, "directory.exclude") or "")
            yield PurePosixPath(source["path"]).is_relative_to(top) or bool(searches and top.is_relative_to(source["path"]))
        files = (f"{top}/{name}.yaml" for name in ("kustomization", "application/argocd/app"))
        yield any(fnmatchcase(file, entry["path"]) for file in files for entry in source.get("files") or ())
        matching = [entry for entry in source.get("directories") or () if all(map(fnmatchcase, top.parts, PurePosixPath(entry["path"]).parts))]
        yield bool(matching) and not top.name.startswith(".") and {"path": str(top), "exclude": True} not in matching


def _for_file(kind: str, manifest: Object, public: Sequence[str]) -> tuple[Object | None, list[str]]:
    """The spec without all that could be secret, and the fields that it lacks. None: there is no safe file. `public`: values from the plan.

    An incomplete file names no cluster either, so an Application that the root creates from it cannot sync.
    """
    spec = {field: value for field, value in manifest["spec"].items() if field != "info"}
    inline = list(_inline_fields(spec, public))
    if kind == "Application":
        inline += ["destination.server"] if inline or not names_a_cluster(manifest) else []
        fields = flatten(spec | {"destination": destination_on_talos(manifest)})
        kept = {path: value for path, value in fields.items() if not any(f"{path}.".startswith(f"{field}.") for field in inline)}
        spec = unflatten({field.rpartition(".")[0]: {} for field in inline if "." in field} | kept)
    # The root removes each field that an earlier file had, with all below it. That is also why the empty parents stay.
    applied = json.loads(annotations_of(manifest).get(_LAST_APPLIED) or "{}")
    would_lose = any(value_at(applied, f"spec.{field}") for field in inline)
    generators = spec.get("generators") or ()
    templates = (spec.get("template"), *(settings.get("template") for _, settings in generators_in(generators)))
    has_inline = "templatePatch" in spec or any(any(_inline_fields(value_at(template, "spec") or {}, ())) for template in templates)
    return None if would_lose or has_inline or looks_secret(generators, _PLACES) or any(map(_LOGIN.search, texts_in(spec))) else spec, inline


def _inline_fields(spec: Object, public: Sequence[str]) -> Iterator[str]:
    """A list is applied as a whole, so a file has all of `sources` or nothing."""
    yield from _inline_in(spec.get("source") or {}, "source", public)
    yield from ["sources"] if any(any(_inline_in(source, "source", public)) for source in spec.get("sources") or ()) else ()


def _inline_in(settings: Object, parent: str, public: Sequence[str]) -> Iterator[str]:
    for field, value in settings.items():
        if parent == "source" and field in _PLAIN_FIELDS:
            yield from (f"source.{path}" for path in _inline_in(value or {}, field, public))
        elif value and value not in public and (field not in _PLAIN_FIELDS[parent] or looks_secret({field: value}, _PLACES)):
            yield f"{parent}.{field}"
