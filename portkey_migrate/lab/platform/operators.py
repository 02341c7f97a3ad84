"""Operators: each keeps the workloads of its custom resources, and reverts every change to them.

Reproduces facts/platform-components#operators-revert-changes and facts/simplifications#platform-components.
"""

import hashlib
from collections.abc import Iterable
from dataclasses import dataclass

from portkey_migrate.lab.api.admission import refusal
from portkey_migrate.lab.controllers.controller import Controller, Key, is_active, is_ready, key_of, owner_name, owner_reference
from portkey_migrate.lab.environment import with_server_defaults
from portkey_migrate.lab.gitops.argocd_sync import contains, overlay
from portkey_migrate.lab.objects.store import Object
from portkey_migrate.lab.world import Simulation


class Operator(Controller):
    """Keeps the objects of `desired_objects` for each custom resource of its kinds."""

    owners: tuple[str, ...] = ()  # the kinds of its custom resources
    switch = ""  # the field of their spec with which it is switched off for one of them

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        names = {kind: obj["metadata"]["name"]} if kind in self.owners else {one: owner_name(obj, one) for one in self.owners}
        if kind == "StatefulSet" and old is not None and new is not None and (old["spec"], _ready(old)) == (new["spec"], _ready(new)):
            return
        for owner, name in names.items():
            if name:
                yield (owner, obj["metadata"]["namespace"], name), world.rng(f"{self.cluster}/operators").uniform(0.02, 0.2)

    def handle_key(self, world: Simulation, now: float, key: Key) -> None:
        resource = self.get(world, *key)
        if resource is None or not is_active(resource) or resource["spec"].get(self.switch):
            return
        for obj in self.desired_objects(resource):
            metadata = {**obj["metadata"], "namespace": key[1], "ownerReferences": [owner_reference(resource)]}
            desired = {**obj, "metadata": metadata}
            live = self.get(world, obj["kind"], key[1], metadata["name"])
            if live is None:
                self.create(world, obj["kind"], with_server_defaults(world, self.cluster, desired))
            elif is_active(live) and not contains(live, desired):
                self.replace(world, overlay(live, desired))
        status = self.status(world, resource)
        if status != resource.get("status"):
            self.patch(world, resource, {"status": status})

    def desired_objects(self, resource: Object) -> Iterable[Object]:
        raise NotImplementedError

    def status(self, world: Simulation, resource: Object) -> Object:
        """The resource's status, without times."""
        name = next(one["metadata"]["name"] for one in self.desired_objects(resource) if one["kind"] == "StatefulSet")
        ready = _ready(self.get(world, "StatefulSet", resource["metadata"]["namespace"], name) or {})
        is_available = ready >= int(resource["spec"].get("replicas", 1))
        return {"replicas": ready, "conditions": [{"type": self.condition, "status": "True" if is_available else "False"}]}

    condition = "Ready"


def _ready(statefulset: Object) -> int:
    return int(statefulset.get("status", {}).get("readyReplicas", 0))


def _statefulset(name: str, labels: Object, replicas: int, containers: list[Object], **more: object) -> Object:
    """Both operators start and end all Pods at once."""
    template = {"metadata": {"labels": labels}, "spec": {"automountServiceAccountToken": False, "containers": containers}}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "podManagementPolicy": "Parallel", "template": template, **more}
    return {"kind": "StatefulSet", "metadata": {"name": name, "labels": labels}, "spec": spec}


class MariaDBs(Operator):
    """mariadb-operator: a StatefulSet with a claim for each server, and Services for all of them and for the primary."""

    name = "mariadb-operator"
    kinds = frozenset({"MariaDB", "StatefulSet"})
    owners = ("MariaDB",)
    switch = "suspend"

    def desired_objects(self, resource: Object) -> Iterable[Object]:
        name, spec = resource["metadata"]["name"], resource["spec"]
        labels = {"app.kubernetes.io/name": "mariadb", "app.kubernetes.io/instance": name}
        port = {"name": "mariadb", "port": 3306, "protocol": "TCP", "targetPort": 3306}
        storage = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": spec["storage"]["size"]}}}
        storage["storageClassName"] = spec["storage"].get("storageClassName", "ceph-block")
        mounts = [{"name": "storage", "mountPath": "/var/lib/mysql"}]
        container = {"name": "mariadb", "image": spec["image"], "ports": [{"name": "mariadb", "containerPort": 3306}], "volumeMounts": mounts}
        templates = [{"metadata": {"name": "storage"}, "spec": storage}]
        yield _statefulset(name, labels, spec.get("replicas", 1), [container], serviceName=f"{name}-internal", volumeClaimTemplates=templates)
        primary = {**labels, "statefulset.kubernetes.io/pod-name": resource.get("status", {}).get("currentPrimary", f"{name}-0")}
        for service, selector in ((name, labels), (f"{name}-internal", labels), (f"{name}-primary", primary)):
            yield {"kind": "Service", "metadata": {"name": service, "labels": labels}, "spec": {"ports": [port], "selector": selector}}

    def status(self, world: Simulation, resource: Object) -> Object:
        primary = resource.get("status", {}).get("currentPrimary", f"{resource['metadata']['name']}-0")
        return {**super().status(world, resource), "currentPrimary": primary, "currentPrimaryPodIndex": int(primary.rpartition("-")[2])}


