"""What keeps a trial on K3s away from the live app."""

import json
from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.core.model import Member, Task, Volume
from portkey_migrate.core.model.tasks import ALL_AT_ONCE
from portkey_migrate.core.sizes import GIB
from portkey_migrate.core.steps import Step
from portkey_migrate.data.exports import repository
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.trial import recipe
from portkey_migrate.moves.trial.draft import read_draft
from portkey_migrate.moves.trial.verdict import Sighting, verdict
from tests.moves.trial.test_draft import DATA, DEFAULT, TRIAL, with_container
from tests.support.inventories import inventory_with
from tests.support.manifests import manifest, service, workload
from tests.support.two_clusters import TwoClusters

WITH_DATA = workload("Deployment/wiki/wiki", claims=["data"])


def context_of(app, *volumes, exported=1):
    platform = [service("kube-system", "kube-dns", clusterIP="10.43.0.10"), manifest("StorageClass//local", annotations=DEFAULT, provisioner="a/b")]
    clusters = TwoClusters([app, service("wiki", "wiki"), *platform], [])
    del clusters.systems["target"]
    clusters.systems["exports"] = SimpleNamespace(repository="rest:https://nas.example/home", sizes=lambda: [{"of": "wiki.data", "bytes": exported}])
    clusters.plan = replace(clusters.plan, node_names={"old": "new"})
    return clusters.context(inventory_with(Member("Deployment", "wiki", 1, "wiki"), volumes=volumes, strategy=ALL_AT_ONCE))


def draft_of(*arguments, **options):
    return read_draft(context_of(*arguments, **options), TRIAL, 5 * GIB)


def test_pod_takes_no_place_from_a_live_one_and_ends_by_itself():
    pods = {
        "nodeSelector": {"kubernetes.io/hostname": "old"},
        "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": []}},
    }
    resources = {"requests": {"cpu": "1"}, "limits": {"memory": "1Gi"}}
    spec = draft_of(with_container(pods, resources=resources, imagePullPolicy="Always")).pods[0].spec
    (container,) = spec["containers"]
    assert container["resources"] == {"requests": {"memory": "0"}, "limits": {"memory": "1Gi"}}
    assert container["imagePullPolicy"] == "IfNotPresent"
    assert (spec["nodeSelector"], spec["affinity"], spec["activeDeadlineSeconds"]) == (pods["nodeSelector"], {}, 7200)


def test_folder_of_the_node_becomes_a_claim_that_no_export_uses():
    folder = Volume("wiki", "wiki-srv", "pm-folder", "1Gi", "", way="copy", folder="/srv", node="old")
    draft = draft_of(with_container({"volumes": [{"name": "data", "hostPath": {"path": "/srv"}}]}), folder)
    (copy,) = draft.copies
    assert draft.pods[0].spec["volumes"] == [{"name": "data", "persistentVolumeClaim": {"claimName": copy.claim}}]
    assert copy.claim != repository.Job("wiki", folder.claim, repository.TRIAL, repository.FIRST).trial_claim.name


@pytest.mark.parametrize(
    ("volume", "exported", "reason"), [(replace(DATA, way="remount", share="nas:/films"), 0, "it has no export"), (DATA, 6 * GIB, "`--copy-up-to`")]
)
def test_share_and_large_volume_start_empty(volume, exported, reason):
    draft = draft_of(WITH_DATA, volume, exported=exported)
    assert [volume.get("emptyDir") for volume in draft.pods[0].spec["volumes"]] == [{}]
    assert (draft.copies, reason in draft.empty[0]) == ([], True)


def test_server_for_exports_stands_for_other_machines():
    assert draft_of(WITH_DATA).isolation.outside == {"nas.example:443": "the server for exports"}


def test_no_step_needs_talos_and_each_can_be_stored():
    draft = draft_of(WITH_DATA, DATA)
    back = recipe.TRIAL_TASK.back(Task("migrate-try-wiki", "trial", ""), recipe.inventory_for_removal(draft))["todo"]
    items = [*recipe.forward(draft), *back]
    assert {item.ref(context_of(WITH_DATA)).system for item in items if isinstance(item, Step)} == {"source", "exports"}
    assert [stored_items.from_data(json.loads(json.dumps(stored_items.to_data(item)))) for item in items] == items


@pytest.mark.parametrize(("was_rejected", "outcome"), [(True, "inconclusive"), (False, "failed")])
def test_rejected_call_can_explain_a_failure(was_rejected, outcome):
    result = verdict(Sighting(20, 20, ["Pod wiki is not ready"], is_hopeless=True, was_rejected=was_rejected, is_on_k3s=True), 300)
    assert result.outcome == outcome
    assert "Talos itself was not tried" in result.findings[-1]


def test_result_remembers_that_an_app_passed_without_its_data():
    result = verdict(Sighting(20, 20, empty=["PVC data was empty"], is_on_k3s=True), 300)
    assert (result.outcome, result.lacked_mounts) == ("passed", True)
