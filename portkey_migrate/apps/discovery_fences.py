"""Decides how the Pods of an app are blocked on each cluster, and under which name its move creates objects."""

from __future__ import annotations

import re
from dataclasses import replace

from portkey_migrate.apps.apps_neighbours import neighbours
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import own_name
from portkey_migrate.core.cluster.workloads import pod_labels
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import AppInventory, Member
from portkey_migrate.core.model.inventory import BY_POLICY, BY_QUOTA, NO_FENCE

#: The first version of Kubernetes that serves ValidatingAdmissionPolicies without a feature gate (facts/kubernetes#admission-policies).
_WITH_POLICIES = (1, 30)


def with_fences(app: str, inventory: AppInventory, context: Context) -> AppInventory:
    """The inventory with all that the fences need, so that they do not depend on a later state of K3s."""
    shares = [f"{volume.namespace}/{volume.claim}" for volume in inventory.volumes if volume.share]
    mounted_by_others = {claim for neighbour in neighbours(context, inventory) for claim in neighbour.claims} if shares else set()
    fences = {side: _kind_of_fence(context, side, installed=inventory.installed) for side in ("source", "target")}
    if inventory.replicated and BY_QUOTA in fences.values():  # a quota cannot tell the Pods of a replica from those of the app
        raise Blocked(f"{app} has a cluster of CloudNativePG, which moves only with Kubernetes 1.30 or newer", why="upgrade K3s first")
    return replace(
        inventory,
        own_name=own_name(app),
        fences=fences,
        members=tuple(_with_labels(member, context) for member in inventory.members),
        common_claims=tuple(claim for claim in shares if claim in mounted_by_others),
    )


def _kind_of_fence(context: Context, side: str, *, installed: bool) -> str:
    """A cluster that `migrate` has yet to create will be new enough. An installed app is in a namespace of the platform, where no quota may be."""
    version = re.match(r"v(\d+)\.(\d+)", context.ask(side, "version").get("gitVersion", "")) if side in context.systems else None
    if version is None or (int(version[1]), int(version[2])) >= _WITH_POLICIES:
        return BY_POLICY
    return NO_FENCE if installed else BY_QUOTA


def _with_labels(member: Member, context: Context) -> Member:
    workloads = context.list("source", member.kind, member.namespace)
    workload = next((workload for workload in workloads if workload["metadata"]["name"] == member.name), None)
    return member if workload is None or member.stopped else replace(member, pod_labels=dict(pod_labels(member.kind, workload)))
