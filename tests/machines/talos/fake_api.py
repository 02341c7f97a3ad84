"""The nodes and addresses of a cluster, as the checks of Talos read them."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from portkey_migrate.core.errors import Unreachable
from tests.machines.talos.conftest import Home


@dataclass
class Api:
    """The Kubernetes API of a cluster."""

    nodes: Sequence[str] = ()
    not_ready: set[str] = field(default_factory=set)
    load_balancers: Sequence[str] = ()
    tainted: set[str] = field(default_factory=set)  # control planes that accept no Pods
    kube_vip: str = ""  # the address that it announces
    addresses: Mapping[str, str] = field(default_factory=lambda: Home.addresses)
    down: bool = False
    without_role: Sequence[str] = ("metal3",)
    objects: Mapping[str, Any] = field(default_factory=dict)  # by kind

    def list(self, kind: str, namespace: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        if self.down:
            raise Unreachable("the target cluster does not answer")
        if kind in ("PersistentVolume", "PersistentVolumeClaim", "Pod", "Deployment", "StatefulSet", "CronJob"):
            return self.objects.get(kind, []), "1"
        if kind == "Service":
            status = [{"loadBalancer": {"ingress": [{"ip": address}]}} for address in self.load_balancers]
            return [{"metadata": {"namespace": "default", "name": "web"}, "status": one} for one in status], "1"
        if kind == "DaemonSet":
            container = {"image": "ghcr.io/kube-vip/kube-vip:v0.8.9", "env": [{"name": "address", "value": self.kube_vip}]}
            return [{"metadata": {"namespace": "kube-system", "name": "kube-vip"}, "spec": {"template": {"spec": {"containers": [container]}}}}], "1"
        return [self._node(name) for name in self.nodes], "1"

    def _node(self, name: str) -> Mapping[str, Any]:
        status = {
            "conditions": [{"type": "Ready", "status": "False" if name in self.not_ready else "True"}],
            "addresses": [{"type": "InternalIP", "address": self.addresses[name]}],
        }
        labels = {} if name in self.without_role else {"node-role.kubernetes.io/control-plane": ""}
        taints = [{"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}] if name in self.tainted else []
        return {"metadata": {"name": name, "labels": labels}, "spec": {"taints": taints}, "status": status}

    def kubectl(self):
        return ("kubectl", "--context", "talos")
