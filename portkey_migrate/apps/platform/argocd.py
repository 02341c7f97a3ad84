"""Argo CD. An Application deploys one app, a part of it, or several apps."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from portkey_migrate.apps.objects.choice import copy_objects, kind_in, objects_to_copy, refuse_unlisted_kinds
from portkey_migrate.apps.objects.object_rules import rule_of
from portkey_migrate.apps.platform.product import GitOps, chosen_name, listing
from portkey_migrate.apps.platform.shared_deployers import others_among, resource_name
from portkey_migrate.apps.platform.steps_gitops import TRACKED_BY, PauseSync, ResumeSync, StageBackup, StagedSync
from portkey_migrate.apps.storage.steps_copied_backup import CopyBackupRepository, CopyBackupSchedule
from portkey_migrate.core.cluster.context import Context, PlannedCall
from portkey_migrate.core.cluster.names import ARGOCD, AUTOMATED
from portkey_migrate.core.errors import NotServed
from portkey_migrate.core.items import Check, Item
from portkey_migrate.core.model import AppInventory, Fields, Ref, value_at
from portkey_migrate.core.model.inventory import SharedDeployer


class ArgoCd(GitOps):
    """Automatic sync of the app's Applications is paused during the move."""

    name = ARGOCD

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
        by_hand = [name for name in others if rule_of(kind_in(name)).is_copied and not _is_tracked(name, context)]
        return objects_to_copy((*by_hand, *inventory.shared), inventory, context)

    def shared_deployers(self, inventory: AppInventory, context: Context) -> tuple[SharedDeployer, ...]:
        shared = []
        for name in inventory.applications:
            application = _application(name, context)
            if others := others_among(_deployed(application), inventory):
                automated = value_at(application, AUTOMATED)
                policy = _recorded_policy(name, context) if automated is None else automated
                shared.append(SharedDeployer(f"Application/{context.names('source').argocd_namespace}/{name}", others, policy))
        return tuple(shared)

    def create_app(self, inventory: AppInventory) -> list[Item]:
        repositories = (CopyBackupRepository(*backup.split("/")) for backup in _copied_backups(inventory))
        return [*copy_objects(inventory), *repositories, *(StagedSync(name) for name in inventory.applications)]

    def create_backup(self, inventory: AppInventory) -> list[Item]:
        copies = (CopyBackupSchedule("ReplicationSource", *backup.split("/")) for backup in _copied_backups(inventory))
        return [*copies, *(StageBackup(name) for name in inventory.applications)]

    def pause(self, inventory: AppInventory) -> list[Item]:
        return [PauseSync(self.side, name) for name in inventory.applications]

    def check_paused(self) -> list[Item]:
        return [Check("gitops-stays-paused")]

    def resume(self, inventory: AppInventory) -> list[Item]:
        if not inventory.applications:
            return []
        return [Check("no-drift-before-release"), *(ResumeSync(name) for name in inventory.applications)]


def _copied_backups(inventory: AppInventory) -> tuple[str, ...]:
    """An app without an Application is moved as without GitOps."""
    return () if inventory.applications else inventory.backups


def _application(name: str, context: Context) -> Mapping[str, Any]:
    """An Application of the source. A missing one is no error here: the entry checks refuse it."""
    try:
        return context.get(context.application("source", name)).object or {}
    except NotServed:
        return {}


def _deployed(application: Mapping[str, Any]) -> Iterator[str]:
    return map(resource_name, value_at(application, "status.resources") or [])


def _is_tracked(name: str, context: Context) -> bool:
    """Whether Argo CD has created an object. It does not list those of hooks."""
    return bool(value_at(context.get(Ref("source", *name.split("/", 2))).object, TRACKED_BY))


def _recorded_policy(application: str, context: Context) -> Fields | None:
    """The policy of an Application that the move of another app has paused."""
    namespace = context.names("source").argocd_namespace
    for subject in (f"app/{name}" for name in (context.plan.apps if context.plan is not None else ())):
        inventory = context.recorded(subject) if context.reached(subject, "prepared") else None
        shared = inventory.shared_deployer("Application", namespace, application) if isinstance(inventory, AppInventory) else None
        if shared is not None and shared.automated is not None:
            return shared.automated
    return None
