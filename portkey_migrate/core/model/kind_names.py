"""The name of a kind in a `Ref`: bare for Kubernetes itself, and `Kind.group` for a custom resource, as kubectl accepts it.

Journals hold these names, so no entry of this module may change, and no custom resource may be added.
"""

from collections.abc import Mapping
from typing import Any

#: The groups of Kubernetes itself, with the kinds that can be named before a cluster was asked. All kinds of these groups are bare.
_KUBERNETES = {
    "": (
        "ConfigMap Endpoints Event LimitRange Namespace Node PersistentVolume PersistentVolumeClaim Pod PodTemplate ReplicationController "
        "ResourceQuota Secret Service ServiceAccount"
    ),
    "admissionregistration.k8s.io": (
        "MutatingWebhookConfiguration ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding ValidatingWebhookConfiguration"
    ),
    "apiextensions.k8s.io": "CustomResourceDefinition",
    "apiregistration.k8s.io": "APIService",
    "apps": "ControllerRevision DaemonSet Deployment ReplicaSet StatefulSet",
    "authentication.k8s.io": "",
    "authorization.k8s.io": "SelfSubjectAccessReview SelfSubjectRulesReview",
    "autoscaling": "HorizontalPodAutoscaler",
    "batch": "CronJob Job",
    "certificates.k8s.io": "CertificateSigningRequest",
    "coordination.k8s.io": "Lease",
    "discovery.k8s.io": "EndpointSlice",
    "flowcontrol.apiserver.k8s.io": "FlowSchema PriorityLevelConfiguration",
    "networking.k8s.io": "IPAddress Ingress IngressClass NetworkPolicy ServiceCIDR",
    "node.k8s.io": "RuntimeClass",
    "policy": "PodDisruptionBudget",
    "rbac.authorization.k8s.io": "ClusterRole ClusterRoleBinding Role RoleBinding",
    "resource.k8s.io": "DeviceClass ResourceClaim ResourceClaimTemplate ResourceSlice",
    "scheduling.k8s.io": "PriorityClass",
    "storage.k8s.io": "CSIDriver CSINode CSIStorageCapacity StorageClass VolumeAttachment VolumeAttributesClass",
}
#: Custom resources that released journals hold without their group.
_RELEASED = {
    "actions.github.com": "AutoscalingRunnerSet",
    "argoproj.io": "AppProject Application ApplicationSet",
    "cert-manager.io": "Certificate",
    "cilium.io": "CiliumLoadBalancerIPPool",
    "external-secrets.io": "ExternalSecret",
    "helm.cattle.io": "HelmChartConfig",
    "helm.toolkit.fluxcd.io": "HelmRelease",
    "k8s.mariadb.com": "MariaDB",
    "kustomize.toolkit.fluxcd.io": "Kustomization",
    "longhorn.io": "Replica",
    "metallb.io": "IPAddressPool",
    "monitoring.coreos.com": "Alertmanager PrometheusRule ServiceMonitor",
    "snapshot.storage.k8s.io": "VolumeSnapshot",
    "source.toolkit.fluxcd.io": "GitRepository HelmRepository",
    "traefik.io": "IngressRoute Middleware ServersTransport",
    "volsync.backube": "ReplicationDestination ReplicationSource",
}
#: Each bare name with its group.
BARE_KINDS: Mapping[str, str] = {kind: group for group, kinds in (_KUBERNETES | _RELEASED).items() for kind in kinds.split()}


def kind_name(group: str, kind: str) -> str:
    """`Deployment`, `Application`, `PodMonitor.monitoring.coreos.com`."""
    return kind if BARE_KINDS.get(kind) == group or (is_kubernetes_group(group) and kind not in BARE_KINDS) else f"{kind}.{group}"


def kind_name_of(manifest: Mapping[str, Any]) -> str:
    """The name of the kind of an object, or of an owner reference."""
    return kind_name(str(manifest.get("apiVersion", "")).rpartition("/")[0], str(manifest["kind"]))


def group_and_kind(name: str) -> tuple[str, str]:
    """The reverse of `kind_name`. Only a cluster knows the group of a kind that Kubernetes has added later, so it is empty here."""
    kind, _, group = name.partition(".")
    return group or BARE_KINDS.get(kind, ""), kind


def is_kubernetes_group(group: str) -> bool:
    """Whether an API group is part of Kubernetes itself."""
    return group in _KUBERNETES


def is_prerelease(api_version: str) -> bool:
    """Kubernetes serves such a version of its own kinds only behind a feature gate."""
    version = api_version.rpartition("/")[2]
    return "alpha" in version or "beta" in version


def is_removed(kind: str, api_version: str) -> bool:
    """Whether Kubernetes has removed this beta version of one of its kinds by 1.30. No feature gate brings it back."""
    has_no_new_kinds = api_version.partition("/")[0] in ("extensions", "apps", "batch", "policy", "autoscaling", "rbac.authorization.k8s.io")
    return is_prerelease(api_version) and (has_no_new_kinds or kind in ("Ingress", "CSIDriver") or kind.endswith("WebhookConfiguration"))
