"""Which settings of K3s would end with it."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.apps.platform.carried import CLUSTER_ISSUER
from portkey_migrate.apps.platform.copy.comparison import missing_on_talos
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.findings import FINDINGS
from tests.apps.gitops.test_argocd_folder import application, installing
from tests.apps.gitops.test_argocd_takeover import context_of
from tests.support.fake_cluster import FakeCluster
from tests.support.manifests import manifest


@pytest.mark.parametrize(("is_planned", "has_run", "is_reported"), [(False, False, True), (True, False, False), (True, True, True)])
def test_issuer_in_the_chart_of_an_application_is_missed_only_after_its_task(is_planned, has_run, is_reported):
    certs = application("certs", {"group": "cert-manager.io", "kind": "ClusterIssuer", "name": "own"})
    context = context_of(certs, manifest(f"{CLUSTER_ISSUER}//own"), tasks=installing({}) if is_planned else ())
    context.plan = replace(context.plan, phases=(SimpleNamespace(id="phase/end"),))
    context.migration = SimpleNamespace(reached=lambda subject, _: has_run and subject == "task/install-certs", sent_rows=lambda _: ())
    assert any("Talos lacks ClusterIssuer/own" in result.message for result in missing_on_talos(context)) == is_reported


@pytest.mark.parametrize(("is_hidden", "verdict", "words"), [(False, "block", "Talos lacks"), (True, "warn", "no permission to list")])
def test_new_object_of_the_platform_is_named_with_the_printed_roles_too(is_hidden, verdict, words):
    context = context_of(manifest("PriorityClass//own", value=10), tasks=[Task("copy-platform", "copy-platform")])
    context.plan = replace(context.plan, phases=(SimpleNamespace(id="phase/end"),), edition=FINDINGS["missing"].since)
    context.migration = SimpleNamespace(reached=lambda subject, _: subject == "task/copy-platform", sent_rows=lambda _: ())
    context.systems["target"] = talos = FakeCluster()
    talos.hidden = {"PriorityClass"} if is_hidden else set()
    talos.can_i = lambda **_: {"allowed": False}
    [result] = (result for result in missing_on_talos(context) if "PriorityClass/own" in result.message)
    assert (result.verdict, words in result.message) == (verdict, True)
    assert "an administrator's kubeconfig" in str(result.fixes)
