"""The platform in Talos' folder, for both engines. tests/e2e/areas/gitops/test_rebuild.py gives such folders to the real ones."""

import json

import pytest
import yaml

from portkey_migrate.apps.platform.installed import release_of
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.tasks import Commands
from portkey_migrate.inspection.workloads.pod_security import ENFORCE
from portkey_migrate.systems import helm
from portkey_migrate.systems.kube.helm_values import ChartValues
from tests.apps.gitops import test_argocd_folder as argocd
from tests.apps.gitops import test_flux_folder as flux
from tests.support.flux_homes import flux_home
from tests.support.manifests import manifest, of_kustomization

INSTALL = "helm upgrade --install metrics oci://charts.example/all/server --version 1.0.0 --namespace=tools --set-json port=1"
RUNNING = ChartValues({"port": 1}, "server", "1.2.0")


def written(command=INSTALL, running=RUNNING, on_talos=(), apis=("helm.toolkit.fluxcd.io/v2",)):
    """The specs that both folders have for the release, by their kind."""
    installation = helm.installation(command.split())
    request = {"releases": {installation.key: release_of(installation, running, "")}, "on_talos": on_talos, "apis": apis}
    objects = (*flux.folder_of(flux_home(), **request).objects, *argocd.folder_of(argocd.application("wiki"), **request).objects)
    return {found["kind"]: found["spec"] for found in objects if found["metadata"]["name"].startswith("metrics")}


def test_chart_of_the_plan_is_described_as_it_runs():
    specs = written()
    assert specs["HelmRepository"] == {"interval": "1h", "url": "oci://charts.example/all", "type": "oci"}
    assert (specs["HelmRelease"]["chart"]["spec"]["version"], specs["HelmRelease"]["values"]) == ("1.2.0", {"port": 1})
    source = {"repoURL": "charts.example/all", "chart": "server", "targetRevision": "1.2.0", "helm": {"valuesObject": {"port": 1}}}
    assert (specs["Application"]["source"], "automated" in specs["Application"]["syncPolicy"]) == (source, False)


@pytest.mark.parametrize(
    "case",
    [
        {"running": None},
        {"running": RUNNING._replace(values={"port": 2})},
        {"command": f"{INSTALL} --post-renderer ./own"},
        {"command": f"{INSTALL} --set server.replicas=0"},
        {"command": INSTALL.replace("oci://charts.example", "{repo}")},
        {"on_talos": [manifest("HelmRelease/tools/own", {"releaseName": "metrics"}), argocd.application("metrics")]},
    ],
)
def test_release_stays_with_helm_if_a_file_would_change_it(case):
    assert written(**case) == {}


def test_values_that_the_owner_has_changed_in_git_stay():
    root = argocd.application("talos-root", {"group": "argoproj.io", "kind": "Application", "name": "metrics"})
    edited = json.loads(json.dumps(written()).replace('"port": 1', '"port": 2'))
    from_git = {"kubectl.kubernetes.io/last-applied-configuration": json.dumps({"spec": edited["Application"]})}
    application = manifest("Application/argocd/metrics", edited["Application"] | {"info": ["set by hand"]}, annotations=from_git)
    release = manifest("HelmRelease/tools/metrics", edited["HelmRelease"] | {"suspend": True}, **of_kustomization("talos-root"))
    assert written(running=RUNNING._replace(values={"port": 2}), on_talos=[release, application, root]) == edited != written()


def test_flux_before_2_3_gets_no_release():
    assert set(written(apis=["helm.toolkit.fluxcd.io/v2beta2"])) == {"Application"}


def test_namespace_in_the_owners_git_gets_its_profile():
    folder = flux.folder_of(flux_home(beside_notes=[manifest("Namespace//notes")]), profiles={"notes": "privileged"})
    (patch,) = flux.specs(folder)["notes"]["patches"]
    assert (patch["target"]["name"], yaml.safe_load(patch["patch"])["metadata"]["labels"]) == ("notes", {ENFORCE: "privileged"})


@pytest.mark.parametrize(("override", "is_written"), [("extraObjects=null", True), ("service.loadBalancerIP=null", False)])
def test_argo_cd_follows_git_if_the_plan_takes_its_generator_out(override, is_written):
    generator = {"group": "argoproj.io", "kind": "ApplicationSet", "namespace": "argocd", "name": "all"}
    command = f"helm upgrade --install argocd argo/argo-cd --values k3s:Application/argocd/argocd --set-json {override}"
    home = (argocd.application("wiki"), argocd.application("argocd", generator), manifest("ApplicationSet/argocd/all"))
    folder = argocd.folder_of(*home, tasks=[Task("argocd", "run", commands=Commands((tuple(command.split()),)))])
    assert ("Application argocd" in argocd.specs(folder)) == is_written
