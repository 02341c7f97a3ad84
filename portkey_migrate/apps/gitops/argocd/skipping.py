"""Lets an Application skip some of its objects on Talos, whether its source is a directory, a chart, Kustomize or a plugin.

It gets a last source in Talos' directory, with a stub for each such object. The stub wins, and tells Argo CD to skip it
(facts/argo-cd#skipped-objects).
"""

from collections.abc import Collection, Iterable
from fnmatch import fnmatchcase

from portkey_migrate.apps.gitops.argocd.applications import SKIPPED, in_git, is_skipping
from portkey_migrate.apps.gitops.folder import Location
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.platform.shared_deployers import resource_name

_SKIP = {"argocd.argoproj.io/hook": "Skip"}


def stubs(application: Object, skipped: Collection[ObjectKey]) -> list[Object]:
    """They have only the names of these objects of an Application of K3s."""
    found: list[Object] = []
    for entry in (entry for entry in in_git(application) if ObjectKey.parse(resource_name(entry)) in skipped):
        version = "/".join(filter(None, (entry.get("group"), entry.get("version") or "v1")))
        names = {field: entry[field] for field in ("name", "namespace") if entry.get(field)}
        found.append({"apiVersion": version, "kind": entry["kind"], "metadata": {**names, "annotations": _SKIP}})
    return found


def folder_of(name: str, location: Location) -> str:
    """Where the repository has the stubs of an Application."""
    return f"{location.path}/{SKIPPED}/{name}"


def has_stubs(application: Object | None) -> bool:
    return any(map(is_skipping, value_at(application, "spec.sources") or ()))


def allows(project: Object | None, url: str) -> bool:
    """Whether the Applications of an AppProject may read a repository. Talos creates the project `default`, which allows all."""
    patterns: Iterable[str] = value_at(project, "spec.sourceRepos") or () if project else ["*"]
    return any(fnmatchcase(_normalized(url), _normalized(pattern)) for pattern in patterns)


def _normalized(url: str) -> str:
    return url.lower().rstrip("/").removesuffix(".git")
