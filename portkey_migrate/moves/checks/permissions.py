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
from portkey_migrate.core.model.results import CheckResult, block, ok, unknown, warn
from portkey_migrate.core.model.trials import SKIP
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import Step, inventory_of
from portkey_migrate.data import writers
from portkey_migrate.data.volumes import checks as volumes_checks
from portkey_migrate.inspection.network.route_addresses import GATEWAY, GATEWAY_CLASS
from portkey_migrate.inspection.network.routes import GATEWAY_ROUTES
from portkey_migrate.inspection.nodes.node_liveness import LEASE_NAMESPACE
from portkey_migrate.inspection.storage import longhorn_settings
from portkey_migrate.machines.proxmox.checks import missing_privileges, paths_of, privileges_for
from portkey_migrate.moves.recipes import ownership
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
_NOT_MEASURED = "data that would be lost with a Pod is not detected"
APPLY_ROLES = "apply the roles that `migrate roles` prints"


class Permission(NamedTuple):
    """A verb on a kind, as in RBAC."""

    verb: str
    side: str
    kind: str
    namespace: str = ""
    subresource: str = ""
    #: What does not work without the permission. "": the move needs it.
    without_it: str = ""

    def __str__(self) -> str:
        resource = f"{self.kind}/{self.subresource}" if self.subresource else self.kind
        return f"{self.verb} {resource} in {self.namespace or 'the cluster'} on {CLUSTERS[self.side]}"


_REFRESHED = ("Secret", "Deployment", "NetworkPolicy")
FOR_REFRESH = [Permission("patch", side, kind, without_it="`migrate refresh` is refused") for side in SIDES for kind in _REFRESHED]
_OF_A_COPY = ("Pod", "ConfigMap", "Secret")
_NO_TRIAL = "`migrate try` is refused"
FOR_TRIAL = [
    Permission(verb, side, kind, subresource=subresource, without_it=_NO_TRIAL)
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
    *(Permission("get", "source", kind, without_it=_NO_TRIAL) for kind in ("NetworkPolicy", "PersistentVolume", *OWNERS)),
]


def permissions_of(context: Context) -> list[Permission]:
    """All permissions that a move and its rollback need, on the clusters that exist."""
    if context.relocation is not None:
        return sorted({*needed_for(context, context.migration.planned_calls())})
    read = _read_for_node if context.node is not None else _read_for_app
    return sorted({*needed_for(context, context.migration.planned_calls()), *read(context)})


def optional_permissions(context: Context) -> list[Permission]:
    """Permissions that only some clusters need, or that only improve messages. `permissions-suffice` does not check them."""
    if context.node is not None:
        return [
            Permission("list", "source", "Replica", without_it="no node can be converted if K3s has Longhorn"),
            Permission("list", "target", "Replica", without_it="every Longhorn volume on Talos counts as degraded"),
        ]
    places = [(side, namespace) for side in SIDES for namespace in inventory_of(context).namespaces]
    events = [Permission("list", side, "Event", namespace, without_it="messages about Pods do not include events") for side, namespace in places]
    logs = [Permission("get", side, "Pod", namespace, "log", "messages about Pods do not include the end of their log") for side, namespace in places]
    operated = [Permission("list", "source", kind, without_it="apps that an operator runs are not found") for kind in OPERATED]
    drivers = Permission("get", "target", "CSIDriver", without_it="a volume whose driver has no StorageClass on Talos is refused")
    copied = (*inventory_of(context).objects, *inventory_of(context).gitops_needs)
    roles = ("ClusterRole", "Role") if any("RoleBinding/" in name for name in copied) else ()
    refused = "Talos refuses the copy of a role or binding that grants more than this role has"
    grants = [Permission(verb, "target", kind, without_it=refused) for verb in ("bind", "escalate") for kind in roles]
    of_longhorn = (longhorn_settings.NODE, longhorn_settings.SETTING) if inventory_of(context).moves_alone and inventory_of(context).volumes else ()
    with_conditions = {ObjectKey.parse(name).kind for name, _ in inventory_of(context).healthy}
    return [
        *(Permission("list", "target", kind, without_it="its conditions are not compared with K3s") for kind in sorted(with_conditions)),
        *events,
        *logs,
        drivers,
        *operated,
        *_for_ownership(context),
        *grants,
        *(FOR_REFRESH if inventory_of(context).moves_alone else ()),
        *_for_trial(context),
        *(Permission("list", "target", kind, without_it="a trial does not check the free space of Longhorn") for kind in of_longhorn),
    ]


