"""Lists with selectors and pages, and watches (facts/kubernetes#watches)."""

from collections.abc import Callable
from typing import Any

import pytest

from tests.lab.contract.client import Api
from tests.lab.contract.conftest import Eventually


@pytest.fixture(scope="module")
def labelled_maps(api: Api) -> str:
    """The path of six ConfigMaps with labels, in a namespace of their own."""
    import os

    namespace = f"contract-shelf-{os.getpid()}"
    api.post("/api/v1/namespaces", {"metadata": {"name": namespace}})
    path = f"/api/v1/namespaces/{namespace}/configmaps"
    for n, labels in enumerate([{"tier": "a", "n": "1"}, {"tier": "a", "n": "2"}, {"tier": "b", "n": "3"}, {"tier": "b"}, {}, {"other": "x"}]):
        api.post(path, {"metadata": {"name": f"m{n}", "labels": {"shelf": "yes", **labels}}})
    return path


def names(response: Any) -> list[str]:
    assert response.status == 200, response.body
    return [item["metadata"]["name"] for item in response.body["items"] if item["metadata"]["name"] != "kube-root-ca.crt"]


@pytest.mark.parametrize(
    ("selector", "expected"),
    [
        ("tier=a", ["m0", "m1"]),
        ("tier==a,n=2", ["m1"]),
        ("tier!=a", ["m2", "m3", "m4", "m5"]),
        ("tier in (a,b),!n", ["m3"]),
        ("tier notin (a)", ["m2", "m3", "m4", "m5"]),
        ("!tier", ["m4", "m5"]),
        ("tier", ["m0", "m1", "m2", "m3"]),
    ],
)
def test_list_is_filtered_by_a_label_selector(api: Api, labelled_maps: str, selector: str, expected: list[str]) -> None:
    """`notin`, `!=` and `!x` also match objects without the label."""
    assert names(api.get(labelled_maps, labelSelector=f"shelf,{selector}")) == expected


def test_list_can_contain_only_metadata(api: Api, labelled_maps: str) -> None:
    """The client accepts PartialObjectMetadataList."""
    response = api("GET", labelled_maps, accept="application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json", limit=2)
    assert (response.status, response.body["kind"], response.body["apiVersion"]) == (200, "PartialObjectMetadataList", "meta.k8s.io/v1")
    assert [set(item) for item in response.body["items"]] == [{"kind", "apiVersion", "metadata"}] * 2
    assert response.body["items"][0]["metadata"]["uid"]
    assert response.body["metadata"]["continue"]


def test_invalid_label_selector_is_a_bad_request(api: Api, labelled_maps: str) -> None:
    error = api.get(labelled_maps, labelSelector="a in (b")
    assert (error.status, error.reason) == (400, "BadRequest")
    assert "unable to parse requirement" in error.message


def test_unknown_field_selector_is_a_bad_request(api: Api, labelled_maps: str, deployments: str, pods: str) -> None:
    """All kinds support `metadata.name` and `metadata.namespace`. An unknown field is an error."""
    assert names(api.get(labelled_maps, fieldSelector="metadata.name=m3")) == ["m3"]
    error = api.get(deployments, fieldSelector="spec.replicas=1")
    assert (error.status, error.message) == (400, '"spec.replicas" is not a known field selector: only "metadata.name", "metadata.namespace"')
    assert api.get(pods, fieldSelector="spec.foo=1").status == 400
    assert api.get(pods, fieldSelector="status.phase=Running,spec.nodeName=x").status == 200


def test_pages_are_one_snapshot(api: Api, maps: str, name: str) -> None:
    """Changes between two pages do not appear."""
    for n in range(5):
        api.post(maps, {"metadata": {"name": f"{name}-{n}", "labels": {"pages": name}}})
    first = api.get(maps, limit=2)
    assert len(first.body["items"]) == 2
    assert first.body["metadata"]["remainingItemCount"] >= 3
    api.delete(f"{maps}/{name}-4")
    api.post(maps, {"metadata": {"name": f"{name}-9"}})
    seen, page = [item["metadata"]["name"] for item in first.body["items"]], first
    while token := page.body["metadata"].get("continue"):
        page = api.get(maps, **{"limit": 2, "continue": token})
        assert page.version == first.version
        seen += [item["metadata"]["name"] for item in page.body["items"]]
    created = [item for item in seen if item.startswith(name)]
    assert created == [f"{name}-{n}" for n in range(5)]
    assert len(seen) == len(set(seen))


