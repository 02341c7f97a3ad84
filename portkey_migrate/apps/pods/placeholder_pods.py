"""What a placeholder looks like: a Pod that asks of a cluster what a Pod of the app will ask, and runs nothing (facts/kubernetes#placeholders).

Its spec is recorded in the journal, so it has none of the app's variables, arguments and annotations.
"""

import hashlib
from collections.abc import Iterable, Iterator, Mapping
from copy import deepcopy
from typing import Any

from portkey_migrate.apps.pods.helper_pods import placed
from portkey_migrate.apps.pods.helper_starts import LONGEST_PULL
from portkey_migrate.core.cluster.names import COPY_LABEL
from portkey_migrate.core.cluster.own_pods import OF_A_HELPER
from portkey_migrate.core.cluster.selectors import selects_labels
from portkey_migrate.core.cluster.workloads import is_device_folder
from portkey_migrate.core.model import Fields, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.inspection.nodes.placement import requests_of
from portkey_migrate.inspection.workloads.images import KnownImages

Spec = Mapping[str, Any]

#: No image has this program, so a container fails after the kubelet has done all else.
COMMAND = ["/pull_only"]
#: By side, the check that has seen which nodes have the images.
RECORDED_BY = {"source": "starts-need-no-registry", "target": "target-can-run-the-pods"}
_SHARE = "pm-share-"
_OF_THE_POD = (
    "nodeName", "nodeSelector", "affinity", "tolerations", "topologySpreadConstraints", "schedulerName", "runtimeClassName", "resources",
    "resourceClaims", "securityContext", "hostNetwork", "hostPID", "hostIPC", "hostUsers", "serviceAccountName", "imagePullSecrets",
)  # fmt: skip
_OF_A_CONTAINER = ("name", "image", "imagePullPolicy", "resources", "securityContext", "ports")
_FOR_A_PULL = ("nodeName", "nodeSelector", "tolerations", "serviceAccountName", "imagePullSecrets")
#: Each profile of Pod Security allows such a container.
_RESTRICTED = {
    "runAsNonRoot": True,
    "runAsUser": 65534,
    "seccompProfile": {"type": "RuntimeDefault"},
    "allowPrivilegeEscalation": False,
    "capabilities": {"drop": ["ALL"]},
}
#: With these types, the kubelet checks a path of the node and creates nothing.
_CHECKED_PATHS = ("CharDevice", "Directory", "File", "Socket")


def label_of(kind: str, name: str) -> str:
    """The only label of a workload's placeholders. With the labels of the app, its Services would select them."""
    return f"pm-placeholder-{hashlib.sha256(f'{kind}/{name}'.encode()).hexdigest()[:10]}"


def name_of(kind: str, name: str, replica: int) -> str:
    """The name of the placeholder for one Pod of a workload."""
    return f"{label_of(kind, name)}-{replica}"


def nodes_with_images(results: Mapping[str, CheckResult], side: str, workload: ObjectKey) -> list[str]:
    """The nodes on which the placeholders of a workload were on Talos, or its Pods on K3s."""
    known = KnownImages.of(results.get(RECORDED_BY[side])) or KnownImages()
    return list(known.nodes_with_images.get(str(workload), ()))


def placeholder_spec(spec: Spec, claims: Iterable[str], own_labels: Mapping[str, Mapping[str, str]]) -> dict[str, Any]:
    """`claims`: they are not mounted, and only decide on the node. `own_labels`: those of the Pods of each workload of the app, by `label_of`."""
    placeholder = deepcopy({field: spec[field] for field in _OF_THE_POD if field in spec})
    for term in _terms_about_pods(placeholder):
        if selected := [label for label, labels in own_labels.items() if selects_labels(term.get("labelSelector"), labels)]:
            term["labelSelector"] = {"matchExpressions": [{"key": COPY_LABEL, "operator": "In", "values": selected}]}
    devices = [volume for volume in spec.get("volumes") or () if is_device_folder(volume) and volume["hostPath"].get("type") in _CHECKED_PATHS]
    containers = _containers(spec)
    containers[0]["volumeMounts"] = [{"name": volume["name"], "mountPath": f"/mnt/{volume['name']}", "readOnly": True} for volume in devices]
    named = [{"name": f"pm-claim-{n}", "persistentVolumeClaim": {"claimName": claim}} for n, claim in enumerate(claims)]
    return {**placeholder, "containers": containers, "volumes": [*devices, *named]}


