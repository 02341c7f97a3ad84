"""How an object is copied to another cluster: one default, and a small rule for each kind that needs more."""

import hashlib
import json
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from portkey_migrate.core.cluster.load_balancer_classes import CLASS, private_class
from portkey_migrate.core.cluster.workloads import REPLICAS, WORKLOADS
from portkey_migrate.core.model import Fields, escape_key, flatten
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.network.routes import GATEWAY_API, ROUTE_KINDS, TRAEFIK_GROUPS
from portkey_migrate.inspection.objects.metadata import carried_metadata, without_settings_of_engines

SUSPENDED: Fields = {"spec.suspend": True}
#: Fields of a Service that a cluster sets, or that ask for an address of its network.
_ADDRESSES = ("clusterIP", "clusterIPs", "healthCheckNodePort", "ipFamilies", "ipFamilyPolicy", "externalIPs", "loadBalancerIP", "loadBalancerClass")
#: What routes name, or what allows their references. They only configure an ingress controller.
_OF_ROUTES = (
    *("ServersTransport", "Middleware", "ServersTransport.traefik.containo.us", "Middleware.traefik.containo.us"),
    *(f"{kind}.{group}" for kind in ("ServersTransportTCP", "MiddlewareTCP", "TLSOption", "TraefikService") for group in TRAEFIK_GROUPS),
    *(f"{kind}.{GATEWAY_API}" for kind in ("ReferenceGrant", "BackendTLSPolicy")),
)
#: An object is created after those that it needs. Kinds that are not named come in place of `*`.
_ORDER = (
    *("PriorityClass", "LimitRange", "ServiceAccount", "ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding", "ConfigMap", "Secret"),
    *("Service", "Endpoints", "EndpointSlice", *WORKLOADS, "HorizontalPodAutoscaler", "PodDisruptionBudget", "NetworkPolicy", "*", "ExternalSecret"),
    # A route leads to the running app as soon as it exists, so whatever protects it comes first.
    *(*_OF_ROUTES, *ROUTE_KINDS, "ResourceQuota", "HelmRelease", "Kustomization"),
    # Their server does not run yet, so they would refuse the objects above.
    *("MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"),
)
#: What most apps consist of besides workloads, routes and Secrets, for a role that is printed without a cluster.
USUAL_KINDS = (
    *("ServiceAccount", "Role", "RoleBinding", "ConfigMap", "Service"),
    *("HorizontalPodAutoscaler", "PodDisruptionBudget", "NetworkPolicy", "Middleware"),
)


@dataclass(frozen=True)
class Rule:
    """What differs from the default for one kind."""

    is_copied: bool = True
    clean: Callable[[dict[str, Any]], None] | None = None  # changes the content, which has no metadata and no status
    stopped: Fields = field(default_factory=dict)  # the copy is created with these fields, so that nothing runs
    deletes_others: bool = False  # unless it is stopped, its deletion deletes what it has deployed
    target_may_differ: bool = False  # an object of this name on the target is used as it is


def _clean_service(content: dict[str, Any]) -> None:
    """`None` is no address: clients of a headless Service find its Pods by DNS."""
    spec = content.get("spec") or {}
    headless = {"clusterIP": "None"} if spec.get("clusterIP") == "None" else {}
    ports = [{key: value for key, value in port.items() if key != "nodePort"} for port in spec.get("ports") or []]
    kept = {key: value for key, value in spec.items() if key not in (*_ADDRESSES, "ports")}
    if spec.get("type") not in ("NodePort", "LoadBalancer"):
        kept.pop("externalTrafficPolicy", None)  # the API server refuses it without `externalIPs`
    content["spec"] = {**kept, **headless, **({"ports": ports} if ports else {})}


def _clean_account(content: dict[str, Any]) -> None:
    """Each cluster issues its own tokens."""
    content.pop("secrets", None)


def _clean_cluster_role(content: dict[str, Any]) -> None:
    """Kubernetes computes the rules of an aggregated role."""
    if content.get("aggregationRule"):
        content.pop("rules", None)


