"""A home with the real Argo CD and Ceph goes from `migrate init` to `migrate finish`. vaultwarden keeps its RBD image."""

import json
from contextlib import ExitStack, contextmanager
from hashlib import sha256

import pytest
import yaml

from tests.e2e import nas
from tests.e2e.argocd_home import APPS, ArgoCdHome
from tests.e2e.judge.users import ask
from tests.e2e.site import argocd
from tests.e2e.site.waiting import wait_for
from tests.support.lab_operator import encodings

pytestmark = pytest.mark.for_releases

BLOCKED = 3
INLINE_VALUE = "canary-of-helm-values"
TOLERATES_A_PAUSE = """
ignoreDifferences: [{group: argoproj.io, kind: Application, jsonPointers: [/spec/syncPolicy/automated]}]
syncPolicy: {syncOptions: [RespectIgnoreDifferences=true]}
"""


@pytest.fixture
def argocd_home(tmp_path, installed, site):
    with ExitStack() as stack:
        yield ArgoCdHome(tmp_path, installed, site, stack)


def nodes(home):
    return {app: home.served_by(f"http://{app}.home.arpa/") for app in APPS}


def automated(cluster):
    return {name for name, application in argocd.applications(cluster).items() if "automated" in application["spec"].get("syncPolicy", {})}


def clients_of_the_image(home):
    [image] = home.ceph.rbd("list")
    return [watcher["address"].partition(":")[0] for watcher in home.ceph.rbd("status", image)["watchers"]]


def change_in_git(home, path, old, new):
    file = home.repository.folder / path
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new))
    home.commit()


@contextmanager
def broken_chart(home):
    file = home.repository.folder / "charts/wiki/templates/broken.yaml"
    file.write_text('{{ fail "this chart is broken" }}')
    home.commit()
    yield
    file.unlink()
    home.commit()


def advance_until(home, is_reached):
    assert any(is_reached(home.do("advance --once")) for _ in range(20))


def plan(home):
    home.bootstrap()
    home.start_users()
    home.list_on_talos("blog")
    home.init()


def prepare_argo_cd(home):
    home.commit(home.folder / "git")
    advance_until(home, lambda _: "wiki" in argocd.applications(home.target))
    assert (automated(home.source), automated(home.target)) == ({"root", "certs", *APPS}, set())
    assert [home.target.workloads(app) for app in APPS] == [[], [], []]
    with broken_chart(home):
        refusal = home.migrate("preflight", status=BLOCKED)
    assert "this chart is broken" in refusal
    assert "Application root on K3s would revert a sync pause of wiki" in refusal
    assert INLINE_VALUE not in refusal
    home.source.patch(f"{argocd.API}/applications/root", {"spec": yaml.safe_load(TOLERATES_A_PAUSE)})


def move_all_apps(home):
    advance_until(home, lambda printed: "app/wiki is prepared" in printed)
    home.do("advance app wiki --to protected")
    with broken_chart(home):
        assert "this chart is broken" in home.do("advance app wiki --to committed", status=None)
    advance_until(home, lambda _: automated(home.target) == {*APPS})
    assert nodes(home) == dict.fromkeys(APPS, "loft")
    assert clients_of_the_image(home) == [home.target.machine.address]
    assert home.faults() == []


def let_git_take_over(home):
    home.commit_what_migrate_writes()
    home.advance_until("task/git-takes-over is done")
    assert automated(home.source) == {"root", "certs"}


def assert_that_files_leave_inline_values_alone(home):
    def annotations():
        return home.target.get("/apis/apps/v1/namespaces/edge/deployments/certs")["metadata"]["annotations"]

    file = home.repository.folder / "talos-apps/application/argocd/certs.yaml"
    manifest = yaml.safe_load(file.read_text())
    manifest["spec"]["source"]["helm"] = {"parameters": [{"name": "greeting", "value": "from-git"}]}
    file.write_text(yaml.safe_dump(manifest))
    home.commit()
    wait_for("the platform's new value", lambda: "from-git" in annotations()["values"])
    assert json.loads(annotations()["values"]) == {"greeting": "from-git", "service": {"port": 81}}
    home.commit(home.folder / "git")
    wait_for("the platform's earlier values", lambda: "from-git" not in annotations()["values"])
    assert json.loads(annotations()["values"]) == {"service": {"port": 81}}
    assert annotations()["token"] == sha256(INLINE_VALUE.encode()).hexdigest()


def take_vaultwarden_back(home):
    assert "git-does-not-deploy-the-app" in home.do("rollback app vaultwarden --to planned", status=BLOCKED)
    # The root applies the Application again, and Git has automatic sync for it.
    change_in_git(home, "talos-apps/application/argocd/vaultwarden.yaml", "\nspec:\n", "\nspec:\n  revisionHistoryLimit: 3\n")
    wait_for("the root's sync", lambda: "revisionHistoryLimit" in argocd.applications(home.target)["vaultwarden"]["spec"])
    assert "vaultwarden" not in automated(home.target)
    home.commit_what_migrate_writes()
    home.do("rollback app vaultwarden --to planned")
    home.commit()
    assert nodes(home) == {"blog": "loft", "vaultwarden": "porch", "wiki": "loft"}
    assert home.target.get("/api/v1/persistentvolumes")["items"] == []
    assert clients_of_the_image(home) == [home.source.machine.address]
    assert home.faults() == []


