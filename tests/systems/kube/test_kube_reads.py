"""Reads and watches of the Kubernetes adapter, and its errors."""

import json
import socket
from http.server import BaseHTTPRequestHandler
from typing import Any

import pytest

from portkey_migrate.core.errors import NoKubeconfig, NotServed, Unreachable
from portkey_migrate.core.model import Ref
from portkey_migrate.systems.kube import api as adapter
from portkey_migrate.systems.kube.http_client import HttpClient, RequestFailed
from tests.systems.api_servers import Api, discovery_reply, error_reply, reply, reset_connection

DEPLOYMENT: dict[str, Any] = {
    "apiVersion": "apps/v1",
    "kind": "Deployment",
    "metadata": {"name": "speedtest", "namespace": "speedtest", "resourceVersion": "41", "uid": "u-1"},
    "spec": {"replicas": 1},
}
ONE = "/apis/apps/v1/namespaces/speedtest/deployments/speedtest"
REF = Ref("source", "Deployment", "speedtest", "speedtest")


def test_read_returns_version_uid_and_deletion(api: Api) -> None:
    """The next write contains them."""
    terminating = {**DEPLOYMENT, "metadata": {**DEPLOYMENT["metadata"], "deletionTimestamp": "2026-01-10T08:00:00Z"}}
    api.on("GET", ONE, reply(200, DEPLOYMENT), reply(200, terminating))
    kube = api.kube()
    seen = kube.read(REF)
    assert (seen.version, seen.uid, seen.deleting, seen.object) == ("41", "u-1", False, DEPLOYMENT)
    assert kube.read(REF).deleting
    assert api.requests[0].headers["Authorization"] == "Bearer canary-token"
    assert api.requests[0].headers["User-Agent"].startswith("portkey-migrate/")


def test_missing_object_is_not_an_error(api: Api) -> None:
    api.on("GET", ONE, error_reply(404, "NotFound", 'deployments.apps "speedtest" not found', name="speedtest", group="apps", kind="deployments"))
    assert api.kube().read(REF).object is None


@pytest.mark.parametrize(
    "failure", [reply(404, "404 page not found"), error_reply(404, "NotFound", "the server could not find the requested resource")]
)
def test_kind_that_is_not_served_is_an_error(api: Api, failure: Any) -> None:
    """The definition of Application is deleted during the command. The error names the product that installs the API."""
    api.on("GET", ".*", failure)
    kube = api.kube_with_argo_cd("target")
    api.on("GET", "/apis", discovery_reply())
    for read in (lambda: kube.read(Ref("target", "Operation", "argocd", "speedtest")), lambda: kube.list("Application", "argocd")):
        with pytest.raises(NotServed) as caught:
            read()
        assert caught.value.what == "the target has no API for applications.argoproj.io, which is part of Argo CD"
        assert caught.value.why == "install Argo CD on the target"
    with pytest.raises(NotServed, match=r"has no API for replicationsources\.volsync\.backube, which is part of VolSync"):
        kube.list("ReplicationSource", "speedtest")
    assert [request.path for request in api.requests][1:] == ["/apis"] * 3


def test_server_that_is_not_kubernetes_is_unreachable(api: Api) -> None:
    api.on("GET", ".*", reply(404, "404 page not found"))
    with pytest.raises(Unreachable, match=r"the source has no API for namespaces \(v1\)"):
        api.kube().identity()


def test_items_of_a_list_get_the_kind_that_the_server_omits(api: Api) -> None:
    api.on("GET", "/apis/apps/v1/deployments", reply(200, {"items": [{"metadata": {"name": "a"}}]}))
    assert api.kube().list("Deployment")[0] == [{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "a"}}]


def test_all_pages_of_a_list_are_read(api: Api) -> None:
    """A watch starts at the version of the list."""
    first = {"metadata": {"resourceVersion": "50", "continue": "next"}, "items": [{"metadata": {"name": "a"}}]}
    last = {"metadata": {"resourceVersion": "50"}, "items": [{"metadata": {"name": "b"}}]}
    api.on("GET", "/api/v1/nodes", reply(200, first), reply(200, last))
    items, version = api.kube().list("Node")
    assert ([node["metadata"]["name"] for node in items], version) == (["a", "b"], "50")
    assert "continue=next" in api.requests[1].query


