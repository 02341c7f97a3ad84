"""The Pods of a trial that runs on K3s, beside the live app, because Talos exists only after K3s has stopped."""

from copy import deepcopy
from dataclasses import replace
from typing import Any

from portkey_migrate.apps.copies.copying import CopyObject
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import containers_of
from portkey_migrate.core.model import Member
from portkey_migrate.core.model.changes import unflatten
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.moves.trial.pods import AppPod


def for_nodes_of_k3s(context: Context) -> Context:
    """The context of an app, in which a copy names neither the nodes of Talos nor the files of the time zone that only Talos will have."""
    return replace(context, plan=replace(context.plan, node_names={}), inventory=replace(inventory_of(context), zone_mounts=()))


def cleaned_copy(context: Context, member: Member) -> dict[str, Any]:
    """A workload as the move copies it to Talos."""
    return unflatten(CopyObject(member.kind, member.namespace, member.name).content(context))


def beside_live_app(pod: AppPod) -> AppPod:
    """The Pod without anything that could keep a live one from starting again, or change the image that a tag has on its node.

    With requests of 0, it is also among the first that the kernel ends if memory runs out.
    """
    spec = deepcopy(dict(pod.spec))
    (spec.get("affinity") or {}).pop("podAntiAffinity", None)
    containers: list[Any] = [*containers_of(spec)]
    for holder in (spec, *containers):
        if resources := holder.get("resources"):
            resources["requests"] = dict.fromkeys((name for name in resources.get("limits") or () if not name.startswith("hugepages-")), "0")
    for container in containers:
        if container.get("imagePullPolicy") != "Never":
            container["imagePullPolicy"] = "IfNotPresent"
    return pod._replace(spec=spec)
