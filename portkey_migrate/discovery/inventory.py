"""Reads the objects of an app from the source cluster. The plan contains only its name and settings.

This runs while the app is `planned`. The result is recorded with the first transition. An app that cannot be moved completely is refused
here, before anything is changed.
"""

from __future__ import annotations

from dataclasses import replace

from portkey_migrate import platforms
from portkey_migrate.discovery.calls import read_calls
from portkey_migrate.discovery.hosts import read_hosts
from portkey_migrate.discovery.refusal import refuse
from portkey_migrate.discovery.secrets import required_secrets
from portkey_migrate.discovery.volumes import read_data, refuse_node_folders
from portkey_migrate.discovery.workloads import members_of, read_workloads
from portkey_migrate.errors import Blocked
from portkey_migrate.model import App, AppInventory, Database
from portkey_migrate.systems.context import Context
from portkey_migrate.systems.names import LOCAL_PATH
from portkey_migrate.systems.workloads import is_off


def read_inventory(app: App, context: Context, data: str) -> AppInventory:
    """The objects of an app. Raises `Blocked` if its method cannot move them. `data`: what the method guarantees about data."""
    products = context.plan.platforms if context.plan is not None else {}
    if data == "copied":
        products = {side: {**products.get(side, {}), "volumes": LOCAL_PATH} for side in ("source", "target")}  # each cluster has volumes of its own
    source, target = platforms.clusters_of(products)
    applications = source.gitops.applications(app, context)
    namespaces = tuple(dict.fromkeys(applications.values()))
    workloads = read_workloads(app, namespaces, context)
    refuse_node_folders(app, workloads)
    hosts = read_hosts(app, namespaces, workloads, context, source.ingress)
    called, calls = read_calls(app, workloads, context)
    tls = {(host.namespace, host.tls_secret) for host in hosts}
    secrets = {(one.namespace, name) for one in workloads for name in required_secrets(one, context)}
    inventory = AppInventory(
        applications=tuple(applications),
        members=members_of(workloads),
        hosts=hosts,
        secrets=tuple("/".join(name) for name in sorted(secrets - tls)),
        source_address=source.ingress.address(context),
        target_address=target.ingress.address(context),
        installed=app.installed,
        called=called,
        calls=calls,
        platforms=products,
        **(read_data(app, workloads, context, (source.volumes, target.volumes), copied=data == "copied") if data != "none" else {}),
    )
    if hosts and not inventory.source_address:
        refuse(app, f"{hosts[0].kind} {hosts[0].ingress} cannot be moved: the source's ingress ({source.ingress.name}) has no address")
    if hosts and not target.ingress.kinds:
        refuse(app, f"{hosts[0].kind} {hosts[0].ingress} cannot be moved: the plan says that Talos has no ingress controller that `migrate` knows")
    inventory = replace(inventory, databases=_running_databases(inventory))
    try:
        inventory = replace(inventory, deployed_by=source.gitops.deployed_by(inventory, context))
        return inventory if app.installed else replace(inventory, objects=target.gitops.objects(inventory, context))
    except Blocked as error:
        refuse(app, error.what, error.why)


def _running_databases(inventory: AppInventory) -> tuple[Database, ...]:
    """A database that is switched off cannot be asked for its rows. Its files move like any others."""
    running = {(member.namespace, member.name): member.label for member in reversed(inventory.members) if not is_off(member)}
    return tuple(replace(one, member=running[one.namespace, one.member]) for one in inventory.databases if (one.namespace, one.member) in running)
