"""Which deployers of K3s the last comparison may miss on Talos."""

from dataclasses import replace

import pytest

from portkey_migrate.apps.gitops.absent_deployers import reason_against_deployer
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import GIT_TAKES_OVER
from tests.apps.gitops import test_argocd_takeover as argocd
from tests.apps.gitops.test_argocd_folder import application
from tests.apps.gitops.test_flux_takeover import Home
from tests.support.manifests import manifest


def reason(context, engine, name, *, has_taken_over=True):
    target = replace(context.plan.target, products={"gitops": engine})
    context.plan = replace(context.plan, target=target, tasks={GIT_TAKES_OVER: Task(GIT_TAKES_OVER, GIT_TAKES_OVER)})
    context.migration.reached = lambda _subject, state: state == "committed" or (state == "done" and has_taken_over)
    return reason_against_deployer(ObjectKey.parse(name), context)


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("Kustomization/flux-system/notes", ""),
        ("HelmRelease/wiki/wiki", ""),
        ("HelmRepository/flux-system/charts", ""),
        ("GitRepository/flux-system/home", ""),
        ("Kustomization/flux-system/upgrades", "Talos gets none of its objects from Git"),
        ("Application/argocd/wiki", "the plan has `gitops: flux` for Talos"),
    ],
)
def test_only_what_flux_does_not_deploy_on_talos_has_a_reason(name, expected):
    assert reason(Home().context(None), "flux", name) == expected


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("Application/argocd/wiki", ""),
        ("AppProject/argocd/home", ""),
        ("Application/argocd/cilium", "the plan installs nothing with its values"),
    ],
)
def test_only_what_argo_cd_does_not_deploy_on_talos_has_a_reason(name, expected):
    context = argocd.context_of(application("cilium"), manifest("AppProject/argocd/home", {"sourceRepos": ["*"]}))
    assert reason(context, "argocd", name) == expected


def test_no_deployer_is_missed_before_git_has_taken_over():
    assert reason(argocd.context_of(), "argocd", "Application/argocd/wiki", has_taken_over=False) == "the task git-takes-over has not run"