@pytest.mark.parametrize(
    "failure", [reset_connection, error_reply(503, "ServiceUnavailable", "starting"), error_reply(429, "TooManyRequests", "slow down")]
)
def test_read_is_repeated_after_a_temporary_failure(api: Api, failure: Any) -> None:
    """There is a pause before each repetition."""
    api.on("GET", ONE, failure, failure, reply(200, DEPLOYMENT))
    assert api.kube().read(REF).version == "41"
    assert len(api.requests) == 3
    assert len(api.clock.slept) == 2


def test_server_that_keeps_failing_is_unreachable(api: Api) -> None:
    """The error contains a command to try."""
    api.on("GET", ONE, error_reply(500, "InternalError", "etcdserver: leader changed"))
    with pytest.raises(Unreachable, match="source cluster does not answer") as caught:
        api.kube().read(REF)
    assert len(api.requests) == 3
    assert caught.value.hint == "kubectl --context k3s version"


def test_read_is_repeated_once_after_a_timeout(api: Api, monkeypatch: pytest.MonkeyPatch) -> None:
    """One reply can get lost. After a second timeout, the server counts as unreachable."""
    monkeypatch.setattr(adapter, "READ", 0.2)
    api.on("GET", ONE, api.no_reply)
    with pytest.raises(Unreachable, match="does not answer"):
        api.kube().read(REF)
    assert api.received_exactly(2)


def test_forbidden_read_is_not_repeated_and_reports_the_reason(api: Api) -> None:
    api.on("GET", ONE, error_reply(403, "Forbidden", "deployments.apps is forbidden: User x cannot get resource"))
    with pytest.raises(Unreachable, match="refused the request for Deployment speedtest") as caught:
        api.kube().read(REF)
    assert "cannot get resource" in caught.value.why
    assert len(api.requests) == 1


def test_refused_connection_is_not_reported_as_a_timeout(api: Api) -> None:
    kube = api.kube()
    api.port = 1
    with pytest.raises(Unreachable, match="source cluster does not answer") as caught:
        kube.read(REF)
    assert "timed out" not in caught.value.why  # urllib3 raises one of its timeout errors here
    assert "refused" in caught.value.why


def test_connection_is_reused_after_a_watch(api: Api, monkeypatch: pytest.MonkeyPatch) -> None:
    """A new TLS handshake would add to the downtime. The watch has its own connection and closes it."""
    sockets: list[socket.socket] = []
    connect = api.connect

    def connect_and_record(host: str, port: int, timeout: float) -> socket.socket:
        sockets.append(connect(host, port, timeout))
        return sockets[-1]

    monkeypatch.setattr(api, "connect", connect_and_record)
    api.on("GET", ONE, reply(200, DEPLOYMENT))
    api.on("GET", "/api/v1/namespaces/speedtest/pods", reply(200, [{"type": "ADDED", "object": {}}], lines=True))
    kube = api.kube()
    kube.read(REF)
    kube.watch("Pod", "speedtest", "50", 30)
    kube.read(REF)
    assert [sock.fileno() == -1 for sock in sockets] == [False, True]


def test_server_that_closes_each_connection_can_be_read_again(api: Api) -> None:
    """An open socket would cause a warning, which fails the test."""

    def close_after_reply(handler: BaseHTTPRequestHandler) -> None:
        handler.send_response(200)
        handler.send_header("Connection", "close")
        handler.end_headers()
        handler.wfile.write(json.dumps(DEPLOYMENT).encode())

    api.on("GET", ONE, close_after_reply)
    kube = api.kube()
    assert [kube.read(REF).version for _ in range(3)] == ["41"] * 3


