"""The kinds of a cluster come from its own discovery."""

import base64
from types import SimpleNamespace

import pytest

from portkey_migrate.core.errors import NotServed, Unreachable
from portkey_migrate.core.model import Ref
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind, kind_name
from portkey_migrate.inspection.assignment.objects import read_cluster, read_objects
from tests.systems.api_servers import discovery_entry, discovery_reply, error_reply, reply

MOUSE = Ref("source", "Mouse.example.org", "house", "jerry")
MICE = ("example.org", {"v2": [discovery_entry("mice", "Mouse")], "v1": [discovery_entry("mice", "Mouse")]})
JERRY = {"metadata": {"name": "jerry", "namespace": "house", "uid": "u-1"}, "spec": {"tail": 1}}
CORE = ("", {"v1": [discovery_entry("secrets", "Secret"), discovery_entry("events", "Event"), discovery_entry("nodes", "Node", scope="Cluster")]})


def paths(api):
    return [request.path for request in api.requests]


@pytest.mark.parametrize(
    ("group", "kind", "name"),
    [
        ("apps", "Deployment", "Deployment"),
        ("argoproj.io", "Application", "Application"),
        ("app.k8s.io", "Application", "Application.app.k8s.io"),
        ("serving.knative.dev", "Service", "Service.serving.knative.dev"),
        ("gateway.networking.k8s.io", "HTTPRoute", "HTTPRoute.gateway.networking.k8s.io"),
        ("events.k8s.io", "Event", "Event.events.k8s.io"),
    ],
)
def test_kinds_with_one_name_are_told_apart_by_their_group(group, kind, name):
    assert (kind_name(group, kind), group_and_kind(name)) == (name, (group, kind))


def test_custom_resource_is_read_in_the_preferred_version_after_one_discovery(api):
    api.on("GET", "/apis", discovery_reply(MICE))
    api.on("GET", "/apis/example.org/v2/namespaces/house/mice/jerry", reply(200, JERRY))
    kube = api.kube()
    assert [kube.read(MOUSE).uid, kube.read(MOUSE).uid] == ["u-1", "u-1"]
    assert paths(api).count("/apis") == 1


def test_kind_that_appears_during_a_command_is_found(api):
    api.on("GET", "/apis", discovery_reply(), discovery_reply(MICE))
    api.on("GET", "/apis/example.org/v2/namespaces/house/mice/jerry", reply(200, JERRY))
    kube = api.kube()
    with pytest.raises(NotServed, match=r"the source has no API for Mouse\.example\.org"):
        kube.read(MOUSE)
    assert kube.read(MOUSE).uid == "u-1"


def test_kind_whose_version_is_withdrawn_is_read_in_the_other_one(api):
    api.on("GET", "/apis", discovery_reply(MICE), discovery_reply(("example.org", {"v1": [discovery_entry("mice", "Mouse")]})))
    api.on("GET", "/apis/example.org/v2/.*", reply(404, "404 page not found"))
    api.on("GET", "/apis/example.org/v1/namespaces/house/mice/jerry", reply(200, JERRY))
    assert api.kube().read(MOUSE).uid == "u-1"


def serve_documents_by_group(api):
    """As before Kubernetes 1.30. The server of `broken.org` is down."""
    groups = [
        {"name": "example.org", "versions": [{"version": "v1"}, {"version": "v2"}], "preferredVersion": {"version": "v2"}},
        {"name": "broken.org", "versions": [{"version": "v1"}]},
    ]
    mice = [{"name": name, "kind": "Mouse", "namespaced": True, "verbs": ["create", "list"]} for name in ("mice/status", "mice")]
    api.on("GET", "/api", reply(200, {"kind": "APIVersions", "versions": ["v1"]}))
    api.on("GET", "/api/v1", reply(200, {"resources": []}))
    api.on("GET", "/apis", reply(200, {"kind": "APIGroupList", "groups": groups}))
    api.on("GET", "/apis/example.org/v[12]", reply(200, {"resources": mice}))
    api.on("GET", "/apis/broken.org/v1", reply(503, "service unavailable"))


