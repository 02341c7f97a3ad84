"""Finds a PVC that Git has replaced with one of another name. After a rollback, GitOps on K3s would give the app that one, which is empty."""

from collections.abc import Iterator

from portkey_migrate.apps.gitops.argocd.applications import in_git
from portkey_migrate.apps.objects.state import AppOnCluster
from portkey_migrate.apps.workloads.newer_builds import is_deployed_by_gitops
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import ARGOCD
from portkey_migrate.core.findings import report
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import CLAIM, Object
from portkey_migrate.inspection.network.route_addresses import object_if_served

#: The PVCs of the app that Git has given up, and those that it has added.
_Replacement = tuple[set[ObjectKey], set[ObjectKey]]


def renamed_claims(context: Context) -> Iterator[CheckResult]:
    """Either half alone is no sign: a PVC can outlive its place in a chart, and the comparison of the clusters names an additional one."""
    own = {ObjectKey(CLAIM, volume.namespace, volume.claim) for volume in inventory_of(context).volumes if not volume.folder}
    if not own or not is_deployed_by_gitops(context):
        return
    for old, new in (*_applied_on_talos(context, own), *_seen_by_argo_cd(context, own)):
        if old and new:
            names = sorted(key.name for key in old)
            what = f"Git replaces PVC {listed(names)} with {listed(sorted(key.name for key in new))}, so K3s would give the app an empty volume"
            fix = [
                f"if the new PVC has files, move them into {listed(names)} on Talos",
                "revert the change in Git, and wait until GitOps has seen that",
            ]
            yield report(context, "renamed-claim", sorted(f"{key.namespace}/{key.name}" for key in old), what, fix)
            return


def _applied_on_talos(context: Context, own: set[ObjectKey]) -> Iterator[_Replacement]:
    """Before the commit, GitOps is paused there, so another PVC does not come from Git."""
    if context.migration.reached(context.subject, "committed"):
        talos = AppOnCluster(context, "target")
        if new := talos.new_claims():
            yield own - talos.used_by(talos.own, CLAIM), {*map(ObjectKey.parse, new)}


def _seen_by_argo_cd(context: Context, own: set[ObjectKey]) -> Iterator[_Replacement]:
    """A paused Application is still compared with Git. A suspended Kustomization of Flux is not."""
    for name in inventory_of(context).applications if context.uses("source", ARGOCD) else ():
        application = object_if_served(context, context.application("source", name))
        wanted = {*map(_key_of, in_git(application, CLAIM))}
        tracked = {_key_of(resource) for resource in value_at(application, "status.resources") or ()}
        if old := (own & tracked) - wanted:
            yield old, {key for key in wanted if not context.exists(key.ref("source"))}


def _key_of(resource: Object) -> ObjectKey:
    return ObjectKey(resource["kind"], resource.get("namespace", ""), resource["name"])
