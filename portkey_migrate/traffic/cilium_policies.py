"""What Cilium's own policy kinds and its settings for them mean for a move."""

from collections.abc import Iterator, Mapping

from portkey_migrate.apps.objects.health import subject_of_the_platform
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import ENTRANCE, ENTRANCE_LABEL
from portkey_migrate.core.cluster.selectors import selector_keys, selects_labels
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.network.cilium_on_talos import how_to_set, settings_on_talos
from portkey_migrate.inspection.network.plugins import cilium_settings
from portkey_migrate.inspection.network.route_addresses import readable
from portkey_migrate.systems.cilium import EGRESS_GATEWAYS, POLICY_ENFORCEMENT

_NAMESPACE = "io.kubernetes.pod.namespace"
_OF_NAMESPACE = "io.cilium.k8s.namespace.labels."
#: The labels by which Cilium knows the Pods of the entrance.
_OF_THE_ENTRANCE = {
    ENTRANCE_LABEL: "true",
    _NAMESPACE: ENTRANCE,
    f"{_OF_NAMESPACE}kubernetes.io/metadata.name": ENTRANCE,
    "io.cilium.k8s.policy.cluster": "default",
}
#: A rule for `ingress` that admits the entrance.
FROM_THE_ENTRANCE = f"- fromEndpoints: [matchLabels: {{{_NAMESPACE}: {ENTRANCE}}}]"


def specs_for(policy: Object, labels: Mapping[str, str]) -> list[Object]:
    """The parts of a CiliumNetworkPolicy that select a Pod. One that names the source of a label, as in `k8s:app`, is not found."""
    specs = (policy.get("spec") or {}, *(policy.get("specs") or ()))
    return [spec for spec in specs if selects_labels(spec.get("endpointSelector"), labels)]


def refuses_the_entrance(specs: list[Object]) -> bool:
    """Whether these parts, which are all for one Pod, admit only some callers, and no rule can mean the entrance."""
    denying = [spec for spec in specs if spec.get("ingress") and (spec.get("enableDefaultDeny") or {}).get("ingress", True)]
    return bool(denying) and not any(_may_admit_the_entrance(rule or {}) for spec in specs for rule in spec.get("ingress") or ())


def _may_admit_the_entrance(rule: Object) -> bool:
    if not any(key.startswith("from") for key in rule):
        return bool(rule.get("toPorts"))
    return _selects_the_entrance(rule) or not {"all", "cluster"}.isdisjoint(rule.get("fromEntities") or ())


def admits_the_entrance(policy: Object) -> bool:
    """Whether a policy of Cilium has a rule for the Pods of the entrance, and denies nobody. A policy of another plugin is not understood."""
    specs = (policy.get("spec") or {}, *(policy.get("specs") or ()))
    rules = (rule or {} for spec in specs for rule in spec.get("ingress") or ())
    return any(map(_selects_the_entrance, rules)) and not any(spec.get("ingressDeny") for spec in specs)


def _selects_the_entrance(rule: Object) -> bool:
    """A selector for Pods means those of the policy's namespace, unless it has a term for the namespace."""
    peers = map(_without_sources, rule.get("fromEndpoints") or ())
    of_any_namespace = (peer for peer in peers if any(key.startswith((_NAMESPACE, _OF_NAMESPACE)) for key in selector_keys(peer)))
    return any(selects_labels(peer, _OF_THE_ENTRANCE) for peer in of_any_namespace)


def _without_sources(selector: Object) -> Object:
    """A key can begin with the source of its label, as in `k8s:app`."""
    labels = {key.rpartition(":")[2]: value for key, value in (selector.get("matchLabels") or {}).items()}
    terms = [{**term, "key": term["key"].rpartition(":")[2]} for term in selector.get("matchExpressions") or ()]
    return {"matchLabels": labels, "matchExpressions": terms}


def lost_restrictions(context: Context) -> Iterator[CheckResult]:
    """The settings without which Talos lets traffic pass that K3s drops or redirects. Each can cut off a new cluster, so `init` copies neither."""
    on_k3s = cilium_settings(context, "source")
    if on_k3s.get(POLICY_ENFORCEMENT) == "always" and settings_on_talos(context).get(POLICY_ENFORCEMENT) != "always":
        what = "Cilium on K3s drops all traffic that no policy allows, and Talos would let it pass"
        yield _lost(context, "default-deny", what, "policyEnforcementMode: always")
    has_gateways = "true" in map(on_k3s.get, EGRESS_GATEWAYS) and readable(context, "source", "CiliumEgressGatewayPolicy.cilium.io")
    if has_gateways and "true" not in map(settings_on_talos(context).get, EGRESS_GATEWAYS):
        what = "K3s has a CiliumEgressGatewayPolicy, and on Talos that traffic would leave by the node of each Pod"
        yield _lost(context, "egress-gateway", what, "egressGateway: { enabled: true }", "egress gateways also need `bpf.masquerade: true`")


def _lost(context: Context, feature: str, what: str, value: str, *more: str) -> CheckResult:
    fixes: list[str | Fix] = [*how_to_set(context, value), *more]
    return report(context, "cilium-feature", [feature], what, fixes, subject=subject_of_the_platform(context.plan), cluster="target")
