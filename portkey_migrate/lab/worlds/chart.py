"""Renders an app's values as the chart app-template does.

Reproduces facts/argo-cd#self-heal, facts/simplifications#argo-cd, facts/volsync#claims-that-fill-themselves and
facts/kubernetes#claims-of-a-statefulset.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any

from portkey_migrate.lab import app_facts
from portkey_migrate.lab.app_facts import CONTROLLER, Entrance, Facts, volumes
from portkey_migrate.lab.initial_objects import as_rendered
from portkey_migrate.lab.objects.store import Object

_INSTANCE = "app.kubernetes.io/instance"


def render(app: str, values: Facts, image: Callable[[str], str] = str) -> list[Object]:
    """The objects of an app's folder; Secrets are not in Git. The chart always writes `replicas: 1` (facts/argo-cd#self-heal).

    `image`: how an image is written.
    """
    labels = {"app.kubernetes.io/name": app, _INSTANCE: app}
    out: list[Object] = []
    for name, part in app_facts.parts(app, values).items():
        own = {CONTROLLER: name} if "parts" in values else {}
        out += _part(name, part, image, {"name": name, "namespace": app, "labels": {**labels, **own}})
    return out + [as_rendered(_with_images(obj, image), labels, app) for obj in values.get("objects", ())]  # as they are written in the chart


def _with_images(value: Any, image: Callable[[str], str]) -> Any:
    """A manifest with its images written in that way."""
    if isinstance(value, Mapping):
        return {key: image(one) if key == "image" and isinstance(one, str) else _with_images(one, image) for key, one in value.items()}
    return [_with_images(one, image) for one in value] if isinstance(value, list) else value


def _part(name: str, part: Facts, image: Callable[[str], str], metadata: Object) -> list[Object]:
    """ConfigMap, Services, the workload, its data and its Ingresses."""
    out: list[Object] = []
    if part.get("config"):
        out.append({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {**metadata, "name": f"{name}-config"}, "data": dict(part["config"])})
    out += _services(name, part, metadata)
    out.append(_workload(name, part, _containers(name, part, image), metadata))
    out += data_objects(metadata["namespace"], part, metadata)
    out += [_ingress(one, part, metadata) for one in app_facts.entrances(name, part)]
    return out


def _services(name: str, part: Facts, metadata: Object) -> Iterator[Object]:
    """One for the workload's own ports, and one for each additional host."""
    ports = {part.get("port-name", "http"): part["port"]} if part.get("port") else {}
    services = {name: {**ports, **part.get("ports", {})}}
    services |= {f"{name}-{suffix}": {"http": one["port"]} for suffix, one in part.get("hosts", {}).items()}
    for service, numbers in services.items():
        if numbers:
            spec = {"ports": [{"name": port, "port": number, "protocol": "TCP", "targetPort": number} for port, number in numbers.items()]}
            yield {"apiVersion": "v1", "kind": "Service", "metadata": {**metadata, "name": service}, "spec": {**spec, "selector": metadata["labels"]}}


def _containers(name: str, part: Facts, image: Callable[[str], str]) -> list[Object]:
    """`main`, and the other ones that the world's file lists."""
    out = [_main_container(name, part, image)]
    for other, values in part.get("containers", {}).items():
        ports = [{"name": other, "containerPort": values["port"], "protocol": "TCP"}] if values.get("port") else []
        out.append({"name": other, "image": image(values["image"]), **({"ports": ports} if ports else {})})
    return [{**one, **({"volumeMounts": found} if (found := mounts(part, one["name"])) else {})} for one in out]


def _main_container(name: str, part: Facts, image: Callable[[str], str]) -> Object:
    sources = [{"configMapRef": {"name": f"{name}-config"}}] if part.get("config") else []
    sources += [{"secretRef": {"name": f"{name}-secret"}}] if part.get("secret") else []
    optional: Object = {
        "args": part.get("args"),
        "env": [{"name": key, "value": value} for key, value in part.get("env", {}).items()],
        "envFrom": sources,
        "resources": {"requests": dict(part["requests"])} if part.get("requests") else None,
        "securityContext": {"privileged": True} if part.get("privileged") else None,
    }
    main: Object = {"name": "main", "image": image(part["image"]), **{key: value for key, value in optional.items() if value}}
    if part.get("port"):
        ports = {part.get("port-name", "http"): part["port"], **part.get("ports", {})}
        main["ports"] = [{"name": port, "containerPort": number, "protocol": "TCP"} for port, number in ports.items()]
        probe = {"httpGet": {"path": part.get("users", {}).get("path", "/"), "port": part["port"]}}
        main["readinessProbe"] = probe if "http" in ports else {"tcpSocket": {"port": part["port"]}}
    return main