def test_server_without_tls_is_used_if_the_operator_accepted_it(api: Api) -> None:
    """For example, a port-forward."""
    api.on("GET", ONE, reply(200, DEPLOYMENT))
    client = _edited_client(api, "https://source.lab:6443", f"http://127.0.0.1:{api.port}", unverified=True)
    assert [client.call("GET", ONE, timeout=60.0).status for _ in range(2)] == [200, 200]
    client.close()


def test_unreachable_proxy_is_not_reported_as_a_timeout(api: Api, monkeypatch: pytest.MonkeyPatch) -> None:
    """The request is sent only after the proxy has opened a tunnel."""
    client = _edited_client(api, '"https://source.lab:6443"', '"https://source.lab:6443", "proxy-url": "http://127.0.0.1:1"')
    addresses = []
    monkeypatch.setattr(api, "connect", lambda *args: addresses.append(args[:2]))
    with pytest.raises(RequestFailed) as caught:
        client.call("GET", ONE, timeout=60.0)
    assert not caught.value.timed_out
    assert addresses == [("127.0.0.1", 1)]
    client.close()


def test_identity_is_the_uid_of_kube_system_and_the_ca(api: Api) -> None:
    api.on("GET", "/api/v1/namespaces/kube-system", reply(200, {"metadata": {"name": "kube-system", "uid": "7c1e"}}))
    uid, ca = api.kube().identity()
    assert (uid, len(ca)) == ("7c1e", 64)


def test_list_of_secrets_leaves_out_helm_releases(api: Api) -> None:
    api.on("GET", "/api/v1/secrets", reply(200, {"items": []}))
    api.kube().list("Secret")
    assert "fieldSelector=type%21%3Dhelm.sh%2Frelease.v1" in api.requests[0].query


# ---- watches ----

PODS = "/api/v1/namespaces/speedtest/pods"


def event(kind: str, name: str = "p", version: str = "51") -> dict[str, Any]:
    return {"type": kind, "object": {"metadata": {"name": name, "namespace": "speedtest", "resourceVersion": version}}}


@pytest.mark.parametrize("events", [[event("BOOKMARK"), event("MODIFIED")], [event("ERROR")], []])
def test_watch_returns_after_an_event_an_error_or_its_end(api: Api, events: list[Any]) -> None:
    """A bookmark does not end it."""
    api.on("GET", PODS, reply(200, events, lines=True))
    api.kube().watch("Pod", "speedtest", "50", 30)
    assert len(api.requests) == 1
    assert api.requests[0].query == "watch=1&resourceVersion=50&timeoutSeconds=30"
    assert api.clock.slept == []


def test_watch_of_a_silent_server_ends_after_its_timeout(api: Api) -> None:
    """The server accepts only whole seconds, so the client has a timeout too."""
    api.on("GET", PODS, api.no_reply)
    api.kube().watch("Pod", "speedtest", "50", 0.2)
    assert api.received_exactly(1)


def test_watch_that_fails_again_returns_after_half_a_second(api: Api) -> None:
    """Otherwise the engine would read again without a pause. A single failure adds almost no downtime."""
    forbidden = error_reply(403, "Forbidden", "no")
    api.on("GET", PODS, forbidden, forbidden, reply(200, [event("MODIFIED")], lines=True), forbidden)
    kube = api.kube()
    for _ in range(4):
        kube.watch("Pod", "speedtest", "50", 30)
    assert api.clock.slept == [0.01, 0.5, 0.01]


def test_watch_of_a_kind_that_is_not_served_returns_after_half_a_second(api: Api) -> None:
    """The next read reports the error."""
    api.on("GET", ".*", reply(404, "404 page not found"))
    api.kube_with_argo_cd().watch("Application", "argocd", "", 30)
    assert api.clock.slept == [0.5]


