"""Commands for the operator name their cluster."""

from types import SimpleNamespace

import pytest

from portkey_migrate.systems.kube.clients import FLUX_CLI, KUBECTL, VELERO_CLI
from portkey_migrate.systems.settings import KubeContext


@pytest.mark.parametrize(
    ("client", "cluster", "beginning"),
    [
        (KUBECTL, KubeContext("a", "my talos"), "kubectl --context 'my talos'"),
        (FLUX_CLI, KubeContext("kubectl", "talos", needs_option=True), "flux --kubeconfig kubectl --context talos"),
        (VELERO_CLI, KubeContext("a:b", "talos", needs_option=True), "env KUBECONFIG=a:b velero --kubecontext talos"),
    ],
)
def test_command_leads_to_the_cluster_and_is_quoted(client, cluster, beginning):
    context = SimpleNamespace(system={"target": SimpleNamespace(kubectl=lambda: cluster.kubectl)}.get)
    assert client.line(context, "target", "shop", "get", "a;b") == f"{beginning} -n shop get 'a;b'"
