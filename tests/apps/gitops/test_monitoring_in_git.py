"""GitOps takes over the monitoring and a home without apps, and gets no value that served only the migration."""

from dataclasses import replace

import pytest
import yaml

from portkey_migrate.apps.fence import ReleaseFence
from portkey_migrate.apps.gitops.argocd.engine import ArgoCd, PauseSync, ResumeSync
from portkey_migrate.apps.gitops.argocd.folder import build
from portkey_migrate.apps.gitops.flux.engine import Flux
from portkey_migrate.apps.gitops.flux.steps import ResumeFlux, SuspendFlux
from portkey_migrate.apps.gitops.folder import FolderRequest
from portkey_migrate.apps.platform.temporary_values import REMOVE_ZERO_REPLICAS_TASK, installed_apps_are_committed, lasting_tasks
from portkey_migrate.core.cluster.names import AUTOMATED
from portkey_migrate.core.model import Change, Observation, Task
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.inventory import SharedDeployer
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.core.recipes import applicable
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.systems import helm
from portkey_migrate.systems.kube.helm_values import ChartValues
from tests.apps.gitops import test_argocd_folder as argocd
from tests.apps.gitops import test_flux_folder as flux
from tests.apps.gitops.test_argocd_takeover import context_of
from tests.planning.test_components import application as deploying
from tests.planning.test_components import plan_of
from tests.planning.test_platform import home_with
from tests.support.flux_homes import kustomization, release
from tests.support.manifests import manifest, proposed, workload
from tests.support.vaultwarden import clusters

__all__ = ["clusters"]

ZERO = ("--set", "alertmanager.alertmanagerSpec.replicas=0")
ALERTS = {"group": "monitoring.coreos.com", "kind": "Alertmanager", "namespace": "certs", "name": "main"}


def argo_cd_folder(*home, **request):
    return build(FolderRequest(proposed(home), ClusterObjects.from_manifests(()), PlatformNames(), **request))


def test_git_gets_the_overrides_of_a_task_without_its_0_replicas():
    overrides = {"prometheus.servicemonitor.enabled": False, "crds.enabled": False}
    (task,) = lasting_tasks(argocd.installing(overrides, *ZERO))
    (installation,) = helm.installations(task.commands.run)
    assert (installation.overrides, installation.values_of("--set")) == (overrides, [])


def test_task_repeats_only_the_installation_with_0_replicas_and_without_them():
    (stopped,), (other,) = argocd.installing({"a": 1}, *ZERO), [flux.installing("edge")]
    runs = tuple((task.name, task.commands.run) for task in (stopped, other))
    _, step = REMOVE_ZERO_REPLICAS_TASK.forward(Task("remove-zero-replicas", "", runs=runs), None)["done"]
    assert helm.installations(step.run) == helm.installations(argocd.installing({"a": 1})[0].commands.run)


def test_helm_does_not_start_an_app_that_is_still_on_k3s():
    context = context_of()
    apps = {name: replace(app, installed=True) for name, app in context.plan.apps.items()}
    assert installed_apps_are_committed(replace(context, plan=replace(context.plan, apps=apps))).verdict == "block"


def monitoring_by_argo_cd(*, is_waiting=False):
    """The move of its app has paused the Application on K3s."""
    home = (argocd.application("certs", ALERTS), manifest("Alertmanager/certs/main"))
    (name,) = proposed(home).apps
    policies = {"Application/argocd/certs": {"prune": True}}
    waiting = {name} if is_waiting else ()
    return argo_cd_folder(*home, installed={name}, waiting=waiting, tasks=lasting_tasks(argocd.installing({}, *ZERO)), policies=policies)


def test_argo_cd_takes_the_monitoring_over_with_its_sync_and_without_overrides():
    folder = monitoring_by_argo_cd()
    spec = argocd.specs(folder)["Application certs"]
    assert (spec["syncPolicy"], "helm" in spec["source"]) == ({"automated": {"prune": True}}, False)
    assert folder.to_prepare == (("Application", "argocd", "certs"),)


def test_argo_cd_does_not_get_a_monitoring_that_is_still_on_k3s():
    assert monitoring_by_argo_cd(is_waiting=True) is None


def monitoring_by_flux(*, is_waiting=False, on_talos=()):
    helm_release, operator = release("stack", "prometheus-operator")
    alerts = manifest("Alertmanager/stack/main", labels=operator["metadata"]["labels"])
    repository = manifest("GitRepository/flux-system/home", {"url": "https://git.example/home"})
    home = [helm_release, operator, alerts, repository, kustomization("monitoring", "./monitoring", [helm_release], suspend=True)]
    names = set(proposed(home).apps)
    tasks = lasting_tasks([flux.installing("stack", *ZERO)])
    return flux.folder_of(home, on_talos, installed=names, waiting=names if is_waiting else (), tasks=tasks)


def test_flux_takes_the_monitoring_over_although_its_move_has_suspended_it():
    spec = flux.specs(monitoring_by_flux())["monitoring"]
    assert ("suspend" in spec, flux.deleted(spec), "replicas" in yaml.safe_dump(spec)) == (False, [], False)


def test_flux_does_not_get_a_monitoring_that_is_still_on_k3s_and_does_not_uninstall_one():
    assert monitoring_by_flux(is_waiting=True) is None
    assert flux.deleted(flux.specs(monitoring_by_flux(is_waiting=True, on_talos=release("stack")[:1]))["monitoring"]) == []


