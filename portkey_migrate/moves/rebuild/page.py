"""The folder `rebuild`: a page of plain commands, and the files that these name. `migrate git` and `migrate finish` write it.

No root deploys these files. It would create a namespace or a moved address again that a rollback has removed.
"""

import shlex
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from portkey_migrate.apps.gitops.engine import GitOps, done_tasks, objects_on_talos
from portkey_migrate.apps.gitops.folder import ROOT, TalosFolder, path_of
from portkey_migrate.apps.gitops.takeover import engine_of
from portkey_migrate.apps.local_time.mounts import CONFIG_MAP_SUFFIX
from portkey_migrate.apps.platform.custom_dns import COREFILE, is_extended
from portkey_migrate.apps.platform.installed import InstalledRelease, installed_releases, planned_profiles
from portkey_migrate.core.cluster.context import Context, begun_apps
from portkey_migrate.core.cluster.workloads import OWNERS
from portkey_migrate.core.model import Plan, Ref, Task
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind, is_kubernetes_group
from portkey_migrate.core.model.tasks import Commands
from portkey_migrate.core.templates import render
from portkey_migrate.core.time_zones import is_utc
from portkey_migrate.inspection.assignment.deployers import K3S_CHART
from portkey_migrate.inspection.assignment.objects import ClusterObjects, Object, read_cluster, short_kind
from portkey_migrate.inspection.network.routes import ROUTE_KINDS
from portkey_migrate.inspection.platform.fates import CUSTOM_DNS
from portkey_migrate.inspection.platform.planned_copy import has_copy_task
from portkey_migrate.moves.rebuild import components
from portkey_migrate.moves.rebuild.contents import Contents
from portkey_migrate.moves.rebuild.platform import Platform, for_the_shell, text_of, values_file
from portkey_migrate.moves.rebuild.upgrades import Upgrade, read_upgrades

README = "README.md"
_TEMPLATE = Path(__file__).with_name("readme.md.jinja")


class Needs(NamedTuple):
    """What a rebuild needs from elsewhere than Git, besides the data of the apps."""

    objects: Sequence[str] = ()  # Secrets and settings, which the page saves
    values: Sequence[str] = ()  # Helm releases, whose values the page saves
    installations: Sequence[str] = ()  # what the owner has to install
    tasks: Sequence[str] = ()  # of the plan, whose commands the page lacks
    unread: Sequence[str] = ()  # kinds that Talos has not listed, so that these lists can be incomplete
    components: Sequence[str] = ()  # the workloads of the copied platform, which the page saves with their objects


class Rebuild(NamedTuple):
    folder: str  # the one in the repository that Talos' root deploys; "": it has no root
    files: Mapping[str, str]
    needs: Needs
    upgrades: Sequence[Upgrade] = ()  # they go below talos/, also if Talos has a root


def read_rebuild(context: Context, folder: TalosFolder | None = None) -> Rebuild:
    """`folder`: what Git is about to get. Without it, only what GitOps has deployed by now counts as in Git."""
    cluster, tasks = read_cluster(context, "target"), [*done_tasks(context), *_charts_of_k3s(context)]
    if "Namespace" in cluster.unread:  # the role of `migrate` may get each one
        found = (context.get(Ref("target", "Namespace", "", name)).object for name in {key.namespace for key in cluster} - {""})
        unread = {kind: why for kind, why in cluster.unread.items() if kind != "Namespace"}
        cluster = ClusterObjects((*cluster.values(), *filter(None, found)), cluster.kinds, unread)
    complete = objects_on_talos(context, (kind for kind in engine_of(context).folder_kinds if kind not in cluster.unread))
    cluster = ClusterObjects({**cluster, **complete}.values(), cluster.kinds, cluster.unread)
    rebuild = rebuild_of(cluster, engine_of(context), folder, context.plan, tasks, installed_releases(tasks, context))
    of_git = {*engine_of(context).releases_of_the_owner(cluster), *(folder.deploys if folder else ())}
    return rebuild._replace(upgrades=read_upgrades(context, of_git))


