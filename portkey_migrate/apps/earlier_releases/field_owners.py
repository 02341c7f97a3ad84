"""Decides who gets each field that releases up to 0.4.0 have left with the field manager `portkey-migrate`. Nothing here reads a cluster.

A deployer gets only what it has applied itself. It would delete any other field with its next apply, and the object does not show whether the
owner has removed that field from the manifest, or has set it by hand on K3s.
"""

import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import cached_property
from typing import Any

from portkey_migrate.core.cluster.managed_fields import OUR_MANAGER, Path, as_fields, entries_of, paths_in
from portkey_migrate.core.cluster.names import LAST_APPLIED, MADE_BY
from portkey_migrate.inspection.assignment.objects import Object

#: Sends a JSON patch as a dry run, and returns the resulting object. None: the API server refuses the patch.
DryRun = Callable[[list[dict[str, Any]]], Object | None]

_PREFIX = "portkey-migrate.io/"
_LAST_APPLIED_PATH = ("f:metadata", "f:annotations", f"f:{LAST_APPLIED}")
_GIVEN_TO_HELM = f"{_PREFIX}given-to-helm"
#: With that annotation, a Secret got an entry for Helm that has only this field.
_LABEL_OF_HELM = ("f:metadata", "f:labels", "f:app.kubernetes.io/managed-by")
_HELM = ("helm", "helm-controller")
#: Other programs apply only a part of an object, as cert-manager does with the labels of a Secret.
_DEPLOYERS = ("kubectl", "kubectl-client-side-apply", "kustomize-controller", "argocd-controller", *_HELM)
#: Each key in these is a setting of its own.
_GROUPS = ("f:metadata", "f:labels", "f:annotations", "f:spec", "f:data", "f:binaryData")
#: What a move or a controller sets, so that a manifest is right without it. `*` is any text. These fields keep their manager, because a
#: server-side apply deletes a field without one together with the last field of the deployer beside it.
_IN_NO_MANIFEST: Mapping[str, tuple[str, ...]] = {
    **dict.fromkeys(("Namespace", "PersistentVolume"), ("*",)),  # Pod Security, and the place of the data
    **dict.fromkeys(("Kustomization", "Application", "ReplicationSource"), ("spec*",)),  # patches, inline settings and repositories for Talos
    "PersistentVolumeClaim": ("spec*", "*.volumeType", "*.pv.kubernetes.io/*", "*.volume*.kubernetes.io/*", "*.recurring-job*.longhorn.io/*"),
    "Service": ("spec.loadBalancerIP", "spec.loadBalancerClass", "*.metallb.*", "*.lbipam.cilium.io/*", "*.io.cilium/*"),
    "Ingress": ("spec.ingressClassName",),  # the default class of K3s, or that of the controller on Talos
    "CronJob": ("spec.timeZone",),
    "Secret": ("*.cert-manager.io/*",),
}
_IN_NO_MANIFEST_OF_ANY_KIND = (
    *("metadata.finalizers*", "metadata.ownerReferences*", "*.cnpg.io/*"),
    *("*.app.kubernetes.io/managed-by", "*.kubectl.kubernetes.io/*", "*.meta.helm.sh/*", "*.toolkit.fluxcd.io/*", "*.argocd.argoproj.io/*"),
)
#: A move changes these, and so takes them from the deployer. Without a manager, the next apply gets them back.
_CHANGED_BY_A_MOVE = ("spec.replicas", "spec.suspend", "spec.selector*", "*ontainers?*].image")


@dataclass(frozen=True)
class Leftover:
    """A setting that is in effect, although the deployer has applied the object without it."""

    path: Path
    deletion: list[dict[str, Any]]  # a JSON patch; empty if the API server refuses it

    @property
    def name(self) -> str:
        return text_of(self.path)


@dataclass(frozen=True)
class Repair:
    managers: list[Object] | None  # the new `metadata.managedFields`; None: they are right already
    leftovers: list[Leftover]  # in an order in which each deletion leaves the indexes of the next ones as they are


def _matches(path: Path, patterns: Iterable[str]) -> bool:
    name = text_of(path)
    return any(fnmatchcase(name, pattern) for pattern in patterns)


def _paths_of(entries: Iterable[Object]) -> set[Path]:
    """The API server stores `stringData` as `data`."""
    paths = (path for entry in entries for path in paths_in(entry.get("fieldsV1") or {}))
    return {("f:data", *path[1:]) if path[0] == "f:stringData" else path for path in paths}


