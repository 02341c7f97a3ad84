"""What a Kustomization of K3s becomes on Talos: it keeps the owner's path, and patches take out what Talos must not get from there."""

import json
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import chain, product, takewhile
from typing import Any

from portkey_migrate.apps.gitops.engine import installed_apps
from portkey_migrate.apps.gitops.flux.objects import KUSTOMIZATION, RELEASE, applied_by, is_source, needs_of
from portkey_migrate.apps.gitops.patches import DELETION, REMOVED, name_pattern, removals
from portkey_migrate.apps.gitops.staying import CHILDREN, divide
from portkey_migrate.apps.platform.carried import carried_settings, release_overrides
from portkey_migrate.core import yaml_writer
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import WORKLOADS
from portkey_migrate.core.model import Task, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind, is_kubernetes_group
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.deployers import K3S_CHART
from portkey_migrate.inspection.assignment.objects import Object, short_kind
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.objects.object_rules import is_unknown
from portkey_migrate.inspection.platform.fates import Fates
from portkey_migrate.inspection.platform.origins import is_helm_revision
from portkey_migrate.inspection.workloads.jobs import has_run_once
from portkey_migrate.inspection.workloads.pod_security import ENFORCE

#: Ends the name of a Kustomization that deploys other Kustomizations on K3s. Talos can have a root with the same name.
PARENT_SUFFIX = "-talos"
_WITHOUT_DEPENDENCIES = {"target": {"kind": RELEASE}, "patch": '[{"op": "add", "path": "/spec/dependsOn", "value": []}]'}
#: Talos' folder lists each Kustomization itself. A ReplicationDestination would restore an old backup. Only K3s has the other two kinds.
_NEVER = (KUSTOMIZATION, "ReplicationDestination", K3S_CHART, "HelmChartConfig")
#: Kustomize gives them no prefix and no suffix.
_NEVER_RENAMED = ("Namespace", "CustomResourceDefinition", "APIService")


def is_our_patch(patch: Object) -> bool:
    return patch == _WITHOUT_DEPENDENCIES or "kind: Any," in patch["patch"] or REMOVED in patch["patch"]


class _Names:
    """The names by which patches find the objects of a Kustomization. They see names and namespaces as Git has them (facts/flux#patches)."""

    def __init__(self, spec: Object, contents: Iterable[ObjectKey] = ()) -> None:
        """The `kustomization.yaml` in Git can add a prefix and a suffix too. It is not read, but all its objects then have them."""
        self._spec = spec
        renamed = [key for key in contents if key.kind not in _NEVER_RENAMED]
        self._taken = {(key.kind, self._in_git(key)) for key in renamed}
        words = [self._in_git(key).split("-") for key in renamed]
        before_hashes = [self._in_git(key).split("-")[::-1] for key in renamed if key.kind not in ("ConfigMap", "Secret")]
        self._prefixes, self._suffixes = (_common_words(names) for names in (words, before_hashes))

    def _in_git(self, key: ObjectKey) -> str:
        return key.name.removeprefix(self._spec.get("namePrefix", "")).removesuffix(self._spec.get("nameSuffix", ""))

    def of(self, key: ObjectKey) -> list[str]:
        """Each name that Git may have for an object, and that no other object has."""
        own = self._in_git(key)
        words = own.split("-")
        cuts = product(range(self._prefixes + 1), range(self._suffixes + 1))
        shorter = ("-".join(words[start : len(words) - end]) for start, end in cuts if key.kind not in _NEVER_RENAMED)
        return [*dict.fromkeys([own, *(name for name in shorter if name and (key.kind, name) not in self._taken)])]


def _common_words(names: Sequence[Sequence[str]]) -> int:
    """The number of words with which all these names begin. Each keeps its last one, and a single name shows none."""
    columns = zip(*(words[:-1] for words in names), strict=False) if len(names) > 1 else ()
    return sum(1 for _ in takewhile(lambda column: len({*column}) == 1, columns))


def _target(key: ObjectKey, among: Collection[ObjectKey], names: _Names) -> dict[str, str]:
    """Git can lack the namespace, so that is named only to tell two objects apart."""
    is_ambiguous = any((other.kind, other.name) == (key.kind, key.name) for other in among if other != key)
    return {"kind": group_and_kind(key.kind)[1], "name": "|".join(names.of(key)), **({"namespace": key.namespace} if is_ambiguous else {})}


def _removals(keys: Sequence[ObjectKey], fates: Fates, names: _Names) -> Iterator[Object]:
    """The patches for each of these objects whose copy lacks a request for an address."""
    for key in keys:
        if paths := fates.address_requests(key):
            yield from removals(_target(key, keys, names), paths)


