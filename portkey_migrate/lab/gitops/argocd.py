"""The controllers of Argo CD, with their measured behaviour.

Reproduces facts/argo-cd#self-heal, facts/argo-cd#automated-sync-off, facts/argo-cd#resuming-sync, facts/argo-cd#cascading-deletion,
facts/argo-cd#operations, facts/argo-cd#leftovers-of-the-last-operation, facts/argo-cd#changes-to-generated-applications and
facts/simplifications#argo-cd.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from typing import Any

from portkey_migrate.lab.controllers.controller import Controller, Key, ObjectController, is_active, key_of, owner_name, owner_reference
from portkey_migrate.lab.gitops.argocd_sync import (
    FINALIZER,
    NAMESPACE,
    OPTIONS,
    REFRESH,
    TRACKING,
    Resource,
    apply,
    compare,
    overall_health,
    select_resources,
)
from portkey_migrate.lab.objects.store import Object, merge_patch, timestamp
from portkey_migrate.lab.world import Simulation

# ---- Applications ----
# The application controller: compares with Git, heals drift and runs operations, at the measured times.
# Its periodic resync (every 120-180 s) is left out: every change already wakes this controller.

WATCHED = (
    "Namespace", "Secret", "ConfigMap", "PersistentVolumeClaim", "Service", "Deployment", "StatefulSet", "Ingress",
    "PodDisruptionBudget", "ExternalSecret", "ReplicationSource", "ReplicationDestination", "PersistentVolume", "CronJob",
    "Job", "MariaDB", "Alertmanager", "Prometheus", "AutoscalingRunnerSet",
)  # fmt: skip
#: The default back-off of self-heal: 2 s · 3^n after the end of the sync before, at most 300 s; reset 330 s after the last sync.
#: So a change that lasts for a minute can still be reverted later (facts/argo-cd#self-heal).
_HEAL_FIRST_DELAY, _HEAL_FACTOR, _HEAL_MAX_DELAY, _HEAL_RESET_AFTER = 2.0, 3.0, 300.0, 330.0
_HEAL_STEPS = 20  # more than it takes to reach the longest delay; a higher power could overflow


@dataclass
class Running:
    """An operation that is running."""

    operation: Object  # as it really runs
    skips_sync: bool  # the Sync phase is skipped
    apply_at: float
    finish_at: float
    results: list[Object] | None = None
    errors: tuple[str, ...] = ()


@dataclass
class Applications(Controller):
    """Handles all Applications of one cluster."""

    name = "argocd-application-controller"
    kinds = frozenset({"Application", *WATCHED})

    running: dict[str, Running] = field(default_factory=dict)
    last_self_heal: dict[str, tuple[int, float]] = field(default_factory=dict)  # app → number of its last self-heal, time at which that sync ended

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind == "Application":
            yield (obj["metadata"]["name"],), 0.02
            return
        apps = {one["metadata"].get("annotations", {}).get(TRACKING, "").partition(":")[0] for one in (old, new) if one is not None}
        for app in sorted(apps - {""}):
            yield (app,), world.rng(f"{self.cluster}/argocd/looks").uniform(0.05, 0.2)

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        app = self.get(world, "Application", NAMESPACE, key[0])
        if app is None:
            self.running.pop(key[0], None)
            return None
        if not is_active(app):
            return self._delete_resources(world, now, app)
        due = self._remove_refresh_request(world, app)
        if due is not None:
            return due
        app = self.get(world, "Application", NAMESPACE, key[0]) or app
        resources, error = self._compare(world, app)
        if key[0] in self.running:
            return self._continue_operation(world, now, app, resources)
        if app.get("operation"):
            return self._start_operation(world, now, app)
        app = self._write_status(world, now, app, resources, error)
        return None if error else self._sync_automatically(world, now, app, resources)

    # ---- comparison ----

    def _remove_refresh_request(self, world: Simulation, app: Object) -> float | None:
        """Removes the refresh annotation after 0.06 s."""
        if REFRESH not in app["metadata"].get("annotations", {}):
            self.delays.pop(key_of(app), None)
            return None
        if due := self.busy_until(world, key_of(app), 0.06):
            return due
        self.patch(world, app, {"metadata": {"annotations": {REFRESH: None}}})
        return None

    def _compare(self, world: Simulation, app: Object, revision: str = "") -> tuple[list[Resource], str]:
        source, name = app["spec"]["source"], app["metadata"]["name"]
        manifests = world.environment.git.manifests(revision or source["targetRevision"], source["path"])
        if manifests is None:
            return [], f"Failed to load target state: {source['path']}: app path does not exist"
        namespace = app["spec"]["destination"]["namespace"]
        objects = (obj for kind in WATCHED for obj in self.list(world, kind, namespace))
        return compare(name, manifests, namespace, lambda *at: self.get(world, *at), objects), ""

    def _write_status(self, world: Simulation, now: float, app: Object, resources: list[Resource], error: str) -> Object:
        """Writes the status if it has changed; `reconciledAt` changes only with it."""
        old_status = app.get("status", {})
        source = app["spec"]["source"]
        if error:
            new_status: Object = {"sync": {"status": "Unknown"}, "conditions": [{"type": "ComparisonError", "message": error}]}
        else:
            synced = all(one.status == "Synced" for one in resources)
            new_status = {
                "sync": {"status": "Synced" if synced else "OutOfSync", "revision": world.environment.git.commit(source["targetRevision"])},
                "health": {"status": overall_health(resources)},
                "resources": [one.line() for one in resources],
                "conditions": [],
            }
        if all(old_status.get(field) == value for field, value in new_status.items()):
            return app
        return self.replace(world, {**app, "status": {**old_status, **new_status, "reconciledAt": timestamp(now)}})

    # ---- operations ----

    def _start_operation(self, world: Simulation, now: float, app: Object) -> float:
        last_state = app.get("status", {}).get("operationState")
        requested = app["operation"]
        # The controller merges its state into what the last operation left. Unless the same patch clears operationState, the old dryRun and
        # resources are used again, and an old syncResult skips the Sync phase: Succeeded, `no more tasks`.
        # See facts/argo-cd#leftovers-of-the-last-operation and facts/simplifications#argo-cd.
        operation = requested if last_state is None else merge_patch(last_state.get("operation") or {}, requested)
        running = Running(
            operation=operation,
            skips_sync=bool((last_state or {}).get("syncResult")),
            apply_at=now + world.rng(f"{self.cluster}/argocd/applies").uniform(0.05, 0.2),
            finish_at=now + world.latency("argo-operation", self.cluster),
        )
        self.running[app["metadata"]["name"]] = running
        state: Object = {**(last_state or {}), "operation": operation, "phase": "Running", "startedAt": timestamp(now)}
        state.pop("message", None)
        state.pop("finishedAt", None)
        if operation.get("sync") is None:
            running.apply_at = running.finish_at = now + 0.05
        self.replace(world, {**app, "status": {**app.get("status", {}), "operationState": state}})
        return running.apply_at

    def _continue_operation(self, world: Simulation, now: float, app: Object, resources: list[Resource]) -> float | None:
        name = app["metadata"]["name"]
        running = self.running[name]
        sync = running.operation.get("sync") or {}
        if running.results is None:
            if now < running.apply_at:
                return running.apply_at
            revision = sync.get("revision") or ""
            if revision:
                resources, _ = self._compare(world, app, revision)
            options = [*app["spec"].get("syncPolicy", {}).get("syncOptions", ()), *sync.get("syncOptions", ())]
            picked = [] if running.skips_sync else select_resources(resources, sync.get("resources"))
            running.results, failed = apply(world, self, picked, prune=bool(sync.get("prune")), options=options, dry=bool(sync.get("dryRun")))
            running.errors = tuple(failed)
            return running.finish_at
        if now < running.finish_at:
            return running.finish_at
        del self.running[name]
        self._finish_operation(world, now, app, running)
        return now + 0.02

    def _finish_operation(self, world: Simulation, now: float, app: Object, running: Running) -> None:
        sync = running.operation.get("sync")
        revision = (sync or {}).get("revision") or app["spec"]["source"]["targetRevision"]
        commit = world.environment.git.commit(revision)
        state = dict(app.get("status", {}).get("operationState") or {})
        if sync is None:
            phase, message = "Error", "Invalid operation request: no operation specified"
        elif not commit:
            phase, message = "Error", f"ComparisonError: Failed to load target state: unable to resolve '{revision}' to a commit SHA"
        elif running.errors:
            phase, message = "Failed", f"one or more objects failed to apply, reason: {running.errors[0]}"
        else:
            phase, message = "Succeeded", f"successfully synced ({'all tasks run' if running.results else 'no more tasks'})"
        state.update(phase=phase, message=message, finishedAt=timestamp(now))
        if sync is not None and commit:
            state["syncResult"] = {**(state.get("syncResult") or {}), "revision": commit, "resources": running.results or []}
        status = {**app.get("status", {}), "operationState": state}
        if phase == "Succeeded" and not (sync or {}).get("dryRun"):
            history = status.get("history") or []
            entry = {"id": len(history), "revision": commit, "deployedAt": timestamp(now), "initiatedBy": running.operation.get("initiatedBy", {})}
            status["history"] = [*history, entry][-10:]
        self.last_self_heal[app["metadata"]["name"]] = (int((sync or {}).get("autoHealAttemptsCount", 0)), now)
        ended = {**app, "status": status}
        # This also removes an operation that was requested meanwhile, without an error (facts/argo-cd#overlapping-operations).
        ended.pop("operation", None)
        self.replace(world, ended)

    def _sync_automatically(self, world: Simulation, now: float, app: Object, resources: list[Resource]) -> float | None:
        """Syncs a new revision, or heals drift from the synced one. Does neither while sync is paused, in any of its three notations."""
        automated = app["spec"].get("syncPolicy", {}).get("automated")
        if automated is None or automated.get("enabled") is False:
            return None
        prune = bool(automated.get("prune"))
        drifted = [one for one in resources if one.status == "OutOfSync" and (prune or not one.prune)]
        if not drifted:
            return None
        commit, last = world.environment.git.commit(app["spec"]["source"]["targetRevision"]), app["status"].get("operationState") or {}
        sync: dict[str, Any] = {"revision": commit, "prune": prune, "source": app["spec"]["source"]}
        if (last.get("syncResult") or {}).get("revision") == commit:
            if not automated.get("selfHeal"):
                return None
            attempts, finished = self.last_self_heal.get(app["metadata"]["name"], (0, float("-inf")))
            when, number = _next_self_heal(attempts, finished, now)
            if now < when:
                return when
            sync |= {"autoHealAttemptsCount": number, "resources": [one.selector for one in drifted]}
        operation = {"initiatedBy": {"automated": True}, "retry": {"limit": 5}, "sync": sync}
        # SetAppOperation clears the old state, so its leftovers affect only operations that are requested by a patch.
        merged_operation = {**app, "operation": operation, "status": {key: value for key, value in app["status"].items() if key != "operationState"}}
        self.replace(world, merged_operation)
        return now + 0.02

    # ---- deletion ----

    def _delete_resources(self, world: Simulation, now: float, app: Object) -> float | None:
        """Deletes the resources before the Application if it has Argo's finalizer. `Delete=false` keeps a resource, `Prune=false` does not.

        See facts/argo-cd#cascading-deletion.
        """
        metadata = app["metadata"]
        if FINALIZER not in metadata.get("finalizers", ()):
            return None
        resources, _ = self._compare(world, app)
        resources_left = False
        for one in resources:
            live = self.get(world, one.kind, one.namespace, one.name)
            if live is None or "Delete=false" in live["metadata"].get("annotations", {}).get(OPTIONS, ""):
                continue
            resources_left = True
            if is_active(live):
                self.delete(world, live)
        if resources_left:
            return now + 0.2
        finalizers = [one for one in metadata["finalizers"] if one != FINALIZER]
        self.replace(world, {**app, "metadata": {**metadata, "finalizers": finalizers}})
        return None


def _next_self_heal(attempts: int, finished: float, now: float) -> tuple[float, int]:
    """The earliest time of the next self-heal, and its number. `attempts`: the number of the last sync, 0 if it was no self-heal."""
    if attempts == 0 or now - finished > _HEAL_RESET_AFTER:
        return now, 1
    return max(now, finished + min(_HEAL_FIRST_DELAY * _HEAL_FACTOR ** min(attempts - 1, _HEAL_STEPS), _HEAL_MAX_DELAY)), attempts + 1


# ---- ApplicationSets ----
# The ApplicationSet controller: creates Applications from a template, and reverts other changes to them.

#: Annotations that the ApplicationSet controller always keeps (applicationset_controller.go, defaultPreservedAnnotations).
_PRESERVED = ("notified.notifications.argoproj.io", "argocd.argoproj.io/refresh", "argocd.argoproj.io/hydrate")


class ApplicationSets(ObjectController):
    """Handles all ApplicationSets of one cluster."""

    name = "argocd-applicationset-controller"
    kinds = frozenset({"ApplicationSet", "Application"})
    subject = "ApplicationSet"

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind == "ApplicationSet":
            yield (NAMESPACE, obj["metadata"]["name"]), 0.03
            return
        appset = owner_name(obj, "ApplicationSet")
        if appset and (old is None or new is None or _comparable_fields(old) != _comparable_fields(new)):
            delay = world.rng(f"{self.cluster}/argocd/reverts").uniform(0.019, 0.06)
            # A deleted Application is created again after its cascading deletion (measured: 5.3 s with its Namespace).
            yield (NAMESPACE, appset), delay if new is not None else 0.5

    def handle_object(self, world: Simulation, now: float, key: Key, appset: Object) -> None:
        policy = appset["spec"].get("syncPolicy", {})
        mode = policy.get("applicationsSync", "sync")
        expected = {application["metadata"]["name"]: application for application in self._render(world, appset)}
        for name, desired in expected.items():
            current = self.get(world, "Application", NAMESPACE, name)
            if current is None:
                self.create(world, "Application", desired)
            elif is_active(current) and mode != "create-only" and owner_name(current, "ApplicationSet") == key[1]:
                self._restore(world, appset, current, desired)
        if mode in ("sync", "create-delete"):
            for application in list(self.list(world, "Application", NAMESPACE)):
                if owner_name(application, "ApplicationSet") == key[1] and application["metadata"]["name"] not in expected and is_active(application):
                    self.delete(world, application)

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
                for path in sorted(world.environment.git.revisions.get(git["revision"], {})):
                    matching = [rule for rule in git["directories"] if fnmatchcase(path, rule["path"])]
                    if matching and not any(rule.get("exclude") for rule in matching):
                        yield {"name": path.rpartition("/")[2], "path": path}

    def _restore(self, world: Simulation, appset: Object, current: Object, desired: Object) -> None:
        """Reverts all that the ApplicationSet does not ignore, including a paused sync (facts/argo-cd#changes-to-generated-applications)."""
        spec: Any = desired["spec"]
        for rule in appset["spec"].get("ignoreApplicationDifferences", ()):
            for pointer in rule.get("jsonPointers", ()):
                spec = _with_live_value(spec, current["spec"], pointer.strip("/").split("/")[1:])
        metadata = dict(current["metadata"])
        annotations = metadata.get("annotations", {})
        preserved = [*_PRESERVED, *appset["spec"].get("preservedFields", {}).get("annotations", ())]
        metadata["annotations"] = {
            **{key: annotations[key] for key in preserved if key in annotations},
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
