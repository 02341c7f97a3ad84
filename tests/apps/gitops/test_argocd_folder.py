"""Talos' own folder for Argo CD. tests/e2e/areas/gitops/test_argocd_home.py gives such a folder to the real Argo CD."""

import json

import pytest

from portkey_migrate.apps.gitops.argocd.folder import build
from portkey_migrate.apps.gitops.folder import FolderRequest
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.core.model.tasks import Commands
from portkey_migrate.core.plan.commands import with_overrides
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from tests.support.manifests import assigned, manifest, proposed, website

URL, CANARY = "https://github.com/JohnDoe92/homelab-kubernetes-cluster", "ghp_0123456789abcdefghijklmnopqrstuvwxyzAB"


def application(name, deploys=None, **source):
    spec = {"project": "home", "source": {"repoURL": URL, "path": f"apps/{name}", **source}, "destination": {"name": "k3s", "namespace": name}}
    resource = deploys or {"group": "apps", "kind": "Deployment", "namespace": name, "name": name}
    return manifest(f"Application/argocd/{name}", spec, status={"resources": [resource]})


def parent(**source):
    return application("root", {"group": "argoproj.io", "kind": "Application", "namespace": "argocd", "name": "wiki"}, **source)


def generating(**git):
    return manifest("ApplicationSet/argocd/apps", {"generators": [{"matrix": {"generators": [{"git": {"repoURL": f"{URL}.git", **git}}]}}]})


def folder_of(*of_k3s, on_talos=(), git_folder="", **request):
    home = [*website("wiki", "wiki"), manifest("AppProject/argocd/home", {"sourceRepos": [URL]}), *of_k3s]
    return build(FolderRequest(proposed(home), ClusterObjects.from_manifests(on_talos), PlatformNames(git_folder=git_folder), **request))


def specs(folder):
    return {f"{found['kind']} {found['metadata']['name']}": found["spec"] for found in folder.objects}


def test_folder_has_the_apps_and_their_projects_and_names_the_rest():
    folder = folder_of(application("wiki"), application("cilium"), parent())
    assert set(specs(folder)) == {"AppProject home", "Application wiki"}
    assert specs(folder)["Application wiki"]["destination"] == {"server": "https://kubernetes.default.svc", "namespace": "wiki"}
    assert folder.notes == {"Application of K3s that Talos does not get, because the plan installs nothing with its values": ["cilium"]}


def test_application_with_only_a_route_of_an_app_is_written_once_that_has_moved():
    routes = application("routes", {"group": "networking.k8s.io", "kind": "Ingress", "namespace": "wiki", "name": "wiki"})
    assert ["Application routes" in specs(folder_of(application("wiki"), routes, waiting=apps)) for apps in ((), {"wiki"})] == [True, False]


def test_app_that_has_not_moved_is_left_out():
    assert specs(folder_of(application("wiki"), waiting={"wiki"})) == {}


def test_application_that_talos_has_from_its_own_git_is_left_out():
    assert "Application wiki" not in specs(folder_of(application("wiki"), on_talos=[application("wiki"), parent()]))


def test_talos_keeps_its_revision_while_k3s_is_frozen():
    frozen = {"targetRevision": "k3s-frozen"}
    folder = folder_of(application("wiki", **frozen), parent(**frozen), on_talos=[application("wiki", targetRevision="main")])
    assert [spec["source"]["targetRevision"] for spec in (folder.root["spec"], specs(folder)["Application wiki"])] == ["main", "main"]


def test_root_is_in_the_repository_of_the_owner():
    assert folder_of(application("wiki", repoURL="https://git.example/makers.git"), parent()).root["spec"]["source"]["repoURL"] == URL
    assert not folder_of(application("wiki", chart="wiki")).has_root


