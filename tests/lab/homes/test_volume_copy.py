"""A copy between two Pods brings the files of a volume to the other cluster."""

import base64
import json
from typing import Any

import pytest

from portkey_migrate.lab.controllers.controller import is_ready
from portkey_migrate.lab.initial_objects import create_storage
from portkey_migrate.lab.machines.nodes import freeze
from portkey_migrate.lab.verdict.fingerprint import normalized

from .conftest import OWNER, Home

APP = "photos"
NODES = {"source": "192.168.1.10", "target": "192.168.1.20"}


def pod(home: Home, cluster: str, name: str, *arguments: str, read_only: bool = False) -> None:
    volumes = [
        {"name": "volume", "persistentVolumeClaim": {"claimName": APP, "readOnly": read_only}},
        {"name": "key", "secret": {"secretName": "copy-key"}},
    ]
    mounts = [{"name": "volume", "mountPath": "/volume"}, {"name": "key", "mountPath": "/key"}]
    command = ["python", "-m", "volume_copy", "--folder", "/volume", "--key", "/key/key"]
    container = {"name": "copy", "image": "python:3-slim", "command": command, "args": list(arguments), "volumeMounts": mounts}
    spec = {"containers": [container], "volumes": volumes, "restartPolicy": "Never"}
    home.create(cluster, "Pod", APP, name, spec, metadata={"labels": {"copy": name}})


def receive(home: Home, cluster: str = "target", key: str = "k" * 32) -> str:
    """Start a receiver behind a port of its node. Return its address."""
    data = {"key": base64.b64encode(key.encode()).decode()}
    for side, value in (("source", {"key": base64.b64encode(b"k" * 32).decode()}), ("target", data)):
        if home.get(side, "Secret", APP, "copy-key") is None:
            home.create(side, "Secret", APP, "copy-key", {}, data=value)
    pod(home, cluster, "receiver", "receive")
    ports = [{"name": "copy", "port": 8474, "targetPort": 8474}]
    service = home.create(cluster, "Service", APP, "receiver", {"type": "NodePort", "selector": {"copy": "receiver"}, "ports": ports})
    home.wait_until(lambda: is_ready(home.get(cluster, "Pod", APP, "receiver")))
    home.wait(3)
    return f"{NODES[cluster]}:{service['spec']['ports'][0]['nodePort']}"


def send(home: Home, to: str, *options: str, cluster: str = "source") -> dict[str, Any]:
    """Run one pass. Return the last line of its log, with the phase of its Pod as `ended`."""
    name = f"sender{len(home.world.store.ledger)}"
    pod(home, cluster, name, "send", "--to", to, *options, read_only=True)
    home.wait_until(lambda: home.get(cluster, "Pod", APP, name)["status"]["phase"] in ("Succeeded", "Failed"), within=400)
    return {**log(home, cluster, name)[-1], "ended": home.get(cluster, "Pod", APP, name)["status"]["phase"]}


def log(home: Home, cluster: str, name: str) -> list[dict[str, Any]]:
    return [json.loads(line) for line in home.world.container_log(cluster, APP, name, "copy", previous=False).splitlines()]


def stop(home: Home, cluster: str = "source") -> None:
    home.patch("source", "Kustomization", "flux-system", APP, {"spec": {"suspend": True}})
    home.scale(cluster, APP, 0)
    home.wait_until(lambda: not [one for one in home.pods(cluster, APP) if one["metadata"]["name"].startswith(f"{APP}-")])


def start(home: Home, cluster: str, address: str) -> None:
    home.scale(cluster, APP, 1)
    home.world.environment.dns.point(f"{APP}.home.arpa", address)
    home.wait_until(lambda: home.serving(APP) == cluster)


@pytest.fixture
def prepared(home: Home) -> Home:
    """The target has everything but the data, and runs no Pod of the app."""
    home.copy(APP, "PersistentVolumeClaim", "Service", "IngressRoute")
    spec = {**home.get("source", "Deployment", APP, APP)["spec"], "replicas": 0}
    home.create("target", "Deployment", APP, APP, spec, metadata={"labels": {"app": APP}})
    return home


