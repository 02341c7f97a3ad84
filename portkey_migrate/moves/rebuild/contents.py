"""Sorts the objects of Talos by where a rebuild gets them from: Git, a file that `migrate` writes, a copy that the owner saves, or elsewhere."""

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from portkey_migrate.apps.gitops.engine import GitOps
from portkey_migrate.apps.gitops.folder import ROOT
from portkey_migrate.core.cluster.names import JOURNAL_SECRET, MADE_BY, STAND_IN_FIELD
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.deployers import Deployers
from portkey_migrate.inspection.assignment.objects import ClusterObjects, Object, ObjectIndex, ObjectMeta, unmarked
from portkey_migrate.inspection.network.route_addresses import published_addresses
from portkey_migrate.inspection.network.routes import ROUTE_KINDS
from portkey_migrate.inspection.objects.object_rules import rule_of
from portkey_migrate.inspection.objects.writers import Values, values_of
from portkey_migrate.inspection.platform.fates import DEFINITION
from portkey_migrate.inspection.workloads.pod_security import ENFORCE
from portkey_migrate.traffic.addresses.ingress_services import SECOND_SERVICE
from portkey_migrate.traffic.addresses.pools import LOAD_BALANCERS

ADDRESS_KINDS = (
    "CiliumL2AnnouncementPolicy.cilium.io",
    *(kind for found in LOAD_BALANCERS for kind in (found.pool_kind, *found.advertisement_kinds)),
)
#: The workloads that Talos itself runs.
_OF_TALOS = ("Deployment/kube-system/coredns", "DaemonSet/kube-system/kube-flannel", "DaemonSet/kube-system/kube-proxy")
#: The beginnings of names that belong to this migration or to this cluster.
_NOT_REBUILT = (JOURNAL_SECRET, "bootstrap-token-")
#: The labels that Kubernetes, `migrate` and the GitOps engines keep for themselves.
_OWN_LABELS = ("kubernetes.io/", "portkey-migrate.io/", "kustomize.toolkit.fluxcd.io/", "argocd.argoproj.io/", "app.kubernetes.io/instance")
#: The fields of a Service that its cluster has chosen.
_CHOSEN = ("clusterIP", "clusterIPs", "healthCheckNodePort", "nodePort")
_MADE_BY_LONGHORN = "longhorn.io/managed-by"


