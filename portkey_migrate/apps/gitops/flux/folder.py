"""Talos' own folder for Flux: a root, and a Kustomization for each one of K3s from which Talos gets something."""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping
from itertools import chain
from typing import Any
from urllib.parse import urlsplit

from portkey_migrate.apps.gitops.flux.objects import KUSTOMIZATION, RELEASE, SUSPEND, applied_by, is_source, needs_of, source_of
from portkey_migrate.apps.gitops.flux.on_talos import Kustomizations, OnTalos, is_our_patch
from portkey_migrate.apps.gitops.flux.platform import new_releases
from portkey_migrate.apps.gitops.folder import ROOT, FolderRequest, TalosFolder, advice_on_inline_settings, locate
from portkey_migrate.apps.gitops.repository import PlainValues
from portkey_migrate.apps.platform.carried import stored_release
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.model import flatten, split_path, unflatten, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.deployers import deployer_of
from portkey_migrate.inspection.assignment.objects import ClusterObjects, Object, ObjectMeta
from portkey_migrate.inspection.platform.fates import Fates

#: The fields of a Kustomization that hold only names, paths, times and switches. In any other, a parent can have substituted a secret.
_PLAIN_FIELDS = (
    *("components", "decryption", "deletionPolicy", "dependsOn", "force", "healthChecks", "ignoreMissingComponents", "interval", "namePrefix"),
    *("nameSuffix", "path", "prune", "retryInterval", "serviceAccountName", "sourceRef", "targetNamespace", "timeout", "wait"),
)
_BY_HAND = "no Kustomization deploys it. Upgrade its release with Helm, or add it to this directory"
_SIZE = re.compile(r"\d{1,4}[KMGT]i")


