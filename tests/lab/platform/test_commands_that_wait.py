"""Commands that `migrate` runs: they end when the cluster is ready, and not at all if they are killed before."""

import pytest

from portkey_migrate.lab.calls import Call
from portkey_migrate.lab.commands import catalog as commands
from tests.lab.platform.conftest import Cluster

ARGV = [
    "helm", "upgrade", "--install", "cilium", "cilium", "--repo", "https://helm.cilium.io", "--namespace", "kube-system", "--wait",
    "--kube-context", "target",
]  # fmt: skip


def _send(cluster: Cluster) -> Call:
    call = Call(1, "s1", "main", "run", request={"argv": ARGV, "timeout": 600.0, "stdin": ""}, mutating=commands.changes(cluster.world, ARGV))
    cluster.world.send(call)
    return call


def _status(cluster: Cluster) -> str:
    return cluster.ok("helm", "status", "cilium", "-n", "kube-system", "--kube-context", "target").partition("STATUS: ")[2].split()[0]


def test_command_ends_when_its_pods_are_ready(cluster: Cluster) -> None:
    call = _send(cluster)
    cluster.wait_for(lambda: isinstance(call.response, dict) and "then" not in call.response)
    assert call.response["code"] == 0
    assert _status(cluster) == "deployed"
    cluster.kubectl("wait", "--for=condition=Ready", "node", "--all", "--timeout=10s")


def test_killed_command_does_not_finish(cluster: Cluster) -> None:
    call = _send(cluster)
    cluster.wait(3)
    call.note["killed"] = True
    cluster.wait(600)
    assert _status(cluster) == "pending-install"


@pytest.mark.parametrize(
    ("line", "changes"),
    [
        ("helm upgrade --install x y", True),
        ("helm list", False),
        ("kubectl --context target apply -f x", True),
        ("kubectl get apply", False),
        ("talosctl bootstrap --nodes 1", True),
        ("talosctl apply-config --dry-run --insecure", False),
        ("talosctl etcd leave", True),
        ("talosctl etcd members", False),
        ("ansible-playbook x.yml --check", False),
    ],
)
def test_faults_hit_only_commands_that_change_something(cluster: Cluster, line: str, changes: bool) -> None:  # noqa: FBT001 (a parameter of the test)
    assert commands.changes(cluster.world, line.split()) is changes