@pytest.mark.parametrize(
    "source",
    [
        {"helm": {"releaseName": "wiki", "valueFiles": ["home.yaml"], "values": ""}},
        {"plugin": {"name": "kustomize-with-helm"}},
        {"repoURL": "ssh://git@git.example:2222/home.git"},
        {"targetRevision": "5baed5604d2d0123456789abcdef0123456789ab"},
    ],
)
def test_source_without_secrets_is_written_as_it_is(source):
    original = application("wiki", **source)
    assert specs(folder_of(original))["Application wiki"]["source"] == original["spec"]["source"]


@pytest.mark.parametrize(
    "source",
    [
        {"helm": {"valuesObject": {"password": CANARY}}},
        {"helm": {"newField": CANARY}},
        {"helm": {"valueFiles": [f"https://git.example/values.yaml?token={CANARY}"]}},
        {"plugin": {"env": [{"name": "A", "value": CANARY}]}},
    ],
)
def test_file_without_its_inline_settings_names_no_cluster(source):
    folder, [(parent_field, [field])] = folder_of(application("wiki", **source)), source.items()
    assert CANARY not in str(folder.files())
    assert specs(folder)["Application wiki"]["source"] == {"repoURL": URL, "path": "apps/wiki", parent_field: {}}
    assert specs(folder)["Application wiki"]["destination"] == {"namespace": "wiki"}
    assert [*folder.notes.values()] == [[f"wiki (source.{parent_field}.{field}, destination.server)"]]


def with_source(original, **source):
    original["spec"]["sources"] = [original["spec"].pop("source"), {"repoURL": URL, **source}]
    return original


def test_list_of_sources_with_inline_values_is_left_out_as_a_whole():
    folder = folder_of(with_source(application("wiki", helm={"values": "pin: 4711"}), ref="values"))
    assert specs(folder)["Application wiki"] == {"project": "home", "destination": {"namespace": "wiki"}}


def test_application_that_the_root_has_created_without_its_values_gets_no_cluster_later():
    original = application("wiki", helm={"values": "pin: 4711"})
    assert specs(folder_of(original, on_talos=folder_of(original).objects))["Application wiki"]["destination"] == {"namespace": "wiki"}


def test_no_file_takes_away_the_values_of_an_earlier_file():
    own = application("wiki", helm={"values": "pin: 4711"})
    own["metadata"]["annotations"]["kubectl.kubernetes.io/last-applied-configuration"] = json.dumps(own)
    folder = folder_of(application("wiki"), on_talos=[own])
    assert (list(specs(folder)), [*folder.notes.values()]) == (["AppProject home"], [["Application wiki"]])


@pytest.mark.parametrize("login", [f"john:{CANARY}", CANARY])
def test_application_with_a_login_in_its_url_is_named_and_not_written(login):
    folder = folder_of(application("wiki", repoURL=f"https://{login}@git.example/home.git"))
    assert CANARY not in str(folder.files())
    assert [*folder.notes.values()] == [["Application wiki"]]


@pytest.mark.parametrize(
    "spec",
    [{"template": application("any", helm={"values": "pin: 4711"})}, {"templatePatch": "4711"}, {"generators": [{"list": {"elements": [CANARY]}}]}],
)
def test_application_set_with_inline_values_is_named_and_not_written(spec):
    generator = manifest("ApplicationSet/argocd/apps", spec)
    folder = folder_of(application("wiki"), on_talos=[generator, manifest("Application/argocd/wiki", application("wiki")["spec"], owner=generator)])
    assert (list(specs(folder)), [*folder.notes.values()]) == (["AppProject home"], [["ApplicationSet apps"]])


def test_root_deletes_nothing_and_leaves_a_pause_alone():
    spec = folder_of(application("wiki")).root["spec"]
    assert spec["syncPolicy"] == {"automated": {"selfHeal": True}, "syncOptions": ["RespectIgnoreDifferences=true"]}
    assert [rule["jsonPointers"] for rule in spec["ignoreDifferences"]] == [["/spec/syncPolicy/automated"]]


