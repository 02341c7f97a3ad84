"""What describes one cluster, so that no other cluster needs a counterpart of it. Each fact is exact: a kind, a label, or a field manager."""

from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.known_products import ROWS
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.external import is_mirrored
from portkey_migrate.inspection.assignment.field_managers import creators_of, kubectl_creators, managers_of
from portkey_migrate.inspection.assignment.objects import CLAIM, Object, ObjectMeta, is_custom, products_of, short_kind
from portkey_migrate.inspection.assignment.platform_parts import is_of_kubernetes
from portkey_migrate.inspection.objects.object_rules import is_untouched_account
from portkey_migrate.systems.kube.listings import LEFT_OUT

_OWN_KINDS = ("Node", "ComponentStatus", "CSINode", "IPAddress", "ServiceCIDR")
_STATE = (*LEFT_OUT, "CSIStorageCapacity", "VolumeAttachment", "ResourceSlice", "CertificateSigningRequest")
#: The files that K3s writes into its directory `manifests`, and what it creates without one (facts/k3s#what-k3s-brings-along).
_FILES_OF_K3S = (
    *("ccm", "coredns", "local-storage", "rolebindings", "runtimes", "traefik", "gateway-api-crd", "aggregated-metrics-reader", "auth-delegator"),
    *("auth-reader", "metrics-apiservice", "metrics-server-deployment", "metrics-server-service", "resource-reader"),
)
_OBJECTS_OF_K3S = (ObjectKey("Secret", "kube-system", "k3s-serving"), ObjectKey("ConfigMap", "kube-system", "k3s-etcd-snapshots"))
_GROUPS_OF_K3S = ("k3s.cattle.io", "helm.cattle.io")
_STATE_LABELS = {product.state_label for product in ROWS}
_STATE_MANAGERS = [{product.state_manager} for product in ROWS if product.state_manager]
_IDENTITIES = {product.identity: product.name for product in ROWS if product.identity}
_FILE = "objectset.rio.cattle.io/owner-name"


def has_kind_of_one_cluster(key: ObjectKey) -> bool:
    """Whether each cluster has its own objects of this kind, such as Nodes and pools of IP addresses."""
    return key.kind in _OWN_KINDS or any(short_kind(key) in product.own_kinds.split() for product in products_of(key))


def is_built_in(key: ObjectKey, assignment: Assignment) -> bool:
    """Whether Kubernetes, K3s or Talos has made an object for its own work."""
    manifest = assignment.objects[key]
    if key in _OBJECTS_OF_K3S or ObjectMeta(manifest).annotations.get(_FILE) in _FILES_OF_K3S or is_of_kubernetes(key, assignment.index):
        return True
    if key.kind == "CustomResourceDefinition":
        return key.name.partition(".")[2] in _GROUPS_OF_K3S
    if key.kind == "APIService":
        return not manifest["spec"].get("service")
    if key.kind == "ServiceAccount" and (is_untouched_account(manifest) or _is_of_a_controller(key, assignment)):
        return True
    is_in_its_place = (not key.namespace or key.namespace.startswith("kube-")) and not is_custom(key) and key not in assignment.platform
    return is_in_its_place and bool(managers_of(manifest)) and not creators_of(manifest)


def is_state(key: ObjectKey, assignment: Assignment) -> bool:
    """Whether a controller keeps the state of its cluster in an object."""
    manifest = assignment.objects[key]
    if any(owner["kind"] == "Node" for owner in manifest["metadata"].get("ownerReferences") or ()) or _lists_pods_or_nodes(manifest):
        return True
    if is_custom(key):
        return any(short_kind(key) in product.state.split() for product in products_of(key))
    if key.kind in (CLAIM, "PersistentVolume", "CustomResourceDefinition") or kubectl_creators(manifest):
        return False
    if key.kind in _STATE or any(f"{name}={value}" in _STATE_LABELS for name, value in ObjectMeta(manifest).labels.items()):
        return True
    if key.kind == "Secret" and key.name in _IDENTITIES:
        return _IDENTITIES[key.name] in map(assignment.platform.get, assignment.index.workloads_in.get(key.namespace, ()))
    return creators_of(manifest) in _STATE_MANAGERS and key not in assignment.platform


def _lists_pods_or_nodes(manifest: Object) -> bool:
    """Whether an object is an EndpointSlice that a controller writes."""
    endpoints = manifest.get("endpoints") or ()
    return manifest["kind"] == "EndpointSlice" and (is_mirrored(manifest) or any("targetRef" in endpoint for endpoint in endpoints))


def _is_of_a_controller(account: ObjectKey, assignment: Assignment) -> bool:
    """Kubernetes has an account for each of its controllers, which only its own bindings name."""
    bindings = assignment.companions_of(account) if account.namespace == "kube-system" else ()
    return bool(bindings) and all(is_of_kubernetes(key, assignment.index) for key in bindings)
