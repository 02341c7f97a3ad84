"""The permissions that a move needs on both clusters. `permissions-suffice` checks them, and `migrate roles` prints them as roles."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, product
from typing import NamedTuple

from portkey_migrate.apps.gitops import platforms
from portkey_migrate.apps.objects.namespace import RUNS
from portkey_migrate.apps.objects.state import SETTINGS
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import OPERATED, OWNERS, TEMPLATES
from portkey_migrate.core.errors import NoTarget
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.migration import PlannedCall
from portkey_migrate.core.model import CLUSTERS, AppInventory, Entry, Node, Ref
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok, unknown
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import Step, inventory_of
from portkey_migrate.data import writers
from portkey_migrate.data.volumes import checks as volumes_checks
from portkey_migrate.inspection.network.route_addresses import GATEWAY, GATEWAY_CLASS
from portkey_migrate.inspection.network.routes import GATEWAY_ROUTES
from portkey_migrate.inspection.nodes.node_liveness import LEASE_NAMESPACE
from portkey_migrate.inspection.storage import longhorn_settings
from portkey_migrate.machines.proxmox.checks import missing_privileges, paths_of, privileges_for
from portkey_migrate.moves.trial.isolation import POLICIES_OF_A_CLUSTER
from portkey_migrate.systems.ceph import ceph_of
from portkey_migrate.systems.kube import kube_of, template
from portkey_migrate.systems.proxmox import proxmox_of

SIDES = ("source", "target")
# Kinds that checks and steps only read. Without these permissions, a move would stop halfway.
_OF_THE_CLUSTER = ("Node", "Deployment", "DaemonSet", "Service", "Ingress", "IngressClass")
_OF_THE_SOURCE = ("Pod", "Service", "EndpointSlice", "Secret", "StatefulSet", "ResourceQuota")
_OF_STORAGE = ("PersistentVolume", "StorageClass", "VolumeAttachment", "Job")
#: For the conversion of a machine: what a drain moves, and what would be lost with the disk.
_OF_DRAINED_NODES = ("Node", "Pod", "PodDisruptionBudget", "PersistentVolume", "Deployment", "StatefulSet", "DaemonSet", "CronJob")
_OF_K3S_SERVERS = ("Ingress", "EndpointSlice", "Service", "PersistentVolumeClaim")
_SCALED = ("Deployment", "StatefulSet")
APPLY_ROLES = "apply the roles that `migrate roles` prints"


class Permission(NamedTuple):
    """A verb on a kind, as in RBAC."""

    verb: str
    side: str
    kind: str
    namespace: str = ""
    subresource: str = ""

    def __str__(self) -> str:
        resource = f"{self.kind}/{self.subresource}" if self.subresource else self.kind
        return f"{self.verb} {resource} in {self.namespace or 'the cluster'} on {CLUSTERS[self.side]}"


_REFRESHED = ("Secret", "Deployment", "NetworkPolicy")
FOR_REFRESH = [Permission("patch", side, kind) for side in SIDES for kind in _REFRESHED]
_OF_A_COPY = ("Pod", "ConfigMap", "Secret")
FOR_TRIAL = [
    Permission(verb, side, kind, subresource=subresource)
    for side, verbs, kinds, subresource in (
        ("target", ("get", "create", "delete"), (*_OF_A_COPY, "Namespace", "Service", "PersistentVolumeClaim"), ""),
        ("target", ("create", "list"), ("NetworkPolicy",), ""),
        ("target", ("list",), ("StorageClass", "Event", *POLICIES_OF_A_CLUSTER, "CiliumNetworkPolicy.cilium.io"), ""),
        ("target", ("list", "patch"), ("PersistentVolume",), ""),
        ("target", ("get",), ("ServiceAccount", "EndpointSlice", "ResourceQuota"), ""),
        ("source", ("get", "create", "delete"), _OF_A_COPY, ""),
        ("source", ("patch",), ("Pod",), ""),
        *((side, ("get",), ("Pod",), "log") for side in SIDES),
    )
    for verb in verbs
    for kind in kinds
]
FOR_TRIAL_ON_K3S = [
    *(permission._replace(side="source") for permission in FOR_TRIAL if permission.side == "target"),
    *(Permission("get", "source", kind) for kind in ("NetworkPolicy", "PersistentVolume", *OWNERS)),
]


def permissions_of(context: Context) -> list[Permission]:
    """All permissions that a move and its rollback need, on the clusters that exist."""
    needed = {*needed_for(context.migration.planned_calls())}
    if context.relocation is not None:
        return sorted(needed)
    if context.node is not None:
        return sorted({*needed, *_read_for_node(context)})
    return sorted({*needed, *for_both_ways(context), *_around_a_move(inventory_of(context))})


def _around_a_move(inventory: AppInventory) -> Iterator[Permission]:
    """For the discovery, a trial, the copies, the messages about Pods and `migrate refresh`. A rollback can end without them."""
    for side, namespace in product(SIDES, inventory.namespaces):
        yield Permission("list", side, "Event", namespace)
        yield Permission("get", side, "Pod", namespace, "log")
    yield from (Permission("list", "source", kind) for kind in OPERATED)
    yield from (Permission("list", "target", ObjectKey.parse(name).kind) for name, _ in inventory.healthy)
    if any("RoleBinding/" in name for name in (*inventory.objects, *inventory.gitops_needs)):
        # Otherwise Talos refuses the copy of a role or a binding that grants more than our role has.
        yield from (Permission(verb, "target", kind) for verb in ("bind", "escalate") for kind in ("ClusterRole", "Role"))
    if not inventory.moves_alone:
        yield from (*FOR_TRIAL_ON_K3S, *_for_dry_runs(inventory))
        return
    yield from (*FOR_TRIAL, *FOR_REFRESH)
    yield from (Permission("get", "source", key.kind, key.namespace) for key in map(ObjectKey.parse, inventory.objects))
    if inventory.volumes:
        yield from (Permission("list", "target", kind) for kind in (longhorn_settings.NODE, longhorn_settings.SETTING))


def uses_rbd(context: Context) -> bool:
    """Whether the app has RBD volumes."""
    return context.inventory is not None and bool(context.inventory.images)


def removes_blocklist_entries(context: Context) -> bool:
    """Whether a rollback of this app may have to remove an entry from Ceph's blocklist."""
    return context.app is not None and context.app.silent_node == "blocklist" and uses_rbd(context)


