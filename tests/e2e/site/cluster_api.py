"""How a test reads and changes a cluster as its administrator, whoever runs that cluster."""

import base64
import json
from pathlib import Path

import requests
from requests.adapters import HTTPAdapter, Retry

from tests.e2e import programs
from tests.e2e.site.network import run
from tests.e2e.site.waiting import wait_for


class ClusterApi:
    """A subclass writes `ca.crt` and `kubeconfig` into the folder, and gives the session its credentials."""

    def __init__(self, name, address, folder):
        self.name, self.url, self.folder = name, f"https://{address}:6443", folder
        self.kubeconfig = folder / "kubeconfig"
        self.nodes = []  # each has `machine`, `runs`, `starts`, `enter`, `process_id`, `var` and `cni_folder`
        self._session = requests.Session()
        self._session.trust_env = False
        # A kept connection can lead to a machine that has given up the virtual address since.
        self._session.mount("https://", HTTPAdapter(max_retries=Retry(connect=0, read=2, other=0, allowed_methods=["GET"])))
        folder.mkdir()

    def _write_kubeconfig(self, user):
        name, authority = self.name, base64.b64encode((self.folder / "ca.crt").read_bytes()).decode()
        kubeconfig = {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": name, "cluster": {"server": self.url, "certificate-authority-data": authority}}],
            "users": [{"name": name, "user": user}],
            "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
            "current-context": name,
        }
        self.kubeconfig.write_text(json.dumps(kubeconfig))
        self.kubeconfig.chmod(0o600)

    def running_nodes(self):
        """The Node object of each node that runs and is in the cluster."""
        objects = {found["metadata"]["name"]: found for found in self.get("/api/v1/nodes")["items"]}
        return {node: objects[node.machine.name] for node in self.nodes if node.runs and node.machine.name in objects}

    def request(self, method, path, body=None, content_type="application/json"):
        headers = {"Content-Type": content_type}
        return self._session.request(method, self.url + path, json=body, headers=headers, verify=str(self.folder / "ca.crt"), timeout=60)

    def get(self, path):
        """The object or list at a path of the API, or None if there is none."""
        response = self.request("GET", path)
        if response.status_code == 404:
            return None
        response.raise_for_status()
        return response.json()

    def patch(self, path, change):
        self.request("PATCH", path, change, "application/merge-patch+json").raise_for_status()

    def kubectl(self, *arguments, stdin=None):
        return run(programs.find("kubectl"), f"--kubeconfig={self.kubeconfig}", f"--cache-dir={self.folder / 'cache'}", *arguments, input=stdin)

    def objects_of_migrate(self):
        """Lists all kinds, and returns the objects whose name or labels are those of something temporary. Events only tell of the past."""
        kinds = [kind for kind in self.kubectl("api-resources", "--verbs=list", "--output=name").split() if not kind.startswith("events")]
        found = json.loads(self.kubectl("get", ",".join(kinds), "--all-namespaces", "--output=json"))["items"]
        return sorted(
            f"{item['kind']} {item['metadata'].get('namespace', '')}/{item['metadata']['name']}"
            for item in found
            if any(text.startswith("pm-") or "portkey" in text for text in (item["metadata"]["name"], *(item["metadata"].get("labels") or ())))
        )

    def workloads(self, namespace):
        """The Deployments and StatefulSets of a namespace."""
        return [item for kind in ("deployments", "statefulsets") for item in self.get(f"/apis/apps/v1/namespaces/{namespace}/{kind}")["items"]]

    def wait_for_workloads(self, *namespaces, seconds=240):
        def is_ready(workload):
            status = workload["status"]
            is_current = status.get("observedGeneration") == workload["metadata"]["generation"]
            return is_current and status.get("readyReplicas", 0) == status.get("replicas", 0) == workload["spec"]["replicas"]

        for namespace in namespaces:
            wait_for(f"the Pods of {namespace} on {self.name}", lambda namespace=namespace: all(map(is_ready, self.workloads(namespace))), seconds)

    def volume_folder(self, namespace, claim):
        """The folder of this computer that holds the files of a claim."""
        name = self.get(f"/api/v1/namespaces/{namespace}/persistentvolumeclaims/{claim}")["spec"]["volumeName"]
        volume = self.get(f"/api/v1/persistentvolumes/{name}")["spec"]
        folders = [node.var / (volume.get("local") or volume["hostPath"])["path"].removeprefix("/var/") for node in self.nodes]
        return next(filter(Path.exists, folders), folders[0])
