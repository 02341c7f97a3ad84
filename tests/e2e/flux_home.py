"""A case whose K3s gets its platform and its apps from Git, with Flux. The repository is `cases/flux-home`."""

import re

from tests.e2e import programs
from tests.e2e.case import CASES, OwnClusters
from tests.e2e.site import charts, platforms
from tests.e2e.site.flux import API, Git, is_ready
from tests.e2e.site.helm_controller import HelmController
from tests.e2e.site.network import run
from tests.e2e.site.waiting import wait_for

REPOSITORY = CASES / "flux-home"
VERSIONS = {"cert-manager": "v1.18.2", "traefik": "37.1.0", "wiki": "1.0.0"}


class FluxHome(OwnClusters):
    """Talos has storage, a load balancer and Flux' controllers, but no ingress, source, key or variable."""

    apps = ("blog", "notes", "wiki")
    components = ("coredns", "local-path")
    chart_versions = VERSIONS

    def __init__(self, folder, installed, site, stack, *, talos_is_empty=False):
        super().__init__(folder, installed, site, stack, self.components, talos_is_empty=talos_is_empty)
        self.charts = folder / "charts"
        server = stack.enter_context(charts.serve(site, self.charts, self.chart_versions, wiki=(REPOSITORY / "wiki-chart.tpl").read_text))
        stack.callback(server.server_close)
        stack.callback(server.shutdown)
        for cluster in [self.source] if talos_is_empty else self.clusters:
            platforms.define(cluster, ["helm-controller"])
            platforms.install(cluster, ["flux"])
        for cluster in self.clusters:
            stack.callback(HelmController(cluster).stop)
        self.git = Git(site, self.clusters, {})
        stack.callback(self.git.stop)
        self._written = {}

    def lose_talos(self):
        super().lose_talos()
        self.stack.callback(HelmController(self.target).stop)
        self.git.serve(self.target)

    def bootstrap(self):
        """Encrypts the Secrets, commits all files, and does on K3s what `flux bootstrap` does."""
        key = self.folder.parent / "age.agekey"
        run(programs.find("age-keygen"), "-o", key)
        recipient = re.search(r"age1\w+", key.read_text())[0]
        encrypt = (programs.find("sops"), "--encrypt", f"--age={recipient}", "--encrypted-regex=^(data|stringData)$")
        texts = {file: run(*encrypt, file) if ".sops" in file.suffixes else file.read_text() for file in REPOSITORY.rglob("*.yaml")}
        revision = self.git.commit({str(file.relative_to(REPOSITORY)): text for file, text in texts.items()})
        create_secret = ("create", "secret", "generic")
        self.source.kubectl(*create_secret, "sops-age", "--namespace=flux-system", f"--from-file={key}")
        self.source.kubectl(*create_secret, "flux-system", "--namespace=flux-system", "--from-literal=identity=canary-of-the-deploy-key")
        self.source.kubectl("apply", f"--filename={REPOSITORY / 'clusters/k3s/flux-system/gotk-sync.yaml'}")
        self.wait_for_flux(self.source, revision)
        # cert-manager would make this one.
        self.source.kubectl(*create_secret, "acme-account", "--namespace=cert-manager", "--from-literal=tls.key=canary-of-the-account")
        wait_for("the release wiki", lambda: is_ready(self.source.get("/apis/helm.toolkit.fluxcd.io/v2/namespaces/wiki/helmreleases/wiki")))

    @staticmethod
    def wait_for_flux(cluster, revision):
        """Returns when each Kustomization that is not suspended has applied a commit."""

        def has_applied():
            for kustomization in cluster.get(API)["items"]:
                status = kustomization.get("status", {})
                if not kustomization["spec"].get("suspend") and not (is_ready(kustomization) and status.get("lastAppliedRevision") == revision):
                    raise OSError(f"{kustomization['metadata']['name']}: {status.get('conditions')}")  # `wait_for` shows the last one
            return True

        wait_for(f"Flux on {cluster.name}", has_applied, 480)

    def commit_what_migrate_wrote(self):
        """Replaces Talos' folder in Git by the one below `git/`, and waits until both clusters have followed."""
        folder = self.folder / "git"
        written = {str(file.relative_to(folder)): file.read_text() for file in folder.rglob("*") if file.is_file()}
        assert written
        revision, self._written = self.git.commit(dict.fromkeys(self._written) | written), written
        for cluster in self.clusters:
            self.wait_for_flux(cluster, revision)
