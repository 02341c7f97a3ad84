"""Follows the references between objects, to find what a workload needs and what exists for it.

References go both ways. A Pod names its Secret, but a Service names the Pods. Either way the second object goes with the workload.
"""

import json
import re
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from portkey_migrate.core.cluster.named_addresses import services_in
from portkey_migrate.core.cluster.workloads import containers_of
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import kind_name
from portkey_migrate.inspection.assignment.api_calls import CALLERS, indispensable_services, services_behind
from portkey_migrate.inspection.assignment.objects import CLAIM, LabelIndex, Object, ObjectIndex, ObjectMeta, short_kind
from portkey_migrate.inspection.network.routes import GATEWAY_API, OF_TRAEFIK, ROUTE_KINDS, TRAEFIK_GROUPS, other_backends, parts_of, rules_of

#: Kinds that select Pods of their namespace, with the path of their LabelSelector.
POD_SELECTORS = {
    "PodDisruptionBudget": "spec.selector",
    "NetworkPolicy": "spec.podSelector",
    "CiliumNetworkPolicy": "spec.endpointSelector",
    "PodMonitor": "spec.selector",
    "VMPodScrape": "spec.selector",
}
#: Kinds from which a controller makes a Secret, with the path of its name. Without that field, the Secret has the name of the object.
_MAKES_A_SECRET = {
    "ExternalSecret": "spec.target.name",
    "Certificate": "spec.secretName",
    "SealedSecret": "spec.template.metadata.name",
    "OnePasswordItem": "metadata.name",
}
#: Fields of custom resources whose name does not say which kind they refer to.
_FIELDS = {
    "sourcepvc": CLAIM,
    "destinationpvc": CLAIM,
    "claim": CLAIM,
    "repository": "Secret",
    "certificate": "Secret",
    "secretkey": "Secret",
    "configmapkey": "ConfigMap",
    "options": "TLSOption",
    "store": "TLSStore",
}
#: Annotations that name objects, with the kind of each.
_NAMED_FOR_NGINX = {
    **dict.fromkeys(("auth-secret", "auth-tls-secret", "proxy-ssl-secret"), "Secret"),
    **dict.fromkeys(("auth-proxy-set-headers", "custom-headers"), "ConfigMap"),
}
_NAMED_FOR_TRAEFIK = {"router.middlewares": "Middleware", "router.tls.options": "TLSOption", "service.serverstransport": "ServersTransport"}
#: Fields of custom resources that can hold anything, or that name what many apps attach to.
_NOT_SEARCHED = frozenset({"values", "valuesObject", "parentRefs", "dependsOn", "backendRefs", "services"})
#: Where the source of a volume, such as `secret`, `csi` or `flexVolume`, names a Secret.
_SECRETS_OF_A_VOLUME = ("secretName", "secretRef.name", "nodePublishSecretRef.name", "volumeAttributes.secretName")
_NETWORKS = "k8s.v1.cni.cncf.io/networks"
_SUFFIX = re.compile(r"(refs?|name|s)$")


def subjects_of(key: ObjectKey, manifest: Object) -> list[ObjectKey]:
    """The accounts, users and groups to which a binding gives its role. Any other object has none."""
    subjects = manifest.get("subjects") if key.kind in ("RoleBinding", "ClusterRoleBinding") else None
    return [ObjectKey(subject.get("kind", ""), subject.get("namespace") or key.namespace, subject["name"]) for subject in subjects or ()]


def secret_made_by(key: ObjectKey, manifest: Object) -> ObjectKey | None:
    """The Secret that a controller makes from an object such as a Certificate."""
    path = _MAKES_A_SECRET.get(key.kind.partition(".")[0])
    return ObjectKey("Secret", key.namespace, str(value_at(manifest, path) or key.name)) if path else None


