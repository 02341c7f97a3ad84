"""A rollback does not begin if GitOps on K3s would then give the app another PVC."""

from dataclasses import replace

import pytest

from portkey_migrate.core.cluster.names import ARGOCD
from portkey_migrate.core.model import Member, Volume
from portkey_migrate.core.model.ways import REMOUNT
from portkey_migrate.moves.rollback import obstacles
from portkey_migrate.moves.rollback.renamed_claims import renamed_claims
from tests.support.accepting import accepting
from tests.support.inventories import inventory_with
from tests.support.manifests import claim, manifest, workload
from tests.support.two_clusters import TwoClusters

INVENTORY = inventory_with(Member("Deployment", "wiki", 1, "wiki"), volumes=(Volume("wiki", "data", "wiki-data", "1Gi", "", way=REMOUNT),))
FLUX = ("Kustomization/flux-system/apps",)


def with_flux(mounted, state="committed", deployed_by=FLUX):
    clusters = TwoClusters(claim("wiki", "data"), [workload("Deployment/wiki/wiki", claims=mounted)])
    context = replace(clusters.context(replace(INVENTORY, deployed_by=deployed_by)), rolling_back=True)
    context.migration.reached = lambda _, asked: asked in ("protected", state)
    return context


def test_rename_that_talos_has_applied_is_an_obstacle_until_the_plan_accepts_it(monkeypatch):
    monkeypatch.setattr(obstacles, "starting_members", lambda _: ())
    context = with_flux(["files"])
    (result,) = (found for found in obstacles.obstacles(context, may_wait=False) if not found.passes)
    assert "Git replaces PVC data with files" in result.message
    (accepted,) = renamed_claims(replace(context, plan=accepting(context.plan, result.fixes[-1].to_copy)))
    assert accepted.passes


@pytest.mark.parametrize(
    "facts",
    [{"mounted": ["data"]}, {"mounted": ["data", "more"]}, {"mounted": ["files"], "state": "protected"}, {"mounted": ["files"], "deployed_by": ()}],
    ids=["unchanged", "additional", "by-hand-during-the-soak", "without-gitops"],
)
def test_other_changes_of_mounts_are_no_rename_in_git(facts):
    assert [*renamed_claims(with_flux(**facts))] == []


@pytest.mark.parametrize(
    ("left_git", "verdicts"),
    [({"data": True, "files": False}, ["block"]), ({"data": True}, []), ({"data": False, "files": False}, [])],
    ids=["renamed", "kept-outside-git", "additional"],
)
def test_paused_application_shows_a_rename_that_no_cluster_has_applied(left_git, verdicts):
    context = replace(with_flux(["data"], "protected"), inventory=replace(INVENTORY, applications=("wiki",)), products={"source": (ARGOCD,)})
    resources = [{"kind": "PersistentVolumeClaim", "namespace": "wiki", "name": name, "requiresPruning": left} for name, left in left_git.items()]
    context.systems["source"].put(manifest(f"Application/{context.names('source').argocd_namespace}/wiki", status={"resources": resources}))
    assert [result.verdict for result in renamed_claims(context)] == verdicts
