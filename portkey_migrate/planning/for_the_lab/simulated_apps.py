"""An app as the lab gets it: its objects, and how it is used.

The objects are the real ones, without anything that could be secret, and on the storage that the lab has. Only the fields that are listed here are
kept. Values of environment variables, arguments and the content of ConfigMaps are not among them, except for the policy of external-dns.
"""

import hashlib
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any

from portkey_migrate.apps.local_time.mounts import LOCALTIME
from portkey_migrate.core.cluster.names import ARGOCD, CEPH_RBD, FLUX
from portkey_migrate.core.cluster.workloads import WORKLOADS, claims_of_pods, is_on
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.ways import COPY, REBIND, REMOUNT
from portkey_migrate.core.plan.secrets import hide
from portkey_migrate.data.discovery import Mount, volume_of
from portkey_migrate.inspection.assignment.assignment import AssignedApp, Assignment
from portkey_migrate.inspection.assignment.objects import CLAIM, ObjectMeta
from portkey_migrate.inspection.network.routes import ANY_HOST, entry_points_of, rules_of, tls_of
from portkey_migrate.inspection.nodes.placement import quantity
from portkey_migrate.inspection.storage.nfs import share_of
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.apps import FoundApp
from portkey_migrate.traffic.external_dns import policy_of

# ---- its objects ----

Manifest = dict[str, Any]

#: The label by which the lab knows the app of a workload and its Pods (`lab/app_facts.py`).
APP = "lab.portkey.dev/app"
#: The storage classes of the lab.
LOCAL_CLASS, NFS_CLASS, CEPH_CLASS = "local-path", "nfs-client", "ceph-block"

