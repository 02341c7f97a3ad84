"""An app that the real kustomize-controller deploys."""

import re
import shlex
import time
from contextlib import contextmanager

import pytest

from tests.e2e.areas.arrival.test_registry import build_after_a_restart, builds_of_notes
from tests.e2e.areas.gitops.parts import InGit, platform
from tests.e2e.areas.rollbacks.test_vaultwarden import snapshots
from tests.e2e.case import CASES
from tests.e2e.judge.users import ask
from tests.e2e.shared_home import in_home
from tests.e2e.site import platforms, volsync
from tests.e2e.site.flux import API, SOURCES, Flux
from tests.e2e.site.waiting import Repeated, wait_for

URL = "http://notes.home.arpa/"
NOTES = (CASES / "notes.yaml").read_text()
BITWARDEN = (CASES / "vaultwarden.yaml").read_text().replace("vaultwarden", "bitwarden")
BACKUP = f"{volsync.API}/namespaces/bitwarden/replicationsources/bitwarden"


@pytest.fixture
def flux(case):
    flux = Flux(case.site, case.source, case.target, {"notes": NOTES})
    yield flux
    flux.remove()


def is_applied(cluster, app="notes"):
    kustomization = cluster.get(f"{API}/{app}") or {}
    return not kustomization.get("spec", {}).get("suspend") and kustomization.get("status", {}).get("lastAppliedRevision")


def pull(cluster, image):
    """As another Pod does that always pulls the tag."""
    cluster.kubectl("run", "puller", "--namespace=default", f"--image={image}", "--image-pull-policy=Always")
    cluster.kubectl("wait", "--namespace=default", "--for=condition=Ready", "pod/puller", "--timeout=120s")
    cluster.kubectl("delete", "--namespace=default", "pod/puller")


@pytest.mark.usefixtures("flux")
def test_flux_does_not_start_an_app_on_k3s_while_it_runs_on_talos(case):
    wait_for("Flux on K3s", lambda: is_applied(case.source))
    case.start_users()
    case.init_as_written()

    case.migrate("advance app notes --to protected -y")
    assert case.served_by(URL) == "cellar"
    assert not is_applied(case.source)
    assert case.faults() == []

    case.migrate("rollback app notes -y")
    assert case.served_by(URL) == "attic"
    assert is_applied(case.source)
    assert case.faults() == []


@in_home("git", platform, InGit("notes", NOTES), users=False)
def test_tag_from_git_does_not_bring_the_older_build_back_after_a_rollback(case):
    """No other test uses its tag, which the nodes remember."""
    older = case.site.registry.move_tag("notes", "from-git", BUILD="older in Git")
    case.flux.git.commit({"apps/notes/app.yaml": NOTES.replace("notes:1", "notes:from-git")})
    wait_for("the older build on K3s", lambda: builds_of_notes(case.source) == [older])
    wait_for("an answer of the older build", lambda: case.served_by(URL))
    case.migrate("advance app notes --to committed -y")
    newer = case.site.registry.move_tag("notes", "from-git", BUILD="newer in Git")
    pull(case.target, "registry.example/notes:from-git")
    assert build_after_a_restart(case.target) == newer

    assert "K3s has pulled that tag again" in case.migrate("rollback app notes -y")

    assert is_applied(case.source)
    assert "@sha256" not in case.source.kubectl("get", "--namespace=notes", "deployment/notes", "--output=wide")
    assert build_after_a_restart(case.source) == newer


@in_home("git", platform, InGit("bitwarden", BITWARDEN))
def test_backup_on_talos_keeps_its_own_repository_when_flux_resumes(case):
    """Git has the ReplicationSource, and the Secret with the repository of K3s."""
    wait_for("the first backup", lambda: (case.source.get(BACKUP) or {}).get("status", {}).get("lastSyncTime"))

    case.migrate("advance app bitwarden --to protected -y")
    assert case.faults() == []
    of_k3s = snapshots("bitwarden")
    case.migrate("advance app bitwarden --to committed -y")
    assert is_applied(case.target, "bitwarden")

    case.target.patch(BACKUP, {"spec": {"trigger": {"manual": "after-flux"}}})
    wait_for("a backup on Talos", lambda: case.target.get(BACKUP)["status"].get("lastManualSync") == "after-flux")
    assert (len(snapshots("bitwarden-talos")), snapshots("bitwarden")) == (2, of_k3s)


