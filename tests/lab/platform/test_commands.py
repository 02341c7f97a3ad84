"""The commands of operators: their output, their errors, and what they leave behind when they are interrupted."""

import json
from pathlib import Path

import pytest

from tests.lab.platform.conftest import Cluster

PLAYBOOK = """
- name: Install Cilium
  hosts: talos
  tasks:
    - name: Cilium
      run_once: true
      command: helm upgrade --install cilium cilium --repo https://helm.cilium.io/ --namespace kube-system --version 1.17.4 --kube-context target
"""
INVENTORY = "all:\n  children:\n    talos: {hosts: {metal2: {}, metal3: {}}}\n    k3s: {hosts: {metal0: {}}}\n"


def test_interrupted_installation_blocks_the_next_one(cluster: Cluster) -> None:
    """The first part of the command has created the release, and nobody runs the second one."""
    argv = ["helm", "upgrade", "--install", "cilium", "cilium", "--repo", "https://helm.cilium.io/", "--namespace", "kube-system"]
    result = cluster.world.commands["helm"](cluster.world, [*argv, "--kube-context", "target"], "")
    assert "then" in result
    assert "pending-install" in cluster.ok("helm", "status", "cilium", "-n", "kube-system", "--kube-context", "target")
    assert json.loads(cluster.ok("helm", "list", "-n", "kube-system", "-o", "json", "--kube-context", "target")) == []
    refused = cluster.error(*argv, "--kube-context", "target")
    assert refused == "Error: UPGRADE FAILED: another operation (install/upgrade/rollback) is in progress"
    cluster.ok("helm", "uninstall", "cilium", "-n", "kube-system", "--kube-context", "target")
    cluster.installed("cilium")


def test_second_upgrade_is_a_new_revision(ready: Cluster) -> None:
    assert "has been upgraded. Happy Helming!" in ready.install("cilium")["stdout"]
    listed = json.loads(ready.ok("helm", "list", "-A", "-o", "json", "--kube-context", "target"))
    assert [(one["name"], one["revision"], one["status"], one["chart"]) for one in listed] == [("cilium", "2", "deployed", "cilium-1.2.3")]


def test_uninstalled_component_stops_acting(ready: Cluster) -> None:
    ready.installed("ingress-nginx")
    ready.wait(5)
    assert "target/ingress-nginx" in ready.world.controllers
    ready.ok("helm", "uninstall", "ingress-nginx", "-n", "ingress-nginx", "--kube-context", "target")
    ready.wait(5)
    assert "target/ingress-nginx" not in ready.world.controllers


def test_chart_does_not_take_over_definitions_of_others(ready: Cluster) -> None:
    bundle = "https://raw.githubusercontent.com/external-secrets/external-secrets/v0.19.0/deploy/crds/bundle.yaml"
    ready.kubectl("apply", "--server-side", "-f", bundle)
    assert "exists and cannot be imported into the current release: invalid ownership metadata" in ready.install("external-secrets")["stderr"]
    ready.installed("external-secrets", "--set", "installCRDs=false")


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (["--colour", "red"], "Error: unknown flag: --colour"),
        (["--values", "/nowhere/values.yaml"], "Error: open /nowhere/values.yaml: no such file or directory"),
        (["--kube-context", "talos"], 'Error: Kubernetes cluster unreachable: context "talos" does not exist'),
        (["--repo", "https://example.com"], 'Error: looks like "https://example.com" is not a valid chart repository or cannot be reached'),
    ],
)
def test_helm_reports_errors_as_the_real_one(cluster: Cluster, options: list[str], message: str) -> None:
    assert cluster.install("cilium", *options)["stderr"].startswith(message)


def test_kubectl_reports_errors_as_the_real_one(cluster: Cluster) -> None:
    kubectl = ("kubectl", "--context", "target")
    assert cluster.error(*kubectl, "get", "replicationsources") == 'error: the server doesn\'t have a resource type "replicationsources"'
    assert cluster.error(*kubectl, "get", "node", "metal9") == 'Error from server (NotFound): nodes "metal9" not found'
    assert cluster.error(*kubectl, "wait", "--for=condition=Ready", "node/metal2", "--timeout=5s").startswith("error: timed out waiting")
    missing = cluster.error(*kubectl, "apply", "-f", "https://example.com/x.yaml")
    assert missing == 'error: unable to read URL "https://example.com/x.yaml", server reported 404 Not Found, status code=404'
    del cluster.world.hosts["target.lab"]
    assert cluster.error(*kubectl, "get", "nodes").startswith("The connection to the server target.lab:6443 was refused")


def test_changes_of_commands_are_not_those_of_migrate(ready: Cluster) -> None:
    lines = [line for line in ready.world.store.ledger if line["actor"] in ("helm", "kubectl")]
    assert {line["actor"] for line in lines} == {"helm", "kubectl"}
    assert not any(line["session"] or line["token"] for line in lines)


def test_playbook_that_matches_no_machine_succeeds(cluster: Cluster, tmp_path: Path) -> None:
    (tmp_path / "cilium.yml").write_text(PLAYBOOK)
    (tmp_path / "hosts.yaml").write_text(INVENTORY)
    argv = ["ansible-playbook", "-i", str(tmp_path / "hosts.yaml"), str(tmp_path / "cilium.yml"), "--limit"]
    assert "skipping: no hosts matched" in cluster.ok(*argv, "metal0")
    assert cluster.world.store.list("target", "DaemonSet") == []
    assert "leaves us with no hosts to target" in cluster.error(*argv, "metal9")
    assert "changed=1" in cluster.ok(*argv, "metal2")
    assert cluster.world.store.list("target", "DaemonSet") != []
