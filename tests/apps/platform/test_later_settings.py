"""Which settings of K3s would end with it."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.core.model import Task
from portkey_migrate.moves.checks.last_comparison import missing_on_talos
from tests.apps.gitops.test_argocd_takeover import context_of
from tests.support.fake_cluster import FakeCluster
from tests.support.manifests import manifest


@pytest.mark.parametrize(("is_hidden", "words"), [(False, "Talos lacks"), (True, "cannot list such objects")])
def test_new_object_of_the_platform_is_named_with_the_printed_roles_too(is_hidden, words):
    context = context_of(manifest("PriorityClass//own", value=10), tasks=[Task("copy-platform", "copy-platform")])
    context.plan = replace(context.plan, phases=(SimpleNamespace(id="phase/end", items=()),))
    context.migration = SimpleNamespace(
        reached=lambda subject, _: subject == "task/copy-platform", sent_rows=lambda _: (), ever_recorded=lambda _: ()
    )
    context.systems["target"] = talos = FakeCluster()
    talos.hidden = {"PriorityClass"} if is_hidden else set()
    talos.can_i = lambda **_: {"allowed": False}
    [result] = (result for result in missing_on_talos(context) if "PriorityClass/own" in result.message)
    assert (result.verdict, words in result.message) == ("block", True)
    assert "an administrator's kubeconfig" in str(result.fixes)
