"""All steps and checks, by the ids that journals, plans and state machines use."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from types import ModuleType

from portkey_migrate.apps import checks_fences, checks_images, fence, steps_images
from portkey_migrate.apps.objects import (
    checks_changes,
    checks_kinds,
    checks_namespace,
    checks_secrets,
    copying,
    namespace,
    steps_helm_fields,
    temporary,
)
from portkey_migrate.apps.platform import argocd_checks, checks_flux, identity, seed, steps_chart, steps_flux, steps_gitops
from portkey_migrate.apps.platform import installation as command_steps
from portkey_migrate.apps.storage import steps_copied_backup, steps_volsync
from portkey_migrate.apps.workloads import admission, checks_api_extensions, checks_host_paths, checks_nodes, cron_jobs, on_source, scaling
from portkey_migrate.core.checks import CheckDefinition
from portkey_migrate.core.errors import UnknownName
from portkey_migrate.core.model import aliases
from portkey_migrate.core.steps import Step
from portkey_migrate.data import backups, checks_copies, checks_shares, writers
from portkey_migrate.data.cloudnative_pg import checks_replicas, replication
from portkey_migrate.data.copy import steps as copy_steps
from portkey_migrate.data.copy import steps_installed_claim
from portkey_migrate.data.databases import checks as databases_checks
from portkey_migrate.data.databases import dumps
from portkey_migrate.data.exports import checks as exports_checks
from portkey_migrate.data.exports import steps as export_steps
from portkey_migrate.data.volumes import ceph, checks_claims, claims, steps_node_folder, storage_test
from portkey_migrate.data.volumes import checks as storage_checks
from portkey_migrate.machines import checks_capacity, drain, nodes
from portkey_migrate.machines.k3s import (
    checks_k3s_address,
    checks_k3s_hosts,
    checks_last_server,
    disks,
    etcd,
    hosts,
    local_data,
    reboots,
    virtual_address,
)
from portkey_migrate.machines.proxmox import checks as machines_checks
from portkey_migrate.machines.proxmox import checks_vms, devices, restore, snapshots, steps_usb
from portkey_migrate.machines.proxmox import steps as machine_steps
from portkey_migrate.machines.talos import checks as talos_checks
from portkey_migrate.machines.talos import checks_installer, checks_registries, checks_talos_disk, checks_talos_room, installation
from portkey_migrate.machines.talos import steps as talos_steps
from portkey_migrate.moves.finish import leftovers
from portkey_migrate.moves.readiness import permissions, prerequisites, whole_plan
from portkey_migrate.moves.recipes import checks_adoption
from portkey_migrate.moves.rollback import checks as rollback_path_checks
from portkey_migrate.traffic import checks_names, checks_network_needs, checks_routes, external_dns
from portkey_migrate.traffic.addresses import checks as own_addresses_checks
from portkey_migrate.traffic.addresses import checks_ingress_address, ingress_address
from portkey_migrate.traffic.addresses import steps as addresses_steps
from portkey_migrate.traffic.answers import checks as network_checks
from portkey_migrate.traffic.earlier_releases import calls, ingress_nginx, traefik
from portkey_migrate.traffic.earlier_releases import checks as checks_rerouting
from portkey_migrate.traffic.relays import beside_apps, entrance, policies, steps_last_requests
from portkey_migrate.traffic.relays import checks as relays_checks
from portkey_migrate.traffic.relays import steps as relay_steps
from portkey_migrate.traffic.stand_ins import checks as stand_ins_checks
from portkey_migrate.traffic.stand_ins import steps as stand_ins_steps

#: The files that define steps or checks. tests/architecture/test_registries.py names a file that is missing here.
MODULES = (
    admission,
    checks_adoption,
    checks_api_extensions,
    on_source,
    backups,
    checks_capacity,
    checks_changes,
    checks_claims,
    checks_copies,
    databases_checks,
    external_dns,
    exports_checks,
    checks_fences,
    checks_flux,
    argocd_checks,
    checks_host_paths,
    identity,
    checks_images,
    checks_ingress_address,
    checks_installer,
    checks_k3s_address,
    etcd,
    checks_k3s_hosts,
    checks_kinds,
    checks_last_server,
    local_data,
    machines_checks,
    checks_names,
    checks_namespace,
    network_checks,
    checks_network_needs,
    disks,
    checks_nodes,
    own_addresses_checks,
    permissions,
    prerequisites,
    checks_registries,
    relays_checks,
    checks_replicas,
    rollback_path_checks,
    checks_routes,
    checks_secrets,
    checks_shares,
    stand_ins_checks,
    storage_checks,
    talos_checks,
    checks_talos_disk,
    installation,
    checks_talos_room,
    checks_vms,
    whole_plan,
    writers,
    calls,
    checks_rerouting,
    ingress_nginx,
    traefik,
    addresses_steps,
    beside_apps,
    ceph,
    steps_chart,
    command_steps,
    steps_copied_backup,
    copying,
    copy_steps,
    dumps,
    drain,
    devices,
    entrance,
    export_steps,
    fence,
    steps_flux,
    steps_gitops,
    steps_helm_fields,
    steps_images,
    ingress_address,
    steps_installed_claim,
    virtual_address,
    hosts,
    steps_last_requests,
    leftovers,
    machine_steps,
    namespace,
    nodes,
    steps_node_folder,
    replication,
    reboots,
    relay_steps,
    policies,
    cron_jobs,
    seed,
    stand_ins_steps,
    storage_test,
    talos_steps,
    temporary,
    steps_usb,
    snapshots,
    restore,
    steps_volsync,
    claims,
    scaling,
)


def steps_of(module: ModuleType) -> list[type[Step]]:
    """A class without a kind of its own is only the base of steps."""
    return [value for value in vars(module).values() if isinstance(value, type) and issubclass(value, Step) and vars(value).get("kind")]


def checks_of(module: ModuleType) -> list[CheckDefinition]:
    return [value for value in vars(module).values() if isinstance(value, CheckDefinition)]


STEPS = dict(sorted({step.kind: step for module in MODULES for step in steps_of(module)}.items()))
CHECKS = dict(sorted({check.id: check for module in MODULES for check in checks_of(module)}.items()))


def check_by_id(id_: str) -> CheckDefinition:
    try:
        return CHECKS[aliases.CHECKS.get(id_, id_)]
    except KeyError:
        raise UnknownName(f"no check is named {id_}") from None


def applicable_checks(ids: Iterable[str], data: str, products: Mapping[str, Collection[str]] | None = None) -> list[CheckDefinition]:
    """Those of these checks that apply to a method with this guarantee about data. `products`: as in `Context`; None: any.

    Only apps have such a guarantee. Where it is unknown, no check is left out because of it.
    """
    checks = [check for check in map(check_by_id, ids) if not check.data or data in (*check.data, "unknown")]
    if products is None:
        return checks
    return [check for check in checks if not check.product or any(check.product in products.get(system, ()) for system in check.reads)]
