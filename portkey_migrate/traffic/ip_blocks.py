"""Finds the connections that an `ipBlock` admits on K3s and not on Talos (facts/cilium#what-an-ipblock-matches).

The remedy puts `namespaceSelector: {}` beside the `ipBlock`. That admits what K3s admits today: also relays, and callers that no object names.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

from portkey_migrate.apps.patch_commands import patch_command
from portkey_migrate.core import yaml_writer
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.cluster.names import RELAY_LABEL
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.network.connections import INGRESS_CONTROLLER, Connections, Scope
from portkey_migrate.inspection.network.enforcement import MATCH_MODE, Enforcement, enforcement_on_k3s, enforcement_on_talos
from portkey_migrate.inspection.network.network_policies import EGRESS, INGRESS, PEERS, Connection, End, Port, Rule, peers, rules_for, rules_in
from portkey_migrate.inspection.network.route_addresses import readable
from portkey_migrate.inspection.nodes.k3s_servers import CONTROL_PLANE, address_of
from portkey_migrate.inspection.platform.planned_copy import read_fates

_ALL_PODS: Object = {"namespaceSelector": {}}
_DEFAULT_PODS = {"source": "10.42.0.0/16", "target": "10.244.0.0/16"}
_API_PORT = Port("TCP", 6443)


class Cut(NamedTuple):
    """A connection that Talos would refuse."""

    client: str
    server: str
    rule: Rule  # admits it on K3s
    missing_peers: Sequence[Object]
    needs_match_mode: bool = False


def read_cuts(context: Context) -> list[Cut]:
    """Those of an app."""
    assignment = read_assignment(context, context.app)
    policies = assignment.index.list("source", "NetworkPolicy")
    if not _has_ip_block(policies):
        return []
    carried = [policy for policy in policies if assignment.places[ObjectKey.of(policy)].apps]
    on_talos = enforcement_on_talos(context)
    return [*_Comparison(context, Scope.of_app(inventory_of(context)), carried, on_talos).cuts()] if on_talos.program else []


def read_cuts_by_the_platform(context: Context, copied: Sequence[Object], on_talos: Enforcement) -> list[Cut]:
    """Those that the `copied` policies of the platform cause. These can also cut off an app, from CoreDNS or from the ingress controller."""
    if not _has_ip_block(copied):
        return []
    fates = read_fates(context)
    arriving = {key for key in fates.assignment.objects if fates.of(key).way != "stays"}
    carried = [fates.assignment.objects[key] for key in arriving if key.kind == "NetworkPolicy"]
    cuts = _Comparison(context, Scope.of_objects(arriving, fates.assignment), carried, on_talos).cuts(of_whole_cluster=True)
    keys = {*map(ObjectKey.of, copied)}
    return [cut for cut in cuts if cut.rule.policy in keys]


def _has_ip_block(policies: Sequence[Object]) -> bool:
    return any("ipBlock" in peer for policy in policies for peer in peers(policy))


def describe(cuts: Sequence[Cut]) -> str:
    servers = grouped((cut.client, cut.server) for cut in cuts)
    lost = [f"{client} would not reach {listed([*dict.fromkeys(names)])}" for client, names in servers.items()]
    policies = [*dict.fromkeys(f"{cut.rule.policy.namespace}/{cut.rule.policy.name}" for cut in cuts)]
    return f"{listed(lost)}: NetworkPolicy {listed(policies)} admits that by an ipBlock, which does not match on Talos"


class _Comparison:
    def __init__(self, context: Context, scope: Scope, carried: Sequence[Object], on_talos: Enforcement) -> None:
        """`carried`: the policies of K3s that Talos gets."""
        self._context = context
        self._scope = scope
        self._connections = Connections(context, scope)
        self._enforcement = {"source": enforcement_on_k3s(context), "target": on_talos}
        present = (readable(context, "target", "NetworkPolicy") or ()) if context.can_ask_talos else ()
        # A repeated copy of the platform replaces the policies that Talos has from it.
        newest_last = (*carried, *present) if context.app is not None else (*present, *carried)
        self._on_k3s = read_assignment(context, context.app).index.list("source", "NetworkPolicy")
        self._on_talos = [*{name_of(policy): policy for policy in newest_last if RELAY_LABEL not in ObjectMeta(policy).labels}.values()]

    def cuts(self, *, of_whole_cluster: bool = False) -> Iterator[Cut]:
        own = self._connections.workloads
        for connection in filter(self._works_on_k3s, self._connections):
            client, server, _ = connection
            if of_whole_cluster and {client.workload, server.workload}.difference(own, [None]):  # one of them stays on K3s
                continue
            if client.workload in own or of_whole_cluster:
                yield from self._cuts_of(connection, EGRESS)
            # The stand-in of another app has its policies, so they cut this app off before that one moves.
            if server.workload in own or self._context.can_ask_talos or of_whole_cluster:
                yield from self._cuts_of(connection, INGRESS)
        for workload in own:
            for end, pods in self._connections.ends_of(workload):
                if (workload.namespace, pods.spec.get("serviceAccountName") or "default") in self._accounts_with_roles:
                    yield from self._cuts_from_api(end)

    def _works_on_k3s(self, connection: Connection) -> bool:
        client, server, port = connection
        leaves = self._admits("source", rules_for(self._on_k3s, client, EGRESS, port), server)
        return leaves and self._admits("source", rules_for(self._on_k3s, server, INGRESS, port), client)

    def _cuts_of(self, connection: Connection, direction: str) -> Iterator[Cut]:
        client, server, port = connection
        selected = client if direction == EGRESS else server
        peer = server if direction == EGRESS else client
        by_address = [rule for rule in rules_for(self._on_k3s, selected, direction, port) or () if self._covers_pods("source", rule)]
        if by_address and peer.name == INGRESS_CONTROLLER and self._context.can_ask_talos:
            peer = self._connections.ingress_controller("target") or peer
        if by_address and not self._admits("target", rules_for(self._on_talos, selected, direction, port), peer):
            yield Cut(client.name, server.name, by_address[0], [_ALL_PODS])

    def _admits(self, side: str, rules: Sequence[Rule] | None, peer: End) -> bool:
        return rules is None or any(rule.selects(peer) or self._covers_pods(side, rule) for rule in rules)

    def _covers_pods(self, side: str, rule: Rule) -> bool:
        cluster = self._context.plan.source if side == "source" else self._context.plan.target
        of_nodes = [network for node in self._nodes(side) if (network := value_at(node, "spec.podCIDR"))]
        return self._enforcement[side].matches("pods") and any(map(rule.covers, of_nodes or [cluster.facts.get("pods") or _DEFAULT_PODS[side]]))

    def _nodes(self, side: str) -> Sequence[Object]:
        return self._context.list(side, "Node") if side == "source" or self._context.can_ask_talos else ()

    # ---- the API server ----

    @cached_property
    def _accounts_with_roles(self) -> set[tuple[str, str]]:
        """Namespace and name of the ServiceAccounts that have a reason to call the API server."""
        objects = read_assignment(self._context, self._context.app).objects
        accounts = set()
        for key in self._scope.objects:
            subjects = value_at(objects.get(key), "subjects") if key.kind.endswith("RoleBinding") else ()
            accounts |= {(subject.get("namespace") or key.namespace, subject["name"]) for subject in subjects or ()}
        return accounts

    def _api_servers(self, side: str) -> list[str]:
        return [address for node in self._nodes(side) if CONTROL_PLANE in ObjectMeta(node).labels and (address := address_of(node))]

    def _cuts_from_api(self, client: End) -> Iterator[Cut]:
        """A machine that is converted keeps its address."""
        old = self._api_servers("source")
        by_address = [rule for rule in rules_for(self._on_k3s, client, EGRESS, _API_PORT) or () if any(map(rule.covers, old))]
        rules = rules_for(self._on_talos, client, EGRESS, _API_PORT)
        if not by_address or not self._enforcement["source"].matches("nodes") or rules is None or not all(rule.peers for rule in rules):
            return
        missing = [address for address in self._api_servers("target") if not any(rule.covers(address) for rule in rules)]
        needs_match_mode = not self._enforcement["target"].matches("nodes")
        if missing or needs_match_mode:
            blocks = [{"ipBlock": {"cidr": f"{address}/{128 if ':' in address else 32}"}} for address in missing]
            yield Cut(client.name, "the API server", by_address[0], blocks, needs_match_mode)


# ---- the remedy ----


def admit(context: Context, cuts: Sequence[Cut]) -> Iterator[Fix]:
    additions: list[tuple[Rule, Object]] = []
    for cut in cuts:
        additions += [(cut.rule, peer) for peer in cut.missing_peers if (cut.rule, peer) not in additions]
    for rule, peer in additions:
        yield from _add_peer(context, rule, peer)
    if any(cut.needs_match_mode for cut in cuts):
        modes = "[nodes, pods]" if enforcement_on_talos(context).matches("pods") else "nodes"
        yield FileEdit(f"give the Cilium chart this value{', and restart its Pods' if context.can_ask_talos else ''}", f"{MATCH_MODE}: {modes}")


def _add_peer(context: Context, rule: Rule, peer: Object) -> Iterator[Fix]:
    """GitOps would undo a patch on K3s. On Talos it is paused until the move is complete."""
    assignment = read_assignment(context, context.app)
    key = rule.policy
    is_from_git = any(not deployer.kind.startswith("HelmChart") for deployer in assignment.deployers.of(key))
    place = f"`spec.{rule.direction}[{rule.position}].{PEERS[rule.direction]}` of NetworkPolicy {key.namespace}/{key.name}"
    commands: list[Fix] = []
    if peer not in rule.peers:
        whom = "all Pods" if peer == _ALL_PODS else "the API server on Talos"
        yield FileEdit(f"{'in Git, ' if is_from_git else ''}admit {whom} in {place}", f"- {yaml_writer.value(peer)}")
        commands += [] if is_from_git else _patch(context, "source", rule, peer)
    if context.can_ask_talos and context.exists(key.ref("target")):
        commands += _patch(context, "target", rule, peer)
    if commands:
        is_only_talos = is_from_git or peer in rule.peers
        yield Fix(f"change the copy of {key.namespace}/{key.name} that Talos has:" if is_only_talos else "to apply it now:")
        yield from commands


def _patch(context: Context, side: str, rule: Rule, peer: Object) -> list[Fix]:
    """If the policy on Talos has other rules than that on K3s, it gets a further one."""
    ref = rule.policy.ref(side)
    policy = context.get(ref).object
    rules = [*rules_in(policy, rule.direction)] if policy else []
    path = f"/spec/{rule.direction}"
    if any(other.position == rule.position and other.ports == rule.ports for other in rules):
        return patch_command(context, ref, op="add", path=f"{path}/{rule.position}/{PEERS[rule.direction]}/-", value=peer)
    further = {PEERS[rule.direction]: [peer], "ports": [*rule.ports]}
    return patch_command(context, ref, op="add", path=f"{path}/-" if rules else path, value=further if rules else [further])