def test_server_without_aggregated_discovery_is_asked_only_for_the_needed_group(api):
    serve_documents_by_group(api)
    assert api.kube().kind(MOUSE.kind).path("house") == "/apis/example.org/v2/namespaces/house/mice"
    assert paths(api) == ["/apis", "/apis/example.org/v2", "/apis/example.org/v1"]


def test_broken_api_service_concerns_only_its_own_kinds(api):
    serve_documents_by_group(api)
    api.on("GET", "/apis/example.org/v2/mice", reply(200, {"items": [JERRY]}))
    kube = api.kube()
    with pytest.raises(Unreachable, match=r"the API service v1\.broken\.org of the source does not answer"):
        kube.list("Thing.broken.org")
    objects = read_objects(kube)
    assert list(objects) == [ObjectKey("Mouse.example.org", "house", "jerry")]
    assert objects.unread == {"*.broken.org": "the API service v1.broken.org does not answer"}


def test_all_objects_are_read_with_one_paged_list_for_each_kind_and_without_values_of_secrets(api):
    last_applied = {"kubectl.kubernetes.io/last-applied-configuration": "canary"}
    secrets = [{"metadata": {"name": name, "namespace": "house", "annotations": last_applied}, "data": {"key": "canary"}} for name in "ab"]
    secrets[1]["data"]["port"] = base64.b64encode(b"/dev/serial/by-id/canary").decode()
    api.on("GET", "/api", discovery_reply(CORE))
    api.on("GET", "/apis", discovery_reply(MICE))
    api.on("GET", "/api/v1/secrets", reply(200, {"items": secrets[:1], "metadata": {"continue": "more"}}), reply(200, {"items": secrets[1:]}))
    api.on("GET", "/api/v1/nodes", error_reply(403, "Forbidden", "no"))
    api.on("GET", "/apis/example.org/v2/mice", reply(200, {"items": [JERRY]}))
    objects = read_objects(api.kube())
    assert sorted(map(str, objects)) == ["Mouse.example.org/house/jerry", "Secret/house/a", "Secret/house/b"]
    assert "canary" not in str(list(objects.items()))
    assert (objects.unread, objects.kinds["Node"], len(objects.list("Secret", "house"))) == ({"Node": "forbidden"}, False, 2)
    assert paths(api) == ["/api", "/apis", "/api/v1/secrets", "/api/v1/secrets", "/api/v1/nodes", "/apis/example.org/v2/mice", "/api/v1/secrets"]
    assert objects.list("Secret")[1]["mentions"] == {"port": "/dev/serial"}


def test_cluster_that_stops_answering_is_not_read_as_empty(api):
    api.on("GET", "/api", discovery_reply(CORE))
    api.on("GET", "/apis", discovery_reply())
    api.on("GET", "/api/v1/.*|/version", reply(503, "down"))
    with pytest.raises(Unreachable, match="does not answer"):
        read_objects(api.kube())


def test_kinds_that_are_listed_side_by_side_keep_their_order_whichever_list_ends_first(api):
    api.on("GET", "/api", discovery_reply(CORE))
    api.on("GET", "/apis", discovery_reply(MICE))
    api.on("GET", "/api/v1/secrets", reply(200, {"items": [{"metadata": {"name": "a", "namespace": "house"}}]}))
    api.on("GET", "/api/v1/nodes", error_reply(403, "Forbidden", "no"))
    api.on("GET", "/apis/example.org/v2/mice", reply(200, {"items": [JERRY]}))

    def last_one_first(jobs):
        return [job() for job in reversed(jobs)][::-1]

    context = SimpleNamespace(systems={"source": api.kube()}, in_parallel=last_one_first, remembered=lambda _, compute: compute())
    objects = read_cluster(context, "source")
    assert paths(api)[2] == "/apis/example.org/v2/mice"
    assert [*map(str, objects)] == ["Secret/house/a", "Mouse.example.org/house/jerry"]
    assert objects.unread == {"Node": "forbidden"}
