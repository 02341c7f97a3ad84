"""Git takes over a home whose root Kustomization deploys the whole repository: an app, its variables, and a part of the platform."""

import time

import pytest

from tests.e2e.case import CASES
from tests.e2e.site.flux import API, GIT_REPOSITORY, Flux
from tests.e2e.site.waiting import wait_for

BLOCKED = 3
URL = "http://notes.home.arpa/"
ROOT = """\
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: flux-system, namespace: flux-system}
spec:
  interval: 10s
  path: ./
  prune: true
  sourceRef: {kind: GitRepository, name: flux-system}
  postBuild: {substitute: {TOKEN: canary-5c1e}, substituteFrom: [{kind: ConfigMap, name: settings, optional: true}]}
"""
SETTINGS = "{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: flux-system}, data: {ZONE: UTC}}"
#: It would upgrade the nodes of Talos to K3s.
UPGRADES = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: upgrades, namespace: flux-system}
spec:
  replicas: 0
  selector: {matchLabels: {app: upgrades}}
  template: {metadata: {labels: {app: upgrades}}, spec: {containers: [{name: main, image: registry.example/system-upgrade-controller:1}]}}
"""
GREETING = "{apiVersion: v1, kind: ConfigMap, metadata: {name: greeting, namespace: default}, data: {text: '%s ${ZONE} ${TOKEN}'}}"
NO_CONFIG_MAPS = "{apiVersion: v1, kind: ResourceQuota, metadata: {name: none, namespace: default}, spec: {hard: {count/configmaps: '0'}}}"


@pytest.fixture
def flux(case):
    files = {"root.yaml": ROOT, "settings.yaml": SETTINGS, "upgrades.yaml": UPGRADES, "greeting.yaml": GREETING % "hello"}
    flux = Flux(case.site, case.source, case.target)
    flux.git.commit(files | {"notes/app.yaml": (CASES / "notes.yaml").read_text()})
    case.source.kubectl("apply", "--filename=-", stdin=f"{GIT_REPOSITORY}---\n{ROOT}")
    yield flux
    case.stop_users()
    flux.remove()
    for cluster in case.clusters:
        cluster.request("DELETE", "/api/v1/namespaces/default/configmaps/greeting")


def written_files(case):
    case.migrate("git")
    return {str(file.relative_to(case.folder / "git")): file.read_text() for file in (case.folder / "git").rglob("*.yaml")}


def greeting(cluster):
    return (cluster.get("/api/v1/namespaces/default/configmaps/greeting") or {}).get("data", {}).get("text")


def kustomizations(cluster):
    """Whether each is suspended."""
    return {found["metadata"]["name"]: found["spec"].get("suspend", False) for found in cluster.get(API)["items"]}


def test_one_kustomization_for_the_whole_repository(case, flux):
    wait_for("Flux on K3s", lambda: greeting(case.source) == "hello UTC canary-5c1e")
    case.start_users()
    case.init()
    files = written_files(case)
    assert "canary-5c1e" not in str(files)
    outdated = {"talos/cluster/version.yaml": files["talos/cluster/version.yaml"].replace("digest:", "digest: old\n  was:")}
    flux.git.commit(files | outdated | {"greeting.yaml": GREETING % "early"})
    wait_for("the commit on K3s", lambda: greeting(case.source).startswith("early"))
    assert (kustomizations(case.source), kustomizations(case.target)) == ({"flux-system": False}, {})

    case.target.kubectl("apply", "--filename=-", stdin=NO_CONFIG_MAPS)
    refusal = case.migrate("preflight app notes", status=BLOCKED)
    assert all(words in refusal for words in ("flux-can-take-over", "ConfigMap greeting", "exceeded quota"))
    case.target.kubectl("delete", "--filename=-", stdin=NO_CONFIG_MAPS)
    case.migrate("advance app notes --to protected -y")
    case.migrate("advance app notes --to committed -y")

    assert "git-has-the-folder" in case.migrate("advance task git-takes-over -y", status=BLOCKED)
    assert kustomizations(case.target) == {"talos-root": False}

    flux.git.commit(written_files(case) | {"greeting.yaml": GREETING.replace("text:", "'not a key':")})
    refusal = case.migrate("advance task git-takes-over -y", status=BLOCKED)
    assert all(words in refusal for words in ("git-deploys-the-folder", "Flux reports", "not a key"))

    began = time.time()  # Flux gives the image its tag back, and the commit has announced that restart
    flux.git.commit({"greeting.yaml": GREETING % "late"})
    wait_for("the commit on Talos", lambda: greeting(case.target) == "late UTC canary-5c1e")
    case.migrate("advance task git-takes-over -y")
    assert kustomizations(case.target) == {"talos-root": False, "flux-system-talos": False}
    assert case.target.get("/apis/apps/v1/namespaces/flux-system/deployments/upgrades") is None
    case.target.wait_for_workloads("notes")
    wait_for("the restarted app", lambda: case.served_by(URL) == "cellar")
    case.excused_outages.append((began, time.time()))

    case.migrate("rollback app notes -y")
    assert kustomizations(case.target) == {"talos-root": False, "flux-system-talos": True}
    case.target.patch(f"{API}/flux-system-talos", {"spec": {"suspend": None}})
    assert "git-does-not-deploy-the-app" in case.migrate("rollback app notes --to planned -y", status=BLOCKED)
    case.target.patch(f"{API}/flux-system-talos", {"spec": {"suspend": True}})
    case.migrate("rollback app notes --to planned -y")
    assert case.served_by(URL) == "attic"
    assert case.faults() == []
