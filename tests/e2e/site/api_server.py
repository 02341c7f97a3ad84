"""A cluster that has only its datastore and its API server, for cases that need no running Pod."""

import json

import yaml

from tests.e2e.site.cluster import SERVERS, Cluster
from tests.e2e.site.waiting import wait_for
from tests.support.uploaded_cluster import upload


class ApiServer(Cluster):
    def start_with(self, loaded):
        """Gets the objects of a `LoadedCluster`, each with its status."""
        self._start_datastore()
        self._start_api_server()
        wait_for("the API server", lambda: self.request("GET", "/readyz").ok)
        upload(loaded, self._call, lambda path: wait_for(path, lambda: self.request("GET", path).ok))

    def _call(self, method, path, body):
        reply = self.request(method, path, body)
        assert reply.ok, reply.text
        return reply.json()

    def merge(self, key, change, *options):
        kind, namespace, name = key
        self.kubectl("patch", kind, name, f"--namespace={namespace}", "--type=merge", f"--patch={json.dumps(change)}", *options)

    def named(self, context):
        """A kubeconfig whose context has this name."""
        content = yaml.safe_load(self.kubeconfig.read_text())
        content["current-context"] = content["clusters"][0]["name"] = content["users"][0]["name"] = context
        content["contexts"] = [{"name": context, "context": {"cluster": context, "user": context}}]
        file = self.folder / context
        file.write_text(json.dumps(content))
        file.chmod(0o600)
        return str(file)

    def remove(self):
        for name in reversed(SERVERS):
            self.machine.stop(name)
        self.machine.remove()