# ---- the commit ----


SIDECAR = """\
      containers:
      - {name: shell, image: "busybox:1", command: [sh, -c, 'trap exit TERM; sleep 86400 & wait']}
"""


def rolling(app):
    """`notes.yaml` for another app with its own tag, and with the strategy that Kubernetes gives by default."""
    return NOTES.replace("  strategy: {type: Recreate}\n", "").replace("notes:1", f"web:{app}").replace("notes", app)


def pods_of(case, app):
    return case.target.get(f"/api/v1/namespaces/{app}/pods?labelSelector=app")["items"]


def names_of_pods(case, app):
    return [pod["metadata"]["name"] for pod in pods_of(case, app) if pod["metadata"]["name"].startswith(app)]


def spec_of(case, app, workload=None):
    return case.target.get(f"/apis/apps/v1/namespaces/{app}/{workload or f'deployments/{app}'}")["spec"]


def image_of(spec):
    return spec["template"]["spec"]["containers"][0]["image"]


@contextmanager
def builds_that_run(case, app):
    """Collects the digest of each container that Talos starts for the app."""
    builds = set()

    def look():
        pods = (pod for pod in pods_of(case, app) if pod["metadata"]["name"].startswith(app))
        statuses = (status for pod in pods for status in pod["status"].get("containerStatuses", ()))
        builds.update(status["imageID"].partition("@")[2] for status in statuses if status.get("imageID"))

    looking = Repeated(look, 0.3)
    try:
        yield builds
    finally:
        looking.stop()


def failed_commit(case, app, status):
    """Its users lose the app for a while, as the question has said."""
    began = time.time()
    said = case.migrate(f"advance app {app} --to committed -y", status=status)
    case.excused_outages.append((began, time.time() + 2))
    return said


SEED = """\
---
apiVersion: batch/v1
kind: Job
metadata: {name: seed, namespace: jotter}
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{name: seed, image: "busybox:1", command: [sh, -c, "exit 0"]}]
"""


@in_home("git", platform, InGit("jotter", rolling("jotter") + SEED))
def test_commit_with_the_default_strategy_has_one_writer_and_repeats_no_job(case):
    case.source.kubectl("wait", "--namespace=jotter", "--for=condition=Complete", "job/seed", "--timeout=120s")
    case.migrate("advance app jotter --to protected -y")
    strategy, pods = spec_of(case, "jotter")["strategy"], names_of_pods(case, "jotter")

    with builds_that_run(case, "jotter") as builds:
        case.migrate("advance app jotter --to committed -y")

    assert is_applied(case.target, "jotter")
    assert len({*pods, *names_of_pods(case, "jotter")}) == 2
    assert (image_of(spec_of(case, "jotter")), spec_of(case, "jotter")["strategy"]) == ("registry.example/web:jotter", strategy)
    assert builds == {case.site.registry.digest("web", "jotter")}
    assert case.target.get("/apis/batch/v1/namespaces/jotter/jobs")["items"] == []
    assert case.faults() == []