def _obstacle_to_taking_out(keys: Iterable[ObjectKey], fates: Fates) -> str:
    """Helm deletes an object of the copied revision that a post-renderer takes out, and fails for one whose kind Talos lacks."""
    definitions = fates.assignment.index.of_kind("CustomResourceDefinition")
    lacking = {key.name.partition(".")[2] for key in definitions if fates.of(key).way == "stays"}
    for key in keys:
        if key.kind in CHILDREN or fates.of(key).way == "replaced" or group_and_kind(key.kind)[0] in lacking:
            return f"Flux cannot take {short_kind(key)} {key.name} out of its release. Upgrade that with its script in talos/helm/"
    return ""


class Kustomizations:
    """The Kustomizations of K3s, and which of their objects Talos gets from Git."""

    def __init__(
        self,
        assignment: Assignment,
        installed: Collection[str],
        of_talos: Collection[ObjectKey] = (),
        tasks: Sequence[Task] = (),
        held_back: Collection[ObjectKey] = (),
        fates: Fates | None = None,
    ) -> None:
        """`installed`: the apps that Talos has from elsewhere. `of_talos`: the objects that the operator's own Kustomizations deploy there.

        `tasks`: Flux takes over the releases and settings that these have brought. The commit of an app leaves those to `git-takes-over`.
        `held_back`: the HelmReleases that would start an installed app too early. `fates`: if one of the tasks copies the platform.
        """
        of_installed = {name: [key for key in app.deployed_by if key.kind == RELEASE] for name, app in assignment.apps.items() if name in installed}
        releases = (*assignment.keys("platform", RELEASE), *chain.from_iterable(of_installed.values()))
        of_platform = (key for key in releases if tasks and key not in held_back)
        self.overrides = {key: values for key in of_platform if (values := release_overrides(tasks, assignment.objects[key])) is not None}
        self.fates = fates
        #: The HelmReleases of the platform that Flux on Talos must not get, each with the reason.
        self.obstacles: dict[ObjectKey, str] = {}
        #: The objects that a post-renderer takes out of the others, each with the reason.
        self.taken_out: dict[ObjectKey, Mapping[ObjectKey, str]] = {}
        if fates is not None:
            for key in (key for key in assignment.keys("platform", RELEASE) if key not in self.overrides):
                rendered = [other for other in fates.deployed_by(key) if not is_helm_revision(assignment.objects[other])]
                left_out, obstacle = divide(fates, rendered or fates.deployed_by(key))
                self.obstacles[key] = obstacle or _obstacle_to_taking_out(left_out, fates)
                self.taken_out[key] = left_out
            self.overrides |= {key: {} for key, obstacle in self.obstacles.items() if not obstacle}
        #: The installed apps whose release Flux takes over.
        self._taken_over = {name for name, keys in of_installed.items() if keys and self.overrides.keys() >= set(keys)}
        self.carried = carried_settings(tasks) | self.overrides.keys()
        if fates is not None:  # such as the Schedules of a Velero that the owner carries
            self.carried |= fates.last | {key for key in fates.staying if fates.of(key).suits_git}
        self.assignment, self._installed, self.of_talos = assignment, installed, of_talos
        self.by_key = {key: OnTalos(key, assignment.objects[key], self) for key in assignment.index.of_kind(KUSTOMIZATION)}

    def apps_of(self, key: ObjectKey) -> list[str]:
        place = self.assignment.places.get(key)
        return [name for name in (place.apps if place is not None else ()) if name not in self._installed]

    def is_taken_over(self, key: ObjectKey) -> bool:
        """Whether it stands beside the release of an installed app that Flux takes over. A rollback suspends only that release."""
        place = self.assignment.places.get(key)
        is_passive = key.kind not in (*WORKLOADS, "PersistentVolumeClaim", "PersistentVolume")
        return is_passive and place is not None and bool(place.apps) and self._taken_over.issuperset(place.apps)

    @cached_property
    def settings(self) -> set[ObjectKey]:
        """The objects of no app that both clusters have."""
        releases = (key for key in self.assignment.index.of_kind(RELEASE) if self.apps_of(key))
        return {*self.carried, *needs_of([*self.by_key, *releases, *self.overrides], self.assignment)}


def read_kustomizations(context: Context) -> Kustomizations:
    """Hundreds of apps can ask about one Kustomization."""
    assignment = read_assignment(context, context.app)
    return context.remembered(f"Kustomizations of {id(assignment)}", lambda: Kustomizations(assignment, installed_apps(context)))