@pytest.mark.parametrize("is_of_the_plan", [True, False])
def test_rollback_pauses_the_monitoring_on_talos_only_if_gitops_has_taken_it_over(clusters, is_of_the_plan):
    shared = SharedDeployer("Application/argocd/certs", ("Deployment/certs/operator",), {"prune": True})
    deployed_by = ("Kustomization/flux-system/platform", "HelmRelease/stack/stack")
    inventory = replace(clusters.inventory, installed=True, applications=("certs",), deployed_by=deployed_by, shared_deployers=(shared,))
    context = replace(context_of(tasks=[*argocd.installing({}), flux.installing("stack")] if is_of_the_plan else ()), inventory=inventory)
    steps = [step for engine in (ArgoCd("target"), Flux("target")) for step in (*engine.pause(inventory), *engine.resume(inventory))]
    assert [type(step) for step in steps] == [PauseSync, ResumeSync, SuspendFlux, ResumeFlux]
    assert [step.desired(Observation(None), context) for step in steps] == [None] * 4
    changes = [{AUTOMATED: None}, {AUTOMATED: {"prune": True}}, {"spec.suspend": True}, {"spec.suspend": None}]
    assert [step.desired(Observation(release("stack")[0]), context) for step in steps] == (changes if is_of_the_plan else [{}] * 4)


@pytest.mark.parametrize("engine", [ArgoCd("target"), Flux("target")], ids=["argocd", "flux"])
@pytest.mark.parametrize("is_committed", [True, False])
def test_rollback_without_a_switchover_pauses_what_git_has_taken_over_since_the_commit(clusters, engine, is_committed):
    inventory = replace(clusters.inventory, installed=True, applications=("certs",), deployed_by=("HelmRelease/stack/stack",))
    release = ReleaseFence("target", "stack", "stack")
    attempted = {release.name: Change(release.ref(context_of()), {"selects": "all"}, {"selects": "labelled"})} if is_committed else {}
    needed = list(applicable(engine.pause(inventory), attempted, switchover_attempted=False))
    assert needed == (engine.pause(inventory) if is_committed else [])


# ---- only the platform ----


def test_home_whose_argo_cd_deploys_only_the_platform_gets_a_folder():
    certs = argocd.with_source(argocd.application("certs", chart="cert-manager", repoURL="https://charts.example"), ref="values")
    folder = argo_cd_folder(certs, tasks=argocd.installing({}))
    assert (folder.root["spec"]["source"]["repoURL"], set(argocd.specs(folder))) == (argocd.URL, {"Application certs"})


def test_applications_without_any_repository_are_copied_and_get_no_root():
    folder = argo_cd_folder(argocd.application("certs", chart="cert-manager"), tasks=argocd.installing({}))
    assert set(folder.files()) == {"talos-apps/kustomization.yaml", "talos-apps/application/argocd/certs.yaml"}
    probe, release_steps = ArgoCd("target").take_over(folder.to_prepare)
    assert (probe, [step.kind for step in release_steps]) == ([], ["argocd-take-over-release", "return-fields"])


@pytest.mark.parametrize("has_more", [False, True])
def test_application_with_only_copied_settings_is_taken_over(has_more):
    issuer = {"group": "cert-manager.io", "kind": "ClusterIssuer", "name": "acme"}
    settings = argocd.application("settings", issuer)
    settings["status"]["resources"] += [{"group": "metallb.io", "kind": "IPAddressPool", "namespace": "a", "name": "home"}] if has_more else []
    tasks = [Task("settings", "copy-settings", copies=("ClusterIssuer.cert-manager.io//acme",))]
    folder = argocd.folder_of(argocd.application("wiki"), settings, tasks=tasks)
    assert (ObjectKey.of(settings) in folder.to_prepare) != has_more


def test_home_whose_flux_deploys_only_the_platform_gets_a_folder():
    helm_release, controller = release("edge", "traefik:3")
    home = [helm_release, controller, workload("Deployment/a/b"), kustomization("platform", "./platform", [helm_release])]
    assert "platform" in flux.specs(flux.folder_of(home, tasks=[flux.installing("edge")]))


# ---- the plan ----


def test_grafana_in_a_stateful_set_moves_with_the_alertmanager_and_their_application_comes_along(tmp_path):
    of_the_chart = {"app.kubernetes.io/instance": "stack", "helm.sh/chart": "kube-prometheus-stack-87.17.0"}  # Grafana's has no `managed-by`
    operator = workload("Deployment/stack/operator", image="prometheus-operator", labels=of_the_chart)
    objects = [operator, manifest("Alertmanager/stack/main", labels=of_the_chart)]
    objects.append(workload("StatefulSet/stack/grafana", labels=of_the_chart))
    deployer, *_ = deploying("stack", *objects)
    deployer["spec"]["source"] = {"repoURL": "https://charts.example", "chart": "kube-prometheus-stack", "targetRevision": "87.17.0"}
    argo_cd = workload("Deployment/argocd/argocd-server", image="argoproj/argocd:v3.4.3")
    home = home_with([argo_cd, deployer, *objects], {"stack": ChartValues({})})
    plan = plan_of(home, tmp_path)
    assert [(app.installed, app.select[0].namespace) for app in plan.apps.values() if app.name != "wiki"] == [(False, "stack")]
    tasks = ("copy-platform", "copy-applications", "remove-zero-replicas")
    assert [name for name in plan.tasks if name in tasks] == ["copy-platform", "copy-applications"]
    assert [(key.name, app.deployed_by) for app in home.assignment.apps.values() for key in app.workloads if key.namespace == "stack"] == [
        (name, (ObjectKey.of(deployer),)) for name in ("main", "grafana")
    ]
