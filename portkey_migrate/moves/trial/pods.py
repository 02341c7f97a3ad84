"""The Pods of a trial: those of the app without all that leads out of it, and those that run `probe.py`. Nothing here reads a cluster.

They have no workload. So a refusal reaches `migrate` itself, and no controller brings a Pod back while the trial is removed.
"""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from copy import deepcopy
from importlib.resources import files
from typing import Any, NamedTuple

from portkey_migrate.core.cluster.context import is_ready
from portkey_migrate.core.cluster.workloads import STOPPED_LABEL, containers_of, is_device_folder
from portkey_migrate.core.model import Member, value_at
from portkey_migrate.data.copy.volume_copy import program_files, reserve
from portkey_migrate.inspection.workloads.pod_security import lifted_protections, needs_privileged, unsafe_sysctls

PROBE = "pm-probe"  # the name of each container that runs `probe.py`
POD_NAME = "statefulset.kubernetes.io/pod-name"  # a label
#: Seconds after which the kubelet ends the app's Pods, so that a kept or interrupted trial does not burden the live apps for days.
LIFETIME = 2 * 3600
_NOBODY = 65534
_DNS_LABEL = re.compile(r"[a-z0-9-]{1,63}")  # the name of a Pod can have dots, but its field `hostname` cannot
#: The sources of volumes that hold nothing from outside the namespace. Any other one is replaced, also one that Kubernetes adds later.
_CONTAINED = ("emptyDir", "configMap", "secret", "downwardAPI", "projected", "image")
#: With these, a Pod would have rights, displace others, take a device, or wait for a controller.
_LEFT_OUT = ("serviceAccount", "serviceAccountName", "priorityClassName", "priority", "preemptionPolicy", "resourceClaims", "readinessGates")
_SETTINGS_OF_A_NODE = ("/etc/", "/usr/share/zoneinfo")  # an app starts without the time zone of its node


class AppPod(NamedTuple):
    """One Pod of the app."""

    namespace: str  # of the app
    name: str
    labels: Mapping[str, str]
    spec: Mapping[str, Any]
    lacks: tuple[str, ...] = ()  # what it has in a real move, and not in the trial

    @property
    def full_name(self) -> str:
        """`db-0.db.wiki` for a Pod of a StatefulSet; "" if DNS has no name for the Pod."""
        return f"{self.name}.{self.spec['subdomain']}.{self.namespace}" if POD_NAME in self.labels and self.spec.get("subdomain") else ""


def pods_of(member: Member, workload: Mapping[str, Any], on_k3s: Sequence[Mapping[str, Any]]) -> Iterator[AppPod]:
    """Each Pod of a StatefulSet, because each has its own name and data. Of any other workload, one Pod stands for all of those `on_k3s`."""
    template = workload["spec"]["template"]
    labels, spec = value_at(template, "metadata.labels") or {}, template["spec"]
    networks = value_at(template, r"metadata.annotations.k8s\.v1\.cni\.cncf\.io/networks")
    lacks = ("its networks from Multus",) if networks else ()
    if member.kind != "StatefulSet":
        yield AppPod(member.namespace, member.name, labels, _with_host_name(spec, on_k3s), lacks)
        return
    first = int(value_at(workload, "spec.ordinals.start") or 0)
    templates = [claim["metadata"]["name"] for claim in workload["spec"].get("volumeClaimTemplates") or ()]
    for ordinal in range(first, first + member.replicas):
        name = f"{member.name}-{ordinal}"
        claims = [{"name": volume, "persistentVolumeClaim": {"claimName": f"{volume}-{name}"}} for volume in templates]
        others = [volume for volume in spec.get("volumes") or () if volume["name"] not in templates]
        own = {"hostname": name, "subdomain": workload["spec"].get("serviceName", ""), "volumes": [*claims, *others]}
        own_labels = {POD_NAME: name, "apps.kubernetes.io/pod-index": str(ordinal)}
        yield AppPod(member.namespace, name, {**labels, **own_labels}, {**spec, **own}, lacks)


def _with_host_name(spec: Mapping[str, Any], on_k3s: Sequence[Mapping[str, Any]]) -> Mapping[str, Any]:
    """The copied data has the lock files of a running Pod, and many apps take over only a lock that has their own host name.

    A fully qualified name contains the namespace, so it would differ anyway, and could get too long for the kubelet.
    """
    if not on_k3s or spec.get("hostname") or (spec.get("subdomain") and spec.get("setHostnameAsFQDN")):
        return spec
    holder = min(on_k3s, key=lambda pod: (not is_ready(pod), str(value_at(pod, "metadata.creationTimestamp"))))
    name = holder["metadata"]["name"]
    return {**spec, "hostname": name} if _DNS_LABEL.fullmatch(name) else spec


