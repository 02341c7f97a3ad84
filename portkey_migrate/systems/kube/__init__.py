"""The Kubernetes API of one cluster: raw requests and a static table of kinds, without discovery and implicit retries.

The `kubernetes` library is used only for kubeconfigs and connections. Its typed APIs take seconds to import, its DynamicClient can use the cached
discovery of another cluster, and urllib3 repeats a DELETE by itself (facts/libraries#kubernetes-time-outs-and-repeats).
"""

from portkey_migrate.systems.kube.api import Kube
from portkey_migrate.systems.kube.kinds import Kind

__all__ = ["Kind", "Kube"]