@in_home("git", platform, InGit("scroll", rolling("scroll")))
def test_commit_is_refused_while_the_tag_has_moved(case):
    running = case.site.registry.digest("web", "scroll")
    case.migrate("advance app scroll --to protected -y")
    case.site.registry.move_tag("web", "scroll", BUILD="newer")
    pods = names_of_pods(case, "scroll")

    with builds_that_run(case, "scroll") as builds:
        said = case.migrate("advance app scroll --to committed -y", status=3)
        assert "tags-have-not-moved: the commit would upgrade Deployment scroll" in said
        assert not is_applied(case.target, "scroll")

        case.target.kubectl(*shlex.split(re.search(r"-n scroll annotate .*?=true", said)[0].replace("\\", "")))
        assert "Git lacks the digest that Deployment scroll runs" in case.migrate("advance app scroll --to committed -y", status=7)

        revision = case.flux.git.commit({"apps/scroll/app.yaml": re.sub(r"image: \S+", re.search(r"image: \S+", said)[0], rolling("scroll"))})
        assert "reconcile source git flux-system" in said
        wait_for("Flux to fetch it", lambda: revision in str(case.target.get(f"{SOURCES}/namespaces/flux-system/gitrepositories/flux-system")))
        wait_for("Flux to apply it", lambda: is_applied(case.target, "scroll"))
        case.migrate("advance app scroll --to committed -y")

    assert is_applied(case.target, "scroll")
    assert (names_of_pods(case, "scroll"), builds) == (pods, {running})
    assert case.faults() == []

    case.migrate("rollback app scroll -y")
    assert "digests" not in case.target.kubectl("get", "validatingadmissionpolicies,validatingadmissionpolicybindings", "--output=name")


@in_home("git", platform, InGit("diary", rolling("diary").replace("      containers:\n", SIDECAR)))
def test_commit_is_refused_while_its_restart_would_delete_data(case):
    case.migrate("advance app diary --to protected -y")
    [pod] = names_of_pods(case, "diary")
    in_pod = ("exec", "--namespace=diary", pod, "--container=shell", "--", "sh", "-c")
    case.target.kubectl(*in_pod, "mkdir -p /srv/entries; head -c 200000 /dev/urandom > /srv/entries/diary.sqlite")

    said = case.migrate("advance app diary --to committed -y", status=3)

    assert "restart-deletes-no-data: this data is not in a persistent volume" in said
    assert names_of_pods(case, "diary") == [pod]

    case.target.kubectl(*in_pod, "rm -r /srv/entries")
    case.migrate("advance app diary --to committed -y")
    assert names_of_pods(case, "diary") != [pod]
    assert case.faults() == []


#: Once the file `break` is in its volume, the next Pod that starts never comes up. The one after that does.
FRAGILE = """\
      initContainers:
      - name: fragile
        image: busybox:1
        env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.uid}}}]
        command: [sh, -c, 'cd /data; [ -e break ] || exit 0; [ -s break ] || echo $POD >break; [ "$(cat break)" != $POD ]']
        volumeMounts: [{name: data, mountPath: /data}]
      containers:
"""
INDEX = f"""\
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{name: slate-index, namespace: slate}}
spec:
  selector: {{matchLabels: {{app: slate-index}}}}
  template:
    metadata: {{labels: {{app: slate-index}}}}
    spec:
{FRAGILE}      - {{name: web, image: "registry.example/web:slate", volumeMounts: [{{name: data, mountPath: /data}}]}}
  volumeClaimTemplates: [{{metadata: {{name: data}}, spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}}}]
"""


@in_home("git", platform, InGit("slate", rolling("slate").replace("      containers:\n", FRAGILE) + INDEX))
def test_app_that_does_not_come_up_with_its_tag_gets_its_digest_back(case):
    case.migrate("advance app slate --to protected -y")
    workloads = ("deployments/slate", "statefulsets/slate-index")
    before = [spec_of(case, "slate", workload) for workload in workloads]

    for workload in workloads:
        case.target.kubectl("exec", "--namespace=slate", workload, "--container=web", "--", "python3", "-c", "open('/data/break', 'w')")
        assert re.search("restart-has-worked: .* It runs with its pinned images again", failed_commit(case, "slate", status=3))
        assert [spec_of(case, "slate", workload) for workload in workloads] == before
        assert case.served_by("http://slate.home.arpa/") == "cellar"
        status = case.reports.apps()["slate"]
        assert (status["state"], "did not work after its restart" in status["note"]) == ("protected", True)
        assert not is_applied(case.target, "slate")

    case.migrate("advance app slate --to committed -y")
    assert case.faults() == []


#: A Pod that starts while the Secret `lock` exists is ready, and answers 401.
LOCKABLE = (
    rolling("folio")
    .replace("        env:\n", "        envFrom: [{secretRef: {name: lock, optional: true}}]\n        env:\n")
    .replace("httpGet: {path: /healthz, port: 8080}", "tcpSocket: {port: 8080}")
)


