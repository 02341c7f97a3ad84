"""Recognizes the parts of the platform, of which each cluster has its own: network, storage, GitOps, operators and the agents on each node."""

import re
from collections.abc import Iterable, Mapping, Sequence
from fnmatch import translate
from functools import cache
from itertools import chain
from typing import Any

from portkey_migrate.core.cluster.programs import image_name, running_programs
from portkey_migrate.core.cluster.workloads import PROMETHEUS
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import is_kubernetes_group
from portkey_migrate.core.model.known_products import PRODUCTS, ROWS, products_of_kind
from portkey_migrate.inspection.assignment.api_calls import services_behind
from portkey_migrate.inspection.assignment.deployers import K3S_CHART, Deployers
from portkey_migrate.inspection.assignment.objects import CLAIM, CONTROLLERS, ObjectIndex, ObjectMeta, Pods, short_kind
from portkey_migrate.inspection.assignment.references import References, subjects_of
from portkey_migrate.inspection.assignment.rights import rights_to_write
from portkey_migrate.inspection.workloads.single_programs import why_single

#: Products that are installed beside apps, in the release of a monitoring stack. Their neighbours are no platform because of them.
_BESIDE_APPS = frozenset({"agent", "prometheus", *(product.name for product in ROWS if product.monitors)})
#: Images beside that of a CSI driver or a controller, often before it.
_SIDECAR = re.compile(r"(^|/)(csi-(attacher|provisioner|resizer|snapshotter|node-driver-registrar)|livenessprobe|kube-rbac-proxy)$")
#: Folders of a node that only an agent of the node reads.
_AGENT_FOLDERS = re.compile(r"/(|dev|proc|sys|run/udev|(var/log|var/lib/kubelet|var/lib/docker|(var/)?run/(k3s|containerd)|etc/cni|opt/cni)(/.*)?)/?")
#: Kinds that describe the cluster or configure its platform, whoever has deployed them. The name of a kind tells its group.
_KIND_NAMES = """
    Node CSINode CSIDriver CSIStorageCapacity VolumeAttachment StorageClass IngressClass RuntimeClass CustomResourceDefinition
    FlowSchema PriorityLevelConfiguration IPAddress ServiceCIDR CertificateSigningRequest ComponentStatus
    VolumeSnapshotClass.snapshot.storage.k8s.io VolumeSnapshotContent.snapshot.storage.k8s.io
    GatewayClass.gateway.networking.k8s.io Gateway.gateway.networking.k8s.io ClusterIssuer.cert-manager.io ClusterSecretStore.external-secrets.io
    GitRepository ApplicationSet AppProject HelmChartConfig Replica IPAddressPool CiliumLoadBalancerIPPool
"""
_KINDS = frozenset(_KIND_NAMES.split())
#: The ends of the kinds in which products keep their own state.
_GROUPS = tuple(f".{group}" for group in chain.from_iterable(product.groups.split() for product in ROWS if product.keeps_state))
#: The label of the proxies that the operator of Tailscale creates. They have no owner, because their route can be in another namespace.
MADE_FOR_TAILSCALE = "tailscale.com/managed"
_PART_OF = "app.kubernetes.io/part-of"
_PRODUCT_LABELS = ("app.kubernetes.io/name", "app")
#: The roles of workloads whose product is unknown.
OPERATOR = "operator"
EXTENSION = "api-extension"
ROLES = (OPERATOR, EXTENSION)


@cache
def product_of_image(image: str) -> str:
    """The product of the platform that an image belongs to; "" if none."""
    name = f"/{image_name(image)}"
    return next((product.name for product in ROWS if _images(product.images).match(name)), "")


@cache
def _images(patterns: str) -> re.Pattern[str]:
    """A mirror without directories joins the parts of a path."""
    joined = [pattern.replace("/", "[-_]") for pattern in patterns.split() if "*" not in pattern]
    return re.compile("|".join(translate(f"*/{pattern}") for pattern in (*patterns.split(), *joined)) or "(?!)")


def product_of_pods(pods: Pods) -> str:
    """The product that Pods run. A mirror can keep only the last part of a path, such as `controller`, so a label has to tell the rest."""
    image = main_image(pods)
    program = image_name(image).rpartition("/")[2]
    names = {pods.labels.get(label) for label in _PRODUCT_LABELS}
    labelled = (product for product in ROWS if not names.isdisjoint(product.words))
    mirrored = (product.name for product in labelled if any(pattern.endswith(f"/{program}") for pattern in product.images.split()))
    return product_of_image(image) or next(mirrored, "")


def main_image(pods: Pods) -> str:
    """The image of the first container that is no sidecar of Kubernetes. An app with a proxy beside it is no part of the platform."""
    images = [program.image for program in running_programs(pods.spec)]
    return next((image for image in images if not _SIDECAR.search(image_name(image))), images[0])


def is_platform_object(key: ObjectKey, index: ObjectIndex) -> bool:
    """Whether an object that is no workload belongs to the cluster itself, even if an app refers to it."""
    is_built_in_api = key.kind == "APIService" and not services_behind(index.objects[key])
    return key.kind in _KINDS or key.kind.endswith(_GROUPS) or is_built_in_api or is_of_kubernetes(key, index)


def is_of_kubernetes(key: ObjectKey, index: ObjectIndex) -> bool:
    """Whether Kubernetes or K3s has made an object for its own work."""
    manifest = index.objects[key]
    return (
        "kubernetes.io/bootstrapping" in ObjectMeta(manifest).labels
        or (key.kind == "PriorityClass" and key.name.startswith("system-"))
        or (key.kind, key.name) == ("ConfigMap", "kube-root-ca.crt")
        or (key.namespace, key.name) == ("default", "kubernetes")
        or (key.kind == "Secret" and _is_generated_token(key, manifest))
        or all(_installs_a_chart(account, index) for account in subjects_of(key, manifest) or [key])
    )


