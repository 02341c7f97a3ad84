"""Argo CD: pauses and resumes the automatic sync of an Application, and syncs selected resources without a commit.

An Application deploys one app, a part of it, or several apps.

`syncPolicy.automated: null` pauses an Application if its ApplicationSet ignores that field (facts/argo-cd#changes-to-generated-applications). After
sync is resumed, Argo CD takes 92-165 s to act on it, or 0.4 s if the same patch requests a refresh.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, ClassVar

from portkey_migrate.apps.fence import was_released
from portkey_migrate.apps.gitops.argocd import copies, root
from portkey_migrate.apps.gitops.argocd.applications import REFRESH, is_automated, progress_of, words_of
from portkey_migrate.apps.gitops.argocd.folder import KINDS, build
from portkey_migrate.apps.gitops.argocd.inline import has_inline_settings
from portkey_migrate.apps.gitops.engine import GitOps, is_installed_by_the_plan
from portkey_migrate.apps.gitops.folder import ROOT
from portkey_migrate.apps.objects.choice import copy_objects, kind_in, objects_to_copy, refuse_unlisted_kinds
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import ARGOCD, AUTOMATED, MARK_FIELD
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.items import Check, Item
from portkey_migrate.core.migration import PlannedCall
from portkey_migrate.core.model import AppInventory, Change, Fields, Observation, Ref, Side, value_at
from portkey_migrate.core.model.changes import ObjectKey, annotation_path
from portkey_migrate.core.model.inventory import SharedDeployer
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok
from portkey_migrate.core.steps import Sharing, Step, inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.core.titles import CREATES_OBJECTS, Title
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.network.route_addresses import object_if_served
from portkey_migrate.inspection.objects.object_rules import is_unknown, rule_of
from portkey_migrate.inspection.platform.product import chosen_name, listing
from portkey_migrate.inspection.platform.shared_deployers import objects_of, others_among, recorded_policies, resource_name, waiting_for

# ---- steps ----

#: Argo CD sets it on every object that it creates, unless it tracks by label only (argo-cd.readthedocs.io, "Resource Tracking").
TRACKED_BY = annotation_path("argocd.argoproj.io/tracking-id")
#: Not created with the other resources: a ReplicationSource starts a backup at once (facts/volsync#first-sync), a ReplicationDestination a restore.
NOT_STAGED = frozenset({"ReplicationSource", "ReplicationDestination"})

#: A rollback never deletes these, although Argo CD has created them for the app: objects of others in them would be deleted too.
CONTAINERS = frozenset({"Namespace", "CustomResourceDefinition", "PersistentVolume", "Application", "ApplicationSet", "AppProject"})


class PauseSync(Step):
    """Pauses the automatic sync of the app on one side. The check `gitops-stays-paused` waits for an ApplicationSet that could revert that."""

    kind = "pause-sync"
    name_format = "pause-sync:{side}/{application}"
    title = Title("Pause GitOps", undo="Resume GitOps")
    sharing = Sharing.WITH_APPS
    side: Side
    application: str

    def ref(self, context: Context) -> Ref:
        return context.application(self.side, self.application)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if self.side == "target" and _is_not_taken_over(self.application, observed, context):
            return None if observed.object is None else {}
        return {AUTOMATED: None}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return (replace(change.inverse, sent_only=REFRESH),)

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        """Git can take an app over after a commit that had nothing to resume. It would start it again, also if it had no switchover."""
        return self.side == "target" and was_released(recorded_changes) and ResumeSync(self.application).name not in recorded_changes

    def manual_change(self, recorded_changes: Mapping[str, Change]) -> Change:
        refs = (change.ref for change in recorded_changes.values() if change.ref.system == self.side)
        namespace = next((ref.namespace for ref in refs if ref.kind in ("Application", "Operation")), PlatformNames.argocd_namespace)
        return Change(Ref(self.side, "Application", namespace, self.application), {AUTOMATED: {}}, {AUTOMATED: None})


class ResumeSync(Step):
    """Turns on automatic sync on the target, with the policy that the source had before it was paused. Of several apps, only the last one does."""

    kind = "resume-sync"
    name_format = "resume-sync:target/{application}"
    title = Title("Resume GitOps", undo="Pause GitOps")
    sharing = Sharing.WITH_APPS
    timeout = 180.0
    application: str

    def ref(self, context: Context) -> Ref:
        return context.application("target", self.application)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if _is_not_taken_over(self.application, observed, context):
            return None if observed.object is None else {}
        namespace = context.names("source").argocd_namespace
        shared = context.inventory.shared_deployer("Application", namespace, self.application) if context.inventory is not None else None
        if shared is not None:
            return {} if waiting_for(context, self.ref(context), self.name) else {AUTOMATED: shared.automated}
        paused = context.changes.get(f"pause-sync:source/{self.application}")
        if paused is not None and paused.before is not None:
            return {AUTOMATED: paused.before[AUTOMATED]}
        if not context.uses("source", ARGOCD):
            return {AUTOMATED: {}}  # the source has no policy: sync is automatic, but deletes nothing
        source = context.get(context.application("source", self.application))
        return {AUTOMATED: value_at(source.object, AUTOMATED)}

    def sent_only(self, context: Context) -> Fields:
        return REFRESH

    def reason_to_leave(self, context: Context) -> str:
        waiting = waiting_for(context, self.ref(context), self.name)
        return f"automatic sync stays off for {listed(waiting)}" if waiting else ""

    def verify(self, change: Change, context: Context) -> CheckResult:
        if not change.after:
            return ok(self.reason_to_leave(context))
        if change.compare(observed := context.get(change.ref)) != "after":
            return super().verify(change, context)
        return progress_of(context, observed.object or {}) if is_automated(observed.object) else ok("automatic sync is off")


def _is_not_taken_over(application: str, observed: Observation, context: Context) -> bool:
    """Whether the app is an installed one that Talos has only from Helm so far, or from an Application that the owner has written for it."""
    if context.inventory is None or not context.inventory.installed:
        return False
    origin = ObjectKey("Application", context.names("source").argocd_namespace, application)
    return observed.object is None or not is_installed_by_the_plan(origin, context)


class StagedSync(Step):
    """Syncs the app's resources on the target once, except for `NOT_STAGED` and `extensions`. A tag in the Application's `operation` identifies it.

    The same patch clears `operationState`, because fields of the previous operation could look like a success
    (facts/argo-cd#leftovers-of-the-last-operation).
    """

    kind = "staged-sync"
    name_format = "{kind}:target/{application}"
    title = CREATES_OBJECTS
    sharing = Sharing.IN_TURNS  # a second operation would replace this one
    timeout = 180.0
    application: str

    def ref(self, context: Context) -> Ref:
        return Ref("target", "Operation", context.names("target").argocd_namespace, self.application)

    def possible_calls(self, context: Context) -> list[tuple[str, Ref]]:
        return [*super().possible_calls(context), *(("delete", _ref(resource)) for resource in self._deletable(context))]

    def desired(self, observed: Observation, context: Context) -> Fields:
        if observed.object is None:
            raise Blocked(f"Application {self.application} is not on Talos", check="target-gitops-is-paused")
        if not self._staged(context) and len(self._resources(context)) < len(self._listed(context)):
            raise Blocked(f"Application {self.application} on Talos has no object of the app", why="an empty selection would sync all of them")
        return {"tag": context.key}

    def sent_only(self, context: Context) -> Fields:
        selectors = [{key: entry[key] for key in ("group", "kind", "namespace", "name") if entry.get(key)} for entry in self._staged(context)]
        return {"resources": selectors, "prune": False}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """Cancels the operation, then deletes each object that did not exist before, in reverse order, except for `CONTAINERS`."""
        withdrawn = Change(change.ref, before={"queued": context.key}, after={"queued": None}, sent_only={MARK_FIELD: context.key})
        absent = [resource for resource in reversed(self._deletable(context)) if context.get(_ref(resource)).object is None]
        return (withdrawn, *(Change(_ref(resource), before={}, after=None, sent_only=self._tracked(resource)) for resource in absent))

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.ref.kind != "Operation":
            return super().verify(change, context)
        observed = context.get(change.ref).object or {}
        watch = context.application("target", "")
        if change.after is not None and "queued" in change.after:
            active = observed.get("queued") or observed.get("running")
            return not_yet("the sync operation is not cancelled yet", watch) if active else ok("no sync operation of this move is queued or running")
        if observed.get("tag") != (change.after or {}).get("tag") or observed.get("running") or observed.get("queued"):
            return not_yet(f"sync operation: {observed.get('phase') or 'queued'}", watch=watch, waits_for="Argo CD to sync")
        if observed.get("phase") != "Succeeded":
            return block(f"Argo CD's sync operation ended with {observed.get('phase')}: {words_of(observed.get('message', ''))}")
        # Argo CD can report success without having created the objects.
        if missing := [str(ref) for ref in map(_ref, self._staged(context)) if not _exists(ref, context)]:
            return block(f"Argo CD reports a successful sync, but these objects are missing: {', '.join(missing)}")
        return ok(f"synced at {observed.get('revision', '')}")

    def _tracked(self, resource: dict[str, Any]) -> Fields:
        """The annotation of an object that Argo CD has created for this Application."""
        namespace = resource.get("namespace", "")
        return {TRACKED_BY: f"{self.application}:{resource.get('group', '')}/{resource['kind']}:{namespace}/{resource['name']}"}

    def _deletable(self, context: Context) -> list[dict[str, Any]]:
        return [resource for resource in self._staged(context) if resource["kind"] not in CONTAINERS]

    def _staged(self, context: Context) -> list[dict[str, Any]]:
        later = context.inventory.extensions if context.inventory is not None else ()
        return [resource for resource in self._resources(context) if resource["kind"] not in NOT_STAGED and resource_name(resource) not in later]

    def _resources(self, context: Context) -> list[dict[str, Any]]:
        """Those that this app needs. An unknown custom resource that the plan does not list waits for the automatic sync."""
        resources = [resource for resource in self._listed(context) if not is_unknown(kind := _ref(resource).kind) or kind in context.plan.copy_kinds]
        inventory = context.inventory
        if inventory is None or inventory.shared_deployer("Application", context.names("source").argocd_namespace, self.application) is None:
            return resources
        own = objects_of(inventory) | {f"Namespace//{namespace}" for namespace in inventory.namespaces}
        return [resource for resource in resources if resource_name(resource) in own]

    def _listed(self, context: Context) -> list[dict[str, Any]]:
        found = context.get(context.application("target", self.application)).object
        return value_at(found, "status.resources") or []


class _LaterSync(StagedSync):
    """Syncs resources that `StagedSync` has left out. It sends nothing for an Application without any: an empty selection would sync everything."""

    selection: ClassVar[str]  # in words

    def desired(self, observed: Observation, context: Context) -> Fields:
        return super().desired(observed, context) if self._staged(context) else {}

    def verify(self, change: Change, context: Context) -> CheckResult:
        return ok(f"Application {self.application} has no {self.selection}") if change.is_noop else super().verify(change, context)


class StageBackup(_LaterSync):
    """Creates the target's ReplicationSource. It comes last because it starts a backup at once (facts/volsync#first-sync)."""

    kind = "sync-source"
    title = Title("Back up on Talos", undo="Stop the backups on Talos")
    effect = "backs-up:target"
    selection = "ReplicationSource"

    def _staged(self, context: Context) -> list[dict[str, Any]]:
        return [resource for resource in self._resources(context) if resource["kind"] == "ReplicationSource"]


class StageExtensions(_LaterSync):
    """Creates the app's webhook configurations and APIServices, when their server runs."""

    kind = "sync-extensions"
    selection = "webhook or APIService"

    def _staged(self, context: Context) -> list[dict[str, Any]]:
        return [resource for resource in self._resources(context) if resource_name(resource) in inventory_of(context).extensions]


def _ref(resource: dict[str, Any]) -> Ref:
    return Ref("target", *resource_name(resource).split("/", 2))


def _exists(ref: Ref, context: Context) -> bool:
    return any(item["metadata"]["name"] == ref.name for item in context.list(ref.system, ref.kind, ref.namespace))


# ---- the product ----


class ArgoCd(GitOps):
    """Automatic sync of the app's Applications is paused during the move."""

    name = ARGOCD
    folder_kinds = KINDS
    folder = staticmethod(build)
    progress = staticmethod(progress_of)
    folder_is_applied = staticmethod(root.folder_is_applied)
    has_let_go = staticmethod(root.has_let_go)
    not_in_git = staticmethod(root.not_in_git)
    loose_ends = staticmethod(root.loose_ends)
    needed_to_read_git = staticmethod(copies.credentials_of_repositories)
    has_inline_settings = staticmethod(has_inline_settings)

    def reads(self, context: Context) -> Iterable[PlannedCall]:
        return listing(self.side, context.names(self.side).argocd_namespace, "Application", "ApplicationSet")

    def objects(self, inventory: AppInventory, context: Context) -> tuple[str, ...]:
        """What no Application of the app deploys, and what other apps need too: the rollback of a sync would take that from them."""
        refuse_unlisted_kinds(inventory, context)
        if chosen_name(inventory.platforms, "source", "gitops") != self.name:
            return ()  # Git has the app for the target
        lists = [set(_deployed(_application(application, context))) for application in inventory.applications]
        # An Application that has not listed its objects can deploy any of them.
        others = [name for name in inventory.owned if not any(name in deployed or not deployed for deployed in lists)]
        by_hand = [name for name in others if rule_of(kind_in(name)).is_copied and not _is_tracked(name, inventory, context)]
        return objects_to_copy((*by_hand, *_endpoints(inventory, context), *inventory.shared), inventory, context)

    def shared_deployers(self, inventory: AppInventory, context: Context) -> tuple[SharedDeployer, ...]:
        shared = []
        for name in inventory.applications:
            application = _application(name, context)
            if others := others_among(_deployed(application), inventory):
                automated = value_at(application, AUTOMATED)
                key = f"Application/{context.names('source').argocd_namespace}/{name}"
                shared.append(SharedDeployer(key, others, recorded_policies(context).get(key) if automated is None else automated))
        return tuple(shared)

    def create_app(self, inventory: AppInventory) -> list[Item]:
        """An app without an Application is moved as without GitOps."""
        checks = _if_all_at_once("target-gitops-is-paused", inventory)
        copied = copy_objects(inventory) if inventory.applications else super().create_app(inventory)
        return [*checks, *copied, *(StagedSync(name) for name in inventory.applications)]

    def create_extensions(self, inventory: AppInventory) -> list[Item]:
        has_synced_ones = any(name not in inventory.objects for name in inventory.extensions)
        return [*super().create_extensions(inventory), *(StageExtensions(name) for name in inventory.applications if has_synced_ones)]

    def create_backup(self, inventory: AppInventory) -> list[Item]:
        if not inventory.applications:
            return super().create_backup(inventory)
        return [*_if_all_at_once("target-repository-is-its-own", inventory), *(StageBackup(name) for name in inventory.applications)]

    def pause(self, inventory: AppInventory) -> list[Item]:
        return [PauseSync(self.side, name) for name in inventory.applications]

    def check_paused(self) -> list[Item]:
        return [Check("gitops-stays-paused")]

    def resume(self, inventory: AppInventory) -> list[Item]:
        if not inventory.applications:
            return []
        checks = [] if inventory.installed else [Check("no-drift-before-release")]
        return [*checks, *(ResumeSync(name) for name in inventory.applications)]

    def take_over(self, objects: Sequence[ObjectKey]) -> tuple[list[Item], list[Item]]:
        releases: list[Item] = [copies.TakeOverRelease(*key) for key in objects if key.name != ROOT]
        releases += [copies.return_to_argo_cd(key) for key in objects if key.name != ROOT]
        if objects and objects[0].name != ROOT:
            return [], releases
        return [root.MakeRootApplication()], [*releases, root.ReleaseRootApplication()]


def _if_all_at_once(check: str, inventory: AppInventory) -> list[Item]:
    """Any other move has the check on an arrow. Here Talos did not exist when the entry checks ran."""
    return [Check(check)] if inventory.applications and not inventory.moves_alone else []


def _application(name: str, context: Context) -> Mapping[str, Any]:
    """An Application of the source. A missing one is no error here: the entry checks refuse it."""
    return object_if_served(context, context.application("source", name)) or {}


def _deployed(application: Mapping[str, Any]) -> Iterator[str]:
    return map(resource_name, value_at(application, "status.resources") or [])


def _is_tracked(name: str, inventory: AppInventory, context: Context) -> bool:
    """Whether an Application of the app has created an object. Argo CD does not list those of hooks."""
    tracking_id = value_at(context.get(Ref("source", *name.split("/", 2))).object, TRACKED_BY) or ""
    return tracking_id.partition(":")[0].rpartition("_")[2] in inventory.applications


def _endpoints(inventory: AppInventory, context: Context) -> list[str]:
    """The Endpoints of the app's external Services. Argo CD 3 excludes that kind by default, so it would sync only the Service."""
    external = read_assignment(context, context.app).external
    return [str(key) for name in inventory.owned if (key := external.endpoints_of(ObjectKey.parse(name)))]
