"""A case whose K3s gets its apps from Git with Argo CD, and its volumes from Ceph. The repository is `cases/argocd-home`."""

import yaml

from tests.e2e import programs
from tests.e2e.case import CASES, OwnClusters
from tests.e2e.site import argocd, charts
from tests.e2e.site.ceph import Ceph, CephCsi
from tests.e2e.site.waiting import wait_for

REPOSITORY = CASES / "argocd-home"
APPS = ("blog", "vaultwarden", "wiki")
#: It has the image of cert-manager and no Pod, and shows its values.
PLATFORM_CHART = """\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
  annotations: {token: {{ .Values.token | sha256sum | quote }}, values: {{ omit .Values "token" | toJson | quote }}}
spec:
  replicas: 0
  selector: {matchLabels: {app: certs}}
  template:
    metadata: {labels: {app: certs}}
    spec: {containers: [{name: main, image: "quay.io/jetstack/cert-manager-controller:v1.18.2"}]}
"""


class ArgoCdHome(OwnClusters):
    """Talos has Traefik, Ceph's class and Argo CD, but no cert-manager, no project and no password for Git."""

    apps = APPS

    def __init__(self, folder, installed, site, stack, *, talos_is_empty=False, has_ceph=True):
        if has_ceph:
            self.ceph = Ceph(site, folder / "ceph")
            stack.callback(self.ceph.stop)
        self.repository = argocd.Repository(site, folder / "repositories")
        stack.callback(self.repository.stop)
        self.charts = folder / "chart-repository"
        server = charts.serve(site, self.charts, {"cert-manager": "1.2.3"}, **{"cert-manager": lambda: PLATFORM_CHART})
        stack.callback(server.server_close)
        stack.callback(server.shutdown)
        super().__init__(folder, installed, site, stack, ("coredns", "traefik", "argocd"), talos_is_empty=talos_is_empty)
        for cluster in self.clusters:
            cluster.wait_for_workloads("argocd")
        self.drivers = [CephCsi(self.ceph, cluster) for cluster in self.clusters if has_ceph]
        for driver in self.drivers:
            stack.callback(driver.stop)
        self.edit(self.settings, {"ceph": self.ceph.settings} if has_ceph else {})

    def lose_talos(self):
        super().lose_talos()
        self.stack.callback(CephCsi(self.ceph, self.target).stop)

    def bootstrap(self):
        self.repository.commit(REPOSITORY)
        self.source.kubectl("apply", f"--filename={REPOSITORY / 'bootstrap.yaml'}")
        wait_for("the apps on K3s", lambda: argocd.synced(self.source) >= {"certs", *APPS})

    def list_on_talos(self, app):
        """Gives Talos the ApplicationSet of the example plan of 0.4.0, with one app of this repository."""
        manifest = yaml.safe_load((programs.REPOSITORY / "tests/releases/9ab15901/shipped/talos/apps.yaml").read_text())
        manifest["spec"]["generators"] = [{"list": {"elements": [{"name": app, "path": f"apps/{app}"}]}}]
        manifest["spec"]["template"]["spec"]["source"] |= {"repoURL": argocd.URL, "targetRevision": "main"}
        self.target.kubectl("apply", "--server-side", "--filename=-", stdin=yaml.safe_dump(manifest))
        wait_for(f"Application {app} on Talos", lambda: app in argocd.applications(self.target))

    def commit(self, files=None):
        """Commits, and waits until Argo CD has read the commit in each cluster that runs."""
        self.repository.commit(files)
        for cluster in self.clusters:
            if cluster.runs:
                argocd.refresh(cluster)

    def commit_what_migrate_writes(self):
        self.migrate("git")
        self.commit(self.folder / "git")

    def faults(self, lag=None):
        return [*super().faults(lag), *(f"two writers: {line}" for driver in self.drivers for line in driver.second_writers())]
