"""Whether the NetworkPolicies of an app admit and refuse on Talos what they do on K3s."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from portkey_migrate.apps.network.network_policies import Manifest, allows_calls_by_labels, peers, pod_keys
from portkey_migrate.apps.network.plugins import CILIUM, UNSEEN_BY_CILIUM, delays_labels, policy_enforcer
from portkey_migrate.apps.network.route_addresses import readable
from portkey_migrate.apps.nodes.k3s_servers import address_of
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.model import Ref, value_at
from portkey_migrate.core.model.results import CheckResult, ok, unknown, warn
from portkey_migrate.core.model.tasks import ROLLING
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.traffic.addresses.pools import ipv4_network
from portkey_migrate.traffic.stand_ins.discovery import find, read_stand_ins

_REAL_CASE = "test_addresses.py::test_preflight_names_what_keeps_an_app_from_its_users"


def _policies_of_callers(context: Context) -> list[str]:
    """NAMESPACE/NAME of the policies that let Pods call a relay of the app only while it has the labels of its workload."""
    relays = inventory_of(context).relays
    policies = readable(context, "source", "NetworkPolicy") if relays else ()
    return [name_of(policy) for policy in policies or () if any(allows_calls_by_labels(policy, relay.namespace, relay.labels) for relay in relays)]


def _read_otherwise_by_cilium(names: Sequence[str], context: Context) -> Iterator[tuple[str, str]]:
    """What Cilium does not match in the policies NAMESPACE/NAME, each with its remedy."""
    policies = {name: find(Ref("source", "NetworkPolicy", *name.split("/")), context) or {} for name in names}
    if blocks := [name for name, policy in policies.items() if _names_pods_or_nodes(policy, context)]:
        fix = "if it has to admit Pods, such as DNS, add selectors. For nodes and the API server, give Cilium `policyCIDRMatchMode: nodes`"
        yield f"an ipBlock of {listed(blocks)} covers Pods or nodes, which Cilium does not match by their addresses", fix
    if (callers := _policies_of_callers(context)) and delays_labels(context, "target"):
        fix = "give the chart of Cilium the value `extraConfig: {identity-max-jitter: 0s}`, and restart its Pods"
        yield f"in a rollback, Cilium can cut off the callers with {listed(callers)} for 35 s, until it has seen the new labels of the relay", fix
    for name, policy in policies.items():
        if keys := sorted(key for key in pod_keys(policy) if key.startswith(UNSEEN_BY_CILIUM)):
            fix = "select these Pods by other labels, or the policy admits and refuses other callers than on K3s"
            yield f"{name} selects Pods by {listed(keys)}, which Cilium does not see", fix


def _names_pods_or_nodes(policy: Manifest, context: Context) -> bool:
    """Whether an `ipBlock` of a policy has addresses of either cluster."""
    nodes = [node for side in context.sides for node in context.list(side, "Node")]
    own = [ipv4_network(str(value_at(node, "spec.podCIDR"))) for node in nodes] + [ipv4_network(address_of(node)) for node in nodes]
    blocks = (peer["ipBlock"] for peer in peers(policy) if "ipBlock" in peer)
    ranges = ([*filter(None, map(ipv4_network, (block["cidr"], *(block.get("except") or ()))))] for block in blocks)
    return any(part and part.overlaps(whole) and not any(map(part.subnet_of, excepted)) for whole, *excepted in filter(None, ranges) for part in own)


@check(blocks=False, real_case=_REAL_CASE, reads=("target", "source"), sources="facts/kubernetes#network-policies")
def target_enforces_policies(context: Context) -> CheckResult:
    """If the app has NetworkPolicies, or a planned app that gets a stand-in, a program that enforces them runs on Talos."""
    inventory = inventory_of(context)
    policies = [name.partition("/")[2] for name in (*inventory.owned, *inventory.shared) if name.startswith("NetworkPolicy/")]
    if inventory.has_relays and inventory.strategy == ROLLING:  # K3s admits the entrance, so only Talos can refuse its own callers
        copied = (ref for stand_in in read_stand_ins(context) if not stand_in.problem for ref in stand_in.objects)
        policies += [f"{ref.namespace}/{ref.name}" for ref in copied if ref.kind == "NetworkPolicy"]
        policies = list(dict.fromkeys([*policies, *_policies_of_callers(context)]))
    if not policies:
        return ok("the app has no NetworkPolicy", value=0, threshold=0, cluster="target")
    enforcer = policy_enforcer(context, "target")
    if enforcer is None:
        return unknown("`migrate` may not list the DaemonSets of Talos", "apply the roles that `migrate roles` prints", cluster="target")
    if enforcer:
        if enforcer == CILIUM and (differences := dict(_read_otherwise_by_cilium(policies, context))):
            return warn("; ".join(differences), dict.fromkeys(differences.values()), cluster="target")
        return ok(f"{enforcer} runs on Talos", value=0, threshold=0, cluster="target")
    fix = "install Cilium or Calico. From Talos 1.13, Flannel enforces policies with `kubeNetworkPoliciesEnabled`"
    what = f"no program on Talos is known to enforce NetworkPolicies, so {listed(policies)} would keep nobody out"
    return warn(what, fix, value=len(policies), threshold=0, cluster="target")
