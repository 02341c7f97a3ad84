"""Authentication, permissions, discovery and the deletion of namespaces."""

import pytest

from tests.lab.contract.client import Api
from tests.lab.contract.conftest import Eventually


def test_wrong_token_is_unauthorized(api: Api, maps: str) -> None:
    with api.as_user("nobody-has-this") as client:
        error = client.get(maps)
    assert (error.status, error.reason, error.message) == (401, "Unauthorized", "Unauthorized")


def test_request_without_a_token_is_anonymous(api: Api, maps: str) -> None:
    """The user of a request without a token is `system:anonymous`."""
    with api.as_user("") as client:
        error = client.get(maps)
    assert error.status == 403
    assert 'User "system:anonymous" cannot list resource "configmaps" in API group ""' in error.message


@pytest.mark.lab_users
def test_missing_permission_is_named(restricted_api: Api, namespace: str, maps: str) -> None:
    """It names user, verb, resource and namespace. Permissions are checked before the kind."""
    error = restricted_api.get(maps)
    user = error.message.split('"')[1]
    assert error.message == f'configmaps is forbidden: User "{user}" cannot list resource "configmaps" in API group "" in the namespace "{namespace}"'
    by_name = restricted_api.get(f"/api/v1/namespaces/{namespace}/secrets/s2")
    assert by_name.message == f'secrets "s2" is forbidden: User "{user}" cannot get resource "secrets" in API group "" in the namespace "{namespace}"'
    scale = restricted_api.merge(f"/apis/apps/v1/namespaces/{namespace}/deployments/d/scale", {"spec": {"replicas": 0}})
    assert f'cannot patch resource "deployments/scale" in API group "apps" in the namespace "{namespace}"' in scale.message
    cluster_wide = restricted_api.get("/api/v1/nodes")
    assert cluster_wide.message == f'nodes is forbidden: User "{user}" cannot list resource "nodes" in API group "" at the cluster scope'
    assert restricted_api.get("/apis/apps/v1/gizmos").status == 403


@pytest.mark.lab_users
def test_access_review_returns_permissions(api: Api, restricted_api: Api, namespace: str) -> None:
    """The API is SelfSubjectAccessReview."""

    def review(client: Api, verb: str, resource: str) -> dict[str, object]:
        attributes = {"verb": verb, "resource": resource, "namespace": namespace, "group": ""}
        response = client.post("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", {"spec": {"resourceAttributes": attributes}})
        assert response.status == 201
        return dict(response.body["status"])

    assert review(api, "delete", "gizmos")["allowed"] is True
    assert review(restricted_api, "get", "configmaps")["allowed"] is True
    assert "RBAC: allowed by" in str(review(restricted_api, "get", "configmaps")["reason"])
    assert review(restricted_api, "delete", "configmaps") == {"allowed": False}


def test_empty_access_review_is_invalid(api: Api) -> None:
    assert api.post("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", {"spec": {}}).status == 422


def test_rules_review_requires_a_namespace(api: Api, namespace: str) -> None:
    """The API is SelfSubjectRulesReview."""
    path = "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews"
    response = api.post(path, {"spec": {"namespace": namespace}})
    assert response.status == 201
    assert response.body["status"]["incomplete"] is False
    error = api.post(path, {"spec": {}})
    assert (error.status, error.message) == (400, "no namespace on request")


def test_rules_review_of_no_namespace_returns_the_rules_of_all(api: Api) -> None:
    """No namespace can be named `-`, so no RoleBinding adds a rule. The API does not check the name."""
    response = api.post("/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", {"spec": {"namespace": "-"}})
    assert response.status == 201
    assert any(rule["verbs"] == rule["apiGroups"] == rule["resources"] == ["*"] for rule in response.body["status"]["resourceRules"])


def test_version_and_health_are_available(api: Api) -> None:
    assert api.get("/version").body["gitVersion"].startswith("v1.")
    assert api.get("/readyz").body == "ok"
    assert "deployments" in [entry["name"] for entry in api.get("/apis/apps/v1").body["resources"]]
    assert "apps" in [entry["name"] for entry in api.get("/apis").body["groups"]]


def test_aggregated_discovery_lists_all_kinds(api: Api) -> None:
    """Aggregated discovery lists each kind with its scope and verbs, and each version with its freshness."""
    accept = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
    resources = {}
    for path in ("/api", "/apis"):
        response = api("GET", path, accept=accept)
        assert (response.status, response.body["kind"], response.body["apiVersion"]) == (200, "APIGroupDiscoveryList", "apidiscovery.k8s.io/v2")
        for group in response.body["items"]:
            for version in group["versions"]:
                assert version["freshness"] == "Current"
                for resource in version["resources"]:
                    resources[group["metadata"].get("name", ""), resource["resource"]] = resource
    maps, nodes = resources["", "configmaps"], resources["", "nodes"]
    assert (maps["responseKind"]["kind"], maps["scope"], nodes["scope"]) == ("ConfigMap", "Namespaced", "Cluster")
    assert {"list", "create", "delete"} <= set(resources["apps", "deployments"]["verbs"])
    assert resources["authorization.k8s.io", "selfsubjectaccessreviews"]["verbs"] == ["create"]
    assert not any("/" in name for _, name in resources)


@pytest.mark.controllers
def test_deleted_namespace_is_removed_when_it_is_empty(api: Api, name: str, eventually: Eventually) -> None:
    """A terminating namespace accepts no new objects. It is removed when it is empty."""
    path = f"/api/v1/namespaces/{name}"
    api.post("/api/v1/namespaces", {"metadata": {"name": name}})
    maps = f"{path}/configmaps"
    api.post(maps, {"metadata": {"name": "held", "finalizers": ["x.io/f"]}})
    deleted = api.delete(path)
    assert deleted.status == 200
    assert api.get(path).body["status"]["phase"] == "Terminating"
    error = api.post(maps, {"metadata": {"name": "b"}})
    assert (error.status, error.reason) == (403, "Forbidden")
    assert error.message == f'configmaps "b" is forbidden: unable to create new content in namespace {name} because it is being terminated'
    assert error.body["details"]["causes"][0]["reason"] == "NamespaceTerminating"
    second = api.post("/api/v1/namespaces", {"metadata": {"name": name}})
    assert (second.status, second.message.startswith("object is being deleted: namespaces")) == (409, True)
    eventually(lambda: "deletionTimestamp" in api.get(f"{maps}/held").body["metadata"])
    eventually(lambda: "x.io/f in 1 resource instances" in str(api.get(path).body.get("status", {}).get("conditions", "")))
    api.merge(f"{maps}/held", {"metadata": {"finalizers": None}})
    eventually(lambda: api.get(path).status == 404, 30.0)


def test_system_namespace_cannot_be_deleted(api: Api) -> None:
    error = api.delete("/api/v1/namespaces/kube-system")
    assert (error.status, "this namespace may not be deleted" in error.message) == (403, True)
