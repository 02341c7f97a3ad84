"""The kinds that `migrate` uses, as a static table.

Discovery is not used, because its cache can contain the APIs of another cluster that had the same address before (measured).
"""

from __future__ import annotations

from dataclasses import dataclass
from urllib.parse import quote

from portkey_migrate.errors import UnknownName


@dataclass(frozen=True)
class Kind:
    group: str  # "" is the core group
    version: str
    resource: str  # the plural in lower case, as in a URL
    namespaced: bool = True
    installed_by: str = ""  # the product that installs the kind; "": it is part of Kubernetes

    @property
    def api_version(self) -> str:
        return f"{self.group}/{self.version}" if self.group else self.version

    @property
    def argument(self) -> str:
        """The kind for kubectl, with its group if the name alone could be ambiguous."""
        return f"{self.resource}.{self.group}" if self.group and "." in self.group else self.resource


#: Field selectors of lists. Helm stores each revision of a release in a Secret of up to 1 MB, and no app uses them.
NOT_LISTED = {"Secret": "type!=helm.sh/release.v1"}

KINDS: dict[str, Kind] = {
    "ConfigMap": Kind("", "v1", "configmaps"),
    "Endpoints": Kind("", "v1", "endpoints"),
    "Event": Kind("", "v1", "events"),
    "LimitRange": Kind("", "v1", "limitranges"),
    "Namespace": Kind("", "v1", "namespaces", namespaced=False),
    "Node": Kind("", "v1", "nodes", namespaced=False),
    "PersistentVolume": Kind("", "v1", "persistentvolumes", namespaced=False),
    "PersistentVolumeClaim": Kind("", "v1", "persistentvolumeclaims"),
    "Pod": Kind("", "v1", "pods"),
    "ReplicationController": Kind("", "v1", "replicationcontrollers"),
    "ResourceQuota": Kind("", "v1", "resourcequotas"),
    "Secret": Kind("", "v1", "secrets"),
    "Service": Kind("", "v1", "services"),
    "ServiceAccount": Kind("", "v1", "serviceaccounts"),
    "CustomResourceDefinition": Kind("apiextensions.k8s.io", "v1", "customresourcedefinitions", namespaced=False),
    "ControllerRevision": Kind("apps", "v1", "controllerrevisions"),
    "DaemonSet": Kind("apps", "v1", "daemonsets"),
    "Deployment": Kind("apps", "v1", "deployments"),
    "ReplicaSet": Kind("apps", "v1", "replicasets"),
    "StatefulSet": Kind("apps", "v1", "statefulsets"),
    "SelfSubjectAccessReview": Kind("authorization.k8s.io", "v1", "selfsubjectaccessreviews", namespaced=False),
    "SelfSubjectRulesReview": Kind("authorization.k8s.io", "v1", "selfsubjectrulesreviews", namespaced=False),
    "HorizontalPodAutoscaler": Kind("autoscaling", "v2", "horizontalpodautoscalers"),
    "CronJob": Kind("batch", "v1", "cronjobs"),
    "Job": Kind("batch", "v1", "jobs"),
    "Lease": Kind("coordination.k8s.io", "v1", "leases"),
    "EndpointSlice": Kind("discovery.k8s.io", "v1", "endpointslices"),
    "Ingress": Kind("networking.k8s.io", "v1", "ingresses"),
    "CiliumLoadBalancerIPPool": Kind("cilium.io", "v2alpha1", "ciliumloadbalancerippools", namespaced=False, installed_by="Cilium"),
    "IPAddressPool": Kind("metallb.io", "v1beta1", "ipaddresspools", installed_by="MetalLB"),
    "NetworkPolicy": Kind("networking.k8s.io", "v1", "networkpolicies"),
    "PodDisruptionBudget": Kind("policy", "v1", "poddisruptionbudgets"),
    "ClusterRole": Kind("rbac.authorization.k8s.io", "v1", "clusterroles", namespaced=False),
    "ClusterRoleBinding": Kind("rbac.authorization.k8s.io", "v1", "clusterrolebindings", namespaced=False),
    "Role": Kind("rbac.authorization.k8s.io", "v1", "roles"),
    "RoleBinding": Kind("rbac.authorization.k8s.io", "v1", "rolebindings"),
    "CSIDriver": Kind("storage.k8s.io", "v1", "csidrivers", namespaced=False),
    "StorageClass": Kind("storage.k8s.io", "v1", "storageclasses", namespaced=False),
    "VolumeAttachment": Kind("storage.k8s.io", "v1", "volumeattachments", namespaced=False),
    "AppProject": Kind("argoproj.io", "v1alpha1", "appprojects", installed_by="Argo CD"),
    "Application": Kind("argoproj.io", "v1alpha1", "applications", installed_by="Argo CD"),
    "ApplicationSet": Kind("argoproj.io", "v1alpha1", "applicationsets", installed_by="Argo CD"),
    "IngressRoute": Kind("traefik.io", "v1alpha1", "ingressroutes", installed_by="Traefik"),
    "Middleware": Kind("traefik.io", "v1alpha1", "middlewares", installed_by="Traefik"),
    "ServersTransport": Kind("traefik.io", "v1alpha1", "serverstransports", installed_by="Traefik"),
    "GitRepository": Kind("source.toolkit.fluxcd.io", "v1", "gitrepositories", installed_by="Flux"),
    "HelmRepository": Kind("source.toolkit.fluxcd.io", "v1", "helmrepositories", installed_by="Flux"),
    "Kustomization": Kind("kustomize.toolkit.fluxcd.io", "v1", "kustomizations", installed_by="Flux"),
    "HelmRelease": Kind("helm.toolkit.fluxcd.io", "v2", "helmreleases", installed_by="Flux"),
    "HelmChartConfig": Kind("helm.cattle.io", "v1", "helmchartconfigs", installed_by="K3s"),
    "Certificate": Kind("cert-manager.io", "v1", "certificates", installed_by="cert-manager"),
    "ExternalSecret": Kind("external-secrets.io", "v1", "externalsecrets", installed_by="External Secrets"),
    "MariaDB": Kind("k8s.mariadb.com", "v1alpha1", "mariadbs", installed_by="the MariaDB operator"),
    "AutoscalingRunnerSet": Kind("actions.github.com", "v1alpha1", "autoscalingrunnersets", installed_by="the Actions Runner Controller"),
    "Alertmanager": Kind("monitoring.coreos.com", "v1", "alertmanagers", installed_by="the Prometheus operator"),
    "Replica": Kind("longhorn.io", "v1beta2", "replicas", installed_by="Longhorn"),
    "ServiceMonitor": Kind("monitoring.coreos.com", "v1", "servicemonitors", installed_by="the Prometheus operator"),
    "PrometheusRule": Kind("monitoring.coreos.com", "v1", "prometheusrules", installed_by="the Prometheus operator"),
    "VolumeSnapshot": Kind("snapshot.storage.k8s.io", "v1", "volumesnapshots", installed_by="the snapshot controller"),
    "ReplicationDestination": Kind("volsync.backube", "v1alpha1", "replicationdestinations", installed_by="VolSync"),
    "ReplicationSource": Kind("volsync.backube", "v1alpha1", "replicationsources", installed_by="VolSync"),
}


def kind_of(name: str) -> Kind:
    if name not in KINDS:
        raise UnknownName(f"unknown kind {name}")
    return KINDS[name]


def url(name: str, namespace: str = "", object_name: str = "") -> str:
    """The URL path of all objects of a kind, of those in a namespace, or of one object."""
    kind = kind_of(name)
    front = f"/apis/{kind.group}/{kind.version}" if kind.group else f"/api/{kind.version}"
    within = f"/namespaces/{quote(namespace, safe='')}" if kind.namespaced and namespace else ""
    return f"{front}{within}/{kind.resource}{'/' + quote(object_name, safe='') if object_name else ''}"