@dataclass
class OnTalos:
    """One Kustomization of K3s."""

    key: ObjectKey
    manifest: Object
    among: Kustomizations
    applied: Collection[ObjectKey] = ()  # what it has applied on Talos. Flux would prune that if a patch took it out

    def beside(self, copy: Object | None) -> OnTalos:
        """The same, for a Talos that has this copy of it."""
        return replace(self, applied=set(applied_by(copy))) if copy is not None else self

    @cached_property
    def contents(self) -> list[ObjectKey]:
        return applied_by(self.manifest)

    @cached_property
    def _names(self) -> _Names:
        return _Names(self.manifest["spec"], self.contents)

    @cached_property
    def is_parent(self) -> bool:
        return any(key.kind == KUSTOMIZATION for key in self.contents)

    @property
    def key_on_talos(self) -> ObjectKey:
        return self.key._replace(name=self.key.name + PARENT_SUFFIX) if self.is_parent else self.key

    @cached_property
    def runs_apps(self) -> bool:
        return bool(self.among.apps_of(self.key))

    @property
    def runs_platform(self) -> bool:
        """Whether it has a release or a workload that the tasks bring."""
        return any(key in self.among.overrides or (key.kind in WORKLOADS and key in self.among.carried) for key in self.kept)

    @property
    def is_paused_by_a_move(self) -> bool:
        """Whether a suspension on K3s can be that of a move. Any other was suspended by its owner."""
        return any(self.key in app.deployed_by for app in self.among.assignment.apps.values()) or self.runs_apps

    @cached_property
    def _runs_only_apps(self) -> bool:
        return (
            self.runs_apps
            and not self.is_parent
            and not any((key.kind == RELEASE or key in self.among.assignment.platform) and not self.among.apps_of(key) for key in self.contents)
        )

    @cached_property
    def left_out(self) -> set[ObjectKey]:
        return {key for key in self.contents if key not in self.applied and not self._is_wanted(key)}

    @cached_property
    def kept(self) -> list[ObjectKey]:
        return sorted({*self.contents, *self.applied} - self.left_out)

    def _is_wanted(self, key: ObjectKey) -> bool:
        """An unassigned workload in the Kustomization of an app stays in, and keeps that suspended until the plan decides."""
        assignment = self.among.assignment
        place = assignment.places.get(key)
        is_on_a_node = key.kind == "PersistentVolume" and {"local", "hostPath"} & {*(value_at(assignment.objects.get(key), "spec") or ())}
        could_overwrite_data = has_run_once(key, assignment.objects.get(key)) and (self.runs_apps or self.among.apps_of(key))
        if key.kind in _NEVER or is_on_a_node or could_overwrite_data or (place is not None and place.assignment == "left-behind"):
            return False
        # No rollback suspends a Kustomization without apps, which would then create the backup with the repository of K3s.
        if (key in self.among.of_talos and not self._runs_only_apps) or (key.kind == "ReplicationSource" and not self.runs_apps):
            return False
        if self.among.apps_of(key) or key in self.among.settings or self.among.is_taken_over(key) or key.kind == "Namespace" or is_source(key):
            return True
        if place is None:  # such as a Job that has deleted itself, or a kind that `migrate` does not list
            return self._runs_only_apps or key.kind == "Endpoints"
        if place.assignment == "unassigned":
            return self.runs_apps and (not self.is_parent if assignment.is_essential(key) else not is_unknown(key.kind))
        return self._runs_only_apps and not place.apps and is_kubernetes_group(group_and_kind(key.kind)[0])

    @cached_property
    def own_patches(self) -> list[Object]:
        """The owner's patches, without those for kinds of which Talos gets nothing. They can hold secret values."""
        gone = {group_and_kind(kind)[1] for kind in {key.kind for key in self.left_out} - {key.kind for key in self.kept}}
        return [patch for patch in value_at(self.manifest, "spec.patches") or () if value_at(patch, "target.kind") not in gone]

    def patches_in_effect(self, manifest: Object) -> list[Object]:
        """The owner's patches in the Kustomization of either cluster, without those for kinds that Talos has not applied."""
        absent = {group_and_kind(kind)[1] for kind in {key.kind for key in self.contents} - {key.kind for key in self.applied}}
        patches = (patch for patch in value_at(manifest, "spec.patches") or () if value_at(patch, "target.kind") not in absent)
        return [patch for patch in patches if not is_our_patch(patch)]

    def differences(self, profiles: Mapping[str, str] | None = None) -> dict[str, Any]:
        """The fields of `spec` that differ from K3s. None: Talos does not have the field. `profiles`: of Pod Security, by namespace.

        A dependency is a part of the platform, which Talos has by now, or another app, which can still be on K3s.
        """
        spec, objects = self.manifest["spec"], self.among.assignment.objects
        depends = any(key.kind == RELEASE and value_at(objects.get(key), "spec.dependsOn") for key in self.kept)
        deletions = ({"target": target, "patch": DELETION} for target in self._targets_to_delete())
        wanted = {
            "dependsOn": [],
            "patches": [
                *self.own_patches,
                *deletions,
                *self._overrides(),
                *self._without_addresses(),
                *self._labels(profiles or {}),
                *([_WITHOUT_DEPENDENCIES] if depends else []),
            ],
            "healthChecks": [check for check in spec.get("healthChecks") or () if self._deploys(check)],
        }
        return {field: value or None for field, value in wanted.items() if value != (spec.get(field) or [])}

    def _overrides(self) -> Iterator[Object]:
        """The patches that give releases of the platform the values that the plan has for Talos."""
        for key in (key for key in self.kept if self.among.overrides.get(key)):
            patch = {"apiVersion": "v1", "kind": "Any", "metadata": {"name": "any"}, "spec": {"values": self.among.overrides[key]}}
            yield {"target": _target(key, self.kept, self._names), "patch": yaml_writer.value(patch)}

    def _without_addresses(self) -> Iterator[Object]:
        """The patches that keep the requests for K3s' addresses out of the copied platform.

        Those for a HelmRelease are its post-renderer, which also takes out the objects that stay.
        """
        fates = self.among.fates
        if fates is None:
            return
        yield from _removals(self.kept, fates, self._names)
        for key in (key for key in self.kept if key.kind == RELEASE):
            deployed = fates.deployed_by(key)
            targets = (_target(other, deployed, _Names({})) | {"name": name_pattern(other.name)} for other in self.among.taken_out.get(key, ()))
            deletions = ({"target": target, "patch": DELETION} for target in targets)
            if patches := [*deletions, *_removals(deployed, fates, _Names({}))]:
                renderer = {"kustomize": {"patches": patches}}
                is_first = not value_at(fates.assignment.objects.get(key), "spec.postRenderers")
                operation = {"op": "add", "path": "/spec/postRenderers" + ("" if is_first else "/-"), "value": [renderer] if is_first else renderer}
                yield {"target": _target(key, self.kept, self._names), "patch": json.dumps([operation])}

    def _labels(self, profiles: Mapping[str, str]) -> Iterator[Object]:
        """The patches that keep the owner's namespaces privileged. Flux removes a label of `kubectl` that Git lacks (facts/flux#drift)."""
        for name in (key.name for key in self.kept if key.kind == "Namespace" and profiles.get(key.name) == "privileged"):
            patch = {"apiVersion": "v1", "kind": "Any", "metadata": {"name": "any", "labels": {ENFORCE: profiles[name]}}}
            yield {"target": {"kind": "Namespace", "name": name}, "patch": yaml_writer.value(patch)}

    def _deploys(self, reference: Mapping[str, str]) -> bool:
        assignment = self.among.assignment
        key = assignment.index.find(reference["kind"], reference.get("namespace", self.key.namespace), reference["name"])
        return key is not None and (key in self.kept or assignment.deployers.release_of(key) in self.kept)

    def _targets_to_delete(self) -> Iterator[dict[str, str]]:
        """Beside apps, objects are named, so that a later commit can add others of their kind."""
        spec, kept_kinds, kept_names = self.manifest["spec"], {key.kind for key in self.kept}, {(key.kind, key.name) for key in self.kept}
        names: dict[tuple[str, str], dict[str, None]] = {}
        for key in sorted(self.left_out):
            place = (key.kind, key.namespace if (key.kind, key.name) in kept_names else "")
            names.setdefault(place, {}).update(dict.fromkeys(map(name_pattern, self._names.of(key))))
        for (kind, namespace), patterns in names.items():
            group, short_kind = group_and_kind(kind)
            is_named = kind in kept_kinds or (self.runs_apps and (kind == RELEASE or is_kubernetes_group(group)))
            with_variable = [r".*\$\{.*"] if spec.get("postBuild") and kind in (*WORKLOADS, RELEASE) else []
            target = {"group": group, "kind": short_kind, "namespace": namespace, "name": "|".join([*patterns, *with_variable]) if is_named else ""}
            yield {field: value for field, value in target.items() if value}
