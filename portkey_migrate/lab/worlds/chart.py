"""Renders an app's values as the chart app-template does.

Reproduces facts/argo-cd#self-heal and facts/simplifications#argo-cd.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Any

from portkey_migrate.lab import app_facts
from portkey_migrate.lab.app_facts import CONTROLLER, Entrance
from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.worlds.chart_volumes import data_objects, mounts, pod_volumes, templates

Object = dict[str, Any]
Facts = Mapping[str, Any]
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
    for obj in values.get("objects", ()):  # as they are written in the chart
        metadata = {**obj["metadata"], "labels": {**labels, **obj["metadata"].get("labels", {})}}
        if KINDS[obj["kind"]].namespaced:
            metadata.setdefault("namespace", app)
        out.append({**_with_images(obj, image), "metadata": metadata})
    return out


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