@dataclass(frozen=True)
class ManagedObject:
    """An object with its field managers."""

    kind: str
    manifest: Object

    @property
    def _entries(self) -> Sequence[Object]:
        return entries_of(self.manifest)

    @property
    def _annotations(self) -> Mapping[str, str]:
        return self.manifest["metadata"].get("annotations") or {}

    @cached_property
    def _own_entries(self) -> list[Object]:
        return [entry for entry in self._entries if entry.get("manager") == OUR_MANAGER and entry.get("subresource") != "status"]

    @cached_property
    def _marks(self) -> set[Path]:
        """The labels and annotations of `migrate` itself, and the fields around them."""
        own = _paths_of(self._own_entries)
        return own & {start for path in own if path[-1].startswith(f"f:{_PREFIX}") for start in starts_of(path)}

    @cached_property
    def taken(self) -> set[Path]:
        """The fields of the owner that `migrate` manages, or has left without a manager."""
        return (_paths_of(self._own_entries) - self._marks) | self._keys_without_a_manager

    @cached_property
    def _keys_without_a_manager(self) -> set[Path]:
        if self.kind != "Secret" or _GIVEN_TO_HELM not in self._annotations:
            return set()
        keys: set[Path] = {("f:data", f"f:{key}") for key in self.manifest.get("data") or ()}
        return keys - _paths_of(self._entries)

    @property
    def is_copy(self) -> bool:
        """Whether a move has created the object. Of any other object, `migrate` manages only what it has changed."""
        return MADE_BY in self._annotations or f"{_PREFIX}brought" in self._annotations

    @property
    def is_whole_copy(self) -> bool:
        """Whether `migrate` still manages the content with which it has created the object."""
        content = [path for path in self.taken if path[0] != "f:metadata" and self._is_setting(path)]
        return self.is_copy and any(self._is_applied(path) or not self.has_deployer for path in content)

    @cached_property
    def _server_side(self) -> list[Object]:
        applied = (entry for entry in self._entries if entry.get("manager") in _DEPLOYERS and entry.get("operation") == "Apply")
        return [entry for entry in applied if _paths_of([entry]) != {_LABEL_OF_HELM}]

    @cached_property
    def _client_side(self) -> Object | None:
        """The entry of the deployer that keeps its manifest in an annotation. It gets only the fields that an apply has changed."""
        return next((entry for entry in self._entries if entry.get("manager") in _DEPLOYERS and _LAST_APPLIED_PATH in _paths_of([entry])), None)

    @cached_property
    def _last_applied(self) -> Object:
        with suppress(KeyError, ValueError, TypeError):
            manifest = {**json.loads(self._annotations[LAST_APPLIED])}
            return {**manifest, "data": {**(manifest.get("data") or {}), **manifest["stringData"]}} if manifest.get("stringData") else manifest
        return {}

    @property
    def has_deployer(self) -> bool:
        """Whether the object shows what its deployer has applied."""
        return bool(self._server_side or (self._client_side and self._last_applied))

    @property
    def release(self) -> tuple[str, str]:
        """The namespace and the name of its Helm release."""
        return self._annotations.get("meta.helm.sh/release-namespace", ""), self._annotations.get("meta.helm.sh/release-name", "")

    @property
    def follows_its_release(self) -> bool:
        """Without server-side apply, Helm deletes what its last revision had, whoever manages it."""
        return "meta.helm.sh/release-name" in self._annotations and not self.has_deployer

    @cached_property
    def _applied_on_the_server(self) -> set[Path]:
        return {start for path in _paths_of(self._server_side) for start in starts_of(path)}

    def _is_applied(self, path: Path) -> bool:
        return path in self._applied_on_the_server or self._is_applied_on_the_client(path)

    def _is_applied_on_the_client(self, path: Path) -> bool:
        return self._client_side is not None and value_in(self._last_applied, path) is not ABSENT

    def _is_setting(self, path: Path) -> bool:
        """A rollback has given keys of ConfigMaps and Secrets to K3s. Any other change of an existing object was temporary, or is on purpose."""
        if not self.is_copy and path[0] not in ("f:data", "f:binaryData"):
            return False
        return not (self._is_in_no_manifest(path) or _matches(path, _CHANGED_BY_A_MOVE))

    def _is_in_no_manifest(self, path: Path) -> bool:
        return _matches(path, (*_IN_NO_MANIFEST.get(self.kind, ()), *_IN_NO_MANIFEST_OF_ANY_KIND))

    def _unapplied_settings(self) -> set[Path]:
        """The largest parts of the object of which the deployer and all other managers have nothing."""
        others = [entry for entry in self._entries if entry not in self._own_entries]
        shared = {start for path in _paths_of(others) | self._marks for start in starts_of(path)}
        lists = {start[:-1] for path in self.taken for start in starts_of(path) if start[-1].startswith("k:")}

        def stands_alone(part: Path) -> bool:
            is_group = part in lists or part[-1] in _GROUPS
            return not (is_group or part in shared or part[-1].startswith("v:") or self._is_applied(part))

        parts = {next(filter(stands_alone, starts_of(path)), ()) for path in self.taken}
        return {part for part in parts if part and self._is_setting(part) and value_in(self.manifest, part) not in (ABSENT, {}, [])}

    def _leftovers(self, dry_run: DryRun) -> Iterable[Leftover]:
        """A default is back in the result of its deletion."""

        def position(path: Path) -> list[tuple[bool, str | int]]:
            return [(isinstance(place, int), place) for place in places_of(self.manifest, path)]

        for path in sorted(self._unapplied_settings(), key=position, reverse=True):
            patch = deletion(self.manifest, path)
            result = dry_run(patch)
            if result is None or value_in(result, path) != value_in(self.manifest, path):
                yield Leftover(path, patch if result else [])

    def repair(self, dry_run: DryRun) -> Repair:
        """`migrate` keeps what is its own, and the leftovers, so that a repetition finds them again."""
        is_of_helm = self.follows_its_release and any(entry.get("manager") in _HELM for entry in self._entries)
        if not self.taken or not (self.has_deployer or is_of_helm):
            return Repair(None, [])
        leftovers = [] if is_of_helm else list(self._leftovers(dry_run))
        parts = {leftover.path for leftover in leftovers}
        kept = {path for path in self.taken if not parts.isdisjoint(starts_of(path))}
        kept |= {path for path in self.taken if self._is_in_no_manifest(path) and not self._is_applied(path)}
        return Repair(None if kept >= self.taken - self._keys_without_a_manager else self._managers_with(kept | self._marks), leftovers)

    def _managers_with(self, kept: set[Path]) -> list[Object]:
        entries: list[Object] = []
        for entry in self._entries:
            paths = set(paths_in(entry.get("fieldsV1") or {}))
            if entry in self._own_entries:
                paths &= kept
            elif entry is self._client_side:  # `kubectl apply --server-side` and Flux take over the fields of this entry
                paths |= set(filter(self._is_applied_on_the_client, self.taken))
            if paths:
                entries.append({**entry, "fieldsV1": as_fields(paths)})
        return entries


