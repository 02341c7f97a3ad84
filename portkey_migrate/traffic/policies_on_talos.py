"""Whether the NetworkPolicies of an app or of the platform admit and refuse on Talos what they do on K3s."""

from collections.abc import Iterator, Sequence
from itertools import chain

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.findings import report
from portkey_migrate.core.model import Ref
from portkey_migrate.core.model.results import CheckResult, ok, skip, warn, worst_of
from portkey_migrate.core.model.tasks import COPY_PLATFORM
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.network.enforcement import enforcement_on_k3s, enforcement_on_talos
from portkey_migrate.inspection.network.network_policies import EGRESS, INGRESS, allows_calls_by_labels, pod_keys, policies_of, refuses_somebody
from portkey_migrate.inspection.network.plugins import CILIUM, UNSEEN_BY_CILIUM, delays_labels
from portkey_migrate.inspection.network.route_addresses import readable
from portkey_migrate.inspection.platform.planned_copy import has_copy_task, read_fates
from portkey_migrate.traffic.cilium_policies import lost_restrictions
from portkey_migrate.traffic.ip_blocks import Cut, admit, describe, read_cuts, read_cuts_by_the_platform
from portkey_migrate.traffic.stand_ins.discovery import find, read_stand_ins

_INSTALL = "install Cilium or Calico. From Talos 1.13, Flannel enforces policies with `kubeNetworkPoliciesEnabled`"
_PLATFORM = f"task/{COPY_PLATFORM}"
_KINDS_OF_CILIUM = ("CiliumNetworkPolicy.cilium.io", "CiliumClusterwideNetworkPolicy.cilium.io")


@check(
    blocks=False,
    real_case="test_remedies.py::test_each_refused_app_moves_after_its_remedy",
    reads=("target", "source"),
    needs_target=False,
    sources="facts/kubernetes#network-policies, facts/cilium#what-an-ipblock-matches",
)
def target_enforces_policies(context: Context) -> CheckResult:
    """Talos enforces the NetworkPolicies of the app and of new stand-ins, and no `ipBlock` cuts the app off there."""
    result = _policies_of_the_app(context)
    return worst_of([result, *lost], result) if (lost := [*lost_restrictions(context)]) else result


def _policies_of_the_app(context: Context) -> CheckResult:
    refs = (Ref("source", *place) for place in policies_of(inventory_of(context)) if place[0] == "NetworkPolicy")
    own = [policy for ref in refs if (policy := find(ref, context))]
    of_stand_ins = dict(_policies_of_new_stand_ins(context))
    of_callers = _policies_of_callers(context)
    cuts = read_cuts(context)
    if not (own or of_stand_ins or of_callers or cuts):
        return ok("the app has no NetworkPolicy", value=0, threshold=0, cluster="target")
    on_talos = enforcement_on_talos(context)
    if not on_talos.program:
        return _without_enforcement(context, own, of_stand_ins)
    results = [_cut_off(context, cuts, context.subject)] if cuts else []
    if on_talos.program == CILIUM:
        results += [*_delayed_labels(context, of_callers), *_unseen_labels(context, own, context.subject)]
    return worst_of(
        results, ok(f"{on_talos.program} {'runs' if context.can_ask_talos else 'will run'} on Talos", value=0, threshold=0, cluster="target")
    )


@check(
    real_case="test_platform_policies.py::test_policies_of_a_component_are_checked_and_copied",
    needs_target=False,
    sources="facts/kubernetes#network-policies, facts/cilium#what-an-ipblock-matches",
    settled_by=("commit",),
)
def platform_policies_fit_talos(context: Context) -> CheckResult:
    """Talos enforces the NetworkPolicies of the platform, and no `ipBlock` in them cuts a connection there."""
    if not has_copy_task(context.plan.tasks.values()):
        return skip("no task copies the platform", cluster="source")
    fates = read_fates(context)
    copied = [fates.assignment.objects[key] for key in sorted(fates.to_copy) if key.kind == "NetworkPolicy"]
    if not copied:
        return ok("the platform has no NetworkPolicy", cluster="source")
    on_talos = enforcement_on_talos(context)
    results: list[CheckResult] = []
    if on_talos.program and (cuts := read_cuts_by_the_platform(context, copied, on_talos)):
        results.append(_cut_off(context, cuts, _PLATFORM))
    if on_talos.program == CILIUM:
        results += _unseen_labels(context, copied, _PLATFORM)
    if not on_talos.program and enforcement_on_k3s(context).program and (names := _guarding(copied)):
        what = f"nothing on Talos is known to enforce NetworkPolicies, so {listed(names)} would keep nobody out"
        results.append(report(context, "policies", names, what, _INSTALL, subject=_PLATFORM, cluster="target"))
    return worst_of(results, ok("the NetworkPolicies of the platform have the same effect on Talos", cluster="target"))


def _guarding(policies: Sequence[Object]) -> list[str]:
    return [name_of(policy) for policy in policies if refuses_somebody(policy, INGRESS) or refuses_somebody(policy, EGRESS)]


