"""A cluster without a GitOps engine: people use `kubectl apply` or Helm."""

from __future__ import annotations

from portkey_migrate.apps.objects.choice import changing_class, copy_objects, objects_to_copy, refuse_unlisted_kinds
from portkey_migrate.apps.platform.ingress import ingress_of
from portkey_migrate.apps.platform.product import GitOps
from portkey_migrate.apps.storage.volsync import CopyBackupRepository, CopyBackupSchedule
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.items import Item
from portkey_migrate.core.model import AppInventory, value_at

#: Annotations that only one ingress controller understands.
_OF_A_CONTROLLER = ("traefik.ingress.kubernetes.io/", "nginx.ingress.kubernetes.io/")


class NoGitOps(GitOps):
    """A move copies the app's objects from K3s, without what that cluster has added, and the Secrets of its Helm release. Nothing is paused."""

    name = "none"

    def objects(self, inventory: AppInventory, context: Context) -> tuple[str, ...]:
        _refuse_other_ingress(inventory, context)
        refuse_unlisted_kinds(inventory, context)
        return objects_to_copy((*inventory.owned, *inventory.shared), inventory, context)

    def create_app(self, inventory: AppInventory) -> list[Item]:
        return [*copy_objects(inventory), *(CopyBackupRepository(*backup.split("/")) for backup in inventory.backups)]

    def create_backup(self, inventory: AppInventory) -> list[Item]:
        return [CopyBackupSchedule("ReplicationSource", *backup.split("/")) for backup in inventory.backups]

    def pause(self, inventory: AppInventory) -> list[Item]:
        return []

    def check_paused(self) -> list[Item]:
        return []

    def resume(self, inventory: AppInventory) -> list[Item]:
        return []


def _refuse_other_ingress(inventory: AppInventory, context: Context) -> None:
    """An Ingress can be given another class, if it uses nothing that only one controller understands."""
    source, target = ingress_of(inventory.platforms, "source"), ingress_of(inventory.platforms, "target")
    for ingress in changing_class(inventory):
        annotations = value_at(context.get(ingress).object, "metadata.annotations") or {}
        if own := sorted(key for key in annotations if key.startswith(_OF_A_CONTROLLER)):
            what = f"Ingress {ingress.name} has the annotation {own[0]} for {source.name}, and the target has {target.name}"
            raise Blocked(what, why=f"remove the annotation, or install {source.name} on Talos and name it in phases/migration.yaml")