class Contents:
    """The objects of Talos. `ahead`: those that Git will deploy once its folder is live."""

    def __init__(self, cluster: ClusterObjects, engine: GitOps, ahead: Collection[ObjectKey] = ()) -> None:
        self.cluster, self._engine = cluster, engine
        self._copied = {key for key, manifest in cluster.items() if MADE_BY in ObjectMeta(manifest).annotations}
        self._index = ObjectIndex(ClusterObjects(map(unmarked, cluster.values()), cluster.kinds, cluster.unread))
        self._deployers = Deployers(self._index)
        self._not_in_git = engine.not_in_git(cluster)
        deployed = {key for key in cluster if self._deployers.source_of(key)} - self._not_in_git
        self._from_git = {*ahead, *engine.releases_of_the_owner(cluster), *deployed}
        self._lasting = [key for key in self._index.keys if self.lasts(key)]

    def comes_from_git(self, key: ObjectKey | None) -> bool:
        """Whether Git has an object, or the owner's own description of a Helm release."""
        return key in self._from_git

    def namespaces(self, profiles: Mapping[str, str]) -> Iterator[Object]:
        """Each with the labels for Pod Security, policies and Gateways. `profiles`: what the plan has set, which Flux can have removed."""
        for key in (key for key in self._lasting if key.kind == "Namespace"):
            manifest, planned = self.cluster[key], {ENFORCE: profiles[key.name]} if key.name in profiles else {}
            labels = planned | {label: value for label, value in ObjectMeta(manifest).labels.items() if not label.startswith(_OWN_LABELS)}
            notes = {
                name: value for name, value in ObjectMeta(manifest).annotations.items() if name.startswith(("volsync.backube/", "meta.helm.sh/"))
            }
            metadata = {"name": key.name, "labels": labels, "annotations": notes}
            yield {"apiVersion": "v1", "kind": "Namespace", "metadata": {field: value for field, value in metadata.items() if value}}

    def addresses(self) -> Iterator[Object]:
        """The pools and their announcements, and the Services that hold the addresses of K3s' ingress."""
        keys = (*self._index.of_kind(*ADDRESS_KINDS), *(key for key in self._index.of_kind("Service") if key.name.startswith(SECOND_SERVICE)))
        for key in filter(self._is_only_here, keys):
            manifest = self.cluster[key]
            metadata = {field: manifest["metadata"][field] for field in ("name", "namespace", "labels") if field in manifest["metadata"]}
            yield {"apiVersion": manifest["apiVersion"], "kind": manifest["kind"], "metadata": metadata, "spec": _unchosen(manifest.get("spec", {}))}

    def addresses_of_services(self) -> dict[ObjectKey, str]:
        return {key: ", ".join(found) for key in self._index.of_kind("Service") if (found := published_addresses(self.cluster[key]))}

    def to_save(self) -> list[ObjectKey]:
        """The Secrets and settings that only Talos has, and those without which GitOps cannot begin. Each can hold a secret."""
        only_here = (key for key in self._lasting if self._is_only_here(key) and self._is_saved(key))
        incomplete = (key for key in self._copied if key.kind in self._engine.folder_kinds and self._engine.has_inline_settings(self.cluster[key]))
        return sorted(
            key for key in {*only_here, *incomplete, *self._engine.needed_to_read_git(self.cluster)} if key in self.cluster and key.name != ROOT
        )

    def has_cluster_ip(self, key: ObjectKey) -> bool:
        """A new cluster can have given that address to another Service."""
        return key.kind == "Service" and value_at(self.cluster[key], "spec.clusterIP") not in (None, "None")

    def generated(self) -> list[ObjectKey]:
        """The Secrets that a new cluster would generate anew, so that they would not fit the backups."""
        return [key for key in self._lasting if key.kind == "Secret" and values_of(self.cluster[key], self._index) is Values.KEPT]

    def from_elsewhere(self) -> list[ObjectKey]:
        """The workloads and routes that no GitOps engine deploys, and that are not saved. Those of a Helm release are given as that release."""
        keys = (key for key in self._lasting if (key in self._index.workloads and key.kind != "Pod") or key.kind in ROUTE_KINDS)
        own = (key for key in keys if key not in self._from_git and not self._has_owner(key))
        found = {self._deployers.release_of(key) or key for key in own if not (self._is_only_here(key) and self._is_saved(key))}
        return sorted(key for key in found - self._from_git if key.kind not in self._engine.folder_kinds)

    def is_among(self, installation: ObjectKey, keys: Collection[ObjectKey]) -> bool:
        """Whether an entry of `from_elsewhere` is one of these objects, or the Helm release of one."""
        return installation in keys or any(self._deployers.release_of(key) == installation for key in keys if key in self._index.workloads)

    def lasts(self, key: ObjectKey) -> bool:
        """Whether an object outlives this migration, and does not belong to this one cluster."""
        if str(key) in _OF_TALOS or (key.namespace and not self.lasts(ObjectKey("Namespace", "", key.namespace))):
            return False
        manifest = self.cluster.get(key)
        is_temporary = key.name.startswith("pm-") and key in self._copied and key not in self._from_git
        return not (is_temporary or key.name.startswith(_NOT_REBUILT) or value_at(manifest, "metadata.deletionTimestamp"))

    def _is_only_here(self, key: ObjectKey) -> bool:
        return key not in self._from_git and not self._has_owner(key) and not self._deployers.release_of(key)

    def _has_owner(self, key: ObjectKey) -> bool:
        """Whether another object makes it again. An operator can also adopt a copied Secret that it cannot make, as one for an external Ceph."""
        if _MADE_BY_LONGHORN in (self.cluster[key]["metadata"].get("labels") or ()):  # its CSI workloads have no reference to an owner
            return True
        is_adoptable = key in self._copied and key.kind in ("Secret", "ConfigMap")
        return any(not is_adoptable or owner["kind"].endswith("Secret") for owner in self.cluster[key]["metadata"].get("ownerReferences") or ())

    def _is_saved(self, key: ObjectKey) -> bool:
        """Of most kinds only the copies from K3s count, because controllers make many more objects that nothing marks as theirs."""
        if key.kind == "Secret":
            return "kubernetes.io/service-account.name" not in ObjectMeta(self.cluster[key]).annotations
        if key in self._not_in_git:
            return True
        is_setting = rule_of(key.kind).is_copied and key not in self._index.workloads and not value_at(self.cluster[key], STAND_IN_FIELD)
        return key in self._copied and (is_setting or key.kind == DEFINITION)


def _unchosen(spec: Object) -> dict[str, Any]:
    return {field: [*map(_unchosen, value)] if field == "ports" else value for field, value in spec.items() if field not in _CHOSEN}