def _policies_of_new_stand_ins(context: Context) -> Iterator[tuple[str, list[str]]]:
    """The other apps to which this move opens a way from Talos, with their policies. K3s admits the entrance, so only Talos can refuse a caller."""
    is_ahead = context.can_ask_talos and not context.migration.reached(context.subject, "prepared")
    for stand_in in read_stand_ins(context) if is_ahead else ():
        refs = (ref for ref in stand_in.objects if ref.kind == "NetworkPolicy" and not stand_in.problem)
        new = (
            Ref("source", ref.kind, ref.namespace, ref.name) for ref in refs if not find(Ref("target", ref.kind, ref.namespace, ref.name), context)
        )
        names = [name_of(policy) for ref in new if (policy := find(ref, context)) and refuses_somebody(policy, INGRESS)]
        if names and f"app/{stand_in.app}" != context.subject:
            yield f"app/{stand_in.app}", names


def _policies_of_callers(context: Context) -> list[str]:
    """NAMESPACE/NAME of the policies that let Pods call a relay of the app only while it has the labels of its workload."""
    relays = inventory_of(context).relays
    policies = readable(context, "source", "NetworkPolicy") if relays and context.can_ask_talos else ()
    return [name_of(policy) for policy in policies or () if any(allows_calls_by_labels(policy, relay.namespace, relay.labels) for relay in relays)]


def _without_enforcement(context: Context, own: Sequence[Object], of_stand_ins: dict[str, list[str]]) -> CheckResult:
    def loss(subject: str, names: Sequence[str]) -> CheckResult:
        """The finding for one app. All apps behind relays get the same message, which lists them, so that it is printed once."""
        named = names if subject == context.subject else [*chain.from_iterable(of_stand_ins.values())]
        what = f"nothing on Talos is known to enforce NetworkPolicies, so {listed(named)} would keep nobody out"
        if subject != context.subject:
            what += f". This move lets Pods on Talos call {listed([*of_stand_ins])} through a relay"
        return report(context, "policies", names, what, _INSTALL, subject=subject, value=len(names), threshold=0, cluster="target")

    if context.can_ask_talos_later:
        return skip("Talos does not exist yet", cluster="target")
    if not enforcement_on_k3s(context).program:
        return ok("neither cluster enforces NetworkPolicies", value=0, threshold=0, cluster="both")
    guarding = _guarding(own)
    results = [loss(context.subject, guarding)] if guarding else []
    results += [result for subject, names in of_stand_ins.items() if (result := loss(subject, names)).verdict != "ok"]
    return worst_of(results, ok("no NetworkPolicy of the app refuses anybody", value=0, threshold=0, cluster="target"))


def _cut_off(context: Context, cuts: Sequence[Cut], subject: str) -> CheckResult:
    """Of Cilium's own policies, only a rule for all Pods and the whole cluster is understood."""
    kinds = _KINDS_OF_CILIUM if context.can_ask_talos else ()
    of_cilium = [*(readable(context, "target", kind) or ()) for kind in kinds]
    cuts = [cut for cut in cuts if not any(_admits_the_cluster(policy, cut) for policy in of_cilium)]
    if not cuts:
        return ok("a Cilium policy admits what an ipBlock admits on K3s", cluster="target")
    what = describe(cuts) + (". If one of your Cilium policies admits it, accept this" if of_cilium else "")
    policies = (f"{cut.rule.policy.namespace}/{cut.rule.policy.name}" for cut in cuts)
    return report(context, "policy-peers", policies, what, [*admit(context, cuts)], subject=subject, cluster="target")


def _admits_the_cluster(policy: Object, cut: Cut) -> bool:
    entities = "fromEntities" if cut.rule.direction == INGRESS else "toEntities"
    specs = (spec for spec in policy.get("specs") or [policy.get("spec") or {}] if "nodeSelector" not in spec and not spec.get("endpointSelector"))
    rules = (rule for spec in specs for rule in spec.get(cut.rule.direction) or ())
    is_beside = policy["metadata"].get("namespace") in (None, "", cut.rule.policy.namespace)
    return is_beside and any([*rule] == [entities] and not {"all", "cluster"}.isdisjoint(rule[entities]) for rule in rules)


def _delayed_labels(context: Context, of_callers: Sequence[str]) -> Iterator[CheckResult]:
    if of_callers and delays_labels(context, "target"):
        what = f"in a rollback, Cilium can cut off the callers with {listed(of_callers)} for 35 s, until it has seen the new labels of the relay"
        yield warn(what, "give the Cilium chart the value `extraConfig: {identity-max-jitter: 0s}`, and restart its Pods", cluster="target")


def _unseen_labels(context: Context, policies: Sequence[Object], subject: str) -> Iterator[CheckResult]:
    for policy in policies:
        keys = sorted(key for key in pod_keys(policy) if key.startswith(UNSEEN_BY_CILIUM))
        if keys and enforcement_on_k3s(context).program != CILIUM:
            what = f"{name_of(policy)} selects Pods by {listed(keys)}, which Cilium does not see, so it admits and refuses other callers than on K3s"
            yield report(context, "policy-peers", [name_of(policy)], what, "select these Pods by other labels", subject=subject, cluster="target")