class References:
    """For each object, the objects that go with it."""

    def __init__(self, index: ObjectIndex) -> None:
        self._index = index
        self.companions: dict[ObjectKey, set[ObjectKey]] = defaultdict(set)
        self._services = LabelIndex((key, ObjectMeta(index.objects[key]).labels) for key in index.of_kind("Service"))
        self._named_in: dict[tuple[str, str], set[ObjectKey]] = {}
        numbered = ((claim, *claim.name.rpartition("-")) for claim in index.of_kind(CLAIM))
        self._claims_by_template = grouped(((claim.namespace, template), claim) for claim, template, _, ordinal in numbered if ordinal.isdigit())
        readers: Mapping[str, Callable[[ObjectKey, Object], None]] = {
            "Service": self._service,
            "Endpoints": self._endpoints,
            "EndpointSlice": self._endpoints,
            "RoleBinding": self._binding,
            "ClusterRoleBinding": self._binding,
            "ServiceAccount": self._account,
            "PersistentVolume": self._volume,
            "StatefulSet": self._stateful_set,
            f"ReferenceGrant.{GATEWAY_API}": self._grant,
            **{f"TraefikService.{group}": self._traefik_service for group in TRAEFIK_GROUPS},
            **dict.fromkeys(ROUTE_KINDS, self._route),
            **dict.fromkeys(CALLERS, self._caller),
        }
        for key in index.keys:
            manifest = index.objects[key]
            if key in index.owners and key not in index.workloads:
                self._link_to_owner(key, index.owners[key])
            if reader := readers.get(key.kind):
                reader(key, manifest)
            elif "." in str(manifest.get("apiVersion", "")).partition("/")[0] or key.kind in ("HorizontalPodAutoscaler", "PodDisruptionBudget"):
                self._any_kind(key, manifest)
        for workload, templates in index.workloads.items():
            for pods in templates:
                for kind, name in (*needs_of_pods(pods.spec), *_own_networks(pods.annotations.get(_NETWORKS, ""), workload.namespace)):
                    self._needs(workload, kind, name)

    def of_kind(self, key: ObjectKey, *kinds: str) -> list[ObjectKey]:
        return [companion for companion in self.companions[key] if companion.kind in kinds]

    def routes_of(self, workload: ObjectKey) -> list[ObjectKey]:
        return [route for service in self.of_kind(workload, "Service") for route in self.of_kind(service, *ROUTE_KINDS)]

    def is_public(self, workload: ObjectKey) -> bool:
        """Whether clients outside the cluster reach a workload, by a route in any namespace or at an address of its own."""
        types = {value_at(self._index.objects[service], "spec.type") for service in self.of_kind(workload, "Service")}
        return bool(self.routes_of(workload) or types & {"LoadBalancer", "NodePort"})

    def callers_of(self, workload: ObjectKey) -> list[ObjectKey]:
        """The webhook configurations, APIServices and CRDs for which the API server calls a workload."""
        return [caller for service in self.of_kind(workload, "Service") for caller in self.of_kind(service, *CALLERS)]

    def is_needed_by_both_clusters(self, workload: ObjectKey) -> bool:
        """Whether a workload serves a webhook for Pods or the conversion of a CRD. Talos needs these before the first app, and K3s until the last."""
        callers = (self._index.objects[key] for key in self.callers_of(workload))
        return any(not self.companions[workload].isdisjoint(indispensable_services(caller)) for caller in callers)

    def calls_of(self, workload: ObjectKey) -> set[ObjectKey]:
        """The Services that a workload names in its settings."""
        texts = [*program.texts for program in self._index.programs_of(workload)]
        return {*self._services_in(text, workload.namespace) for text in texts}

    def _services_in(self, text: str, namespace: str) -> set[ObjectKey]:
        """A text is searched once, because many workloads can mount one large ConfigMap."""
        if (text, namespace) not in self._named_in:
            self._named_in[text, namespace] = {service for service in services_in(text, namespace) if service in self._index.objects}
        return self._named_in[text, namespace]

    def _link(self, first: ObjectKey | None, second: ObjectKey | None) -> None:
        if first in self._index.objects and second in self._index.objects and first is not None and second is not None:
            self.companions[first].add(second)

    def _link_to_owner(self, key: ObjectKey, owner: ObjectKey) -> None:
        """A Secret or a ConfigMap is made again on Talos only if its owner is there. An owner without a namespace serves the whole cluster."""
        self._link(owner, key)
        is_made_from_it = "." in owner.kind and owner.namespace == key.namespace and self._index.top(key) not in self._index.workloads
        if key.kind in ("Secret", "ConfigMap") and is_made_from_it:
            self._link(key, owner)

    def _needs(self, key: ObjectKey, kind: str, name: Any, namespace: str = "") -> None:
        if name and isinstance(name, str):
            self._link(key, self._index.find(kind, namespace or key.namespace, name))

    def _service(self, key: ObjectKey, service: Object) -> None:
        if annotations := ObjectMeta(service).annotations:
            self._annotations_of_route(key, annotations)
        if selector := value_at(service, "spec.selector"):
            for workload in self._index.pod_labels.select(key.namespace, {"matchLabels": selector}):
                self._link(workload, key)

    def _caller(self, key: ObjectKey, manifest: Object) -> None:
        for service in services_behind(manifest):
            self._link(service, key)

    def _endpoints(self, key: ObjectKey, endpoints: Object) -> None:
        self._link(ObjectKey("Service", key.namespace, ObjectMeta(endpoints).labels.get("kubernetes.io/service-name", key.name)), key)

    def _binding(self, key: ObjectKey, binding: Object) -> None:
        self._needs(key, value_at(binding, "roleRef.kind") or "", value_at(binding, "roleRef.name"))
        for subject in subjects_of(key, binding):
            if subject.kind == "ServiceAccount":
                self._link(subject, key)

    def _account(self, key: ObjectKey, account: Object) -> None:
        for secret in account.get("imagePullSecrets") or []:
            self._needs(key, "Secret", secret.get("name"))

    def _volume(self, key: ObjectKey, volume: Object) -> None:
        claim = value_at(volume, "spec.claimRef") or {}
        claim_key = ObjectKey(CLAIM, claim.get("namespace", ""), claim.get("name", ""))
        if value_at(self._index.objects.get(claim_key), "spec.volumeName") in (key.name, None):  # a released volume still names its old claim
            self._link(claim_key, key)

    def _stateful_set(self, key: ObjectKey, stateful_set: Object) -> None:
        """A StatefulSet keeps the claims of all Pods that it ever had, so they stay its own at 0 replicas."""
        workload = key if key in self._index.workloads else self._index.top(key)
        self._needs(workload, "Service", value_at(stateful_set, "spec.serviceName"))
        for template in value_at(stateful_set, "spec.volumeClaimTemplates") or []:
            for claim in self._claims_by_template.get((key.namespace, f"{ObjectMeta(template).name}-{key.name}"), ()):
                self._link(workload, claim)

    def _route(self, key: ObjectKey, route: Object) -> None:
        for rule in rules_of(key, self._index.objects):
            for backend in rule.backends:
                # A route to another computer is no part of the apps beside it, although they can call its Service.
                if value_at(self._index.objects.get(backend.service), "spec.selector") or backend.service in self._index.owners:
                    self._link(backend.service, key)
        for reference in other_backends(route):
            self._needs(key, reference["kind"], reference.get("name"), reference.get("namespace") or "")
        rules = value_at(route, "spec.rules") or []
        filters = [backend.get("filters") for rule in rules for backend in rule.get("backendRefs") or []]
        variant = "TCP" if short_kind(key) == "IngressRouteTCP" else ""
        for kind, name, namespace in _named_objects([route.get("spec"), filters]):
            if kind == "middleware":
                self._needs_of_traefik(key, f"Middleware{variant}", name, namespace)
            elif kind.lower() != "service":
                self._needs(key, kind, name, namespace)
        for service in (service for rule in value_at(route, "spec.routes") or [] for service in rule.get("services") or []):
            self._needs_of_traefik(key, f"ServersTransport{variant}", service.get("serversTransport") or "", service.get("namespace") or "")
        self._annotations_of_route(key, ObjectMeta(route).annotations)

    def _annotations_of_route(self, key: ObjectKey, annotations: Mapping[str, str]) -> None:
        self._needs(key, "Issuer", annotations.get("cert-manager.io/issuer"))
        for annotation, kind in _NAMED_FOR_NGINX.items():
            namespace, _, name = annotations.get(f"nginx.ingress.kubernetes.io/{annotation}", "").rpartition("/")
            self._needs(key, kind, name, namespace)
        for annotation, kind in _NAMED_FOR_TRAEFIK.items():
            for name in annotations.get(f"{OF_TRAEFIK}{annotation}", "").split(","):
                self._needs_of_traefik(key, kind, name.strip())

    def _needs_of_traefik(self, key: ObjectKey, kind: str, name: str, namespace: str = "") -> None:
        """In `NAMESPACE-NAME@kubernetescrd`, both parts can contain dashes."""
        self._needs(key, kind, name, namespace)
        words = name.removesuffix("@kubernetescrd").split("-") if name.endswith("@kubernetescrd") else []
        for cut in range(1, len(words)):
            self._needs(key, kind, "-".join(words[cut:]), "-".join(words[:cut]))

    def _grant(self, key: ObjectKey, grant: Object) -> None:
        """A ReferenceGrant goes with each object that it allows to refer to its namespace."""
        for allowed in value_at(grant, "spec.from") or []:
            for user in self._index.of_kind(kind_name(allowed.get("group") or "", str(allowed.get("kind")))):
                if user.namespace == allowed.get("namespace") and key.namespace in _namespaces_in(self._index.objects[user].get("spec")):
                    self._link(user, key)

    def _traefik_service(self, key: ObjectKey, service: Object) -> None:
        for part in parts_of(service):
            if part.get("kind") == "TraefikService":
                self._needs(key, "TraefikService", part["name"], part.get("namespace") or "")

    def _any_kind(self, key: ObjectKey, manifest: Object) -> None:
        """Reads an object by the conventions for the names of fields, so that a kind needs no rule of its own."""
        kind, index = short_kind(key), self._index
        if kind in ("Kustomization", "Application", "ApplicationSet"):
            return
        selector = value_at(manifest, POD_SELECTORS.get(kind, "spec.selector"))
        if isinstance(selector, Mapping) and any(selector.values()) and kind in (*POD_SELECTORS, "ServiceMonitor", "VMServiceScrape"):
            labels = index.pod_labels if kind in POD_SELECTORS else self._services
            for namespace in value_at(manifest, "spec.namespaceSelector.matchNames") or [key.namespace]:
                for selected in labels.select(namespace, selector):
                    self._link(selected, key)
        if secret := secret_made_by(key, manifest):
            self._link(secret, key)
        for named_kind, name, namespace in _named_objects(manifest.get("spec")):
            if named_kind == "middleware":
                self._needs_of_traefik(key, "Middleware", name, namespace)
            target = index.find(named_kind, namespace or key.namespace, name)
            if target is None or (key.kind == "HelmRelease" and target.namespace != key.namespace):
                continue
            # An autoscaler, a backup or a policy exists for what it names.
            is_subject = index.top(target) in index.workloads or target.kind in (CLAIM, "Service", *ROUTE_KINDS)
            if is_subject and key not in index.workloads:
                self._link(target, key)
            else:
                self._link(key, target)


