"""What the site's CSI drivers share: a StorageClass, the work of provisioner and attacher, and `csi_plugin.py` on the nodes."""

from abc import ABC, abstractmethod
from pathlib import Path

from tests.e2e.site.waiting import Repeated, wait_for

STORAGE = "/apis/storage.k8s.io/v1"
PLUGIN = ("unshare", "--mount", "/usr/bin/python3", "-I", Path(__file__).with_name("csi_plugin.py"))
PROVISIONED_BY = "pv.kubernetes.io/provisioned-by"


class CsiDriver(ABC):
    """Creates, attaches and deletes the volumes of one class in one cluster. A claim is bound at once, without waiting for a Pod."""

    name = ""

    def __init__(self, cluster, storage_class, parameters):
        self._cluster, self._storage_class, self._parameters = cluster, storage_class, parameters
        self._plugins = {}  # for each node that has one, the number of the start of that node
        self._controllers = []

    @abstractmethod
    def _create(self, claim, size):
        """Creates the volume for the metadata of a claim unless it exists, and returns its fields below `csi`."""

    @abstractmethod
    def _attach(self, attachments):
        """Takes one look at the VolumeAttachments of this driver."""

    @abstractmethod
    def _delete(self, handle):
        """Deletes the data of a released volume."""

    def _start(self, kind, folder, environment=None):
        """Creates the class unless the cluster has it. `kind`, `folder`: the last arguments of the plugin."""
        cluster = self._cluster
        self._controllers.append(Repeated(lambda: self._follow_nodes(kind, folder, environment), 0.5))
        if cluster.get(f"{STORAGE}/storageclasses/{self._storage_class}") is None:
            storage_class = {"metadata": {"name": self._storage_class}, "provisioner": self.name, "parameters": self._parameters}
            cluster.request("POST", f"{STORAGE}/storageclasses", storage_class).raise_for_status()
        for name in (node.machine.name for node in cluster.running_nodes()):
            wait_for(f"the CSI plugin of {name}", lambda name=name: cluster.get(f"{STORAGE}/csinodes/{name}")["spec"]["drivers"])
        self._controllers.append(Repeated(self._reconcile, 0.5))

    def _follow_nodes(self, kind, folder, environment):
        """A plugin starts and ends with its node."""
        for node, start in list(self._plugins.items()):
            if not node.runs or node.starts != start:
                self._stop_plugin(node)
        for node in self._cluster.nodes:
            sockets = node.var / "lib/kubelet/plugins_registry"
            if node.runs and node not in self._plugins and sockets.exists():
                self._plugins[node] = node.starts
                arguments = [self.name, node.machine.name, node.process_id, sockets / f"{kind}.sock", kind, folder]
                node.machine.start(self._process_name, [*node.enter, *PLUGIN, *arguments], environment)

    @property
    def _process_name(self):
        """One machine can be a node of both clusters in turn."""
        return f"{self.name}.{self._cluster.name}"

    def _stop_plugin(self, node):
        node.machine.stop(self._process_name)
        del self._plugins[node]

    def _reconcile(self):
        cluster = self._cluster
        for claim in cluster.get("/api/v1/persistentvolumeclaims")["items"]:
            if claim["spec"].get("storageClassName") == self._storage_class and not claim["spec"].get("volumeName"):
                self._provision(claim)
        attachments = cluster.get(f"{STORAGE}/volumeattachments")["items"]
        attachments = [attachment for attachment in attachments if attachment["spec"]["attacher"] == self.name]
        self._attach(attachments)
        attached = {attachment["spec"]["source"]["persistentVolumeName"] for attachment in attachments}
        for volume in cluster.get("/api/v1/persistentvolumes")["items"]:
            is_ours = volume["metadata"].get("annotations", {}).get(PROVISIONED_BY) == self.name
            is_unused = volume["status"]["phase"] == "Released" and volume["metadata"]["name"] not in attached
            if is_ours and is_unused and volume["spec"]["persistentVolumeReclaimPolicy"] == "Delete":
                self._delete(volume["spec"]["csi"]["volumeHandle"])
                cluster.request("DELETE", f"/api/v1/persistentvolumes/{volume['metadata']['name']}")

    def _provision(self, claim):
        size = claim["spec"]["resources"]["requests"]["storage"]
        spec = {
            "accessModes": claim["spec"]["accessModes"],
            "capacity": {"storage": size},
            "claimRef": {key: claim["metadata"][key] for key in ("namespace", "name", "uid")},
            "csi": {"driver": self.name, "fsType": "ext4", **self._create(claim["metadata"], size)},
            "persistentVolumeReclaimPolicy": "Delete",
            "storageClassName": self._storage_class,
        }
        metadata = {"name": f"pvc-{claim['metadata']['uid']}", "annotations": {PROVISIONED_BY: self.name}}
        self._cluster.request("POST", "/api/v1/persistentvolumes", {"metadata": metadata, "spec": spec})

    def _set_status(self, attachment, **status):
        self._cluster.patch(f"{STORAGE}/volumeattachments/{attachment['metadata']['name']}/status", {"status": status})

    def stop(self):
        for controller in self._controllers:
            controller.stop()
        for node in list(self._plugins):
            self._stop_plugin(node)
