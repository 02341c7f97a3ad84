"""How the objects of a kind are addressed in the API and with kubectl. Each cluster says which kinds it has (`catalog`)."""

from __future__ import annotations

from dataclasses import dataclass
from urllib.parse import quote

from portkey_migrate.core.errors import UnknownName
from portkey_migrate.core.model.kind_names import BARE_KINDS, group_and_kind, kind_name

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

    @property
    def is_stored(self) -> bool:
        """Whether the cluster keeps objects of this kind. It computes others for each request: metrics, reviews and bindings."""
        return {"create", "list"} <= set(self.verbs)

    def path(self, namespace: str = "", object_name: str = "", api_version: str = "") -> str:
        """The URL path of all objects of this kind, of those in a namespace, or of one object."""
        within = f"/namespaces/{quote(namespace, safe='')}" if self.namespaced and namespace else ""
        last = f"/{quote(object_name, safe='')}" if object_name else ""
        return f"/{'apis' if self.group else 'api'}/{api_version or self.api_version}{within}/{self.resource}{last}"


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
        raise UnknownName(f"only a cluster knows the address of the kind {name}")
    return kind.path(namespace, object_name)


def _plural(kind: str) -> str:
    """The plural that the API conventions give. A custom resource can choose another one."""
    word = kind.lower()
    if word == "endpoints":
        return word
    if word.endswith("y") and word[-2:-1] not in "aeiou":
        return f"{word[:-1]}ies"
    return f"{word}es" if word.endswith(("s", "x", "ch", "sh")) else f"{word}s"
