"""How Argo CD compares live objects with Git, and syncs them.

Reproduces facts/argo-cd#drift-on-resume, facts/simplifications#argo-cd, facts/argo-cd#partial-syncs and
facts/argo-cd#leftovers-of-the-last-operation.
"""

from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from portkey_migrate.lab.controllers.controller import Controller, is_active, key_of
from portkey_migrate.lab.environment import with_server_defaults
from portkey_migrate.lab.initial_objects import make
from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.objects.store import Object
from portkey_migrate.lab.world import Simulation

NAMESPACE = "argocd"
TRACKING = "argocd.argoproj.io/tracking-id"
OPTIONS = "argocd.argoproj.io/sync-options"
REFRESH = "argocd.argoproj.io/refresh"
FINALIZER = "resources-finalizer.argocd.argoproj.io"


# ---- comparison ----
# Compares live objects with Git. An object is Synced if all fields from Git match; other fields are not compared.

#: The order in which a sync applies the kinds (gitops-engine), for the kinds of the lab's apps.
ORDER = (
    "Namespace", "ResourceQuota", "Secret", "ConfigMap", "PersistentVolume", "PersistentVolumeClaim", "Service", "Deployment", "StatefulSet",
    "CronJob", "Ingress", "PodDisruptionBudget",
)  # fmt: skip


class Resource(NamedTuple):
    """One line of `status.resources`."""

    kind: str
    namespace: str
    name: str
    status: str  # Synced or OutOfSync
    health: str  # "" for a kind without health
    prune: bool  # live and tracked, but not in Git any more
    desired: Object | None

    def line(self) -> Object:
        """The line for status.resources, without `hook` and similar fields."""
        kind, health = KINDS[self.kind], self.health and {"status": self.health}
        fields = {**self.selector, "status": self.status, "version": kind.version, "health": health, "requiresPruning": self.prune}
        return {name: value for name, value in fields.items() if value}

    @property
    def selector(self) -> Object:
        group = KINDS[self.kind].group
        return {**({"group": group} if group else {}), "kind": self.kind, "namespace": self.namespace, "name": self.name}


def tracking_id(app: str, kind: str, namespace: str, name: str) -> str:
    return f"{app}:{KINDS[kind].group}/{kind}:{namespace}/{name}"


def contains(live: Any, desired: Any) -> bool:
    """Whether `live` has all values of `desired`. Lists are compared item by item. An API server drops empty ones, such as `labels: {}`."""
    if live is None and desired in ({}, []):
        return True
    if isinstance(desired, dict):
        return isinstance(live, dict) and all(contains(live.get(key), value) for key, value in desired.items())
    if isinstance(desired, list):
        return isinstance(live, list) and len(live) == len(desired) and all(map(contains, live, desired, strict=True))
    return bool(live == desired)


def overlay(live: Any, desired: Any) -> Any:
    """The live object with the fields from Git, as after a forced server-side apply. Other fields stay."""
    if isinstance(desired, dict) and isinstance(live, dict):
        return {**live, **{key: overlay(live.get(key), value) for key, value in desired.items()}}
    if isinstance(desired, list) and isinstance(live, list) and len(live) == len(desired):
        return [overlay(a, b) for a, b in zip(live, desired, strict=True)]
    return desired


def with_tracking(app: str, manifest: Object, namespace: str) -> Object:
    """A manifest as it is applied: with its namespace and the tracking annotation."""
    metadata = dict(manifest["metadata"])
    if KINDS[manifest["kind"]].namespaced:
        metadata.setdefault("namespace", namespace)
    annotations = {**metadata.get("annotations", {}), TRACKING: tracking_id(app, manifest["kind"], metadata.get("namespace", ""), metadata["name"])}
    return {**manifest, "metadata": {**metadata, "annotations": annotations}}


def compare(
    app: str, manifests: Iterable[Object], namespace: str, live: Callable[[str, str, str], Object | None], objects: Iterable[Object]
) -> list[Resource]:
    """All resources of an app, in the order of a sync. `objects`: the live ones in its namespace; those with its tracking annotation count."""
    out: list[Resource] = []
    in_git: set[tuple[str, str, str]] = set()
    for manifest in manifests:
        desired = with_tracking(app, manifest, namespace)
        metadata = desired["metadata"]
        ref = (desired["kind"], metadata.get("namespace", ""), metadata["name"])
        in_git.add(ref)
        current = live(*ref)
        in_sync = current is not None and is_active(current) and contains(current, desired)
        out.append(Resource(*ref, "Synced" if in_sync else "OutOfSync", health(current, ref[0]), prune=False, desired=desired))
    for one in objects:
        ref = (one["kind"], one["metadata"].get("namespace", ""), one["metadata"]["name"])
        is_tracked = one["metadata"].get("annotations", {}).get(TRACKING) == tracking_id(app, *ref)
        if is_tracked and ref not in in_git:
            out.append(Resource(*ref, "OutOfSync", health(one, ref[0]), prune=True, desired=None))
    return sorted(out, key=lambda one: (_sync_order(one.kind), one.namespace, one.name))


