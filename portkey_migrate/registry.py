"""All steps and checks, by the ids that journals, plans and state machines use."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from types import ModuleType

from portkey_migrate.checks import CheckDefinition
from portkey_migrate.checks import admission as admission_checks
from portkey_migrate.checks import adoption as adoption_checks
from portkey_migrate.checks import api_extensions as api_extensions_checks
from portkey_migrate.checks import app as app_checks
from portkey_migrate.checks import backups as backups_checks
from portkey_migrate.checks import capacity as capacity_checks
from portkey_migrate.checks import changes as changes_checks
from portkey_migrate.checks import claims as claims_checks
from portkey_migrate.checks import copies as copies_checks
from portkey_migrate.checks import databases as databases_checks
from portkey_migrate.checks import dns as dns_checks
from portkey_migrate.checks import exports as exports_checks
from portkey_migrate.checks import fences as fences_checks
from portkey_migrate.checks import flux as flux_checks
from portkey_migrate.checks import gitops as gitops_checks
from portkey_migrate.checks import host_paths as host_paths_checks
from portkey_migrate.checks import identity as identity_checks
from portkey_migrate.checks import images as images_checks
from portkey_migrate.checks import ingress_address as ingress_address_checks
from portkey_migrate.checks import installer as installer_checks
from portkey_migrate.checks import k3s_address as k3s_address_checks
from portkey_migrate.checks import k3s_etcd as k3s_etcd_checks
from portkey_migrate.checks import k3s_hosts as k3s_hosts_checks
from portkey_migrate.checks import kinds as kinds_checks
from portkey_migrate.checks import last_server as last_server_checks
from portkey_migrate.checks import machine_data as machine_data_checks
from portkey_migrate.checks import machines as machines_checks
from portkey_migrate.checks import names as names_checks
from portkey_migrate.checks import namespace as namespace_checks
from portkey_migrate.checks import network as network_checks
from portkey_migrate.checks import network_needs as network_needs_checks
from portkey_migrate.checks import node_disk as node_disk_checks
from portkey_migrate.checks import nodes as nodes_checks
from portkey_migrate.checks import own_addresses as own_addresses_checks
from portkey_migrate.checks import permissions as permissions_checks
from portkey_migrate.checks import prerequisites as prerequisites_checks
from portkey_migrate.checks import registries as registries_checks
from portkey_migrate.checks import relays as relays_checks
from portkey_migrate.checks import replicas as replicas_checks
from portkey_migrate.checks import rollback_path as rollback_path_checks
from portkey_migrate.checks import routes as routes_checks
from portkey_migrate.checks import secrets as secrets_checks
from portkey_migrate.checks import shares as shares_checks
from portkey_migrate.checks import stand_ins as stand_ins_checks
from portkey_migrate.checks import storage as storage_checks
from portkey_migrate.checks import talos as talos_checks
from portkey_migrate.checks import talos_disk as talos_disk_checks
from portkey_migrate.checks import talos_installation as talos_installation_checks
from portkey_migrate.checks import talos_room as talos_room_checks
from portkey_migrate.checks import vms as vms_checks
from portkey_migrate.checks import whole_plan as whole_plan_checks
from portkey_migrate.checks import writers as writers_checks
from portkey_migrate.errors import UnknownName
from portkey_migrate.model import aliases
from portkey_migrate.rerouting import calls as calls_rerouting
from portkey_migrate.rerouting import checks as checks_rerouting
from portkey_migrate.rerouting import ingress_nginx as ingress_nginx_rerouting
from portkey_migrate.rerouting import traefik as traefik_rerouting
from portkey_migrate.steps import Step
from portkey_migrate.steps import addresses as addresses_steps
from portkey_migrate.steps import beside_relays as beside_relays_steps
from portkey_migrate.steps import ceph as ceph_steps
from portkey_migrate.steps import chart as chart_steps
from portkey_migrate.steps import command as command_steps
from portkey_migrate.steps import copied_backup as copied_backup_steps
from portkey_migrate.steps import copied_object as copied_object_steps
from portkey_migrate.steps import copy as copy_steps
from portkey_migrate.steps import database as database_steps
from portkey_migrate.steps import drain as drain_steps
from portkey_migrate.steps import efi_disk as efi_disk_steps
from portkey_migrate.steps import entrance as entrance_steps
from portkey_migrate.steps import export as export_steps
from portkey_migrate.steps import fence as fence_steps
from portkey_migrate.steps import flux as flux_steps
from portkey_migrate.steps import gitops as gitops_steps
from portkey_migrate.steps import helm_fields as helm_fields_steps
from portkey_migrate.steps import images as images_steps
from portkey_migrate.steps import ingress_address as ingress_address_steps
from portkey_migrate.steps import installed_claim as installed_claim_steps
from portkey_migrate.steps import k3s_address as k3s_address_steps
from portkey_migrate.steps import k3s_host as k3s_host_steps
from portkey_migrate.steps import last_requests as last_requests_steps
from portkey_migrate.steps import leftovers as leftovers_steps
from portkey_migrate.steps import machine as machine_steps
from portkey_migrate.steps import namespace as namespace_steps
from portkey_migrate.steps import node as node_steps
from portkey_migrate.steps import node_folder as node_folder_steps
from portkey_migrate.steps import postgres_cluster as postgres_cluster_steps
from portkey_migrate.steps import reboots as reboots_steps
from portkey_migrate.steps import relay as relay_steps
from portkey_migrate.steps import relay_policies as relay_policies_steps
from portkey_migrate.steps import schedule as schedule_steps
from portkey_migrate.steps import seed as seed_steps
from portkey_migrate.steps import stand_ins as stand_ins_steps
from portkey_migrate.steps import storage_test as storage_test_steps
from portkey_migrate.steps import talos as talos_steps
from portkey_migrate.steps import temporary as temporary_steps
from portkey_migrate.steps import usb as usb_steps
from portkey_migrate.steps import vm as vm_steps
from portkey_migrate.steps import vm_restore as vm_restore_steps
from portkey_migrate.steps import volsync as volsync_steps
from portkey_migrate.steps import volume as volume_steps
from portkey_migrate.steps import workload as workload_steps

#: The files that define steps or checks. tests/architecture/test_registries.py names a file that is missing here.
MODULES = (
    admission_checks,
    adoption_checks,
    api_extensions_checks,
    app_checks,
    backups_checks,
    capacity_checks,
    changes_checks,
    claims_checks,
    copies_checks,
    databases_checks,
    dns_checks,
    exports_checks,
    fences_checks,
    flux_checks,
    gitops_checks,
    host_paths_checks,
    identity_checks,
    images_checks,
    ingress_address_checks,
    installer_checks,
    k3s_address_checks,
    k3s_etcd_checks,
    k3s_hosts_checks,
    kinds_checks,
    last_server_checks,
    machine_data_checks,
    machines_checks,
    names_checks,
    namespace_checks,
    network_checks,
    network_needs_checks,
    node_disk_checks,
    nodes_checks,
    own_addresses_checks,
    permissions_checks,
    prerequisites_checks,
    registries_checks,
    relays_checks,
    replicas_checks,
    rollback_path_checks,
    routes_checks,
    secrets_checks,
    shares_checks,
    stand_ins_checks,
    storage_checks,
    talos_checks,
    talos_disk_checks,
    talos_installation_checks,
    talos_room_checks,
    vms_checks,
    whole_plan_checks,
    writers_checks,
    calls_rerouting,
    checks_rerouting,
    ingress_nginx_rerouting,
    traefik_rerouting,
    addresses_steps,
    beside_relays_steps,
    ceph_steps,
    chart_steps,
    command_steps,
    copied_backup_steps,
    copied_object_steps,
    copy_steps,
    database_steps,
    drain_steps,
    efi_disk_steps,
    entrance_steps,
    export_steps,
    fence_steps,
    flux_steps,
    gitops_steps,
    helm_fields_steps,
    images_steps,
    ingress_address_steps,
    installed_claim_steps,
    k3s_address_steps,
    k3s_host_steps,
    last_requests_steps,
    leftovers_steps,
    machine_steps,
    namespace_steps,
    node_steps,
    node_folder_steps,
    postgres_cluster_steps,
    reboots_steps,
    relay_steps,
    relay_policies_steps,
    schedule_steps,
    seed_steps,
    stand_ins_steps,
    storage_test_steps,
    talos_steps,
    temporary_steps,
    usb_steps,
    vm_steps,
    vm_restore_steps,
    volsync_steps,
    volume_steps,
    workload_steps,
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
