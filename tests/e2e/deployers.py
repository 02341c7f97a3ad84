"""The ways in which an owner deploys an app, each with the real program. The app is `cases/owned.yaml`."""

import json
import subprocess
from dataclasses import dataclass, replace

import yaml

from tests.e2e import programs
from tests.e2e.case import CASES
from tests.e2e.site import argocd, flux
from tests.e2e.site.waiting import wait_for


def _without(value, ending):
    """A manifest without the keys and the named list items that end so."""
    if isinstance(value, dict):
        return {key: _without(item, ending) for key, item in value.items() if not key.endswith(ending)}
    if isinstance(value, list):
        return [_without(item, ending) for item in value if not (isinstance(item, dict) and item.get("name", "").endswith(ending))]
    return value


@dataclass(frozen=True)
class Revision:
    """One version of the manifests of an app. The namespace has the name of the app."""

    app: str
    number: int
    has_volume: bool

    def manifests(self):
        text = (CASES / "owned.yaml").read_text().replace("APP", self.app)
        text = text.replace("owned:1", f"owned:{self.number}").replace("revision 1", f"revision {self.number}")
        objects = list(yaml.safe_load_all(text))
        for manifest in objects:
            manifest["metadata"]["namespace"] = self.app
        for number in range(2, self.number + 1):
            objects = _without(objects, f"until-{number}")
        if not self.has_volume:
            objects = [manifest for manifest in objects if manifest["kind"] != "PersistentVolumeClaim"]
            [pod] = (manifest["spec"]["template"]["spec"] for manifest in objects if manifest["kind"] == "Deployment")
            del pod["volumes"], pod["containers"][0]["volumeMounts"]
        return yaml.safe_dump_all(objects)


def complaints_of(home, cluster, *command, stdin=None):
    """Runs a command for a cluster, and returns its warnings and errors."""
    words = [str(word) for word in (*command, f"--kubeconfig={cluster.kubeconfig}")]
    result = subprocess.run(words, input=stdin, env={"HOME": str(home.home)}, capture_output=True, text=True, check=False)
    return result.stderr.splitlines() + ([f"exit status {result.returncode}"] if result.returncode else [])


@dataclass(frozen=True)
class Deployer:
    """`install` and `upgrade` return when the cluster has the revision, with the conflicts and warnings that the program has reported."""

    name: str
    app: str
    has_volume: bool = False
    engine = ""  # the component of `site/platform/` that both clusters need

    def install(self, home, cluster, revision):
        cluster.kubectl("create", "namespace", revision.app)
        return self.upgrade(home, cluster, revision)

    def upgrade(self, home, cluster, revision):
        raise NotImplementedError

    def forcing(self):
        """The same deployer with the option that overrides a conflict, if it has one and needs it."""
        return self


@dataclass(frozen=True)
class Kubectl(Deployer):
    options: tuple = ()

    def upgrade(self, home, cluster, revision):
        return complaints_of(home, cluster, programs.find("kubectl"), "apply", *self.options, "--filename=-", stdin=revision.manifests())

    def forcing(self):
        return replace(self, options=(*self.options, "--force-conflicts")) if self.options else self


@dataclass(frozen=True)
class Helm(Deployer):
    packages: tuple = programs.CONDA_PACKAGES
    options: tuple = ()

    def forcing(self):
        return self if self.packages == programs.HELM_3_PACKAGES else replace(self, options=("--force-conflicts",))

    def upgrade(self, home, cluster, revision):
        chart = home.home / "charts" / revision.app
        (chart / "templates").mkdir(parents=True, exist_ok=True)
        (chart / "Chart.yaml").write_text("apiVersion: v2\nname: owned\nversion: 1.0.0\n")
        (chart / "templates/all.yaml").write_text(revision.manifests())
        helm = programs.conda_folder(self.packages) / "bin/helm"
        return complaints_of(home, cluster, helm, "upgrade", "--install", revision.app, chart, f"--namespace={revision.app}", *self.options)


class Flux(Deployer):
    engine = "flux"

    def install(self, home, cluster, revision):
        cluster.kubectl("create", "namespace", revision.app)
        home.git.commit({f"apps/{revision.app}/app.yaml": revision.manifests()})
        cluster.kubectl("apply", "--filename=-", stdin=flux.KUSTOMIZATION.format(name=revision.app, path=f"./apps/{revision.app}"))
        return self.upgrade(home, cluster, revision)

    def upgrade(self, home, cluster, revision):
        commit = home.git.commit({f"apps/{revision.app}/app.yaml": revision.manifests()})

        def result():
            status = cluster.get(f"{flux.API}/{revision.app}").get("status", {})
            ready = (condition for condition in status.get("conditions", ()) if condition["type"] == "Ready" and condition["status"] != "Unknown")
            return status.get("lastAttemptedRevision") == commit and next(ready, None)

        condition = wait_for(f"Flux on {cluster.name} to apply {revision}", result)
        return [] if condition["status"] == "True" else [condition["message"]]


@dataclass(frozen=True)
class ArgoCd(Deployer):
    options: tuple = ()
    engine = "argocd"

    def install(self, home, cluster, revision):
        self._commit(home, revision)
        spec = {
            "project": "default",
            "source": {"repoURL": argocd.URL, "targetRevision": "main", "path": f"apps/{revision.app}"},
            "destination": {"name": "in-cluster", "namespace": revision.app},
            "syncPolicy": {"automated": {"prune": True, "selfHeal": True}, "syncOptions": ["CreateNamespace=true", *self.options]},
        }
        application = {"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": {"name": revision.app}, "spec": spec}
        cluster.kubectl("apply", "--namespace=argocd", "--filename=-", stdin=json.dumps(application))
        return self.upgrade(home, cluster, revision)

    def upgrade(self, home, cluster, revision):
        commit = self._commit(home, revision)
        path = f"{argocd.API}/applications/{revision.app}"
        cluster.patch(path, {"metadata": {"annotations": {argocd.REFRESH: "normal"}}})

        def result():
            application = cluster.get(path)
            status = application.get("status", {})
            sync = status.get("sync", {})
            return "operation" not in application and (sync.get("revision"), sync.get("status")) == (commit, "Synced") and status

        status = wait_for(f"Argo CD on {cluster.name} to sync {revision}", result, 120)
        resources = status.get("operationState", {}).get("syncResult", {}).get("resources", ())
        messages = [resource["message"] for resource in resources if "Warning" in resource.get("message", "")]
        return messages + [condition["message"] for condition in status.get("conditions", ())]

    @staticmethod
    def _commit(home, revision):
        folder = home.repository.folder / "apps" / revision.app
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "app.yaml").write_text(revision.manifests())
        home.repository.commit()
        return home.repository.git("rev-parse", "HEAD").strip()


#: No name is a part of another, so that `-k` selects one.
DEPLOYERS = (
    Kubectl("kubectl-client", "pantry"),
    Kubectl("kubectl-server", "recipes", has_volume=True, options=("--server-side",)),
    Helm("helm3", "chores", packages=programs.HELM_3_PACKAGES),
    Helm("helm4", "garden", has_volume=True),
    Flux("flux", "receipts", has_volume=True),
    ArgoCd("argocd-client", "library"),
    ArgoCd("argocd-server", "workshop", has_volume=True, options=("ServerSideApply=true",)),
)