def _workload(name: str, part: Facts, containers: list[Object], metadata: Object) -> Object:
    """A Deployment, unless `kind` says otherwise."""
    kind, labels, volumes = part.get("kind", "Deployment"), metadata["labels"], pod_volumes(part)
    pod: Object = {"automountServiceAccountToken": bool(part.get("reads-api")), "containers": containers}
    if volumes:
        pod["volumes"] = volumes
    if part.get("node-selector"):
        pod["nodeSelector"] = dict(part["node-selector"])
    template = {"metadata": {"labels": labels}, "spec": pod}
    if kind in ("CronJob", "Job"):
        job = {"spec": {"template": {**template, "spec": {**pod, "restartPolicy": "Never"}}}}
        if kind == "Job":
            return {"apiVersion": "batch/v1", "kind": kind, "metadata": metadata, **job}
        spec: Object = {"schedule": part["schedule"], "concurrencyPolicy": "Forbid", "suspend": False, "jobTemplate": job}
        return {"apiVersion": "batch/v1", "kind": kind, "metadata": metadata, "spec": spec}
    spec = {"replicas": part.get("replicas", 1), "selector": {"matchLabels": labels}, "template": template}
    if part.get("strategy"):
        spec["strategy"] = {"type": part["strategy"]}
    if kind == "StatefulSet":
        spec |= {"serviceName": name, "volumeClaimTemplates": templates(part)}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": metadata, "spec": spec}


def _ingress(entrance: Entrance, part: Facts, metadata: Object) -> Object:
    backend = {"service": {"name": entrance.name, "port": {"number": entrance.port}}}
    rule = {"host": entrance.host, "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}
    annotations = {"external-dns.alpha.kubernetes.io/target": "portkey"} if part.get("public") else {}
    if part.get("https"):
        annotations["nginx.ingress.kubernetes.io/backend-protocol"] = "HTTPS"
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "Ingress",
        "metadata": {**metadata, "name": entrance.name, **({"annotations": annotations} if annotations else {})},
        "spec": {"ingressClassName": "nginx", "rules": [rule], "tls": [{"hosts": [entrance.host], "secretName": f"{entrance.name}-tls"}]},
    }


def is_part_of(obj: Mapping[str, Any], app: str) -> bool:
    """Whether an object is from the app's chart or manifests. Others can be in its namespace too."""
    labels = obj["metadata"].get("labels") or {}
    return bool(labels.get(app_facts.APP, labels.get(_INSTANCE, labels.get("app"))) == app) and not app_facts.is_relay(obj)


# ---- volumes ----
# The volumes of a workload, as the chart app-template renders them, and the objects for its backups.
# A volume in a world's file is one of these, each with `mount` and, unless it is for the container `main`, with `container`: `claim` (a claim on
# Ceph), `template` (a claim for each Pod of a StatefulSet), `nfs` (a folder of the NFS server, with `claim` through a volume that exists already),
# `shares` (the claim of another workload of the folder), or `host-path`.

NFS_SERVER = "192.168.0.41"


def _named(part: Facts) -> Iterator[tuple[str, Facts]]:
    """The volumes with their names in the Pod. The first one is called `data`."""
    for n, volume in enumerate(volumes(part)):
        yield volume.get("template") or ("data" if n == 0 else f"data-{n + 1}"), volume


def mounts(part: Facts, container: str) -> list[Object]:
    return [
        {"name": name, "mountPath": volume["mount"], **({"readOnly": True} if volume.get("read-only") else {})}
        for name, volume in _named(part)
        if volume.get("container", "main") == container
    ]


def pod_volumes(part: Facts) -> list[Object]:
    """All volumes except those from claim templates."""
    out: list[Object] = []
    for name, volume in _named(part):
        if "claim" in volume or "shares" in volume:
            out.append({"name": name, "persistentVolumeClaim": {"claimName": volume.get("claim") or volume["shares"]}})
        elif "nfs" in volume:
            source = {"server": NFS_SERVER, "path": volume["nfs"], **({"readOnly": True} if volume.get("read-only") else {})}
            out.append({"name": name, "nfs": source})
        elif "host-path" in volume:
            out.append({"name": name, "hostPath": {"path": volume["host-path"]}})
    return out


