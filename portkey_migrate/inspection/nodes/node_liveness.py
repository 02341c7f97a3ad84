"""Whether the node that ran the app has responded since the app's last Pod ended.

A Pod can be missing from the API while its node is frozen. When the node continues, the app's process writes again (facts/ceph#frozen-writers).
So the node has to report something after its last Pod has ended: its Lease, or other volumes in use (facts/kubernetes#volumes-in-use). Only the
order of these events is compared, never two clocks. An app whose volumes are all copied need not wait for a report: a Pod of the copy is on its
node, and the kubelet serves its log. The same kubelet has to hand over the request for the last pass, which fails if a file still changes.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from portkey_migrate.core.cluster.context import Context, is_finished, is_node_ready, is_ready
from portkey_migrate.core.cluster.names import is_copy_pod
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import CLUSTERS, AppInventory, Ref, value_at
from portkey_migrate.core.model.results import CheckResult, Details, Marks, not_yet, ok, unknown
from portkey_migrate.core.model.shown_details import UsedNodes
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.systems.kube import kube_of

LEASE_NAMESPACE = "kube-node-lease"
SILENCE_LIMIT = 20.0  # seconds, twice the interval of both reports: then a silent node is put on the blocklist, if the plan says so


@dataclass
class NodesOfApp:
    """Where the app has run in one cluster. The next transition of the same command keeps this. After a crash, one more report is needed."""

    names: set[str] = field(default_factory=set)
    reports: Mapping[str, Report] | None = None  # of all nodes, when the last Pod had ended


@dataclass(frozen=True)
class _PassedWithoutResponse(Details):
    silent: bool


@dataclass
class _Silence:
    since: float | None = None
    reports: Mapping[str, Report] = field(default_factory=dict)


def app_pods(context: Context, side: str) -> list[Mapping[str, Any]]:
    """The Pods of all members, including Terminating ones, and all other Pods that mount a claim that only the app may use, except for a copy."""
    found = context.inventory
    if found is None:
        return []
    out = {(member.namespace, ObjectMeta(pod).name): pod for member in found.members for pod in context.pods(member.ref(side))}
    claims = grouped(name.partition("/")[::2] for name in found.own_claims)
    for namespace, mounted in claims.items():
        for pod in context.list(side, "Pod", namespace):
            if claims_of(pod).intersection(mounted) and not is_finished(pod) and not is_copy_pod(pod):
                out.setdefault((namespace, ObjectMeta(pod).name), pod)
    return list(out.values())


def copy_pods(context: Context, side: str) -> list[Mapping[str, Any]]:
    """The Pods that copy a volume of the app, also those that have ended."""
    volumes = context.inventory.copied if context.inventory is not None else ()
    pods = ((volume, pod) for volume in volumes for pod in context.list(side, "Pod", volume.namespace))
    return [pod for volume, pod in pods if is_copy_pod(pod) and volume.claim in claims_of(pod)]


def claims_of(pod: Mapping[str, Any]) -> set[str]:
    return {str(claim) for one in pod["spec"].get("volumes") or [] if (claim := value_at(one, "persistentVolumeClaim.claimName"))}


def nodes_of(pods: Sequence[Mapping[str, Any]]) -> list[str]:
    return sorted({str(pod["spec"].get("nodeName") or "") for pod in pods} - {""})


def on_lost_nodes(context: Context, side: str, pods: Sequence[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
    """Those of the Pods that cannot get ready, because their node is not ready or was deleted."""
    ready = {ObjectMeta(node).name for node in context.list(side, "Node") if is_node_ready(node)}
    return [pod for pod in pods if not is_ready(pod) and not ready.issuperset(nodes_of([pod]))]


class Report(NamedTuple):
    """What only the kubelet of a node writes. A node without a Lease reports nothing."""

    renewed: str
    volumes: tuple[str, ...]


def reports(context: Context, side: str) -> dict[str, Report]:
    renewed = {ObjectMeta(one).name: str(value_at(one, "spec.renewTime")) for one in context.list(side, "Lease", LEASE_NAMESPACE)}
    nodes = {ObjectMeta(one).name: tuple(value_at(one, "status.volumesInUse") or ()) for one in context.list(side, "Node")}
    return {name: Report(renewed[name], volumes) for name, volumes in nodes.items() if name in renewed}


def record_nodes(context: Context, side: str, pods: Sequence[Mapping[str, Any]], attached: Sequence[str] = ()) -> NodesOfApp:
    """Records the app's nodes, and their reports when the last Pod has ended. A new Pod clears the recorded reports."""
    used = context.state(NodesOfApp, side)
    used.names.update(nodes_of(pods), attached)
    if pods:
        used.reports = None
    elif used.reports is None:
        used.reports = reports(context, side)
    return used