def _charts_of_k3s(context: Context) -> Iterator[Task]:
    """Talos has no controller for a HelmChart. Its release has moved with its app, and is rebuilt like one that a task has installed."""
    for inventory in begun_apps(context, "committed"):
        yield from (Task(words[3], K3S_CHART, commands=Commands((tuple(words),))) for words in inventory.helm_charts)


def rebuild_of(
    cluster: ClusterObjects,
    engine: GitOps,
    folder: TalosFolder | None,
    plan: Plan,
    tasks: Sequence[Task],
    releases: Mapping[ObjectKey, InstalledRelease],
) -> Rebuild:
    """`tasks`: those that are done, which have installed the `releases`."""
    folder = folder if folder is not None and folder.has_root else None
    contents, root = Contents(cluster, engine, folder.deploys if folder else ()), folder.root if folder else _root_in(cluster, engine)
    deployer = root or next((cluster[key] for key in sorted(cluster) if key.kind in engine.folder_kinds), None)
    platform = Platform(tasks, releases, contents, plan.home, deployer["metadata"]["namespace"] if deployer else "")
    copied = components.objects_to_save(contents, plan) if has_copy_task(tasks) else set()
    singles = [key for key in contents.to_save() if key.kind == "Secret" or key not in copied]
    lists = components.saved_lists(copied.difference(singles), contents)
    saved = {key: _stage_of(key, engine) for key in singles} | dict.fromkeys(contents.generated(), "generated")
    elsewhere = [key for key in contents.from_elsewhere() if not platform.installs(key) and not contents.is_among(key, copied)]
    values = [f"{key.namespace}/{key.name}" for key in platform.values_to_save]
    needs = Needs(
        objects=[*map(_named, saved)],
        values=values,
        installations=[*map(_named, elsewhere)],
        tasks=[*platform.other_tasks],
        unread=sorted(cluster.unread),
        components=[_named(key) for key in sorted(copied) if key.kind in OWNERS],
    )
    readme = render(
        _TEMPLATE,
        {"values_file": values_file, "for_kubectl": _for_kubectl},
        plan=plan,
        engine=engine.name,
        root=root,
        needs=needs,
        platform=platform,
        commands="\n".join(map(for_the_shell, platform.commands)),
        charts_of_k3s=[task.name for task in tasks if task.method == K3S_CHART],
        saved=saved,
        lists=lists,
        with_cluster_ip=[*filter(contents.has_cluster_ip, saved)],
        local_zone="" if is_utc(plan.source.timezone) else plan.source.timezone,
        zone_files=[key for key in saved if key.kind == "ConfigMap" and key.name.endswith(CONFIG_MAP_SUFFIX)],
        has_custom_dns=CUSTOM_DNS in cluster or is_extended(cluster.get(COREFILE)),
        addresses=contents.addresses_of_services(),
    )
    namespaces = text_of(contents.namespaces(planned_profiles(tasks, plan.home)))
    files = {README: readme, "namespaces.yaml": namespaces, **platform.files, **{found.file: text_of(found.objects) for found in lists}}
    return Rebuild(path_of(root) if root else "", files, needs)


def _root_in(cluster: ClusterObjects, engine: GitOps) -> Object | None:
    return next((manifest for key, manifest in cluster.items() if key.name == ROOT and key.kind in engine.folder_kinds), None)


def _stage_of(key: ObjectKey, engine: GitOps) -> str:
    """When a new cluster knows the kind of an object: at once, with its GitOps engine, or with the rest of its platform.

    A Service must not take the address of a load balancer of the platform, and a route must not open an app before its Middleware exists.
    """
    if key.kind in ("Service", "Endpoints", "EndpointSlice", *ROUTE_KINDS):
        return "last"
    return "first" if is_kubernetes_group(group_and_kind(key.kind)[0]) else "gitops" if key.kind in engine.folder_kinds else "last"


def _named(key: ObjectKey) -> str:
    return f"{short_kind(key)} {key.namespace}/{key.name}".replace(" /", " ")


def _for_kubectl(key: ObjectKey) -> str:
    group, kind = group_and_kind(key.kind)
    return shlex.join(filter(None, (f"{kind.lower()}.{group}".rstrip("."), key.name, key.namespace)))
