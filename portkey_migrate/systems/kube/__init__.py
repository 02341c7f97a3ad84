"""The Kubernetes API of one cluster: raw requests without implicit retries, for the kinds that its discovery lists.

The `kubernetes` library is used only for kubeconfigs and connections. Its typed APIs take seconds to import, its DynamicClient can use the cached
discovery of another cluster, and urllib3 repeats a DELETE by itself (facts/libraries#kubernetes-time-outs-and-repeats).
"""

from typing import cast

lazy from portkey_migrate.core.cluster.context import Context
lazy from portkey_migrate.systems.kube.api import Kube


def kube_of(context: Context, side: str) -> Kube:
    return cast("Kube", context.system(side))
