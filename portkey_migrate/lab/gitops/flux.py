"""Flux: source-controller, kustomize-controller and helm-controller.

Reproduces facts/flux#time-until-a-commit-is-applied, facts/simplifications#flux, facts/flux#suspending, facts/flux#drift, facts/flux#pruning,
facts/flux#helm-releases, facts/flux#labels, facts/flux#patches and facts/platform-components#helm.
"""

import re
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field
from functools import reduce
from typing import Any, NamedTuple, cast

from portkey_migrate.lab.api.message import Refused
from portkey_migrate.lab.api.rules import validate, with_defaults
from portkey_migrate.lab.api.updates import field_paths
from portkey_migrate.lab.commands.command_line import seconds
from portkey_migrate.lab.controllers.controller import Controller, Key, is_active, is_ready, key_of, updated_conditions
from portkey_migrate.lab.environment import with_server_defaults
from portkey_migrate.lab.gitops.argocd_sync import apply_manifest, overlay
from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.objects.store import Object, merge_patch, timestamp
from portkey_migrate.lab.platform import releases
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.home_manifests import by_helm, manifests

NAMESPACE = "flux-system"
FINALIZER = "finalizers.fluxcd.io"
GROUP = "kustomize.toolkit.fluxcd.io"
REQUESTED = "reconcile.fluxcd.io/requestedAt"


def requests(obj: Object) -> tuple[object, ...]:
    """What makes a controller of Flux handle an object before its next interval."""
    metadata = obj["metadata"]
    return metadata["generation"], metadata.get("annotations", {}).get(REQUESTED), "deletionTimestamp" in metadata


def has_mark(obj: Object, name: str, value: str) -> bool:
    """Whether an object has this annotation or label. Upper and lower case are equal."""
    metadata = obj["metadata"]
    return any(metadata.get(part, {}).get(f"{GROUP}/{name}", "").lower() == value for part in ("annotations", "labels"))


def kustomization_of(world: Simulation, cluster: str, app: str) -> Object | None:
    """The Kustomization of an app: the one of its name."""
    return world.store.get(cluster, "Kustomization", NAMESPACE, app)


def _to_reconcile(controller: Controller, world: Simulation, obj: Object | None, clean_up: Callable[[Simulation, Object], None]) -> Object | None:
    """The object with the finalizer of Flux; None if it is suspended or deleted. A suspended one is deleted without a clean-up."""
    if obj is None:
        return None
    finalizers, suspended = obj["metadata"].get("finalizers", []), obj["spec"].get("suspend")
    if not is_active(obj):
        if not suspended:
            clean_up(world, obj)
        controller.replace(world, {**obj, "metadata": {**obj["metadata"], "finalizers": [one for one in finalizers if one != FINALIZER]}})
        return None
    if FINALIZER not in finalizers:
        obj = controller.patch(world, obj, {"metadata": {"finalizers": [*finalizers, FINALIZER]}})
    return None if suspended else obj


# ---- GitRepositories ----
# source-controller: fetches a branch at its interval, and reports the commit.


class Artifact(NamedTuple):
    revision: str
    folders: dict[str, list[Object]]


@dataclass
class GitRepositories(Controller):
    name = "source-controller"
    kinds = frozenset({"GitRepository", "HelmRepository"})

    artifacts: dict[str, Artifact] = field(default_factory=dict)  # name of the GitRepository → what it has fetched

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if new is not None and (old is None or requests(old) != requests(new)):
            yield key_of(new), world.latency("flux", f"{self.cluster}/source")

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        if (charts := self.get(world, "HelmRepository", *key)) is not None:
            fetched = updated_conditions(charts, {"type": "Ready", "status": "True", "reason": "Succeeded"}, time=timestamp(now))
            self.patch(world, charts, {"status": {"conditions": fetched, "observedGeneration": charts["metadata"]["generation"]}})
        repository = self.get(world, "GitRepository", *key)
        if repository is None or not is_active(repository) or repository["spec"].get("suspend"):
            return None
        branch, git = repository["spec"]["ref"]["branch"], world.environment.git
        folders, previous = git.revisions.get(branch), self.artifacts.get(key[1])
        if previous is not None and previous.folders is folders:  # no new commit
            return now + seconds(repository["spec"]["interval"])
        status = {**repository.get("status", {}), "observedGeneration": repository["metadata"]["generation"]}
        if commit := git.commit(branch):
            revision = f"{branch}@sha1:{commit}"
            status["artifact"] = {"revision": revision}
            if folders is not None:
                self.artifacts[key[1]] = Artifact(revision, folders)
            ready = {"status": "True", "reason": "Succeeded", "message": f"stored artifact for revision '{revision}'"}
        else:
            ready = {"status": "False", "reason": "GitOperationFailed", "message": f"failed to checkout and determine revision: '{branch}' not found"}
        status["conditions"] = updated_conditions(repository, {"type": "Ready", **ready}, time=timestamp(now))
        self.set_status(world, repository, status)
        return now + seconds(repository["spec"]["interval"])


