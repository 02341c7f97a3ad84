"""Talos' own folder for Flux. tests/e2e/areas/gitops/test_git.py gives such a folder to the real controller."""

import shutil

import pytest
import yaml

from portkey_migrate.apps.gitops.flux.folder import FluxFolder
from portkey_migrate.apps.gitops.folder import FolderRequest, locate
from portkey_migrate.commands.session import git
from portkey_migrate.core.cluster.names import MADE_BY
from portkey_migrate.core.errors import Blocked, Usage
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.core.model.tasks import Commands
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from tests.support.flux_homes import flux_home, kustomization, release
from tests.support.manifests import claim, manifest, proposed, website, workload

CANARY = "canary-0f3a"


def folder_of(home, on_talos=(), **request):
    return FluxFolder(FolderRequest(proposed(home), ClusterObjects.from_manifests(on_talos), PlatformNames(), **request)).build()


def specs(folder):
    """The objects that the written kustomization.yaml lists, by name."""
    files = {path.removeprefix(f"{folder.location.path}/"): yaml.safe_load(text) for path, text in folder.files().items()}
    return {files[path]["metadata"]["name"]: files[path]["spec"] for path in files["kustomization.yaml"]["resources"] if "spec" in files[path]}


def deleted(spec):
    return [(patch["target"]["kind"], patch["target"].get("name")) for patch in spec.get("patches", ()) if "$patch: delete" in patch["patch"]]


def test_folder_has_the_apps_their_settings_and_its_own_root():
    written = specs(folder_of(flux_home()))
    assert set(written) == {"talos-root", "home", "settings", "mixed", "notes"}
    assert (written["talos-root"]["path"], written["talos-root"]["prune"]) == ("./clusters/talos", False)
    assert (written["notes"]["path"], written["notes"]["prune"]) == ("./apps/notes", True)


def test_only_dependencies_that_talos_has_stay():
    assert specs(folder_of(flux_home()))["notes"]["dependsOn"] == [{"name": "settings"}, {"name": "mixed"}]


def test_network_plugin_beside_an_app_is_neither_deployed_nor_waited_for():
    mixed = specs(folder_of(flux_home()))["mixed"]
    assert deleted(mixed) == [("HelmRelease", "cilium")]
    assert [check["name"] for check in mixed["healthChecks"]] == ["wiki"]
    assert yaml.safe_load(mixed["patches"][-1]["patch"]) == [{"op": "add", "path": "/spec/dependsOn", "value": []}]


def test_controllers_of_flux_are_not_named_as_left_on_k3s():
    labels = {"app.kubernetes.io/part-of": "flux"}
    controller = workload("Deployment/flux-system/source-controller", image="ghcr.io/fluxcd/source-controller:v1.6.2", labels=labels)
    assert [*folder_of(flux_home(beside_notes=[controller])).notes] == ["HelmRelease that Git deploys only on K3s"]


def test_kustomizations_that_stop_pruning_are_named():
    (advice,) = folder_of(flux_home()).advice
    assert "`prune: false`" in advice
    assert advice.endswith(": settings")


def test_what_git_deploys_only_on_k3s_is_named():
    assert folder_of(flux_home()).notes == {"HelmRelease that Git deploys only on K3s": ["cilium", "upgrades"]}


def installing(name, *options):
    command = ("helm", "upgrade", "--install", name, name, "--repo", "https://charts.example", "--namespace", name)
    return Task(name, "run", commands=Commands(((*command, "--values", f"k3s:release/{name}/{name}", *options),)))


def test_flux_takes_over_a_release_of_the_plan_with_its_overrides():
    folder = folder_of(flux_home(), tasks=[installing("upgrades", "--set-json", "service.loadBalancerIP=null")])
    (patch,) = specs(folder)["upgrades"]["patches"]
    assert yaml.safe_load(patch["patch"])["spec"] == {"values": {"service": {"loadBalancerIP": None}}}
    assert {"name": "upgrades"} in specs(folder)["notes"]["dependsOn"]
    assert "Secret/flux-system/charts-login" in map(str, folder.to_prepare)


