"""The objects in a namespace, of each kind that the server offers."""

import pytest

from portkey_migrate.core.errors import Unreachable
from tests.systems.api_servers import Api, discovery_entry, discovery_reply, error_reply, reply


def serve_discovery(api, path, *groups, freshness="Current"):
    api.on("GET", path, discovery_reply(*groups, freshness=freshness))


def serve_objects(api: Api, path: str, *names: str) -> None:
    api.on("GET", path, reply(200, {"items": [{"metadata": {"name": name}} for name in names]}))


@pytest.fixture
def server(api: Api) -> Api:
    """Two API groups of Kubernetes, and a custom one in two versions."""
    serve_discovery(
        api,
        "/api",
        ("", {"v1": [discovery_entry("secrets", "Secret"), discovery_entry("events", "Event"), discovery_entry("nodes", "Node", scope="Cluster")]}),
    )
    read_only = discovery_entry("pods", "PodMetrics", verbs=["get", "list"])
    custom = {"v2": [discovery_entry("things", "Thing")], "v1": [discovery_entry("things", "Thing"), discovery_entry("olds", "Old")]}
    serve_discovery(api, "/apis", ("metrics.k8s.io", {"v1beta1": [read_only]}), ("example.org", custom))
    serve_objects(api, "/api/v1/namespaces/ns/secrets", "s")
    serve_objects(api, "/apis/example.org/v2/namespaces/ns/things", "t")
    serve_objects(api, "/apis/example.org/v1/namespaces/ns/olds")
    return api


def test_each_kind_that_can_be_created_is_listed_once(server: Api) -> None:
    """Only metadata is requested. Events and read-only kinds are left out."""
    contents = server.kube().contents("ns")
    assert contents["kinds"] == ["secrets", "things.example.org", "olds.example.org"]
    assert [(obj["kind"], obj["metadata"]["name"]) for obj in contents["objects"]] == [("Secret", "s"), ("Thing", "t")]
    listed = [request for request in server.requests if "/namespaces/" in request.path]
    assert {request.headers["Accept"].partition(",")[0] for request in listed} == {"application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"}
    assert len(listed) == 3


def test_kind_without_list_permission_is_named(server: Api) -> None:
    """Only status 403 means that the permission is missing."""
    server.on("GET", "/apis/example.org/v2/namespaces/ns/things", error_reply(403, "Forbidden", "no"))
    assert server.kube().contents("ns")["forbidden"] == ["things.example.org"]


@pytest.mark.parametrize("status", [404, 503])
def test_kind_whose_api_fails_is_not_treated_as_empty(server: Api, status: int) -> None:
    server.on("GET", "/apis/example.org/v2/namespaces/ns/things", error_reply(status, "Away", "not now"))
    with pytest.raises(Unreachable, match=r"things\.example\.org of the source cannot be listed"):
        server.kube().contents("ns")


def test_unavailable_api_service_is_an_error(server: Api) -> None:
    """Discovery marks its version as stale and lists no kinds."""
    serve_discovery(server, "/apis", ("example.org", {"v1": []}), freshness="Stale")
    with pytest.raises(Unreachable, match=r"v1\.example\.org"):
        server.kube().kinds()
