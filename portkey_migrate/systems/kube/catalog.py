"""The kinds that one cluster serves, from its API discovery (facts/kubernetes#discovery).

They are kept in memory for one command. A file could hold the kinds of another cluster that had the same address before.
"""

import threading
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache
from http import HTTPStatus
from typing import Any, Protocol
from urllib.parse import quote

from portkey_migrate.core.cluster.workloads import LAST_RUN
from portkey_migrate.core.errors import UnknownName, Unreachable
from portkey_migrate.core.model.kind_names import BARE_KINDS, group_and_kind, kind_name
from portkey_migrate.core.model.known_products import products_of_kind
from portkey_migrate.core.text import shell_line
lazy from portkey_migrate.systems.kube.http_client import ApiReply

# ---- how a kind is addressed in the API and with kubectl ----

#: Field selectors of lists. Helm stores each revision of a release in a Secret of up to 1 MB, and no app uses them.
NOT_LISTED = {"Secret": "type!=helm.sh/release.v1"}
#: Groups whose first stable version every supported cluster serves. Kubernetes never removes a stable version (facts/kubernetes#discovery).
_STABLE_GROUPS = frozenset(
    {
        *("", "apps", "autoscaling", "batch", "policy"),
        *("apiextensions.k8s.io", "authorization.k8s.io", "coordination.k8s.io", "discovery.k8s.io", "networking.k8s.io"),
        *("rbac.authorization.k8s.io", "storage.k8s.io"),
    }
)
#: Kinds that were added to these groups later.
_RECENT = frozenset({"IPAddress", "ServiceCIDR", "VolumeAttributesClass"})
_CLUSTER_WIDE = frozenset(
    {
        *("Namespace", "Node", "PersistentVolume", "CustomResourceDefinition", "IngressClass", "ClusterRole", "ClusterRoleBinding"),
        *("SelfSubjectAccessReview", "SelfSubjectRulesReview", "CSIDriver", "CSINode", "StorageClass", "VolumeAttachment"),
    }
)


@dataclass(frozen=True)
class Kind:
    """One kind of one cluster."""

    group: str  # "" is the core group
    kind: str  # as in a manifest
    resource: str  # the plural in lower case, as in a URL
    versions: tuple[str, ...] = ()  # the preferred one first; empty if no cluster was asked
    namespaced: bool = True
    verbs: tuple[str, ...] = ()
    has_status: bool = field(default=True, compare=False)  # as a subresource; a CRD without it keeps `status` like any other field

    @property
    def name(self) -> str:
        return kind_name(self.group, self.kind)

    @property
    def api_versions(self) -> tuple[str, ...]:
        return tuple(f"{self.group}/{version}" if self.group else version for version in self.versions)

    @property
    def api_version(self) -> str:
        return self.api_versions[0]

    @property
    def argument(self) -> str:
        """The kind for kubectl, with its group if the name alone could be ambiguous."""
        if not self.versions and self.kind not in BARE_KINDS:
            return f"{self.kind}.{self.group}".rstrip(".").lower()  # its plural is a guess, and kubectl accepts the singular
        return f"{self.resource}.{self.group}" if "." in self.group else self.resource

    def subresource_for(self, patch: Collection[str]) -> str:
        """What the path needs at its end for a patch with these fields."""
        return "/status" if self.has_status and set(patch) in ({"status"}, {LAST_RUN}) else ""

    @property
    def is_stored(self) -> bool:
        """Whether the cluster keeps objects of this kind. It computes others for each request: metrics, reviews and bindings."""
        return {"create", "list"} <= set(self.verbs)

    def path(self, namespace: str = "", object_name: str = "", api_version: str = "") -> str:
        """The URL path of all objects of this kind, of those in a namespace, or of one object."""
        within = f"/namespaces/{quote(namespace, safe='')}" if self.namespaced and namespace else ""
        last = f"/{quote(object_name, safe='')}" if object_name else ""
        return f"/{'apis' if self.group else 'api'}/{api_version or self.api_version}{within}/{self.resource}{last}"