def test_two_passes_move_an_app_without_a_lost_write_and_back(prepared: Home) -> None:
    home = prepared
    to = receive(home)
    first = send(home, to)
    assert (first["phase"], first["pass"], first["sha256"], first["ended"]) == ("done", "early", None, "Succeeded")
    home.wait(60)
    stop(home)
    last = send(home, to, "--last")
    assert last["pass"] == "last"
    assert log(home, "target", "receiver")[-1]["sha256"] == last["sha256"]
    home.delete("target", "Pod", APP, "receiver")
    start(home, "target", "192.168.1.60")
    home.wait(600)
    result = home.judge(APP, "routed", budget=120)
    assert (result["reasons"], result["lost_writes"], result["double_writer_seconds"]) == ([], 0, 0)

    back = receive(home, "source")
    stop(home, "target")
    assert send(home, back, "--last", cluster="target")["ended"] == "Succeeded"
    start(home, "source", "192.168.1.10")
    result = home.judge(APP, budget=120)
    assert (result["serves"], result["lost_writes"], result["double_writer_seconds"]) == ("source", 0, 0)
    assert result["acknowledged"]["target"] > 500


def test_last_pass_fails_while_the_app_writes(prepared: Home) -> None:
    failed = send(prepared, receive(prepared), "--last")
    assert failed["ended"] == "Failed"
    assert "Something still writes" in failed["error"]


def test_app_that_starts_after_the_first_pass_lacks_the_writes_since_then(prepared: Home) -> None:
    home = prepared
    send(home, receive(home))
    home.wait(300)
    stop(home)
    home.delete("target", "Pod", APP, "receiver")
    start(home, "target", "192.168.1.60")
    result = home.judge(APP)
    assert 290 < result["lost_writes"] < 400
    assert f"{APP} uses volumes with an unfinished copy: 1" in result["reasons"]


def test_killed_copy_continues_where_it_was(prepared: Home) -> None:
    """The target cannot be used as a source before the copy is complete."""
    home = prepared
    stop(home)
    to = receive(home)
    pod(home, "source", "killed", "send", "--to", to, "--last", read_only=True)
    home.wait_until(lambda: any(line.get("files", 0) > 10000 for line in log(home, "source", "killed")))
    home.world.store.delete("source", "Pod", APP, "killed", OWNER, grace=0)
    home.wait(5)
    refused = send(home, f"{NODES['source']}:30999", cluster="target")
    assert "unfinished copy" in refused["error"]
    began = home.world.now
    assert send(home, to, "--last")["ended"] == "Succeeded"
    assert home.world.now - began < 25


def test_copy_survives_a_frozen_node_of_the_receiver(prepared: Home) -> None:
    home = prepared
    stop(home)
    to = receive(home)
    pod(home, "source", "sender", "send", "--to", to, "--last", read_only=True)
    home.wait_until(lambda: any(line.get("files", 0) > 10000 for line in log(home, "source", "sender")))
    freeze(home.world, "target", "cellar", 60)
    home.wait(50)
    assert "No connection" in log(home, "source", "sender")[-1]["warning"]
    home.wait_until(lambda: home.get("source", "Pod", APP, "sender")["status"]["phase"] == "Succeeded")


def test_volume_can_become_an_image_of_ceph(home: Home) -> None:
    create_storage(home.world, "target", {"storage-class": "ceph-block"})
    claim = home.get("source", "PersistentVolumeClaim", APP, APP)["spec"]
    home.copy(APP, "Service", "IngressRoute")
    spec = {**claim, "storageClassName": "ceph-block"}
    home.create("target", "PersistentVolumeClaim", APP, APP, {key: value for key, value in spec.items() if key != "volumeName"})
    deployment = home.get("source", "Deployment", APP, APP)["spec"]
    home.create("target", "Deployment", APP, APP, {**deployment, "replicas": 0}, metadata={"labels": {"app": APP}})
    to = receive(home)
    stop(home)
    assert send(home, to, "--last")["ended"] == "Succeeded"
    home.wait(15)
    start(home, "target", "192.168.1.60")
    home.wait(60)
    result = home.judge(APP, budget=120)
    assert (result["lost_writes"], result["double_writer_seconds"], result["acknowledged"]["target"] > 50) == (0, 0, True)


def test_sender_ends_without_a_receiver_and_with_another_key(prepared: Home) -> None:
    home = prepared
    to = receive(home, key="other" * 8)
    assert "has another key" in send(home, to)["error"]
    home.delete("target", "Pod", APP, "receiver")
    home.wait(40)
    lost = send(home, to, "--patience", "30")
    assert "No connection" in lost["error"]
    name = next(one for one in home.pods("source", APP) if one["status"]["phase"] == "Failed")
    assert name["status"]["containerStatuses"][0]["state"]["terminated"]["exitCode"] in (1, 3)


def test_unused_copy_leaves_a_folder_that_the_fingerprint_shows(prepared: Home) -> None:
    receive(prepared)
    assert "folder/cellar/photos/photos" in normalized(prepared.world)
