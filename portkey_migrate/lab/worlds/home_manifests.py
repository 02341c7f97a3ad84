"""The manifests of an app in a home without a common chart, as its owner writes them.

Fields of an app in the world's file: `host`, `image`, `port`, `replicas`, `strategy`, `env`, `secret`, `tls`, `route: IngressRoute`, `ingress-class`,
`deployed` (see `worlds/homes.py`), `path` of the readiness probe, and `volume` with `size`, `mount`, `mode`, and either `class` or, for a volume made
by hand, `share` and, if it is not that of the cluster, its `server`. `files` and `bytes` of a volume decide how long a copy takes. `options` are
those of Argo CD for its claim.
Of `answers`, the path `*` stands for all others. `hosts` has more hosts by name, each with `host`, `port` and `users`.
`lan` has ports by name, for a Service with an address of its own. An app with `manifests` has its real objects (`lab/app_facts.py`).
A volume with `folder` is a hostPath without a claim. `node` is the machine of K3s that has a volume. `second-volume` has the keys of `volume`.

Reproduces facts/traefik#entry-points and facts/simplifications#workloads.
"""

import copy

from portkey_migrate.lab.app_facts import Facts
from portkey_migrate.lab.gitops.argocd_sync import OPTIONS
from portkey_migrate.lab.initial_objects import workload_spec
from portkey_migrate.lab.objects.store import Object


def manifests(app: str, values: Facts, server: str = "") -> list[Object]:
    """Namespace, claim, Deployment, Service and route. Secrets are created beside them. `server`: that of a volume with a `share`."""
    if "manifests" in values:
        return copy.deepcopy(list(values["manifests"]))
    metadata, labels, volume = {"name": app, "namespace": app}, {"app": app}, values.get("volume")
    out: list[Object] = [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": app}}]
    own_ports = [{"name": name, "port": port, "protocol": "TCP"} for name, port in values.get("lan", {}).items()]
    container: Object = {
        "name": app,
        "image": values["image"],
        "ports": [
            {"name": "http", "containerPort": values["port"], "protocol": "TCP"},
            *({"name": one["name"], "containerPort": one["port"], "protocol": "TCP"} for one in own_ports),
        ],
        "readinessProbe": {"httpGet": {"path": values.get("path", "/healthz"), "port": "http"}},
    }
    if values.get("env"):
        container["env"] = [{"name": name, "value": value} for name, value in values["env"].items()]
    pod: Object = {"containers": [container]}
    if values.get("secret"):
        container["envFrom"] = [{"secretRef": {"name": f"{app}-secret"}}]
    for name, claim, facts in (("data", app, volume), ("second", f"{app}-second", values.get("second-volume"))):
        if facts:
            if facts.get("folder"):
                source: Object = {"hostPath": {"path": facts["folder"], "type": "Directory"}}
            else:
                out += _volume({**metadata, "name": claim}, facts, server)
                source = {"persistentVolumeClaim": {"claimName": claim}}
            container.setdefault("volumeMounts", []).append({"name": name, "mountPath": facts["mount"]})
            pod.setdefault("volumes", []).append({"name": name, **source})
    strategy = {"strategy": {"type": values["strategy"]}} if values.get("strategy") else {}
    workload = workload_spec(labels, pod, replicas=values.get("replicas", 1), **strategy)
    out.append({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {**metadata, "labels": labels}, "spec": workload})
    ports = [{"name": "http", "port": 80, "targetPort": "http", "protocol": "TCP"}]
    out.append({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {"selector": labels, "ports": ports}})
    if own_ports:
        spec = {"type": "LoadBalancer", "selector": labels, "ports": own_ports}
        out.append({"apiVersion": "v1", "kind": "Service", "metadata": {**metadata, "name": f"{app}-lan"}, "spec": spec})
    return [*out, route(app, values)] if values.get("host") else out


def _volume(metadata: Object, volume: Facts, server: str) -> list[Object]:
    """A claim, and its volume if that was made by hand."""
    name, modes = metadata["name"], {"accessModes": [volume.get("mode", "ReadWriteOnce")], "storageClassName": volume.get("class", "")}
    claim: Object = {**modes, "resources": {"requests": {"storage": volume["size"]}}}
    annotations = {"annotations": {OPTIONS: volume["options"]}} if volume.get("options") else {}
    out: list[Object] = []
    if volume.get("share"):
        source = {
            "capacity": {"storage": volume["size"]},
            "nfs": {"server": volume.get("server", server), "path": volume["share"]},
            "persistentVolumeReclaimPolicy": "Retain",
        }
        out.append({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": {**modes, **source}})
        claim["volumeName"] = name
    return [*out, {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {**metadata, **annotations}, "spec": claim}]


def route(app: str, values: Facts) -> Object:
    """An IngressRoute of Traefik, or an Ingress of the class that the world's file names. It serves all hosts of the app."""
    metadata, hosts = {"name": app, "namespace": app}, [values["host"], *(one["host"] for one in values.get("hosts", {}).values())]
    if values.get("route") == "IngressRoute":
        rule = {"kind": "Rule", "match": " || ".join(f"Host(`{host}`)" for host in hosts), "services": [{"name": app, "port": "http"}]}
        entry_point = "websecure" if values.get("tls") else "web"
        spec: Object = {"entryPoints": [entry_point], "routes": [rule], **({"tls": {"secretName": f"{app}-tls"}} if values.get("tls") else {})}
        return {"apiVersion": "traefik.io/v1alpha1", "kind": "IngressRoute", "metadata": metadata, "spec": spec}
    backend = {"service": {"name": app, "port": {"name": "http"}}}
    spec = {"rules": [{"host": host, "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}} for host in hosts]}
    if values.get("tls"):
        spec["tls"] = [{"hosts": hosts, "secretName": f"{app}-tls"}]
    spec["ingressClassName"] = values.get("ingress-class", "traefik")
    return {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec}


def by_helm(release: str, obj: Object) -> Object:
    """An object as Helm creates it, in the namespace of its release."""
    metadata = obj["metadata"]
    labels = {**metadata.get("labels", {}), "app.kubernetes.io/managed-by": "Helm"}
    annotations = {**metadata.get("annotations", {}), "meta.helm.sh/release-name": release, "meta.helm.sh/release-namespace": metadata["namespace"]}
    return {**obj, "metadata": {**metadata, "labels": labels, "annotations": annotations}}
