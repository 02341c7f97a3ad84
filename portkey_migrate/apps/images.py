"""Which images run. A digest names one image for ever, while a tag can be moved to another one."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.workloads import containers_of, pod_spec
from portkey_migrate.core.model import Ref, value_at


def digest(reference: str) -> str:
    """The digest `sha256:…` in an image reference or an imageID. "": it has none."""
    _, at, found = reference.partition("@")
    return found if at else ""


def _images(pods: Mapping[str, Any]) -> dict[str, str]:
    return {str(one["name"]): str(one["image"]) for one in containers_of(pods)}


def running_digests(context: Context, workload: Ref) -> dict[str, str]:
    """Container → the digest of the image that it runs. For a CronJob: that of its newest run, unless its image was changed since."""
    pods = context.pods(workload, ended=True)
    if workload.kind == "CronJob":
        images = _images(pod_spec(workload.kind, context.get(workload).object))
        pods = [pod for pod in pods if _images(pod["spec"]) == images]
    else:
        pods = [pod for pod in pods if is_ready(pod)]
    return {
        str(status["name"]): found
        for pod in sorted(pods, key=lambda one: str(value_at(one, "metadata.creationTimestamp")))
        for part in ("initContainerStatuses", "containerStatuses")
        for status in value_at(pod, f"status.{part}") or []
        if (found := digest(str(status.get("imageID", ""))))
    }


def images_of_app(context: Context, side: str, namespace: str) -> dict[str, Any]:
    """The `images` of the app's workloads in a namespace, and as `login` the fields with which a Pod may pull them. Empty if there is none."""
    members = [member for member in (context.inventory.members if context.inventory is not None else ()) if member.namespace == namespace]
    specs = [pod_spec(member.kind, context.get(member.ref(side)).object) for member in members if member.replicas]
    containers = (container for spec in specs for container in containers_of(spec) if container.get("imagePullPolicy") != "Never")
    images = [*dict.fromkeys(container["image"] for container in containers)]
    secrets = [{"name": name} for name in dict.fromkeys(secret["name"] for spec in specs for secret in spec.get("imagePullSecrets") or ())]
    account = next(filter(None, (spec.get("serviceAccountName") for spec in specs)), "")  # it can have logins too
    login = {"imagePullSecrets": secrets} if secrets else {"serviceAccountName": account} if account else {}
    return {"images": images, "login": login} if images else {}


def updates_side_by_side(deployment: Mapping[str, Any] | None) -> bool:
    """Whether another image would put a second Pod on the volumes of a Deployment that has only one (facts/kubernetes#rollout-strategies)."""
    volumes = value_at(deployment, "spec.template.spec.volumes") or ()
    has_data = any(not volume.keys().isdisjoint(("persistentVolumeClaim", "nfs", "csi")) for volume in volumes)
    return has_data and value_at(deployment, "spec.replicas") == 1 and value_at(deployment, "spec.strategy.type") != "Recreate"
