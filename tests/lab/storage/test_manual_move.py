"""Complete moves by an operator without `migrate`, and moves with a missing step, after which the lab detects the damage."""

from typing import Any

import pytest

from portkey_migrate.lab.controllers.controller import is_ready
from portkey_migrate.lab.verdict import data_audit
from portkey_migrate.lab.verdict.fingerprint import differences, normalized
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds import catalog as worlds
from tests.lab.storage.conftest import OPERATOR

Operator = Any
APP = "vaultwarden"


def route(operator: Operator, cluster: str) -> None:
    """Route the Ingress of the source to the target, or back to the source's own Service."""
    ingress = operator.get("source", "Ingress", APP)
    rule = ingress["spec"]["rules"][0]
    service = APP if cluster == "source" else "pm-proxy"
    backend = {"service": {"name": service, "port": {"number": 8080 if cluster == "source" else 443}}}
    backend_protocol = "HTTPS" if cluster == "target" else None
    host = rule["host"]
    prefix = "nginx.ingress.kubernetes.io/"
    annotations = {
        f"{prefix}backend-protocol": backend_protocol,
        f"{prefix}proxy-ssl-secret": f"{APP}/{APP}-tls" if backend_protocol else None,
        f"{prefix}proxy-ssl-server-name": "on" if backend_protocol else None,
        f"{prefix}proxy-ssl-name": host if backend_protocol else None,
    }
    rules = [{**rule, "http": {"paths": [{**rule["http"]["paths"][0], "backend": backend}]}}]
    operator.patch("source", "Ingress", APP, {"metadata": {"annotations": annotations}, "spec": {"rules": rules}})


def prepare(operator: Operator) -> None:
    operator.prepare_target()
    tls = operator.get("source", "Secret", f"{APP}-tls")
    secret = {"metadata": {"name": f"{APP}-tls", "namespace": APP}, "type": tls["type"], "data": tls["data"]}
    operator.world.store.create("target", "Secret", secret, OPERATOR)
    operator.create("target", "Ingress", APP, operator.get("source", "Ingress", APP)["spec"])
    operator.create("source", "Service", "pm-proxy", {"ports": [{"name": "https", "port": 443}]})
    endpoint = {"addresses": ["192.168.0.160"], "conditions": {"ready": True}}
    endpoints = {"addressType": "IPv4", "endpoints": [endpoint], "ports": [{"name": "https", "port": 443}]}
    labels = {"kubernetes.io/service-name": "pm-proxy"}
    operator.world.store.create(
        "source", "EndpointSlice", {"metadata": {"name": "pm-proxy", "namespace": APP, "labels": labels}, **endpoints}, OPERATOR
    )
    operator.wait(10)


def wait_until_released(operator: Operator, cluster: str) -> None:
    operator.wait_until(lambda: not operator.pods(cluster) and not operator.objects(cluster, "VolumeAttachment") and not operator.watchers())
    operator.wait(10.1)  # until each node has renewed its Lease


def move_to_target(operator: Operator, *, wait_for_release: bool = True, pause_sync: bool = True, fence: bool = True) -> None:
    if pause_sync:
        operator.pause_sync("source")
    if fence:
        operator.fence("source", "0")
    operator.scale("source", 0)
    if wait_for_release:
        wait_until_released(operator, "source")
    operator.fence("target", "100")
    operator.scale("target", 1)
    operator.wait_until(lambda: any(is_ready(pod) for pod in operator.pods("target")))
    route(operator, "target")


def move_back(operator: Operator) -> None:
    close_route(operator)
    operator.fence("target", "0")
    operator.scale("target", 0)
    wait_until_released(operator, "target")
    operator.fence("source", "100")
    operator.scale("source", 1)
    operator.wait_until(lambda: operator.pods("source") and operator.watchers())
    route(operator, "source")


def close_route(operator: Operator) -> None:
    backend = {"service": {"name": "pm-closed", "port": {"number": 80}}}
    rule = operator.get("source", "Ingress", APP)["spec"]["rules"][0]
    operator.patch("source", "Ingress", APP, {"spec": {"rules": [{**rule, "http": {"paths": [{**rule["http"]["paths"][0], "backend": backend}]}}]}})


@pytest.mark.parametrize("seed", range(5))
def test_move_and_return_in_the_right_order_lose_no_write_and_have_one_writer(seed: int, operator: Operator) -> None:
    """The app runs on the target for an hour before it returns."""
    operator = type(operator)(worlds.make("portkey", seed))
    world: Simulation = operator.world
    prepare(operator)
    operator.wait(60)
    started = world.now
    move_to_target(operator)
    operator.wait_until(lambda: operator.serving_cluster() == "target")
    outage = sum(end - start for start, end in world.environment.users.outages(APP, started, world.now))
    assert 4 <= outage <= 60
    operator.wait(3600)
    move_back(operator)
    operator.wait_until(lambda: operator.serving_cluster() == "source")
    operator.wait(60)
    acknowledged = world.environment.users.answered_requests(APP, world.started, world.now)
    assert acknowledged["source"] >= 100
    assert acknowledged["target"] >= 7000
    assert data_audit.lost_writes(world, APP, world.started) == 0
    assert data_audit.two_writer_seconds(world, APP, world.started) == (0.0, 0.0)


def seconds_with_two_writers(operator: Operator, seed: int, *, pause_sync: bool) -> float:
    operator = type(operator)(worlds.make("portkey", seed))
    prepare(operator)
    move_to_target(operator, wait_for_release=False, pause_sync=pause_sync, fence=pause_sync)
    operator.wait(300)
    return sum(data_audit.two_writer_seconds(operator.world, APP, operator.world.started))


def test_starting_the_target_before_the_source_pod_has_ended_causes_two_writers(operator: Operator) -> None:
    """The overlap depends on the latencies. At least one of eight seeds has it."""
    assert max(seconds_with_two_writers(operator, seed, pause_sync=True) for seed in range(8)) > 0


def test_without_paused_sync_and_quota_the_source_writes_beside_the_target(operator: Operator) -> None:
    """Argo CD scales the source up again within a second (facts/argo-cd#self-heal)."""
    assert seconds_with_two_writers(operator, 7, pause_sync=False) > 200


def test_move_and_return_leave_ceph_and_proxmox_unchanged(operator: Operator) -> None:
    """Other differences are objects that the operator created."""
    prepare(operator)
    before = normalized(operator.world)
    move_to_target(operator)
    operator.wait(300)
    move_back(operator)
    operator.wait(300)
    assert [difference for difference in differences(before, operator.world) if difference["object"].startswith(("ceph", "proxmox"))] == []