def of_task(verb: str, ref: Ref) -> Permission:
    """The permission for a call of a task, in all namespaces."""
    plain, subresource = {"exec": ("create", "exec"), "get-log": ("get", "log"), "annotate": ("patch", "")}.get(verb, (verb, ""))
    return Permission(plain, ref.system, ref.kind, subresource=subresource)


def needed_for(calls: Iterable[PlannedCall]) -> Iterator[Permission]:
    for call in calls:
        side, kind, namespace = call.ref.system, call.ref.kind, call.ref.namespace
        if side not in SIDES:
            continue
        if call.verb == "patch" and kind in _SCALED:
            yield Permission("patch", side, kind, namespace, "scale")
            # A delayed duplicate fails only if the object was changed since. For that, `migrate` changes an annotation, which `scale` does not allow.
            yield Permission("patch", side, kind, namespace)
        elif call.verb == "get-log":
            yield Permission("get", side, kind, namespace, "log")
        elif call.verb == "annotate":  # a patch that the subresource `scale` does not allow
            yield Permission("patch", side, kind, namespace)
        elif call.verb == "patch-status":
            yield Permission("patch", side, kind, namespace, "status")
        elif kind == "Drain":
            yield Permission("create", side, "Pod", subresource="eviction")
            yield Permission("list", side, "PodDisruptionBudget")
        else:
            yield Permission(call.verb, side, "Application" if kind == "Operation" else kind, namespace)


def _read_for_node(context: Context) -> Iterator[Permission]:
    for side in context.sides:
        yield from (Permission("list", side, kind) for kind in _OF_DRAINED_NODES)
        yield from (Permission(verb, side, kind) for verb in ("get", "list") for kind in SETTINGS)
        yield Permission("create", side, "Pod", subresource="exec")
    yield from (Permission("list", "source", kind) for kind in _OF_K3S_SERVERS)
    yield from (Permission("list", side, "Replica") for side in SIDES)  # of Longhorn