class FluxFolder:
    """Makes the folder from the Kustomizations of K3s."""

    def __init__(self, request: FolderRequest) -> None:
        self._request, self._assignment = request, request.assignment
        self._of_operator = list(_kustomizations_of_operator(request.on_talos))
        self._of_talos = {key for manifest in self._of_operator for key in (ObjectKey.of(manifest), *applied_by(manifest))}
        self._all = self._kustomizations(self._of_talos)
        tops = Counter(self._top(key) for key, kustomization in self._all.items() if kustomization.runs_apps)
        tops = tops or Counter(self._top(key) for key, kustomization in self._all.items() if kustomization.runs_platform)
        self._root_of_k3s = next((self._all[key] for key, _ in tops.most_common(1)), None)
        self._source = source_of(self._root_of_k3s.manifest) if self._root_of_k3s is not None else None
        self._repository = self._written_repository()
        self._url = value_at(self._assignment.objects.get(self._source), "spec.url") if self._source is not None else ""
        self._plain = request.checkout.values(self._url or "")
        if self._source is not None and self._repository:  # two Kustomizations would take it from each other
            self._all = self._kustomizations({*self._of_talos, self._source})
        wanted = (kustomization for kustomization in self._all.values() if self._is_wanted(kustomization))
        self._obstacles = {kustomization.key: self._obstacle(kustomization) for kustomization in wanted}
        self.moving = {key: self._all[key] for key, obstacle in self._obstacles.items() if not obstacle}

    def build(self) -> TalosFolder | None:
        if (of_k3s := self._root_of_k3s) is None:
            return None
        others = [*(kustomization.manifest for kustomization in self._all.values()), *self._of_operator]
        deployed = [manifest["spec"].get("path", "") for manifest in others if source_of(manifest) == self._source]
        spec = of_k3s.manifest["spec"]
        location = locate(self._request.names.git_folder, spec.get("path", "") if of_k3s.is_parent else "clusters/k3s", deployed)
        root = {field: spec[field] for field in ("interval", "sourceRef", "serviceAccountName") if field in spec}
        written = (_manifest(moving.manifest, moving.key_on_talos, self._plain_spec(moving)) for moving in self.moving.values())
        with_inline = [moving.key_on_talos for moving in self.moving.values() if self._inline_fields(moving)]
        releases = [key for moving in self.moving.values() for key in moving.kept if key in moving.among.overrides]
        of_the_owner = {key for moving in self.moving.values() for key in moving.kept}
        of_the_owner.update(stored_release(self._assignment.objects[key]) for key in releases)
        # Flux would install them with the default account of their namespace, which such an owner has left without rights.
        platform = () if "serviceAccountName" in root else new_releases(self._request, of_the_owner)
        needs = needs_of([of_k3s.key, *self.moving, *releases], self._assignment)
        arriving = (key for key in (*of_the_owner, *needs) if key.kind == RELEASE or is_source(key))
        return TalosFolder(
            location,
            _manifest(of_k3s.manifest, of_k3s.key._replace(name=ROOT), {**root, "path": f"./{location.path}", "prune": False}),
            [*self._repository, *written, *platform],
            self._notes(),
            (*filter(None, [self._source]), *needs, *with_inline),
            of_the_owner,
            advice=(*(advice_on_inline_settings(self._request.checkout, self._url or "") if with_inline else ()), *self._about_pruning()),
            counterparts={key: key for key in arriving} | {key: moving.key_on_talos for key, moving in self.moving.items()},
            left_out=dict(self._left_out()),
        )

    def _applied_by_hand(self) -> list[ObjectKey]:
        """The HelmReleases of the copied platform that are in no Kustomization, and that Talos lacks."""
        releases = self._assignment.keys("platform", RELEASE) if self._request.fates else ()
        return [key for key in releases if self._assignment.deployers.source_of(key) is None and key not in self._request.on_talos]

    def _left_out(self) -> Iterator[tuple[ObjectKey, str]]:
        yield from ((key, _BY_HAND) for key in self._applied_by_hand())
        for key, kustomization in self._all.items():
            reason = self._obstacles.get(key) or self._exclusion(kustomization) or "Talos has its own"
            yield key, reason
            for other in (other for other in kustomization.contents if other.kind == RELEASE):
                yield other, kustomization.among.obstacles.get(other) or _reason_of(other, self._request.fates) or reason

    def _about_pruning(self) -> list[str]:
        names = [key.name for key, moving in self.moving.items() if value_at(moving.manifest, "spec.prune") and not moving.runs_apps]
        reason = "so that clearing the K3s directory deletes nothing. Turn it on again after that"
        return [f"On Talos, these Kustomizations get `prune: false`, {reason}: {', '.join(names)}"] if names else []

    def spec_of(self, moving: OnTalos) -> dict[str, Any]:
        """All that a Kustomization has on Talos. One without apps does not prune: the operator will clear its folder when K3s is gone."""
        spec = moving.manifest["spec"]
        dependencies = [
            {**dependency, "name": self.moving[key].key_on_talos.name}
            for dependency in spec.get("dependsOn") or ()
            if (key := ObjectKey(KUSTOMIZATION, dependency.get("namespace") or moving.key.namespace, dependency["name"])) in self.moving
        ]
        own = {"suspend": None, "dependsOn": dependencies, "prune": bool(spec.get("prune")) and moving.runs_apps}
        # Without this field in Git, the patches of an app's commit would go on leaving the platform out.
        patches: dict[str, Any] = {"patches": []} if moving.runs_apps and moving.among.carried.intersection(moving.kept) else {}
        return patches | {
            field: value for field, value in {**spec, **moving.differences(self._request.profiles), **own}.items() if value not in (None, [])
        }

    def changed_inline_fields(self, moving: OnTalos) -> list[str]:
        """Those that would change what Talos has applied. No file shows them, so nobody has reviewed that change."""
        copy = self._request.on_talos.get(moving.key_on_talos)
        if copy is None or not moving.applied:
            return []
        old, new = ({**manifest["spec"], "patches": moving.patches_in_effect(manifest)} for manifest in (copy, moving.manifest))
        return [path for path in self._inline_fields(moving) if value_at(old, path) != value_at(new, path)]

    def _inline_fields(self, moving: OnTalos) -> list[str]:
        """The fields that stay out of the file. Flux leaves them as `migrate` has set them (facts/flux#drift)."""
        names = {moving.key.name, *moving.among.apps_of(moving.key), *(key.namespace for key in moving.kept)}
        return _inline_fields(self.spec_of(moving), names, self._plain)

    def _plain_spec(self, moving: OnTalos) -> dict[str, Any]:
        inline = self._inline_fields(moving)
        return unflatten({path: value for path, value in flatten(self.spec_of(moving)).items() if path not in inline and value != {}})

    def _kustomizations(self, of_talos: set[ObjectKey]) -> dict[ObjectKey, OnTalos]:
        request = self._request
        waiting = (app for name, app in self._assignment.apps.items() if name in request.installed and name in request.waiting)
        # One that Talos has stays in the folder, because Flux would uninstall it. The rollback has suspended it.
        held_back = set(chain.from_iterable(app.deployed_by for app in waiting)).difference(request.on_talos)
        originals = Kustomizations(self._assignment, request.installed, of_talos, request.tasks, held_back, request.fates).by_key
        return {key: original.beside(self._request.on_talos.get(original.key_on_talos)) for key, original in originals.items()}

    def _top(self, key: ObjectKey) -> ObjectKey:
        path = [key]
        while (parent := self._assignment.deployers.source_of(path[-1])) is not None and parent in self._all and parent not in path:
            path.append(parent)
        return path[-1]

    def _written_repository(self) -> list[Object]:
        """The source of the root, as Talos has it or else as K3s has it. One with a token in its address stays in the cluster."""
        key = self._source
        if key is None or key.kind != "GitRepository" or key in self._of_talos:
            return []
        manifest = self._request.on_talos.get(key) or self._assignment.objects.get(key)
        address = urlsplit(value_at(manifest, "spec.url") or "")
        if manifest is None or address.password or address.query or (address.username and address.scheme != "ssh"):
            return []
        return [_manifest(manifest, key, manifest["spec"])]

    def _is_wanted(self, kustomization: OnTalos) -> bool:
        return kustomization.key_on_talos not in self._of_talos and not self._exclusion(kustomization)

    def _exclusion(self, kustomization: OnTalos) -> str:
        """Why the folder never has a Kustomization; "" if nothing excludes it."""
        if value_at(kustomization.manifest, SUSPEND) and not kustomization.is_paused_by_a_move:
            return "it is suspended on K3s"
        if self._assignment.places[kustomization.key].assignment == "left-behind":
            return "the plan has it in `leave-behind`"
        if value_at(kustomization.manifest, "spec.kubeConfig"):
            return "it deploys to another cluster"
        has_content = kustomization.runs_apps or any(key.kind != "Namespace" for key in kustomization.kept)
        return "" if has_content else "Talos gets none of its objects from Git"

    def _has_a_successor(self, kustomization: OnTalos) -> bool:
        """Talos' root deploys the children of a parent."""
        return kustomization.is_parent or kustomization.key_on_talos in self._of_talos

    def _obstacle(self, kustomization: OnTalos) -> str:
        """Why the folder cannot have a Kustomization yet; "" if it can."""
        assignment = self._assignment
        acting = [key for key in kustomization.kept if key in assignment.places and (key.kind == RELEASE or assignment.is_essential(key))]
        if any(assignment.places[key].assignment == "unassigned" for key in acting if key not in kustomization.applied):
            return "left out, because it deploys a workload, PVC or route that is in no app"
        apps = {name for key in (kustomization.key, *acting) for name in kustomization.among.apps_of(key)}
        return "left out until its apps are committed" if apps.intersection(self._request.waiting) else ""

    def _notes(self) -> Mapping[str, list[str]]:
        notes: dict[str, list[str]] = defaultdict(list)
        for key, kustomization in self._all.items():
            if obstacle := self._obstacles.get(key):
                notes[f"Kustomization {obstacle}"].append(key.name)
            elif self._request.fates and (reason := self._exclusion(kustomization)) and not self._has_a_successor(kustomization):
                notes[f"Kustomization of K3s that Talos does not get, because {reason}"].append(key.name)
            elif key in self.moving and (inline := self._inline_fields(kustomization)):
                fields = ", ".join(split_path(path)[-1] for path in inline)
                notes["inline settings that are only in the cluster, until you add them to these files"].append(
                    f"{kustomization.key_on_talos.name} ({fields})"
                )
            for release in kustomization.kept if key in self.moving else ():
                for reason in dict.fromkeys(kustomization.among.taken_out.get(release, {}).values()):
                    notes[f"HelmRelease that skips {reason}"].append(release.name)
            for other in sorted(kustomization.left_out - self._of_talos):
                is_workload = other in self._assignment.index.workloads and not _is_of_flux(self._assignment.objects[other])
                if is_workload or other.kind in (RELEASE, "ReplicationDestination", "Job"):
                    why = kustomization.among.obstacles.get(other) or _reason_of(other, self._request.fates)
                    notes[f"{other.kind.partition('.')[0]} that Git deploys only on K3s{why and f', because {why}'}"].append(other.name)
        for key in self._applied_by_hand():
            notes[f"HelmRelease that Talos does not get, because {_BY_HAND}"].append(key.name)
        return dict(sorted(notes.items()))


