"""GitOps on Talos is not resumed while it would start an app that runs on K3s."""

from dataclasses import replace
from types import SimpleNamespace

from portkey_migrate.model import Observation
from portkey_migrate.model.inventory import SharedDeployer
from portkey_migrate.model.plan import PlatformNames
from portkey_migrate.steps.gitops import ResumeSync


def test_shared_application_stays_paused_if_argo_cd_has_another_namespace_on_talos(clusters):
    shared = SharedDeployer("Application/argocd/speedtest", ("Deployment/shop/shop",), {"prune": True})
    clusters.inventory = replace(clusters.inventory, shared_deployers=(shared,))
    context = clusters.context()
    source, target = (SimpleNamespace(names=PlatformNames(argocd_namespace=namespace)) for namespace in ("argocd", "gitops"))
    context.plan = SimpleNamespace(source=source, target=target, apps={})
    assert ResumeSync("speedtest").desired(Observation({}), context) == {}
