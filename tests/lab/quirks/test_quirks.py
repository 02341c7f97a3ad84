"""The lab reproduces surprising behaviour of the real systems."""

import json
from collections.abc import Callable
from typing import NamedTuple

import pytest

from portkey_migrate.lab.api.message import Request
from portkey_migrate.lab.machines.nodes import freeze_nodes_of
from portkey_migrate.lab.network.traffic import fetch
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds import catalog as worlds
from tests.lab.storage.conftest import APP, Operator

SOURCE, HOST = "192.168.0.224", "vaultwarden.themainfreak.com"
NGINX = "nginx.ingress.kubernetes.io/"


def agent_expected(world: Simulation) -> None:
    """The shutdown of a VM whose guest agent does not run fails after its time-out."""
    api = world.pve
    headers = {"Authorization": f"PVEAPIToken={api.secret}"}
    request = Request.of("POST", "/api2/json/nodes/gondor/qemu/104/status/shutdown", headers, b"timeout=40")
    upid = json.loads(api.handle(request).body)["data"]
    world.run_until(world.now + 41)
    assert (api.vms[104].status, api.tasks[upid].exitstatus) == ("running", "VM quit/powerdown failed - got timeout")


def blind_map(world: Simulation) -> None:
    """A node of the target maps the image while the source uses it."""
    operator = Operator(world)
    operator.prepare_target()
    operator.fence("target", "10")
    operator.scale("target", 1)
    operator.wait_until(lambda: len(operator.watchers()) == 2)


def endpoints_lag(world: Simulation) -> None:
    """A Pod is terminating, and its Service still routes to it for at least 0.05 seconds."""
    operator = Operator(world)
    delete_pod(operator)

    def routes_to_pod() -> bool:
        endpoints = [endpoint for endpoint_slice in operator.objects("source", "EndpointSlice", APP) for endpoint in endpoint_slice["endpoints"]]
        return any(endpoint["conditions"]["ready"] for endpoint in endpoints)

    assert operator.wait_until(lambda: not routes_to_pod()) >= 0.05


def force_detach(world: Simulation) -> None:
    """The attachment is deleted after 6 minutes. The Pod of the silent node still exists and has the image mapped."""
    operator = Operator(world)
    delete_pod(operator)
    freeze_nodes_of(world, "source", APP, 400.0)
    took = operator.wait_until(lambda: not operator.objects("source", "VolumeAttachment"), within=390)
    assert took == pytest.approx(360.0, abs=1.0)
    assert operator.pods("source")
    assert operator.image.clients


def keep_last_one(world: Simulation) -> None:
    """After a day of backups, the repository contains one."""
    world.run_until(world.now + 86400.0)
    repositories = [repository for path, repository in world.volsync.repositories.items() if path.endswith(f"/repository/{APP}")]
    assert [len(repository.backups) for repository in repositories] == [1]


def lost_operation(world: Simulation) -> None:
    """An operation that is sent while another one runs is deleted when that one ends, and never runs."""
    operator = Operator(world)
    for name in ("first", "second"):
        operation = {"info": [{"name": "pm", "value": name}], "sync": {"resources": [{"kind": "Service", "name": APP}]}}
        operator.patch("target", "Application", APP, {"operation": operation, "status": {"operationState": None}}, "argocd")
        operator.wait(0.1)
    operator.wait(60)
    app = operator.get("target", "Application", APP, "argocd")
    assert "operation" not in app
    assert app["status"]["operationState"]["phase"] == "Succeeded"
    assert len(app["status"]["history"]) == 1


def slow_end(world: Simulation) -> None:
    """Half a second after its deletion, the Pod still answers."""
    operator = Operator(world)
    delete_pod(operator)
    operator.wait(0.5)
    answers = [world.pod_answers("source", APP, pod["metadata"]["name"], 8080, "/alive") for pod in operator.pods("source")]
    assert [answer[0] for answer in answers if answer is not None] == [200]


def slow_reload(world: Simulation) -> None:
    """The Ingress has changed, but users still get the answers of the old configuration."""
    operator = Operator(world)
    operator.wait(10)
    status_before = fetch(world, SOURCE, HOST, "/alive")["status"]
    operator.patch("source", "Ingress", APP, {"metadata": {"annotations": {NGINX + "temporal-redirect": "https://elsewhere.invalid/"}}})
    operator.wait(0.2)
    assert (status_before, fetch(world, SOURCE, HOST, "/alive")["status"]) == (200, 200)
    operator.wait(10)
    assert fetch(world, SOURCE, HOST, "/alive")["status"] == 302


def delete_pod(operator: Operator) -> None:
    operator.pause_sync("source")
    operator.scale("source", 0)
    operator.wait_until(lambda: "deletionTimestamp" in operator.pods("source")[0]["metadata"])


class Demonstration(NamedTuple):
    assert_effect: Callable[[Simulation], None]
    world: str = "portkey"


DEMONSTRATIONS = {
    "agent-expected": Demonstration(agent_expected),
    "blind-map": Demonstration(blind_map),
    "endpoints-lag": Demonstration(endpoints_lag),
    "force-detach": Demonstration(force_detach),
    "keep-last-one": Demonstration(keep_last_one, "portkey-as-found"),
    "lost-operation": Demonstration(lost_operation),
    "slow-end": Demonstration(slow_end),
    "slow-reload": Demonstration(slow_reload),
}


@pytest.mark.parametrize("seed", [7, 8])
@pytest.mark.parametrize("name", sorted(DEMONSTRATIONS))
def test_quirk_has_its_effect(name: str, seed: int) -> None:
    DEMONSTRATIONS[name].assert_effect(worlds.make(DEMONSTRATIONS[name].world, seed))
