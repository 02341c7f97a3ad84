"""Create, read, update, patch and delete one object: versions, preconditions and errors."""

import base64
from typing import Any

import pytest

from tests.lab.contract.client import JSON_PATCH, Api
from tests.lab.contract.conftest import Eventually


def configmap(name: str, **data: str) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data}


def test_created_object_has_uid_time_and_version(api: Api, maps: str, name: str) -> None:
    created = api.post(maps, configmap(name, a="1"))
    assert created.status == 201
    assert {"uid", "creationTimestamp", "resourceVersion", "namespace"} <= created.body["metadata"].keys()
    assert api.get(f"{maps}/{name}").body == created.body


def test_create_with_an_existing_name_is_rejected(api: Api, maps: str, name: str) -> None:
    api.post(maps, configmap(name))
    second = api.post(maps, configmap(name))
    assert (second.status, second.reason) == (409, "AlreadyExists")
    assert second.message == f'configmaps "{name}" already exists'
    assert second.body["details"] == {"name": name, "kind": "configmaps"}


def test_generate_name_adds_five_characters(api: Api, maps: str) -> None:
    created = api.post(maps, {"metadata": {"generateName": "made-"}})
    assert created.status == 201
    assert len(created.body["metadata"]["name"]) == len("made-") + 5


def test_missing_object_is_not_found(api: Api, maps: str) -> None:
    """The message names the resource and the object."""
    missing = api.get(f"{maps}/none")
    assert (missing.status, missing.reason, missing.message) == (404, "NotFound", 'configmaps "none" not found')
    assert missing.body["details"] == {"name": "none", "kind": "configmaps"}
    assert api.delete(f"{maps}/none").status == 404
    assert api.put(f"{maps}/none", configmap("none")).status == 404
    assert api.merge(f"{maps}/none", {}).status == 404


def test_unknown_kind_of_a_known_group_is_not_found(api: Api) -> None:
    for path in ("/apis/apps/v1/gizmos", "/apis/apps/v9/deployments", "/api/v1/gizmos"):
        missing = api.get(path)
        assert (missing.status, missing.message) == (404, "the server could not find the requested resource")


def test_unknown_group_returns_plain_text(api: Api) -> None:
    """The response is not a Status."""
    missing = api.get("/apis/nobody.example/v1/things")
    assert (missing.status, missing.body.strip()) == (404, "404 page not found")


def test_create_in_a_missing_namespace_is_not_found(api: Api) -> None:
    """A list in a missing namespace is empty."""
    missing = api.post("/api/v1/namespaces/nons/configmaps", configmap("x"))
    assert (missing.status, missing.message) == (404, 'namespaces "nons" not found')
    assert api.get("/api/v1/namespaces/nons/configmaps").body["items"] == []


def test_other_namespace_in_the_body_is_rejected(api: Api, maps: str) -> None:
    response = api.post(maps, {"metadata": {"name": "x", "namespace": "default"}})
    assert (response.status, response.reason) == (400, "BadRequest")
    assert "does not match the namespace" in response.message


def test_unsupported_method_is_not_allowed(api: Api, maps: str, name: str) -> None:
    error = api.post(f"{maps}/{name}", configmap(name))
    assert (error.status, error.reason) == (405, "MethodNotAllowed")


@pytest.mark.parametrize("bad", ["Bad_Name", "a" * 254, "-a"])
def test_invalid_name_is_rejected(api: Api, maps: str, bad: str) -> None:
    error = api.post(maps, configmap(bad))
    assert (error.status, error.reason) == (422, "Invalid")
    assert error.body["details"]["causes"][0]["field"] == "metadata.name"
    assert ("must be no more than 253 characters" if len(bad) > 253 else "a lowercase RFC 1123 subdomain must consist of") in error.message


def test_body_that_is_not_json_is_a_bad_request(api: Api, maps: str) -> None:
    assert api("POST", maps, raw=b"{").status == 400


# ---- PUT ----


def test_put_with_an_old_version_conflicts(api: Api, maps: str, name: str) -> None:
    first = api.post(maps, configmap(name, a="1"))
    api.put(f"{maps}/{name}", {**first.body, "data": {"a": "2"}})
    outdated = api.put(f"{maps}/{name}", {**first.body, "data": {"a": "3"}})
    assert (outdated.status, outdated.reason) == (409, "Conflict")
    text = "the object has been modified; please apply your changes to the latest version and try again"
    assert outdated.message == f'Operation cannot be fulfilled on configmaps "{name}": {text}'
    assert outdated.body["details"] == {"name": name, "kind": "configmaps"}