_CHART_SOURCES = ("HelmRepository", "GitRepository", "OCIRepository.source.toolkit.fluxcd.io")
_DEFAULT = Rule()
_RULES: Mapping[str, Rule] = {
    **{kind: Rule(stopped=workload.stopped) for kind, workload in WORKLOADS.items()},
    **dict.fromkeys((*_OF_ROUTES, *ROUTE_KINDS), _DEFAULT),
    # Other steps create them.
    **dict.fromkeys(("Namespace", "PersistentVolume", "PersistentVolumeClaim", "ReplicationSource"), Rule(is_copied=False)),
    # A copy would run a second time, or restore a backup over the data.
    **dict.fromkeys(("Job", "Pod", "ReplicationDestination", "VolumeSnapshot"), Rule(is_copied=False)),
    # Deleting it in a rollback would delete the objects of others.
    **dict.fromkeys(("CustomResourceDefinition", "Application", "ApplicationSet", "AppProject"), Rule(is_copied=False)),
    # Talos has no controller for them. Their Helm release is copied.
    **dict.fromkeys(("HelmChart.helm.cattle.io", "HelmChartConfig"), Rule(is_copied=False)),
    **dict.fromkeys(_CHART_SOURCES, Rule(target_may_differ=True)),
    "Service": Rule(clean=_clean_service),
    "ServiceAccount": Rule(clean=_clean_account),
    "ClusterRole": Rule(clean=_clean_cluster_role),
    "Kustomization": Rule(stopped=SUSPENDED, deletes_others=True),
    "HelmRelease": Rule(stopped=SUSPENDED, deletes_others=True),
}


def rule_of(kind: str) -> Rule:
    return _RULES.get(kind, _DEFAULT)


def is_unknown(kind: str) -> bool:
    """Whether `migrate` cannot tell what an object of this kind does. It may act outside the cluster, and it may hold secrets."""
    return "." in kind and kind not in _RULES


def in_order(names: Iterable[str]) -> tuple[str, ...]:
    """Objects as "KIND/namespace/name", each once, in the order in which they are created."""
    places = {kind: place for place, kind in enumerate(_ORDER)}
    return tuple(sorted(dict.fromkeys(names), key=lambda name: places.get(name.partition("/")[0], places["*"])))


def cleaned(kind: str, original: Object) -> dict[str, Any]:
    """The field paths and values of a copy, without what the source cluster has added."""
    content = {key: value for key, value in original.items() if key not in ("apiVersion", "kind", "metadata", "status")}
    if clean := rule_of(kind).clean:
        clean(content)
    if kind == "Service" and (name := private_class(original)):
        content["spec"]["loadBalancerClass"] = name
    return flatten(content) | carried_metadata(original)


def comparable(kind: str, content: Fields) -> dict[str, Any]:
    """The fields of `cleaned` that say what an object does. Controllers keep notes in annotations, which are settings only for an Ingress."""
    # Journals store digests of these fields, so the selection must not change. `addresses-can-move` compares the class of a Service.
    ignored = (REPLICAS, CLASS, *rule_of(kind).stopped, f"spec.template.metadata.annotations.{escape_key('kubectl.kubernetes.io/restartedAt')}")
    has_notes = kind != "Ingress"
    kept = {path: value for path, value in without_settings_of_engines(content).items() if path not in ignored and value not in (None, {}, [])}
    return {path: value for path, value in kept.items() if not (has_notes and path.startswith("metadata.annotations."))}


def is_untouched_account(account: Object) -> bool:
    """Whether a ServiceAccount is the `default` that each namespace gets, and nobody has added anything to it."""
    return ObjectMeta(account).name == "default" and not without_settings_of_engines(cleaned("ServiceAccount", account))


def is_still_to_copy(found: Object | None) -> bool:
    """Whether Talos has no object of a name, or only the account that Kubernetes creates with each namespace."""
    return found is None or (found.get("kind") == "ServiceAccount" and is_untouched_account(found))


def digest_of(content: object) -> str:
    return hashlib.sha256(json.dumps(content, sort_keys=True).encode()).hexdigest()[:16]