class PrometheusOperator(Operator):
    """prometheus-operator: a StatefulSet for each Alertmanager and Prometheus."""

    name = "prometheus-operator"
    kinds = frozenset({"Alertmanager", "Prometheus", "StatefulSet"})
    owners = ("Alertmanager", "Prometheus")
    switch = "paused"
    condition = "Available"

    def desired_objects(self, resource: Object) -> Iterable[Object]:
        program, name, spec = resource["kind"].lower(), resource["metadata"]["name"], resource["spec"]
        labels = {"app.kubernetes.io/name": program, "app.kubernetes.io/instance": name, "app.kubernetes.io/managed-by": "prometheus-operator"}
        ports = [{"name": "http-web", "containerPort": 9093 if program == "alertmanager" else 9090}]
        container = {"name": program, "image": spec["image"], "ports": ports}
        yield _statefulset(f"{program}-{name}", labels, spec.get("replicas", 1), [container], serviceName=f"{program}-operated")


@dataclass
class RunnerSets(Controller):
    """The controller of GitHub's runners: a listener for each set, and a runner for each workflow. One workflow always waits for a runner."""

    name = "gha-runner-scale-set-controller"
    kinds = frozenset({"AutoscalingRunnerSet", "Pod"})
    _SET, _ROLE = "actions.github.com/scale-set-name", "app.kubernetes.io/component"

    runners: int = 0

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind == "AutoscalingRunnerSet":
            yield key_of(obj), 0.1
        elif (old is None or new is None) and (name := obj["metadata"].get("labels", {}).get(self._SET)):
            yield (obj["metadata"]["labels"]["actions.github.com/scale-set-namespace"], name), 0.1

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        runner_set = self.get(world, "AutoscalingRunnerSet", *key)
        exists = runner_set is not None and is_active(runner_set)
        spec = runner_set["spec"] if runner_set is not None and exists else {}
        wanted = {"listener": int(exists), "runner": max(int(spec.get("minRunners", 0)), min(int(spec.get("maxRunners", 1)), 1)) if exists else 0}
        next_times = [self._scale(world, now, key, role, spec, count) for role, count in wanted.items()]
        return min((one for one in next_times if one is not None), default=None)

    def _scale(self, world: Simulation, now: float, key: Key, role: str, spec: Object, count: int) -> float | None:
        pods = [one for one in self.list(world, "Pod") if is_active(one) and self._is_one_of(one, key, role)]
        for pod in pods[count:]:
            left = world.latency("job", self.cluster) if role == "runner" and is_ready(pod) else 0.0  # a runner finishes its workflow
            if end := self.busy_until(world, (pod["metadata"]["uid"],), left):
                return end
            self.delete(world, pod)
        return self._create(world, now, key, role, spec) if len(pods) < count else None

    def _is_one_of(self, pod: Object, key: Key, role: str) -> bool:
        labels = pod["metadata"].get("labels", {})
        return (labels.get("actions.github.com/scale-set-namespace"), labels.get(self._SET), labels.get(self._ROLE)) == (*key, role)

    def _create(self, world: Simulation, now: float, key: Key, role: str, spec: Object) -> float | None:
        """The listener runs beside the controller, the runners in the set's own Namespace."""
        pod: Object = {"containers": [{"name": "listener", "image": "ghcr.io/actions/gha-runner-scale-set-controller:0.13.1"}]}
        if role == "runner":
            pod = {**spec["template"]["spec"], "restartPolicy": "Never"}
        namespace = key[0] if role == "runner" else "actions-runner-controller"
        labels = {"actions.github.com/scale-set-namespace": key[0], self._SET: key[1], self._ROLE: role}
        if refusal(world, self.cluster, {"metadata": {"namespace": namespace, "labels": labels}, "spec": pod}):
            return now + 10.0
        # The name of a listener depends only on its set (facts/platform-components#operators-revert-changes).
        self.runners += role == "runner"
        suffix = hashlib.sha256(f"{key}:{self.runners if role == 'runner' else ''}".encode()).hexdigest()[:8]
        name = f"{key[1]}-{suffix}-{role}"
        if self.get(world, "Pod", namespace, name) is not None:  # the earlier one is still ending
            return now + 1.0
        # A custom resource for each Pod, which the lab does not serve, creates it again.
        kind = "EphemeralRunner" if role == "runner" else "AutoscalingListener"
        owner = {"apiVersion": "actions.github.com/v1alpha1", "kind": kind, "name": name, "uid": name, "controller": True}
        metadata = {"name": name, "namespace": namespace, "labels": labels, "ownerReferences": [owner]}
        self.create(world, "Pod", with_server_defaults(world, self.cluster, {"kind": "Pod", "metadata": metadata, "spec": pod}))
        return None