@cache
def kind_of(name: str) -> Kind:
    """What the name of a kind tells without a cluster. Only a stable kind of Kubernetes has a version then."""
    group, kind = group_and_kind(name)
    is_stable = name in BARE_KINDS and group in _STABLE_GROUPS and kind not in _RECENT
    versions = ("v2" if group == "autoscaling" else "v1",) if is_stable else ()
    return Kind(group, kind, _plural(kind), versions, namespaced=name not in _CLUSTER_WIDE)


def url(name: str, namespace: str = "", object_name: str = "") -> str:
    """The URL path for a stable kind of Kubernetes."""
    kind = kind_of(name)
    if not kind.versions:
        raise UnknownName(f"only a cluster knows the API path of the kind {name}")
    return kind.path(namespace, object_name)


def _plural(kind: str) -> str:
    """The plural that the API conventions give. A custom resource can choose another one."""
    word = kind.lower()
    if word == "endpoints":
        return word
    if word.endswith("y") and word[-2:-1] not in "aeiou":
        return f"{word[:-1]}ies"
    return f"{word}es" if word.endswith(("s", "x", "ch", "sh")) else f"{word}s"


# ---- discovery ----

#: All kinds in one document. A server before Kubernetes 1.30 answers with the names of its groups.
_ACCEPT = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,application/json"


class Server(Protocol):
    """The API server of one cluster, as `api.Kube` reads it."""

    side: str

    def get(self, path: str, what: str, query: Mapping[str, str] | None = ..., accept: str = ...) -> ApiReply: ...
    def get_once(self, path: str, what: str, query: Mapping[str, str] | None = ..., timeout: float = ...) -> ApiReply: ...


@dataclass
class ServedKinds:
    """One answer of API discovery."""

    kinds: dict[str, Kind] = field(default_factory=dict)  # by name
    silent: dict[str, str] = field(default_factory=dict)  # group → the name of its API service, which does not answer

    def add(self, kind: Kind) -> None:
        """Adds one version of a kind. Servers list the preferred version first."""
        known = self.kinds.get(kind.name)
        self.kinds[kind.name] = replace(known, versions=known.versions + kind.versions) if known else kind


class Catalog:
    """Finds the kinds of a cluster by name. It asks the cluster when a kind is first needed, and again for a kind that it lacks."""

    def __init__(self, side: str, kubectl: Sequence[str], discover: Callable[[str | None], ServedKinds]) -> None:
        """`discover` returns at least the kinds of one group, or with None those of all groups."""
        self._side, self._discover = side, discover
        self._kubectl = kubectl
        self._kinds: dict[str, Kind] = {}
        self._asked: set[str] = set()
        self._lock = threading.Lock()

    def all(self) -> ServedKinds:
        """All kinds, as the cluster lists them now."""
        return self._read(None)

    def find(self, name: str) -> Kind | None:
        """A kind, or None if the cluster does not serve it. Raises `Unreachable` if the API service of its group does not answer."""
        kind = self.remembered(name)
        if kind.versions:
            return kind
        served = self._read(kind.group if kind.group or name in BARE_KINDS else None)
        if name not in served.kinds and kind.group in served.silent:
            raise silent_service(self._side, self._kubectl, served.silent[kind.group])
        return served.kinds.get(name)

    def described(self, name: str) -> Kind:
        """A kind for a question about permissions, which a cluster also answers for a kind that it lacks."""
        if name not in self._asked and (kind := self.find(name)):
            return kind
        self._asked.add(name)
        return self.remembered(name)

    def remembered(self, name: str) -> Kind:
        """What is known about a kind without a request."""
        return self._kinds.get(name) or kind_of(name)

    def forget(self, name: str) -> None:
        """Drops a kind whose address the cluster has refused: its definition was deleted, or has other versions."""
        with self._lock:
            self._kinds.pop(name, None)

    def _read(self, group: str | None) -> ServedKinds:
        served = self._discover(group)
        with self._lock:
            # Steps are written for the stable version of a kind, whichever version a cluster prefers.
            self._kinds.update({name: kind for name, kind in served.kinds.items() if not kind_of(name).versions})
        return served