# ---- Kustomizations ----
# kustomize-controller: applies a folder of Git at its interval, corrects changes by others, and deletes what Git has no more.

#: The jitter of an interval (`--interval-jitter-percentage`).
_JITTER = 0.05
#: Clients whose fields it takes back: those whose names begin so.
_UNDONE = ("kubectl", "before-first-apply")


class ApplyError(Exception):
    """The message of the condition Ready."""


@dataclass
class Kustomizations(Controller):
    name = "kustomize-controller"
    kinds = frozenset({"Kustomization", "GitRepository"})

    applied: dict[str, Object] = field(
        default_factory=dict
    )  # id of an object → its last manifest, as the API server remembers the fields of an apply
    versions: dict[str, str] = field(default_factory=dict)  # id of an object → its resourceVersion after that

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind == "Kustomization":
            if new is not None and (old is None or requests(old) != requests(new)):
                yield key_of(obj), world.latency("flux", self.cluster)
        elif old is not None and new is not None and _revision(old) != _revision(new):
            for one in self.list(world, "Kustomization"):
                if one["spec"]["sourceRef"]["name"] == obj["metadata"]["name"]:
                    yield key_of(one), world.latency("flux", self.cluster)

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        kustomization = _to_reconcile(self, world, self.get(world, "Kustomization", *key), self._prune)
        if kustomization is None:
            return None
        status: Object = {"observedGeneration": kustomization["metadata"]["generation"]}
        source = cast("GitRepositories", world.controllers[f"{self.cluster}/{GitRepositories.name}"])
        artifact = source.artifacts.get(kustomization["spec"]["sourceRef"]["name"], Artifact("", {}))
        status["lastAttemptedRevision"] = revision = artifact.revision
        try:
            inventory = self._apply_all(world, kustomization, artifact)
            status |= {"lastAppliedRevision": revision, "inventory": {"entries": [{"id": one, "v": version} for one, version in inventory.items()]}}
            ready = {"status": "True", "reason": "ReconciliationSucceeded", "message": f"Applied revision: {revision}"}
        except ApplyError as error:
            ready = {"status": "False", "reason": "ReconciliationFailed", "message": str(error)}
        status["conditions"] = updated_conditions(kustomization, {"type": "Ready", **ready}, time=timestamp(now))
        if requested := kustomization["metadata"].get("annotations", {}).get(REQUESTED):
            status["lastHandledReconcileAt"] = requested
        status = {**kustomization.get("status", {}), **status}
        if status != kustomization.get("status"):
            self.patch(world, kustomization, {"status": status})
        wait = kustomization["spec"].get("retryInterval") if ready["status"] == "False" else None
        jitter = world.rng(f"{self.cluster}/flux/jitter").uniform(1 - _JITTER, 1 + _JITTER)
        return now + jitter * seconds(wait or kustomization["spec"]["interval"])

    # ---- applying ----

    def _apply_all(self, world: Simulation, kustomization: Object, artifact: Artifact) -> dict[str, str]:
        """Applies all manifests of the folder. Returns its inventory: the id of each object, with its version."""
        spec = kustomization["spec"]
        for dependency in spec.get("dependsOn", ()):
            other = self.get(world, "Kustomization", dependency.get("namespace", NAMESPACE), dependency["name"]) or {}
            if not is_ready(other):
                raise ApplyError(f"dependency '{NAMESPACE}/{dependency['name']}' is not ready")
        manifests = artifact.folders.get(spec["path"].removeprefix("./").rstrip("/"))
        if manifests is None:
            raise ApplyError(f"kustomization path not found: stat /tmp/kustomization/{spec['path'].removeprefix('./')}: no such file or directory")
        labels = {f"{GROUP}/name": kustomization["metadata"]["name"], f"{GROUP}/namespace": kustomization["metadata"]["namespace"]}
        inventory: dict[str, str] = {}
        kept = (manifest for manifest in manifests if not any(_deletes(patch, manifest) for patch in spec.get("patches", ())))
        for manifest in sorted(kept, key=lambda manifest: manifest["kind"] != "Namespace"):
            metadata = dict(manifest["metadata"])
            if KINDS[manifest["kind"]].namespaced:
                metadata["namespace"] = spec.get("targetNamespace") or metadata.get("namespace", "default")
            desired = {**manifest, "metadata": {**metadata, "labels": {**metadata.get("labels", {}), **labels}}}
            self._apply(world, desired)
            inventory[_id(desired)] = KINDS[desired["kind"]].version
        self._prune(world, kustomization, inventory)
        return inventory

    def _apply(self, world: Simulation, desired: Object) -> None:
        """A server-side apply with force."""
        kind, metadata = desired["kind"], desired["metadata"]
        if not world.store.serves(self.cluster, kind):
            raise ApplyError(f'{kind}/{metadata["name"]} dry-run failed: no matches for kind "{kind}" in version "{KINDS[kind].api_version}"')
        namespace, name = metadata.get("namespace", ""), _id(desired)
        live = self.get(world, kind, namespace, metadata["name"])
        if live is not None and live["metadata"]["resourceVersion"] == self.versions.get(name) and desired == self.applied[name]:
            return  # nothing has changed since the last time
        if live is None:
            if self.create(world, kind, with_server_defaults(world, self.cluster, desired)) is None:
                raise ApplyError(f'{kind}/{namespace}/{metadata["name"]} not found: namespaces "{namespace}" not found')
        elif not any(has_mark(one, "reconcile", "disabled") or has_mark(one, "ssa", "ignore") for one in (live, desired)):
            updated = overlay(reduce(_without, self._fields_to_remove(live, desired), live), desired)
            updated = with_defaults(kind, _without_undone_managers(updated), new=False)
            try:
                validate(KINDS[kind], updated, live)
            except Refused as refused:
                raise ApplyError(f"{kind}/{namespace}/{metadata['name']} dry-run failed (Invalid): {refused.message}") from None
            if updated != live:
                live = self.replace(world, updated)
            self.versions[name] = live["metadata"]["resourceVersion"]
        self.applied[name] = desired

    def _fields_to_remove(self, live: Object, desired: Object) -> list[tuple[str, ...]]:
        """Fields that Git had before, and those that `kubectl` has set. A change through a subresource, such as `scale`, stays."""
        out = list(field_paths(self.applied.get(_id(desired), {})))
        for entry in live["metadata"].get("managedFields", ()):
            if _is_undone(entry):
                out += field_paths(entry["fieldsV1"])
        return [path for path in out if not _has(desired, path)]  # those that are in Git stay

    def _prune(self, world: Simulation, kustomization: Object, in_git: Collection[str] = ()) -> None:
        """With `prune`, deletes the other objects that still belong to the Kustomization and are not protected."""
        name = kustomization["metadata"]["name"]
        for one in [one for one in _inventory(kustomization) if kustomization["spec"].get("prune") and one not in in_git]:
            namespace, object_name, _, kind = one.rsplit("_", 3)
            live = self.get(world, kind, namespace, object_name)
            if live is None or live["metadata"].get("labels", {}).get(f"{GROUP}/name") != name:
                continue
            if not has_mark(live, "prune", "disabled") and not has_mark(live, "reconcile", "disabled"):
                self.delete(world, live)
                self.applied.pop(one, None)


