"""No deployer replaces a copied claim, and its volume is retained until the end."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
import yaml

from portkey_migrate.core.model import Change, Ref
from portkey_migrate.data.copy.empty_claims import MakeEmptyClaim
from portkey_migrate.data.volumes.claims import POLICY
from portkey_migrate.data.volumes.definitions import ACCEPTED, KeepFromFlux, claims_fit_their_definitions, gitops_keeps_the_claims
from portkey_migrate.data.volumes.retention import OWN_POLICY, ReleaseCopy, RestorePolicy, RetainCopy
from portkey_migrate.moves.methods import method_for
from portkey_migrate.systems.kube.catalog import kind_of
from portkey_migrate.systems.kube.listings import reduced
from tests.support.copied_claims import change_of, claim_on_k3s, context_of, copy_on_talos, manifest, storage_class
from tests.support.vaultwarden import APP

OF_FLUX = {"labels": {"kustomize.toolkit.fluxcd.io/name": "notes"}}
OF_HELM = {"labels": {"helm.toolkit.fluxcd.io/name": "notes"}, "annotations": {"meta.helm.sh/release-name": "notes"}}
RETAIN, RELEASE, KEEP = (step("notes", "data") for step in (RetainCopy, ReleaseCopy, KeepFromFlux))
STATED = {"storageClassName": "longhorn", "volumeName": "old", "selector": {"matchLabels": {"a": "b"}}, "dataSourceRef": {"name": "restore"}}


@pytest.mark.parametrize("field", STATED)
@pytest.mark.parametrize(("deployer", "verdicts"), [(OF_FLUX, ["warn", "block"]), (OF_HELM, ["block", "block"]), ({}, ["ok", "ok"])])
def test_field_that_the_copy_lacks_is_kept_from_flux_and_refused_for_helm(field, deployer, verdicts):
    context = context_of([claim_on_k3s(deployer, **{field: STATED[field]})], copy_on_talos())
    assert [check(context).verdict for check in (claims_fit_their_definitions, gitops_keeps_the_claims)] == verdicts
    assert change_of(KEEP, context).is_noop == (deployer != OF_FLUX)


@pytest.mark.parametrize("managers", [{}, {"managedFields": []}])
@pytest.mark.parametrize(("size", "verdict"), [("", "ok"), ("1024Mi", "ok"), ("2Gi", "block")])
def test_another_size_is_a_difference_and_what_kubernetes_has_added_is_none(managers, size, verdict):
    assert claims_fit_their_definitions(context_of([claim_on_k3s(OF_HELM | managers)], target_size=size)).verdict == verdict


def test_operator_can_say_that_the_definition_for_talos_fits():
    claim = claim_on_k3s({"annotations": {**OF_HELM["annotations"], ACCEPTED: "true"}}, **STATED)
    assert claims_fit_their_definitions(context_of([claim])).verdict == "ok"


def test_argo_cd_is_refused_until_it_has_the_printed_change():
    resources = [{"kind": "PersistentVolumeClaim", "namespace": "notes", "name": "data"}]
    application = manifest("Application", "notes", "argocd", status={"resources": resources})
    context = context_of([claim_on_k3s(**STATED)], [application], "argocd")
    change = yaml.safe_load(claims_fit_their_definitions(context).fix.partition("# or")[0])
    application["spec"] = {"ignoreDifferences": change["ignoreDifferences"]}
    assert claims_fit_their_definitions(context).verdict == "block"
    application["spec"] = change
    assert claims_fit_their_definitions(context).verdict == "ok"


def test_lines_for_two_claims_of_one_application_repeat_no_key():
    claims = [claim_on_k3s({"name": name}, **STATED) for name in ("data", "files")]
    resources = [{"kind": "PersistentVolumeClaim", "namespace": "notes", "name": name} for name in ("data", "files")]
    context = context_of(claims, [manifest("Application", "notes", "argocd", status={"resources": resources})], "argocd")
    (volume,) = context.inventory.volumes
    context = replace(context, inventory=replace(context.inventory, volumes=(volume, replace(volume, claim="files"))))
    lines = claims_fit_their_definitions(context).fix.splitlines()
    assert (lines.count("ignoreDifferences:"), lines.count("  name: files")) == (1, 1)


@pytest.mark.parametrize(("provisioner", "chosen"), [("driver.longhorn.io", "longhorn"), ("kubernetes.io/no-provisioner", None)])
def test_copy_gets_its_class_only_if_that_has_volumes_and_never_a_data_source(provisioner, chosen):
    made = change_of(MakeEmptyClaim("data"), context_of([claim_on_k3s(**STATED)], [storage_class("longhorn", provisioner)])).after
    assert (made.get("spec.storageClassName"), [path for path in made if "dataSource" in path]) == (chosen, [])


@pytest.mark.parametrize(("strategy", "state"), [("rolling", "prepared"), ("all-at-once", "started")])
def test_copy_is_protected_when_it_is_filled_and_again_before_flux_resumes(strategy, state):
    inventory = replace(context_of([]).inventory, platforms={side: {"gitops": "flux"} for side in ("source", "target")})
    recipe = method_for("copy", strategy).forward(APP, inventory)
    assert RETAIN in recipe[state]
    order = ["retain-copy", "keep-from-flux", "gitops-keeps-the-claims", "resume-flux", "gitops-keeps-the-claims"]
    assert [kind for item in recipe["committed"] if (kind := item.name.partition(":")[0]) in order] == order


def test_commit_without_a_question_looks_at_the_app_before_it_changes_a_volume():
    inventory = replace(context_of([]).inventory, platforms={side: {"gitops": "flux"} for side in ("source", "target")})
    inventory = replace(inventory, members=tuple(replace(member, tagged_images={}) for member in inventory.members))
    commit = method_for("copy", "rolling").forward(APP, inventory)["committed"]
    assert [item.name for item in commit[:2]] == ["app-works-before-the-commit", RETAIN.name]


@pytest.mark.parametrize("step", [RETAIN, KEEP])
def test_move_that_has_made_its_first_copy_needs_to_patch_it(step):
    context = context_of([claim_on_k3s(OF_FLUX, **STATED)], copy_on_talos())
    context.changes = {"copy-first:source/data": Change(Ref("", "", "", ""), None, {})}
    assert "patch" in dict(step.possible_calls(context))


def test_commit_looks_at_the_claims_of_other_apps_of_its_kustomization():
    context = context_of([claim_on_k3s(OF_FLUX, **STATED)], copy_on_talos())
    context.plan, context.migration = SimpleNamespace(apps=["other"], source=None), SimpleNamespace(recorded={"app/other": context.inventory}.get)
    context.inventory = replace(context.inventory, volumes=())
    assert gitops_keeps_the_claims(context).verdict == "block"


def retained(**metadata_of_claim):
    claim, volume = copy_on_talos()
    context = context_of([claim_on_k3s()], [claim, volume])
    context.changes = {RETAIN.name: change_of(RETAIN, context)}
    assert context.changes[RETAIN.name].after == {POLICY: "Retain", OWN_POLICY: "Delete"}
    volume["metadata"]["annotations"], volume["spec"]["persistentVolumeReclaimPolicy"] = {"portkey-migrate.io/reclaim-policy": "Delete"}, "Retain"
    claim["metadata"] |= metadata_of_claim
    return context, claim


@pytest.mark.parametrize("metadata", [{}, {"deletionTimestamp": "2026-01-01T00:00:00Z"}, {"uid": "2"}])
def test_volume_with_the_only_copy_gets_its_policy_back_only_while_it_has_its_claim(metadata):
    context, _ = retained(**metadata)
    assert change_of(RELEASE, context).after == {POLICY: "Delete", OWN_POLICY: None}
    context.migration = SimpleNamespace(target_has_writes=lambda: True)
    assert change_of(RELEASE, context).is_noop == bool(RestorePolicy("new").reason_to_leave(context)) == bool(metadata)


def test_app_is_not_committed_on_another_volume():
    context, claim = retained(uid="2")
    claim["spec"]["volumeName"] = "empty"
    assert gitops_keeps_the_claims(context).message == "PVC notes/data was deleted on Talos, and its data is in PV new"


def test_volumes_of_a_replicated_database_are_found_by_their_owner():
    context = context_of([], copy_on_talos(ownerReferences=[{"kind": "Cluster", "name": "orders"}]))
    first, missing = (change_of(RetainCopy("notes", "orders", position), context) for position in (1, 2))
    assert (first.ref.name, first.after[POLICY], missing.is_noop) == ("new", "Retain", True)


@pytest.mark.parametrize("stated", [{}, {"storageClassName": "longhorn"}])
def test_claim_from_the_listing_of_the_cluster_gets_the_same_verdict(stated):
    claim = claim_on_k3s(OF_HELM, **stated)
    listed = reduced(kind_of("PersistentVolumeClaim"), claim)
    verdicts = {claims_fit_their_definitions(context_of([found])).verdict for found in (claim, listed)}
    assert verdicts == {"block" if stated else "ok"}


@pytest.mark.parametrize(
    ("source", "group", "target_class", "verdict"),
    [("hostPath", 1000, "longhorn", "block"), ("hostPath", None, "longhorn", "ok"), ("hostPath", 1000, "", "ok"), ("local", 1000, "longhorn", "ok")],
)
@pytest.mark.parametrize("provisioner", ["driver.longhorn.io", "openebs.io/local"])
def test_fs_group_that_only_talos_would_apply_is_a_known_loss(source, group, target_class, provisioner, verdict):
    pods = {"securityContext": {"fsGroup": group}, "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
    on_k3s = [
        manifest("Deployment", "notes", spec={"template": {"spec": pods}}),
        manifest("PersistentVolume", "old", "", spec={source: {"path": "/a"}}),
    ]
    context = context_of(on_k3s, [storage_class("longhorn", provisioner)] if target_class else [], target_class=target_class)
    result = claims_fit_their_definitions(context)
    assert (result.verdict, "- app/notes:fs-group:notes/data" in result.fix) == (verdict, verdict == "block")
