"""Finds the objects that the owner has added beside the platform: all that no chart, no controller and not K3s has made."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from datetime import datetime, timedelta
from functools import cached_property

from portkey_migrate.apps.gitops.argocd.applications import sources_of
from portkey_migrate.apps.gitops.flux.objects import needs_of
from portkey_migrate.apps.platform.custom_dns import CUSTOM_DNS
from portkey_migrate.apps.secrets.writers import BY_HAND, KUBERNETES, OTHER_CONTROLLER, SEALING_KEY, writer_of
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind, is_kubernetes_group
from portkey_migrate.inspection.assignment.deployers import DEPLOYER_KINDS, INSTANCE
from portkey_migrate.inspection.assignment.external import is_mirrored
from portkey_migrate.inspection.assignment.field_managers import is_exposed_by_hand, kubectl_creators, managers_of
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta, has_prefix, is_common_namespace
from portkey_migrate.inspection.assignment.platform_parts import is_platform_object
from portkey_migrate.inspection.network.routes import ROUTE_KINDS
from portkey_migrate.inspection.objects.object_rules import is_untouched_account, rule_of
from portkey_migrate.inspection.storage.longhorn_settings import TARGET
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.platform.releases import deployer_of
from portkey_migrate.systems.kube import cluster_role
from portkey_migrate.systems.kube.listings import LEFT_OUT

#: The field managers of the programs with which people create objects. K3s applies the files of its folder `manifests` as `deploy@NODE`.
_TOOL_OF_PEOPLE = re.compile(
    r"(?i)kubectl|kustomize-controller|argocd-controller|argocd$|flux$|helm$|deploy@|terraform|hashicorp|pulumi|ansible|openapi-generator|python"
    r"|k9s|kapp|tanka|lens|node-fetch|headlamp|dashboard|mozilla|agent$"
)
#: The files that K3s itself writes into that folder (facts/k3s#what-k3s-brings-along).
_FILE_OF_K3S = re.compile(
    r"ccm|coredns|local-storage|rolebindings|runtimes|traefik|aggregated-metrics-reader|auth-(delegator|reader)|metrics-.*|resource-reader"
)
_FILE = "objectset.rio.cattle.io/owner-name"
#: The state of a product, and what GitOps, another task or talos/ brings.
_NO_SETTING = re.compile(
    r"(?!RecurringJob|BackupTarget)\w+\.(longhorn\.io|(k3s|helm|management)\.cattle\.io|argoproj\.io|(source|helm|kustomize)\.toolkit\.fluxcd\.io)"
    r"|\w+\.acme\.cert-manager\.io|(Cilium(Node|Identity|Endpoint|L2|LoadBalancer)\w*|IPAddressPool|L2Advertisement|NodeFeature)\..*"
    r"|\w+(Status|State|Report|Content|Request)\..*|(Backup(Repository)?|Restore|PodVolume\w+|Data\w+)\.velero\.io"
    r"|(Node|CSINode|CSIDriver|CSIStorageCapacity|VolumeAttachment|IPAddress|ServiceCIDR|FlowSchema|PriorityLevelConfiguration|APIService)\..*k8s\.io"
    r"|(Node|ComponentStatus)\.|IngressClass\..*"
)
_NAMING_LABELS = (INSTANCE, "app.kubernetes.io/name", "app.kubernetes.io/part-of", "app", "k8s-app")
#: What the manifests of a product have for its Pods.
_FOR_PODS = ("ServiceAccount", "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding", "ConfigMap", "Secret", "Service")
#: The longest time that kubectl is assumed to take for the manifests of one product.
_ONE_INSTALLATION = timedelta(minutes=1)
_ARGOCD_SECRET = "argocd.argoproj.io/secret-type"  # noqa: S105 (the name of a label)


def has_labels_of_a_chart(manifest: Object) -> bool:
    """In their present or their older form. Argo CD renders charts without a release."""
    labels = ObjectMeta(manifest).labels
    return "helm.sh/chart" in labels or ("chart" in labels and labels.get("heritage") == "Helm")


class OwnObjects:
    """`installed`: the deployers of the releases that the plan can install."""

    def __init__(self, home: Home, installed: Collection[ObjectKey]) -> None:
        self._home, self._assignment = home, home.assignment
        self._installed = installed
        self.workloads = [key for key in self._assignment.platform if not self._assignment.places[key].apps]
        self.workloads += (key for app in home.apps if app.installed for key in app.workloads)

    @cached_property
    def keys(self) -> list[ObjectKey]:
        return [key for key in self._assignment.index.keys if self._is_beside_platform(key) and self._is_of_the_owner(key)]

    @cached_property
    def users(self) -> Mapping[ObjectKey, set[ObjectKey]]:
        """The workloads of the platform that need an object, or for which it exists."""
        users = defaultdict(set)
        for workload in self.workloads:
            for key in self._reached([workload]):
                users[key].add(workload)
        return users

    def comes_with_a_chart(self, key: ObjectKey) -> bool:
        """Whether a release of the plan has it. An Application can have other sources beside its chart."""
        deployer = deployer_of(key, self._home)
        if deployer is None or deployer not in self._installed:
            return False
        sources = sources_of(self._assignment.objects[deployer]) if deployer.kind == "Application" else ()
        has_others = sum(bool(source.get("chart") or source.get("path")) for source in sources) > 1
        return not has_others or has_labels_of_a_chart(self._assignment.objects[key])

    def _is_beside_platform(self, key: ObjectKey) -> bool:
        place = self._assignment.places[key]
        if place.apps:
            return self._installed_apps.issuperset(place.apps)
        if place.assignment == "unassigned":
            return key.kind == "Certificate" or (key.namespace in self._namespaces and not self._assignment.is_essential(key))
        is_near = not key.namespace or key.namespace in self._namespaces or is_common_namespace(key.namespace) or key in self.users
        return place.assignment == "platform" and (is_near or not is_kubernetes_group(group_and_kind(key.kind)[0]))

    def _is_of_the_owner(self, key: ObjectKey) -> bool:
        index = self._assignment.index
        if not self._can_be_a_setting(key) or self.comes_with_a_chart(key):
            return False
        if key == CUSTOM_DNS or key.kind == "StorageClass":
            return True
        if _is_of_k3s(index.objects[key]) or (self._is_of_another_chart(key) and not _is_setting_in_any_chart(key)):
            return False
        if key.kind in ROUTE_KINDS or not is_kubernetes_group(group_and_kind(key.kind)[0]):
            return True
        return not (self._is_of_the_cluster(key) or key in self._parts or key in self._for_gitops or self._is_of_a_controller(key))

    def _can_be_a_setting(self, key: ObjectKey) -> bool:
        """Workloads and their data move as apps."""
        index = self._assignment.index
        group, kind = group_and_kind(key.kind)
        is_made = key in index.owners or (key.kind == "EndpointSlice" and is_mirrored(index.objects[key]))
        is_made = is_made or (key.kind, key.name) == (TARGET, "default")  # the values of Longhorn's chart set it
        runs = key in index.workloads or not rule_of(key.kind).is_copied or rule_of(key.kind).stopped
        return not (is_made or runs or key.kind in (*DEPLOYER_KINDS, *LEFT_OUT) or _NO_SETTING.fullmatch(f"{kind}.{group}"))

    def _is_of_another_chart(self, key: ObjectKey) -> bool:
        """A chart without workloads only holds the settings of its owner."""
        deployer = deployer_of(key, self._home)
        if self._assignment.deployers.release_of(key) or self._is_rendered(key):
            return deployer is None or deployer in self._with_workloads
        return False

    def _is_rendered(self, key: ObjectKey) -> bool:
        """People copy the labels of a chart into their own objects. But they also apply the output of `helm template` with kubectl."""
        objects = self._assignment.objects
        if not has_labels_of_a_chart(objects[key]) or is_exposed_by_hand(objects[key]):
            return False
        if not kubectl_creators(objects[key]):
            return True
        of_charts = (workload for workload in self._assignment.index.workloads if has_labels_of_a_chart(objects[workload]))
        related = (other for other in of_charts if key.namespace in ("", other.namespace) or _chart_of(objects[other]) == _chart_of(objects[key]))
        return any(not self._was_added(key, workload) for workload in related)

    def _was_added(self, key: ObjectKey, workload: ObjectKey) -> bool:
        """Whether somebody has created an object with kubectl, and not as a part of the installation of this workload."""
        manifest, of_product = self._assignment.objects[key], self._assignment.objects[workload]
        creators = kubectl_creators(manifest)
        if not creators or self._assignment.deployers.source_of(key):
            return False
        if is_exposed_by_hand(manifest) or creators.isdisjoint(managers_of(of_product)):
            return True
        # An upgrade adds objects later too, but they have the labels of their product.
        return not _share_a_name(manifest, of_product) and _time_between(manifest, of_product) > _ONE_INSTALLATION

    def _is_of_the_cluster(self, key: ObjectKey) -> bool:
        manifest = self._assignment.objects[key]
        if key.kind in ("Secret", "ConfigMap"):
            is_copied_elsewhere = (
                SEALING_KEY in ObjectMeta(manifest).labels or ObjectMeta(manifest).labels.get(_ARGOCD_SECRET, "cluster") != "cluster"
            )
            writer = writer_of(manifest)
            has_writer = writer not in (BY_HAND, KUBERNETES) and not (writer is OTHER_CONTROLLER and _FILE in ObjectMeta(manifest).annotations)
            if is_copied_elsewhere or has_writer or ObjectMeta(manifest).labels.get("owner") == "helm":
                return True
        is_usual_account = key.kind == "ServiceAccount" and (key.name == "default" or key.namespace.startswith("kube-")) and self._is_bare(key)
        is_built_in = is_platform_object(key, self._assignment.index) and key.kind != "RuntimeClass"
        return is_usual_account or is_built_in or key.name == cluster_role.NAME or key.name.startswith("system:")

    def _is_bare(self, account: ObjectKey) -> bool:
        """Kubernetes has an account for each of its controllers, which only its own bindings name."""
        manifest = self._assignment.objects[account]
        bindings = (key for key in self._assignment.companions_of(account) if not is_platform_object(key, self._assignment.index))
        return is_untouched_account(manifest) or (account.name != "default" and not any(bindings))

    def _is_of_a_controller(self, key: ObjectKey) -> bool:
        """An object that GitOps deploys is the owner's, also if a controller writes it too."""
        managers = managers_of(self._assignment.objects[key])
        is_hook = "helm.sh/hook" in ObjectMeta(self._assignment.objects[key]).annotations
        return is_hook or (bool(managers) and not any(map(_TOOL_OF_PEOPLE.match, managers)) and not self._assignment.deployers.source_of(key))

    @cached_property
    def _parts(self) -> set[ObjectKey]:
        """The objects of the products that K3s has from other manifests than those which Talos gets."""
        workloads = [key for key in self.workloads if deployer_of(key, self._home) not in self._installed]
        parts: set[ObjectKey] = set()
        others = [key for key in self._assignment.keys("platform") if is_kubernetes_group(group_and_kind(key.kind)[0])]
        for workload in workloads:
            candidates = self._reached([workload], _FOR_PODS).union(self._named_after(workload, others))
            parts.update(key for key in candidates if not self._was_added(key, workload))
        return parts

    def _named_after(self, workload: ObjectKey, keys: Iterable[ObjectKey]) -> Iterator[ObjectKey]:
        manifest = self._assignment.objects[workload]
        if _is_of_k3s(manifest):
            return
        names = (workload.name, self._assignment.platform.get(workload, workload.name))
        for key in (key for key in keys if key.namespace in ("", workload.namespace)):
            is_named_so = any(has_prefix(key.name, name) for name in names) and not self._assignment.deployers.release_of(workload)
            if is_named_so or _share_a_name(self._assignment.objects[key], manifest):
                yield key

    def _reached(self, workloads: Iterable[ObjectKey], kinds: Collection[str] = ()) -> set[ObjectKey]:
        """All that goes with these workloads, or all that does so through objects of some kinds."""
        reached: set[ObjectKey] = set()
        waiting = [*workloads]
        while waiting:
            companions = {key for key in self._assignment.companions_of(waiting.pop()) if not kinds or key.kind in kinds} - reached
            reached |= companions
            waiting += companions
        return reached

    @cached_property
    def _for_gitops(self) -> set[ObjectKey]:
        """The moves and `git-takes-over` copy these."""
        return set(needs_of(self._assignment.index.of_kind("Kustomization", "HelmRelease"), self._assignment))

    @cached_property
    def _with_workloads(self) -> set[ObjectKey | None]:
        return {deployer_of(key, self._home) for key in self._assignment.index.workloads}

    @cached_property
    def _installed_apps(self) -> set[str]:
        return {app.name for app in self._home.apps if app.installed}

    @cached_property
    def _namespaces(self) -> set[str]:
        return {key.namespace for key in self.workloads if not is_common_namespace(key.namespace)}


def _chart_of(manifest: Object) -> str | None:
    return ObjectMeta(manifest).labels.get("helm.sh/chart") or ObjectMeta(manifest).labels.get("chart")


def _share_a_name(first: Object, second: Object) -> bool:
    return any(label in _NAMING_LABELS for label, _ in ObjectMeta(first).labels.items() & ObjectMeta(second).labels.items())


def _time_between(first: Object, second: Object) -> timedelta:
    """Between the creations of two objects."""
    one, other = (manifest["metadata"].get("creationTimestamp") for manifest in (first, second))
    return abs(datetime.fromisoformat(one) - datetime.fromisoformat(other)) if one and other else timedelta()


def _is_of_k3s(manifest: Object) -> bool:
    return bool(_FILE_OF_K3S.fullmatch(ObjectMeta(manifest).annotations.get(_FILE, "")))


def _is_setting_in_any_chart(key: ObjectKey) -> bool:
    """If Talos has the component from another chart, that lacks these. It has monitors and routes of its own."""
    group = group_and_kind(key.kind)[0]
    return not is_kubernetes_group(group) and group != "monitoring.coreos.com" and key.kind not in ROUTE_KINDS
