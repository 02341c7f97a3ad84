"""An inline setting is written into Talos' folder if the last commit of the checkout has it unencrypted. The real `git` reads that commit."""

import json
import subprocess
from functools import partial

import pytest
import yaml

from portkey_migrate.apps.gitops.argocd.inline import has_inline_settings
from portkey_migrate.apps.gitops.repository import Checkout
from portkey_migrate.systems.local.real import RealRun
from tests.apps.gitops import test_argocd_folder as argocd
from tests.apps.gitops import test_flux_folder as flux
from tests.support.flux_homes import flux_home

pytestmark = pytest.mark.world("subprocess")
CANARY = "canary-51c"
VALUES = {"host": "wiki.home.arpa", "replicas": 2, "ingress": {"enabled": True}, "env": [{"name": "MODE", "value": "quiet"}]}


@pytest.fixture
def checkout(tmp_path):
    def make(files, remote=""):
        git = partial(subprocess.run, cwd=tmp_path, check=True, capture_output=True)
        git(["git", "init"])
        for name, content in files.items():
            (tmp_path / name).write_text(content if isinstance(content, str) else yaml.safe_dump(content))
        git(["git", "add", "--all"])
        git(["git", "-c", "user.name=owner", "-c", "user.email=owner@home.arpa", "commit", "--allow-empty", "--message=Add the home"])
        if remote:
            git(["git", "remote", "add", "origin", remote])
        return Checkout(str(tmp_path), RealRun())

    return make


def written(folder, name="wiki"):
    return yaml.safe_load(folder.files()[f"talos-apps/application/argocd/{name}.yaml"])


@pytest.mark.parametrize(
    "source",
    [
        {"helm": {"valuesObject": VALUES}},
        {"helm": {"values": "# why\nreplicas: 2\n"}},
        {"helm": {"parameters": [{"name": "ingress.enabled", "value": "true"}]}},
        {"helm": {"valuesObject": {"existingSecret": "wiki", "clientSecret": "${from-a-secret}"}}},
        {"kustomize": {"patches": [{"patch": "- op: remove\n  path: /spec/replicas\n"}]}},
    ],
)
def test_application_in_the_repository_gets_a_complete_file(checkout, source):
    original = argocd.application("wiki", **source)
    folder = argocd.folder_of(original, checkout=checkout({"wiki.yaml": original}, remote="git@github.com:JohnDoe92/homelab-kubernetes-cluster.git"))
    spec = written(folder)["spec"]
    assert (spec["source"], "server" in spec["destination"], folder.notes, folder.advice) == (original["spec"]["source"], True, {}, ())


def test_values_of_the_platform_are_written_as_yaml_with_the_overrides(checkout):
    helm = {"values": yaml.safe_dump(VALUES), "parameters": [{"name": "service.loadBalancerIP", "value": "192.0.2.1"}]}
    certs = argocd.application("certs", helm=helm)
    request = {"tasks": argocd.installing({"service.loadBalancerIP": None, "installCRDs": True}), "checkout": checkout({"certs.yaml": certs})}
    folder = argocd.folder_of(argocd.application("wiki"), certs, **request)
    assert yaml.safe_load(written(folder, "certs")["spec"]["source"]["helm"]["values"]) == {**VALUES, "installCRDs": True}
    assert argocd.folder_of(argocd.application("wiki"), certs, on_talos=[written(folder, "certs")], **request).digest == folder.digest


def test_chart_that_renders_applications_counts_with_its_values(checkout):
    template = """\
{{- if .Values.enabled }}
kind: Application
spec:
  source:
    helm:
      valuesObject:
        host: wiki.{{ .Values.home.domain }}
        title: {{ .Values.title | quote }}
{{- end }}
"""
    repository = checkout({"wiki.yaml": template, "values.yaml": {"home": {"domain": "home.arpa"}, "title": "Our wiki"}})
    for title, is_written in (("Our wiki", True), (CANARY, False), ("home.arpa", False)):
        original = argocd.application("wiki", helm={"valuesObject": {"host": "wiki.home.arpa", "title": title}})
        assert (not argocd.folder_of(original, checkout=repository).notes) == is_written