def test_put_without_a_version_overwrites_the_object(api: Api, maps: str, name: str) -> None:
    api.post(maps, configmap(name, a="1"))
    assert api.put(f"{maps}/{name}", configmap(name, b="2")).status == 200
    assert api.get(f"{maps}/{name}").body["data"] == {"b": "2"}


def test_put_with_another_uid_conflicts(api: Api, maps: str, name: str) -> None:
    """The object was recreated under the same name."""
    first = api.post(maps, configmap(name)).body
    first["metadata"]["uid"] = "00000000-0000-4000-8000-000000000000"
    first["metadata"].pop("resourceVersion")
    error = api.put(f"{maps}/{name}", first)
    assert (error.status, error.reason) == (409, "Conflict")
    assert "Precondition failed: UID in precondition: 00000000-0000-4000-8000-000000000000, UID in object meta: " in error.message


def test_put_with_another_name_is_rejected(api: Api, maps: str, name: str) -> None:
    api.post(maps, configmap(name))
    error = api.put(f"{maps}/{name}", configmap("other"))
    assert (error.status, error.message) == (400, f"the name of the object (other) does not match the name on the URL ({name})")


# ---- PATCH ----


def test_merge_patch_adds_keys_and_removes_null_values(api: Api, maps: str, name: str) -> None:
    """When the last key is removed, the field is removed too."""
    api.post(maps, configmap(name, a="1", b="2"))
    path = f"{maps}/{name}"
    assert api.merge(path, {"data": {"a": None, "c": "3"}}).body["data"] == {"b": "2", "c": "3"}
    assert "data" not in api.merge(path, {"data": {"b": None, "c": None}}).body


def test_patch_without_a_change_creates_no_version(api: Api, maps: str, name: str) -> None:
    created = api.post(maps, configmap(name, a="1"))
    patched = api.merge(f"{maps}/{name}", {"data": {"a": "1", "z": None}})
    assert (patched.status, patched.version) == (200, created.version)


def test_patch_with_an_old_version_conflicts(api: Api, maps: str, name: str) -> None:
    """`metadata.resourceVersion` in a patch is a precondition."""
    created = api.post(maps, configmap(name, a="1"))
    current = api.merge(f"{maps}/{name}", {"metadata": {"resourceVersion": created.version}, "data": {"a": "2"}})
    assert current.status == 200
    outdated = api.merge(f"{maps}/{name}", {"metadata": {"resourceVersion": created.version}, "data": {"a": "3"}})
    assert (outdated.status, outdated.reason) == (409, "Conflict")
    assert outdated.body["details"] == {"name": name, "kind": "configmaps"}


def test_invalid_patch_is_rejected(api: Api, maps: str, name: str) -> None:
    """The status is 415 for a content type, 400 for a body, and 422 for a JSON patch that does not apply."""
    api.post(maps, configmap(name))
    path = f"{maps}/{name}"
    assert api("PATCH", path, {}).status == 415
    assert api("PATCH", path, raw=b"{", content="application/merge-patch+json").status == 400
    error = api("PATCH", path, [{"op": "test", "path": "/data/a", "value": "9"}], content=JSON_PATCH)
    assert (error.status, error.reason) == (422, "Invalid")
    patched = api(
        "PATCH", path, [{"op": "add", "path": "/data", "value": {"a": "1"}}, {"op": "test", "path": "/data/a", "value": "1"}], content=JSON_PATCH
    )
    assert patched.body["data"] == {"a": "1"}


# ---- DELETE ----


@pytest.mark.parametrize("field", ["uid", "resourceVersion"])
def test_delete_with_an_outdated_precondition_conflicts(api: Api, maps: str, name: str, field: str) -> None:
    """So a delayed duplicate of a DELETE does not delete a new object of the same name."""
    created = api.post(maps, configmap(name)).body["metadata"]
    wrong = "00000000-0000-4000-8000-000000000000" if field == "uid" else "1"
    error = api.delete(f"{maps}/{name}", {"preconditions": {field: wrong}})
    assert (error.status, error.reason) == (409, "Conflict")
    label, explanation = ("UID", "deleted and then recreated") if field == "uid" else ("ResourceVersion", "modified")
    text = (
        f"the {label} in the precondition ({wrong}) does not match the {label} in record ({created[field]}). The object might have been {explanation}"
    )
    assert error.message == f'Operation cannot be fulfilled on ConfigMap "{name}": {text}'
    assert api.delete(f"{maps}/{name}", {"preconditions": {field: created[field]}}).status == 200
    assert api.get(f"{maps}/{name}").status == 404