def _deletes(patch: Object, manifest: Object) -> bool:
    """Whether a patch takes an object out. The lab applies no other patches."""
    fields = {"namespace": "default", **manifest["metadata"], "kind": manifest["kind"], "group": KINDS[manifest["kind"]].group}
    target = patch.get("target", {}) if "$patch: delete" in patch["patch"] else {}
    return bool(target) and all(re.fullmatch(pattern, fields.get(field, "")) for field, pattern in target.items())


def _is_undone(entry: Object) -> bool:
    return entry["manager"].startswith(_UNDONE) and "subresource" not in entry


def _without_undone_managers(obj: Object) -> Object:
    kept = [one for one in obj["metadata"].get("managedFields", ()) if not _is_undone(one)]
    return dict(merge_patch(obj, {"metadata": {"managedFields": kept or None}}))


def _revision(source: Object) -> str:
    return str(source.get("status", {}).get("artifact", {}).get("revision", ""))


def _inventory(kustomization: Object) -> list[str]:
    return [one["id"] for one in kustomization.get("status", {}).get("inventory", {}).get("entries", ())]


def _id(obj: Object) -> str:
    """As the inventory names an object: NAMESPACE_NAME_GROUP_KIND."""
    metadata = obj["metadata"]
    return f"{metadata.get('namespace', '')}_{metadata['name']}_{KINDS[obj['kind']].group}_{obj['kind']}"