def test_folder_replaces_the_patch_with_which_a_commit_has_left_a_setting_out():
    home = flux_home(beside_notes=[manifest("ClusterIssuer.cert-manager.io//acme")])
    assert deleted(specs(folder_of(home))["notes"]) == [("ClusterIssuer", None)]
    copies = Task("settings", "copy-settings", copies=("ClusterIssuer.cert-manager.io//acme",))
    assert specs(folder_of(home, tasks=[copies]))["notes"]["patches"] == []


def test_git_restores_no_old_backup_on_talos():
    restore = manifest("ReplicationDestination/notes/notes", {"restic": {"destinationPVC": "notes"}})
    assert deleted(specs(folder_of(flux_home(beside_notes=[restore])))["notes"]) == [("ReplicationDestination", None)]


def test_git_offers_no_folder_of_a_k3s_node_as_a_volume_on_talos():
    assert [kind for kind, _ in deleted(specs(folder_of(flux_home(beside_notes=claim("notes", "notes")[1:])))["notes"])] == ["PersistentVolume"]


def test_suspension_by_a_move_does_not_reach_git():
    assert "suspend" not in specs(folder_of(flux_home(suspend=True)))["notes"]


def test_app_that_is_not_committed_is_left_out_and_nothing_waits_for_it():
    written = specs(folder_of(flux_home(), waiting={"wiki"}))
    assert ("mixed" in written, written["notes"]["dependsOn"]) == (False, [{"name": "settings"}])


def test_no_patch_takes_out_what_flux_has_applied_on_talos():
    """Flux would prune it."""
    copy = kustomization("mixed", "./platform/mixed", [release("cilium")[0]])
    copy["metadata"]["annotations"][MADE_BY] = "pm-1"
    assert deleted(specs(folder_of(flux_home(), [copy]))["mixed"]) == []


def test_what_the_operator_deploys_on_talos_is_not_deployed_a_second_time():
    own = [manifest("GitRepository/flux-system/home"), manifest("ConfigMap/flux-system/settings"), manifest("Kustomization/flux-system/notes")]
    written = specs(folder_of(flux_home(), [kustomization("flux-system", "./clusters/talos", own)]))
    assert set(written) == {"talos-root", "settings", "mixed"}
    assert (written["talos-root"]["path"], deleted(written["settings"])) == ("./clusters/talos-apps", [("ConfigMap", None)])


def test_root_that_deploys_apps_itself_gets_another_name_and_deploys_no_kustomization():
    app = website("blog", "blog")
    folder = folder_of([*app, kustomization("flux-system", "./", [*app, manifest("Kustomization/flux-system/flux-system")])])
    assert deleted(specs(folder)["flux-system-talos"]) == [("Kustomization", None)]
    assert yaml.safe_load(folder.files()["talos/kustomization.yaml"])["resources"] == []


@pytest.mark.parametrize(
    "inline",
    [
        {"postBuild": {"substitute": {"PASSWORD": CANARY}}},
        {"patches": [{"target": {"kind": "HelmRelease"}, "patch": f"spec: {{values: {{password: {CANARY}}}}}"}]},
        {"commonMetadata": {"annotations": {"example.org/token": CANARY}}},
        {"images": [{"name": "notes", "newName": f"{CANARY}.example/notes"}]},
        {"fieldOfALaterVersion": CANARY},
    ],
)
def test_inline_values_stay_in_the_cluster_and_are_named(inline):
    folder = folder_of(flux_home(**inline))
    assert CANARY not in str(folder.files())
    assert folder.notes["inline settings that are only in the cluster, until you add them to these files"][0].startswith("notes (")
    assert "Kustomization/flux-system/notes" in map(str, folder.to_prepare)


@pytest.mark.parametrize("url", ["https://me:{}@git.example/home", "https://{}@git.example/home", "https://git.example/home?token={}"])
def test_token_in_the_address_of_the_repository_is_not_written(url):
    assert CANARY not in str(folder_of(flux_home(url=url.format(CANARY))).files())


def test_variables_that_are_only_a_name_or_a_size_are_written():
    variables = {"substitute": {"APP": "notes", "CAPACITY": "5Gi"}}
    assert specs(folder_of(flux_home(postBuild=variables)))["notes"]["postBuild"] == variables