def needs_of_pods(pods: Object) -> Iterator[tuple[str, Any]]:
    """The kind and the name of each object without which the Pods do not start."""
    yield "ServiceAccount", pods.get("serviceAccountName") or "default"
    yield "PriorityClass", pods.get("priorityClassName")
    yield from ((kind, name) for kind in ("ConfigMap", "Secret") for name, _ in settings_of(pods, kind))
    for device in pods.get("resourceClaims") or []:
        yield "ResourceClaimTemplate", device.get("resourceClaimTemplateName")
        yield "ResourceClaim", device.get("resourceClaimName")
    for volume in pods.get("volumes") or []:
        yield CLAIM, value_at(volume, "persistentVolumeClaim.claimName")
        yield "SecretProviderClass", value_at(volume, "csi.volumeAttributes.secretProviderClass")
        yield from (("Secret", value_at(source, path)) for source in volume.values() if isinstance(source, Mapping) for path in _SECRETS_OF_A_VOLUME)


def _own_networks(annotation: str, namespace: str) -> list[tuple[str, Any]]:
    """The kind and the name of each network in this namespace that a Pod joins by Multus. One in another namespace is a setting of the cluster."""
    try:
        networks = [(network.get("namespace"), network.get("name")) for network in json.loads(annotation)]
    except ValueError, TypeError, AttributeError:  # the short form: NAMESPACE/NAME@INTERFACE, ...
        networks = [text.strip().partition("@")[0].rpartition("/")[::2] for text in annotation.split(",")]
    return [("NetworkAttachmentDefinition", name) for place, name in networks if (place or namespace) == namespace]


