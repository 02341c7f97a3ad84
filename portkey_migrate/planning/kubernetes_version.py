"""The version of Kubernetes that a cluster runs, and the one that a new Talos gets."""

from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.known_products import VERSIONS
from portkey_migrate.core.model.talos_settings import KUBERNETES_OF_TALOS
from portkey_migrate.core.model.versions import OLDEST_KUBERNETES_OF_CILIUM, PROPOSED_TALOS, minor, numbers
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.contents import Contents

AS_ON_K3S = "as on K3s"


def kubernetes_for_talos(home: Home) -> tuple[str, str]:
    """The version of Kubernetes for a new cluster, and the reason."""
    on_k3s, (oldest, newest) = kubernetes_of(home.source), KUBERNETES_OF_TALOS[minor(PROPOSED_TALOS)]
    if minor(on_k3s) > (1, newest):
        return f"v1.{newest}.0", f"Talos {PROPOSED_TALOS} supports no newer minor version"
    if minor(on_k3s) < max((1, oldest), OLDEST_KUBERNETES_OF_CILIUM):
        return VERSIONS["kubernetes"].proposed, f"Talos or Cilium does not support {on_k3s or 'the version'} of K3s"
    return on_k3s, AS_ON_K3S


def kubernetes_of(cluster: Contents) -> str:
    """The newest version of its nodes, without the suffix of K3s; "": it has none."""
    newest = max((numbers(str(value_at(node, "status.nodeInfo.kubeletVersion"))) for node in cluster.all("Node")), default=())
    return f"v{'.'.join(map(str, newest))}" if newest else ""
