"""The store behind the lab's API: versions, history, ledger and copies."""

import pickle
import random

import pytest

from portkey_migrate.lab.objects.store import HISTORY, CompactedError, Object, StaleError, Store, Writer, merge_patch

TOOL, CONTROLLER = Writer("tool", session="s1", token="4.2#1"), Writer("some-controller")


class World:
    now = 1_768_051_800.0


@pytest.fixture
def store() -> Store:
    new_store = Store(World(), random.Random(1))  # noqa: S311 (reproducible by its seed, not for security)
    new_store.add_cluster("source")
    new_store.add_cluster("target")
    return new_store


def configmap(name: str, **data: str) -> Object:
    return {"metadata": {"namespace": "a", "name": name}, "data": data}


def test_each_cluster_has_its_own_resource_versions(store: Store) -> None:
    before = store.versions["target"]
    store.create("source", "ConfigMap", configmap("one"), TOOL)
    assert store.versions["target"] == before


def test_patch_with_equal_content_creates_no_version_and_no_event(store: Store) -> None:
    """The ledger has an entry with `changed: false`."""
    created = store.create("source", "ConfigMap", configmap("one", a="1"), TOOL)
    patched = store.patch("source", "ConfigMap", "a", "one", {"data": {"a": "1"}}, TOOL)
    assert patched["metadata"]["resourceVersion"] == created["metadata"]["resourceVersion"] == str(store.versions["source"])
    assert [line["changed"] for line in store.ledger] == [True, False]


def test_write_does_not_modify_the_previous_object(store: Store) -> None:
    created = store.create("source", "ConfigMap", configmap("one", a="1"), TOOL)
    store.patch("source", "ConfigMap", "a", "one", {"data": {"a": "2"}}, TOOL)
    assert created["data"] == {"a": "1"}
    assert store.changes("source", int(created["metadata"]["resourceVersion"]))[0].old == created


def test_ledger_keeps_before_and_after_only_for_sessions(store: Store) -> None:
    """The values of a Secret are stored as hashes."""
    store.create("source", "Secret", {"metadata": {"namespace": "a", "name": "s"}, "data": {"k": "Y2FuYXJ5"}}, TOOL)
    store.create("source", "ConfigMap", configmap("one"), CONTROLLER)
    by_tool, by_controller = store.ledger
    assert (by_tool["token"], by_tool["before"], by_controller.get("after")) == ("4.2#1", None, None)
    assert "Y2FuYXJ5" not in str(by_tool)
    assert by_tool["after"]["data"]["k"].startswith("sha256:")


def test_deletion_with_another_uid_is_rejected(store: Store) -> None:
    store.create("source", "ConfigMap", configmap("one"), TOOL)
    with pytest.raises(StaleError):
        store.delete("source", "ConfigMap", "a", "one", TOOL, uid="another")


def test_deleted_pod_exists_until_its_node_confirms(store: Store) -> None:
    """DELETE sets the deletion timestamp. The kubelet's DELETE with a grace period of 0 removes the Pod."""
    store.create("source", "Pod", {"metadata": {"namespace": "a", "name": "p"}, "spec": {"nodeName": "n", "terminationGracePeriodSeconds": 7}}, TOOL)
    terminating = store.delete("source", "Pod", "a", "p", TOOL)
    assert terminating["metadata"]["deletionGracePeriodSeconds"] == 7
    assert store.get("source", "Pod", "a", "p") is not None
    store.patch("source", "Pod", "a", "p", {"status": {"phase": "Running"}}, CONTROLLER)
    assert store.get("source", "Pod", "a", "p") is not None
    store.delete("source", "Pod", "a", "p", CONTROLLER, grace=0)
    assert store.get("source", "Pod", "a", "p") is None


def test_history_is_limited_and_older_versions_are_compacted(store: Store) -> None:
    first = store.versions["source"]
    store.create("source", "ConfigMap", configmap("one"), TOOL)
    for n in range(HISTORY * 2):
        store.patch("source", "ConfigMap", "a", "one", {"data": {"n": str(n)}}, CONTROLLER)
    with pytest.raises(CompactedError):
        store.changes("source", first)
    assert len(store.changes("source", store.versions["source"] - 100)) == 100
    assert len(store.history["source"]) <= HISTORY * 5 // 4


def renew_lease(obj: Object, now: float) -> tuple[Object, float | None]:
    """Renew a Lease every 10 seconds."""
    renewed_at = now // 10 * 10
    return {**obj, "spec": {**obj["spec"], "renewTime": renewed_at}}, renewed_at + 10


def test_changes_by_time_alone_are_written_on_the_next_read(store: Store) -> None:
    """The read creates a version and an event for watches. It runs no controller and adds no ledger entry."""
    notified: list[str] = []
    store.create("source", "Lease", {"metadata": {"namespace": "a", "name": "n1"}, "spec": {"renewTime": 0}}, CONTROLLER)
    store.listeners.append(lambda *change: notified.append(change[3]))
    store.time_dependent["Lease"] = renew_lease
    ledger_length, version = len(store.ledger), store.versions["source"]
    store.clock.now += 25  # type: ignore[misc]  # the clock of this test is writable
    lease = store.get("source", "Lease", "a", "n1")
    assert lease is not None
    assert lease["spec"]["renewTime"] == store.clock.now // 10 * 10
    assert [event.name for event in store.changes("source", version)] == ["n1"]
    assert (len(store.ledger), notified) == (ledger_length, [])
    assert store.next_timed_change("source", "Lease") == store.clock.now // 10 * 10 + 10


def test_copy_of_the_store_is_independent(store: Store) -> None:
    store.create("source", "ConfigMap", configmap("one"), TOOL)
    copy = pickle.loads(pickle.dumps(store))  # noqa: S301 - created in this line
    copy.delete("source", "ConfigMap", "a", "one", TOOL)
    assert store.get("source", "ConfigMap", "a", "one") is not None
    assert copy.get("source", "ConfigMap", "a", "one") is None


def test_merge_patch_follows_rfc_7386() -> None:
    """Null deletes a key, objects are merged, and lists are replaced."""
    assert merge_patch({"a": {"b": 1, "c": [1]}, "d": 2}, {"a": {"b": None, "c": [2]}, "e": {"f": None, "g": 1}}) == {
        "a": {"c": [2]},
        "d": 2,
        "e": {"g": 1},
    }
