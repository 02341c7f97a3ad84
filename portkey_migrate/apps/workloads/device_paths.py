"""Lets a placeholder test the devices that an app mounts. The kubelet checks a `hostPath` only if it has a type, and the scheduler never does."""

from typing import Any

from portkey_migrate.apps.pods.placeholder_pods import Spec
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.model import Member, value_at
from portkey_migrate.inspection.workloads.in_containers import run_in


def with_device_types(context: Context, member: Member, spec: Spec) -> dict[str, Any]:
    """The spec of a Pod, with a type for each path below /dev at which its Pod on K3s has a device. Many manifests name one that no node has."""
    volumes = []
    for volume in spec.get("volumes") or ():
        is_unchecked = (value_at(volume, "hostPath.path") or "").startswith("/dev/") and not value_at(volume, "hostPath.type")
        type_ = _type_on_k3s(context, member, volume["name"]) if is_unchecked else ""
        volumes.append({**volume, "hostPath": {**volume["hostPath"], "type": type_}} if type_ else volume)
    return {**spec, "volumes": volumes}


def _type_on_k3s(context: Context, member: Member, volume: str) -> str:
    """The type of a character device, or of a directory that has one; "" for anything else, and for an image without `ls`."""
    pod = next(filter(is_ready, context.pods(member.ref("source"))), None)
    if pod is None:
        return ""
    for container in pod["spec"]["containers"]:
        for mount in container.get("volumeMounts") or ():
            if mount["name"] == volume and not mount.get("subPath"):
                lines = run_in(context, pod, container["name"], "ls", "-lL", mount["mountPath"]).stdout.splitlines()
                devices = [line for line in lines if line.startswith(("cr", "c-"))]
                if devices:
                    return "CharDevice" if devices[0].endswith(f" {mount['mountPath']}") else "Directory"
    return ""
