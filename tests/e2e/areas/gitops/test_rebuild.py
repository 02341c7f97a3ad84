"""A home moves to an empty Talos. That one is lost, and another gets the same from Git, the generated page and what this has saved."""

import re
import shutil
from contextlib import ExitStack
from hashlib import sha256

import pytest
import yaml

from tests.e2e import programs
from tests.e2e.areas.gitops.test_argocd_home import INLINE_VALUE, TOLERATES_A_PAUSE, change_in_git
from tests.e2e.areas.gitops.test_flux_home import secret_on_talos
from tests.e2e.argocd_home import ArgoCdHome
from tests.e2e.flux_home import FluxHome
from tests.e2e.judge.users import ask
from tests.e2e.site import argocd, charts
from tests.e2e.site.waiting import wait_for
from tests.e2e.talos_page import follow
from tests.support.lab_operator import encodings

pytestmark = pytest.mark.for_releases

ENFORCE = "pod-security.kubernetes.io/enforce"
IMAGE = "image: registry.example/blog:1"
PRIVILEGED = f"{IMAGE}\n        securityContext: {{privileged: true}}"
POOLS = "/apis/cilium.io/v2alpha1/ciliumloadbalancerippools"
#: The clusters have a network already, so the chart of Cilium has only its definitions, and shows its values.
SHOWS_VALUES = "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: cilium-config}\ndata:\n  values: {{ toJson .Values | quote }}\n"


@pytest.fixture
def end_of_home():
    with ExitStack() as stack:
        yield stack


def plan(home):
    """Adds the task for Cilium of the shipped plan, which `migrate init` writes only if it creates Talos."""
    home.site.set_addresses([f"{app}.home.arpa" for app in home.apps], home.source.machine.address)
    home.source.wait_for_workloads(*home.apps)
    home.init()
    shipped = yaml.safe_load((programs.REPOSITORY / "phases/1-bootstrap-talos.yaml").read_text())["do"]
    cilium = next(row for row in shipped if isinstance(row, dict) and row.get("task") == "install-cilium")
    phase = next(file for file in sorted(home.folder.glob("phases/[0-9]*")) if "task: copy-platform" in file.read_text())
    home.edit(phase.name, {"do": [*yaml.safe_load(phase.read_text())["do"], cilium]})
    (home.folder / "talos").mkdir(exist_ok=True)
    for name in ("cilium.yaml", "load-balancer.yaml"):
        shutil.copy(programs.REPOSITORY / "talos" / name, home.folder / "talos")
    charts.package(home.charts, charts.use_in_plan(home.folder), cilium=lambda: charts.cilium_definitions() + SHOWS_VALUES)


def finish(home):
    home.site.set_addresses([f"{app}.home.arpa" for app in home.apps], home.target.machine.address)
    home.advance_until("migrate finish")
    assert "To be able to rebuild Talos" in home.do("finish")
    home.source.stop()
    page = home.json("git")  # it needs no K3s
    assert (page["changed"], page["needs"]["installations"], page["needs"]["unread"]) == ([], [], [])
    canaries = [encoded for canary in ("canary-of-", argocd.PASSWORD, "AGE-SECRET-KEY") for encoded in encodings(canary)]
    assert [file for file in home.folder.rglob("*") if file.is_file() and any(canary in file.read_bytes() for canary in canaries)] == []
    return page


def removed_beside_the_platform(home):
    """The page no longer saves a copied component once Git deploys it."""
    return [file for file in home.json("git")["removed"] if "/rebuild/platform/" not in file]


def values_of_cilium(cluster):
    return yaml.safe_load(cluster.get("/api/v1/namespaces/kube-system/configmaps/cilium-config")["data"]["values"])


def labels_of(cluster, namespace):
    return cluster.get(f"/api/v1/namespaces/{namespace}")["metadata"]["labels"]


def what_runs(cluster):
    def by_name(path, content):
        return {(path, found["metadata"].get("namespace"), found["metadata"]["name"]): content(found) for found in cluster.get(path)["items"]}

    return {
        **by_name("/apis/apps/v1/deployments", lambda found: (found["spec"]["template"]["spec"], found["status"].get("readyReplicas", 0))),
        **by_name("/api/v1/namespaces", lambda found: found["metadata"]["labels"].get(ENFORCE)),
        **by_name("/api/v1/persistentvolumeclaims", lambda found: found["spec"]["storageClassName"]),
        **by_name("/apis/networking.k8s.io/v1/ingresses", lambda found: found["spec"]["rules"]),
        **by_name(POOLS, lambda found: found["spec"]),
        "cilium": values_of_cilium(cluster),
    }


