"""Describes one app of a home for the lab, with the fields that `lab/home_manifests.py` lists."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any

from portkey_migrate.discovery.workloads import Workload, claims_of, selects
from portkey_migrate.inspection.apps import Claim, Entrance, FoundApp
from portkey_migrate.inspection.home import Home
from portkey_migrate.inspection.products import LOCAL_PATH, LONGHORN, NFS
from portkey_migrate.model import value_at
from portkey_migrate.systems.names import CEPH_RBD
from portkey_migrate.systems.placement import quantity
from portkey_migrate.systems.workloads import BUILT_IN

_OPTIONS = "argocd.argoproj.io/sync-options"
_KUSTOMIZATION, _RELEASE = "kustomize.toolkit.fluxcd.io/name", "helm.toolkit.fluxcd.io/name"
_HTTP = 8080  # for a container that names no port
#: Storage → the class of its volumes in the lab. Longhorn has volumes that only K3s can use, as local-path does.
CLASSES = {LOCAL_PATH: "local-path", LONGHORN: "local-path", NFS: "nfs-client", CEPH_RBD: "ceph-block"}


class NotSimulated(Exception):
    """Why an app is left out."""


@dataclass
class SimulatedApp:
    facts: dict[str, Any]
    calls: Collection[str] = ()
    storage: str = ""  # of its volume
    simplified: list[str] = field(default_factory=list)

    def call(self, apps: Collection[str]) -> None:
        """Adds the calls to other apps that are simulated."""
        names = [f"{name}.{name}.svc.cluster.local" for name in self.calls if name in apps]
        if names:
            self.facts["env"] = {f"URL_{n}": f"http://{name}/" for n, name in enumerate(names, 1)}
            self.facts["calls"] = [{"to": f"{name}:80"} for name in names]


def simulate(app: FoundApp, home: Home) -> SimulatedApp:
    """Raises `NotSimulated` if a simplified app would behave differently during its move."""
    workload = _main_workload(app, home)
    entrance = _entrances(app)[0]
    container = _container(workload)
    port, path = _port(container), str(entrance.path)
    out = SimulatedApp({"host": entrance.name, "image": str(container.get("image", "")), "port": port, "path": path}, app.calls)
    out.facts["replicas"] = workload.member.replicas if workload.kind == "Deployment" else 1
    if workload.kind == "StatefulSet" or value_at(workload.object, "spec.strategy.type") == "Recreate":
        out.facts["strategy"] = "Recreate"
    out.facts |= _route(workload.namespace, entrance.name, home)
    out.facts["deployed"] = _deployed(app.name, workload, home)
    if any("secretRef" in str(one) or "secretKeyRef" in str(one) for key in ("envFrom", "env") for one in container.get(key) or []):
        out.facts["secret"] = ["VALUE"]
    claims = [claim for claim in app.claims if claim.name in claims_of(workload)]
    if claims:
        out.storage, out.facts["volume"] = claims[0].storage, _volume(claims[0], workload, home)
    out.facts["answers"] = {"*": f"<title>{app.name}</title>"}
    plain = out.facts.get("route") == "IngressRoute" and not out.facts.get("tls")
    out.facts["users"] = {"period": 1.0, "path": path, **({"writes": True} if claims else {}), **({"port": 80} if plain else {})}
    left_out = [f"{one.kind} {one.name}" for one in app.workloads if (one.kind, one.name) != (workload.kind, workload.name)]
    left_out += [f"volume {one.name}" for one in claims[1:]] + [f"host {one.name}" for one in app.hosts if one is not entrance]
    left_out += ["its node selector"] if app.nodes else []
    out.simplified += [f"{app.name} is simulated without {', '.join(left_out)}."] if left_out else []
    out.simplified += [f"{app.name} is simulated as a Deployment with one Pod, not as a StatefulSet."] if workload.kind == "StatefulSet" else []
    return out


def _main_workload(app: FoundApp, home: Home) -> Workload:
    """The workload behind the first host name. All data of the app must belong to it."""
    if app.select or any(one.kind not in BUILT_IN for one in app.workloads):
        raise NotSimulated("it does not have a namespace of its own name, or an operator runs it")
    if home.proposals[app.name].method == "singleton":
        raise NotSimulated(f"only one cluster may run it: {home.proposals[app.name].reason}")
    workloads = [Workload(key.kind, key.namespace, home.assignment.objects[key]) for key in app.workloads]
    if app.folders or (app.shares and not app.claims):
        raise NotSimulated("its Pods mount a folder without a volume claim")
    if home.proposals[app.name].method == "database":
        raise NotSimulated("its database is moved with a dump")
    if not _entrances(app):
        raise NotSimulated("no host name leads to it, or it does not speak HTTP")
    with_data = [one for one in workloads if list(claims_of(one))]
    if len(with_data) > 1:
        raise NotSimulated(f"several of its workloads have data: {', '.join(one.name for one in with_data)}")
    services = home.source.list("source", "Service", app.namespaces[0])
    served = [one for one in workloads if one.kind != "CronJob" and any(selects(service, one) for service in services)]
    if with_data and with_data[0] not in served:
        raise NotSimulated(f"the workload with its data, {with_data[0].name}, serves no requests")
    if not served:
        raise NotSimulated("no Service leads to it")
    if not (with_data or served)[0].member.replicas:
        raise NotSimulated("it has 0 replicas")
    return (with_data or served)[0]


def _entrances(app: FoundApp) -> list[Entrance]:
    return [one for one in app.hosts if one.path is not None and "*" not in one.name]


def _container(workload: Workload) -> Mapping[str, Any]:
    """The container that serves requests: the first one with a port."""
    every = workload.pods.get("containers") or [{}]
    found: Mapping[str, Any] = next((one for one in every if one.get("ports")), every[0])
    return found


def _port(container: Mapping[str, Any]) -> int:
    ports = {one.get("name"): int(one["containerPort"]) for one in container.get("ports") or []}
    probed = value_at(container, "readinessProbe.httpGet.port")
    return ports.get(probed) or (probed if isinstance(probed, int) else next(iter(ports.values()), _HTTP))


def _route(namespace: str, host: str, home: Home) -> dict[str, Any]:
    """The kind of the route, and whether it has a certificate of its own."""
    for one in home.source.list("source", "IngressRoute", namespace):
        if any(f"`{host}`" in str(route.get("match", "")) for route in value_at(one, "spec.routes") or []):
            return {"route": "IngressRoute", **({"tls": True} if value_at(one, "spec.tls.secretName") else {})}
    ingresses = home.source.list("source", "Ingress", namespace)
    tls = any(host in (entry.get("hosts") or ()) and entry.get("secretName") for one in ingresses for entry in value_at(one, "spec.tls") or [])
    return {"ingress-class": "traefik" if home.products[0].ingress == "traefik" else "nginx", **({"tls": True} if tls else {})}


def _deployed(app: str, workload: Workload, home: Home) -> str:
    meta = workload.object["metadata"]
    labels, annotations = meta.get("labels") or {}, meta.get("annotations") or {}
    releases = [one["metadata"] for one in home.source.all("HelmRelease") if one["metadata"]["name"] == labels.get(_RELEASE)]
    for name in dict.fromkeys((one.get("labels") or {}).get(_KUSTOMIZATION) for one in (meta, *releases)):
        deployed = (one["metadata"] for one in home.source.all(*BUILT_IN, "HelmRelease"))
        if name and len({one["namespace"] for one in deployed if (one.get("labels") or {}).get(_KUSTOMIZATION) == name}) > 1:
            raise NotSimulated(f"the Kustomization {name} also deploys other apps")
    if any(one["metadata"]["name"] == app for one in home.source.all("Application")):
        return "argocd"
    if _KUSTOMIZATION in labels:
        return "flux"
    return "helm-release" if _RELEASE in labels else "helm" if "meta.helm.sh/release-name" in annotations else "by-hand"


def _volume(claim: Claim, workload: Workload, home: Home) -> dict[str, Any]:
    if claim.storage not in CLASSES:
        raise NotSimulated(f"the lab has no volumes on {claim.storage}")
    volumes = {value_at(one, "spec.claimRef.name"): one for one in home.source.all("PersistentVolume") if _is_of(one, claim.namespace)}
    volume = volumes[claim.name]
    made_by_hand = claim.storage == NFS and "pv.kubernetes.io/provisioned-by" not in (volume["metadata"].get("annotations") or {})
    place = value_at(volume, "spec.nfs") or value_at(volume, "spec.csi.volumeAttributes") or {}
    mounts = [one for container in workload.pods.get("containers") or [] for one in container.get("volumeMounts") or []]
    names = {one["name"] for one in workload.pods.get("volumes") or [] if value_at(one, "persistentVolumeClaim.claimName") == claim.name}
    names |= {one["metadata"]["name"] for one in value_at(workload.object, "spec.volumeClaimTemplates") or []}
    claims = home.source.list("source", "PersistentVolumeClaim", claim.namespace)
    annotations = next((one["metadata"].get("annotations") or {} for one in claims if one["metadata"]["name"] == claim.name), {})
    return {
        "size": claim.size,
        "bytes": int(quantity(claim.size)),
        **({"options": annotations[_OPTIONS]} if _OPTIONS in annotations else {}),
        **({"share": place.get("path") or place.get("share"), "server": place.get("server")} if made_by_hand else {"class": CLASSES[claim.storage]}),
        "mount": next((str(one["mountPath"]) for one in mounts if one["name"] in names), "/data"),
        "mode": next(iter(value_at(volume, "spec.accessModes") or []), "ReadWriteOnce"),
    }


def _is_of(volume: Mapping[str, Any], namespace: str) -> bool:
    return bool(value_at(volume, "spec.claimRef.namespace") == namespace)