def test_invalid_token_is_rejected(api: Api, maps: str) -> None:
    assert api.get(maps, **{"continue": "garbage", "limit": 2}).status == 400


def test_watch_reports_changes_after_a_list(api: Api, maps: str, name: str, eventually: Eventually) -> None:
    """It starts at the version of the list, so no event is missed or repeated."""
    since = api.get(maps).version
    with api.watch(maps, resourceVersion=since, fieldSelector=f"metadata.name={name}") as watching:
        api.post(maps, {"metadata": {"name": name}, "data": {"a": "1"}})
        api.merge(f"{maps}/{name}", {"data": {"a": "2"}})
        api.delete(f"{maps}/{name}")
        eventually(lambda: watching.types == ["ADDED", "MODIFIED", "DELETED"])
        versions = [int(event["object"]["metadata"]["resourceVersion"]) for event in watching.seen if event["type"] != "BOOKMARK"]
        assert versions == sorted(versions)
        assert versions[0] > int(since)


def test_watch_reports_changes_since_an_older_version(api: Api, maps: str, name: str, eventually: Eventually) -> None:
    since = api.get(maps).version
    api.post(maps, {"metadata": {"name": name}})
    api.delete(f"{maps}/{name}")
    with api.watch(maps, resourceVersion=since, fieldSelector=f"metadata.name={name}") as watching:
        eventually(lambda: watching.types == ["ADDED", "DELETED"])


def test_watch_without_a_version_starts_with_the_existing_objects(api: Api, labelled_maps: str, eventually: Eventually) -> None:
    """Each of them is reported as ADDED."""
    with api.watch(labelled_maps, labelSelector="tier=a") as watching:
        eventually(lambda: watching.types == ["ADDED", "ADDED"])


def test_object_that_leaves_a_selector_is_reported_as_deleted(api: Api, maps: str, name: str, eventually: Eventually) -> None:
    """An object that no longer matches is reported as DELETED, and as ADDED when it matches again."""
    since = api.get(maps).version
    with api.watch(maps, resourceVersion=since, labelSelector=f"w={name}") as watching:
        api.post(maps, {"metadata": {"name": name, "labels": {"w": name}}})
        api.merge(f"{maps}/{name}", {"metadata": {"labels": {"w": None}}})
        api.merge(f"{maps}/{name}", {"metadata": {"labels": {"w": name}}})
        eventually(lambda: watching.types == ["ADDED", "DELETED", "ADDED"])


def test_watch_ends_after_timeout_seconds(api: Api, maps: str, eventually: Eventually) -> None:
    """After `timeoutSeconds`, the stream ends without an error."""
    with api.watch(maps, resourceVersion=api.get(maps).version, timeoutSeconds=2) as watching:
        eventually(lambda: watching.events() is not None and watching.ended, 4.0)
        assert [event for event in watching.seen if event["type"] == "ERROR"] == []


def test_initial_events_end_with_a_bookmark(api: Api, labelled_maps: str, eventually: Eventually) -> None:
    """The parameter is `sendInitialEvents`."""
    query = {"sendInitialEvents": "true", "resourceVersionMatch": "NotOlderThan", "allowWatchBookmarks": "true"}
    with api.watch(labelled_maps, labelSelector="tier=b", **query) as watching:
        eventually(lambda: [event["type"] for event in watching.events()][:3] == ["ADDED", "ADDED", "BOOKMARK"])
        assert watching.seen[2]["object"]["metadata"]["annotations"] == {"k8s.io/initial-events-end": "true"}


def test_watch_from_a_compacted_version_expires(api: Api, maps: str, name: str, compact: Callable[[], None], eventually: Eventually) -> None:
    """The status is 200, and the only event is an ERROR with code 410."""
    old = api.get(maps).version
    api.post(maps, {"metadata": {"name": name}})
    compact()
    with api.watch(maps, resourceVersion=old) as watching:
        eventually(lambda: watching.types == ["ERROR"])
        status = watching.seen[0]["object"]
        assert (status["code"], status["reason"], status["kind"]) == (410, "Expired", "Status")
        assert status["message"].startswith(f"too old resource version: {old} (")


def test_watch_from_an_invalid_version_is_a_server_error(api: Api, maps: str) -> None:
    assert api.get(maps, watch="true", resourceVersion="abc").status == 500
