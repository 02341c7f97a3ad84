"""The kinds that the simulated clusters serve, according to the API's documentation.

`migrate` has its own table: in a shared one, a mistake would affect both sides and stay unnoticed. A new kind is one line here. Storage, watches,
selectors, discovery and RBAC follow from it; a kind with its own rules also needs a line in `api/rules.py`.
"""

from typing import NamedTuple


class Kind(NamedTuple):
    """One kind as the API serves it."""

    kind: str  # the key everywhere in the lab, so it is unique in this table
    group: str  # "" for core
    version: str
    resource: str  # plural, lower case
    subresources: tuple[str, ...] = ()  # status, scale, eviction, proxy
    short: tuple[str, ...] = ()
    namespaced: bool = True
    crd: bool = False  # a custom resource: no defaults; its generation counts changes outside metadata (and status, if that is a subresource)
    counts: bool = True  # has metadata.generation
    stored: bool = True  # False: only answers a POST and is never stored

    @property
    def api_version(self) -> str:
        return f"{self.group}/{self.version}" if self.group else self.version

    @property
    def singular(self) -> str:
        return self.kind.lower()

    @property
    def qualified(self) -> str:
        """As messages name it: `deployments.apps`, `configmaps`."""
        return f"{self.resource}.{self.group}" if self.group else self.resource


_S, _SC = ("status",), ("status", "scale")