_ALL = object()  # keeps a value as it is
_TEXT = object()  # keeps a free text, without what looks like a secret
_NAMED = {"name": _ALL, "optional": _ALL}
_CONTAINER = {
    **dict.fromkeys(("name", "image", "ports", "envFrom", "volumeMounts", "restartPolicy"), _ALL),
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
    "CronJob": {**dict.fromkeys(("schedule", "timeZone", "suspend", "concurrencyPolicy"), _ALL), "jobTemplate": {"spec": {"template": _TEMPLATE}}},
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
_ANNOTATIONS = ("argocd.argoproj.io/sync-options", "nginx.ingress.kubernetes.io/rewrite-target")
_MIDDLEWARES = "traefik.ingress.kubernetes.io/router.middlewares"  # an annotation
#: The lab sets these labels itself, for its own GitOps objects.
_OF_DEPLOYERS = ("kustomize.toolkit.fluxcd.io/", "helm.toolkit.fluxcd.io/", "argocd.argoproj.io/")
#: The lab does not replace the Pods of these kinds when their template changes. With digests, a move has no reason to change their images.
_WITHOUT_ROLLOUTS = ("StatefulSet", "DaemonSet")


class SimulatedObjects:
    """Makes the manifests for the lab. `mounts`: by name. `ingress`: the controller of the simulated K3s."""

    def __init__(self, assignment: Assignment, mounts: Mapping[str, Mount], ingress: str) -> None:
        self._assignment, self._mounts, self._ingress = assignment, mounts, ingress

    def has_kind(self, kind: str) -> bool:
        return kind in _SPECS and (kind not in _OF_TRAEFIK or self._ingress == "traefik")

    def class_of(self, claim: ObjectKey) -> str:
        """The class of a claim in the lab; "" for a share, which keeps its server and its path. Whatever is copied is on the disk of a node."""
        mount = self._mounts[f"{claim.namespace}/{claim.name}"]
        if mount.way == REMOUNT:
            return ""
        return CEPH_CLASS if mount.way == REBIND else LOCAL_CLASS

    def manifest(self, key: ObjectKey, app: str) -> Manifest:
        """An object of a kind that the lab has."""
        real = self._assignment.objects[key]
        labels = {label: value for label, value in ObjectMeta(real).labels.items() if not label.startswith(_OF_DEPLOYERS)}
        annotations = {name: hide(value) for name, value in ObjectMeta(real).annotations.items() if name in _ANNOTATIONS}
        metadata: Manifest = {"name": key.name, "namespace": key.namespace, "labels": labels}
        metadata |= {"annotations": annotations} if annotations else {}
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
            named = [name.strip() for name in ObjectMeta(real).annotations.get(_MIDDLEWARES, "").split(",")]
            own = {f"{key.namespace}-{name}@kubernetescrd" for name in self._middlewares(key)}
            if kept := [name for name in named if name in own]:
                metadata["annotations"] = {**annotations, _MIDDLEWARES: ",".join(kept)}
        elif key.kind == "IngressRoute":
            for route in out["spec"].get("routes", ()):
                named_here = (reference for reference in route.get("middlewares", ()) if reference.get("namespace", key.namespace) == key.namespace)
                route["middlewares"] = [reference for reference in named_here if reference.get("name") in self._middlewares(key)]
        elif key.kind == "Service" and value_at(real, "spec.clusterIP") == "None":
            out["spec"]["clusterIP"] = "None"
        return out

    def _middlewares(self, route: ObjectKey) -> set[str]:
        """The names of those that a route keeps. One of another namespace or of Traefik's own files does not come with its app."""
        companions = self._assignment.companions_of(route) if self.has_kind("Middleware") else ()
        own = (key for key in companions if (key.kind, key.namespace) == ("Middleware", route.namespace))
        return {key.name for key in own if key in self._assignment.objects and self._assignment.places[key].apps}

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
            if value_at(volume, "hostPath.path") == LOCALTIME:  # whether it matters depends on the variable TZ, which the lab does not get
                del volume["hostPath"]
            volume.update({"emptyDir": {}} if set(volume) == {"name"} else {})
        for container in (*pods["containers"], *pods.get("initContainers", ())):
            container["env"] = [variable for variable in container.get("env", ()) if "valueFrom" in variable]
            if key.kind in _WITHOUT_ROLLOUTS and "@" not in container["image"]:
                container["image"] += f"@sha256:{hashlib.sha256(container['image'].encode()).hexdigest()}"  # as the lab's registry has it
        first, called = pods["containers"][0], sorted(self._assignment.calls_of(key))
        if policy := policy_of(self._assignment.programs_of(key)):
            first["args"] = [f"--policy={policy}"]
        first["env"] += [{"name": f"CALLS_{n}", "value": f"{service.name}.{service.namespace}.svc"} for n, service in enumerate(called)]
        # A real container also listens on ports that it does not declare.
        declared = {port["containerPort"] for container in pods["containers"] for port in container.get("ports", ())}
        offered = (
            port for service in companions if service.kind == "Service" for port in value_at(self._assignment.objects[service], "spec.ports") or ()
        )
        used = {number for port in offered if isinstance(number := port.get("targetPort", port["port"]), int)}
        first["ports"] = [*first.get("ports", ()), *({"containerPort": number} for number in sorted(used - declared))]
        for claims in workload["spec"].get("volumeClaimTemplates", ()):
            prefix = f"{ObjectMeta(claims).name}-{key.name}-"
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


# ---- its use ----

#: The kind of what deploys an app → `deployed` in the lab.
_DEPLOYED = {"Application": ARGOCD, "HelmRelease": "helm-release", "Kustomization": FLUX}
#: The lab makes its own.
_NOT_TAKEN = ("EndpointSlice", "HelmRepository")
#: Secrets and ConfigMaps that a controller has created are needed too, and the lab has no such controller.
_NEEDED = ("Secret", "ConfigMap")


class SimulatedUse:
    """What the objects of an app do not tell the lab: who sends it requests, which of them write, and how the app is deployed there.

    Describes the apps of a home with the fields that `lab/app_facts.py` lists.
    """

    def __init__(self, home: Home, ingress: str) -> None:
        self._home, self._assignment = home, home.assignment
        self._mounts = {mount.name: mount for mount in home.mounts}
        self.objects = SimulatedObjects(home.assignment, self._mounts, ingress)

    def obstacle(self, name: str) -> str:
        """Why the lab cannot run an app, or cannot judge its move; "" if it can."""
        app = self._assignment.apps[name]
        if not app.workloads:
            return "the lab has no computers outside the clusters"
        for key in (*app.workloads, *app.routes):
            if not self.objects.has_kind(key.kind):
                return f"the lab has no {key.kind}"
        if not self._running(app):
            return "none of its Pods runs all the time"
        mounted = {claim for claims in self._claims_of_pods(app) for claim in claims}
        for claim in app.claims:
            mount = self._mounts[f"{claim.namespace}/{claim.name}"]
            if not mount.storage or claim not in mounted:
                return f"no running Pod uses its PVC {claim.name}"
            if mount.way == REBIND and mount.storage != CEPH_RBD:
                return f"the lab has no {mount.storage}"
        return ""

    def facts(self, found: FoundApp, simulated: Collection[str]) -> dict[str, Any]:
        """An app without an obstacle. `simulated`: the names of all of those."""
        app = self._assignment.apps[found.name]
        keys = [key for key in self._keys(app) if self.objects.has_kind(key.kind)]
        deployed = self._deployed(app)
        by_hand = [key for key in keys if self._is_by_hand(key, app)]
        mounted = [claim for claims in self._claims_of_pods(app) for claim in claims]
        sizes = [int(quantity(claim.mount.size)) for claim in found.claims if claim.mount.way == COPY]
        machines = {data.mount.name: data.machine for data in self._home.local_data if data.app == app.name and data.is_claim}
        return {
            "namespaces": list(app.namespaces),
            "deployed": deployed,
            "claims": [f"{claim.namespace}/{claim.name}" for claim in app.claims],
            **({"volume": {"bytes": max(sizes)}} if sizes else {}),
            **({"volumes-on": machines} if machines else {}),
            **({"several-writers": True} if len(mounted) > len(set(mounted)) else {}),
            **({"rows": {"app.items": 1000}} if self._home.proposals[app.name].databases else {}),
            "answers": {"*": f"<title>{app.name}</title>"},
            "hosts": {str(number): host for number, host in enumerate(self._hosts(found, app), 1)},
            "calls": list(self._calls(app, simulated)),
            "by-hand": [*(volume for claim in app.claims for volume in self.objects.volumes(claim)), *self._manifests(by_hand, app)],
            "manifests": self._manifests([key for key in keys if key not in by_hand], app),
        }

    def simplifications(self, name: str) -> Iterator[str]:
        """How a simulated app differs from the real one, apart from what is true for all."""
        app = self._assignment.apps[name]
        if missing := [f"{key.kind} {key.name}" for key in self._keys(app) if not self.objects.has_kind(key.kind)]:
            yield f"{name} is simulated without {', '.join(missing)}."
        for key in app.deployed_by:
            if self._assignment.places[key].assignment == "shared":
                yield f"{name} is simulated with its own {key.kind}. It shares the real one, {key.name}."

    def _keys(self, app: AssignedApp) -> list[ObjectKey]:
        """The lab writes the Secrets of a Helm release itself. A simulated route has no Middleware of another namespace."""
        with_routes = {route.namespace for route in app.routes}
        taken = (key for key in (*app.owned, *app.shared) if key.kind != "Middleware" or key.namespace in with_routes)
        keys = (*taken, *(key for key in app.created if key.kind in _NEEDED))
        return [key for key in keys if key.kind not in _NOT_TAKEN and ObjectMeta(self._assignment.objects[key]).labels.get("owner") != "helm"]

    def _manifests(self, keys: Sequence[ObjectKey], app: AssignedApp) -> list[Manifest]:
        objects = self._assignment.objects
        rules = ((route, rule) for route in app.routes for rule in rules_of(route, objects))
        certificates = {ObjectKey("Secret", route.namespace, tls_of(route.kind, objects[route], rule.host)[1]) for route, rule in rules}
        return [self.objects.manifest(key, app.name) | ({"type": "kubernetes.io/tls"} if key in certificates else {}) for key in keys]

    def _deployed(self, app: AssignedApp) -> str:
        kinds = {key.kind for key in app.deployed_by}
        is_release = any(self._assignment.deployers.release_of(key) for key in app.workloads)
        return next((deployed for kind, deployed in _DEPLOYED.items() if kind in kinds), "helm" if is_release else "by-hand")

    def _is_by_hand(self, key: ObjectKey, app: AssignedApp) -> bool:
        """Whether an object exists apart from what deploys the app. In the lab, so do Secrets and what several apps share."""
        deployers = self._assignment.deployers
        is_deployed = key in app.workloads or bool(deployers.source_of(key) or deployers.release_of(key))
        return key.kind == "Secret" or key not in app.owned or (bool(app.deployed_by) and key.kind != CLAIM and not is_deployed)

    def _running(self, app: AssignedApp) -> list[ObjectKey]:
        return [key for key in app.workloads if key.kind != "CronJob" and is_on(self._assignment.objects[key])]

    def _claims_of_pods(self, app: AssignedApp) -> Iterator[list[ObjectKey]]:
        """The claims of each Pod that runs all the time."""
        for key in self._running(app):
            workload = self._assignment.objects[key]
            replicas = int(value_at(workload, "spec.replicas") or 1)
            pods = claims_of_pods(key.kind, workload, replicas)
            for claims in pods * (replicas // len(pods)):
                yield [ObjectKey(CLAIM, key.namespace, claim) for claim in claims]

    def _hosts(self, found: FoundApp, app: AssignedApp) -> Iterator[dict[str, Any]]:
        """Users ask each host that speaks HTTP and leads to a running workload."""
        paths = {host: path for host, path in found.hosts.items() if path is not None and ANY_HOST not in host}
        for key in app.routes:
            route = self._assignment.objects[key]
            is_plain = key.kind == "IngressRoute" and "web" in (entry_points_of(route) or ["web"]) and not value_at(route, "spec.tls.secretName")
            for rule in sorted(rules_of(key, self._assignment.objects), key=lambda rule: len(rule.path)):
                serving = [workload for backend in rule.backends for workload in self._behind(backend.service, app)]
                if serving and rule.example_path and (path := paths.pop(rule.host, None)) is not None:
                    path = path if rule.serves(path) else rule.example_path
                    users = {"period": 1.0, "path": path, "writes": all(map(self._keeps_writes, serving)), "port": 80 if is_plain else 443}
                    yield {"host": rule.host, "port": 0, "users": users}

    def _behind(self, service: ObjectKey, app: AssignedApp) -> list[ObjectKey]:
        return [workload for workload in self._running(app) if service in self._assignment.companions_of(workload)]

    def _keeps_writes(self, workload: ObjectKey) -> bool:
        """Whether a workload can write to a claim. The lab cannot tell the writes of two apps on one share apart."""
        volumes = [volume for pods in self._assignment.pods_of(workload) for volume in pods.spec.get("volumes") or ()]
        read_only = {value_at(volume, "persistentVolumeClaim.claimName") for volume in volumes if value_at(volume, "persistentVolumeClaim.readOnly")}
        has_claim = any(key.kind == CLAIM and key.name not in read_only for key in self._assignment.companions_of(workload))
        return has_claim and "concurrent-shares" not in self._home.proposals[self._assignment.places[workload].apps[0]].settings

    def _calls(self, app: AssignedApp, simulated: Collection[str]) -> Iterator[dict[str, str]]:
        """The calls to other apps that are simulated, each to the first port of their Service."""
        for service in sorted({service for workload in self._running(app) for service in self._assignment.calls_of(workload)}):
            called = self._assignment.places[service].apps
            ports = value_at(self._assignment.objects[service], "spec.ports")
            is_of_another_app = len(called) == 1 and called[0] != app.name and called[0] in simulated
            if ports and is_of_another_app and self._behind(service, self._assignment.apps[called[0]]):
                yield {"app": called[0], "to": f"{service.name}.{service.namespace}.svc.cluster.local:{ports[0]['port']}"}