def _reason_of(key: ObjectKey, fates: Fates | None) -> str:
    return fates.of(key).reason if fates is not None and key in fates.assignment.objects else ""


def _is_of_flux(workload: Object) -> bool:
    """`flux bootstrap` puts the controllers into Git. If they are left out, Talos has its own."""
    return ObjectMeta(workload).labels.get("app.kubernetes.io/part-of") == "flux"


def has_inline_settings(manifest: Object) -> bool:
    key = ObjectKey.of(manifest)
    names = {key.name, *(applied.namespace for applied in applied_by(manifest))}
    inline = _inline_fields(manifest["spec"], names, PlainValues())
    return key.kind == KUSTOMIZATION and any(path != "suspend" for path in inline)


def _inline_fields(spec: Object, names: Collection[str], plain: PlainValues) -> list[str]:
    """The fields of a Kustomization that can hold a secret. `names`: values that are known to be none."""
    own_patches = [patch for patch in spec.get("patches") or () if not is_our_patch(patch)]
    return [
        path
        for path, value in flatten({**spec, "patches": own_patches}).items()
        if split_path(path)[0] not in _PLAIN_FIELDS and path != "postBuild.substituteFrom" and value not in ({}, [])
        if not (isinstance(value, str) and (value in names or _SIZE.fullmatch(value)))
        if not plain.has(split_path(path)[-1], value)
    ]


def _manifest(original: Object, key: ObjectKey, spec: Mapping[str, Any]) -> Object:
    return {"apiVersion": original["apiVersion"], "kind": original["kind"], "metadata": {"name": key.name, "namespace": key.namespace}, "spec": spec}


def _kustomizations_of_operator(on_talos: ClusterObjects) -> Iterator[Object]:
    """Those on Talos that come neither from `migrate` nor from this folder."""
    for manifest in on_talos.list(KUSTOMIZATION):
        parent = deployer_of(manifest)
        if parent.name != ROOT if parent is not None else not value_at(manifest, MADE_BY_FIELD):
            yield manifest