def nodes_responded(context: Context, side: str) -> CheckResult:
    """Whether each node that ran the app has reported anything since the last Pod ended."""
    pods = app_pods(context, side)
    used = record_nodes(context, side, pods)
    if used.reports is None:
        watch = Ref(side, "Pod", pods[0]["metadata"].get("namespace", ""), "")
        return not_yet("Pods have not ended", watch=watch, waits_for="Pods to terminate", cluster=side)
    now = reports(context, side)
    # After a crash the node can be unknown. Then every node of the cluster has to respond.
    nodes = sorted(used.names) or recorded_nodes(context, side) or _nodes_of_stop(context, side, now) or sorted(now)
    if not nodes:
        return unknown(f"{CLUSTERS[side]} has no nodes", cluster=side)
    off = [node for node in nodes if _is_converted(context, side, node)]
    silent = [node for node in nodes if node not in off and (node not in now or now[node] == used.reports.get(node))]
    silent = [node for node in silent if not _serves_a_log(context, side, node)]
    renewals = ", ".join(f"{node} {now[node].renewed if node in now else 'no Lease'}" for node in nodes)
    seen: Marks = {"value": renewals, "threshold": "reported since", "cluster": side}
    if not silent:
        responded = ", ".join(node for node in nodes if node not in off)
        parts = [f"{responded} responded after the last Pod ended"] if responded else []
        parts += [f"{', '.join(off)} was switched off when it left K3s"] if off else []
        return ok("; ".join(parts), **seen).having(details=UsedNodes(nodes))
    why = f"{', '.join(silent)} has not responded since the last Pod ended"
    return not_yet(why, watch=Ref(side, "Lease", LEASE_NAMESPACE, ""), waits_for="the node's next Lease", **seen)


def has_only_copies(context: Context) -> bool:
    """Whether the app has data, and none of it that both clusters can write to."""
    inventory = context.inventory
    return inventory is not None and bool(inventory.copied) and not inventory.reused and not inventory.shares


def _nodes_of_stop(context: Context, side: str, existing: Collection[str]) -> list[str]:
    """For a rollback: the nodes of K3s on which the move has stopped an app with copied data, as far as they are left."""
    is_known = side == "source" and context.rolling_back and has_only_copies(context)
    used = UsedNodes.of(context.results.get("node-is-responsive")) if is_known else None
    return [node for node in used.nodes if node in existing] if used else []


def _serves_a_log(context: Context, side: str, node: str) -> bool:
    """Whether the kubelet of a node answers now. Data that both clusters can write to has no last pass, so it needs a report."""
    if not has_only_copies(context):
        return False
    pod = next((pod for pod in copy_pods(context, side) if nodes_of([pod]) == [node] and value_at(pod, "status.phase") != "Pending"), None)
    if pod is None:
        return False
    place = {"namespace": ObjectMeta(pod).namespace, "pod": ObjectMeta(pod).name, "container": pod["spec"]["containers"][0]["name"]}
    return not kube_of(context, side).log_records(lines=1, **place)["problem"]


def _is_converted(context: Context, side: str, node: str) -> bool:
    """Whether `migrate` has taken this machine from K3s. It was switched off for that, so nothing that ran there can write again."""
    return side == "source" and node in context.plan.nodes and context.migration.reached(f"node/{node}", "removed")


def recorded_nodes(context: Context, side: str) -> list[str]:
    """The nodes that ran the app, as recorded by an earlier check of this move."""
    known = UsedNodes.of(context.results.get("writer-is-known" if side == "source" else "single-writer"))
    return list(known.nodes) if known else []


def writer_addresses(context: Context) -> dict[str, str]:
    """The Ceph client that had each image open, as recorded while the app ran. Ceph does not list a frozen client later."""
    known = UsedNodes.of(context.results.get("writer-is-known")) or UsedNodes()
    return dict(known.addresses or {})


def writers_are_blocked(context: Context) -> bool:
    """Whether this move put each writer of the source on Ceph's blocklist, and all entries still exist."""
    images = [one.image for one in context.inventory.images] if context.inventory is not None else []
    entries = [context.changes.get(f"blocklist:ceph/{image}") for image in images]
    added = [entry.ref for entry in entries if entry is not None and entry.after]
    return bool(images) and len(added) == len(images) and all(context.get(ref).object is not None for ref in added)


def allow_silent_node(context: Context, answer: CheckResult) -> CheckResult:
    """Turns `not-yet` into a warning if the source's node has been silent for 20 s and the plan says `silent-node: blocklist`.

    A node that reports is only slow. The move waits for it, because blocking its access would lose the data that it has not written yet.
    """
    if (
        answer.verdict != "not-yet"
        or context.app is None
        or context.app.silent_node != "blocklist"
        or not context.inventory
        or not _writes_only_to_images(context.inventory)
    ):
        return answer
    if writers_are_blocked(context):
        return answer.changed(verdict="warn", message=f"{answer.message}; its access to Ceph is blocked").having(
            details=_PassedWithoutResponse(silent=True)
        )
    now, clock = reports(context, "source"), context.clock.monotonic()
    nodes = sorted(context.state(NodesOfApp, "source").names) or recorded_nodes(context, "source") or sorted(now)
    silence = context.state(_Silence)
    if silence.since is None or any(now.get(node) != silence.reports.get(node) for node in nodes):
        silence.since = clock  # the clock of this machine, because the time in a Lease is from the clock of the node
    silence.reports = now
    left = SILENCE_LIMIT - (clock - silence.since)
    if left > 0:
        return answer.having(retry_after=left)
    why = f"{answer.message}; {', '.join(nodes)} has not responded for {SILENCE_LIMIT:.0f} s, so its access to Ceph is blocked next"
    return answer.changed(verdict="warn", message=why).having(details=_PassedWithoutResponse(silent=True))


def _writes_only_to_images(inventory: AppInventory) -> bool:
    """The blocklist does not keep a node from writing to a share, or to a volume that is copied."""
    return bool(inventory.images) and not inventory.shares and all(volume.image or volume.share for volume in inventory.volumes)


def node_was_silent(context: Context) -> bool:
    """Whether a check of this move passed without a response of the source's node."""
    return any(answer.verdict == "warn" and _PassedWithoutResponse.of(answer) for answer in context.results.values())
