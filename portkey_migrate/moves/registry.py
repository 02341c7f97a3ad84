"""All steps and checks, by the ids that journals, plans and state machines use."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from functools import wraps
from types import ModuleType

from portkey_migrate.apps import fence, volsync
from portkey_migrate.apps.after_start import check as after_start
from portkey_migrate.apps.copies import copying
from portkey_migrate.apps.earlier_releases import give_to_helm, labelled_secrets
from portkey_migrate.apps.gitops import finished_jobs, takeover
from portkey_migrate.apps.gitops.argocd import checks as argocd_checks
from portkey_migrate.apps.gitops.argocd import copies as argocd_copies
from portkey_migrate.apps.gitops.argocd import engine as argocd
from portkey_migrate.apps.gitops.argocd import root as argocd_root
from portkey_migrate.apps.gitops.flux import checks as flux_checks
from portkey_migrate.apps.gitops.flux import node_folders as flux_folders
from portkey_migrate.apps.gitops.flux import root as flux_root
from portkey_migrate.apps.gitops.flux import steps as flux_steps
from portkey_migrate.apps.gitops.pins import digest_fence
from portkey_migrate.apps.gitops.pins import restart as pins_restart
from portkey_migrate.apps.gitops.pins import tags as pins_tags
from portkey_migrate.apps.local_time import check as local_time_check
from portkey_migrate.apps.local_time import copies as local_time_copies
from portkey_migrate.apps.objects import carrying, changes, health, k3s_credentials, namespace, operator_state, ownership, state, temporary
from portkey_migrate.apps.operators import steps as operators_steps
from portkey_migrate.apps.platform import carried, custom_dns, identity, later_settings, seed, temporary_values
from portkey_migrate.apps.platform import installation as platform_installation
from portkey_migrate.apps.platform.charts import passwords
from portkey_migrate.apps.platform.copy import checks as platform_checks
from portkey_migrate.apps.platform.copy import pod_webhooks
from portkey_migrate.apps.platform.copy import steps as platform_steps
from portkey_migrate.apps.secrets import checks as secrets_checks
from portkey_migrate.apps.secrets import sealing_keys
from portkey_migrate.apps.secrets import steps as secrets_steps
from portkey_migrate.apps.workloads import (
    admission,
    api_extensions,
    cron_jobs,
    host_paths,
    images,
    kernel,
    local_starts,
    newer_builds,
    next_pods,
    placeholders,
    running_app,
    scalers,
    scaling,
    start_obstacles,
    sysctls,
    token_reviews,
    usb_node,
)
from portkey_migrate.core.checks import CheckDefinition
from portkey_migrate.core.earlier_releases.checks import RENAMED_CHECKS
from portkey_migrate.core.errors import UnknownName
from portkey_migrate.core.items import Check
from portkey_migrate.core.steps import Step
from portkey_migrate.data import backups, downtime, writers
from portkey_migrate.data.backup_tools import check as fresh_backups
from portkey_migrate.data.cloudnative_pg import replication
from portkey_migrate.data.copy import checks as copy_checks
from portkey_migrate.data.copy import early_start, empty_claims
from portkey_migrate.data.copy import steps as copy_steps
from portkey_migrate.data.databases import checks as databases_checks
from portkey_migrate.data.databases import dumps
from portkey_migrate.data.disks import steps as disks_steps
from portkey_migrate.data.earlier_releases import pulls as earlier_pulls
from portkey_migrate.data.exports import checks as exports_checks
from portkey_migrate.data.exports import steps as exports_steps
from portkey_migrate.data.pod_files import check as pod_files
from portkey_migrate.data.relocation import backup_caches, cleanup, folders, passes, restart, switch
from portkey_migrate.data.relocation import checks as relocation_checks
from portkey_migrate.data.relocation import placeholders as relocation_placeholders
from portkey_migrate.data.volumes import ceph, claims, definitions, host_path_fence, inner_folders, node_folders, retention, storage_test
from portkey_migrate.data.volumes import checks as volumes_checks
from portkey_migrate.machines import drain, nodes
from portkey_migrate.machines.k3s import disks as k3s_disks
from portkey_migrate.machines.k3s import etcd, hosts, last_copies, local_data, other_programs, reboots, served_hosts, virtual_address
from portkey_migrate.machines.proxmox import checks as proxmox_checks
from portkey_migrate.machines.proxmox import efi_disks, restore, snapshots, usb
from portkey_migrate.machines.proxmox import steps as proxmox_steps
from portkey_migrate.machines.talos import checks as talos_checks
from portkey_migrate.machines.talos import corrections, protections, reachability, token_signing
from portkey_migrate.machines.talos import disks as talos_disks
from portkey_migrate.machines.talos import installation as talos_installation
from portkey_migrate.machines.talos import options as talos_options
from portkey_migrate.machines.talos import steps as talos_steps
from portkey_migrate.moves.checks import charts as charts_check
from portkey_migrate.moves.checks import mixed_machines, permissions, prerequisites, restarts, whole_plan
from portkey_migrate.moves.checks import rollback as rollback_checks
from portkey_migrate.moves.earlier_releases.checks import for_every_release
from portkey_migrate.moves.evening import dry_runs, image_sources, pulls
from portkey_migrate.moves.recipes import adopted, leftovers
from portkey_migrate.moves.trial import exports as trial_exports
from portkey_migrate.moves.trial import steps as trial_steps
from portkey_migrate.moves.trial import volumes as trial_volumes
from portkey_migrate.traffic import dns, external_dns, home_dns, name_servers, network_needs, own_connection, policies_on_talos, routes, tunnels
from portkey_migrate.traffic.acme import task as traefik_certificates
from portkey_migrate.traffic.addresses import arrived, ingress_address, kept, networks, sharing
from portkey_migrate.traffic.addresses import checks as addresses_checks
from portkey_migrate.traffic.addresses import steps as addresses_steps
from portkey_migrate.traffic.answers import at_commit, closed_routes, exposure, named_networks
from portkey_migrate.traffic.answers import checks as answers_checks
from portkey_migrate.traffic.earlier_releases import calls, ingress_nginx, traefik
from portkey_migrate.traffic.earlier_releases import checks as earlier_releases_checks
from portkey_migrate.traffic.refresh import steps as refresh_steps
from portkey_migrate.traffic.relays import beside_apps, entrance, ingress_switch, open_connections, policies, selections, waiting
from portkey_migrate.traffic.relays import checks as relays_checks
from portkey_migrate.traffic.relays import steps as relays_steps
from portkey_migrate.traffic.stand_ins import checks as stand_ins_checks
from portkey_migrate.traffic.stand_ins import steps as stand_ins_steps
from portkey_migrate.traffic.udp import steps as udp_steps

#: The files that define steps or checks. tests/architecture/test_registries.py names a file that is missing here.
MODULES = (
    # apps
    fence, images, carrying, state, changes, copying, namespace, temporary, argocd, argocd_checks, identity, platform_installation, seed,
    carried, volsync, admission, cron_jobs, running_app, scaling, argocd_copies, argocd_root, flux_checks, flux_root, flux_steps, takeover,
    after_start, secrets_checks, secrets_steps, health, k3s_credentials, later_settings, sealing_keys, token_reviews, temporary_values, usb_node,
    charts_check, passwords, flux_folders, ownership, give_to_helm, labelled_secrets, platform_checks, platform_steps, pod_webhooks,
    next_pods,
    operator_state, operators_steps,
    api_extensions, scalers,
    start_obstacles, placeholders, local_starts, newer_builds, host_paths, kernel, sysctls, local_time_check, local_time_copies, custom_dns,
    digest_fence, pins_restart, pins_tags, finished_jobs,
    # traffic
    at_commit,
    addresses_checks, ingress_address, addresses_steps, answers_checks, dns, calls, earlier_releases_checks, ingress_nginx, traefik, external_dns,
    network_needs, beside_apps, relays_checks, entrance, policies, relays_steps, routes, stand_ins_checks, stand_ins_steps, refresh_steps,
    selections, waiting, ingress_switch, open_connections, named_networks, policies_on_talos, closed_routes, exposure, arrived,
    udp_steps, sharing, name_servers, own_connection, kept, home_dns, tunnels, networks, traefik_certificates,
    # data
    backups, replication, copy_steps, databases_checks, dumps, downtime, exports_checks, exports_steps, ceph, volumes_checks, claims, node_folders,
    host_path_fence,
    inner_folders, fresh_backups, earlier_pulls,
    definitions, retention, storage_test, writers, disks_steps, pod_files, empty_claims, copy_checks, early_start,
    relocation_checks, backup_caches, cleanup, folders, passes, relocation_placeholders, restart, switch,
    # machines
    drain, k3s_disks, etcd, hosts, last_copies, local_data, other_programs, reboots, served_hosts, virtual_address, nodes,
    proxmox_checks, efi_disks, restore, snapshots, usb, proxmox_steps,
    talos_checks, corrections, talos_disks, talos_installation, talos_options, protections, reachability, talos_steps, token_signing,
    # moves
    dry_runs, image_sources, pulls, mixed_machines,
    leftovers, permissions, prerequisites, restarts, whole_plan, adopted, rollback_checks, trial_exports, trial_steps, trial_volumes,
)  # fmt: skip


def steps_of(module: ModuleType) -> list[type[Step]]:
    """A class without a kind of its own is only the base of steps."""
    return [value for value in vars(module).values() if isinstance(value, type) and issubclass(value, Step) and vars(value).get("kind")]


def checks_of(module: ModuleType) -> list[CheckDefinition]:
    return [value for value in vars(module).values() if isinstance(value, CheckDefinition)]


STEPS = dict(sorted({step.kind: step for module in MODULES for step in steps_of(module)}.items()))
CHECKS = dict(sorted({check.id: for_every_release(check) for module in MODULES for check in checks_of(module)}.items()))


def check_by_id(id_: str) -> CheckDefinition:
    try:
        return CHECKS[RENAMED_CHECKS.get(id_, id_)]
    except KeyError:
        raise UnknownName(f"no check is named {id_}") from None


def check_of(item: Check) -> CheckDefinition:
    """The check of a row of a recipe."""
    check = check_by_id(item.check)
    return replace(check, run=wraps(check.run)(lambda context: context.migration.ahead().for_each_node(check.id))) if item.for_each_node else check


def applicable_checks(ids: Iterable[str], data: Collection[str], products: Mapping[str, Collection[str]] | None = None) -> list[CheckDefinition]:
    """Those of these checks that apply to an app with these kinds of data. `products`: as in `Context`; None: any.

    Only apps have data. Where its kind is unknown, no check is left out because of it.
    """
    checks = [check for check in map(check_by_id, ids) if not check.data or not {*check.data, "unknown"}.isdisjoint(data)]
    if products is None:
        return checks
    return [check for check in checks if not check.product or any(check.product in products.get(system, ()) for system in check.reads)]
