"""A chart of the plan that has the root Application of K3s in its templates."""

from copy import deepcopy
from types import SimpleNamespace

import pytest

from portkey_migrate.apps.gitops.argocd import in_charts
from portkey_migrate.core.model.changes import ObjectKey
from tests.support.manifests import assigned, manifest, plan, workload

SPEC = {"source": {"repoURL": "https://git.example/home", "path": "apps", "targetRevision": "main"}, "syncPolicy": {"automated": {}}}


def application(name, *deployed, **metadata):
    resources = [{**ObjectKey.parse(key)._asdict(), "group": group} for group, key in deployed]
    return manifest(f"Application/argocd/{name}", deepcopy(SPEC), status={"resources": resources}, **metadata)


ROOT = application("root", ("argoproj.io", "Application/argocd/notes"), ("argoproj.io", "Application/argocd/root"))
NOTES = application("notes", ("apps", "Deployment/notes/notes"))


@pytest.fixture
def refusals(monkeypatch):
    def refusals(rendered, *on_k3s):
        assignment = assigned([workload("Deployment/notes/notes"), *on_k3s], {"notes": {}})
        monkeypatch.setattr(in_charts, "read_assignment", lambda _: assignment)
        results = in_charts.roots_in_chart("install-argocd", {ObjectKey.of(rendered): rendered}, SimpleNamespace(plan=plan({"notes": {}})))
        return [result.message for result in results]

    return refusals


def test_root_that_would_start_an_app_is_refused(refusals):
    assert refusals(ROOT, ROOT, NOTES) == ["the chart of install-argocd has Application root, which would start notes on Talos too early"]


def test_application_set_that_would_start_an_app_is_refused(refusals):
    generator = manifest("ApplicationSet/argocd/root", {"generators": [{"git": {"revision": "main"}}], "template": {"spec": SPEC}})
    generated = deepcopy(NOTES)
    generated["metadata"]["ownerReferences"] = [{"apiVersion": "argoproj.io/v1alpha1", "kind": "ApplicationSet", "name": "root", "controller": True}]
    assert len(refusals(generator, generator, generated)) == 1


@pytest.mark.parametrize("change", [{"syncPolicy": {}}, {"source": SPEC["source"] | {"targetRevision": "talos"}}])
def test_root_that_was_written_for_talos_passes(refusals, change):
    assert refusals(ROOT | {"spec": SPEC | change}, ROOT, NOTES) == []


def test_application_that_deploys_no_app_passes(refusals):
    dashboards = application("dashboards")
    assert refusals(dashboards, dashboards, ROOT, NOTES) == []
