"""The fields with which an object asks for an IP address that K3s uses. A copy lacks them, and its deployer must not bring them back."""

from portkey_migrate.core.cluster.load_balancer_classes import CLASS, private_class
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.kind_names import group_and_kind, is_kubernetes_group, kind_name_of
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.network.route_addresses import GATEWAY
from portkey_migrate.systems.helm import address_requests


def requests_of(manifest: Object, *, moves_at_once: bool) -> list[str]:
    """Their paths. If everything moves at once, the nodes keep their addresses, so `externalIPs` stay."""
    kind = kind_name_of(manifest)
    if kind != "Service" and is_kubernetes_group(group_and_kind(kind)[0]):
        return []
    paths = address_requests({"metadata": {"annotations": ObjectMeta(manifest).annotations}, "spec": manifest.get("spec") or {}})
    paths += ["spec.addresses"] if kind == GATEWAY and value_at(manifest, "spec.addresses") else []
    paths += [CLASS] if kind == "Service" and value_at(manifest, CLASS) and not private_class(manifest) else []
    kept = ("clusterIP", "clusterIPs", *(["externalIPs"] if moves_at_once else []))
    return sorted({path for path in paths if not path.endswith(kept)})