@in_home("git", platform, InGit("folio", LOCKABLE))
def test_app_that_answers_otherwise_after_its_restart_gets_its_digest_back(case):
    case.migrate("advance app folio --to protected -y")
    before = spec_of(case, "folio")
    case.target.kubectl("create", "secret", "generic", "lock", "--namespace=folio", "--from-literal=PASSWORD=unknown")

    def unlock():
        if ask("GET", "http://folio.home.arpa/", patience=2).status == 401:
            case.target.kubectl("delete", "secret", "lock", "--namespace=folio", "--ignore-not-found")

    unlocking = Repeated(unlock, 2)
    try:
        said = failed_commit(case, "folio", status=3)
    finally:
        unlocking.stop()

    assert re.search("new-pods-answer-as-before .* now 401", said)
    assert (spec_of(case, "folio"), case.served_by("http://folio.home.arpa/")) == (before, "cellar")
    assert case.faults() == []


@in_home("git", platform, InGit("quill", NOTES.replace("notes", "quill")))
def test_commit_fails_for_an_app_that_is_down_or_that_git_breaks(case):
    manifest = NOTES.replace("notes", "quill")
    case.migrate("advance app quill --to protected -y")
    case.stop_users()
    case.target.kubectl("scale", "--namespace=quill", "deployment/quill", "--replicas=0")
    wait_for("the end of its Pod", lambda: not names_of_pods(case, "quill"))
    assert "app-works-before-the-commit: " in case.migrate("advance app quill --to committed -y", status=3)
    case.target.kubectl("scale", "--namespace=quill", "deployment/quill", "--replicas=1")
    wait_for("the app", lambda: case.served_by("http://quill.home.arpa/"))

    revision = case.flux.git.commit({"apps/quill/app.yaml": manifest.replace("/data/quill.db", "/nowhere/quill.db")})
    wait_for("Flux to fetch it", lambda: revision in str(case.target.get(f"{SOURCES}/namespaces/flux-system/gitrepositories/flux-system")))

    assert "app-works-with-gitops: since GitOps has applied what is in Git" in case.migrate("advance app quill --to committed -y", status=7)
    assert "The commit of app/quill has stopped" in case.migrate("status")

    case.flux.git.commit({"apps/quill/app.yaml": manifest})
    wait_for("the corrected app", lambda: case.served_by("http://quill.home.arpa/"))
    case.migrate("advance app quill --to committed -y")


RELEASE = """\
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: tablet, namespace: tablet}
spec: {interval: 1h, chart: {spec: {chart: tablet, sourceRef: {kind: HelmRepository, name: charts}}}}
"""


def install_as_the_helm_controller_does(case):
    for cluster in case.clusters:
        platforms.define(cluster, ["helm-controller"])
        case.cleanups.callback(cluster.kubectl, "delete", "crd", "helmreleases.helm.toolkit.fluxcd.io", "helmrepositories.source.toolkit.fluxcd.io")
    manifests = NOTES.replace("notes", "tablet") + SEED.replace("jotter", "tablet")
    case.source.kubectl("apply", "--filename=-", stdin=f"{manifests}---\n{RELEASE}")
    origin = ("helm.toolkit.fluxcd.io/name=tablet", "helm.toolkit.fluxcd.io/namespace=tablet")
    case.source.kubectl("label", "--namespace=tablet", "deployment/tablet", "job/seed", *origin)


@pytest.mark.usefixtures("flux")
def test_job_of_a_helm_release_blocks_until_it_is_gone(case):
    install_as_the_helm_controller_does(case)
    case.source.kubectl("wait", "--namespace=tablet", "--for=condition=Complete", "job/seed", "--timeout=120s")
    wait_for("Flux on K3s", lambda: is_applied(case.source))
    case.source.wait_for_workloads("notes", "tablet")
    case.init()
    assert "finished-jobs-do-not-run-again" in case.blocking_checks("app tablet")
    case.source.kubectl("delete", "--namespace=tablet", "job/seed")
    assert "would run it again" not in case.migrate("preflight app tablet", status=None)
