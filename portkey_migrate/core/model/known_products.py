"""The products that a cluster's platform can have. Each has one row, by which its images, its API groups and its drivers are recognized.

A product is copied as it runs, unless its row has `by_chart` or `stays_on_k3s`. The repositories are those that each project documents.
"""

from collections.abc import Iterable, Mapping
from fnmatch import fnmatchcase
from typing import Any, NamedTuple

from portkey_migrate.core.model.versions import OF_PROGRAMS, Versions, numbers


class Product(NamedTuple):
    """Several patterns, groups or names in one field are separated by spaces."""

    name: str  # also of its Helm release, its namespace and its task
    images: str = ""  # the ends of their names. A pattern matches whole parts of the path, so `reflector` is not `mdns-reflector`
    repository: str = ""  # of its chart, if Talos gets it from one
    versions: Versions = Versions()  # facts/platform-components#versions-of-charts
    groups: str = ""  # each with its subgroups; `Kind.group` if other products share the group
    drivers: Mapping[str, str] = {}  # a pattern for provisioners and CSI drivers → their storage, as plans and screens name it
    title: str = ""  # for messages; "": its name
    acts_outside: bool = False  # it may, so the owner decides whether both clusters run it
    resources_act_outside: bool = False  # the copy of a custom resource could take an address, deploy an app or write a backup
    keeps_state: bool = False  # in its custom resources, so these belong to the platform even if an app refers to them
    passive: str = ""  # with `resources_act_outside`: the kinds that do not
    acting: str = ""  # without it: the kinds that do
    state: str = ""  # the kinds in which it keeps the state of one cluster, or a record of what has run
    own_kinds: str = ""  # the kinds of settings that fit only one cluster
    state_label: str = ""  # LABEL=VALUE of the objects of Kubernetes' kinds that it makes for one cluster
    state_manager: str = ""  # or their only field manager
    identity: str = ""  # the Secret beside it with which it is one device at its provider
    generates: Mapping[str, str] = {}  # a Secret of its manifests → the keys that each installation fills with values of its own
    stays_on_k3s: bool = False  # Talos has its own, or needs none
    chart: str = ""  # "": as `name`
    also_named: str = ""  # a further word by which the name of a task or a chart tells that it installs this product
    versioned_image: str = ""  # the end of the name of the image that tells its version; "": as `name`
    storage_classes: str = ""  # that its chart creates in any case
    overrides: tuple[tuple[str, Any, str], ...] = ()  # the path, the value and the reason of what Talos needs, whatever K3s has
    without_release: tuple[tuple[str, Any], ...] = ()  # values with which the chart does what the manifests of the product do
    privileged: bool = False  # its Pods use the host, which Talos allows only in a namespace with a label
    serves_routes: bool = False  # it is an ingress controller, or implements the Gateway API
    publishes_as: str = ""  # a word in the name of its controller, if that gives a route a name or a tunnel at a provider
    monitors: bool = False  # a monitoring stack installs it, beside apps such as Grafana
    creates_directories: bool = False  # Pods mount its volumes without a CSI driver
    why: str = ""  # a comment in the plan

    @property
    def by_chart(self) -> bool:
        """Whether Talos needs it in another form than K3s has it, for good."""
        return bool(self.repository)

    def acts_through(self, kind: str) -> bool:
        """Whether a custom resource of this kind, which has no group, could act outside its cluster."""
        return kind not in self.passive.split() if self.resources_act_outside else kind in self.acting.split()

    @property
    def words(self) -> list[str]:
        """Those by which the name of a task or a chart tells that it installs this product."""
        return [word for word in (self.name, self.chart, self.also_named) if word]


