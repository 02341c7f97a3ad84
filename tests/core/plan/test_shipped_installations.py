"""What the real Helm and API server demand of the install tasks in phases/. The charts of the lab accept plans that lack it."""

from pathlib import Path

import pytest
import yaml

from portkey_migrate.core.model.known_products import VERSIONS
from portkey_migrate.systems import helm


def test_charts_of_the_operator_come_after_the_definitions(shipped):
    """Even the small ones contain a ServiceMonitor, and Helm refuses a release with an unknown kind."""
    order = shipped.subjects()
    earlier = [shipped.tasks[subject.partition("/")[2]] for subject in order[: order.index("task/install-crds")] if subject.startswith("task/")]
    assert [found.chart for task in earlier for found in helm.installations(task.commands.run)] == ["cilium"]


def test_nfs_chart_brings_no_second_snapshot_controller(shipped):
    """Helm 4 refuses the roles that kubectl has applied for the first one, also with --take-ownership."""
    assert any("snapshot-controller" in word for command in shipped.tasks["install-crds"].commands.run for word in command)
    (installation,) = helm.installations(shipped.tasks["install-nfs-csi"].commands.run)
    assert ("--set", "csi-driver-nfs.externalSnapshotter.enabled=false") in installation.options


@pytest.mark.parametrize(("task", "webhook"), [("install-cert-manager", "cert-manager"), ("install-intel-gpu", "intel-device-plugins-operator")])
def test_webhook_runs_before_the_objects_that_it_has_to_accept(shipped, task, webhook):
    first, *later = helm.installations(shipped.tasks[task].commands.run)
    assert (first.chart, ("--wait",) in first.options) == (webhook, True)
    assert [(found.release, found.has_repository) for found in later] == [(first.release, False)]


def test_control_planes_serve_the_admission_policies_of_volsync(shipped):
    for node in (node for node in shipped.nodes.values() if node.becomes == "controlplane"):
        patches = [document for file in node.machine.patches for document in yaml.safe_load_all(Path(shipped.home, file).read_text())]
        servers = [patch.get("cluster", {}).get("apiServer", {}) for patch in patches]
        arguments = {key: value for server in servers for key, value in server.get("extraArgs", {}).items()}
        assert "MutatingAdmissionPolicy=true" in arguments.get("feature-gates", ""), node.name
        assert "admissionregistration.k8s.io/v1beta1=true" in arguments.get("runtime-config", ""), node.name


def test_storage_classes_exist_when_rook_counts_as_done(shipped):
    """`done` reads only the CephCluster of the chart, so no command may follow the chart."""
    *earlier, last = shipped.tasks["install-rook-external"].commands.run
    assert any("{plan}/talos/storage.yaml" in command for command in earlier)
    assert helm.installation(last) is not None


def test_cilium_has_the_version_that_init_proposes(shipped):
    (cilium,) = helm.installations(shipped.tasks["install-cilium"].commands.run)
    assert cilium.version == VERSIONS["cilium"].proposed
