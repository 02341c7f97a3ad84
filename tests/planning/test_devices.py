"""`migrate init` gives each node what its devices need, and each app a node with its device."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
import yaml

from portkey_migrate.apps.workloads.usb_node import SelectUsbNode
from portkey_migrate.core.model import Observation
from portkey_migrate.inspection.nodes.devices import has_portable_device
from portkey_migrate.planning.files.files import app_entry
from portkey_migrate.systems.talos.schematics import edited_schematics, id_of
from tests.moves.order.homes import HOSTNAME, App, Machine, Planned
from tests.support.manifests import manifest, workload

INTEL, NVIDIA = "gpu.intel.com/i915", "nvidia.com/gpu"
PRIVILEGED = {"securityContext": {"privileged": True}}


def offering(machine, resource):
    [node] = machine.manifests()
    node["status"]["allocatable"][resource] = "1"
    return node


def running(name, node, *, resource="", **pods):
    """A Deployment and its Pod."""
    deployment = workload(f"Deployment/{name}/{name}", pods=pods)
    spec = deployment["spec"]["template"]["spec"]
    spec["containers"][0]["resources"] = {"limits": {resource: "1"} if resource else {}}
    return deployment, manifest(f"Pod/{name}/{name}", {**spec, "nodeName": node}, owner=deployment, status={"phase": "Running"})


def test_two_apps_that_need_one_gpu_each_wait_for_their_own_machines(tmp_path):
    with_gpus = [offering(Machine(name, is_server=True), INTEL) for name in ("cellar", "porch")]
    apps = (*running("films", "cellar", resource=INTEL), *running("chat", "porch", resource=INTEL))
    planned = Planned(tmp_path, Machine("attic", is_server=True), *with_gpus, *apps)
    assert planned.obstacles == ""
    assert planned.home.order.machines[-1] == "attic"
    assert sorted(map(tuple, filter(None, planned.home.order.waiting.values()))) == [("chat",), ("films",)]


@pytest.mark.parametrize(
    "with_gpu",
    [[offering(Machine("cellar"), NVIDIA)], [Machine("cellar"), *running("oracle", "cellar", runtimeClassName="nvidia")]],
    ids=["device plugin", "runtime class"],
)
def test_only_the_node_with_a_gpu_of_nvidia_gets_its_installer_and_its_patch(tmp_path, with_gpu):
    plan = Planned(tmp_path, Machine("attic", is_server=True), App("blog"), *with_gpu).plan
    schematic, patch, runtime = (
        yaml.safe_load((tmp_path / f"talos/{name}.yaml").read_text()) for name in ("schematic-nvidia", "nvidia", "runtime-class")
    )
    assert [name for name, node in plan.nodes.items() if id_of(schematic) in node.machine.installer] == ["cellar"]
    assert [name for name, node in plan.nodes.items() if "talos/nvidia.yaml" in node.machine.patches] == ["cellar"]
    assert runtime["scheduling"]["nodeSelector"] == patch["machine"]["nodeLabels"]
    assert "talos/runtime-class.yaml" in str(plan.tasks["create-runtime-class"].commands.run)
    assert not any("NVIDIA" in doubt for doubt in plan.doubts)


def test_edit_of_the_schematic_for_nvidia_names_its_own_nodes(tmp_path):
    plan = Planned(tmp_path, Machine("attic", is_server=True), offering(Machine("cellar"), NVIDIA), App("blog")).plan
    file = tmp_path / "talos/schematic-nvidia.yaml"
    file.write_text(file.read_text() + "      - siderolabs/i915\n")
    assert [(name, "cellar" in message) for name, message in edited_schematics(plan)] == [("talos/schematic-nvidia.yaml", True)]


@pytest.mark.parametrize(
    ("needs", "named"), [({"runtimeClassName": "nvidia"}, "needs the RuntimeClass nvidia"), ({"resource": NVIDIA}, "needs nvidia.com/gpu")]
)
def test_machine_without_the_gpu_does_not_stand_for_the_one_that_has_it(tmp_path, needs, named):
    desk = running("desk", "attic", nodeSelector={HOSTNAME: "attic"}, **needs)
    planned = Planned(tmp_path, offering(Machine("attic", is_server=True), NVIDIA), Machine("cellar"), *desk)
    assert not planned.plan.node_names
    assert named in planned.obstacles
    assert "node-names" not in planned.obstacles


def with_image(image, **container):
    return {"containers": [{"name": "main", "image": image, **container}]}


@pytest.mark.parametrize(
    ("spec", "is_found"),
    [
        (with_image("ghcr.io/koenkk/zigbee2mqtt:2.8.0", **PRIVILEGED), True),
        (with_image("ghcr.io/koenkk/zigbee2mqtt:2.8.0"), False),  # it can only reach a coordinator in the network
        (with_image("registry.example/vpn:1", **PRIVILEGED), False),
    ],
)
def test_privileged_program_for_a_stick_has_one_although_no_manifest_names_it(spec, is_found):
    assert has_portable_device(spec) == is_found


def test_plan_asks_for_the_mapping_of_a_stick_that_a_vm_has(tmp_path):
    bridge = workload("Deployment/bridge/bridge", pods=with_image("koenkk/zigbee2mqtt:2", **PRIVILEGED))
    home = Planned(tmp_path, Machine("attic", is_server=True), Machine("cellar"), bridge).home
    home = replace(home, vms={"attic": {"id": 100, "config": {"usb0": "host=10c4:ea60"}}, "cellar": {"id": 101}})
    assert "usb: { node: cellar, mapping: { decide:" in "\n".join(app_entry(home, home.apps[0]))


@pytest.mark.parametrize(
    ("pods", "is_selected"),
    [
        (with_image("bridge:1", **PRIVILEGED), True),
        ({"volumes": [{"name": "stick", "hostPath": {"path": "/dev/ttyUSB0"}}], "nodeSelector": {"kubernetes.io/os": "linux"}}, True),
        ({**with_image("bridge:1", **PRIVILEGED), "nodeSelector": {"home.example/zigbee": "true"}}, False),
        (with_image("broker:1"), False),
    ],
)
def test_pods_that_open_a_stick_select_its_node_unless_their_owner_has_chosen_one(pods, is_selected):
    step = SelectUsbNode("Deployment", "bridge", "bridge", "cellar")
    fields = step.desired(Observation(workload("Deployment/bridge/bridge", pods=pods)), SimpleNamespace())
    assert fields == ({r"spec.template.spec.nodeSelector.kubernetes\.io/hostname": "cellar"} if is_selected else {})
