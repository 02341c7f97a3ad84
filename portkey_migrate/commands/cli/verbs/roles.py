"""The permissions that the plan needs, from the list that `permissions-suffice` asks for."""

from collections.abc import Iterable

import click

from portkey_migrate.commands.cli import options, printing, run_command
from portkey_migrate.commands.report.roles import Manifest, Roles
from portkey_migrate.core.errors import Refused, Unreachable, Usage
from portkey_migrate.core.groups import grouped
lazy from portkey_migrate.commands.session import roles
lazy from portkey_migrate.commands.session.session import Viewer
lazy from portkey_migrate.core.cluster.context import Context
lazy from portkey_migrate.data.backup_tools.tools import BACKUP_KINDS
lazy from portkey_migrate.moves.checks import permissions
lazy from portkey_migrate.moves.checks.last_comparison import RENEWING_KINDS
lazy from portkey_migrate.moves.checks.permissions import Permission
lazy from portkey_migrate.systems.ceph import capabilities
lazy from portkey_migrate.systems.kube.cluster_role import ALL_KINDS, cluster_role, further_rules, with_journal_copy, with_lease


@click.command("roles", cls=run_command.Verb, busy="Listing the permissions")
@click.argument("side", type=click.Choice(["source", "target"]), required=False)
@options.clusters
@options.output("table", "json", "yaml", "name", "markdown")
@options.folders
def command(side: str | None, shared: run_command.SharedOptions) -> None:
    """Prints the ClusterRoles, the Proxmox privileges and the Ceph capabilities that this plan needs.

    With `source` or `target`, only the ClusterRole of that cluster, for `kubectl apply -f -`. Changes nothing.
    """
    with shared.view(needs_journal=False) as viewer:
        page = _roles(viewer)
    run_command.warn_unverified(shared.state_folder)
    if side is not None and page.incomplete:
        printing.notice(page._replace(roles={}, optional_rules={}, optional=(), privileges=(), capabilities={}))
    printing.result(Manifest(page.roles[side], page.optional_rules[side]) if side is not None else page, shared.output)


def _roles(viewer: Viewer) -> Roles:
    contexts, incomplete = _contexts(viewer)
    listed = {permission._replace(namespace="", without_it="") for context in contexts for permission in permissions.permissions_of(context)}
    listed |= {permission._replace(namespace="") for context in contexts for permission in permissions.optional_permissions(context)}
    calls = roles.calls_of_tasks(viewer.plan)
    listed |= {permissions.of_task(verb, ref) for verb, ref in calls if ref.system in permissions.SIDES}
    listed.add(permissions.Permission("list", "source", ALL_KINDS))  # to find the objects of each app, and for an export
    listed |= {permissions.Permission("list", "target", kind) for kind in RENEWING_KINDS}  # the checks of settings warn without it
    listed |= {permissions.Permission("list", "target", kind) for kind in BACKUP_KINDS}  # `migrate finish` warns without it
    # Only its definition tells a cluster without VolSync from one that is starting.
    listed |= {permissions.Permission("get", side, "CustomResourceDefinition") for side in permissions.SIDES}
    required = {permission for permission in listed if not permission.without_it}
    optional = (permission for permission in sorted(listed) if permission._replace(without_it="") not in required)
    by_consequence = grouped((permission.without_it, permission) for permission in optional)

    def on(side: str, several: Iterable[Permission]) -> list[tuple[str, str, str]]:
        return [(permission.verb, permission.kind, permission.subresource) for permission in several if permission.side == side]

    volumes = [
        volume for context in contexts if context.inventory is not None and permissions.uses_rbd(context) for volume in context.inventory.images
    ]
    pools = sorted({volume.pool for volume in volumes} - {""})
    return Roles(
        {side: with_journal_copy(with_lease(cluster_role(on(side, required)))) for side in permissions.SIDES},
        {
            side: [(what, further_rules(on(side, several), on(side, required))) for what, several in by_consequence.items() if on(side, several)]
            for side in permissions.SIDES
        },
        [f"{', '.join(map(_short, several))}. Without it, {what}" for what, several in by_consequence.items()],
        roles.privileges_of(viewer.plan),
        capabilities(pools, removes_entries=any(map(permissions.removes_blocklist_entries, contexts))) if volumes else {},
        incomplete,
    )


def _short(permission: Permission) -> str:
    return f"{permission.verb} {permission.kind}{f'/{permission.subresource}' if permission.subresource else ''} ({permission.side})"


def _contexts(viewer: Viewer) -> tuple[list[Context], str]:
    """The contexts of all apps and nodes that this version can move.

    Nodes, and apps that cannot be read from the clusters, get the typical context of their method.
    """
    out, incomplete = [], ""
    for name, app in viewer.plan.apps.items():
        subject = viewer.subjects.find(f"app/{name}")
        if not incomplete:
            try:
                context = viewer.subjects.context(subject)
                context.migration.planned_calls()  # they are read from the clusters when they are first used
                out.append(context)
                continue
            except Refused:
                pass  # only this app cannot be moved now
            except (Unreachable, Usage) as error:
                incomplete = error.what
        out.append(roles.typical_context(app, viewer.plan))
    out += [roles.typical_context(node, viewer.plan) for node in viewer.plan.nodes.values()]
    return out, incomplete