def test_watch_without_a_version_finds_an_earlier_change_in_a_list(api: Api) -> None:
    """The object changed between the read and the watch. No watch is opened."""
    kube = api.kube()
    api.on("GET", ONE, reply(200, DEPLOYMENT))
    newer = {**DEPLOYMENT, "metadata": {**DEPLOYMENT["metadata"], "resourceVersion": "42"}}
    list_path = "/apis/apps/v1/namespaces/speedtest/deployments"
    api.on("GET", list_path, reply(200, {"metadata": {"resourceVersion": "60"}, "items": [newer]}))
    kube.read(REF)
    kube.watch("Deployment", "speedtest", "", 5)
    assert [request.query for request in api.requests if request.path == list_path] == ["limit=500"]


def test_watch_does_not_wait_for_a_deletion_between_two_reads(api: Api) -> None:
    kube = api.kube()
    api.on("GET", ONE, reply(200, DEPLOYMENT), error_reply(404, "NotFound", "it is gone", name="speedtest", group="apps", kind="deployments"))
    list_path = "/apis/apps/v1/namespaces/speedtest/deployments"
    api.on("GET", list_path, reply(200, {"metadata": {"resourceVersion": "60"}, "items": []}))
    assert kube.read(REF).object is not None
    assert kube.read(REF).object is None
    kube.watch("Deployment", "speedtest", "", 5)
    assert [request.query for request in api.requests if request.path == list_path] == ["limit=500"]


def test_watch_does_not_wait_for_an_object_that_is_missing_again(api: Api) -> None:
    kube = api.kube()
    api.on("GET", ONE, error_reply(404, "NotFound", "not yet", name="speedtest", group="apps", kind="deployments"), reply(200, DEPLOYMENT))
    list_path = "/apis/apps/v1/namespaces/speedtest/deployments"
    api.on("GET", list_path, reply(200, {"metadata": {"resourceVersion": "60"}, "items": []}))
    assert kube.read(REF).object is None
    assert kube.read(REF).object is not None
    kube.watch("Deployment", "speedtest", "", 5)
    assert [request.query for request in api.requests if request.path == list_path] == ["limit=500"]


def test_watch_without_a_version_starts_at_the_version_of_a_list(api: Api) -> None:
    """The object has not changed since the read."""
    kube = api.kube()
    api.on("GET", ONE, reply(200, DEPLOYMENT))
    list_path = "/apis/apps/v1/namespaces/speedtest/deployments"
    api.on("GET", list_path, reply(200, {"metadata": {"resourceVersion": "60"}, "items": [DEPLOYMENT]}), reply(200, [event("MODIFIED")], lines=True))
    kube.read(REF)
    kube.watch("Deployment", "speedtest", "", 5)
    assert "resourceVersion=60" in api.requests[-1].query


# ---- the operation of an Argo CD Application ----

APPLICATION = "/apis/argoproj.io/v1alpha1/namespaces/argocd/applications/speedtest"
OPERATION = Ref("target", "Operation", "argocd", "speedtest")


def operation_with_tag(tag: str) -> dict[str, Any]:
    return {"info": [{"name": "pm", "value": tag}], "sync": {}}


@pytest.mark.parametrize(
    ("application", "tag", "queued", "running"),
    [
        ({}, None, None, False),
        ({"operation": operation_with_tag("K")}, "K", "K", False),
        (
            {"operation": operation_with_tag("K"), "status": {"operationState": {"phase": "Running", "operation": operation_with_tag("K")}}},
            "K",
            "K",
            True,
        ),
        ({"status": {"operationState": {"phase": "Succeeded", "operation": operation_with_tag("K")}}}, "K", None, False),
        ({"operation": {"sync": {}}, "status": {"operationState": {"phase": "Succeeded", "operation": operation_with_tag("K")}}}, "K", None, False),
    ],
)
def test_operation_is_identified_by_its_tag(api: Api, application: dict[str, Any], tag: str | None, queued: str | None, *, running: bool) -> None:
    """The tag is in `operation` until the operation ends, and in `operationState` afterwards."""
    api.on("GET", APPLICATION, reply(200, {"metadata": {"name": "speedtest", "resourceVersion": "7", "uid": "u"}, **application}))
    seen = api.kube_with_argo_cd("target").read(OPERATION)
    assert seen.object is not None
    assert (seen.object["tag"], seen.object["queued"], seen.object["running"], seen.version) == (tag, queued, running, "7")


