"""Lists the objects of a cluster, with one call for each kind, and keeps only the fields named here.

Nothing that could be secret is kept: no Secrets, and of ConfigMaps, environment variables and arguments only the Services that they name. So all
code that works with the contents, and the file that is written, cannot contain a secret.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from portkey_migrate.errors import NotServed, Unreachable
from portkey_migrate.model import value_at
from portkey_migrate.plan.secrets import HIDDEN, hide
from portkey_migrate.ports import System
from portkey_migrate.systems.kube.kinds import kind_of

Object = Mapping[str, Any]

#: A host name in a URL, a host name with a port, or a whole text that is a name.
_HOST = re.compile(r"(?:(?<=://)(?:[^/@\s]*@)?|(?<![\w.:/@-]))([a-z0-9][a-z0-9.-]*)(:\d+)?(?![\w.-])", re.IGNORECASE)
_ALL = object()  # keeps a value as it is
_PLACE_OF_DATA = object()  # keeps a place, which is never a secret although a long path can look like one
_CALLS = object()  # keeps only the names of Services
_OTHERS = "*"  # as a key: only the names of all other keys are kept

_PROBE = {"httpGet": {"path": _ALL, "port": _ALL, "scheme": _ALL}, "tcpSocket": _ALL}
_CONTAINER = {
    **dict.fromkeys(("name", "image", "ports", "envFrom", "volumeMounts", "volumeDevices", "resources", "restartPolicy"), _ALL),
    "securityContext": {"privileged": _ALL, "runAsUser": _ALL},
    "env": {"name": _ALL, "value": _CALLS, "valueFrom": _ALL},
    "command": _CALLS,
    "args": _CALLS,
    "readinessProbe": _PROBE,
}
_VOLUME = {
    **dict.fromkeys(("name", "persistentVolumeClaim"), _ALL),
    **dict.fromkeys(("nfs", "hostPath"), _PLACE_OF_DATA),
    "emptyDir": {},
    "configMap": {"name": _ALL},
    "secret": {"secretName": _ALL, "optional": _ALL},
    "projected": {"sources": {"configMap": {"name": _ALL}, "secret": {"name": _ALL}}},
}
_POD = {
    "containers": _CONTAINER,
    "initContainers": _CONTAINER,
    "volumes": _VOLUME,
    **dict.fromkeys(("nodeSelector", "affinity", "tolerations", "hostNetwork", "imagePullSecrets"), _ALL),
}
_TEMPLATE = {"metadata": {"labels": _ALL}, "spec": _POD}
_WORKLOAD = {"spec": {"replicas": _ALL, "selector": _ALL, "strategy": {"type": _ALL}, "template": _TEMPLATE}}
_RWO_CLAIM = {"metadata": {"name": _ALL}, "spec": {"accessModes": _ALL, "resources": _ALL, "storageClassName": _ALL}}
_PLACE = dict.fromkeys(("pool", "imageName", "server", "share", "subdir"), _PLACE_OF_DATA)  # where a CSI driver keeps a volume

#: A source of an Application. Its inline settings, such as `helm.valuesObject`, can contain secrets.
_GIT_SOURCE = {
    **dict.fromkeys(("repoURL", "path"), _PLACE_OF_DATA),
    **dict.fromkeys(("targetRevision", "chart", "ref"), _ALL),
    "helm": {**dict.fromkeys(("releaseName", "valueFiles", "ignoreMissingValueFiles", "skipCrds", "namespace", "version"), _ALL), _OTHERS: HIDDEN},
    "kustomize": {
        **dict.fromkeys(("namePrefix", "nameSuffix", "namespace", "images", "replicas", "components", "commonLabels", "version"), _ALL),
        _OTHERS: HIDDEN,
    },
    "directory": {**dict.fromkeys(("recurse", "include", "exclude"), _ALL), _OTHERS: HIDDEN},
    _OTHERS: HIDDEN,
}

#: What is kept of each kind, besides a part of its metadata. The order matters: the names of Services are needed to recognize calls.
KINDS: Mapping[str, Mapping[str, Any]] = {
    "Namespace": {},
    "Node": {"spec": {"taints": _ALL}, "status": {"addresses": _ALL, "nodeInfo": _ALL, "allocatable": _ALL, "conditions": {"type": _ALL}}},
    "StorageClass": {"provisioner": _ALL, "reclaimPolicy": _ALL, "volumeBindingMode": _ALL},
    "Service": {"spec": {**dict.fromkeys(("type", "selector", "ports", "clusterIP"), _ALL)}, "status": _ALL},
    "Deployment": _WORKLOAD,
    "DaemonSet": _WORKLOAD,
    "CiliumLoadBalancerIPPool": {"spec": {"blocks": _ALL}},
    "IPAddressPool": {"spec": {"addresses": _ALL}},
    "Kustomization": {
        "spec": {**dict.fromkeys(("path", "sourceRef", "suspend", "prune", "targetNamespace", "dependsOn"), _ALL), "decryption": {"secretRef": _ALL}}
    },
    "Application": {
        "spec": {
            "destination": {"namespace": _ALL},
            "source": _GIT_SOURCE,
            "sources": _GIT_SOURCE,
            "syncPolicy": {"automated": _ALL},
        }
    },
    "StatefulSet": {"spec": {**_WORKLOAD["spec"], "volumeClaimTemplates": _RWO_CLAIM, "ordinals": _ALL}},
    "CronJob": {"spec": {"schedule": _ALL, "suspend": _ALL, "jobTemplate": {"spec": {"template": _TEMPLATE}}}},
    "Job": {},
    "ConfigMap": {"data": _CALLS},
    "Ingress": {"spec": _ALL, "status": _ALL},
    "IngressRoute": {"spec": {"entryPoints": _ALL, "routes": {"match": _ALL, "services": _ALL}, "tls": {"secretName": _ALL}}},
    "PersistentVolume": {
        "spec": {
            **dict.fromkeys(("capacity", "accessModes", "storageClassName", "persistentVolumeReclaimPolicy", "nodeAffinity"), _ALL),
            **dict.fromkeys(("nfs", "local", "hostPath"), _PLACE_OF_DATA),
            "claimRef": {"namespace": _ALL, "name": _ALL},
            "csi": {"driver": _ALL, "volumeAttributes": _PLACE},
        }
    },
    "PersistentVolumeClaim": {
        "spec": dict.fromkeys(("accessModes", "resources", "storageClassName", "volumeName"), _ALL), "status": {"phase": _ALL}
    },
    "ReplicationSource": {"spec": {"sourcePVC": _ALL, "trigger": {"schedule": _ALL}}},
    "HelmRelease": {"spec": {"suspend": _ALL, "targetNamespace": _ALL, "chart": {"spec": {"chart": _ALL, "version": _ALL}}}},
    "HelmChartConfig": {},  # its values can contain secrets
    "MariaDB": {"spec": {"replicas": _ALL, "image": _ALL}},
    "AutoscalingRunnerSet": {"spec": {"minRunners": _ALL, "maxRunners": _ALL}},
    "Alertmanager": {"spec": {"replicas": _ALL, "image": _ALL}},
}  # fmt: skip
#: These are enough to recognize the products of the new cluster, and the apps that it has already.
KINDS_OF_TARGET = (
    "Namespace", "Node", "StorageClass", "Service", "Deployment", "DaemonSet", "CiliumLoadBalancerIPPool", "IPAddressPool", "Kustomization",
    "Application",
)  # fmt: skip
_ANNOTATIONS = (
    "storageclass.kubernetes.io/is-default-class", "meta.helm.sh/release-name", "meta.helm.sh/release-namespace", "objectset.rio.cattle.io/owner-gvk",
    "etcd.k3s.cattle.io/node-name", "pv.kubernetes.io/provisioned-by", "argocd.argoproj.io/sync-options",
)  # fmt: skip


@dataclass(frozen=True)
class Contents:
    """The objects of one cluster. It has the method `list` of a `Context`, so that code for both can be shared."""

    objects: Mapping[str, Sequence[Object]] = field(default_factory=dict)
    unread: tuple[str, ...] = ()  # kinds that the kubeconfig's user may not list

    def list(self, system: str, kind: str, namespace: str = "") -> Sequence[Object]:
        del system
        return [one for one in self.objects.get(kind, ()) if namespace in ("", one["metadata"].get("namespace"))]

    def all(self, *kinds: str) -> Sequence[Object]:
        return [one for kind in kinds for one in self.objects.get(kind, ())]


def read(cluster: System, kinds: Sequence[str] = tuple(KINDS)) -> Contents:
    """Reads a cluster. Kinds that it does not serve are empty."""
    objects, unread, services, served = dict[str, Sequence[Object]](), list[str](), dict[str, set[str]](), _served(cluster)
    for kind in kinds:
        known = kind_of(kind)
        if served and not known.versions and kind != "CiliumLoadBalancerIPPool" and known.argument not in served:
            continue
        try:
            found = cluster.list(kind)[0]
        except NotServed:
            continue
        except Unreachable as error:
            if not error.data.get("status"):
                raise
            unread.append(kind)
            continue
        objects[kind] = [cleaned(kind, one, services) for one in found]
        if kind == "Service":
            for one in found:
                services.setdefault(one["metadata"]["namespace"], set()).add(one["metadata"]["name"])
    return Contents(objects, tuple(unread))


def _served(cluster: System) -> Collection[str]:
    """The namespaced kinds that a cluster serves. A missing one can look like a missing permission. Empty: not known."""
    try:
        found: Mapping[str, Any] = cluster.ask("kinds")["kinds"]
    except Unreachable:
        return ()
    return found


def cleaned(kind: str, thing: Object, services: Mapping[str, set[str]]) -> Object:
    """An object without anything that could be secret. `services`: the names in each namespace."""
    meta = thing["metadata"]
    namespace = str(meta.get("namespace", ""))
    kept: dict[str, Any] = {key: meta[key] for key in ("name", "namespace", "uid", "labels") if meta.get(key)}
    annotations = {key: value for key, value in (meta.get("annotations") or {}).items() if key in _ANNOTATIONS}
    owners = [{"kind": one["kind"], "name": one["name"]} for one in meta.get("ownerReferences") or []]
    kept |= {key: value for key, value in (("annotations", annotations), ("ownerReferences", owners)) if value}
    return {"metadata": kept, **_keep(thing, KINDS[kind], lambda text: called_services(text, namespace, services))}


def _keep(value: Any, shape: Any, calls: Callable[[str], str]) -> Any:
    if isinstance(value, list):
        return [_keep(one, shape, calls) for one in value]
    if shape is _PLACE_OF_DATA:
        return re.sub(r"(?<=://)[^/@]*@", "", value) if isinstance(value, str) else value  # a URL can contain a user and a password
    if shape is _ALL:
        return (
            {key: _keep(one, _ALL, calls) for key, one in value.items()} if isinstance(value, Mapping) else hide(value) if _is_text(value) else value
        )
    if shape is _CALLS:
        return (
            {"calls": " ".join(sorted({name for one in value.values() for name in calls(str(one)).split()}))} if _is_map(value) else calls(str(value))
        )
    if not _is_map(value):
        return {}
    others = {key: shape[_OTHERS] for key, one in value.items() if _OTHERS in shape and key not in shape and one}
    return {key: _keep(value[key], inner, calls) for key, inner in shape.items() if value.get(key) is not None} | others


def _is_text(value: Any) -> bool:
    return isinstance(value, str)


def _is_map(value: Any) -> bool:
    return isinstance(value, Mapping)


def called_services(text: str, namespace: str, services: Mapping[str, set[str]]) -> str:
    """The Services that a text names, each as `NAME.NAMESPACE.svc`. A name without a namespace needs a URL or a port, or must be the whole text."""
    found = []
    for match in _HOST.finditer(text):
        name, _, rest = match[1].lower().partition(".")
        place = rest.partition(".")[0]
        if place and name in services.get(place, ()):
            found.append(f"{name}.{place}.svc{match[2] or ''}")
        elif not rest and name in services.get(namespace, ()) and (match[2] or match[0] == text or text[: match.start(1)].endswith("://")):
            found.append(f"{name}.{namespace}.svc{match[2] or ''}")
    return " ".join(dict.fromkeys(found))


def images(workload: Object) -> list[str]:
    """The images of a workload's containers."""
    path = "spec.jobTemplate.spec.template.spec" if value_at(workload, "spec.jobTemplate") else "spec.template.spec"
    pods = value_at(workload, path) or {}
    return [str(one.get("image", "")) for key in ("containers", "initContainers") for one in pods.get(key) or []] or [
        str(value_at(workload, "spec.image") or "")
    ]