# ---- the places of fields in an object ----


ABSENT = object()


def starts_of(path: Path) -> list[Path]:
    """From the first step to the whole path."""
    return [path[:length] for length in range(1, len(path) + 1)]


def value_in(manifest: Any, path: Path) -> Any:
    """The value at a path, or `ABSENT`."""
    for step in path:
        place = _place_in(manifest, step)
        if place is None:
            return ABSENT
        manifest = manifest[place]
    return manifest


def _place_in(value: Any, step: str) -> str | int | None:
    """The key or the index to which a step leads. An item of a manifest can lack a key that has a default, such as the protocol of a port."""
    if step.startswith("f:"):
        return step[2:] if isinstance(value, Mapping) and value.get(step[2:]) is not None else None
    wanted = json.loads(step[2:])
    items = value if isinstance(value, list) else []
    if step.startswith("k:"):
        defaults = {"protocol": "TCP"} if "protocol" in wanted else {}
        items = [{key: item.get(key, defaults.get(key)) for key in wanted} for item in items]
    return items.index(wanted) if wanted in items else None


def places_of(manifest: Any, path: Path) -> list[str | int]:
    """The keys and indexes of a path that the manifest has."""
    places = (_place_in(value_in(manifest, start[:-1]), start[-1]) for start in starts_of(path))
    return [place for place in places if place is not None]


def deletion(manifest: Mapping[str, Any], path: Path) -> list[dict[str, Any]]:
    """A JSON patch that deletes a field. It fails if another item has got the index since."""
    places = places_of(manifest, path)

    def pointer(*parts: str | int) -> str:
        return "".join("/" + str(part).replace("~", "~0").replace("/", "~1") for part in parts)

    item = max((length for length, step in enumerate(path, 1) if step.startswith("k:")), default=0)
    keys = json.loads(path[item - 1][2:]) if item else {}
    tests = [{"op": "test", "path": pointer(*places[:item], key), "value": value} for key, value in keys.items()]
    return [*tests, {"op": "remove", "path": pointer(*places)}]


def text_of(path: Path) -> str:
    """A path as `spec.template.spec.containers[web].env[TZ]`."""

    def shown(step: str) -> str:
        if step.startswith("f:"):
            return f".{step[2:]}"
        item = json.loads(step[2:])
        return f"[{'/'.join(map(str, item.values())) if isinstance(item, dict) else item}]"

    return "".join(map(shown, path)).removeprefix(".")