_TALOS_PATHS = [{"node": "DEFAULT_PATH_FOR_NON_LISTED_NODES", "paths": ["/var/mnt/local-path-provisioner"]}]
#: An image belongs to the first row that matches it. Charts are installed in this order.
ROWS = (
    Product("coredns", "coredns coredns-coredns k8s-dns-node-cache", stays_on_k3s=True),
    Product("tetragon", "tetragon tetragon-operator", acts_outside=True),  # from the makers of Cilium, and no part of it
    Product("cilium", "cilium/* cilium cilium-envoy hubble-relay hubble-ui cilium-cilium cilium-operator*", "https://helm.cilium.io",
            Versions("1.20.5", has_run="1.20.5"), "cilium.io",
            title="Cilium", stays_on_k3s=True, resources_act_outside=True, passive="CiliumGatewayClassConfig",
            state="CiliumNode CiliumIdentity CiliumEndpoint CiliumEndpointSlice",
            own_kinds="CiliumL2AnnouncementPolicy CiliumLoadBalancerIPPool"),  # facts/platform-components#cilium-on-talos
    Product("calico", "calico/* calico-node calico-kube-controllers tigera/operator", groups="crd.projectcalico.org", title="Calico",
            stays_on_k3s=True, state="BlockAffinity ClusterInformation IPAMBlock IPAMConfig IPAMHandle"),
    Product("flannel", "flannel flannel-cni-plugin", stays_on_k3s=True),
    Product("kube-vip", "kube-vip kube-vip-*", stays_on_k3s=True),
    Product("klipper-lb", "klipper-lb", stays_on_k3s=True),
    Product("klipper-helm", "klipper-helm", groups="helm.cattle.io", title="K3s", stays_on_k3s=True, resources_act_outside=True),
    Product("k3s", groups="k3s.cattle.io", title="K3s", stays_on_k3s=True, resources_act_outside=True, keeps_state=True,
            own_kinds="Addon ETCDSnapshotFile"),
    Product("kured", "kured", stays_on_k3s=True),
    Product("system-upgrade-controller", "system-upgrade-controller", groups="upgrade.cattle.io",
            stays_on_k3s=True, resources_act_outside=True, keeps_state=True),

    Product("multus", "multus-cni", acts_outside=True),
    Product("istio", "istio/pilot istio/proxyv2 istio/ztunnel istio/install-cni", acts_outside=True),
    Product("linkerd", "linkerd/*", acts_outside=True),
    Product("tailscale-operator", "tailscale/k8s-operator", groups="tailscale.com", acts_outside=True, resources_act_outside=True,
            passive="ProxyClass", state_label="tailscale.com/managed=true", identity="operator", publishes_as="tailscale"),
    Product("cloudflare-tunnel-ingress-controller", acts_outside=True, publishes_as="cloudflare"),
    Product("ngrok-operator", acts_outside=True, publishes_as="ngrok"),
    Product("netbird-operator", acts_outside=True, publishes_as="netbird"),
    Product("twingate-operator", "twingate/kubernetes-operator", groups="twingate.com", acts_outside=True, resources_act_outside=True),
    Product("argocd-image-updater", "argocd-image-updater", acts_outside=True),
    Product("flux-operator", "flux-operator", groups="fluxcd.controlplane.io", acts_outside=True, resources_act_outside=True,
            state="FluxReport", own_kinds="FluxInstance"),  # its copy would deploy the directory of K3s
    Product("rook", "rook/ceph ceph/ceph", "https://charts.rook.io/release", chart="rook-ceph", also_named="ceph", versioned_image="ceph",
            drivers={"*rbd.csi.ceph.com": "ceph-rbd", "*cephfs.csi.ceph.com": "cephfs"},  # Rook puts its namespace before these
            groups="ceph.rook.io", acts_outside=True, resources_act_outside=True, keeps_state=True, privileged=True,
            why="connects to your Ceph cluster"),
    Product("cephcsi", "cephcsi/* cephcsi", acts_outside=True),
    Product("openebs", "openebs/*", acts_outside=True),
    Product("democratic-csi", "democratic-csi", acts_outside=True),
    Product("velero", "velero/* velero", groups="velero.io", title="Velero", acts_outside=True, resources_act_outside=True,
            passive="BackupStorageLocation VolumeSnapshotLocation",
            state="Backup BackupRepository DataDownload DataUpload DeleteBackupRequest DownloadRequest PodVolumeBackup PodVolumeRestore Restore "
                  "ServerStatusRequest"),
    Product("rancher", "rancher/rancher rancher/rancher-* rancher/fleet rancher/fleet-agent", groups="management.cattle.io",
            acts_outside=True, resources_act_outside=True, keeps_state=True),
    Product("kyverno", "kyverno/* kyverno", groups="kyverno.io wgpolicyk8s.io", title="Kyverno", acts_outside=True,
            state="ClusterEphemeralReport ClusterPolicyReport EphemeralReport PolicyReport UpdateRequest"),
    Product("descheduler", "descheduler", acts_outside=True),
    Product("spegel", "spegel", acts_outside=True),
    Product("kubelet-csr-approver", "kubelet-csr-approver", acts_outside=True),
    Product("node-problem-detector", "node-problem-detector", acts_outside=True),
    Product("gha-runner-scale-set-controller", "gha-runner-scale-set-controller", groups="actions.github.com",
            title="the Actions Runner Controller", acts_outside=True, resources_act_outside=True),
    Product("prometheus-operator", "prometheus-operator", groups="monitoring.coreos.com", title="the Prometheus operator",
            chart="kube-prometheus-stack", acts_outside=True, state_label="app.kubernetes.io/managed-by=prometheus-operator",
            state_manager="PrometheusOperator", monitors=True),
    Product("kube-state-metrics", "kube-state-metrics", acts_outside=True, monitors=True),
    Product("node-exporter", "node-exporter", acts_outside=True, monitors=True),

    Product("metrics-server", "metrics-server", "https://kubernetes-sigs.github.io/metrics-server/", Versions("3.13.1", program="0.8.1"),
            overrides=(("args", ["--kubelet-insecure-tls"], "the kubelets on Talos use self-signed certificates"),)),
    Product("metallb", "metallb/* metallb/controller metallb/speaker", "https://metallb.github.io/metallb", Versions("0.15.2", has_run="0.15.2"),
            "metallb.io", title="MetalLB", resources_act_outside=True, keeps_state=True, versioned_image="controller", privileged=True,
            state="ConfigurationState ServiceBGPStatus ServiceL2Status", own_kinds="IPAddressPool L2Advertisement",
            why="gives Services an IP address", overrides=(("speaker.ignoreExcludeLB", True, "Talos excludes control planes by a label"),)),
    Product("local-path-provisioner", "local-path-provisioner local-volume-provisioner", "https://charts.containeroo.ch",
            Versions("0.0.37", has_run="0.0.31", program="0.0.36"), drivers={"local-path": "local-path", "*/*local-path*": "local-path"},
            also_named="local-path", storage_classes="local-path", privileged=True, creates_directories=True,
            overrides=(("nodePathMap", _TALOS_PATHS, "Talos allows writes only under /var"),),
            without_release=(("storageClass.provisionerName", "rancher.io/local-path"),)),
    Product("nfs-subdir-external-provisioner", "nfs-subdir-external-provisioner nfs-client-provisioner", drivers={"*nfs-subdir*": "nfs"},
            creates_directories=True),
    Product("csi-driver-nfs", "nfsplugin", drivers={"*nfs.csi.k8s.io": "nfs"}, versioned_image="nfsplugin"),
    Product("longhorn", "longhornio/* longhornio-* longhorn-manager longhorn-ui longhorn-engine", "https://charts.longhorn.io",
            Versions("1.10.2"), "longhorn.io", {"*driver.longhorn.io": "longhorn"}, "Longhorn",
            versioned_image="longhorn-manager", storage_classes="longhorn longhorn-static",
            state="BackingImageDataSource BackingImageManager Backup BackupBackingImage BackupVolume DataEngineUpgradeManager Engine EngineFrontend "
                  "EngineImage InstanceManager InstanceManagerUpgrade InstanceManagerUpgradeControl Node NodeDataEngineUpgrade Orphan Replica "
                  "Setting Shard ShardGroup ShareManager Snapshot SnapshotGroup SupportBundle SystemBackup SystemRestore Volume VolumeAttachment",
            state_manager="longhorn-manager", keeps_state=True, privileged=True, why="needs the Talos extensions iscsi-tools and util-linux-tools"),
    Product("snapshot-controller", "snapshot-controller snapshot-validation-webhook", groups="snapshot.storage.k8s.io",
            title="the snapshot controller", state="VolumeSnapshotContent"),
    Product("volsync", "backube/volsync volsync", groups="volsync.backube", title="VolSync", resources_act_outside=True),
    Product("cert-manager", "cert-manager-* trust-manager", versions=Versions(has_run="v1.21.3"), groups="cert-manager.io",
            versioned_image="cert-manager-controller", state="CertificateRequest Challenge Order"),
    Product("external-secrets", "external-secrets", versions=Versions(has_run="0.16.2"), groups="external-secrets.io",
            title="External Secrets", acting="ClusterPushSecret PushSecret", state="GeneratorState"),
    Product("sealed-secrets", "sealed-secrets-controller", versions=Versions(has_run="2.19.3"), groups="bitnami.com",
            title="Sealed Secrets", versioned_image="controller"),
    Product("csi-driver-smb", "smbplugin", drivers={"*smb.csi.k8s.io": "smb"}),
    Product("node-feature-discovery", "node-feature-discovery", groups="nfd.k8s-sigs.io", state="NodeFeature"),
    Product("device-plugin", "*-device-plugin intel-gpu-plugin intel-deviceplugin-operator", groups="deviceplugin.intel.com"),
    Product("reflector", "emberstack/kubernetes-reflector kubernetes-reflector kubernetes-replicator"),
    Product("reloader", "stakater/reloader reloader"),
    Product("keda", "kedacore/* keda keda-metrics-apiserver keda-admission-webhooks", groups="keda.sh", title="KEDA"),
    Product("vpa", "autoscaling/vpa-* vpa-recommender vpa-updater vpa-admission-controller", groups="autoscaling.k8s.io",
            title="the Vertical Pod Autoscaler", state="VerticalPodAutoscalerCheckpoint"),
    Product("cloudnative-pg", "cloudnative-pg plugin-barman-cloud", groups="postgresql.cnpg.io",
            title="CloudNativePG", resources_act_outside=True, passive="ClusterImageCatalog ImageCatalog", state="Backup"),
    Product("mariadb-operator", "mariadb-operator", groups="k8s.mariadb.com", title="the MariaDB operator", resources_act_outside=True,
            state="Restore"),
    Product("gateway-api", groups="gateway.networking.k8s.io", title="the Gateway API"),  # it has only CRDs, which Envoy Gateway brings too
    Product("envoy", "envoyproxy/gateway", groups="gateway.envoyproxy.io gateway.networking.k8s.io", title="Envoy Gateway", serves_routes=True),
    Product("contour", "projectcontour/contour", groups="projectcontour.io", title="Contour", serves_routes=True),
    Product("nginx-ingress", "nginx/nginx-ingress", serves_routes=True),
    Product("haproxy-ingress", "haproxytech/kubernetes-ingress haproxy-ingress", serves_routes=True),
    Product("traefik", "traefik library-traefik", versions=Versions(has_run="40.2.0"), groups="traefik.io traefik.containo.us",
            title="Traefik", serves_routes=True),
    Product("ingress-nginx", "ingress-nginx/* ingress-nginx/controller nginx-ingress-controller", versioned_image="controller",
            serves_routes=True),
    Product("argocd", "argoproj/argocd argocd", versions=Versions(has_run="9.5.21"), title="Argo CD", chart="argo-cd",
            groups="Application.argoproj.io ApplicationSet.argoproj.io AppProject.argoproj.io", resources_act_outside=True, passive="AppProject",
            generates={"argocd-secret": "server.secretkey admin.password admin.passwordMtime tls.crt tls.key"}),
    Product("flux-system", "fluxcd/* source-controller kustomize-controller fluxcd/helm-controller fluxcd/notification-controller",
            groups="fluxcd.io", title="Flux", resources_act_outside=True, chart="flux2", also_named="flux", versioned_image="controller",
            state="HelmChart"),
)  # fmt: skip
PRODUCTS = {product.name: product for product in ROWS}
#: By the name of a program or a chart.
VERSIONS = OF_PROGRAMS | dict(sorted((product.chart or product.name, product.versions) for product in ROWS if any(product.versions)))


def products_of_kind(name: str) -> list[Product]:
    """The products that define a kind. `name`: `Kind.group`, or a group alone."""
    return [product for product in ROWS if any(f".{name}".endswith(f".{group}") for group in product.groups.split())]


def of_driver(driver: str) -> tuple[Product | None, str]:
    """The product and the storage of a provisioner or a CSI driver. An unknown one names its storage itself."""
    for product in ROWS:
        for pattern, storage in product.drivers.items():
            if fnmatchcase(driver, pattern):
                return product, storage
    return None, driver


def newer_than_has_run(used: Iterable[tuple[str, str]]) -> list[str]:
    """Of these products with their versions, those of which only older versions have run, as `talos v1.12.11`.

    A proposed version is left out, because the operator has not chosen it.
    """
    newest = {name: numbers(versions.has_run) for name, versions in VERSIONS.items() if versions.has_run}
    newer = ((name, version) for name, version in dict.fromkeys(used) if name in newest and numbers(version) > newest[name])
    return [f"{name} {version}" for name, version in newer if version != VERSIONS[name].proposed]
