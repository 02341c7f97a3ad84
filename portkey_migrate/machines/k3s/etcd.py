"""Checks of K3s' etcd, which loses members when its servers become Talos nodes."""

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import Any

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_node_ready
from portkey_migrate.core.cluster.names import KURED_LOCK
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import NodeInventory, Ref, value_at
from portkey_migrate.core.model.results import CheckResult, Marks, block, not_yet, ok
from portkey_migrate.core.text import age, count
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.nodes.k3s_servers import ETCD, REMOVE, is_being_removed, is_removed, is_voter
from portkey_migrate.machines.own_node import own_machine
from portkey_migrate.systems.kube.clients import KUBECTL

SNAPSHOT_LIMIT = timedelta(hours=24)
_NODES = Ref("source", "Node", "", "")


def _members(context: Context) -> dict[str, Mapping[str, Any]]:
    """The nodes with embedded etcd, by name. None: K3s uses SQLite or an external database."""
    return {ObjectMeta(node).name: node for node in context.list("source", "Node") if ETCD in ObjectMeta(node).labels}


def _unhealthy(members: Mapping[str, Mapping[str, Any]]) -> list[str]:
    return sorted(name for name, node in members.items() if not (is_node_ready(node) and is_voter(node)))


@check(
    scenario="member-unhealthy",
    reads=("source",),
    sources="facts/etcd#removing-a-member, facts/k3s#what-a-node-says-about-etcd, facts/k3s#unattended-reboots",
    settled_by=("node", "time"),
)
def k3s_keeps_quorum(context: Context) -> CheckResult:
    """Every member of K3s' etcd is Ready, votes and is not being rebooted by kured, so that a majority is left at each moment of the conversion."""
    members = _members(context)
    sick = _unhealthy(members)
    values: Marks = {"value": len(members) - len(sick), "threshold": len(members), "cluster": "source"}
    if sick:
        look = Fix(to_copy=KUBECTL.line(context, "source", "", "get", "nodes"))
        return block(f"these members of K3s' etcd are not Ready, or do not vote: {', '.join(sick)}", look, **values)
    if not members:
        return ok("K3s has no etcd members", **values)
    locks = "".join(ObjectMeta(found).annotations.get(KURED_LOCK, "") for found in context.list("source", "DaemonSet"))
    if rebooting := [name for name in members if f'"{name}"' in locks]:
        return block(f"kured is rebooting {rebooting[0]}, a member of K3s' etcd", "wait until it has released its lock", **values)
    left = len(members) - (context.machine is not None and context.machine.name in members)
    return ok(f"{len(members)} of {len(members)} members vote; {left} stay", **values)


@check(
    scenario="member-not-removed", when="moving", reads=("source",), timeout=300.0,
    sources="facts/k3s#removing-a-server, facts/etcd#removing-a-member",
)  # fmt: skip
def k3s_member_is_removed(context: Context) -> CheckResult:
    """The server is no longer a member of K3s' etcd, and all others vote."""
    machine = own_machine(context)
    members, name = _members(context), machine.name
    if name in members and (not is_removed(members[name]) or _is_deleted(members[name])):
        return not_yet(f"{name} is still a member of K3s' etcd", _NODES, "K3s to remove the etcd member", cluster="source")
    others = {other: node for other, node in members.items() if other != name}
    sick = _unhealthy(others)
    values: Marks = {"value": len(others) - len(sick), "threshold": len(others), "cluster": "source"}
    if sick:
        return not_yet(f"these members of K3s' etcd do not vote: {', '.join(sick)}", _NODES, "the other etcd members to vote", **values)
    return ok(f"{name} is no longer a member; {count(len(others), 'member votes', 'members vote')}", **values)


@check(scenario="member-not-removed", reads=("source",), sources="facts/k3s#removing-a-server, facts/etcd#removing-a-member")
def k3s_removes_no_member(context: Context) -> CheckResult:
    """K3s runs, and will not remove the etcd member of the node that rejoins. K3s can remove a member minutes after the request."""
    machine = own_machine(context)
    if "source" not in context.sides and not machine.is_last_server:
        last = _last_server(context)
        fix = Fix(to_copy=f"migrate rollback node {last}") if last else ""
        return block(f"no K3s server is left that this node could join{(f'; the last one was {last}' if last else '')}", fix)
    node = _members(context).get(machine.name) if "source" in context.sides else None
    if node is not None and is_being_removed(node):
        name = machine.name
        why = f"K3s is still removing the etcd member of {name}"
        withdraw = KUBECTL.line(context, "source", "", "annotate", "node", name, f"{REMOVE}-")
        fix = Fix(f"keep K3s running on {name}, and withdraw the request", withdraw)
        if _is_deleted(node):  # a deletion cannot be withdrawn
            fix = Fix(to_copy=f"migrate advance node {name}")
        return not_yet(why, _NODES, "K3s to remove the etcd member", cluster="source").changed(fix=fix)
    return ok("no removal is pending", cluster="source")


