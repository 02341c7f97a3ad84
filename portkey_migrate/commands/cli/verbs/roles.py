"""The permissions that the plan needs, from the list that `permissions-suffice` asks for."""

import click

from portkey_migrate.commands.cli import options, printing, run_command
from portkey_migrate.commands.report.roles import Manifest, Roles
from portkey_migrate.core.errors import Refused, Unreachable, Usage
lazy from portkey_migrate.commands.session import roles
lazy from portkey_migrate.commands.session.session import Viewer
lazy from portkey_migrate.core.cluster.context import Context
lazy from portkey_migrate.core.model import App
lazy from portkey_migrate.data.backup_tools.tools import BACKUP_KINDS
lazy from portkey_migrate.moves.checks import permissions
lazy from portkey_migrate.moves.checks.counterparts import RENEWING_KINDS
lazy from portkey_migrate.moves.subjects.subjects import Subjects
lazy from portkey_migrate.systems.ceph import capabilities
lazy from portkey_migrate.systems.kube.cluster_role import ALL_KINDS, cluster_role, with_journal_copy, with_lease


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
        printing.notice(page._replace(roles={}, privileges=(), capabilities={}))
    printing.result(Manifest(page.roles[side]) if side is not None else page, shared.output)


def _roles(viewer: Viewer) -> Roles:
    contexts, incomplete = _contexts(viewer)
    listed = {permission._replace(namespace="") for context in contexts for permission in permissions.permissions_of(context)}
    calls = roles.calls_of_tasks(viewer.plan)
    listed |= {permissions.of_task(verb, ref) for verb, ref in calls if ref.system in permissions.SIDES}
    listed.add(permissions.Permission("list", "source", ALL_KINDS))  # to find the objects of each app, and for an export
    listed |= {permissions.Permission("list", "target", kind) for kind in RENEWING_KINDS}  # for the checks of settings
    listed |= {permissions.Permission("list", "target", kind) for kind in BACKUP_KINDS}  # for `migrate finish`
    listed |= {permissions.Permission("get", side, "CustomResourceDefinition") for side in permissions.SIDES}  # tasks look for VolSync too

    def on(side: str) -> list[tuple[str, str, str]]:
        return [(permission.verb, permission.kind, permission.subresource) for permission in listed if permission.side == side]

    volumes = [
        volume for context in contexts if context.inventory is not None and permissions.uses_rbd(context) for volume in context.inventory.images
    ]
    pools = sorted({volume.pool for volume in volumes} - {""})
    return Roles(
        {side: with_journal_copy(with_lease(cluster_role(on(side)))) for side in permissions.SIDES},
        roles.privileges_of(viewer.plan),
        capabilities(pools, removes_entries=any(map(permissions.removes_blocklist_entries, contexts))) if volumes else {},
        incomplete,
    )


def _begun_apps(subjects: Subjects) -> dict[str, App]:
    """The apps that can be rolled back, also if they are no longer in the plan."""
    apps = {}
    for subject in subjects.journal.subjects():
        life = subjects.full_lifecycle(subject)
        if subject.state not in (life.first, *life.one_way) and isinstance(entry := subjects.entry(subject), App):
            apps[subject.name] = entry
    return apps


def _contexts(viewer: Viewer) -> tuple[list[Context], str]:
    """The contexts of all apps and nodes that this version can move.

    Nodes, and apps that cannot be read from the clusters, get the typical context of their method.
    """
    out, incomplete = [], ""
    for name, app in {**_begun_apps(viewer.subjects), **viewer.plan.apps}.items():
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