def pulling_pods(spec: Spec, policies: Mapping[str, str], node: str) -> Iterator[Fields]:
    """A Pod that only pulls images with the logins of `spec`, and then one for a quota that demands requests and limits.

    It has no volume, port or device, so it fits beside the app. `policies`: by image. `node`: one that has the layers already; "": any.
    """
    pod = {field: value for field, value in spec.items() if field in _FOR_A_PULL} | ({"nodeName": node} if node else {})
    pod |= {"terminationGracePeriodSeconds": 0, "activeDeadlineSeconds": int(2 * LONGEST_PULL)}
    for resources in ({}, dict.fromkeys(("requests", "limits"), OF_A_HELPER["requests"])):
        common = {"command": COMMAND, "securityContext": _RESTRICTED, "resources": resources}
        containers = [{"name": f"image-{n}", "image": image, "imagePullPolicy": policies[image], **common} for n, image in enumerate(policies)]
        yield placed({**pod, "containers": containers}, {})


def with_shares(placeholder: Spec, sources: Iterable[Spec]) -> Spec:
    """The spec of a placeholder that also mounts these volumes. They are read-only, so the kubelet gives no file to the Pod's `fsGroup`."""
    volumes = []
    for n, source in enumerate(sources):
        volumes.append({"name": f"{_SHARE}{n}", **{kind: {**fields, "readOnly": True} for kind, fields in source.items() if kind != "name"}})
    first, *others = placeholder["containers"]
    mounts = [{"name": volume["name"], "mountPath": f"/mnt/{volume['name']}", "readOnly": True} for volume in volumes]
    containers = [{**first, "volumeMounts": [*first["volumeMounts"], *mounts]}, *others]
    return {**placeholder, "containers": containers, "volumes": [*placeholder["volumes"], *volumes]}


def has_shares(placeholder: Spec) -> bool:
    return any(volume["name"].startswith(_SHARE) for volume in placeholder.get("volumes") or ())


def with_images(spec: Spec, images: Iterable[str]) -> Spec:
    """The spec of a Pod that also pulls these images.

    A node that has pulled a digest does not know its tag. The owner or GitOps sets that tag again, and a DNS server cannot pull while it is down.
    """
    kept = {field: value for field, value in spec["containers"][0].items() if field in ("securityContext", "imagePullPolicy")}
    pulling = [{**kept, "name": f"pm-tag-{n}", "image": image} for n, image in enumerate(images)]
    return {**spec, "containers": [*spec["containers"], *pulling]}


def _terms_about_pods(spec: Spec) -> Iterator[dict[str, Any]]:
    yield from spec.get("topologySpreadConstraints") or ()
    for affinity in (value_at(spec, f"affinity.{kind}") or {} for kind in ("podAffinity", "podAntiAffinity")):
        yield from affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or ()
        yield from (term["podAffinityTerm"] for term in affinity.get("preferredDuringSchedulingIgnoredDuringExecution") or ())


def _containers(spec: Spec) -> list[dict[str, Any]]:
    """Init containers become ordinary ones, because the kubelet would not go on after the first of them has failed."""
    init = spec.get("initContainers") or ()
    containers = [*spec["containers"], *(container for container in init if container.get("restartPolicy") == "Always")]
    for container in (container for container in init if container.get("restartPolicy") != "Always"):
        containers.append({**container, "ports": [], "resources": _resources_beyond(container, containers)})
    return [{**{field: container[field] for field in _OF_A_CONTAINER if field in container}, "command": COMMAND} for container in containers]


def _resources_beyond(init_container: Spec, others: list[Spec]) -> Spec:
    """An init container runs alone, so it adds only what it requests beyond the others. The limit for a device has to equal its request."""
    needed, taken = (requests_of({"spec": {"containers": containers}}) for containers in ([init_container], others))
    requests = {name: f"{max(amount - taken.get(name, 0.0), 0.0):.3f}" for name, amount in needed.items() if name != "pods"}
    limits = value_at(init_container, "resources.limits") or {}
    return {"requests": requests, "limits": {name: limit if name in ("cpu", "memory") else requests[name] for name, limit in limits.items()}}