def _last_server(context: Context) -> str:
    """The server that was the last one of K3s."""
    machines = (context.migration.recorded(f"node/{name}") for name in context.plan.nodes)
    return next((one.name for one in machines if isinstance(one, NodeInventory) and one.is_last_server), "")


def _is_deleted(node: Mapping[str, Any]) -> bool:
    """K3s keeps a deleted Node until its member is removed."""
    return bool(value_at(node, "metadata.deletionTimestamp"))


@check(
    scenario="member-not-back", when="moving", reads=("source",), timeout=900.0,
    sources="facts/k3s#joining-again, facts/k3s#what-a-node-says-about-etcd",
)  # fmt: skip
def k3s_server_is_back(context: Context) -> CheckResult:
    """The machine is a Ready K3s node again, and its etcd member votes if it had one."""
    machine = own_machine(context)
    name = machine.name
    values: Marks = {"cluster": "source"}
    node = next((one for one in context.list("source", "Node") if ObjectMeta(one).name == name), None)
    if node is None or not is_node_ready(node):
        return not_yet(f"{name} is not {'a K3s node' if node is None else 'Ready'} yet", _NODES, "the node to be Ready", **values)
    if machine.etcd and not is_voter(node):
        return not_yet(f"the etcd member of {name} does not vote yet", _NODES, "the etcd member to vote", **values)
    return ok(f"{name} is back", **values)


@check(
    scenario="etcd-snapshot-too-old",
    reads=("source", "hosts"),
    sources="facts/k3s#snapshots-of-the-datastore",
    settled_by=("drain",),
    settled_by_tasks=("k3s-etcd-snapshot",),
)
def etcd_snapshot_is_fresh(context: Context) -> CheckResult:
    """A complete copy of a snapshot of K3s' etcd, at most 24 hours old, is on the operator's computer."""
    if not _members(context):
        return ok("K3s has no etcd. Its objects are exported before its last server is converted", cluster="source")
    copies = [one for one in context.list("hosts", "SnapshotCopy") if one["intact"]]
    values: Marks = {"value": "none", "threshold": "24 h", "cluster": "source"}
    again = Fix(to_copy="migrate advance task k3s-etcd-snapshot")
    if not copies:
        return block("no snapshot of K3s' etcd is on this computer", again, **values)
    made = datetime.fromtimestamp(copies[-1]["created"], tz=UTC)
    values["value"] = snapshot_age = age((context.now() - made).total_seconds())
    if context.now() - made > SNAPSHOT_LIMIT:
        return block(f"the newest snapshot of K3s' etcd is {snapshot_age} old (limit 24 h)", again, **values)
    return ok(f"{copies[-1]['file']} is {snapshot_age} old", **values)


def _has(context: Context, size: int) -> CheckResult:
    members = _members(context)
    sick = _unhealthy(members)
    values: Marks = {"value": len(members) - len(sick), "threshold": size, "cluster": "source"}
    if len(members) != size or sick:
        why = f"; not working: {', '.join(sick)}" if sick else ""
        look = Fix(to_copy=KUBECTL.line(context, "source", "", "get", "nodes"))
        return block(f"K3s' etcd has {count(len(members), 'member')}, not {size}{why}", look, **values)
    return ok(f"{size} of {size} members vote: {', '.join(sorted(members))}", **values)


@check(scenario="member-unhealthy", reads=("source",), sources="facts/etcd#two-members")
def k3s_etcd_has_2_of_2(context: Context) -> CheckResult:
    """K3s' etcd has two members, and both vote. It stops if one of them is lost."""
    return _has(context, 2)


@check(scenario="member-unhealthy", reads=("source",), sources="facts/etcd#two-members")
def k3s_etcd_has_1_of_1(context: Context) -> CheckResult:
    """K3s' etcd has one member, and it votes."""
    return _has(context, 1)