def _edited_client(api: Api, old: str, new: str, *, unverified: bool = False) -> HttpClient:
    """A client whose kubeconfig contains `new` instead of `old`."""
    path = api.kubeconfig()
    path.write_text(path.read_text(encoding="utf-8").replace(old, new), encoding="utf-8")
    return HttpClient(str(path), "k3s", api, api.clock, unverified=unverified)


def test_newline_at_the_end_of_a_token_is_removed(api: Api) -> None:
    """Token files often end with one."""
    client = _edited_client(api, "canary-token", "canary-token\\n")
    client.call("GET", ONE, timeout=60.0)
    assert api.requests[0].headers["Authorization"] == "Bearer canary-token"
    client.close()


def test_error_about_an_invalid_header_does_not_contain_the_token(api: Api) -> None:
    client = _edited_client(api, "canary-token", "canary\\n-token")
    with pytest.raises(RequestFailed) as caught:
        client.call("GET", ONE, timeout=60.0)
    assert "canary" not in str(caught.value)
    client.close()


def test_incomplete_request_is_not_sent_with_the_next_one(api: Api) -> None:
    """After an invalid header, the connection is closed."""
    api.on("GET", ONE, reply(200, DEPLOYMENT))
    client = _edited_client(api, "canary-token", "good")
    assert client.call("GET", ONE, timeout=60.0).ok
    for _ in range(2):
        with pytest.raises(RequestFailed):
            client.call("PATCH", ONE, body={"spec": {"replicas": 0}}, headers={"X-Portkey-Step": "2.1\n#1"}, timeout=60.0)
        assert client.call("GET", ONE, timeout=60.0).json == DEPLOYMENT
    assert [request.method for request in api.requests] == ["GET", "GET", "GET"]
    client.close()


def test_watch_without_credentials_returns_after_a_pause(api: Api, monkeypatch: pytest.MonkeyPatch) -> None:
    """The next read reports the error."""
    kube = api.kube()

    def fail(*_: object, **__: object) -> str:
        raise ConnectionError("the issuer is away")

    monkeypatch.setattr(kube._client.access, "credentials", fail)
    for _ in range(2):
        kube.watch("Pod", "speedtest", "50", 30)
    assert api.clock.slept == [0.01, 0.5]


@pytest.mark.parametrize(
    ("path", "sent"),
    [
        ("/über/a b", "/%C3%BCber/a%20b"),
        ("/a%20b/c:d@e", "/a%20b/c:d@e"),
        ("/alive?x=1&y=ä", "/alive?x=1&y=%C3%A4"),
    ],
)
def test_path_of_an_app_is_encoded(api: Api, path: str, sent: str) -> None:
    """Characters that the plan already encodes stay as they are."""
    api.on("GET", ".*", reply(200, "ok"))
    client = _edited_client(api, "canary-token", "good")
    assert client.call("GET", path, timeout=60.0).ok
    request = api.requests[0]
    assert request.path + (f"?{request.query}" if request.query else "") == sent
    client.close()


def test_server_url_can_contain_a_path(api: Api) -> None:
    client = _edited_client(api, "https://source.lab:6443", "https://source.lab:6443/k8s/clusters/c-1/")
    client.call("GET", ONE, query={"limit": "5"}, timeout=60.0)
    assert (api.requests[0].path, api.requests[0].query) == (f"/k8s/clusters/c-1{ONE}", "limit=5")
    client.close()


def test_server_without_tls_behind_a_proxy_is_rejected(api: Api) -> None:
    """The proxy could read the token."""
    with pytest.raises(NoKubeconfig, match="behind a proxy and does not use TLS"):
        _edited_client(api, '"https://source.lab:6443"', '"http://source.lab:6443", "proxy-url": "http://127.0.0.1:1"', unverified=True)
