"""Chooses the objects that a move copies, among those that are assigned to the app, and proposes the list `copy-kinds` of a plan."""

from collections.abc import Iterable, Iterator

from portkey_migrate.apps.copies.copying import CopyObject
from portkey_migrate.apps.local_time.copies import MakeZoneFiles
from portkey_migrate.apps.secrets.steps import CopySecret
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.items import Item
from portkey_migrate.core.model import AppInventory, Ref, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.api_calls import EXTENSIONS
from portkey_migrate.inspection.objects.object_rules import in_order, is_unknown, is_untouched_account, rule_of
from portkey_migrate.inspection.platform.product import ingress_of


def kind_in(name: str) -> str:
    """The kind in "KIND/namespace/name"."""
    return name.partition("/")[0]


def objects_to_copy(names: Iterable[str], inventory: AppInventory, context: Context) -> tuple[str, ...]:
    """Those of these objects that no other step creates, and what comes with them, each after those that it needs."""
    secrets = (*inventory.secrets, *inventory.tls_secrets, *_backup_repositories(inventory, context))
    with_own_steps = {f"Secret/{name}" for name in secrets}
    keys = (ObjectKey.parse(name) for name in names if name not in with_own_steps)
    copied = [key for key in keys if rule_of(key.kind).is_copied and not _is_made_by_kubernetes(key.ref("source"), context)]
    endpoints = [key._replace(kind="Endpoints") for key in copied if key.kind == "Service" and _has_own_endpoints(key.ref("source"), context)]
    return in_order(map(str, [*copied, *endpoints]))


def refuse_unlisted_kinds(inventory: AppInventory, context: Context) -> None:
    """An unknown custom resource may act outside the cluster, such as one that creates a DNS record or a cloud database."""
    allowed = (*context.plan.copy_kinds, *(member.kind for member in inventory.members))
    unlisted = [name for name in (*inventory.owned, *inventory.shared) if is_unknown(kind_in(name)) and kind_in(name) not in allowed]
    if unlisted:
        kinds = ", ".join(dict.fromkeys(map(kind_in, unlisted)))
        fix = f"add {kinds} to `copy-kinds` in phases/migration.yaml, or the objects to the app's `leave-behind`"
        raise Blocked(f"the plan does not say whether to copy {listed(unlisted)}, which may act outside the cluster", why=fix)


def changing_class(inventory: AppInventory) -> list[Ref]:
    """The Ingresses that get the class of another controller, because the plan names that one for Talos."""
    source, target = ingress_of(inventory.platforms, "source").ingress_class, ingress_of(inventory.platforms, "target").ingress_class
    hosts = inventory.hosts if source and target and source != target else ()
    return list(dict.fromkeys(host.ref("source") for host in hosts if host.kind == "Ingress" and not host.served_by))


def copy_objects(inventory: AppInventory) -> list[Item]:
    """One step for each of `inventory.objects` except its `extensions`, after those for the files of the time zone."""
    changing, new_class = changing_class(inventory), ingress_of(inventory.platforms, "target").ingress_class
    steps: list[Item] = [MakeZoneFiles(*ObjectKey.parse(name)) for name in inventory.zone_mounts]
    for kind, namespace, name in (text.split("/", 2) for text in inventory.objects if text not in inventory.extensions):
        if kind == "Secret":
            steps.append(CopySecret(namespace, name))
        else:
            steps.append(CopyObject(kind, namespace, name, new_class if Ref("source", kind, namespace, name) in changing else ""))
    return steps


def extensions_of(inventory: AppInventory) -> tuple[str, ...]:
    """`AppInventory.extensions`, for an inventory that has its `objects`. Talos has those of an installed app from elsewhere."""
    names = () if inventory.installed else dict.fromkeys((*inventory.objects, *inventory.owned))
    return tuple(name for name in names if kind_in(name) in EXTENSIONS)


def _backup_repositories(inventory: AppInventory, context: Context) -> Iterator[str]:
    """An unchanged copy of these Secrets would let both clusters write to one repository."""
    for backup in inventory.backups:
        ref = Ref("source", "ReplicationSource", *backup.split("/"))
        yield f"{ref.namespace}/{value_at(context.get(ref).object, 'spec.restic.repository')}"


def _is_made_by_kubernetes(ref: Ref, context: Context) -> bool:
    """Each namespace gets a ServiceAccount `default`. Only what somebody has added to it is carried over."""
    if (ref.kind, ref.name) == ("ServiceAccount", "default"):
        account = context.get(ref).object
        return account is None or is_untouched_account(account)
    return (ref.kind, ref.name) == ("ConfigMap", "kube-root-ca.crt")


def _has_own_endpoints(ref: Ref, context: Context) -> bool:
    """Kubernetes keeps the addresses of a Service with a selector. Its owner has written those of any other."""
    service = context.get(ref).object
    needs_them = service is not None and not value_at(service, "spec.selector") and value_at(service, "spec.type") != "ExternalName"
    return needs_them and context.exists(Ref(ref.system, "Endpoints", ref.namespace, ref.name))


def proposed_kinds(keys: Iterable[ObjectKey]) -> tuple[str, ...]:
    """The kinds among the own and shared objects of apps that a move copies only if the plan lists them."""
    return tuple(sorted({key.kind for key in keys if is_unknown(key.kind)}))