def _has(obj: Any, path: tuple[str, ...]) -> bool:
    for key in path:
        if not isinstance(obj, Mapping) or key not in obj:
            return False
        obj = obj[key]
    return True


def _without(obj: Any, path: tuple[str, ...]) -> Any:
    key, *rest = path
    if not isinstance(obj, Mapping) or key not in obj:
        return obj
    if not rest:
        return {name: value for name, value in obj.items() if name != key}
    return {**obj, key: _without(obj[key], tuple(rest))}


# ---- HelmReleases ----
# helm-controller: installs and upgrades a release when its HelmRelease changes. It corrects no changes by others, unless it is told to.

_HELM_GROUP = "helm.toolkit.fluxcd.io"


class HelmReleases(Controller):
    name = "helm-controller"
    kinds = frozenset({"HelmRelease"})

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if new is not None and (old is None or requests(old) != requests(new)):
            yield key_of(new), world.latency("helm", f"{self.cluster}/flux")

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        release = _to_reconcile(self, world, self.get(world, "HelmRelease", *key), self._uninstall)
        if release is None:
            return None
        objects, revisions = self._render(world, release), self._revisions(world, release)
        wanted = release["spec"]["chart"]["spec"]
        chart = releases.rendered(wanted["chart"], str(wanted["version"]), objects)
        is_current = bool(revisions) and releases.content(revisions[-1])["chart"] == chart
        if not is_current or release["spec"].get("driftDetection", {}).get("mode") == "enabled":
            for manifest in objects:
                apply_manifest(world, self, manifest)
        if not is_current:
            secret = releases.secret(_name(release), key[0], len(revisions) + 1, "deployed", chart, objects, now)
            self.create(world, "Secret", secret)
            for one in revisions:
                self.patch(world, one, {"metadata": {"labels": {"status": "superseded"}}})
        number = len(revisions) + (not is_current)
        message = f"Helm {'upgrade' if number > 1 else 'install'} succeeded for release {key[0]}/{_name(release)}.v{number}"
        conditions = [{"type": one, "status": "True", "reason": "InstallSucceeded", "message": message} for one in ("Ready", "Released")]
        status = {
            "observedGeneration": release["metadata"]["generation"],
            "conditions": updated_conditions(release, *conditions, time=timestamp(now)),
        }
        if {**release.get("status", {}), **status} != release.get("status"):
            self.patch(world, release, {"status": status})
        return now + seconds(release["spec"]["interval"])

    def _render(self, world: Simulation, release: Object) -> list[Object]:
        """The objects of the chart: those of the app of its name in the world's file."""
        chart, values = release["spec"]["chart"]["spec"]["chart"], release["spec"].get("values", {})
        app = world.environment.facts["apps"][chart]
        rendered = manifests(chart, {**app, "replicas": values.get("replicaCount", app.get("replicas", 1))})
        metadata = release["metadata"]
        labels = {f"{_HELM_GROUP}/name": metadata["name"], f"{_HELM_GROUP}/namespace": metadata["namespace"]}
        objects = [by_helm(_name(release), one) for one in rendered if one["kind"] != "Namespace"]
        return [{**one, "metadata": {**one["metadata"], "labels": {**one["metadata"]["labels"], **labels}}} for one in objects]

    def _revisions(self, world: Simulation, release: Object) -> list[Object]:
        return releases.revisions(self.list(world, "Secret", release["metadata"]["namespace"]), _name(release))

    def _uninstall(self, world: Simulation, release: Object) -> None:
        for one in [*self._render(world, release), *self._revisions(world, release)]:
            live = self.get(world, one["kind"], one["metadata"]["namespace"], one["metadata"]["name"])
            if live is not None:
                self.delete(world, live)


def _name(release: Object) -> str:
    return str(release["spec"].get("releaseName", release["metadata"]["name"]))
