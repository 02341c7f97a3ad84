"""K3s as it was exported, after its end."""

import json
from dataclasses import replace

import pytest

from portkey_migrate.core.errors import NotServed, SendRefused, Unreachable
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.systems.kube.exported import ExportedKube, export
from portkey_migrate.systems.settings import KubeContext
from tests.systems.api_servers import Api, discovery_entry, discovery_reply, error_reply, reply

SECRET = Ref("source", "Secret", "notes", "password")
MINE = {"metadata": {"name": "password", "namespace": "notes", "uid": "u-1", "labels": {"app": "notes"}}, "data": {"key": "Z2VoZWlt"}}
OTHER = {"metadata": {"name": "password", "namespace": "wiki", "uid": "u-2"}, "data": {"key": "YW5kZXJz"}}


MONITOR = {"apiVersion": "monitoring.coreos.com/v1", "kind": "PodMonitor", "metadata": {"name": "web", "namespace": "notes", "uid": "u-3"}}


def serve_cluster(api):
    """Secrets are on two pages."""
    api.on("GET", "/version", reply(200, {"gitVersion": "v1.33.4+k3s1"}))
    api.on("GET", "/api", discovery_reply(("", {"v1": [discovery_entry("secrets", "Secret")]})))
    api.on("GET", "/apis", discovery_reply(("monitoring.coreos.com", {"v1": [discovery_entry("podmonitors", "PodMonitor")]})))
    api.on("GET", "/api/v1/secrets", reply(200, {"items": [MINE], "metadata": {"continue": "more"}}), reply(200, {"items": [OTHER], "metadata": {}}))
    api.on("GET", "/apis/monitoring.coreos.com/v1/podmonitors", reply(200, {"items": [MONITOR]}))


def opened(api, text):
    return ExportedKube("source", KubeContext(str(api.kubeconfig()), "k3s"), api, api.clock, hmac_key=b"lineage", peers={}).use(text)


def exported(api: Api) -> ExportedKube:
    serve_cluster(api)
    text = export(api.kube())
    assert json.loads(text)["/api/v1/secrets"] == [MINE, OTHER]
    api.requests.clear()
    return opened(api, text)


def test_object_of_an_export_names_its_kind(api):
    secret = exported(api).read(SECRET).object
    assert (secret["apiVersion"], secret["kind"]) == ("v1", "Secret")


def test_any_custom_resource_is_exported(api):
    kube = exported(api)
    assert kube.read(Ref("source", "PodMonitor.monitoring.coreos.com", "notes", "web")).object == MONITOR
    assert {manifest["kind"] for manifest in kube.all_objects()["objects"]} == {"Secret", "PodMonitor"}
    with pytest.raises(NotServed):
        kube.list("Application")


def test_export_is_refused_if_a_kind_is_forbidden(api):
    serve_cluster(api)
    api.on("GET", "/apis/monitoring.coreos.com/v1/podmonitors", error_reply(403, "Forbidden", "no"))
    with pytest.raises(SendRefused, match=r"PodMonitor\.monitoring\.coreos\.com: forbidden"):
        export(api.kube())


def test_export_does_not_blame_the_role_for_a_kind_that_fails(api):
    """All apps are down by then, and one of them may have served the kind."""
    serve_cluster(api)
    api.on("GET", "/apis/monitoring.coreos.com/v1/podmonitors", error_reply(500, "InternalError", "conversion webhook failed"))
    with pytest.raises(SendRefused, match="Start the component that serves") as refused:
        export(api.kube())
    assert "migrate roles" not in str(refused.value)


def test_export_without_a_list_of_kinds_can_be_read(api):
    """Earlier releases saved only paths."""
    release = {"metadata": {"name": "notes", "namespace": "notes", "uid": "u-4"}}
    saved = {"/version": {}, "/api/v1/secrets": [MINE], "/api/v1/endpoints": [], "/apis/helm.toolkit.fluxcd.io/v2/helmreleases": [release]}
    kube = opened(api, json.dumps(saved))
    assert kube.read(Ref("source", "HelmRelease", "notes", "notes")).uid == "u-4"
    assert {manifest["kind"] for manifest in kube.all_objects()["objects"]} == {"Secret", "HelmRelease"}
    assert kube.list("NetworkPolicy")[0] == []


def test_objects_are_read_as_before_and_nobody_is_asked(api: Api) -> None:
    kube = exported(api)
    assert (kube.read(SECRET).uid, kube.read(replace(SECRET, namespace="wiki")).uid) == ("u-1", "u-2")
    assert kube.read(replace(SECRET, name="unknown")).object is None
    assert len(kube.list("Secret")[0]) == 2
    assert [one["metadata"]["name"] for one in kube.list("Secret", "notes")[0]] == ["password"]
    assert api.requests == []


def test_nothing_can_be_changed(api: Api) -> None:
    kube = exported(api)
    with pytest.raises(Unreachable, match="K3s is decommissioned") as refused:
        kube.send(Change(SECRET, {}, None), Observation(MINE), "1.1#1")
    assert refused.value.hint.command == "migrate rollback all"
    assert api.requests == []


def test_object_with_a_colon_in_its_name_is_found(api):
    named = {"metadata": {"name": "certificates:leaderelection", "namespace": "notes"}}
    serve_cluster(api)
    saved = json.loads(export(api.kube())) | {"/api/v1/secrets": [named]}
    assert opened(api, json.dumps(saved)).read(Ref("source", "Secret", "notes", "certificates:leaderelection")).object
