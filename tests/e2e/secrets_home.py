"""A case whose K3s has Sealed Secrets, cert-manager and External Secrets, from Git with Flux. The repository is `cases/secrets-home`."""

import json

from tests.e2e.case import CASES
from tests.e2e.flux_home import FluxHome
from tests.e2e.site import secret_controllers
from tests.e2e.site.secret_controllers import sealed, sealing_keys, secret_of
from tests.e2e.site.waiting import wait_for

REPOSITORY = CASES / "secrets-home"
REFLECTS = "reflector.v1.k8s.emberstack.com/reflects"


class SecretsHome(FluxHome):
    """Talos has storage, Traefik and Flux' controllers. The plan copies the three controllers."""

    apps = ("diary", "safe")
    components = ("coredns", "local-path", "traefik")
    chart_versions = secret_controllers.VERSIONS

    def __init__(self, folder, installed, site, stack):
        super().__init__(folder, installed, site, stack)
        self.as_administrator = dict(self.environment)

    def bootstrap(self):
        revision = self.git.commit({str(file.relative_to(REPOSITORY)): file.read_text() for file in REPOSITORY.rglob("*.yaml")})
        self.source.kubectl("create", "secret", "generic", "flux-system", "--namespace=flux-system", "--from-literal=identity=a-deploy-key")
        self.source.kubectl("apply", f"--filename={REPOSITORY / 'clusters/k3s/flux-system/gotk-sync.yaml'}")
        self.wait_for_flux(self.source, revision)
        self.wait_for_flux(self.source, self.seal("canary-of-the-first-diary", wait_for("a sealing key", lambda: sealing_keys(self.source))[0]))
        self._mirror_the_wildcard()
        wait_for("the certificates of diary", lambda: secret_of(self.source, "diary/diary-tls") and secret_of(self.source, "diary/diary-ca"))

    def seal(self, password, key):
        """Commits a new password for the app diary, and returns the revision."""
        return self.git.commit({"apps/diary/sealed.yaml": sealed(key, "diary/diary", password, self.folder.parent)})

    def _mirror_the_wildcard(self):
        """Reflector is written in C#, and no registry has its source."""
        original = wait_for("the wildcard certificate", lambda: secret_of(self.source, "certs/lab-tls"))
        annotations = {REFLECTS: "certs/lab-tls", "reflector.v1.k8s.emberstack.com/auto-reflects": "True"}
        mirror = {**original, "metadata": {"name": "lab-tls", "namespace": "diary", "annotations": annotations}}
        self.source.kubectl("create", "--filename=-", stdin=json.dumps(mirror))
