"""The real objects of an app, as the lab gets them: without anything that could be secret, and on the storage that the lab has.

Only the fields that are listed here are kept. Values of environment variables, arguments and the content of ConfigMaps are not among them.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any

from portkey_migrate.apps.assignment.assignment import Assignment
from portkey_migrate.apps.assignment.discovery_object_index import CLAIM, Object, annotations_of, labels_of
from portkey_migrate.apps.nodes.placement import quantity
from portkey_migrate.apps.storage.nfs import share_of
from portkey_migrate.apps.storage.ways import NFS
from portkey_migrate.core.cluster.workloads import WORKLOADS
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.model_object_key import ObjectKey
from portkey_migrate.core.model.ways import REBIND, REMOUNT
from portkey_migrate.core.plan.secrets import hide
from portkey_migrate.data.discovery_mounts import Mount, volume_of

Manifest = dict[str, Any]

#: The label by which the lab knows the app of a workload and its Pods (`lab/app_facts.py`).
APP = "lab.portkey.dev/app"
#: The storage classes of the lab.
LOCAL_CLASS, NFS_CLASS, CEPH_CLASS = "local-path", "nfs-client", "ceph-block"

_ALL = object()  # keeps a value as it is
_TEXT = object()  # keeps a free text, without what looks like a secret
_NAMED = {"name": _ALL, "optional": _ALL}
_CONTAINER = {
    **dict.fromkeys(("name", "image", "ports", "envFrom", "volumeMounts"), _ALL),
    "env": {"name": _ALL, "valueFrom": _ALL},
    "securityContext": {"privileged": _ALL},
}
_VOLUME = {
    **dict.fromkeys(("name", "persistentVolumeClaim", "nfs", "hostPath"), _ALL),
    "configMap": _NAMED,
    "secret": {"secretName": _ALL, "optional": _ALL},
    "projected": {"sources": {"configMap": _NAMED, "secret": _NAMED}},
}
_PODS = {"containers": _CONTAINER, "initContainers": _CONTAINER, "volumes": _VOLUME}
_TEMPLATE = {"metadata": {"labels": _ALL}, "spec": {**_PODS, **dict.fromkeys(("serviceAccountName", "imagePullSecrets", "restartPolicy"), _ALL)}}
_WORKLOAD = {"replicas": _ALL, "selector": _ALL, "strategy": {"type": _ALL}, "template": _TEMPLATE}
_CLAIM = {"accessModes": _ALL, "resources": {"requests": _ALL}}
_PORT = dict.fromkeys(("name", "port", "targetPort", "protocol"), _ALL)
#: What is kept of the `spec` of each kind that the lab can run.
_SPECS: Mapping[str, Mapping[str, Any]] = {
    "Deployment": _WORKLOAD,
    "DaemonSet": _WORKLOAD,
    "StatefulSet": {
        **_WORKLOAD,
        **dict.fromkeys(("serviceName", "ordinals", "persistentVolumeClaimRetentionPolicy"), _ALL),
        "volumeClaimTemplates": {"metadata": {"name": _ALL}, "spec": _CLAIM},
    },
    "CronJob": {**dict.fromkeys(("schedule", "suspend", "concurrencyPolicy"), _ALL), "jobTemplate": {"spec": {"template": _TEMPLATE}}},
    "Service": {**dict.fromkeys(("type", "selector", "externalTrafficPolicy", "externalName"), _ALL), "ports": _PORT},
    "Ingress": {"rules": {"host": _ALL, "http": {"paths": {"path": _TEXT, "pathType": _ALL, "backend": _ALL}}}, "tls": _ALL},
    "IngressRoute": {
        "entryPoints": _ALL,
        "routes": {"kind": _ALL, "match": _TEXT, "services": {"name": _ALL, "port": _ALL, "kind": _ALL}, "middlewares": _ALL},
        "tls": {"secretName": _ALL},
    },
    "Middleware": dict.fromkeys(("addPrefix", "stripPrefix", "stripPrefixRegex", "replacePath", "replacePathRegex"), _ALL),
    "PodDisruptionBudget": dict.fromkeys(("selector", "minAvailable", "maxUnavailable"), _ALL),
    CLAIM: _CLAIM,
    **{kind: {} for kind in ("ConfigMap", "Secret", "ServiceAccount")},
}
_OF_TRAEFIK = ("IngressRoute", "Middleware")
#: Annotations that change how an app is moved.
_ANNOTATIONS = (
    "argocd.argoproj.io/sync-options",
    "nginx.ingress.kubernetes.io/rewrite-target",
    "traefik.ingress.kubernetes.io/router.middlewares",
)
#: The lab sets these labels itself, for its own GitOps objects.
_OF_DEPLOYERS = ("kustomize.toolkit.fluxcd.io/", "helm.toolkit.fluxcd.io/", "argocd.argoproj.io/")
_PROVISIONED = "pv.kubernetes.io/provisioned-by"


def class_of(mount: Mount, volume: Object) -> str:
    """The class of a claim in the lab; "" for a share that was made by hand. Whatever is copied is on the disk of a node."""
    if mount.way == REMOUNT:
        return NFS_CLASS if mount.storage == NFS and _PROVISIONED in annotations_of(volume) else ""
    return CEPH_CLASS if mount.way == REBIND else LOCAL_CLASS


class SimulatedObjects:
    """Makes the manifests for the lab. `mounts`: by name. `ingress`: the controller of the simulated K3s."""

    def __init__(self, assignment: Assignment, mounts: Mapping[str, Mount], ingress: str) -> None:
        self._assignment, self._mounts, self._ingress = assignment, mounts, ingress

    def has_kind(self, kind: str) -> bool:
        return kind in _SPECS and (kind not in _OF_TRAEFIK or self._ingress == "traefik")

    def class_of(self, claim: ObjectKey) -> str:
        return class_of(self._mounts[f"{claim.namespace}/{claim.name}"], volume_of(self._assignment, claim))

    def manifest(self, key: ObjectKey, app: str) -> Manifest:
        """An object of a kind that the lab has."""
        real = self._assignment.objects[key]
        labels = {label: value for label, value in labels_of(real).items() if not label.startswith(_OF_DEPLOYERS)}
        annotations = {name: hide(value) for name, value in annotations_of(real).items() if name in _ANNOTATIONS}
        metadata = {"name": key.name, "namespace": key.namespace, "labels": labels, **({"annotations": annotations} if annotations else {})}
        out: Manifest = {"apiVersion": real["apiVersion"], "kind": key.kind, "metadata": metadata}
        if _SPECS[key.kind]:
            out["spec"] = _kept(real.get("spec") or {}, _SPECS[key.kind])
        if key.kind in WORKLOADS:
            self._complete_workload(key, out, app)
        elif key.kind == CLAIM:
            self._complete_claim(key, out["spec"])
            out["spec"] |= {} if self.class_of(key) else {"volumeName": _volume_name(key)}
        elif key.kind == "Ingress":
            out["spec"]["ingressClassName"] = self._ingress.removeprefix("ingress-")
        elif key.kind == "Service" and value_at(real, "spec.clusterIP") == "None":
            out["spec"]["clusterIP"] = "None"
        return out

    def volumes(self, claim: ObjectKey) -> Iterator[Manifest]:
        """The PersistentVolume of a claim, if no provisioner of the lab creates it. Every share is one of NFS there."""
        if not self.class_of(claim):
            real = volume_of(self._assignment, claim)
            server, _, path = share_of(real).partition(":")
            spec = {
                "accessModes": value_at(real, "spec.accessModes"),
                "capacity": {"storage": _size(value_at(real, "spec.capacity.storage"))},
                "storageClassName": "",
                "persistentVolumeReclaimPolicy": "Retain",
                "nfs": {"server": server, "path": path},
            }
            yield {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": _volume_name(claim)}, "spec": spec}

    def _complete_claim(self, claim: ObjectKey, spec: Manifest) -> None:
        spec["storageClassName"] = self.class_of(claim)
        spec["resources"] = {"requests": {"storage": _size(value_at(spec, "resources.requests.storage"))}}
        if spec["storageClassName"] == LOCAL_CLASS:
            spec["accessModes"] = ["ReadWriteOnce"]

    def _complete_workload(self, key: ObjectKey, workload: Manifest, app: str) -> None:
        template, companions = value_at(workload, WORKLOADS[key.kind].template), self._assignment.companions_of(key)
        for metadata in (workload["metadata"], template.setdefault("metadata", {})):
            metadata["labels"] = {**metadata.get("labels", {}), APP: app}
        pods = template["spec"]
        for volume in pods.get("volumes", ()):
            volume.update({"emptyDir": {}} if set(volume) == {"name"} else {})
        for container in (*pods["containers"], *pods.get("initContainers", ())):
            container["env"] = [variable for variable in container.get("env", ()) if "valueFrom" in variable]
        first, called = pods["containers"][0], sorted(self._assignment.calls_of(key))
        first["env"] += [{"name": f"CALLS_{n}", "value": f"{service.name}.{service.namespace}.svc"} for n, service in enumerate(called)]
        # A real container also listens on ports that it does not declare.
        declared = {port["containerPort"] for container in pods["containers"] for port in container.get("ports", ())}
        offered = (
            port for service in companions if service.kind == "Service" for port in value_at(self._assignment.objects[service], "spec.ports") or ()
        )
        used = {number for port in offered if isinstance(number := port.get("targetPort", port["port"]), int)}
        first["ports"] = [*first.get("ports", ()), *({"containerPort": number} for number in sorted(used - declared))]
        for claims in workload["spec"].get("volumeClaimTemplates", ()):
            prefix = f"{claims['metadata']['name']}-{key.name}-"
            for claim in sorted(companion for companion in companions if companion.kind == CLAIM and companion.name.startswith(prefix))[:1]:
                self._complete_claim(claim, claims["spec"])


def _volume_name(claim: ObjectKey) -> str:
    return f"{claim.namespace}.{claim.name}"


def _size(text: Any) -> str:
    """The lab knows only binary units."""
    return str(text) if re.fullmatch(r"\d+[KMGT]i", str(text)) else str(int(quantity(str(text or 0))))


def _kept(value: Any, shape: Any) -> Any:
    """A copy of the parts of a value that a shape names."""
    if isinstance(value, list):
        return [_kept(item, shape) for item in value]
    if not isinstance(value, Mapping):
        return hide(value) if shape is _TEXT else value
    if shape is _ALL:
        return {field: _kept(item, _ALL) for field, item in value.items()}
    return {field: _kept(value[field], inner) for field, inner in shape.items() if value.get(field) is not None}
