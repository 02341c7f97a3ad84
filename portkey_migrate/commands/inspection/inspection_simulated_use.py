"""What the objects of an app do not tell the lab: who sends it requests, which of them write, and how the app is deployed there."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Any

from portkey_migrate.apps.assignment.assignment import AssignedApp
from portkey_migrate.apps.assignment.discovery_object_index import CLAIM, labels_of
from portkey_migrate.apps.network.routes import ANY_HOST, entry_points_of, rules_of, tls_of
from portkey_migrate.apps.nodes.placement import quantity
from portkey_migrate.commands.inspection.apps import FoundApp
from portkey_migrate.commands.inspection.home import Home
from portkey_migrate.commands.inspection.simulated_apps import Manifest, SimulatedObjects
from portkey_migrate.core.cluster.names import ARGOCD, CEPH_RBD, FLUX
from portkey_migrate.core.cluster.workloads import claims_of_pods, is_on
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.model_object_key import ObjectKey
from portkey_migrate.core.model.ways import COPY, REBIND

#: The kind of what deploys an app → `deployed` in the lab.
_DEPLOYED = {"Application": ARGOCD, "HelmRelease": "helm-release", "Kustomization": FLUX}
#: The lab makes its own.
_NOT_TAKEN = ("EndpointSlice", "HelmRepository")
#: Secrets and ConfigMaps that a controller has created are needed too, and the lab has no such controller.
_NEEDED = ("Secret", "ConfigMap")


class SimulatedUse:
    """Describes the apps of a home with the fields that `lab/app_facts.py` lists."""

    def __init__(self, home: Home, ingress: str) -> None:
        self._home, self._assignment = home, home.assignment
        self._mounts = {mount.name: mount for mount in home.mounts}
        self.objects = SimulatedObjects(home.assignment, self._mounts, ingress)

    def obstacle(self, name: str) -> str:
        """Why the lab cannot run an app, or cannot judge its move; "" if it can."""
        app = self._assignment.apps[name]
        for key in (*app.workloads, *app.routes):
            if not self.objects.has_kind(key.kind):
                return f"the lab has no {key.kind}"
        if not self._running(app):
            return "none of its Pods runs all the time"
        mounted = {claim for claims in self._claims_of_pods(app) for claim in claims}
        for claim in app.claims:
            mount = self._mounts[f"{claim.namespace}/{claim.name}"]
            if not mount.storage or claim not in mounted:
                return f"no running Pod uses its claim {claim.name}"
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
        sizes = [int(quantity(claim.size)) for claim in found.claims if claim.way == COPY]
        return {
            "namespaces": list(app.namespaces),
            "deployed": deployed,
            "claims": [f"{claim.namespace}/{claim.name}" for claim in app.claims],
            **({"volume": {"bytes": max(sizes)}} if sizes else {}),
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
                yield f"{name} is simulated with a {key.kind} of its own. It shares the real one, {key.name}."

    def _keys(self, app: AssignedApp) -> list[ObjectKey]:
        """The lab writes the Secrets of a Helm release itself."""
        keys = (*app.owned, *app.shared, *(key for key in app.created if key.kind in _NEEDED))
        return [key for key in keys if key.kind not in _NOT_TAKEN and labels_of(self._assignment.objects[key]).get("owner") != "helm"]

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
        paths = {host.name: host.path for host in found.hosts if host.path is not None and ANY_HOST not in host.name}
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
            if (
                ports
                and len(called) == 1
                and called[0] != app.name
                and called[0] in simulated
                and self._behind(service, self._assignment.apps[called[0]])
            ):
                yield {"app": called[0], "to": f"{service.name}.{service.namespace}.svc.cluster.local:{ports[0]['port']}"}
