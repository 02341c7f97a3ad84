"""A target cluster with two nodes on which nothing is installed yet."""

from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.lab.platform import clusters
from tests.lab.machines.talos_lab import Shell

CHARTS = {
    "cilium": ("https://helm.cilium.io/", "kube-system"),
    "kubelet-csr-approver": ("https://postfinance.github.io/kubelet-csr-approver", "kube-system"),
    "external-secrets": ("https://charts.external-secrets.io", "external-secrets"),
    "cert-manager": ("https://charts.jetstack.io", "cert-manager"),
    "ingress-nginx": ("https://kubernetes.github.io/ingress-nginx", "ingress-nginx"),
    "volsync": ("https://backube.github.io/helm-charts/", "volsync"),
    "kured": ("https://kubereboot.github.io/charts", "kured"),
    "argo-cd": ("https://argoproj.github.io/argo-helm", "argocd"),
    "rook-ceph": ("https://charts.rook.io/release", "rook-ceph"),
    "rook-ceph-cluster": ("https://charts.rook.io/release", "rook-ceph"),
}
POOL = "apiVersion: cilium.io/v2alpha1\nkind: CiliumLoadBalancerIPPool\nmetadata: {name: pool}\nspec: {blocks: [{cidr: 192.168.0.160/27}]}\n"


class Cluster(Shell):
    """An operator of the new cluster."""

    def install(self, chart: str, *options: str, release: str = "") -> dict[str, Any]:  # type: ignore[override] # installs a chart, not a machine
        repository, namespace = CHARTS[chart]
        return self(
            "helm", "upgrade", "--install", release or chart, chart, "--repo", repository, "--namespace", namespace, "--create-namespace",
            "--version", "1.2.3", "--kube-context", "target", *options,
        )  # fmt: skip

    def installed(self, chart: str, *options: str) -> None:
        result = self.install(chart, "--wait", *options)
        assert result["code"] == 0, result["stderr"]

    def kubectl(self, *argv: str, stdin: str = "") -> str:
        return self.ok("kubectl", "--context", "target", *argv, stdin=stdin)

    def label(self, namespace: str) -> None:
        """Allows privileged Pods in a namespace."""
        labels = "{pod-security.kubernetes.io/enforce: privileged}"
        self.kubectl("apply", "-f", "-", stdin=f"apiVersion: v1\nkind: Namespace\nmetadata: {{name: {namespace}, labels: {labels}}}\n")


@pytest.fixture
def cluster(tmp_path: Path) -> Cluster:
    """Two nodes without a network."""
    out = Cluster(tmp_path)
    clusters.create(out.world, "target", "Q0E=")
    clusters.open_addresses(out.world, "target", ["target.lab"])
    for name, address in (("metal2", "192.168.0.13"), ("metal3", "192.168.0.14")):
        clusters.register_node(out.world, "target", name, {"ip": address, "cpu": "4", "memory": "10240Mi"}, "Talos (v1.12.3)", [])
    out.wait(5)
    return out


@pytest.fixture
def ready(cluster: Cluster) -> Cluster:
    """With Cilium and a pool of addresses."""
    cluster.installed("cilium")
    cluster.kubectl("apply", "-f", "-", stdin=POOL)
    cluster.kubectl("wait", "--for=condition=Ready", "node", "--all", "--timeout=2m")
    return cluster
