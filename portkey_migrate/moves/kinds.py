"""Kinds of subjects: apps, nodes, tasks and phases. The engine asks a kind for the inventory and the state machine of a subject.

So the engine contains no names of kinds or states. `state_machines/` declares each state machine, with the guards on its arrows.
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, ClassVar, Final, Never

from portkey_migrate.apps.fence_policy import with_fences
from portkey_migrate.apps.gitops import takeover
from portkey_migrate.apps.gitops.argocd import copies as argocd_copies
from portkey_migrate.apps.platform import seed
from portkey_migrate.apps.platform.charts import passwords
from portkey_migrate.apps.platform.copy import last_task
from portkey_migrate.apps.platform.copy import task as platform_copy
from portkey_migrate.core import checks
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import own_name
from portkey_migrate.core.errors import Blocked, UnknownName
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.items import Recipe
from portkey_migrate.core.model import (
    NEW_NODE,
    STOPPED_NODE,
    App,
    AppInventory,
    Database,
    Entry,
    Host,
    Inventory,
    Member,
    Node,
    NodeInventory,
    Plan,
    Ref,
    Task,
    Volume,
    tasks,
)
from portkey_migrate.core.model.inventory import UDP, OpenPort
from portkey_migrate.core.model.relays import Relay, RelayPort
from portkey_migrate.core.model.relocation import RELOCATE, Relocation
from portkey_migrate.core.model.stored_values import OtherFieldsError, decode
from portkey_migrate.core.model.tasks import FINISH, FREE_K3S_DISKS, ROLLING, CopiedObjects
from portkey_migrate.core.model.ways import COPY, REBIND
from portkey_migrate.core.recipes import Method
from portkey_migrate.data.relocation.discovery import read_relocation
from portkey_migrate.data.volumes import storage_test
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.nodes.k3s_servers import CONTROL_PLANE, ETCD, address_of, own_taints
from portkey_migrate.inspection.objects.object_rules import USUAL_KINDS
from portkey_migrate.machines.talos.discovery import survey
from portkey_migrate.machines.talos.token_signing import needs_the_key
from portkey_migrate.moves import registry
from portkey_migrate.moves.by_hand import read_adopted, refuse_if_moved_or_gone
from portkey_migrate.moves.earlier_releases import inventories
from portkey_migrate.moves.finish.discovery import changes_at_the_end, temporary_objects
from portkey_migrate.moves.inventory import read_inventory
from portkey_migrate.moves.recipes.leftovers import EMPTY_NAMESPACE
from portkey_migrate.moves.state_machines.app import ADOPTED, ALL_AT_ONCE, ONE_BY_ONE
from portkey_migrate.moves.state_machines.lifecycle import Lifecycle
from portkey_migrate.moves.state_machines.node import CONVERTED, NEW, STOPPED
from portkey_migrate.moves.state_machines.phase import PHASE
from portkey_migrate.moves.state_machines.task import RELOCATION, TASK
from portkey_migrate.systems.proxmox import proxmox_of
from portkey_migrate.traffic.acme import task as traefik_certificates
from portkey_migrate.traffic.addresses import ingress_address
from portkey_migrate.traffic.earlier_releases.calls import with_led_callers


class Kind[Found: Inventory]:
    """One kind. Some kinds have no section in the plan. Their subjects are defined in the phases."""

    name: ClassVar[str]
    has_steps: ClassVar[bool] = True  # False: its state follows from other subjects, like that of a phase
    changes_machines: ClassVar[bool] = False  # then only one subject is moved at a time, and only if the snapshots are new enough
    inventory: type[Found] | None = None  # the dataclass that `discover` returns
    lifecycle: ClassVar[Lifecycle]  # the usual state machine, which an unknown or empty method has too
    by_strategy: ClassVar[Mapping[str, Lifecycle]] = {}  # the state machines that take the place of `lifecycle` with some strategies
    by_method: ClassVar[Mapping[str, Lifecycle]] = {}  # those of methods that have the same one with each strategy

    def entry(self, plan: Plan, name: str, method: str, recorded: Mapping[str, Any], text: str) -> Entry:
        """The subject as the plan describes it. If it was removed from the plan, it is built from `recorded` and `text`.

        `recorded`: the inventory in its transitions. `text`: the question or the check of a task.
        """
        known = plan.entry(f"{self.name}/{name}")
        return known if known is not None and known.method == method else Task(name, method, text)

    def discover(self, entry: Entry, context: Context, data: str) -> Inventory | None:
        """Reads the objects of a subject from the source cluster. `data`: the value of `Guarantee.data`."""
        return None

    def restore(self, recorded: Mapping[str, Any]) -> Found | None:
        """The inventory that was recorded with a transition. A later version can add fields without a new format."""
        if not recorded or (inventory := self.inventory_of(recorded)) is None:
            return None
        try:
            return decode(inventory, recorded)
        except OtherFieldsError as error:
            raise UnknownName(
                f"the journal describes one {self.name} with other fields than this version knows",
                why=f"another version of portkey-migrate began its move, and is needed to continue or roll back ({error})",
                hint="migrate history",
            ) from None

    def inventory_of(self, recorded: Mapping[str, Any]) -> type[Found] | None:
        """The dataclass of a recorded inventory."""
        return self.inventory

    def typical(self, name: str, data: str) -> Any:
        """An inventory with everything that a method can move, to read its recipe without asking a cluster. `data`: as in `discover`."""
        return None

    def depends_on_clusters(self, method: str) -> bool:
        """Whether its state must be reset when other clusters are pinned, because it is only the result of checks."""
        return False


# ---- apps ----


class Apps(Kind[AppInventory]):
    """The workloads that are moved together, with their data and their traffic."""

    name = "app"
    lifecycle = ONE_BY_ONE
    by_strategy: ClassVar = {tasks.ALL_AT_ONCE: ALL_AT_ONCE}
    by_method: ClassVar = {tasks.ADOPTED: ADOPTED}

    def entry(self, plan: Plan, name: str, method: str, recorded: Mapping[str, Any], text: str) -> Entry:
        known = plan.apps.get(name)
        if known is not None:
            return replace(known, method=method)
        found = self.restore(recorded)
        paths = {host.name.partition(".")[0]: host.path for host in found.hosts} if found else {}
        return App(name, method, tuple(member.name for member in found.members) if found else (), outage=0.0, soak=0.0, http=paths)

    def discover(self, entry: Entry, context: Context, data: str) -> AppInventory | None:
        if not isinstance(entry, App):
            return None
        if entry.method == tasks.ADOPTED:
            return read_adopted(entry, context)
        if context.inventory is None:  # its move has not begun
            refuse_if_moved_or_gone(entry, context)
        return with_led_callers(with_fences(entry.name, read_inventory(entry, context, data), context), context)

    def restore(self, recorded: Mapping[str, Any]) -> AppInventory | None:
        return super().restore(inventories.completed(recorded)) if recorded else None

    def inventory_of(self, recorded: Mapping[str, Any]) -> type[AppInventory]:
        return inventories.class_of(recorded)

    def typical(self, name: str, data: str) -> AppInventory:
        members = tuple(Member(kind, name, 1, name) for kind in ("Deployment", "StatefulSet"))
        relay = Relay(name, name, {"app": name}, {"app": name}, (RelayPort(80),), has_policies=True, budgets=(name,), bridged_services=(name,))
        host, secret = Host(name, "/", name, name, name, 80, name), f"{name}/{name}"
        objects = tuple(f"{kind}/{name}/{name}" for kind in (*USUAL_KINDS, *(member.kind for member in members), host.kind))
        app = AppInventory((name,), members, (host,), (secret,), "", "", objects=objects, owned=objects, own_name=own_name(name), relays=(relay,))
        app = replace(app, open_ports=(OpenPort(name, name, UDP, 53, is_forwarded=True),))
        if data == "none":
            return app
        volumes = (Volume(name, name, name, "", "", way=COPY) if data == "copied" else Volume(name, name, name, "", "", image=name, way=REBIND),)
        databases = (Database(name, name, name, "postgres"),)
        return replace(app, volumes=volumes, backups=(f"{name}/{name}",), shares=(f"{name}:/{name}",), databases=databases)


APPS = Apps()


# ---- nodes ----

NODE: Final = "node"


class Nodes(Kind[NodeInventory]):
    """K3s servers and agents that become Talos machines, and new machines."""

    name = NODE
    changes_machines = True
    inventory = NodeInventory
    lifecycle = CONVERTED
    by_method: ClassVar = {STOPPED_NODE: STOPPED, NEW_NODE: NEW}

    def discover(self, entry: Entry, context: Context, data: str) -> NodeInventory | None:
        """The machine as it is now. A new one has only what the plan says."""
        if not isinstance(entry, Node):
            return None
        if entry.new is not None:
            return NodeInventory(entry.name, entry.new["ip"], host=entry.new["host"], needs_signing_key=needs_the_key(context))
        node = context.get(Ref("source", "Node", "", entry.name)).object
        if node is None:
            raise Blocked(f"K3s has no node {entry.name}", fix=Fix("correct `nodes` in phases/migration.yaml"), hint="migrate preflight")
        labels = ObjectMeta(node).labels
        vm = proxmox_of(context).vm(entry.vm) if entry.vm else {}
        return NodeInventory(
            entry.name,
            address_of(node),
            mac=vm.get("mac", entry.mac),
            host=vm.get("host", ""),
            server=CONTROL_PLANE in labels,
            etcd=ETCD in labels,
            other_servers=_other_servers(context, entry.name),
            disk=vm.get("disk", ""),
            volume=vm.get("volume", ""),
            efi_volume=vm.get("efi_volume", ""),
            labels=dict(labels),
            taints=own_taints(node),
            hardware=survey(context, entry, address_of(node)),
            needs_signing_key=needs_the_key(context),
        )

    def typical(self, name: str, data: str) -> NodeInventory:
        return NodeInventory(
            name, "192.0.2.1", host="pve", server=True, etcd=True, other_servers=("192.0.2.2", "192.0.2.3"), disk="scsi0", volume=name
        )


def last_server(journal: Any) -> str:
    """The machine with which K3s ends, if its conversion was begun and not rolled back. From then on K3s can be gone. "": it was not begun.

    That is the last server, or the first machine if everything was stopped before.
    """
    for subject in journal.subjects():
        newest = next(reversed(journal.transitions(subject.id)), None) if subject.kind == NODE else None
        if newest is None or (subject.state == NODES.lifecycle.first and newest.ended is not None):
            continue
        machine = NODES.restore(newest.found)
        if machine is not None and (machine.is_last_server or newest.method == STOPPED_NODE):
            return str(subject.name)
    return ""


def _other_servers(context: Context, without: str) -> tuple[str, ...]:
    """The addresses of the other K3s servers."""
    nodes = context.list("source", "Node")
    return tuple(sorted(address_of(node) for node in nodes if ObjectMeta(node).name != without and CONTROL_PLANE in ObjectMeta(node).labels))


NODES = Nodes()


# ---- phases ----


class Phases(Kind[Never]):
    """Phases open, soak and close together with their items."""

    name = "phase"
    has_steps = False
    lifecycle = PHASE

    def depends_on_clusters(self, method: str) -> bool:
        return True


# ---- tasks ----


class Tasks(Kind[CopiedObjects | Relocation]):
    """Work that is done once and moves neither an app nor a node."""

    name = "task"
    inventory = CopiedObjects
    lifecycle = TASK
    by_method: ClassVar = {RELOCATE: RELOCATION}

    def inventory_of(self, recorded: Mapping[str, Any]) -> type[CopiedObjects | Relocation]:
        return Relocation if "destination" in recorded else CopiedObjects

    def entry(self, plan: Plan, name: str, method: str, recorded: Mapping[str, Any], text: str) -> Entry:
        known = plan.tasks.get(name)
        task = known if known is not None and known.method == method else Task(name, method, text)
        machines = plan.nodes.values()
        nodes = tuple(node.name for node in machines if node.new is None)
        runs = tuple((other.name, other.commands.run) for other in plan.tasks.values() if other.commands.run)
        methods = tuple(other.method for other in plan.tasks.values())
        return replace(task, vms=tuple(plan.vms.values()), nodes=nodes, runs=runs, platforms=plan.platforms, methods=methods)

    def discover(self, entry: Entry, context: Context, data: str) -> CopiedObjects | Relocation | None:
        if not isinstance(entry, Task):
            return None
        if entry.destination is not None:
            return read_relocation(entry, entry.destination, context)
        if entry.method == FREE_K3S_DISKS:
            refs = [ref for ref in temporary_objects(context, "target") if ref.kind != EMPTY_NAMESPACE]
            return CopiedObjects(tuple(f"{ref.kind}/{ref.namespace}/{ref.name}" for ref in refs))
        if entry.method == FINISH:
            return CopiedObjects(tuple(f"{ref.system}/{ref.kind}/{ref.namespace}/{ref.name}" for ref in changes_at_the_end(entry, context)))
        finders = {
            storage_test.KEEPS_A_WRITE: storage_test.classes_to_test,
            "run": passwords.secrets_of_releases,
            tasks.COPY_PLATFORM: platform_copy.objects_of_task,
            tasks.COPY_HELM_RELEASES: platform_copy.revisions_of_task,
            tasks.COPY_WHAT_ACTS_OUTSIDE: last_task.objects_of_task,
            tasks.GIT_TAKES_OVER: takeover.objects_of_task,
            argocd_copies.COPY_APPLICATIONS: argocd_copies.objects_of_task,
            tasks.MOVE_INGRESS_ADDRESS: ingress_address.objects_of_task,
            tasks.COPY_TRAEFIK_CERTIFICATES: traefik_certificates.objects_of_task,
        }
        return finders[entry.method](context) if entry.method in finders else seed.find(entry.method, context)

    def depends_on_clusters(self, method: str) -> bool:
        return method in ("check", "run")


# ---- all kinds ----

KINDS: Mapping[str, Kind[Any]] = {kind.name: kind for kind in (APPS, NODES, Phases(), Tasks())}


def by_name(name: str) -> Kind[Inventory]:
    if name not in KINDS:
        raise UnknownName(f"no kind is named {name}")
    return KINDS[name]


def lifecycle(kind: str, method: str, strategy: str = ROLLING) -> Lifecycle:
    """The states of subjects of a kind that are moved by this method."""
    return by_name(kind).by_method.get(method) or by_name(kind).by_strategy.get(strategy) or by_name(kind).lifecycle


def typical_recipe(method: Method, entry: Entry) -> Recipe:
    """The items with which a method moves a subject that has everything, without asking a cluster."""
    return method.forward(entry, by_name(method.kind).typical(entry.name, method.guarantee.data))


def lifecycle_of(method: Method, entry: Entry) -> Lifecycle:
    """The state machine with which a method moves a subject: only the states that its recipe has."""
    return lifecycle(method.kind, method.name, method.strategy).of([*typical_recipe(method, entry)], method.outage_states)


def entry_checks(method: Method, life: Lifecycle, state: str, context: Context | None = None) -> list[checks.CheckDefinition]:
    """The checks on the arrow to a state that apply to all kinds of an app's data, and to the products of the clusters. Without a context: to any.

    An app is checked without Talos as long as that does not exist.
    """
    reuses = context is not None and context.inventory is not None and context.inventory.reused  # also beside a volume that is copied
    data = (method.guarantee.data, *(checks.SAME_VOLUME if reuses else ()))
    found = registry.applicable_checks(life.checks_before(state), data, context.products if context is not None else None)
    lacks_target = state in method.before_target or (context is not None and context.app is not None and not context.has_target)
    return [check for check in found if not (lacks_target and check.waits_for_target)]