def health(live: Object | None, kind: str) -> str:
    """Argo CD's health status. A Deployment scaled to 0 is Healthy (facts/argo-cd#drift-on-resume)."""
    if live is None:
        return "Missing"
    if kind in ("Deployment", "StatefulSet"):
        replicas, status = int(live["spec"].get("replicas", 1)), live.get("status", {})
        observed = status.get("observedGeneration", 0) >= live["metadata"].get("generation", 1)
        return "Healthy" if observed and int(status.get("readyReplicas", 0)) >= replicas else "Progressing"
    if kind == "Ingress":
        return "Healthy" if live.get("status", {}).get("loadBalancer", {}).get("ingress") else "Progressing"
    return "Healthy" if kind == "Service" else ""


def overall_health(resources: Iterable[Resource]) -> str:
    statuses = {one.health for one in resources}
    return next((word for word in ("Missing", "Degraded", "Progressing") if word in statuses), "Healthy")


def _sync_order(kind: str) -> int:
    return ORDER.index(kind) if kind in ORDER else len(ORDER)


# ---- sync ----
# Runs one operation of an Application: applies and prunes resources, and writes the result.


def select_resources(resources: Iterable[Resource], selectors: list[Object] | None) -> list[Resource]:
    """The resources of an operation: all, or those in its `resources`."""
    if not selectors:
        return list(resources)
    selected = {(one.get("group", ""), one["kind"], one.get("namespace", ""), one["name"]) for one in selectors}
    return [one for one in resources if selected & {(KINDS[one.kind].group, one.kind, namespace, one.name) for namespace in (one.namespace, "")}]


def apply(
    world: Simulation, controller: Controller, resources: Iterable[Resource], *, prune: bool, options: Iterable[str], dry: bool
) -> tuple[list[Object], list[str]]:
    """Applies the resources in the order of their kinds. Returns the results and the failures.

    A failure does not stop it (facts/argo-cd#partial-syncs).
    """
    results: list[Object] = []
    failed: list[str] = []
    for one in resources:
        name = f"{KINDS[one.kind].singular}/{one.name}"
        status, message = "Synced", f"{name} serverside-applied"
        if dry:
            message = f"{name} created (dry run)"
        elif one.prune and prune:
            _prune(world, controller, one)
            status = "Pruned"
        elif not one.prune and (error := _apply(world, controller, one, options)):
            failed.append(error)
            status, message = "SyncFailed", error
        results.append({**one.selector, "version": KINDS[one.kind].version, "syncPhase": "Sync", "status": status, "message": message})
    return results, failed


def _apply(world: Simulation, controller: Controller, one: Resource, options: Iterable[str]) -> str:
    if not world.store.serves(controller.cluster, one.kind):
        where = f"The Kubernetes API could not find {KINDS[one.kind].group}/{one.kind} for requested resource {one.namespace}/{one.name}"
        return f'{where}. Make sure the "{one.kind}" CRD is installed on the destination cluster.'
    if one.namespace and controller.get(world, "Namespace", "", one.namespace) is None:
        if "CreateNamespace=true" not in options:
            return f'namespaces "{one.namespace}" not found'
        make(world, controller.cluster, {"kind": "Namespace", "metadata": {"name": one.namespace}}, controller.by)
    if apply_manifest(world, controller, one.desired or {}):
        return ""
    return f'{KINDS[one.kind].resource} "{one.name}" is forbidden: namespace {one.namespace} is being terminated'


def apply_manifest(world: Simulation, controller: Controller, manifest: Object) -> bool:
    """Creates the object, or gives the live one the fields of the manifest. False if its namespace accepts no new object."""
    live = controller.get(world, manifest["kind"], *key_of(manifest))
    if live is None:
        return controller.create(world, manifest["kind"], with_server_defaults(world, controller.cluster, manifest)) is not None
    if (updated := overlay(live, manifest)) != live:
        controller.replace(world, updated)
    return True


def _prune(world: Simulation, controller: Controller, one: Resource) -> None:
    live = controller.get(world, one.kind, one.namespace, one.name)
    if live is not None and "Prune=false" not in live["metadata"].get("annotations", {}).get(OPTIONS, ""):
        controller.delete(world, live)