def _named_objects(value: Any, field: str = "") -> Iterator[tuple[str, str, str]]:
    """The kind, name and namespace of what a spec may refer to, as in `{kind: Issuer, name: a}`, `clusterRef: {name: a}` and `secretName: a`."""
    if isinstance(value, list):
        for item in value:
            yield from _named_objects(item, field)
    elif isinstance(value, str) and field:
        yield _kind_in(field), value, ""
    elif isinstance(value, Mapping):
        if isinstance(name := value.get("name"), str) and field:
            # A name with a key is an entry of a Secret, whatever the field is called.
            default = "Secret" if "key" in value and _kind_in(field) != "ConfigMap" else _kind_in(field)
            yield str(value.get("kind") or default), name, str(value.get("namespace") or "")
        for inner, item in value.items():
            if inner not in _NOT_SEARCHED and inner not in ("name", "namespace"):
                yield from _named_objects(item, inner)


def _namespaces_in(value: Any) -> set[str]:
    """The namespaces that the references in a spec name."""
    if isinstance(value, Mapping):
        own = {value["namespace"]} if isinstance(value.get("namespace"), str) else set()
        return own | _namespaces_in([item for field, item in value.items() if field != "parentRefs"])
    return set().union(*map(_namespaces_in, value)) if isinstance(value, list) else set()


def _kind_in(field: str) -> str:
    word = field.lower()
    if word.endswith(("secret", "secretname", "secretref", "secretkeyref", "secrets")):
        return "Secret"
    return _FIELDS.get(word) or _FIELDS.get(stem := _SUFFIX.sub("", word)) or stem


def settings_of(pods: Object, kind: str) -> list[tuple[str, bool]]:
    """The name of each Secret or ConfigMap that Pods read, and whether they start without it."""
    field, volumes = kind[0].lower() + kind[1:], pods.get("volumes") or []
    references = [source.get(field) for volume in volumes for source in (volume, *(value_at(volume, "projected.sources") or []))]
    for container in containers_of(pods):
        references += [source.get(f"{field}Ref") for source in container.get("envFrom") or []]
        references += [value_at(env, f"valueFrom.{field}KeyRef") for env in container.get("env") or [] if "valueFrom" in env]
    references += [{**login, "optional": True} for login in pods.get("imagePullSecrets") or [] if kind == "Secret"]
    return [(name, bool(found.get("optional"))) for found in references if found and (name := found.get("name") or found.get("secretName"))]