def rebuild(home, page, after_the_page=lambda: None):
    """Only a checkout of the folder for Git outlives the plan and the journal."""
    home.target.wait_for_workloads(*home.apps)
    wait_for("the end of the entrance", lambda: home.target.get("/api/v1/namespaces/pm-entrance") is None)
    before, checkout = what_runs(home.target), shutil.move(home.folder / "git", home.home / "checkout")
    shutil.rmtree(home.folder)
    readme = checkout / page["readme"]
    follow(readme.parent, home.environment, "Today: save what Git lacks", blanks={"its-context-in-your-kubeconfig": "loft"})
    home.lose_talos()
    follow(readme.parent, home.environment, *re.findall(r"(?m)^### (.+)", readme.read_text()), blanks={"its-context-in-your-kubeconfig": "gable"})
    after_the_page()

    def is_the_same():
        now = what_runs(home.target)
        if differences := {key: (before.get(key), now.get(key)) for key in {*before, *now} if before.get(key, "none") != now.get(key, "none")}:
            raise OSError(differences)  # `wait_for` shows the last one
        return True

    wait_for("the same platform and apps", is_the_same, 480)
    home.site.set_addresses([f"{app}.home.arpa" for app in home.apps], home.target.machine.address)
    wait_for("the apps", lambda: {home.served_by(f"http://{app}.home.arpa/") for app in home.apps} == {"gable"})
    assert home.target.workloads("blog")[0]["spec"]["template"]["spec"]["containers"][0]["securityContext"] == {"privileged": True}


def test_home_with_flux_is_rebuilt(tmp_path, installed, site, end_of_home):
    home = FluxHome(tmp_path, installed, site, end_of_home, talos_is_empty=True)
    home.bootstrap()
    storage = "{apiVersion: v1, kind: Namespace, metadata: {name: local-path-provisioner, labels: {%s}}}"
    blog = home.git.files["apps/blog/app.yaml"].replace(IMAGE, PRIVILEGED)
    home.wait_for_flux(home.source, home.git.commit({"apps/blog/app.yaml": blog, "platform/controllers/storage.yaml": storage % ""}))
    plan(home)
    assert "✖" not in home.advance_until("migrate git")

    # A plan of an earlier release has applied the profile with the manager `kubectl`.
    home.target.kubectl("label", "namespace", "local-path-provisioner", f"{ENFORCE}-")
    home.target.kubectl("apply", "--server-side", "--filename=-", stdin=storage % f"{ENFORCE}: privileged, of-kubectl: a")
    home.target.kubectl("apply", "--server-side", "--field-manager=portkey-migrate", "--filename=-", stdin=storage % "of-migrate: a")
    assert "Secret flux-system/sops-age" in home.migrate("git")
    home.commit_what_migrate_wrote()
    home.do("advance task git-takes-over")
    labels = labels_of(home.target, "local-path-provisioner")
    assert [labels.get(label) for label in (ENFORCE, "of-migrate", "of-kubectl")] == ["privileged", "a", None]

    file = "clusters/talos/helmrelease/kube-system/cilium.yaml"
    home.git.commit({file: home.git.files[file].replace("7445", "7446")})
    wait_for("the owner's change of Cilium", lambda: values_of_cilium(home.target)["k8sServicePort"] == 7446)
    outdated_values = "clusters/talos/rebuild/values/kube-system.cilium.yaml"  # the page now saves those that run
    assert (removed_beside_the_platform(home), "7446" in (home.folder / "git" / file).read_text()) == ([outdated_values], True)
    page = finish(home)
    rebuild(home, page)
    assert [secret_on_talos(home, app, app) for app in ("blog", "wiki")] == ["canary-of-a-variable", "canary-of-helm-values"]
    assert secret_on_talos(home, "cert-manager", "acme-account", "tls.key") == "canary-of-the-account"
    home.wait_for_flux(home.target, home.git.commit({"README.md": "The new cluster follows Git."}))
    secrets = ["Secret cert-manager/acme-account", "Secret flux-system/flux-system", "Secret flux-system/sops-age"]
    assert page["needs"]["objects"] == ["Kustomization flux-system/blog", *secrets]


def test_home_with_argo_cd_is_rebuilt(tmp_path, installed, site, end_of_home):
    home = ArgoCdHome(tmp_path, installed, site, end_of_home, talos_is_empty=True)
    home.bootstrap()
    blog = home.repository.folder / "apps/blog/app.yaml"
    blog.write_text(blog.read_text().replace(IMAGE, PRIVILEGED))
    home.repository.commit()
    argocd.refresh(home.source)
    wait_for("the privileged blog", lambda: "privileged" in str(home.source.workloads("blog")))
    home.source.patch(f"{argocd.API}/applications/root", {"spec": yaml.safe_load(TOLERATES_A_PAUSE)})
    plan(home)
    assert "✖" not in home.advance_until("migrate git")
    home.commit_what_migrate_writes()
    home.do("advance task git-takes-over")
    assert set(argocd.applications(home.target)) == {"talos-root", "certs", "cilium", *home.apps}

    def sync_cilium():
        argocd.refresh(home.target)
        wait_for("the root's sync", lambda: "7446" in str(argocd.applications(home.target)["cilium"]["spec"]))
        home.target.patch(f"{argocd.API}/applications/cilium", {"operation": {"sync": {}}})
        wait_for("the owner's change of Cilium", lambda: values_of_cilium(home.target)["k8sServicePort"] == 7446)

    change_in_git(home, file := "talos-apps/application/argocd/cilium.yaml", "7445", "7446")
    sync_cilium()
    assert (removed_beside_the_platform(home), "7446" in (home.folder / "git" / file).read_text()) == ([], True)
    page = finish(home)
    rebuild(home, page, sync_cilium)
    assert ask("GET", "http://wiki.home.arpa/").content["says"] == sha256(INLINE_VALUE.encode()).hexdigest()
    assert page["needs"]["objects"] == ["Application argocd/certs", "Application argocd/wiki", "Secret argocd/argocd-secret", "Secret argocd/home"]
