"""A cluster without a GitOps engine: people use `kubectl apply` or Helm."""

from __future__ import annotations

from portkey_migrate.cluster.context import Context
from portkey_migrate.errors import Blocked
from portkey_migrate.model import AppInventory
from portkey_migrate.platforms import GitOps, clusters_of
from portkey_migrate.platforms.gitops.copied import copy_objects, objects_to_copy, refuse_unlisted_kinds
from portkey_migrate.steps.copied_backup import CopyBackupRepository, CopyBackupSchedule
from portkey_migrate.steps.items import Item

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
    source, target = (one.ingress for one in clusters_of(inventory.platforms))
    for host in inventory.hosts if source.ingress_class != target.ingress_class else ():
        if host.kind not in target.kinds:
            raise Blocked(f"{host.kind} {host.ingress} is for {source.name}, and the target has {target.name}", why="replace it with an Ingress")
        annotations = (context.get(host.ref("source")).object or {}).get("metadata", {}).get("annotations") or {}
        if own := sorted(key for key in annotations if key.startswith(_OF_A_CONTROLLER)):
            raise Blocked(f"Ingress {host.ingress} has the annotation {own[0]} for {source.name}, and the target has {target.name}")
