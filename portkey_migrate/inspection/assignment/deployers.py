"""Finds what has deployed an object: its Helm release, and the objects of Flux, Argo CD or K3s that manage it."""

import re
from collections.abc import Hashable, Iterator

from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind
from portkey_migrate.inspection.assignment.field_managers import is_exposed_by_hand
from portkey_migrate.inspection.assignment.objects import Object, ObjectIndex, ObjectMeta

K3S_CHART = "HelmChart.helm.cattle.io"
DEPLOYER_KINDS = ("Kustomization", "Application", "HelmRelease", K3S_CHART)
#: The kind in the key of a Helm release, which is no object.
RELEASE = "release"
INSTANCE = "app.kubernetes.io/instance"


def is_deployer(key: ObjectKey) -> bool:
    """Whether an object tells Flux, Argo CD or K3s what to deploy."""
    return key.kind in (*DEPLOYER_KINDS, "ApplicationSet", "AppProject") or group_and_kind(key.kind)[0] == "source.toolkit.fluxcd.io"


def kustomization_contents(kustomization: Object) -> Iterator[tuple[str, str, str]]:
    """The kind with its group, the namespace and the name of each object that a Kustomization has applied."""
    for entry in value_at(kustomization, "status.inventory.entries") or []:
        # Flux writes NAMESPACE_NAME_GROUP_KIND, and two underscores for a colon in a name.
        if match := re.fullmatch(r"([^_]*)_(.+)_([^_]*)_([^_]+)", str(entry.get("id", ""))):
            namespace, name, group, kind = match.groups()
            yield f"{kind}.{group}".rstrip("."), namespace, name.replace("__", ":")


def _deploys_here(application: Object) -> bool:
    destination = value_at(application, "spec.destination") or {}
    return destination.get("name") == "in-cluster" or "//kubernetes.default.svc" in str(destination.get("server"))


class Deployers:
    """What has deployed the objects of a cluster."""

    def __init__(self, index: ObjectIndex) -> None:
        self._index = index
        self._applications = {key.name: key for key in index.of_kind("Application")}
        self._listed_by: dict[ObjectKey | None, ObjectKey] = {}
        self._by_destination: dict[str, list[ObjectKey]] = {}
        self._installers: dict[ObjectKey, ObjectKey] = {}  # a Helm release → the object that installs it
        for key in index.of_kind("Kustomization"):
            self._listed_by.update((index.find(*entry), key) for entry in kustomization_contents(index.objects[key]))
        # An Application for another cluster can list objects of the same names. It may also know this cluster by another address.
        for key in sorted(index.of_kind("Application"), key=lambda key: _deploys_here(index.objects[key])):
            resources = value_at(index.objects[key], "status.resources") or []
            for resource in resources:
                kind = f"{resource.get('kind')}.{resource.get('group', '')}".rstrip(".")
                self._listed_by[index.find(kind, resource.get("namespace", ""), resource.get("name", ""))] = key
            if not resources:
                self._by_destination.setdefault(value_at(index.objects[key], "spec.destination.namespace") or "", []).append(key)
        for key in index.of_kind("HelmRelease", K3S_CHART):
            spec = index.objects[key].get("spec") or {}
            target = spec.get("targetNamespace")
            name = spec.get("releaseName") or (f"{target}-{key.name}" if target and key.kind == "HelmRelease" else key.name)
            for namespace in (target or key.namespace, spec.get("storageNamespace") or key.namespace):
                self._installers.setdefault(ObjectKey(RELEASE, namespace, name), key)

    def release_of(self, key: ObjectKey) -> ObjectKey | None:
        """The Helm release of an object. One that a HelmRelease or a HelmChart of K3s installs has the key of that object."""
        manifest = self._index.objects[key]
        if is_exposed_by_hand(manifest):
            return None
        labels, annotations = ObjectMeta(manifest).labels, ObjectMeta(manifest).annotations
        if installer := self._by_flux_label("HelmRelease", "helm", manifest):
            return installer
        if name := annotations.get("meta.helm.sh/release-name"):
            release = ObjectKey(RELEASE, annotations.get("meta.helm.sh/release-namespace", key.namespace), name)
        elif key.kind in ("Secret", "ConfigMap") and labels.get("owner") == "helm" and "name" in labels:
            release = ObjectKey(RELEASE, key.namespace, labels["name"])
        else:
            return None
        return self._installers.get(release, release)

    def source_of(self, key: ObjectKey) -> ObjectKey | None:
        """The Kustomization or the Application that applies an object, or that applies its HelmRelease."""
        manifest = self._index.objects[key]
        if is_exposed_by_hand(manifest):
            return None
        found = self._by_flux_label("Kustomization", "kustomize", manifest) or self._listed_by.get(key) or self._application_of(key, manifest)
        release = None if found or key.kind in DEPLOYER_KINDS else self.release_of(key)
        return self.source_of(release) if release is not None and release.kind != RELEASE else found

    def nearest(self, key: ObjectKey) -> ObjectKey | None:
        """The Helm release of an object, or else its Kustomization or Application."""
        return self.release_of(key) or self.source_of(key)

    def installation_of(self, key: ObjectKey) -> Hashable:
        """What a workload was installed with: its Helm release, or the instance that its labels name. Otherwise its own key."""
        if release := self.release_of(key):
            return release
        labels, source = ObjectMeta(self._index.objects[key]).labels, self.source_of(key)
        instance = labels.get(INSTANCE)
        # Argo CD can set this label on everything that an Application deploys.
        is_of_a_chart = labels.get("app.kubernetes.io/managed-by") == "Helm" or "helm.sh/chart" in labels  # that of Grafana sets only the second
        if instance and (source is None or instance != source.name or is_of_a_chart):
            return key.namespace, instance
        return key

    def of(self, key: ObjectKey) -> list[ObjectKey]:
        """The objects that deploy an object: a Kustomization or an Application, and then a HelmRelease or a HelmChart."""
        return [found for found in (self.source_of(key), self.release_of(key)) if found is not None and found.kind != RELEASE]

    def _by_flux_label(self, kind: str, group: str, manifest: Object) -> ObjectKey | None:
        labels = ObjectMeta(manifest).labels
        key = ObjectKey(kind, labels.get(f"{group}.toolkit.fluxcd.io/namespace", ""), labels.get(f"{group}.toolkit.fluxcd.io/name", ""))
        return key if key in self._index.objects else None

    def _application_of(self, key: ObjectKey, manifest: Object) -> ObjectKey | None:
        """Argo CD marks its objects with an annotation or a label. An Application that has not listed its objects yet is known by its namespace."""
        tracked = ObjectMeta(manifest).annotations.get("argocd.argoproj.io/tracking-id") or ObjectMeta(manifest).labels.get(
            "argocd.argoproj.io/instance"
        )
        if tracked:
            return self._applications.get(tracked.partition(":")[0].rpartition("_")[2])
        candidates = self._by_destination.get(key.namespace, []) if key in self._index.workloads else []
        named = self._applications.get(ObjectMeta(manifest).labels.get(INSTANCE, key.name))
        return candidates[0] if len(candidates) == 1 else named if named in candidates else None


def deployer_of(manifest: Object, kind: str = "Kustomization") -> ObjectKey | None:
    """The object of Flux that has deployed this one (facts/flux#labels)."""
    labels, group = ObjectMeta(manifest).labels, group_and_kind(kind)[0]
    return ObjectKey(kind, labels.get(f"{group}/namespace", ""), labels[f"{group}/name"]) if labels.get(f"{group}/name") else None
