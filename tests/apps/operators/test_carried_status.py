"""Talos gets the identity in a `status`, and nothing by which an operator or a check would take the work there for done."""

import pytest

from portkey_migrate.apps.operators.status import carried_status, ids_of

UID = "0f3a9c1e-7b52-4d08-9e61-2c4d5e6f7a8b"
READY = [{"type": "Ready", "status": "True"}]


def resource(**status):
    return {"metadata": {"uid": UID}, "status": status}


@pytest.mark.parametrize(
    "progress",
    [
        {"conditions": READY, "observedGeneration": 3},
        {"initialized": True, "phase": "Ready", "currentState": "Running", "message": "all is well"},
        {"specHash": "9f2c", "lastAppliedSpec": {"size": "1Gi"}, "readyReplicas": 2},
        {"atProvider": {"conditions": READY, "observedGeneration": 3}},
        {"parents": [{"name": "front", "conditions": READY}]},
        {"syncedAt": "2027-01-02T03:04:05Z", "endpoint": "http://10.42.0.7:80"},
    ],
    ids=lambda progress: next(iter(progress)),
)
def test_progress_is_left_to_the_operator_on_talos(progress):
    assert carried_status(resource(bucket="photos-x7k2", **progress)) == {"status.bucket": "photos-x7k2"}


def test_resource_that_has_run_does_not_run_again():
    assert carried_status(resource(phase="Completed")) == {"status.phase": "Completed"}


def test_list_keeps_its_ids_without_the_progress_of_its_items():
    shards = resource(shards=[{"shardID": 7, "ready": True}], zones=["a", "b"])
    assert carried_status(shards) == {"status.shards": [{"shardID": 7}], "status.zones": ["a", "b"]}
    assert ids_of(shards) == {"status.shards.0.shardID": 7}


def test_value_is_compared_if_it_is_named_as_an_id_or_made_of_the_uid():
    status = {"id": 1, "tunnelId": "a", "zone_id": "b", "recordIDs": ["c"], "bucket": f"photos-{UID[:8]}", "leader": "pod-1", "valid": "yes"}
    assert {*ids_of(resource(**status))} == {"status.id", "status.tunnelId", "status.zone_id", "status.recordIDs.0", "status.bucket"}


@pytest.mark.parametrize("status", [None, "Ready", {}, {"ready": True}])
def test_status_can_have_nothing_to_carry(status):
    assert carried_status({"status": status}) == {}