def contained(pod: AppPod, copies: Mapping[str, str]) -> AppPod:
    """The Pod as the trial runs it. `copies`: by claim of the app, the claim with its copy, or "" for an empty folder."""
    spec = {key: deepcopy(value) for key, value in pod.spec.items() if key not in _LEFT_OUT}
    spec["terminationGracePeriodSeconds"] = 1  # with 0, the API server would forget the Pod while it still runs
    spec["activeDeadlineSeconds"] = LIFETIME
    (spec.get("nodeSelector") or {}).pop(STOPPED_LABEL, None)
    dns = spec.setdefault("dnsConfig", {})
    # The short name of another app's Service has to lead somewhere, or the probe would not see that the app needs it.
    dns["searches"] = [*dns.get("searches", ()), f"{pod.namespace}.svc.cluster.local"]
    originals = spec.get("volumes") or ()
    spec["volumes"] = [_replacement(volume, copies) for volume in originals if not _is_file_or_device(volume)]
    lacks = [*pod.lacks, *filter(None, (_lack_of(volume, copies) for volume in originals))]
    for container in (*spec.get("initContainers", ()), *spec["containers"]):
        lacks += _take_devices(container)
        mounts = container.get("volumeMounts") or ()
        container["volumeMounts"] = [mount for mount in mounts if any(volume["name"] == mount["name"] for volume in spec["volumes"])]
        for port in container.get("ports") or ():
            port.pop("hostPort", None)
    return pod._replace(spec=spec, lacks=tuple(lacks))


def why_not_contained(pod: AppPod) -> str:
    """The rest of a sentence about a Pod that the namespace of a trial would refuse; "" if it can run there."""
    spec = contained(pod, {}).spec
    if not needs_privileged(spec):
        return ""
    if settings := [*unsafe_sysctls(spec), *lifted_protections(spec)]:
        return f"sets `{settings[0]}`, which the namespace of a trial does not allow"
    rights = [container.get("securityContext") or {} for container in containers_of(spec)]
    reasons = [
        *(f"has `{key}`" for key in ("hostNetwork", "hostPID", "hostIPC") if spec.get(key)),
        *("is privileged" for own in rights if own.get("privileged")),
        f"adds the capabilities {', '.join(name for own in rights for name in value_at(own, 'capabilities.add') or ())}",
    ]
    return f"{reasons[0]}, so it cannot be cut off"


def _is_file_or_device(volume: Mapping[str, Any]) -> bool:
    """An empty folder cannot stand for these."""
    return is_device_folder(volume) or (value_at(volume, "hostPath.type") or "Directory") not in ("Directory", "DirectoryOrCreate")


def _replacement(volume: Mapping[str, Any], copies: Mapping[str, str]) -> Mapping[str, Any]:
    if any(source in volume for source in _CONTAINED):
        return volume
    if copy := copies.get(value_at(volume, "persistentVolumeClaim.claimName")):
        return {"name": volume["name"], "persistentVolumeClaim": {**volume["persistentVolumeClaim"], "claimName": copy}}
    return {"name": volume["name"], "emptyDir": {}}


def _lack_of(volume: Mapping[str, Any], copies: Mapping[str, str]) -> str:
    if any(source in volume for source in (*_CONTAINED, "ephemeral")) or value_at(volume, "persistentVolumeClaim.claimName") in copies:
        return ""
    if path := value_at(volume, "hostPath.path"):
        return "" if is_device_folder(volume) and path.startswith(_SETTINGS_OF_A_NODE) else f"{path} of its node"
    return f"the share {volume['nfs']['server']}:{volume['nfs']['path']}" if "nfs" in volume else f"its volume {volume['name']}"


def _take_devices(container: dict[str, Any]) -> list[str]:
    """Removes the devices of a container, and names them. Only the resources of device plugins have a slash in their names."""
    resources = container.get("resources") or {}
    names = [device["name"] for device in (*resources.pop("claims", ()), *container.pop("volumeDevices", ()))]
    for part, amounts in resources.items():
        names += [name for name in amounts if "/" in name]
        resources[part] = {name: amount for name, amount in amounts.items() if "/" not in name}
    return [f"the device {name}" for name in names]


# ---- the probe ----


def probe_container(image: str, command: str, settings: Mapping[str, Any]) -> dict[str, Any]:
    """It has no requests, so that a Pod of the app asks the scheduler for what it will ask in the move."""
    rights = {"runAsUser": _NOBODY, "runAsNonRoot": True, "allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
    return {"name": PROBE, "image": image, "command": _command(command, settings), "securityContext": rights}


def behind_probe(spec: Mapping[str, Any], image: str, settings: Mapping[str, Any]) -> dict[str, Any]:
    """A Pod whose own containers start only when it is cut off. A policy can reach a new Pod late, or one node not at all.

    The probe mounts each claim, to watch its disk.
    """
    claims = [volume["name"] for volume in spec.get("volumes", ()) if "persistentVolumeClaim" in volume]
    mounts = [{"name": name, "mountPath": f"/volumes/{name}", "readOnly": True} for name in claims]
    settings = {**settings, "volumes": [mount["mountPath"] for mount in mounts]}
    hold = {"exec": {"command": _command("hold", {})}, "periodSeconds": 1, "timeoutSeconds": 120}
    sidecar = {**probe_container(image, "watch", settings), "restartPolicy": "Always", "startupProbe": hold, "volumeMounts": mounts}
    return {**spec, "initContainers": [sidecar, *spec.get("initContainers", ())]}


def _command(command: str, settings: Mapping[str, Any]) -> list[str]:
    program = files(__package__).joinpath("probe.py").read_text(encoding="utf-8")
    program = re.sub(rf"(?m)^from {reserve.__name__} import .*$", lambda _: program_files()["reserve.py"], program)
    return ["python3", "-c", program, command, json.dumps(settings).replace("$", "$$")]  # the kubelet replaces $(NAME)
