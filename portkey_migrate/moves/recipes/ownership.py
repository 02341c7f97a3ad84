"""The items with which the objects of an app belong to their deployer again: on Talos after a move, and on K3s after a rollback."""

from portkey_migrate.apps.gitops.flux.steps import return_to_flux
from portkey_migrate.apps.objects.ownership import IN_ARGO_CD, NOBODY, RecordManagers, ReturnFields
from portkey_migrate.core.cluster.names import ARGOCD, FLUX
from portkey_migrate.core.model import AppInventory, Side
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.platform.product import chosen_name

#: Besides workloads: the kinds of an app's objects that a move patches on either cluster.
_PATCHED = ("Service", "PodDisruptionBudget")


def record_managers(inventory: AppInventory) -> list[RecordManagers]:
    """Before the first change that the cutover makes on K3s."""
    return [RecordManagers("source", *key) for key in (*_patched(inventory), *_deployers("source", inventory))]


def return_on_k3s(inventory: AppInventory) -> list[ReturnFields]:
    """After the last change that a rollback makes to these objects, and before GitOps resumes."""
    return [ReturnFields("source", *key) for key in _patched(inventory)]


def return_deployers_on_k3s(inventory: AppInventory) -> list[ReturnFields]:
    return [ReturnFields("source", *key) for key in _deployers("source", inventory)]


def return_on_talos(inventory: AppInventory, *, at_commit: bool = False) -> list[ReturnFields]:
    """At the start of the soak, in which the owner may deploy, and again before GitOps takes over. An installed app has its own deployer there."""
    if inventory.installed:
        return [ReturnFields("target", *key, NOBODY) for key in dict.fromkeys((*_patched(inventory), *_claims(inventory)))]
    copies = (key for key in _copies(inventory) if str(key) not in inventory.deployed_by)
    of_flux = (*inventory.gitops_needs, *(name for name in inventory.deployed_by if name in inventory.objects))
    return [*(ReturnFields("target", *key, at_commit=at_commit) for key in copies), *map(return_to_flux, map(ObjectKey.parse, of_flux))]


def return_deployers_on_talos(inventory: AppInventory) -> list[ReturnFields]:
    """After they were resumed, which has changed them."""
    return [ReturnFields("target", *key, NOBODY) for key in _deployers("target", inventory)]


def _copies(inventory: AppInventory) -> list[ObjectKey]:
    """All that `migrate` creates or patches on Talos, and that K3s has too."""
    deployed = {*inventory.owned, *inventory.shared}
    volumes = (f"PersistentVolume//{volume.volume}" for volume in inventory.reused)
    names = (
        *(f"Namespace//{namespace}" for namespace in inventory.target_namespaces),
        *(f"Secret/{name}" for name in (*inventory.secrets, *inventory.tls_secrets)),
        *(name for name in sorted(deployed) if inventory.backups and name.startswith("Secret/")),  # that of a backup is in no other list
        *(name for name in volumes if name in deployed),
        *inventory.objects,
    )
    return [*dict.fromkeys((*map(ObjectKey.parse, names), *_claims(inventory), *_patched(inventory)))]


def _claims(inventory: AppInventory) -> list[ObjectKey]:
    return [ObjectKey("PersistentVolumeClaim", volume.namespace, volume.claim) for volume in (*inventory.reused, *inventory.copied)]


def _patched(inventory: AppInventory) -> list[ObjectKey]:
    members = (ObjectKey(member.kind, member.namespace, member.name) for member in inventory.members)
    others = (key for key in map(ObjectKey.parse, (*inventory.owned, *inventory.shared)) if key.kind in _PATCHED)
    backups = (ObjectKey.parse(f"ReplicationSource/{name}") for name in inventory.backups)
    return [*dict.fromkeys((*members, *others, *backups))]


def _deployers(side: Side, inventory: AppInventory) -> list[ObjectKey]:
    engine = chosen_name(inventory.platforms, side, "gitops")
    if engine == ARGOCD:
        return [ObjectKey("Application", IN_ARGO_CD, name) for name in inventory.applications]
    return [*map(ObjectKey.parse, inventory.deployed_by)] if engine == FLUX else []