def _installs_a_chart(account: ObjectKey, index: ObjectIndex) -> bool:
    """K3s runs Helm for each HelmChart with an account that is `cluster-admin`. Nothing on Talos uses it (facts/k3s#the-account-of-a-helmchart)."""
    is_named_so = account.kind == "ServiceAccount" and account.name.startswith("helm-")
    return is_named_so and ObjectKey(K3S_CHART, account.namespace, account.name.removeprefix("helm-")) in index.objects


def _is_generated_token(key: ObjectKey, manifest: Mapping[str, Any]) -> bool:
    """Before 1.24, Kubernetes made a Secret for each ServiceAccount. A token with any other name was requested for an app."""
    return key.name.rpartition("-token-")[0] == ObjectMeta(manifest).annotations.get("kubernetes.io/service-account.name")


def platform_workloads(index: ObjectIndex, references: References, deployers: Deployers) -> dict[ObjectKey, str]:
    """The workloads of the platform, each with the name of its product."""
    found = {key: product for key in index.workloads if (product := _product(key, index, references))}
    installations = grouped((deployers.installation_of(key), key) for key in index.workloads)
    leading = {key: product for key, product in found.items() if product not in _BESIDE_APPS}
    for workloads in installations.values():
        # An app's chart can bring an operator or an ingress controller along, so a few parts do not make the whole release platform.
        products = [leading[key] for key in workloads if key in leading]
        if products and 2 * sum(key in found for key in workloads) >= len(workloads):
            found |= {key: products[0] for key in workloads if key not in found and _could_be_a_part(key, references)}
    marked = {mark: product for key, product in leading.items() for mark in _marks(key, _words_of(product), references)}
    # An installation of its own makes a workload an app, as for `traefik-forward-auth`.
    for key in (key for key in index.workloads if key in installations and key not in found):
        marks = _marks(key, [ObjectMeta(index.objects[key]).labels.get(_PART_OF, "")], references)
        if (product := next((marked[mark] for mark in marks if mark in marked), "")) and _could_be_a_part(key, references):
            found[key] = product
    return found


def _marks(key: ObjectKey, wholes: Iterable[str], references: References) -> list[ObjectKey]:
    """What the workloads of one product share if no Helm release joins them: a ServiceAccount, or a label that names the product."""
    accounts = (account for account in references.of_kind(key, "ServiceAccount") if account.name != "default")
    return [*accounts, *(ObjectKey(_PART_OF, key.namespace, whole) for whole in wholes)]


def _words_of(product: str) -> list[str]:
    return PRODUCTS[product].words if product in PRODUCTS else []


def _could_be_a_part(key: ObjectKey, references: References) -> bool:
    """Whether a workload with an unknown image can belong to a product beside it. Its data or its users would be left behind."""
    return key.kind in CONTROLLERS and not references.of_kind(key, CLAIM) and not references.routes_of(key)


def _product(key: ObjectKey, index: ObjectIndex, references: References) -> str:
    templates = index.workloads[key]
    if key.kind == PROMETHEUS:
        return "prometheus"
    if is_platform_object(key, index):
        return next((product for pods in templates if (product := product_of_pods(pods))), short_kind(key).lower())
    if any(MADE_FOR_TAILSCALE in ObjectMeta(index.objects[part]).labels for part in (key, *index.children.get(key, ()))):
        return "tailscale-operator"
    if not key.namespace:  # an app is selected by its namespace
        return next((product.name for product in products_of_kind(key.kind)), OPERATOR)
    if not templates:
        return ""
    product = product_of_pods(templates[0])
    serves_the_lan = product == "coredns" and key.namespace != "kube-system"
    return "" if serves_the_lan else product or _role(key, index, references)


def _role(key: ObjectKey, index: ObjectIndex, references: References) -> str:
    """What a workload of an unknown product does for the cluster. "" if it looks like an app."""
    templates = index.workloads[key]
    if any(_SIDECAR.search(program.short_image) and "csi-" in image_name(program.image) for program in running_programs(templates[0].spec)):
        return "csi"
    if key.kind not in ("Deployment", "StatefulSet", "DaemonSet"):
        return ""
    is_needed_twice = references.is_needed_by_both_clusters(key)
    if references.of_kind(key, CLAIM) and not is_needed_twice:
        return ""
    if key.kind == "DaemonSet" and _reads_its_node(templates) and not references.routes_of(key) and not is_needed_twice:
        return "agent"
    if _is_operator(key, index, references):
        return OPERATOR
    return EXTENSION if is_needed_twice or (references.callers_of(key) and not references.is_public(key)) else ""


def _is_operator(key: ObjectKey, index: ObjectIndex, references: References) -> bool:
    """A dashboard can write too, but it has users, and its role names no `status`. external-dns writes one, and must not run twice."""
    rights = rights_to_write(key, index, references)
    if any(right.resource.endswith("/finalizers") for right in rights):
        return True
    if not rights or any(map(why_single, running_programs(index.workloads[key][0].spec))):
        return False
    if any(right.resource.endswith("/status") for right in rights):
        return True
    controls = any(right.is_in_all_namespaces or (right.group != "*" and not is_kubernetes_group(right.group)) for right in rights)
    return controls and not references.is_public(key)


def _reads_its_node(templates: Sequence[Pods]) -> bool:
    spec = templates[0].spec
    folders = (value_at(volume, "hostPath.path") for volume in spec.get("volumes") or [])
    return bool(spec.get("hostPID")) or any(folder and _AGENT_FOLDERS.fullmatch(folder) for folder in folders)
