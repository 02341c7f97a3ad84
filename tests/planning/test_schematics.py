"""`migrate init` writes the extensions that a home needs into a schematic for the Image Factory."""

import pytest
import yaml

from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.planning.files.files import files
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.contents import Contents
from portkey_migrate.systems.talos.schematics import id_of
from tests.support.manifests import manifest, workload

LONGHORN = workload("DaemonSet/longhorn-system/longhorn-manager", image="longhornio/longhorn-manager:v1.10.2")


def offers(resource, amount="1"):
    return manifest("Node//barn", status={"allocatable": {resource: amount}})


def mounts(path):
    return workload("Deployment/media/player", pods={"volumes": [{"name": "device", "hostPath": {"path": path}}]})


def requests(resource):
    container = {"name": "main", "image": "player:1", "resources": {"limits": {resource: 1}}}
    return workload("Deployment/media/player", pods={"containers": [container]}, spec={"replicas": 0})


def written(*objects):
    server = manifest("Node//hall", labels={"node-role.kubernetes.io/control-plane": "true"})
    return files(Home("home", "UTC", Contents.of(ClusterObjects.from_manifests([server, *objects])), all_at_once=True))


def extensions(text):
    return yaml.safe_load(text)["customization"]["systemExtensions"]["officialExtensions"]


@pytest.mark.parametrize(
    ("objects", "names"),
    [
        ([], ""),
        ([LONGHORN], "iscsi-tools util-linux-tools"),
        ([offers("gpu.intel.com/xe")], "xe"),
        ([offers("gpu.intel.com/i915", "0")], ""),
        ([requests("amd.com/gpu")], "amdgpu"),
        ([mounts("/dev/dri/renderD128")], "amdgpu i915"),
        ([mounts("/dev/dri"), offers("gpu.intel.com/i915")], "i915"),
        ([mounts("/dev/apex_0\n      - other")], "gasket-driver"),
        ([mounts("/dev/ttyUSB0")], ""),
    ],
)
def test_schematic_has_what_the_cluster_needs(objects, names):
    plan = written(*objects)
    assert extensions(plan["talos/schematic.yaml"]) == [f"siderolabs/{name}" for name in names.split()]
    assert id_of(yaml.safe_load(plan["talos/schematic.yaml"])) in yaml.safe_load(plan["phases/migration.yaml"])["target"]["machines"]["installer"]
    assert "talos/schematic-nvidia.yaml" not in plan


def test_machines_without_a_gpu_of_nvidia_do_not_get_its_extensions():
    plan = written(LONGHORN, requests("nvidia.com/gpu"))
    common, nvidia = (set(extensions(plan[f"talos/{name}.yaml"])) for name in ("schematic", "schematic-nvidia"))
    assert nvidia ^ common == {"siderolabs/nonfree-kmod-nvidia-lts", "siderolabs/nvidia-container-toolkit-lts"}
    assert common < nvidia
    assert "talos/schematic-nvidia.yaml" in plan["phases/migration.yaml"]