def _behind_a_login(namespace: str) -> Iterator[Permission]:
    """To ask an app through the API server, and to know whether a policy can keep that out."""
    yield Permission("get", "target", "Pod", namespace, "proxy")
    yield from (Permission("list", side, "NetworkPolicy", namespace) for side in SIDES)


def _for_changes(inventory: AppInventory) -> Iterator[Permission]:
    """A rollback looks for what has changed on Talos, and carries settings back."""
    for namespace in inventory.namespaces or inventory.route_namespaces:
        yield from (Permission("list", "target", kind, namespace) for kind in (*SETTINGS, "HorizontalPodAutoscaler"))
        yield from (Permission(verb, "source", kind, namespace) for verb in ("get", "create", "patch") for kind in SETTINGS)


def _for_local_images(inventory: AppInventory) -> Iterator[Permission]:
    for side, member in product(SIDES, inventory.members):
        if member.kind in OWNERS:
            yield from (Permission(verb, side, kind, member.namespace) for verb, kind in template.calls_for(member.kind))


def _for_dry_runs(inventory: AppInventory) -> Iterator[Permission]:
    """If everything moves at once, K3s answers in the place of Talos."""
    for key in map(ObjectKey.parse, inventory.objects):
        if key.kind != "Secret":
            yield from (Permission(verb, "source", key.kind, key.namespace) for verb in ("get", "create"))


def for_both_ways(context: Context) -> Iterator[Permission]:
    """What the move of an app and its rollback need besides the calls that their steps declare."""
    inventory = inventory_of(context)
    for side in SIDES:
        yield from (Permission("get", side, kind) for kind in ("Namespace", "CSIDriver"))
        yield Permission("get", side, "CustomResourceDefinition")  # only this tells a cluster without VolSync from one that is starting
        yield from (Permission("list", side, kind) for kind in _OF_THE_CLUSTER)
        if any(host.kind in GATEWAY_ROUTES for host in inventory.hosts):
            yield from (Permission("list", side, kind) for kind in (GATEWAY, GATEWAY_CLASS, "EndpointSlice"))
        if inventory.volumes or inventory.shares:
            yield from (Permission("list", side, kind) for kind in _OF_STORAGE)
            yield Permission("list", side, "Lease", LEASE_NAMESPACE)
        if rook := volumes_checks.rook_namespace(context):
            yield Permission("get", side, "ConfigMap", rook)
        if inventory.shares:
            yield from (Permission("list", side, kind) for kind in writers.READ)
    yield from _for_local_images(inventory)
    yield from _for_changes(inventory) if inventory.moves_alone else ()
    for namespace in inventory.namespaces:
        yield from (Permission("list", "source", kind, namespace) for kind in _OF_THE_SOURCE)
        yield Permission("get", "source", "Pod", namespace, "proxy")  # a rollback sends a request to the app before it routes users to it
        yield from _behind_a_login(namespace)
        yield from (Permission("list", "target", kind, namespace) for kind in RUNS)
        yield from (Permission("list", "source", kind, namespace) for kind in TEMPLATES)
        yield Permission("list", "target", "ResourceQuota", namespace)
        yield from (Permission("create", side, "Pod", namespace, "exec") for side in SIDES)  # counts rows, saves a dump and lists files
        if inventory.copied and inventory.moves_alone:  # for the files that a rollback keeps
            yield from (Permission(verb, "source", "PersistentVolumeClaim", namespace) for verb in ("create", "delete"))
        if inventory.volumes:
            kinds = ("PersistentVolumeClaim", "ReplicationSource")
            yield from (Permission("list", side, kind, namespace) for side in SIDES for kind in kinds)