_TABLE = (
    # core
    Kind("Namespace", "", "v1", "namespaces", ("status", "finalize"), ("ns",), counts=False, namespaced=False),
    Kind("Node", "", "v1", "nodes", _S, ("no",), counts=False, namespaced=False),
    Kind("Pod", "", "v1", "pods", ("status", "eviction", "proxy", "log"), ("po",)),
    Kind("Secret", "", "v1", "secrets", counts=False),
    Kind("ConfigMap", "", "v1", "configmaps", (), ("cm",), counts=False),
    Kind("Service", "", "v1", "services", _S, ("svc",), counts=False),
    Kind("ServiceAccount", "", "v1", "serviceaccounts", (), ("sa",), counts=False),
    Kind("Endpoints", "", "v1", "endpoints", (), ("ep",), counts=False),
    Kind("Event", "", "v1", "events", (), ("ev",), counts=False),
    Kind("ResourceQuota", "", "v1", "resourcequotas", _S, ("quota",), counts=False),
    Kind("LimitRange", "", "v1", "limitranges", (), ("limits",), counts=False),
    Kind("PersistentVolume", "", "v1", "persistentvolumes", _S, ("pv",), counts=False, namespaced=False),
    Kind("PersistentVolumeClaim", "", "v1", "persistentvolumeclaims", _S, ("pvc",), counts=False),
    # workloads
    Kind("Deployment", "apps", "v1", "deployments", _SC, ("deploy",)),
    Kind("ControllerRevision", "apps", "v1", "controllerrevisions"),
    Kind("ReplicaSet", "apps", "v1", "replicasets", _SC, ("rs",)),
    Kind("StatefulSet", "apps", "v1", "statefulsets", _SC, ("sts",)),
    Kind("DaemonSet", "apps", "v1", "daemonsets", _S, ("ds",)),
    Kind("Job", "batch", "v1", "jobs", _S),
    Kind("CronJob", "batch", "v1", "cronjobs", _S, ("cj",)),
    Kind("PriorityClass", "scheduling.k8s.io", "v1", "priorityclasses", (), ("pc",), namespaced=False),
    Kind("PodDisruptionBudget", "policy", "v1", "poddisruptionbudgets", _S, ("pdb",)),
    # network
    Kind("Ingress", "networking.k8s.io", "v1", "ingresses", _S, ("ing",)),
    Kind("IngressClass", "networking.k8s.io", "v1", "ingressclasses", namespaced=False),
    Kind("NetworkPolicy", "networking.k8s.io", "v1", "networkpolicies", (), ("netpol",)),
    Kind("EndpointSlice", "discovery.k8s.io", "v1", "endpointslices"),
    Kind("Lease", "coordination.k8s.io", "v1", "leases", counts=False),
    # storage
    Kind("StorageClass", "storage.k8s.io", "v1", "storageclasses", (), ("sc",), counts=False, namespaced=False),
    Kind("VolumeAttachment", "storage.k8s.io", "v1", "volumeattachments", _S, counts=False, namespaced=False),
    Kind("VolumeSnapshot", "snapshot.storage.k8s.io", "v1", "volumesnapshots", _S, ("vs",), crd=True),
    # the API itself
    Kind("CustomResourceDefinition", "apiextensions.k8s.io", "v1", "customresourcedefinitions", _S, ("crd", "crds"), namespaced=False),
    Kind("CertificateSigningRequest", "certificates.k8s.io", "v1", "certificatesigningrequests", _S, ("csr",), counts=False, namespaced=False),
    Kind("VolumeSnapshotClass", "snapshot.storage.k8s.io", "v1", "volumesnapshotclasses", (), ("vsclass",), namespaced=False, crd=True),
    Kind("VolumeSnapshotContent", "snapshot.storage.k8s.io", "v1", "volumesnapshotcontents", _S, ("vsc",), namespaced=False, crd=True),
    Kind("ValidatingAdmissionPolicy", "admissionregistration.k8s.io", "v1", "validatingadmissionpolicies", _S, namespaced=False),
    Kind("ValidatingAdmissionPolicyBinding", "admissionregistration.k8s.io", "v1", "validatingadmissionpolicybindings", namespaced=False),
    # permissions
    Kind("SelfSubjectAccessReview", "authorization.k8s.io", "v1", "selfsubjectaccessreviews", stored=False, counts=False, namespaced=False),
    Kind("SelfSubjectRulesReview", "authorization.k8s.io", "v1", "selfsubjectrulesreviews", stored=False, counts=False, namespaced=False),
    # custom resources. Argo CD's Application and AppProject have no status subresource: their status is part of the main resource
    Kind("Application", "argoproj.io", "v1alpha1", "applications", (), ("app", "apps"), crd=True),
    Kind("ApplicationSet", "argoproj.io", "v1alpha1", "applicationsets", _S, ("appset", "appsets"), crd=True),
    Kind("AppProject", "argoproj.io", "v1alpha1", "appprojects", (), ("appproj", "appprojs"), crd=True),
    Kind("ReplicationSource", "volsync.backube", "v1alpha1", "replicationsources", _S, crd=True),
    Kind("ReplicationDestination", "volsync.backube", "v1alpha1", "replicationdestinations", _S, crd=True),
    Kind("ExternalSecret", "external-secrets.io", "v1", "externalsecrets", _S, ("es",), crd=True),
    Kind("ClusterSecretStore", "external-secrets.io", "v1", "clustersecretstores", _S, ("css",), namespaced=False, crd=True),
    Kind("Certificate", "cert-manager.io", "v1", "certificates", _S, ("cert", "certs"), crd=True),
    Kind("ClusterIssuer", "cert-manager.io", "v1", "clusterissuers", _S, namespaced=False, crd=True),
    Kind("CiliumLoadBalancerIPPool", "cilium.io", "v2alpha1", "ciliumloadbalancerippools", _S, ("ippools",), namespaced=False, crd=True),
    Kind("CiliumL2AnnouncementPolicy", "cilium.io", "v2alpha1", "ciliuml2announcementpolicies", _S, ("l2announcement",), namespaced=False, crd=True),
    Kind("CephCluster", "ceph.rook.io", "v1", "cephclusters", _S, ("ceph",), crd=True),
    Kind("ServiceMonitor", "monitoring.coreos.com", "v1", "servicemonitors", _S, ("smon",), crd=True),
    Kind("PodMonitor", "monitoring.coreos.com", "v1", "podmonitors", _S, ("pmon",), crd=True),
    Kind("PrometheusRule", "monitoring.coreos.com", "v1", "prometheusrules", _S, ("promrule",), crd=True),
    Kind("Alertmanager", "monitoring.coreos.com", "v1", "alertmanagers", _SC, ("am",), crd=True),
    Kind("Prometheus", "monitoring.coreos.com", "v1", "prometheuses", _SC, ("prom",), crd=True),
    Kind("MariaDB", "k8s.mariadb.com", "v1alpha1", "mariadbs", _S, ("mdb",), crd=True),
    Kind("GpuDevicePlugin", "deviceplugin.intel.com", "v1", "gpudeviceplugins", _S, namespaced=False, crd=True),
    Kind("NodeFeatureRule", "nfd.k8s-sigs.io", "v1alpha1", "nodefeaturerules", namespaced=False, crd=True),
    Kind("AutoscalingRunnerSet", "actions.github.com", "v1alpha1", "autoscalingrunnersets", _S, crd=True),
    # K3s' own parts, Traefik and MetalLB. K3s' HelmChart is meant: Flux has a kind of the same name
    Kind("HelmChart", "helm.cattle.io", "v1", "helmcharts", _S, crd=True),
    Kind("HelmChartConfig", "helm.cattle.io", "v1", "helmchartconfigs", _S, crd=True),
    Kind("IngressRoute", "traefik.io", "v1alpha1", "ingressroutes", crd=True),
    Kind("Middleware", "traefik.io", "v1alpha1", "middlewares", crd=True),
    Kind("ServersTransport", "traefik.io", "v1alpha1", "serverstransports", crd=True),
    Kind("IPAddressPool", "metallb.io", "v1beta1", "ipaddresspools", _S, crd=True),
    Kind("L2Advertisement", "metallb.io", "v1beta1", "l2advertisements", _S, crd=True),
    # Flux
    Kind("GitRepository", "source.toolkit.fluxcd.io", "v1", "gitrepositories", _S, ("gitrepo",), crd=True),
    Kind("HelmRepository", "source.toolkit.fluxcd.io", "v1", "helmrepositories", _S, ("helmrepo",), crd=True),
    Kind("Kustomization", "kustomize.toolkit.fluxcd.io", "v1", "kustomizations", _S, ("ks",), crd=True),
    Kind("HelmRelease", "helm.toolkit.fluxcd.io", "v2", "helmreleases", _S, ("hr",), crd=True),
)

#: By kind name.
KINDS: dict[str, Kind] = {one.kind: one for one in _TABLE}
#: By where it is served: (group, version, resource).
SERVED: dict[tuple[str, str, str], Kind] = {(one.group, one.version, one.resource): one for one in _TABLE}
#: Groups in the order of the table, each with its one version.
GROUPS: dict[str, str] = {one.group: one.version for one in _TABLE}
#: Groups of custom resources.
CUSTOM: frozenset[str] = frozenset(one.group for one in _TABLE if one.crd)
