"""The remedies for homes of tests/homes, followed with kubectl on real API servers. No controller runs, and ssh and the registry are test doubles."""

import json
import os
import subprocess

import pytest
import yaml

from portkey_migrate.systems.kube.http_client import HttpClient
from portkey_migrate.systems.local.real import RealTransport
from tests.e2e import programs
from tests.e2e.site.cluster import K3S, SERVERS, TALOS, Cluster
from tests.e2e.site.waiting import wait_for
from tests.homes.conftest import CASES
from tests.homes.remedies import blocks, build_images_for, fix_of, pods_of
from tests.support.loaded_home import LoadedHome, fresh_talos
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


@pytest.fixture
def served_home(site, tmp_path, monkeypatch):
    """Returns a home and the server of its K3s. The names of its machines have dots."""
    servers = {}
    real_call = HttpClient.call

    def start(*cases, talos=()):
        text = "\n---\n".join((CASES / f"{case}.yaml").read_text() for case in cases)
        home = LoadedHome(tmp_path, monkeypatch, yaml.safe_load_all(text.replace("porch", "porch.lan").replace("cellar", "cellar.lan")), talos)
        for loaded, distribution, address in ((home.k3s, K3S, "192.168.1.61"), (home.talos, TALOS, "192.168.1.62")):
            if loaded:
                servers[loaded.name] = ApiServer(site.add_machine(f"api-{loaded.name}", address), distribution)
                servers[loaded.name].start_with(loaded)
        home.network.connect = RealTransport().connect
        monkeypatch.setattr(HttpClient, "call", real_call)
        monkeypatch.setenv("KUBECONFIG", ":".join(server.named(name) for name, server in servers.items()))
        monkeypatch.setenv("PATH", str(programs.find("kubectl").parent), prepend=os.pathsep)
        return home, servers["k3s"]

    yield start
    for server in servers.values():
        for name in reversed(SERVERS):
            server.machine.stop(name)
        server.machine.remove()


@pytest.mark.parametrize("talos", [(), fresh_talos()], ids=["converted", "fresh"])
def test_app_that_names_its_machine_gets_a_label(served_home, talos):
    home, k3s = served_home("three-machines", "pinned-folder", talos=talos)
    home.init(decides=False)
    home.decide(way="copy", method="copy")
    lines = fix_of(home, "plan-can-finish").splitlines()
    subprocess.run(["sh", "-c", "\n".join(lines[1:3])], check=True)
    for kind, name in (("Deployment", "player"), ("CronJob", "player-tidy")):
        assert f"{kind} {name}" in lines[3]
        workload = json.loads(k3s.kubectl("get", kind, name, "--namespace=player", "--output=json"))
        pods_of(workload).update(yaml.safe_load("\n".join(lines[4:6])))
        k3s.kubectl("replace", "--filename=-", stdin=json.dumps(workload))
    restart(k3s, "player")
    if talos:
        subprocess.run(["sh", "-c", "\n".join(lines[7:])], check=True)
        assert "target-gitops-is-paused" in blocks(home, "app", "player")
    else:
        (home.folder / "label.yaml").write_text("\n".join(lines[7:]))
        plan = yaml.safe_load(home.read("phases/migration.yaml"))
        plan["nodes"]["cellar.lan"]["patches"] = ["label.yaml"]
        (home.folder / "phases/migration.yaml").write_text(yaml.safe_dump(plan, sort_keys=False))
        assert blocks(home, "node", "cellar.lan") == set()
    assert home.findings() == {("app/player", "backup-is-fresh"): "warn"}


def restart(k3s, name):
    """Gives the Pod of a Deployment the selector of its template, as the controllers would."""
    (pod,) = k3s.get(f"/api/v1/namespaces/{name}/pods")["items"]
    pod["spec"]["nodeSelector"] = pods_of(k3s.get(f"/apis/apps/v1/namespaces/{name}/deployments/{name}"))["nodeSelector"]
    k3s.kubectl("delete", "pod", pod["metadata"]["name"], f"--namespace={name}", "--force", "--grace-period=0", "--wait=false")
    del pod["metadata"]["resourceVersion"]
    k3s.kubectl("create", "--filename=-", stdin=json.dumps({"apiVersion": "v1", "kind": "Pod", **pod}))
    k3s.merge(("Pod", name, pod["metadata"]["name"]), {"status": pod["status"]}, "--subresource=status")


def test_root_application_gets_its_commit(served_home):
    home, k3s = served_home("three-machines", "app-of-apps")
    home.init()
    task = ("task", "root-tolerates-a-pause")
    lines = fix_of(home, "parent-applications-tolerate-a-pause", *task).partition("\n")[2]
    assert blocks(home, "app", "wiki") == {"gitops-pause-is-tolerated"}
    k3s.merge(("Application", "argocd", "root"), {"spec": yaml.safe_load(lines)})
    assert blocks(home, *task) == blocks(home, "app", "wiki") == set()


def test_image_gets_its_machine(served_home):
    home, k3s = served_home("boards")
    build_images_for(home, "arm64")
    home.init()
    assert home.order.index("node/porch.lan") < home.order.index("app/notes")
    assert blocks(home, "node", "porch.lan") == {"plan-can-finish"}
    lines = fix_of(home, "images-fit-the-machines").splitlines()
    k3s.merge(("Deployment", "notes", "notes"), {"spec": {"template": {"spec": yaml.safe_load("\n".join(lines[1:3]))}}})
    restart(k3s, "notes")
    assert blocks(home) == blocks(home, "node", "porch.lan") == set()