def move_vaultwarden_again(home):
    home.do("advance app vaultwarden --to protected")
    home.do("advance app vaultwarden --to committed")
    home.commit_what_migrate_writes()
    home.do("advance task git-takes-over")


def finish(home):
    home.site.set_addresses([f"{app}.home.arpa" for app in APPS], home.target.machine.address)
    advance_until(home, lambda output: "migrate finish" in output)
    assert "source.helm.parameters" in home.do("finish -o wide")
    home.source.stop()
    assert home.faults() == []


def assert_that_talos_follows_git(home):
    change_in_git(home, "apps/blog/app.yaml", "hello", "after K3s")
    wait_for("the new blog", lambda: ask("GET", "http://blog.home.arpa/").content.get("says") == "after K3s")
    wait_for("all Applications", lambda: argocd.synced(home.target) == automated(home.target) == {"talos-root", "certs", *APPS})
    from_git = {(entry["kind"], entry["name"]) for entry in argocd.applications(home.target)["talos-root"]["status"]["resources"]}
    assert from_git >= {("Application", "talos-root"), ("Application", "vaultwarden"), ("ApplicationSet", "apps"), ("AppProject", "home")}
    assert ask("GET", "http://wiki.home.arpa/").content["says"] == sha256(INLINE_VALUE.encode()).hexdigest()
    assert clients_of_the_image(home) == [home.target.machine.address]
    assert list(home.judge.faulty_writes()) == []


def assert_that_a_file_alone_cannot_sync(home):
    def status():
        return argocd.applications(home.target).get("wiki", {}).get("status", {})

    home.target.request("DELETE", f"{argocd.API}/applications/wiki")
    home.commit()
    wait_for("Argo CD's refusal", lambda: "InvalidSpecError" in str(status().get("conditions")))
    home.target.patch(f"{argocd.API}/applications/wiki", {"operation": {"sync": {}}})
    wait_for("the end of the sync", lambda: status().get("operationState", {}).get("finishedAt"))
    assert status()["operationState"]["phase"] != "Succeeded"
    assert sha256(INLINE_VALUE.encode()).hexdigest() in str(home.target.get("/apis/apps/v1/namespaces/wiki/deployments/wiki")["spec"])


def assert_that_no_file_has_a_secret(home):
    canaries = [*encodings(INLINE_VALUE), *encodings(argocd.PASSWORD)]
    assert [file for file in home.folder.rglob("*") if file.is_file() and any(canary in file.read_bytes() for canary in canaries)] == []


def test_talos_runs_the_home_from_the_same_git_and_the_same_image(argocd_home):
    plan(argocd_home)
    prepare_argo_cd(argocd_home)
    move_all_apps(argocd_home)
    let_git_take_over(argocd_home)
    assert_that_files_leave_inline_values_alone(argocd_home)
    take_vaultwarden_back(argocd_home)
    move_vaultwarden_again(argocd_home)
    assert_that_no_file_has_a_secret(argocd_home)
    finish(argocd_home)
    assert_that_talos_follows_git(argocd_home)
    assert_that_a_file_alone_cannot_sync(argocd_home)


def test_routes_to_a_nas_move_with_their_own_application_or_before_that_of_an_app(argocd_home, guest):
    home = argocd_home
    beside_blog = "http://files.home.arpa/"
    objects = "---".join(nas.MANIFEST.read_text().split("---")[1:])  # Argo CD creates the namespaces
    home.bootstrap()
    (home.repository.folder / "apps/nas").mkdir()
    (home.repository.folder / "apps/nas/app.yaml").write_text(objects)
    (home.repository.folder / "apps/blog/files.yaml").write_text(objects.replace("namespace: nas", "namespace: blog").replace("nas", "files"))
    home.commit()
    home.source.kubectl("annotate", "applicationset/apps", "--namespace=argocd", "--overwrite", "argocd.argoproj.io/application-set-refresh=true")
    with nas.switched_on(guest):
        wait_for("the routes on K3s", lambda: all(nas.answers_through(home.source, url) for url in (nas.URL, beside_blog)))
        home.init()
        advance_until(home, lambda _: {home.reports.apps()[app]["state"] for app in ("external-nas", "files")} == {"committed"})
        home.do("advance app blog --to protected")
        home.do("advance app blog --to committed")
        assert automated(home.target) == {"nas", "blog"}
        assert all(nas.answers_through(home.target, url) for url in (nas.URL, beside_blog))
        home.do("rollback app external-nas --to planned")
        home.do("rollback app blog --to planned")
        wait_for("the end of the route on Talos", lambda: not nas.answers_through(home.target))
        assert nas.answers_through(home.target, beside_blog)
        assert nas.answers_through(home.source)