def templates(part: Facts) -> list[Object]:
    return [{"metadata": {"name": name}, "spec": _claim_spec(volume)} for name, volume in _named(part) if "template" in volume]


def _claim_spec(volume: Facts) -> Object:
    return {"accessModes": ["ReadWriteOnce"], "storageClassName": volume["class"], "resources": {"requests": {"storage": volume["size"]}}}


def _claim_metadata(volume: Facts, metadata: Object) -> Object:
    options = {"argocd.argoproj.io/sync-options": volume["options"]} if volume.get("options") else {}
    return {**metadata, "name": volume["claim"], **({"annotations": options} if options else {})}


def _nfs_claim(volume: Facts, metadata: Object) -> list[Object]:
    """A volume on the NFS server that somebody has created by hand, and its claim."""
    modes = {"accessModes": ["ReadWriteMany"], "storageClassName": ""}
    name, nfs = volume["claim"], {"server": NFS_SERVER, "path": volume["nfs"]}
    spec = {**modes, "capacity": {"storage": volume["size"]}, "nfs": nfs, "persistentVolumeReclaimPolicy": "Retain"}
    claim = {**modes, "volumeName": name, "resources": {"requests": {"storage": volume["size"]}}}
    return [
        {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name, "labels": metadata["labels"]}, "spec": spec},
        {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": _claim_metadata(volume, metadata), "spec": claim},
    ]


def data_objects(app: str, values: Facts, metadata: Object) -> list[Object]:
    """The additional objects of an app with data: its claims, its disruption budget, and three objects of VolSync (charts-common)."""
    out: list[Object] = []
    volume, backup, restore = values.get("volume"), values.get("backup"), values.get("restore")
    for one in volumes(values):
        if "claim" in one and "nfs" in one:
            out += _nfs_claim(one, metadata)
        elif "claim" in one:
            spec = _claim_spec(one)
            if backup and one is volume:  # the chart writes it even without a ReplicationDestination (facts/volsync#claims-that-fill-themselves)
                spec["dataSourceRef"] = {"apiGroup": "volsync.backube", "kind": "ReplicationDestination", "name": f"{one['claim']}-dst"}
            out.append({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": _claim_metadata(one, metadata), "spec": spec})
    if values.get("budget"):
        spec = {**values["budget"], "selector": {"matchLabels": metadata["labels"]}}
        out.append({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": metadata, "spec": spec})
    if not volume or not backup:
        return out
    secret, claim = f"{app}-volsync-secret", volume["claim"]
    # Equal values give an equal path: two clusters that render the same folder use the same repository (facts/volsync#one-writer-per-repository).
    template = {"data": {"RESTIC_REPOSITORY": "{{ .root }}" + backup["repository"], "RESTIC_PASSWORD": "{{ .password }}"}}
    data = [{"secretKey": key, "remoteRef": {"key": f"restic-{key}"}} for key in ("root", "password")]
    spec = {"secretStoreRef": {"kind": "ClusterSecretStore", "name": "global"}, "target": {"name": secret, "template": template}, "data": data}
    out.append({"apiVersion": "external-secrets.io/v1", "kind": "ExternalSecret", "metadata": {**metadata, "name": secret}, "spec": spec})
    copy = {"copyMethod": "Snapshot", "repository": secret, "storageClassName": volume["class"], "volumeSnapshotClassName": "ceph-block"}
    restic = {**copy, "pruneIntervalDays": 7, **({"retain": dict(backup["retain"])} if backup.get("retain") else {})}
    spec = {"sourcePVC": claim, "trigger": {"schedule": backup["schedule"]}, "restic": restic}
    out.append({"apiVersion": "volsync.backube/v1alpha1", "kind": "ReplicationSource", "metadata": {**metadata, "name": claim}, "spec": spec})
    if restore:
        restic = {**copy, "capacity": restore["capacity"], "accessModes": ["ReadWriteOnce"]}
        spec = {"trigger": {"manual": "restore-once"}, "restic": restic}
        object_metadata = {**metadata, "name": f"{claim}-dst"}
        out.append({"apiVersion": "volsync.backube/v1alpha1", "kind": "ReplicationDestination", "metadata": object_metadata, "spec": spec})
    return out
