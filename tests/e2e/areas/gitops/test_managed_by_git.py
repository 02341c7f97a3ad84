"""After the migration, the real Argo CD and Flux manage what they did on K3s: inline values, an ApplicationSet and the monitoring.

The chart of the monitoring is a small stand-in, and so is the Prometheus operator.
"""

import json
import shutil
from contextlib import ExitStack

import pytest
import yaml

from tests.e2e import programs
from tests.e2e.areas.gitops.test_argocd_home import BLOCKED, TOLERATES_A_PAUSE, automated, change_in_git
from tests.e2e.argocd_home import REPOSITORY, ArgoCdHome
from tests.e2e.case import CASES
from tests.e2e.flux_home import FluxHome
from tests.e2e.site import argocd, charts, platforms
from tests.e2e.site.network import run
from tests.e2e.site.waiting import Repeated, wait_for

ALERTMANAGERS = "/apis/monitoring.coreos.com/v1/namespaces/monitoring/alertmanagers"
STATEFUL_SETS = "/apis/apps/v1/namespaces/monitoring/statefulsets"
MONITORING_CHART = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: operator}
spec:
  replicas: 0
  selector: {matchLabels: {app: operator}}
  template:
    metadata: {labels: {app: operator}}
    spec: {containers: [{name: main, image: "quay.io/prometheus-operator/prometheus-operator:v0.86.2"}]}
