"""The commands of operators: their output, their errors, and what they leave behind when they are interrupted."""

from __future__ import annotations

import json

import pytest

from tests.lab.platform.conftest import Cluster


def test_interrupted_installation_blocks_the_next_one(cluster: Cluster) -> None:
    """The first part of the command has created the release, and nobody runs the second one."""
    argv = ["helm", "upgrade", "--install", "cilium", "cilium", "--repo", "https://helm.cilium.io/", "--namespace", "kube-system"]
    result = cluster.world.commands["helm"](cluster.world, [*argv, "--kube-context", "target"], "")
    assert "then" in result
    assert "pending-install" in cluster.ok("helm", "history", "cilium", "-n", "kube-system", "--kube-context", "target")
    refused = cluster.error(*argv, "--kube-context", "target")
    assert refused == "Error: UPGRADE FAILED: another operation (install/upgrade/rollback) is in progress"
    cluster.ok("helm", "uninstall", "cilium", "-n", "kube-system", "--kube-context", "target")
    cluster.installed("cilium")


def test_second_upgrade_is_a_new_revision(ready: Cluster) -> None:
    assert "REVISION: 2" in ready.install("cilium")["stdout"]
    listed = json.loads(ready.ok("helm", "history", "cilium", "-n", "kube-system", "-o", "json", "--kube-context", "target"))
    assert listed == [{"revision": 1, "status": "superseded"}, {"revision": 2, "status": "deployed"}]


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
        (["--kube-context", "talos"], 'Error: context "talos" does not exist'),
        (["--repo", "https://example.com"], 'Error: chart "cilium" not found in the repository "https://example.com"'),
    ],
)
def test_helm_refuses_wrong_arguments(cluster: Cluster, options: list[str], message: str) -> None:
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


def test_recap_of_a_playbook_has_the_machines_of_its_limit(cluster: Cluster) -> None:
    recap = cluster.ok("ansible-playbook", "-i", "hosts.yaml", "cilium.yml", "--limit", "metal2,metal3").partition("PLAY RECAP\n")[2]
    assert recap == "metal2 : ok=1 failed=0\nmetal3 : ok=1 failed=0\n"