def installing(overrides, *options):
    command = ("helm", "upgrade", "--install", "certs", "cert-manager", *options, "--values", "k3s:Application/argocd/certs")
    return [Task("install-certs", "run", commands=Commands(with_overrides((command,), overrides)))]


def test_platform_without_inline_values_has_the_overrides_in_its_file():
    certs = with_source(application("certs", helm={"valueFiles": ["$values/certs.yaml"]}), ref="values")
    folder = folder_of(application("wiki"), certs, tasks=installing({"loadBalancerIP": None}, "--values", "{repo}/certs.yaml"))
    assert specs(folder)["Application certs"]["sources"][0]["helm"]["values"] == "loadBalancerIP: null\n"
    assert folder.notes == {}


def test_platform_with_inline_values_is_copied_before_its_file_applies():
    folder = folder_of(application("wiki"), application("certs", helm={"values": "pin: s3cret"}), tasks=installing({"installCRDs": True}))
    assert "s3cret" not in str(folder.files())
    assert (specs(folder)["Application certs"]["destination"], folder.to_prepare) == ({"namespace": "certs"}, (("Application", "argocd", "certs"),))


@pytest.mark.parametrize(
    ("certs", "tasks", "reason"),
    [
        (application("certs"), (), "installs nothing"),
        (application("certs", parent()["status"]["resources"][0]), installing({}), "deploys more"),
        (application("certs", {"kind": "ConfigMap", "namespace": "certs", "name": "old"}), installing({}), "deploys more"),
        (with_source(application("certs"), path="pools"), installing({}), "deploys more"),
        (application("certs"), installing({}, "--set", "replicas=0"), "its task"),
        (application("certs"), installing({"args[1]": "--insecure"}), "its task"),
        (application("certs", helm={"releaseName": "other"}), installing({}), "its task"),
        (application("certs", helm={"values": "loadBalancerIP: 192.0.2.1"}), installing({}), "an address"),
        (application("certs", helm={"values": "{"}), installing({}), "cannot be read"),
    ],
)
def test_platform_that_differs_from_what_the_plan_installs_is_named_and_not_started(certs, tasks, reason):
    home = [*website("wiki", "wiki"), application("wiki"), certs, manifest("ConfigMap/certs/old")]
    assignment = assigned(home, {"wiki": {}}, gitops="argocd", leave_behind={"objects": ["ConfigMap/certs/old"]})
    folder = build(FolderRequest(assignment, ClusterObjects.from_manifests(()), PlatformNames(), tasks=tasks))
    assert (list(specs(folder)), folder.to_prepare) == (["Application wiki"], ())
    assert [names for note, names in folder.notes.items() if reason in note] == [["certs"]]


@pytest.mark.parametrize(
    ("deployer", "top"),
    [
        (generating(directories=[{"path": "apps/*"}]), "talos-apps"),
        (generating(directories=[{"path": "*"}]), ".talos-apps"),
        (generating(directories=[{"path": "*/*"}]), ".talos-apps"),
        (generating(files=[{"path": "**/config.json"}]), "talos-apps"),
        (parent(path="."), "talos-apps"),
        (parent(path="./talos-apps/k3s"), ".talos-apps"),
        (parent(path=".", directory={"recurse": True, "exclude": "talos-apps/*"}), "talos-apps"),
    ],
)
def test_folder_is_where_k3s_does_not_look(deployer, top):
    assert folder_of(application("wiki"), deployer).location.path == top


@pytest.mark.parametrize(
    ("deployer", "chosen"),
    [
        (parent(path=".", directory={"recurse": True}), ""),
        (generating(files=[{"path": "**/kustomization.yaml"}]), ""),
        (generating(directories=[{"path": "apps/*"}]), "apps/talos"),
    ],
)
def test_folder_that_k3s_would_deploy_is_refused(deployer, chosen):
    with pytest.raises(Blocked, match=f"{deployer['metadata']['name']} would deploy"):
        folder_of(application("wiki"), deployer, git_folder=chosen)