def silent_service(side: str, kubectl: Sequence[str], service: str) -> Unreachable:
    look = shell_line([*kubectl, "get", "apiservices"])
    return Unreachable(f"the API service {service} of the {side} does not answer, so its objects are unknown", hint=look, fails_alone=True)


def discover(kube: Server, group: str | None) -> ServedKinds:
    """Asks a cluster for the kinds of one group, or with None for all. A server with aggregated discovery returns more than one group."""
    served = ServedKinds()
    for root in ("/api", "/apis") if group is None else ("/apis" if group else "/api",):
        document = kube.get(root, "its kinds", accept=_ACCEPT).json
        match document.get("kind"):
            case "APIGroupDiscoveryList":
                _add_aggregated(served, document)
            case "APIVersions" | "APIGroupList":
                for name, version in _versions(document):
                    if group in (None, name):
                        _add_version(served, kube, name, version)
            case _:
                raise Unreachable(f"the {kube.side} does not list its kinds", why=f"{root} is not the Kubernetes API")
    return served


def _add_aggregated(served: ServedKinds, document: Mapping[str, Any]) -> None:
    for entry in document.get("items") or []:
        group = entry["metadata"].get("name", "")
        for version in entry.get("versions") or []:
            resources = version.get("resources") or []
            if not resources and version.get("freshness") == "Stale":
                served.silent[group] = f"{version['version']}.{group}"
            for resource in resources:
                if kind := (resource.get("responseKind") or {}).get("kind"):  # an entry without it has only subresources
                    verbs = tuple(resource.get("verbs") or ())
                    has_status = any(part["subresource"] == "status" for part in resource.get("subresources") or ())
                    served.add(Kind(group, kind, resource["resource"], (version["version"],), resource["scope"] == "Namespaced", verbs, has_status))


def _versions(document: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Each group with each of its versions, the preferred one first."""
    yield from (("", version) for version in document.get("versions") or [])
    for group in document.get("groups") or []:
        versions = [entry["version"] for entry in (group.get("preferredVersion"), *group["versions"]) if entry]
        yield from ((group["name"], version) for version in dict.fromkeys(versions))


def _add_version(served: ServedKinds, kube: Server, group: str, version: str) -> None:
    path = f"/apis/{group}/{version}" if group else f"/api/{version}"
    what = f"the kinds of {path}"
    reply = kube.get_once(path, what) if group else kube.get(path, what)  # repeating does not wake an API service
    if not reply.ok and reply.status != HTTPStatus.NOT_FOUND:
        served.silent[group] = f"{version}.{group}"
    resources = {resource["name"]: resource for resource in (reply.json.get("resources") or [] if reply.ok else [])}
    for name, resource in resources.items():
        if "/" not in name:
            verbs = tuple(resource.get("verbs") or ())
            served.add(Kind(group, resource["kind"], name, (version,), resource["namespaced"], verbs, f"{name}/status" in resources))


def not_served_text(side: str, name: str) -> tuple[str, str]:
    """What a cluster lacks, and what the operator can do."""
    group, kind = group_and_kind(name)
    if product := next((product.title or product.name for product in products_of_kind(f"{kind}.{group}")), ""):
        return f"the {side} has no API for {kind_of(name).argument}, which is part of {product}", f"install {product} on the {side}"
    if "." in name:
        return f"the {side} has no API for {name}", f"install the component that defines this kind on the {side}"
    return f"the {side} has no API for {name}", "its version of Kubernetes does not have this kind"
