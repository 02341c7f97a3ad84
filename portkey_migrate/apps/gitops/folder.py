"""Talos' own folder in Git, for any GitOps engine: where it is, and its files.

No cluster deploys that place, so a commit of the folder changes nothing until `takeover.py` gives Talos a root object that points to it.
"""

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain
from pathlib import PurePosixPath
from posixpath import normpath

from portkey_migrate.apps.gitops.repository import NO_CHECKOUT, Checkout
from portkey_migrate.apps.platform.installed import InstalledRelease
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Fields, Task, split_path, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.core.yaml_writer import document
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.objects import ClusterObjects, Object
from portkey_migrate.inspection.objects.object_rules import digest_of
from portkey_migrate.inspection.platform.fates import Fates

#: The name of the root object, and of the ConfigMap in the folder that shows which version of it Git has.
ROOT = "talos-root"
#: The folder beside `phases/` in which the files have the paths that they get in the repository.
FOR_GIT = "git"
MARKER_FILE = "version.yaml"
HEADER = "# Written by `migrate git`."
_KUSTOMIZE = {"apiVersion": "kustomize.config.k8s.io/v1beta1", "kind": "Kustomization"}


@dataclass(frozen=True)
class FolderRequest:
    """What the folder is made from."""

    assignment: Assignment  # of K3s
    on_talos: ClusterObjects  # at least its objects of `GitOps.folder_kinds`
    names: PlatformNames  # of Talos
    installed: Collection[str] = ()  # the apps that Talos has from elsewhere
    waiting: Collection[str] = ()  # the apps that Git must not start on Talos
    tasks: Sequence[Task] = ()  # those of the plan whose releases and settings Git can take over
    releases: Mapping[ObjectKey, InstalledRelease] = field(default_factory=dict)  # what the plan has installed so far
    apis: Collection[str] = ()  # the API versions in which Talos serves `GitOps.folder_kinds`; needed only with `releases`
    profiles: Mapping[str, str] = field(default_factory=dict)  # of Pod Security on Talos, by namespace
    policies: Mapping[str, Fields] = field(default_factory=dict)  # `recorded_policies`
    checkout: Checkout = NO_CHECKOUT
    fates: Fates | None = None  # None: no task among `tasks` copies the platform


@dataclass(frozen=True)
class Location:
    """Where the folder is in the repository."""

    top: str  # `git-folder` in the plan
    is_hidden: bool = False  # a cluster deploys a folder around it, so an empty kustomization.yaml lies above the files

    @property
    def path(self) -> str:
        return f"{self.top}/cluster" if self.is_hidden else self.top


@dataclass(frozen=True)
class TalosFolder:
    """The objects that Git has for Talos."""

    location: Location
    root: Object  # see `has_root`
    objects: Sequence[Object]  # without the root and the marker
    notes: Mapping[str, Sequence[str]] = field(default_factory=dict)  # why things do not come from Git → their names
    to_prepare: tuple[ObjectKey, ...] = ()  # the arguments of `GitOps.take_over`
    of_the_owner: Collection[ObjectKey] = ()  # the objects and Helm releases that it deploys from the owner's files, as far as that is known
    has_root: bool = True  # False: K3s takes nothing from a Git repository, so the owner applies these files, as those of K3s
    advice: Sequence[str] = ()  # for the operator. Unlike the notes, it depends on this computer
    counterparts: Mapping[ObjectKey, ObjectKey] = field(default_factory=dict)  # each deployer of K3s that Talos gets → its key there
    left_out: Mapping[ObjectKey, str] = field(default_factory=dict)  # why Talos does not get the others
    stubs: Mapping[str, Sequence[Object]] = field(default_factory=dict)  # what an Application skips, by the directory that it reads them from

    @property
    def deploys(self) -> set[ObjectKey]:
        return {*self.of_the_owner, *map(ObjectKey.of, self.objects)}

    @property
    def digest(self) -> str:
        """Stands for the objects as they were written. The operator can edit their files without changing it."""
        return digest_of([self.root, *self.objects, *chain.from_iterable(self.stubs.values())])

    @property
    def marker(self) -> Object:
        """The closing report reads the notes from it, when K3s can be gone."""
        metadata = {"name": ROOT, "namespace": self.root["metadata"]["namespace"]}
        return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"digest": self.digest, "notes": json.dumps(self.notes)}}

    def files(self) -> dict[str, str]:
        """The text of each file, by its path in the repository."""
        texts = {
            "root.yaml": _text(self.root, "It deploys this directory. It does not prune, so a deleted file deletes no app."),
            MARKER_FILE: _text(self.marker, "It shows `migrate` that these files are live. You can delete it after `migrate finish`."),
        }
        if not self.has_root:
            texts.clear()
        for manifest in self.objects:
            key = ObjectKey.of(manifest)
            texts[f"{key.kind.lower()}/{key.namespace}/{key.name}.yaml"] = _text(manifest)
        texts["kustomization.yaml"] = _text({**_KUSTOMIZE, "resources": list(texts)}, "Add new apps here.")
        files = {f"{self.location.path}/{name}": text for name, text in texts.items()}
        for path, stubs in self.stubs.items():
            comment = "On Talos, the Application with the name of this directory skips these objects."
            files[f"{path}/objects.yaml"] = f"{HEADER} {comment}\n" + "---\n".join(map(document, stubs))
        if self.location.is_hidden:
            reason = "It keeps GitOps from finding the files below when it searches the directory above."
            files[f"{self.location.top}/kustomization.yaml"] = _text({**_KUSTOMIZE, "resources": []}, reason)
        return files


def advice_on_inline_settings(checkout: Checkout, url: str) -> list[str]:
    """For a folder that lacks some."""
    obstacle = checkout.obstacle(url)
    return [f"The files would include every setting that is unencrypted in your repository, but {obstacle}"] if obstacle else []


def _text(manifest: Object, comment: str = "") -> str:
    return f"{HEADER} {comment}".rstrip() + f"\n{document(manifest)}"


def locate(chosen: str, beside: str, deployed: Iterable[str]) -> Location:
    """The place that the plan has `chosen`, or else one `beside` the folder of K3s. `deployed`: the folders that either cluster deploys."""
    taken = {_in_repository(path) for path in deployed}
    candidates = [_in_repository(chosen)] if chosen else [_in_repository(beside).parent / name for name in ("talos", "talos-apps", ROOT)]
    for top in candidates:
        if top.name and not any(path.is_relative_to(top) for path in taken):
            return Location(str(top).removeprefix("/"), is_hidden=any(top.is_relative_to(path) for path in taken))
    what = f"Talos cannot use the directory {str(candidates[0]).removeprefix('/') or '.'} in Git, because a cluster deploys files from it"
    raise Blocked(what, fix=Fix("name an unused directory in phases/migration.yaml", "target: {git-folder: PATH}"), hint="migrate git")


def path_of(root: Object) -> str:
    """The folder in the repository that the root object of either engine deploys."""
    return str(_in_repository(value_at(root, "spec.path") or value_at(root, "spec.source.path") or "")).removeprefix("/")


def _in_repository(path: str) -> PurePosixPath:
    """A path from the top of the repository. No `..` leads out of that."""
    return PurePosixPath(normpath(f"/{path.lstrip('/')}"))


def json_pointer(path: str) -> str:
    """A field as JSON patches and `ignoreDifferences` name it."""
    return "".join(f"/{part.replace('~', '~0').replace('/', '~1')}" for part in split_path(path))