@pytest.mark.parametrize(
    ("files", "helm"),
    [
        ({"a.yaml": {"password": "ENC[AES256_GCM,data:a,type:str]", "sops": {}}}, {"valuesObject": {"password": CANARY}}),
        ({"a.yaml": {"user": CANARY, "password": "<path:vault#wiki>"}}, {"valuesObject": {"password": CANARY}}),
        ({"a.yaml": {"name": "user", "value": CANARY}, "b.yaml": {"token": ""}}, {"parameters": [{"name": "token", "value": CANARY}]}),
        ({"a.yaml": {"replicas": 2}}, {"values": f"# {CANARY}\nreplicas: 2\n"}),
        ({"a.yaml": {"users": {"admin": True}}}, {"valuesObject": {"users": {CANARY: {"admin": True}}}}),
        ({"a.yaml": "password: {{ .Values.password }}"}, {"valuesObject": {"password": CANARY}}),
        ({".gitignore": "plain.yaml", "plain.yaml": {"password": CANARY}}, {"valuesObject": {"password": CANARY}}),
    ],
)
def test_decrypted_value_reaches_no_file(checkout, files, helm):
    folder = argocd.folder_of(argocd.application("wiki", helm=helm), checkout=checkout(files))
    assert (CANARY in str(folder), "server" in written(folder)["spec"]["destination"]) == (False, False)


def test_file_that_is_decrypted_only_in_the_working_tree_does_not_count(checkout, tmp_path):
    repository = checkout({"a.yaml": "\0GITCRYPT"})
    (tmp_path / "a.yaml").write_text(f"password: {CANARY}")
    assert not repository.values(argocd.URL).has("password", CANARY)


def test_checkout_of_another_repository_does_not_count(checkout):
    original = argocd.application("wiki", helm={"valuesObject": {"password": CANARY}})
    folder = argocd.folder_of(original, checkout=checkout({"wiki.yaml": original}, remote="https://git.example/private.git"))
    assert (CANARY in str(folder), "has no remote with the name" in folder.advice[0]) == (False, True)


def test_owner_is_told_what_keeps_the_values_out(tmp_path):
    original = argocd.application("wiki", helm={"valuesObject": VALUES})
    assert "the setting `repo` names no checkout" in argocd.folder_of(original).advice[0]
    assert "Git reports for" in argocd.folder_of(original, checkout=Checkout(str(tmp_path / "gone"), RealRun())).advice[0]


def test_annotations_of_the_owner_stay_but_no_wave_holds_the_root_up(checkout):
    original = argocd.application("wiki")
    original["metadata"]["annotations"] = {"notifications.argoproj.io/subscribe.ntfy": "home", "argocd.argoproj.io/sync-wave": "3"}
    repository = checkout({"wiki.yaml": original})
    original["metadata"]["annotations"]["example.org/token"] = CANARY
    assert written(argocd.folder_of(original, checkout=repository))["metadata"]["annotations"] == {"notifications.argoproj.io/subscribe.ntfy": "home"}


def test_rebuild_saves_no_application_whose_file_is_complete():
    on_talos = argocd.application("wiki", helm={"valuesObject": VALUES})
    assert has_inline_settings(on_talos)
    on_talos["metadata"]["annotations"]["kubectl.kubernetes.io/last-applied-configuration"] = json.dumps(on_talos)
    assert not has_inline_settings(on_talos)


def test_kustomization_gets_its_plain_settings_and_not_a_substituted_secret(checkout):
    patches = [{"target": {"kind": "Deployment"}, "patch": "- op: add\n  path: /metadata/labels/site\n  value: %s\n"}]
    in_git = {"patches": patches, "postBuild": {"substitute": {"HOST": "notes.${DOMAIN}", "PASSWORD": "${NOTES_PASSWORD}"}}}
    files = {"ks.yaml": yaml.safe_dump(in_git).replace("%s", "${DOMAIN}"), "settings.yaml": {"data": {"DOMAIN": "home.arpa"}}}
    files["secrets.sops.yaml"] = {"stringData": {"NOTES_PASSWORD": "ENC[AES256_GCM,data:a,type:str]"}}
    patches = [{**patches[0], "patch": patches[0]["patch"] % "home.arpa"}]
    home = flux_home(patches=patches, postBuild={"substitute": {"HOST": "notes.home.arpa", "PASSWORD": CANARY}})
    folder = flux.folder_of(home, checkout=checkout(files, remote="https://git.example/home.git"))
    spec = flux.specs(folder)["notes"]
    assert (spec["patches"], spec["postBuild"]) == (patches, {"substitute": {"HOST": "notes.home.arpa"}})
    assert (CANARY in str(folder), "notes (PASSWORD)" in str(folder.notes)) == (False, True)
