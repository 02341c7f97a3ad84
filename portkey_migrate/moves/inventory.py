"""Builds the inventory of an app from the objects that are assigned to it.

This runs while the app is `planned`. The result is recorded with the first transition. An app that cannot be moved completely is refused
here, before anything is changed.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

from portkey_migrate.apps.gitops import platforms
from portkey_migrate.apps.local_time.copies import with_time_zone
from portkey_migrate.apps.objects.arrival import with_arrival
from portkey_migrate.apps.objects.choice import extensions_of
from portkey_migrate.apps.objects.health import healthy_objects
from portkey_migrate.apps.operators.discovery import state_of_app
from portkey_migrate.apps.platform.k3s_charts import helm_commands
from portkey_migrate.apps.secrets.discovery import generated_secrets, required_secrets
from portkey_migrate.apps.workloads.members import Workload, claims_of, members_of, read_workloads, with_operators
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import is_off
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import FileEdit
from portkey_migrate.core.model import App, AppInventory, Database, Plan
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.inventory import SharedDeployer
from portkey_migrate.core.model.operator_state import OperatorState
from portkey_migrate.data.discovery import read_data
from portkey_migrate.inspection.assignment.assignment import AssignedApp, Assignment
from portkey_migrate.inspection.assignment.reading import read_assignment, refuse, require_all_kinds
from portkey_migrate.inspection.network.route_addresses import controller_address
from portkey_migrate.inspection.nodes.machine_data import HOST_PATHS
from portkey_migrate.inspection.platform.planned_copy import has_copy_task, read_fates
from portkey_migrate.traffic.addresses.pools import read_open_ports
from portkey_migrate.traffic.network_needs import read_network_needs
from portkey_migrate.traffic.relays.discovery import read_relays, twin_of
from portkey_migrate.traffic.routes import read_hosts


def read_inventory(app: App, context: Context, data: str) -> AppInventory:
    """The objects of an app. Raises `Blocked` if its method cannot move them. `data`: what the method guarantees about data."""
    products = context.plan.platforms
    source, target = platforms.clusters_of(products)
    try:
        require_all_kinds(context)
    except Blocked as error:
        refuse(app, f"its objects are not known: {error.what}", error.advice)
    _refuse_folders_with_two_fates(app, context.plan)
    assignment = read_assignment(context, app)
    assigned = assignment.apps[app.name]
    workloads = read_workloads(app, assignment, context)
    hosts = read_hosts(app, assignment, workloads, context)
    tls = {(host.namespace, host.tls_secret) for host in hosts}
    route_namespaces = _other_namespaces(assigned, assignment)
    generated = [key for key in generated_secrets(assigned, assignment) if key.namespace in (*assigned.namespaces, *route_namespaces)]
    required = [key for workload in workloads for key in required_secrets(workload, assignment)]
    operator_state = OperatorState() if app.installed else state_of_app(assigned, assignment)
    secrets = {(key.namespace, key.name) for key in (*required, *generated, *map(ObjectKey.parse, operator_state.settings))}
    inventory = AppInventory(
        applications=_applications(app, assignment),
        members=members_of(workloads),
        hosts=hosts,
        secrets=tuple("/".join(name) for name in sorted(secrets - tls)),
        source_address=controller_address(context, "source", source.ingress.name),
        target_address=controller_address(context, "target", target.ingress.name),
        installed=app.installed,
        strategy=app.strategy,
        platforms=products,
        deployed_by=tuple(str(key) for key in assigned.deployed_by if key.kind in source.gitops.deployer_kinds),
        owned=tuple(map(str, assigned.owned)),
        shared=tuple(map(str, assigned.shared)),
        open_ports=read_open_ports(app, assignment, workloads, context),
        network_needs=read_network_needs(assigned, assignment, context),
        route_namespaces=route_namespaces,
        generated=tuple(f"{key.namespace}/{key.name}" for key in generated),
        helm_charts=tuple(helm_commands(assigned.deployed_by, assignment.objects)),
        operator_state=operator_state,
        relays=read_relays(workloads, assignment) if app.moves_alone else (),
        **read_data(app, assignment, workloads, context, data),
    )
    inventory = with_operators(app, replace(inventory, databases=_running_databases(inventory)), workloads, assignment, context, data)
    _refuse_unmoved_claims(app, assigned, workloads, inventory)
    _refuse_equal_names(app, inventory)
    _refuse_twins(app, inventory, assignment)
    try:
        inventory = inventory if app.installed else replace(inventory, objects=target.gitops.objects(inventory, context))
        inventory = replace(inventory, extensions=extensions_of(inventory))
        inventory = with_arrival(replace(inventory, gitops_needs=target.gitops.needs(inventory, context)), assignment.objects)
        inventory = with_time_zone(inventory, assignment, context)
        inventory = replace(inventory, healthy=healthy_objects(assigned, inventory.objects, assignment.objects))
        return replace(inventory, shared_deployers=_without_platform(source.gitops.shared_deployers(inventory, context), context))
    except Blocked as error:
        refuse(app, error.what, error.advice)


def _without_platform(deployers: Sequence[SharedDeployer], context: Context) -> tuple[SharedDeployer, ...]:
    """A deployer does not wait for what `copy-platform` brings before any app, such as the operator beside an Alertmanager."""
    copied = set(map(str, read_fates(context).to_copy)) if deployers and has_copy_task(context.plan.tasks.values()) else set()
    return tuple(replace(deployer, others=tuple(name for name in deployer.others if name not in copied)) for deployer in deployers)


def _applications(app: App, assignment: Assignment) -> tuple[str, ...]:
    """The Applications that deploy its workloads or have its name, or else those of its members. The entry checks refuse a missing one."""
    deploying = [key.name for key in assignment.apps[app.name].deployed_by if key.kind == "Application"]
    existing = {key.name for key in assignment.index.of_kind("Application")}
    if app.name in existing:
        return tuple(dict.fromkeys([app.name, *deploying]))
    named = [name for name in app.members if name in existing]
    is_beside_argo_cd = bool(existing)  # somebody has deployed it without Argo CD, and it is copied
    return tuple(dict.fromkeys([*named, *deploying])) or (() if is_beside_argo_cd else (app.name,))


def _other_namespaces(assigned: AssignedApp, assignment: Assignment) -> tuple[str, ...]:
    """Those in which its routes and external Services are, and what they name, such as a Middleware that many apps use."""
    found = {*assigned.routes, *assignment.external.keys.intersection(assigned.of_kind("Service"))}
    waiting = list(found)
    while waiting:
        needed = {key for key in assignment.companions_of(waiting.pop()) if assigned.name in assignment.places[key].apps} - found
        found |= needed
        waiting += needed
    return tuple(sorted({key.namespace for key in found} - {"", *assigned.namespaces}))


def _refuse_unmoved_claims(app: App, assigned: AssignedApp, workloads: Sequence[Workload], inventory: AppInventory) -> None:
    """A claim that a workload without data mounts is left to the check `app-keeps-no-data`."""
    known = {(volume.namespace, volume.claim) for volume in inventory.volumes}
    known |= {(workload.namespace, claim) for workload in workloads for claim in claims_of(workload)}
    known |= {(cluster.namespace, claim) for cluster in inventory.replicated for claim in cluster.claims}
    for claim in assigned.claims:
        if (claim.namespace, claim.name) not in known:
            fix = FileEdit("use a method that moves data", "phases/apps.yaml: method: copy")
            refuse(app, f"its PVC {claim.namespace}/{claim.name} would not move", fix)


def _refuse_folders_with_two_fates(app: App, plan: Plan) -> None:
    """`leave-behind` of the whole plan would win over the way of a folder, and the app would start with an empty one."""
    for folder in (folder.rstrip("/") for folder in plan.leave_behind.get(HOST_PATHS, ())):
        if folder in app.volumes and folder not in app.leave_behind:
            fix = FileEdit(f"remove {folder} from `leave-behind` in phases/migration.yaml")
            refuse(app, f"the plan both moves its directory {folder} ({app.where}) and leaves it behind", fix)


def _refuse_equal_names(app: App, inventory: AppInventory) -> None:
    """The steps for backups have no namespace in their names, so a rollback could undo only one of two."""
    for name, count in Counter(backup.partition("/")[2] for backup in inventory.backups).items():
        if count > 1:
            refuse(app, f"it has ReplicationSource {name} in {count} namespaces, which is not supported", "rename all but one of them")


def _refuse_twins(app: App, inventory: AppInventory, assignment: Assignment) -> None:
    for relay in inventory.relays:
        if twin := twin_of(relay, app.name, assignment):
            other = assignment.places[twin].apps[0]
            what = f"its Pods have the same selector as {twin} of the app {other}, so their relays would forward to each other"
            refuse(app, what, f"make {app.name} and {other} one app in phases/apps.yaml")


def _running_databases(inventory: AppInventory) -> tuple[Database, ...]:
    """A database that is switched off cannot be asked for its rows. Its files move like any others."""
    running = {(member.namespace, member.name): member.label for member in reversed(inventory.members) if not is_off(member)}
    return tuple(replace(one, member=running[one.namespace, one.member]) for one in inventory.databases if (one.namespace, one.member) in running)