def _for_ownership(context: Context) -> Iterator[Permission]:
    inventory, lack = inventory_of(context), "`migrate` stays the manager of fields that it has copied or changed"
    on_k3s = (*ownership.return_on_k3s(inventory), *ownership.return_deployers_on_k3s(inventory))
    for step in (*on_k3s, *ownership.return_on_talos(inventory, at_commit=True)):
        yield from (Permission(verb, step.side, step.object_kind, step.namespace, without_it=lack) for verb in step.verbs)
        yield Permission("get", "source", step.object_kind, step.namespace, without_it=lack)


def _for_trial(context: Context) -> list[Permission]:
    """The printed roles have these if the plan asks for a trial. An app moves without them, untried."""
    is_planned = context.app is not None and context.app.trial != SKIP
    needed = FOR_TRIAL if inventory_of(context).moves_alone else FOR_TRIAL_ON_K3S
    return [permission._replace(without_it="") for permission in needed] if is_planned else needed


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


def needed_for(context: Context, calls: Iterable[PlannedCall]) -> Iterator[Permission]:
    for call in calls:
        side, kind, namespace = call.ref.system, call.ref.kind, call.ref.namespace
        if side not in SIDES:
            continue
        if call.verb == "patch" and kind in _SCALED:
            yield Permission("patch", side, kind, namespace, "scale")
            # A delayed duplicate fails only if the object was changed since. For that, `migrate` changes an annotation, which `scale` does not allow.
            yield Permission("patch", side, kind, namespace, without_it="a rollback stops where the reply to a scale request was lost")
        elif call.verb == "get-log":
            yield Permission("get", side, kind, namespace, "log")
        elif call.verb == "annotate":  # a patch that the subresource `scale` does not allow
            yield Permission("patch", side, kind, namespace)
        elif call.verb == "patch-status":  # the role for a move of an earlier release lacks it
            is_needed = bool(inventory_of(context).versions)
            yield Permission("patch", side, kind, namespace, "status", "" if is_needed else "a CronJob can repeat its last run on the other cluster")
        elif kind == "Drain":
            yield Permission("create", side, "Pod", subresource="eviction")
            yield Permission("list", side, "PodDisruptionBudget")
        else:
            yield Permission(call.verb, side, "Application" if kind == "Operation" else kind, namespace)


def _read_for_node(context: Context) -> Iterator[Permission]:
    for side in context.sides:
        yield from (Permission("list", side, kind) for kind in _OF_DRAINED_NODES)
        yield Permission("create", side, "Pod", "", "exec", _NOT_MEASURED)
    yield from (Permission("list", "source", kind) for kind in _OF_K3S_SERVERS)


def _behind_a_login(namespace: str) -> Iterator[Permission]:
    """To ask an app through the API server, and to know whether a policy can keep that out."""
    yield Permission("get", "target", "Pod", namespace, "proxy")
    yield from (Permission("list", side, "NetworkPolicy", namespace) for side in SIDES)


def _for_changes(namespace: str) -> Iterator[Permission]:
    """The role of an earlier release lacks them."""
    lack = "a rollback does not notice or carry back all that has changed"
    yield from (Permission("list", "target", kind, namespace, without_it=lack) for kind in (*SETTINGS, "HorizontalPodAutoscaler"))
    yield from (Permission(verb, "source", kind, namespace, without_it=lack) for verb in ("create", "patch") for kind in SETTINGS)


def _for_placeholders(namespace: str) -> Iterator[Permission]:
    """The role of an earlier release can lack them."""
    lack = "the Pods of the app are not tried before its downtime"
    for side in SIDES:
        yield from (Permission(verb, side, "Pod", namespace, without_it=lack) for verb in ("get", "create", "delete"))


def _for_local_images(inventory: AppInventory) -> Iterator[Permission]:
    """The role of an earlier release can lack them."""
    lack = "a start in a downtime can need a registry"
    for side, member in product(SIDES, inventory.members):
        if member.kind in OWNERS:
            yield from (Permission(verb, side, kind, member.namespace, without_it=lack) for verb, kind in template.calls_for(member.kind))


def _for_originals(inventory: AppInventory) -> Iterator[Permission]:
    """The objects that a move copies. If everything moves at once, they come from the export."""
    if inventory.moves_alone:
        yield from (Permission("get", "source", key.kind, key.namespace) for key in map(ObjectKey.parse, inventory.objects))


