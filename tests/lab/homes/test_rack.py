"""The home `rack`: NFS, MetalLB, ingress-nginx, and no GitOps."""

import base64
import gzip
import json

import pytest

from portkey_migrate.lab.network.traffic import request
from portkey_migrate.lab.worlds import catalog as worlds

from .conftest import OWNER, Home

RACK4 = "10.1.0.220"


@pytest.fixture
def rack() -> Home:
    return Home(worlds.make("rack", 7))


def use_the_same_folder(home: Home, app: str) -> None:
    """Create a volume on the target that leads to the folder of the source, and everything else but the Pods."""
    claim = home.get("source", "PersistentVolumeClaim", app, app)
    volume = home.get("source", "PersistentVolume", "", claim["spec"]["volumeName"])
    reference = {"namespace": app, "name": app}
    spec = {**volume["spec"], "claimRef": reference, "storageClassName": "", "persistentVolumeReclaimPolicy": "Retain"}
    home.copy(app, "Service", "Ingress")
    home.create("target", "PersistentVolume", "", app, spec)
    home.create("target", "PersistentVolumeClaim", app, app, {**claim["spec"], "storageClassName": "", "volumeName": app})
    deployment = home.get("source", "Deployment", app, app)["spec"]
    home.create("target", "Deployment", app, app, {**deployment, "replicas": 0}, metadata={"labels": {"app": app}})
    home.wait(30)


def lead_callers(home: Home, app: str) -> None:
    """Let the Service of the source lead to a port of the target's node, for Pods that call it by name."""
    ports = [{"name": "http", "port": 80, "targetPort": "http"}]
    opened = home.create("target", "Service", app, "callers", {"type": "NodePort", "selector": {"app": app}, "ports": ports})
    home.patch("source", "Service", app, app, {"spec": {"selector": None}})
    metadata = {"name": "callers", "namespace": app, "labels": {"kubernetes.io/service-name": app}}
    end = {"addresses": ["10.1.0.14"], "conditions": {"ready": True}}
    ports = [{"name": "http", "port": opened["spec"]["ports"][0]["nodePort"]}]
    home.world.store.create("source", "EndpointSlice", {"metadata": metadata, "addressType": "IPv4", "endpoints": [end], "ports": ports}, OWNER)


@pytest.mark.parametrize(("app", "callers_follow"), [("wiki", True), ("wiki", False), ("media", False)])
def test_app_on_nfs_keeps_its_writes_and_callers_have_to_be_led(rack: Home, app: str, callers_follow: bool) -> None:  # noqa: FBT001 (a case)
    """Pods of `status` call `wiki` by the name of its Service. Nobody calls `media`."""
    use_the_same_folder(rack, app)
    rack.scale("source", app, 0)
    rack.wait_until(lambda: not rack.pods("source", app))
    rack.scale("target", app, 1)
    if callers_follow:
        lead_callers(rack, app)
    rack.world.environment.dns.point(f"{app}.rack.example", RACK4)
    rack.wait_until(lambda: rack.serving(app) == "target")
    rack.wait(300)
    result = rack.judge(app, "committed", budget=120)
    assert (result["lost_writes"], result["double_writer_seconds"]) == (0, 0)
    assert any("other apps could not reach wiki" in one for one in result["reasons"]) == (app == "wiki" and not callers_follow)
    assert len(result["reasons"]) == (app == "wiki" and not callers_follow)


def test_pods_on_both_clusters_are_two_writers(rack: Home) -> None:
    use_the_same_folder(rack, "wiki")
    rack.scale("target", "wiki", 1)
    rack.wait(300)
    assert rack.judge("wiki")["double_writer_seconds"] > 200


def test_plain_http_between_the_ingresses_is_redirected(rack: Home) -> None:
    answer = request(rack.world, RACK4, "wiki.rack.example", "/", port=80)
    assert answer.status == 404
    rack.copy("wiki", "Service", "Ingress")
    rack.wait(5)
    answer = request(rack.world, RACK4, "wiki.rack.example", "/x", port=80)
    assert (answer.status, answer.headers["location"]) == (308, "https://wiki.rack.example/x")


def test_release_is_stored_as_helm_does(rack: Home) -> None:
    secret = rack.get("source", "Secret", "status", "sh.helm.release.v1.status.v1")
    release = json.loads(gzip.decompress(base64.b64decode(base64.b64decode(secret["data"]["release"]))))
    assert (release["name"], release["version"], release["info"]["status"]) == ("status", 1, "deployed")
    assert '"kind": "Deployment"' in release["manifest"]
    listed = rack.world.commands["helm"](rack.world, ["helm", "list", "-A", "-o", "json"], "")
    assert [one["name"] for one in json.loads(listed["stdout"])] == ["status"]


def test_three_servers_have_etcd_and_one_has_sqlite(rack: Home, home: Home) -> None:
    assert len(rack.world.control_planes.etcd["source"].members) == 3
    assert "source" not in home.world.control_planes.etcd


def test_manifests_of_kubectl_are_in_an_annotation(rack: Home) -> None:
    annotations = rack.get("source", "Deployment", "wiki", "wiki")["metadata"]["annotations"]
    assert json.loads(annotations["kubectl.kubernetes.io/last-applied-configuration"])["metadata"]["name"] == "wiki"