---
apiVersion: monitoring.coreos.com/v1
kind: Alertmanager
metadata: {name: main}
spec: {{ toJson .Values.alertmanager.alertmanagerSpec }}
"""


def operate(cluster):
    """Gives the Alertmanager a StatefulSet with its replicas."""
    alertmanager = cluster.get(f"{ALERTMANAGERS}/main") if cluster.runs else None
    if alertmanager is None:
        return
    replicas = alertmanager["spec"]["replicas"]
    if existing := cluster.get(f"{STATEFUL_SETS}/alertmanager-main"):
        if existing["spec"]["replicas"] != replicas:
            cluster.patch(f"{STATEFUL_SETS}/alertmanager-main", {"spec": {"replicas": replicas}})
        return
    owner = {"apiVersion": alertmanager["apiVersion"], "kind": "Alertmanager", "name": "main", "uid": alertmanager["metadata"]["uid"]}
    labels = {"app.kubernetes.io/name": "alertmanager", "app.kubernetes.io/instance": "main"}
    pods = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": "registry.example/alerts:1"}]}}
    metadata = {"name": "alertmanager-main", "ownerReferences": [{**owner, "controller": True}]}
    cluster.request(
        "POST", STATEFUL_SETS, {"metadata": metadata, "spec": {"replicas": replicas, "selector": {"matchLabels": labels}, "template": pods}}
    )


def prepare_monitoring(home):
    charts.package(home.charts, {"kube-prometheus-stack": "79.5.0"}, **{"kube-prometheus-stack": lambda: MONITORING_CHART})
    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(platforms.CUSTOM_RESOURCES, "alerts", [("monitoring.coreos.com/v1", True, "Alertmanager")])
        (definition,) = platforms.definitions("alerts")
    for cluster in home.clusters:
        cluster.kubectl("apply", "--filename=-", stdin=json.dumps(definition))
    home.stack.callback(Repeated(lambda: list(map(operate, home.clusters)), 1.0).stop)
    return home


@pytest.fixture
def home(tmp_path, installed, site):
    with ExitStack() as stack:
        yield prepare_monitoring(ArgoCdHome(tmp_path, installed, site, stack, has_ceph=False))


def plan(home):
    """Without vaultwarden and the wiki, whose moves `test_argocd_home.py` has."""
    checkout = home.repository.folder
    shutil.copytree(REPOSITORY, checkout, dirs_exist_ok=True, ignore=shutil.ignore_patterns("vaultwarden", "charts", "bootstrap.yaml"))
    (checkout / "k3s/apps.yaml").write_text((REPOSITORY / "k3s/apps.yaml").read_text().partition("---")[0])
    home.repository.commit(CASES / "argocd-home-additions")
    home.source.kubectl("apply", f"--filename={REPOSITORY / 'bootstrap.yaml'}")
    home.source.patch(f"{argocd.API}/applications/root", {"spec": yaml.safe_load(TOLERATES_A_PAUSE)})
    wait_for("the home on K3s", lambda: argocd.synced(home.source) >= {"certs", "monitoring", "blog", "upgrades"})
    wait_for("the Alertmanager", lambda: home.source.get(f"{STATEFUL_SETS}/alertmanager-main"))
    home.start_users()
    home.edit(home.settings, {"repo": str(checkout)})
    home.init()


def alertmanagers(home):
    return [cluster.get(f"{ALERTMANAGERS}/main")["spec"]["replicas"] for cluster in home.clusters]


def generated(cluster):
    return {name for name, found in argocd.applications(cluster).items() if found["metadata"].get("ownerReferences")}


def workloads(cluster):
    found = [*cluster.get("/apis/apps/v1/deployments")["items"], *cluster.get("/apis/apps/v1/statefulsets")["items"]]
    return {workload["metadata"]["uid"]: workload["spec"] for workload in found}


def install_the_platform(home):
    (home.folder / "phases/9-helm.yaml").write_text("goal: Helm stops no app\ndo:\n- {task: no-zeros, done: no-release-has-zero-replicas}\n")
    home.advance_until("task/copy-applications is done")
    assert "`helm upgrade` of monitoring/monitoring would stop its app" in home.do("advance task no-zeros", status=None)


def let_git_take_over(home):
    home.advance_until("migrate git")
    home.do("advance task remove-zero-replicas")
    helm = [programs.find("helm"), "--kubeconfig", home.target.kubeconfig, "--namespace=monitoring"]
    assert json.loads(run(*helm, "get", "values", "monitoring", "--output=json"))["alertmanager"]["alertmanagerSpec"]["replicas"] == 1
    before, blog = workloads(home.target), argocd.applications(home.target)["blog"]["metadata"]["uid"]
    notes = home.json("git")["notes"]
    assert [*notes.values()] == [["upgrades"]]
    home.commit(home.folder / "git")
    home.do("advance task git-takes-over")
    assert set(argocd.applications(home.target)) == automated(home.target) == {"talos-root", "certs", "monitoring", "blog"}
    assert (generated(home.target), argocd.applications(home.target)["blog"]["metadata"]["uid"]) == ({"blog"}, blog)
    assert (workloads(home.target), alertmanagers(home)) == (before, [0, 1])
    assert "talos-apps/version.yaml" not in home.json("git")["changed"]


def take_both_back(home):
    home.do("rollback app main")
    home.do("rollback task remove-zero-replicas")
    assert "installed-apps-are-committed" in home.do("advance task remove-zero-replicas", status=None)
    assert "ApplicationSet apps on Talos still generates" in home.do("rollback app blog --to planned", status=BLOCKED)
    home.commit_what_migrate_writes()
    home.do("rollback app blog --to planned")
    home.commit()
    assert (automated(home.target), alertmanagers(home)) == ({"talos-root", "certs"}, [1, 0])
    assert (home.target.workloads("blog"), home.served_by("http://blog.home.arpa/")) == ([], "porch")


def move_both_again(home):
    for app in ("blog", "main"):
        home.do(f"advance app {app} --to protected")
        home.do(f"advance app {app} --to committed")
    home.do("advance task remove-zero-replicas")
    home.commit_what_migrate_writes()
    home.do("advance task git-takes-over")
    assert (automated(home.target), alertmanagers(home)) == ({"talos-root", "certs", "monitoring", "blog"}, [0, 1])


def finish(home):
    home.site.set_addresses(["blog.home.arpa"], home.target.machine.address)
    home.advance_until("migrate finish")
    home.do("finish")
    home.source.stop()


def assert_that_a_sync_changes_nothing(home):
    def has_ended(name):
        application = argocd.applications(home.target)[name]
        return "operation" not in application and application["status"].get("operationState", {}).get("finishedAt")

    before = workloads(home.target)
    for name in argocd.applications(home.target):
        home.target.patch(f"{argocd.API}/applications/{name}", {"operation": {"sync": {}}, "status": {"operationState": None}})
        wait_for(f"the sync of {name}", lambda name=name: has_ended(name))
        assert argocd.applications(home.target)[name]["status"]["operationState"]["phase"] == "Succeeded"
    assert workloads(home.target) == before


def assert_that_commits_change_the_platform(home):
    def values_of_certs():
        return json.loads(home.target.get("/apis/apps/v1/namespaces/edge/deployments/certs")["metadata"]["annotations"]["values"])

    change_in_git(home, "talos-apps/application/argocd/certs.yaml", "port: 81", "port: 82")
    change_in_git(home, "talos-apps/application/argocd/monitoring.yaml", "24h", "48h")
    wait_for("the new value of cert-manager", lambda: values_of_certs() == {"installCRDs": True, "service": {"port": 82}})
    wait_for("that of the monitoring", lambda: home.target.get(f"{ALERTMANAGERS}/main")["spec"] == {"replicas": 1, "retention": "48h"})


def assert_that_a_new_folder_becomes_an_app(home):
    apps = home.repository.folder / "apps"
    (apps / "shop").mkdir()
    (apps / "shop/app.yaml").write_text((apps / "blog/app.yaml").read_text().replace("blog", "shop"))
    home.commit()
    home.target.kubectl("annotate", "applicationset/apps", "--namespace=argocd", "--overwrite", "argocd.argoproj.io/application-set-refresh=true")
    home.site.set_addresses(["shop.home.arpa"], home.target.machine.address)
    wait_for("the new app", lambda: home.served_by("http://shop.home.arpa/") == "loft")
    assert (generated(home.target), home.target.get("/api/v1/namespaces/upgrades")) == ({"blog", "shop"}, None)


def test_copied_monitoring_follows_argo_cd_and_its_alertmanager_moves_as_an_app(home):
    plan(home)
    home.advance_until("task/copy-applications is done")
    assert (len(home.target.workloads("monitoring")), home.target.get(f"{ALERTMANAGERS}/main")) == (1, None)
    home.advance_until("migrate git")
    before = workloads(home.target)
    assert [*home.json("git")["notes"].values()] == [["upgrades"]]
    home.commit(home.folder / "git")
    home.do("advance task git-takes-over")
    assert automated(home.target) == {"talos-root", "certs", "monitoring", "blog"}
    assert (workloads(home.target), alertmanagers(home)) == (before, [0, 1])

    home.do("rollback app main")
    assert alertmanagers(home) == [1, 0]
    home.do("advance app main --to protected")
    home.do("advance app main --to committed")
    home.commit_what_migrate_writes()
    home.do("advance task git-takes-over")
    finish(home)
    assert_that_a_sync_changes_nothing(home)
    change_in_git(home, "talos-apps/application/argocd/monitoring.yaml", "24h", "48h")
    wait_for("the new value", lambda: home.target.get(f"{ALERTMANAGERS}/main")["spec"] == {"replicas": 1, "retention": "48h"})
    assert home.faults() == []


@pytest.mark.for_releases
def test_git_manages_what_it_managed_before(home, planner_with_charts):
    home.planner = planner_with_charts
    plan(home)
    install_the_platform(home)
    let_git_take_over(home)
    take_both_back(home)
    move_both_again(home)
    finish(home)
    assert_that_a_sync_changes_nothing(home)
    assert_that_commits_change_the_platform(home)
    assert_that_a_new_folder_becomes_an_app(home)
    assert [name for name in home.json("git")["needs"]["objects"] if name.startswith("Application")] == []
    assert home.faults() == []


# ---- Flux ----


class HomeWithoutApps(FluxHome):
    components = ("coredns", "traefik")

    def bootstrap(self):
        """Flux gets the files as an archive, and `migrate` from a checkout."""
        checkout = shutil.copytree(CASES / "flux-monitoring", self.home / "checkout")
        sync = shutil.copy(CASES / "flux-home/clusters/k3s/flux-system/gotk-sync.yaml", checkout / "clusters/k3s")
        for words in (["init"], ["add", "--all"], ["commit", "--message=Add the home"]):
            run("git", "-c", "user.name=operator", "-c", "user.email=operator@home.arpa", *words, cwd=checkout)
        self.edit(self.settings, {"repo": str(checkout)})
        self.git.commit({str(file.relative_to(checkout)): file.read_text() for file in checkout.rglob("*.yaml")})
        self.source.kubectl("create", "secret", "generic", "flux-system", "--namespace=flux-system")
        self.source.kubectl("apply", f"--filename={sync}")
        wait_for("the Alertmanager", lambda: self.source.get(f"{STATEFUL_SETS}/alertmanager-main"))
        self.source.wait_for_workloads("monitoring")


def test_flux_manages_the_monitoring_and_a_rollback_suspends_it(tmp_path, installed, site):
    def is_suspended():
        return home.target.get("/apis/helm.toolkit.fluxcd.io/v2/namespaces/monitoring/helmreleases/monitoring")["spec"].get("suspend", False)

    with ExitStack() as stack:
        home = prepare_monitoring(HomeWithoutApps(tmp_path, installed, site, stack))
        home.bootstrap()
        home.init()
        home.advance_until("migrate git")
        assert home.json("git")["notes"] == {}
        home.commit_what_migrate_wrote()
        home.do("advance task git-takes-over")
        assert (is_suspended(), alertmanagers(home)) == (False, [0, 1])

        home.do("rollback app monitoring")
        assert (is_suspended(), alertmanagers(home)) == (True, [1, 0])
        home.do("advance app monitoring --to protected")
        home.do("advance app monitoring --to committed")

        file = "clusters/talos/kustomization/flux-system/monitoring.yaml"
        home.git.commit({file: home.git.files[file].replace("24h", "48h")})
        wait_for("the new value", lambda: home.target.get(f"{ALERTMANAGERS}/main")["spec"] == {"replicas": 1, "retention": "48h"})
        assert alertmanagers(home) == [0, 1]
