"""The ApplicationSet controller: creates Applications from a template, and reverts other changes to them.

Reproduces facts/argo-cd#changes-to-generated-applications and facts/simplifications#argo-cd.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

from portkey_migrate.lab.argocd import FINALIZER, NAMESPACE
from portkey_migrate.lab.controllers import Controller, Key, Object, is_active, new_or_old, owner_name, owner_reference
from portkey_migrate.lab.environment import environment_of

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation
#: Annotations that the ApplicationSet controller always keeps (applicationset_controller.go, defaultPreservedAnnotations).
_PRESERVED = ("notified.notifications.argoproj.io", "argocd.argoproj.io/refresh", "argocd.argoproj.io/hydrate")


class ApplicationSets(Controller):
    """Handles all ApplicationSets of one cluster."""

    name = "argocd-applicationset-controller"
    kinds = frozenset({"ApplicationSet", "Application"})

    def affected_keys(self, world: Simulation, kind: str, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        obj = new_or_old(old, new)
        if kind == "ApplicationSet":
            yield (obj["metadata"]["name"],), 0.03
            return
        appset = owner_name(obj, "ApplicationSet")
        if appset and (old is None or new is None or _comparable_fields(old) != _comparable_fields(new)):
            delay = world.rng(f"{self.cluster}/argocd/reverts").uniform(0.019, 0.06)
            # A deleted Application is created again after its cascading deletion (measured: 5.3 s with its Namespace).
            yield (appset,), delay if new is not None else 0.5

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        del now
        appset = self.get(world, "ApplicationSet", NAMESPACE, key[0])
        if appset is None or not is_active(appset):
            return None
        policy = appset["spec"].get("syncPolicy", {})
        mode = policy.get("applicationsSync", "sync")
        expected = {application["metadata"]["name"]: application for application in self._render(world, appset)}
        for name, desired in expected.items():
            current = self.get(world, "Application", NAMESPACE, name)
            if current is None:
                self.create(world, "Application", desired)
            elif is_active(current) and mode != "create-only" and owner_name(current, "ApplicationSet") == key[0]:
                self._restore(world, appset, current, desired)
        if mode in ("sync", "create-delete"):
            for application in list(self.list(world, "Application", NAMESPACE)):
                if owner_name(application, "ApplicationSet") == key[0] and application["metadata"]["name"] not in expected and is_active(application):
                    self.delete(world, application)
        return None

    def _render(self, world: Simulation, appset: Object) -> Iterable[Object]:
        keeps_resources = appset["spec"].get("syncPolicy", {}).get("preserveResourcesOnDeletion")
        for values in self._elements(world, appset):
            render = _fill_template(appset["spec"]["template"], values)
            metadata = {**render["metadata"], "namespace": NAMESPACE, "ownerReferences": [owner_reference(appset)]}
            if not keeps_resources:
                metadata["finalizers"] = [FINALIZER]
            yield {"metadata": metadata, "spec": render["spec"]}

    def _elements(self, world: Simulation, appset: Object) -> Iterable[Mapping[str, str]]:
        for generator in appset["spec"]["generators"]:
            yield from generator.get("list", {}).get("elements", ())
            git = generator.get("git")
            if git:
                for path in sorted(environment_of(world).git.revisions.get(git["revision"], {})):
                    yield {"name": path.rpartition("/")[2], "path": path}

    def _restore(self, world: Simulation, appset: Object, current: Object, desired: Object) -> None:
        """Reverts all that the ApplicationSet does not ignore, including a paused sync (facts/argo-cd#changes-to-generated-applications)."""
        spec: Any = desired["spec"]
        for pointer in _ignored_pointers(appset):
            spec = _with_live_value(spec, current["spec"], pointer.strip("/").split("/")[1:])
        metadata = dict(current["metadata"])
        annotations = metadata.get("annotations", {})
        metadata["annotations"] = {
            **{key: annotations[key] for key in _preserved_annotations(appset) if key in annotations},
            **desired["metadata"].get("annotations", {}),
        }
        metadata["labels"] = dict(desired["metadata"].get("labels", {}))
        metadata["finalizers"] = list(desired["metadata"].get("finalizers", ()))
        self.replace(world, {**current, "metadata": metadata, "spec": spec})


def _comparable_fields(app: Object) -> tuple[Any, ...]:
    metadata = app["metadata"]
    return app["spec"], metadata.get("labels"), metadata.get("annotations"), metadata.get("finalizers"), is_active(app)


def _fill_template(value: Any, values: Mapping[str, str]) -> Any:
    """Fills in a template with `{{.name}}` and similar fields."""
    if isinstance(value, str):
        for key, item in values.items():
            value = value.replace("{{." + key + "}}", item)
        return value
    if isinstance(value, Mapping):
        return {key: _fill_template(item, values) for key, item in value.items()}
    return [_fill_template(application, values) for application in value] if isinstance(value, list) else value


def _with_live_value(spec: Any, live: Any, path: list[str]) -> Any:
    """A spec with the live value at a path, or without that path if there is none."""
    key, *rest = path
    out = dict(spec)
    if rest:
        out[key] = _with_live_value(out.get(key, {}), (live or {}).get(key, {}), rest)
    elif live is not None and key in live:
        out[key] = live[key]
    else:
        out.pop(key, None)
    return out


def _ignored_pointers(appset: Object) -> list[str]:
    """The JSON pointers in `ignoreApplicationDifferences`."""
    return [pointer for rule in appset["spec"].get("ignoreApplicationDifferences", ()) for pointer in rule.get("jsonPointers", ())]


def _preserved_annotations(appset: Object) -> list[str]:
    """The annotations that stay on an Application of the ApplicationSet."""
    return [*_PRESERVED, *appset["spec"].get("preservedFields", {}).get("annotations", ())]