def test_digest_changes_with_the_apps_and_not_with_a_suspension():
    assert folder_of(flux_home()).digest == folder_of(flux_home(suspend=True)).digest != folder_of(flux_home(), waiting={"notes"}).digest


@pytest.mark.parametrize(
    ("chosen", "root", "path"),
    [
        ("", "./clusters/home/", "clusters/talos"),
        ("", "k3s", "talos"),
        ("", "./", "talos/cluster"),
        ("", "../../k3s", "talos"),
        ("./new/", "k3s", "new"),
        ("k3s/new", "k3s", "k3s/new/cluster"),
    ],
)
def test_no_cluster_finds_the_files_by_itself(chosen, root, path):
    assert locate(chosen, root, [root]).path == path


@pytest.mark.parametrize("chosen", ["clusters/home", "clusters", "."])
def test_folder_from_which_a_cluster_deploys_is_refused(chosen):
    with pytest.raises(Blocked, match="a cluster deploys files from it"):
        locate(chosen, "clusters/home", ["./clusters/home"])


def test_second_run_removes_only_its_own_outdated_files(tmp_path):
    git.write(folder_of(flux_home()), tmp_path)
    own = tmp_path / "git/clusters/talos/mine.yaml"
    own.write_text("kind: Mine\n")
    page = git.write(folder_of(flux_home(), waiting={"notes"}), tmp_path)
    assert page.removed == ["clusters/talos/kustomization/flux-system/notes.yaml"]
    assert set(tmp_path.rglob("*.*")) == {own, *(tmp_path / "git" / path for path in page.files)}


def test_screen_says_that_files_are_current_and_how_to_remove_one(tmp_path):
    _, same, smaller = (str(git.write(folder_of(flux_home(), waiting=apps), tmp_path).blocks(wide=False)) for apps in ((), (), {"notes"}))
    assert ("all are up to date" in same, "rm -f" in same) == (True, False)
    assert "rm -f REPOSITORY/clusters/talos/kustomization/flux-system/notes.yaml" in smaller


@pytest.mark.parametrize("was_copied", [True, False])
def test_screen_removes_only_a_file_that_the_checkout_has(tmp_path, was_copied):
    (tmp_path / "checkout/.git").mkdir(parents=True)
    git.write(folder_of(flux_home()), tmp_path)
    if was_copied:
        shutil.copytree(tmp_path / "git", tmp_path / "checkout", dirs_exist_ok=True)
    page = git.write(folder_of(flux_home(), waiting={"notes"}), tmp_path)
    assert ("rm -f" in str(git.compared_with_checkout(page, str(tmp_path / "checkout")).blocks(wide=False))) == was_copied


def test_overrides_of_the_plan_are_not_taken_for_patches_of_the_owner():
    tasks = [installing("upgrades", "--set-json", "replicas=2")]
    folder = FluxFolder(FolderRequest(proposed(flux_home()), ClusterObjects.from_manifests(()), PlatformNames(), tasks=tasks))
    for moving in folder.moving.values():
        assert moving.beside(moving.manifest).patches_in_effect({"spec": folder.spec_of(moving)}) == []


def test_file_of_the_operator_is_not_replaced(tmp_path):
    own = tmp_path / "git/clusters/talos/kustomization.yaml"
    own.parent.mkdir(parents=True)
    own.write_text("kind: Mine\n")
    with pytest.raises(Usage, match=r"has not written git/clusters/talos/kustomization\.yaml"):
        git.write(folder_of(flux_home()), tmp_path)
    assert [file.read_text() for file in tmp_path.rglob("*.yaml")] == ["kind: Mine\n"]


def test_link_in_place_of_a_temporary_file_is_not_followed(tmp_path):
    other, link = tmp_path / "other", tmp_path / "git/clusters/talos/root.yaml.unfinished"
    other.write_text("unchanged")
    link.parent.mkdir(parents=True)
    link.symlink_to(other)
    git.write(folder_of(flux_home()), tmp_path)
    assert other.read_text() == "unchanged"