def test_finalizer_delays_the_deletion_of_an_object(api: Api, maps: str, name: str) -> None:
    """It exists until its last finalizer is removed."""
    path = f"{maps}/{name}"
    api.post(maps, {**configmap(name), "metadata": {"name": name, "finalizers": ["x.io/f"]}})
    deleted = api.delete(path)
    assert deleted.status == 200
    assert "deletionTimestamp" in api.get(path).body["metadata"]
    second = api.post(maps, configmap(name))
    assert (second.status, second.reason) == (409, "AlreadyExists")
    assert second.message == f'object is being deleted: configmaps "{name}" already exists'
    assert api.merge(path, {"metadata": {"finalizers": None}}).status == 200
    assert api.get(path).status == 404


@pytest.mark.controllers
def test_dependent_object_is_deleted_after_its_owner(api: Api, maps: str, name: str, eventually: Eventually) -> None:
    """The policy is `Background`."""
    owner = api.post(maps, configmap(name)).body["metadata"]
    reference = {"apiVersion": "v1", "kind": "ConfigMap", "name": name, "uid": owner["uid"]}
    api.post(maps, {**configmap(f"{name}-child"), "metadata": {"name": f"{name}-child", "ownerReferences": [reference]}})
    api.delete(f"{maps}/{name}", {"propagationPolicy": "Background"})
    eventually(lambda: api.get(f"{maps}/{name}-child").status == 404)


# ---- dry run ----


def test_dry_run_stores_nothing(api: Api, maps: str, name: str) -> None:
    path = f"{maps}/{name}"
    dry_run = api.post(maps, configmap(name), dryRun="All")
    assert dry_run.status == 201
    assert {"uid", "creationTimestamp"} <= dry_run.body["metadata"].keys()
    assert "resourceVersion" not in dry_run.body["metadata"]
    assert api.get(path).status == 404
    api.post(maps, configmap(name, a="1"))
    assert api.merge(path, {"data": {"a": "2"}}, dryRun="All").body["data"] == {"a": "2"}
    assert api.delete(path, dryRun="All").status == 200
    assert api.get(path).body["data"] == {"a": "1"}


def test_dry_run_accepts_only_the_value_all(api: Api, maps: str, name: str) -> None:
    assert api.post(maps, configmap(name), dryRun="true").status == 422


# ---- Secrets ----


def test_secret_with_invalid_base64_is_a_bad_request(api: Api, namespace: str, name: str) -> None:
    path = f"/api/v1/namespaces/{namespace}/secrets"
    error = api.post(path, {"metadata": {"name": name}, "data": {"a": "*"}})
    assert (error.status, error.reason) == (400, "BadRequest")
    assert error.message.startswith('Secret in version "v1" cannot be handled as a Secret: illegal base64 data')
    assert api.post(path, {"metadata": {"name": name}, "data": {"a": 1}}).status == 400


def test_string_data_overrides_data_and_is_not_stored(api: Api, namespace: str, name: str) -> None:
    path = f"/api/v1/namespaces/{namespace}/secrets"
    created = api.post(path, {"metadata": {"name": name}, "data": {"a": "eA=="}, "stringData": {"a": "y"}}).body
    assert created["data"] == {"a": base64.b64encode(b"y").decode()}
    assert created["type"] == "Opaque"
    assert "stringData" not in created


def test_type_of_a_secret_is_immutable(api: Api, namespace: str, name: str) -> None:
    """A TLS Secret must have both keys."""
    path = f"/api/v1/namespaces/{namespace}/secrets"
    api.post(path, {"metadata": {"name": name}})
    error = api.merge(f"{path}/{name}", {"type": "other"})
    assert (error.status, "field is immutable" in error.message) == (422, True)
    assert api.post(path, {"metadata": {"name": f"{name}-tls"}, "type": "kubernetes.io/tls", "data": {}}).status == 422