def _for_dry_runs(inventory: AppInventory) -> Iterator[Permission]:
    """If everything moves at once, K3s answers in the place of Talos. The role of an earlier release lacks them."""
    lack = "the copies and images of the app are not tried before the downtime"
    yield from (Permission(verb, "source", "Namespace", without_it=lack) for verb in ("create", "delete"))
    yield from (Permission(verb, "source", "Pod", without_it=lack) for verb in ("get", "create", "delete"))
    for key in map(ObjectKey.parse, inventory.objects):
        if key.kind != "Secret":
            yield from (Permission(verb, "source", key.kind, key.namespace, without_it=lack) for verb in ("get", "create"))


def _read_for_app(context: Context) -> Iterator[Permission]:
    inventory = inventory_of(context)
    is_counted = bool(inventory.databases or (context.app is not None and context.app.count))
    for side in SIDES:
        yield Permission("get", side, "Namespace")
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
    yield from _for_originals(inventory)
    yield from () if inventory.moves_alone else _for_dry_runs(inventory)
    for namespace in inventory.namespaces:
        yield from (Permission("list", "source", kind, namespace) for kind in _OF_THE_SOURCE)
        yield Permission("get", "source", "Pod", namespace, "proxy")  # a rollback sends a request to the app before it routes users to it
        yield from (*_for_changes(namespace), *_for_placeholders(namespace)) if inventory.moves_alone else ()
        yield from _behind_a_login(namespace) if inventory.has_relays or not inventory.moves_alone else ()
        yield from (Permission("list", "target", kind, namespace) for kind in RUNS)
        if not inventory.has_namespace_fence:
            yield from (Permission("list", "source", kind, namespace) for kind in TEMPLATES)
            yield Permission("list", "target", "ResourceQuota", namespace)
        # Counts rows, saves a dump and lists files. The role of an earlier release has it only for the first two.
        yield from (Permission("create", side, "Pod", namespace, "exec", "" if is_counted else _NOT_MEASURED) for side in SIDES)
        if inventory.copied and inventory.moves_alone:  # the role of an earlier release lacks them
            lack = "the app can read the files that a rollback keeps"
            yield from (Permission(verb, "source", "PersistentVolumeClaim", namespace, without_it=lack) for verb in ("create", "delete"))
        if inventory.volumes:
            kinds = ("PersistentVolumeClaim", "ReplicationSource")
            yield from (Permission("list", side, kind, namespace) for side in SIDES for kind in kinds)


@check(
    needs_target=False,
    scenario="permission-missing",
    sources="facts/kubernetes#permissions, facts/ceph#blocklist, facts/proxmox#privileges",
    settled_by=("time",),
)
def permissions_suffice(context: Context) -> CheckResult:
    """Both clusters, and Proxmox for a node or a USB device, allow every call that the move and its rollback send, and every read that they need."""
    if context.inventory is None and context.node is None and context.relocation is None:
        return unknown("neither an app nor a node is known here", cluster="both")
    # A cluster that does not exist yet will give `migrate` all permissions.
    wanted = [permission for permission in permissions_of(context) if permission.side in context.sides]
    checked, denied = len(wanted), list(not_granted(context, wanted))
    optional = [f"{permission}: without it, {permission.without_it}" for permission in denied if permission.without_it]
    lacking = [permission for permission in denied if not permission.without_it]
    refused = _by_kind(lacking)
    merged = len(lacking) - len(refused)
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
    values = {"value": checked - len(refused) - merged - len(optional), "threshold": checked, "cluster": "both"}
    if refused:
        return block(f"missing permissions: {'; '.join(refused)}", APPLY_ROLES, **values)
    if optional:  # a move that has begun with the role of an earlier release must be able to end
        is_new_move = context.app is not None and not context.rolling_back and not context.migration.reached(context.subject, "prepared")
        return (block if is_new_move else warn)(f"missing permissions: {'; '.join(optional)}", APPLY_ROLES, **values)
    return ok(f"{checked} of {checked} permissions are granted", **values)


def not_granted(context: Context, permissions: Iterable[Permission]) -> Iterator[Permission]:
    rules = {side: kube_of(context, side).rules() for side in context.sides}  # they save a request for each permission that they contain
    for permission in permissions:
        wanted = {"verb": permission.verb, "kind": permission.kind, "namespace": permission.namespace, "subresource": permission.subresource}
        if not kube_of(context, permission.side).can_i(**wanted, rules=rules[permission.side])["allowed"]:
            yield permission


def _by_kind(permissions: Iterable[Permission]) -> list[str]:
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
