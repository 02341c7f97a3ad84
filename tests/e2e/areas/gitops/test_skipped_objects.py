"""Argo CD's controller and repo-server deploy Talos' directory, in which a parent skips its child and the objects that stay."""

import json
import os
import subprocess

import pytest
import yaml

from portkey_migrate.apps.gitops.argocd.applications import IN_CLUSTER, in_git
from portkey_migrate.apps.gitops.argocd.folder import build
from tests.apps.gitops.test_copied_platform_in_git import deploying, request_for
from tests.e2e import programs
from tests.e2e.site import platforms
from tests.e2e.site.waiting import wait_for
from tests.servers.conformance.cluster import Cluster, Supervisor
from tests.support.manifests import manifest, website, workload

#: The file that makes a directory the source of each type.
TYPES = {
    "plain": {},
    "chart": {"Chart.yaml": "{apiVersion: v2, name: root, version: 1.0.0}"},
    "kustomize": {"kustomization.yaml": "resources: [templates/all.yaml]"},
}
POLICY = {"automated": {"prune": True, "selfHeal": True}}
PART_OF = {"app.kubernetes.io/part-of": "argocd"}


def run(*command, **options):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, **options).stdout


class Talos:
    """An API server with Argo CD, and the repository that it reads."""

    def __init__(self, cluster, repository):
        self.cluster = cluster
        self.repository = repository

    def kubectl(self, *arguments, **options):
        return run(programs.find("kubectl"), f"--kubeconfig={self.cluster.kubeconfig}", "--namespace=argocd", *arguments, **options)

    def apply(self, *manifests):
        self.kubectl("apply", "--validate=false", "--filename=-", input="".join(map(json.dumps, manifests)))

    def names(self, kind):
        return {name.partition("/")[2] for name in self.kubectl("get", kind, "--output=name").split()}

    def applications(self):
        return {found["metadata"]["name"]: found for found in json.loads(self.kubectl("get", "applications", "--output=json"))["items"]}

    def commit(self, files):
        for path, text in files.items():
            (self.repository / path).parent.mkdir(parents=True, exist_ok=True)
            (self.repository / path).write_text(text)
        script = "git init -q; git add .; git -c user.name=owner -c user.email=owner@home.arpa commit -qm Change"
        run("sh", "-ec", script, cwd=self.repository)

    def start_argo_cd(self, folder):
        self.apply(*platforms.definitions("argocd"))
        self.kubectl("wait", "--for=condition=Established", "crd", "--all")
        documents = yaml.safe_load_all((platforms.MANIFESTS / "argocd.yaml").read_text())
        self.apply(*(found for found in documents if found["kind"] in ("Namespace", "ConfigMap", "Secret", "AppProject")))
        redis, server, *metrics = (self.cluster.supervisor.reserve_port() for _ in range(4))
        (folder / "redis-server").symlink_to("/usr/bin/redis-check-rdb")
        self._start("redis", folder / "redis-server", "--bind", "127.0.0.1", "--port", redis, "--save", "")
        path = ":".join((*(str(programs.find(name).parent) for name in ("helm", "kustomize")), os.defpath))
        variables = ("/usr/bin/env", f"PATH={path}", f"HOME={folder}", f"TMPDIR={folder}", f"KUBECONFIG={self.cluster.kubeconfig}")
        variables += ("ARGOCD_GPG_ENABLED=false", "ARGOCD_FAKE_IN_CLUSTER=true", f"ARGOCD_PLUGINSOCKFILEPATH={folder}")
        options = {
            "repo-server": ("--disable-tls", "--address=127.0.0.1", "--metrics-address=127.0.0.1", f"--port={server}"),
            "application-controller": ("--namespace=argocd", f"--repo-server=127.0.0.1:{server}", "--repo-server-plaintext"),
        }
        for (name, own), port in zip(options.items(), metrics, strict=True):
            program = (f"ARGOCD_BINARY_NAME=argocd-{name}", programs.find("argocd"))
            self._start(name, *variables, *program, f"--redis=127.0.0.1:{redis}", f"--metrics-port={port}", *own)

    def _start(self, name, *command):
        self.cluster.supervisor.start(f"{self.cluster.name}-{name}", [*map(str, command)])


@pytest.fixture
def talos(site, tmp_path):
    """`site` has brought up the loopback interface."""
    with Supervisor() as supervisor:
        talos = Talos(Cluster.start(supervisor, programs.find_servers(), "skipping", controllers=False), tmp_path / "home.git")
        talos.start_argo_cd(tmp_path)
        yield talos


def parent(name, url):
    """The objects of K3s for a parent with a setting, a child, a workload that stays and a kind that Talos lacks, and its files."""
    place = {"project": "default", "destination": {"server": IN_CLUSTER, "namespace": "argocd"}}
    child = manifest(f"Application/argocd/child-of-{name}", place | {"source": {"repoURL": url, "path": "apps"}, "syncPolicy": POLICY})
    settings = {"name": f"settings-of-{name}", "namespace": "argocd", "labels": PART_OF}
    contents = [
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": settings, "data": {"url": "https://argo.home.example"}},
        child | {"apiVersion": "argoproj.io/v1alpha1"},
        workload(f"DaemonSet/argocd/kured-{name}", image="ghcr.io/kubereboot/kured:1"),
        manifest(f"Plan.upgrade.cattle.io/argocd/{name}"),
    ]
    source = {"repoURL": url, "path": name, **({} if TYPES[name] else {"directory": {"recurse": True}})}
    application, *_ = deploying(name, *contents, source=source, syncPolicy=POLICY, **place)
    for entry, found in zip(application["status"]["resources"], contents, strict=True):
        entry["version"] = found["apiVersion"].rpartition("/")[2]
    files = {"templates/all.yaml": "\n---\n".join(map(json.dumps, contents)), **TYPES[name]}
    return [application, *contents], {f"{name}/{path}": text for path, text in files.items()}


def test_parent_of_each_type_deploys_only_its_settings(talos):
    url = f"file://{talos.repository}"
    home, files = [*website("wiki", "wiki"), workload("Deployment/argocd/argocd-server", image="quay.io/argoproj/argocd:v3.4.3")], {}
    for name in TYPES:
        objects, of_parent = parent(name, url)
        home += objects
        files |= of_parent
    folder = build(request_for(home))
    talos.commit(files | folder.files())
    paused = {"project": "default", "source": {"repoURL": url, "path": "apps"}, "destination": {"server": IN_CLUSTER}}
    talos.apply(manifest("Application/argocd/child-of-plain", paused) | {"apiVersion": "argoproj.io/v1alpha1"}, folder.root)

    def synced():
        return {name for name, found in talos.applications().items() if found.get("status", {}).get("sync", {}).get("status") == "Synced"}

    wait_for("the syncs", lambda: synced() == {"talos-root", *TYPES})
    applications = talos.applications()
    assert (set(applications), applications["child-of-plain"]["spec"]) == ({"talos-root", "child-of-plain", *TYPES}, paused)
    assert talos.names("configmaps") == {"argocd-cm", "talos-root", *(f"settings-of-{name}" for name in TYPES)}
    assert talos.names("daemonsets") == set()
    for name in TYPES:
        assert [entry["name"] for entry in in_git(applications[name])] == [f"settings-of-{name}"]
        assert applications[name]["status"]["health"]["status"] == "Healthy"
        assert {condition["type"] for condition in applications[name]["status"]["conditions"]} == {"RepeatedResourceWarning"}
