"""Checks of the shares that an app writes to. A file server does not refuse a second writer, so the plan has to allow each one."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from portkey_migrate.apps.storage.nfs import overlap, share_of, shares_of_pod
from portkey_migrate.apps.storage.volsync import mover_of
from portkey_migrate.apps.workloads.on_source import pods_of
from portkey_migrate.core.checks import WITH_DATA, check
from portkey_migrate.core.cluster.context import Context, is_finished
from portkey_migrate.core.cluster.names import is_copy_pod
from portkey_migrate.core.cluster.workloads import BUILT_IN, is_on, owner_of, pod_spec
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.results import CheckResult, block, ok, skip, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed

#: These kinds are listed in all namespaces of both clusters.
READ = (*BUILT_IN, "Pod")


@check(
    needs_target=False,
    data=WITH_DATA,
    scenario="nfs-folder-used-on-target",
    sources="facts/kubernetes#nfs-volumes",
)
def folders_have_no_other_writers(context: Context) -> CheckResult:
    """No other workload of either cluster can write to the app's shares, unless the plan allows it. Others may read them."""
    inventory = inventory_of(context)
    if not inventory.shares:
        return skip("the app writes to no NFS folder", cluster="both")
    users = list(_other_users(context))
    contested = sorted({share for _, share, writes in users if writes and share not in inventory.concurrent_shares})
    writers = sorted({name for name, share, writes in users if writes and share in contested})
    permitted, readers = (sorted({name for name, _, writes in users if writes is wanted}) for wanted in (True, False))
    values = {"value": len(writers), "threshold": 0, "cluster": "both"}
    if writers:
        fix = [
            "add them to the members of the app, wait until their Pods have ended, or mount the folder there with readOnly: true",
            f"if they may write side by side: phases/apps.yaml: concurrent-shares: [{', '.join(contested)}]",
        ]
        return block(f"{', '.join(writers)} can also write to {', '.join(contested)}", fix, **values)
    who = f"the plan lets the app and {listed(permitted)} write" if permitted else "only the app writes"
    result = f"{who} to {', '.join(inventory.shares)}{f'; read by {listed(readers)}' if readers else ''}"
    if context.app is not None and not context.app.snapshot.run:
        why = f"{result}. No snapshot is taken, so only your own backups have earlier versions of the files"
        return warn(why, "set `snapshot` for the app in phases/apps.yaml", **values)
    return ok(result, **values)


def _other_users(context: Context) -> Iterator[tuple[str, str, bool]]:
    """The other workloads and single Pods that use one of the folders, that folder, and whether they can write to it."""
    inventory = inventory_of(context)
    for side in context.sides:
        claims = _claimed_shares(context, side)
        for kind, namespace, name, pods in _running(context, side):
            for share, writes in shares_of_pod(pods, {claim: one for (place, claim), one in claims.items() if place == namespace}):
                yield from ((f"{kind} {namespace}/{name} on the {side}", mine, writes) for mine in inventory.shares if overlap(share, mine))


def _running(context: Context, side: str) -> Iterator[tuple[str, str, str, Mapping[str, Any]]]:
    """Kind, namespace, name and Pod specification of everything that runs Pods, without the app."""
    inventory = inventory_of(context)
    known = {(member.kind, member.namespace, member.name) for member in inventory.members}
    known |= {(name.partition("/")[0], member.namespace, name.partition("/")[2]) for member in inventory.members for name in member.created}
    known |= {("Job", *mover_of(backup)) for backup in inventory.backups}
    for kind in BUILT_IN:
        for workload in context.list(side, kind):
            found = kind, workload["metadata"]["namespace"], workload["metadata"]["name"]
            if found not in known and is_on(workload):
                known.add(found)
                yield *found, pod_spec(kind, workload)
    own = [(pod["metadata"]["namespace"], pod["metadata"]["name"]) for pod in (pods_of(context, side) if side == "source" else ())]
    for pod in context.list(side, "Pod"):
        place = pod["metadata"]["namespace"], pod["metadata"]["name"]
        # The others were started by a person, a script or an operator, or by a workload that was switched off since.
        owner_kind, owner = owner_of(pod)
        if not is_finished(pod) and not is_copy_pod(pod) and place not in own and (owner_kind, place[0], owner) not in known:
            yield "Pod", *place, pod["spec"]


def _claimed_shares(context: Context, side: str) -> dict[tuple[str, str], str]:
    """Namespace and name of each claim → its NFS folder."""
    out = {}
    for volume in context.list(side, "PersistentVolume"):
        claim: Mapping[str, Any] | None = value_at(volume, "spec.claimRef")
        if claim and (share := share_of(volume)):
            out[str(claim.get("namespace")), str(claim.get("name"))] = share
    return out