@check(
    needs_target=False,
    scenario="permission-missing",
    sources="facts/kubernetes#permissions, facts/ceph#blocklist, facts/proxmox#privileges",
    probes=True,
)
def permissions_suffice(context: Context) -> CheckResult:
    """Both clusters, and Proxmox for a node or a USB device, allow every call that the move and its rollback send, and every read that they need."""
    if context.inventory is None and context.node is None and context.relocation is None:
        return unknown("neither an app nor a node is known here", cluster="both")
    # A cluster that does not exist yet will give `migrate` all permissions.
    wanted = [permission for permission in permissions_of(context) if permission.side in context.sides]
    checked, denied = len(wanted), list(not_granted(context, wanted))
    refused = by_kind(denied)
    merged = len(denied) - len(refused)
    if removes_blocklist_entries(context):
        checked += 1
        reply = ceph_of(context).may_unlist()
        if not reply["allowed"]:
            # `profile rbd` can add an entry but not remove it (facts/ceph#blocklist). Then a rollback could not give the node access again.
            refused.append(f"osd blocklist rm in Ceph ({reply['reason']}): silent-node: blocklist needs it for a rollback")
    if node := _changed_machine(context):
        privileges = _privileges(context)
        checked += len(privileges)
        refused += [f"{privilege} in Proxmox" for privilege in missing_privileges(privileges, _granted(context, node, privileges))]
    values: Marks = {"value": checked - len(refused) - merged, "threshold": checked, "cluster": "both"}
    if refused:
        return block(f"missing permissions: {'; '.join(refused)}", APPLY_ROLES, **values)
    return ok(f"{checked} of {checked} permissions are granted", **values)


def not_granted(context: Context, permissions: Sequence[Permission]) -> Iterator[Permission]:
    sides = dict.fromkeys(permission.side for permission in permissions)
    rules = {side: kube_of(context, side).rules() for side in sides}  # they save a request for each permission that they contain
    for permission in permissions:
        wanted = {"verb": permission.verb, "kind": permission.kind, "namespace": permission.namespace, "subresource": permission.subresource}
        if not kube_of(context, permission.side).can_i(**wanted, rules=rules[permission.side])["allowed"]:
            yield permission


def by_kind(permissions: Iterable[Permission]) -> list[str]:
    """One text for all verbs on a kind: `create, delete Secret in notes on the target`."""
    verbs = grouped((permission._replace(verb=""), permission.verb) for permission in permissions)
    return [str(kind._replace(verb=", ".join(missing_verbs))) for kind, missing_verbs in verbs.items()]


def _changed_machine(context: Context) -> Node | None:
    """The node that is converted, or that gets the USB device of the app."""
    if context.app is not None and context.app.usb:
        return context.plan.nodes.get(context.app.usb[0])
    return context.node


def _privileges(context: Context) -> list[str]:
    """What the subject needs in Proxmox."""
    calls = {(call.verb, call.ref.kind) for call in context.migration.planned_calls() if call.ref.system == "proxmox"}
    return privileges_for(calls) if calls else []


def _granted(context: Context, node: Node, privileges: Iterable[str]) -> dict[str, list[str]]:
    """The privileges of the token on the VM of the node, its storage, its network and its host, and on the USB mapping of the app."""
    host = context.machine.host if context.machine is not None else ""
    mapping = context.app.usb[1] if context.app is not None and context.app.usb else ""
    own = {"/vms": node.vm, "/storage": node.machine.storage, "/sdn/zones": "localnetwork", "/nodes": host, "/mapping/usb": mapping}
    granted: dict[str, list[str]] = {}
    for path in paths_of(privileges):
        granted.update(proxmox_of(context).privileges(f"{path}/{own[path]}"))
    return granted


def calls_of(method: Method, entry: Entry, context: Context) -> list[PlannedCall]:
    """All calls that the recipe may send, forward and in a rollback, and what the products of both clusters read."""
    calls = platforms.reads(context.inventory, context) if context.inventory is not None else []
    forward, back = (recipe(entry, context.subject_inventory) for recipe in (method.forward, method.back))
    if method.before_target and not context.has_target:  # on a new cluster, `migrate` is its administrator
        forward = {state: forward[state] for state in method.before_target}
        calls = [call for call in calls if call.ref.system != "target"]
    steps = (item for item in chain(*forward.values(), *back.values()) if isinstance(item, Step))
    calls += (PlannedCall(verb, ref) for step in steps for verb, ref in _possible_calls(step, context))
    return list({(call.verb, call.ref.system, call.ref.kind, call.ref.namespace): call for call in calls}.values())


def _possible_calls(step: Step, context: Context) -> Sequence[tuple[str, Ref]]:
    """A step that reads Talos to know its calls has none before Talos exists. `migrate` will be the administrator of that cluster."""
    try:
        return step.possible_calls(context)
    except NoTarget:
        return ()
