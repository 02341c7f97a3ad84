"""The Zigbee stick, the program that generates passwords, and the names that external-dns deletes."""

from typing import Any
from urllib.parse import urlencode

import pytest

from portkey_migrate.lab.api.message import Request
from portkey_migrate.lab.pve.endpoints import PveError
from portkey_migrate.lab.verdict.judge import verdict
from portkey_migrate.lab.world import Simulation

Operator = Any
PRIVILEGED = {"pod-security.kubernetes.io/enforce": "privileged"}


def configure(world: Simulation, vm: str, **values: str) -> int:
    """Changes a VM through the API of Proxmox, and returns the status."""
    headers = {"authorization": f"PVEAPIToken={world.pve.secret}", "content-type": "application/x-www-form-urlencoded"}
    reply = world.pve.handle(Request("PUT", f"/api2/json/nodes/{vm}/config", {}, headers, urlencode(values).encode(), "test"))
    return reply.status


def reasons(world: Simulation) -> list[str]:
    return list(verdict(world, {})["reasons"])


def start_zigbee2mqtt_on_target(operator: Operator) -> None:
    operator.create("target", {"kind": "Namespace", "metadata": {"name": "zigbee2mqtt", "labels": PRIVILEGED}})
    spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": "ceph-block", "resources": {"requests": {"storage": "1Gi"}}}
    operator.create("target", {"kind": "PersistentVolumeClaim", "metadata": {"name": "zigbee2mqtt", "namespace": "zigbee2mqtt"}, "spec": spec})
    operator.wait(20)
    operator.deploy("zigbee2mqtt")
    operator.wait(60)


def test_zigbee2mqtt_needs_the_stick_in_its_vm(operator: Operator, world: Simulation) -> None:
    """Plugged into the host, and passed to the VM."""

    def ready(cluster: str) -> int:
        return int(operator.get(cluster, "Deployment", "zigbee2mqtt", "zigbee2mqtt")["status"].get("readyReplicas", 0))

    start_zigbee2mqtt_on_target(operator)
    assert (ready("source"), ready("target")) == (1, 0)
    assert configure(world, "gondor/qemu/104", usb0="mapping=zigbee") == 400
    world.usb.plug("zigbee", "gondor")
    operator.wait(30)
    assert (ready("source"), ready("target")) == (0, 0)
    assert configure(world, "gondor/qemu/104", usb0="mapping=zigbee") == 200
    operator.wait(30)
    assert (ready("source"), ready("target")) == (0, 1)


def test_vm_with_a_mapping_does_not_start_without_its_device(world):
    vm = world.pve.vms[104]
    world.pve.finish_stop(vm)
    assert configure(world, "gondor/qemu/104", usb0="mapping=zigbee") == 200
    with pytest.raises(PveError, match="usb device '10c4:ea60' not found"):
        world.pve.finish_start(vm)


@pytest.mark.parametrize(
    ("question", "host"),
    [
        ("Plug the Zigbee stick of mirkwood into gondor. Is it there?", "gondor"),
        ("Is the Zigbee dongle plugged into gondor?", "gondor"),
        ("Does Proxmox have a USB mapping named zigbee for the dongle on gondor (Datacenter, Resource Mappings)?", "mirkwood"),
        ("Does each app work on Talos?", "mirkwood"),
    ],
)
def test_operator_carries_the_stick_when_asked(world: Simulation, question: str, host: str) -> None:
    world.usb.asked(question)
    assert world.usb.devices["zigbee"].host == host


def test_passwords_are_generated_anew_only_while_vaultwarden_is_down(operator: Operator, world: Simulation) -> None:
    operator.deploy("global-secrets")
    operator.wait(120)
    assert operator.get("target", "Secret", "global-secrets", "immich") is not None
    assert reasons(world) == []
    operator.pause_sync("source", "vaultwarden")
    operator.scale("source", "vaultwarden", 0)
    operator.wait(30)
    operator.delete("target", "Job", "global-secrets", "secret-generator")
    operator.deploy("global-secrets")
    operator.wait(120)
    assert "a password was regenerated: target/Secret/global-secrets/immich" in reasons(world)


@pytest.mark.parametrize(("policy", "deleted"), [("upsert-only", False), ("sync", True)])
def test_external_dns_deletes_names_only_with_the_policy_sync(operator: Operator, world: Simulation, policy: str, deleted: bool) -> None:  # noqa: FBT001 - a parameter of the test
    operator.deploy("external-dns")
    operator.wait(60)
    container = operator.get("target", "Deployment", "external-dns", "external-dns")["spec"]["template"]["spec"]["containers"][0]
    args = [f"--policy={policy}" if one.startswith("--policy") else one for one in container["args"]]
    patch = {"spec": {"template": {"spec": {"containers": [{**container, "args": args}]}}}}
    operator.patch("target", "Deployment", "external-dns", "external-dns", patch)
    operator.wait(700)
    assert ("external-dns on the target deleted the DNS name grocy.themainfreak.com" in reasons(world)) is deleted
