"""The controllers that keep the Pods of a workload running.

Reproduces facts/kubernetes#scaling-to-zero, facts/kubernetes#rollout-strategies, facts/simplifications#workloads,
facts/kubernetes#back-off-after-a-quota, facts/kubernetes#claims-of-a-statefulset and facts/kubernetes#daemonsets.
"""

import hashlib
import json
from collections.abc import Iterable
from dataclasses import dataclass, field

from portkey_migrate.lab.api.admission import next_pod, pod_refusal, refusal
from portkey_migrate.lab.api.fields import with_pod_defaults
from portkey_migrate.lab.controllers.controller import Controller, Key, ObjectController, is_active, is_ready, key_of, owner_name, updated_conditions
from portkey_migrate.lab.environment import with_server_defaults
from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.objects.store import Object, timestamp
from portkey_migrate.lab.world import Simulation


class Workloads(ObjectController):
    """Handles a workload after its own changes, and after those of the objects that it owns."""

    after_owned_change = 0.01  # seconds

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind == self.subject:
            yield key_of(obj), world.latency("controller", f"{self.cluster}/{KINDS[kind].resource}")
        elif owner := owner_name(obj, self.subject):
            yield (obj["metadata"]["namespace"], owner), self.after_owned_change


# ---- Deployments ----
# Deployment → ReplicaSet, with the order of a real rollout and its status.

_ALPHABET = "bcdfghjklmnpqrstvwxz2456789"  # the characters of Kubernetes' hashes
_PENDING = {"phase": "Pending", "qosClass": "BestEffort"}


def _hash(text: str, length: int) -> str:
    return "".join(_ALPHABET[byte % len(_ALPHABET)] for byte in hashlib.sha256(text.encode()).digest()[:length])


def template_hash(owner: Object) -> str:
    """The hash of the template of a Deployment or a ReplicaSet, without the label that has this hash."""
    template = owner["spec"]["template"]
    labels = {key: value for key, value in template["metadata"].get("labels", {}).items() if key != "pod-template-hash"}
    return _hash(json.dumps({**template, "metadata": {**template["metadata"], "labels": labels}}, sort_keys=True), 10)


#: Seconds until it looks again whether the old Pods have ended. The real controller is told.
_NEXT_LOOK = 0.1


class Deployments(Workloads):
    """Creates a ReplicaSet for each template, scales the newest up and the others down, and writes the Deployment's status."""

    name = "deployment-controller"
    kinds = frozenset({"Deployment", "ReplicaSet"})
    subject = "Deployment"

    def handle_object(self, world: Simulation, now: float, key: Key, deployment: Object) -> float | None:
        replicas = int(deployment["spec"].get("replicas", 1))
        digest = template_hash(deployment)  # an equal template gives the same ReplicaSet
        replicasets = [rs for rs in self.list(world, "ReplicaSet", key[0]) if owner_name(rs, "Deployment") == key[1] and is_active(rs)]
        equal = (rs for rs in replicasets if template_hash(rs) == digest)
        newest = min(equal, key=lambda rs: rs["metadata"]["creationTimestamp"], default=None)
        others = [rs for rs in replicasets if rs is not newest]
        if deployment["spec"].get("paused"):  # it is scaled, and not rolled out
            scaled = next((rs for rs in replicasets if rs["spec"]["replicas"]), newest)
            if scaled is not None and scaled["spec"]["replicas"] != replicas:
                self.patch(world, scaled, {"spec": {"replicas": replicas}})
            self._write_status(world, now, deployment, newest, others)
            return None
        # With Recreate, the old Pods end first; else old and new ones run side by side (surge 25 %, rounded up).
        recreates = deployment["spec"].get("strategy", {}).get("type") == "Recreate"
        if recreates and (self._scale_down(world, others) or self._has_pods(world, others)):
            self._write_status(world, now, deployment, newest, others)
            return now + _NEXT_LOOK
        if newest is None:
            newest = self._create_replicaset(world, deployment, digest, replicas, len(others) + 1)
            if newest is None:
                return None
        elif int(newest["spec"]["replicas"]) != replicas:
            newest = self.patch(world, newest, {"spec": {"replicas": replicas}})
        if int(newest.get("status", {}).get("readyReplicas", 0)) >= replicas:
            self._scale_down(world, others)
        self._write_status(world, now, deployment, newest, others)
        return None

    def _scale_down(self, world: Simulation, others: list[Object]) -> bool:
        """Scales the old ReplicaSets down. Returns whether one of them still has Pods."""
        for rs in others:
            if int(rs["spec"]["replicas"]):
                self.patch(world, rs, {"spec": {"replicas": 0}})
        return any(int(rs.get("status", {}).get("replicas", 0)) for rs in others)

    def _has_pods(self, world: Simulation, others: list[Object]) -> bool:
        """Whether old ReplicaSets still have Pods. Their status does not count those that are Terminating."""
        names = {rs["metadata"]["name"] for rs in others}
        namespace = others[0]["metadata"]["namespace"] if others else ""
        return bool(names) and any(owner_name(pod, "ReplicaSet") in names for pod in self.list(world, "Pod", namespace))

    def _create_replicaset(self, world: Simulation, deployment: Object, digest: str, replicas: int, revision: int) -> Object | None:
        metadata, template = deployment["metadata"], deployment["spec"]["template"]
        labels = {**template["metadata"].get("labels", {}), "pod-template-hash": digest}
        own = {"name": f"{metadata['name']}-{digest}", "labels": labels, "annotations": {"deployment.kubernetes.io/revision": str(revision)}}
        spec = {
            "replicas": replicas,
            "selector": {"matchLabels": {**deployment["spec"]["selector"]["matchLabels"], "pod-template-hash": digest}},
            "template": {**template, "metadata": {**template["metadata"], "labels": labels}},
        }
        return self.create_owned(world, deployment, "ReplicaSet", own, spec=spec, status={"replicas": 0})

    def _write_status(self, world: Simulation, now: float, deployment: Object, newest: Object | None, others: list[Object]) -> None:
        replicas, sets = int(deployment["spec"].get("replicas", 1)), [newest, *others] if newest else others
        total, ready_count = (sum(int(rs.get("status", {}).get(field, 0)) for rs in sets) for field in ("replicas", "readyReplicas"))
        failing = next((c for rs in sets for c in rs.get("status", {}).get("conditions", ()) if c["type"] == "ReplicaFailure"), None)
        counted = {
            "replicas": total,
            "updatedReplicas": int((newest or {}).get("status", {}).get("replicas", 0)),
            "readyReplicas": ready_count,
            "availableReplicas": ready_count,
            "unavailableReplicas": max(replicas - ready_count, 0),
        }
        status: Object = {"observedGeneration": deployment["metadata"]["generation"], **{field: count for field, count in counted.items() if count}}
        # The real controller also reports Available for 0 of 0 (facts/kubernetes#scaling-to-zero).
        available = {"type": "Available", "status": "True" if ready_count >= replicas else "False"}
        available["reason"] = "MinimumReplicasAvailable" if ready_count >= replicas else "MinimumReplicasUnavailable"
        progress = {"type": "Progressing", "status": "True", "reason": "NewReplicaSetAvailable"}
        extra = [] if failing is None else [{key: failing[key] for key in ("type", "status", "reason", "message")}]
        status["conditions"] = updated_conditions(
            deployment, available, progress, *extra, drop=() if extra else ("ReplicaFailure",), time=timestamp(now)
        )
        self.set_status(world, deployment, status)


# ---- ReplicaSets ----
# ReplicaSet → Pods, with the quota's refusal and the back-off after it.

#: client-go's limiter for each item: 5 ms · 2^n, at most 1000 s. After refusals for 120 s, the next attempt is at 163.8 s: 44 s late, as measured.
#: See facts/kubernetes#back-off-after-a-quota.
_FIRST_BACK_OFF, _MAX_BACK_OFF = 0.005, 1000.0


def _rank(pod: Object) -> tuple[bool, bool, int, str]:
    cost = pod["metadata"].get("annotations", {}).get("controller.kubernetes.io/pod-deletion-cost", 0)
    return is_ready(pod), bool(pod["spec"].get("nodeName")), int(cost), pod["metadata"]["name"]


@dataclass
class ReplicaSets(Controller):
    """Creates and deletes Pods until their number is as requested. Terminating Pods do not count."""

    name = "replicaset-controller"
    kinds = frozenset({"Deployment", "ReplicaSet", "Pod"})

    failures: dict[Key, int] = field(default_factory=dict)
    pods_created: dict[Key, int] = field(default_factory=dict)  # number of Pods created so far, for the next name

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind == "ReplicaSet":
            # Its own status updates do not end its back-off.
            if old is None or new is None or old["spec"] != new["spec"]:
                yield key_of(obj), world.latency("controller", f"{self.cluster}/replicasets")
        elif kind == "Deployment":
            # The real ReplicaSet gets the annotations of its Deployment, and that change ends its back-off.
            if old is not None and new is not None and old["metadata"].get("annotations") != new["metadata"].get("annotations"):
                yield from ((key, 0.05) for key in self.failures if (key[0], key[1].rpartition("-")[0]) == key_of(obj))
        elif replicaset := owner_name(obj, "ReplicaSet"):
            yield (obj["metadata"]["namespace"], replicaset), 0.01

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        rs = self.get(world, "ReplicaSet", *key)
        if rs is None or not is_active(rs):
            self.failures.pop(key, None)
            return None
        pods = [pod for pod in self.list(world, "Pod", key[0]) if owner_name(pod, "ReplicaSet") == key[1]]
        live = [pod for pod in pods if is_active(pod)]
        replicas, refused = int(rs["spec"]["replicas"]), ""
        for pod in sorted(live, key=_rank)[: max(len(live) - replicas, 0)]:
            self.delete(world, pod)
            live.remove(pod)
        while len(live) < replicas:
            refused = refusal(world, self.cluster, next_pod(rs))
            created = None if refused else self._create_pod(world, rs, key)
            if created is None:
                break
            live.append(created)
        self._write_status(world, now, rs, live, refused)
        if not refused:
            self.failures.pop(key, None)
            return None
        failures = self.failures.get(key, 0)
        self.failures[key] = failures + 1
        return now + min(_FIRST_BACK_OFF * 2.0**failures, _MAX_BACK_OFF)

    def _create_pod(self, world: Simulation, rs: Object, key: Key) -> Object | None:
        n = self.pods_created[key] = self.pods_created.get(key, 0) + 1
        suffix = _hash(f"{world.seed}:{self.cluster}:{key[0]}/{key[1]}:{n}", 5)
        template = rs["spec"]["template"]
        inherited = {part: dict(template["metadata"][part]) for part in ("labels", "annotations") if template["metadata"].get(part)}
        metadata = {**inherited, "name": f"{key[1]}-{suffix}", "generateName": f"{key[1]}-"}
        return self.create_owned(world, rs, "Pod", metadata, spec=with_pod_defaults(template["spec"], alone=True), status=_PENDING)

    def _write_status(self, world: Simulation, now: float, rs: Object, live: list[Object], refused: str) -> None:
        ready_count = sum(is_ready(pod) for pod in live)
        counted = {"fullyLabeledReplicas": len(live), "readyReplicas": ready_count, "availableReplicas": ready_count}
        status: Object = {"observedGeneration": rs["metadata"]["generation"], "replicas": len(live), **{f: n for f, n in counted.items() if n}}
        if refused:
            message = f'pods "{rs["metadata"]["name"]}-" is forbidden: {refused}'
            failure = {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate", "message": message}
            status["conditions"] = updated_conditions(rs, failure, time=timestamp(now))
        self.set_status(world, rs, status)


# ---- StatefulSets ----
# StatefulSet → Pods, one after the other. Their claims stay when they are deleted.


class StatefulSets(Workloads):
    """Creates Pods in order and deletes them in reverse order, each only when the one before is ready or gone."""

    name = "statefulset-controller"
    kinds = frozenset({"StatefulSet", "Pod"})
    subject = "StatefulSet"
    after_owned_change = 0.02

    def handle_object(self, world: Simulation, now: float, key: Key, statefulset: Object) -> float | None:
        replicas = int(statefulset["spec"].get("replicas", 1))
        pods = {one["metadata"]["name"]: one for one in self.list(world, "Pod", key[0]) if owner_name(one, "StatefulSet") == key[1]}
        retry_time = self._step(world, now, statefulset, replicas, pods)
        ready_count = sum(is_ready(one) and is_active(one) for one in pods.values())
        status: Object = {"observedGeneration": statefulset["metadata"]["generation"], "replicas": len(pods)}
        status |= {field: ready_count for field in ("readyReplicas", "availableReplicas") if ready_count}
        status |= {field: len(pods) for field in ("currentReplicas", "updatedReplicas") if pods}
        self.set_status(world, statefulset, status)
        return retry_time

    def _step(self, world: Simulation, now: float, statefulset: Object, replicas: int, pods: dict[str, Object]) -> float | None:
        name, is_parallel = statefulset["metadata"]["name"], statefulset["spec"].get("podManagementPolicy") == "Parallel"
        for ordinal in range(replicas):
            pod = pods.get(f"{name}-{ordinal}")
            if pod is None:
                refused = refusal(world, self.cluster, next_pod(statefulset))
                created = None if refused else self._create_pod(world, statefulset, ordinal)
                if created is None:
                    return now + 10.0  # refused: its queue backs off
                pods[created["metadata"]["name"]] = created
                if not is_parallel:
                    return None
            elif not is_parallel and (not is_active(pod) or not is_ready(pod)):
                return None
        surplus = sorted((one for one in pods if int(one.rpartition("-")[2]) >= replicas), key=lambda one: -int(one.rpartition("-")[2]))
        for one in surplus if is_parallel else surplus[:1]:
            if is_active(pods[one]):
                self.delete(world, pods[one])
        return None

    def _create_pod(self, world: Simulation, statefulset: Object, ordinal: int) -> Object | None:
        metadata, template = statefulset["metadata"], statefulset["spec"]["template"]
        name, namespace = f"{metadata['name']}-{ordinal}", metadata["namespace"]
        volumes = list(template["spec"].get("volumes", ()))
        for claim_template in statefulset["spec"].get("volumeClaimTemplates", ()):
            claim = f"{claim_template['metadata']['name']}-{name}"
            volumes.append({"name": claim_template["metadata"]["name"], "persistentVolumeClaim": {"claimName": claim}})
            if self.get(world, "PersistentVolumeClaim", namespace, claim) is None:
                metadata_of_claim = {"name": claim, "namespace": namespace, "labels": dict(statefulset["spec"]["selector"]["matchLabels"])}
                obj = {"kind": "PersistentVolumeClaim", "metadata": metadata_of_claim, "spec": dict(claim_template["spec"])}
                self.create(world, "PersistentVolumeClaim", with_server_defaults(world, self.cluster, obj))
        labels = {**template["metadata"].get("labels", {}), "statefulset.kubernetes.io/pod-name": name, "apps.kubernetes.io/pod-index": str(ordinal)}
        spec = {"restartPolicy": "Always", "terminationGracePeriodSeconds": 30, **template["spec"], **({"volumes": volumes} if volumes else {})}
        return self.create_owned(world, statefulset, "Pod", {**template["metadata"], "name": name, "labels": labels}, spec=spec, status=_PENDING)


# ---- DaemonSets ----
# DaemonSet → one Pod on each node that its node selector matches, also on nodes that take no other Pods.

_RETRY = 10.0  # seconds until Pods that were refused are tried again


class DaemonSets(Workloads):
    name = "daemonset-controller"
    kinds = frozenset({"DaemonSet", "Pod", "Node"})
    subject = "DaemonSet"

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind != "Node":
            yield from super().affected_keys(world, kind, obj, old, new)
        elif old is None or new is None:
            for one in self.list(world, "DaemonSet"):
                yield key_of(one), 0.05

    def handle_object(self, world: Simulation, now: float, key: Key, daemonset: Object) -> float | None:
        selector = (daemonset["spec"]["template"]["spec"].get("nodeSelector") or {}).items()
        labels = {one["metadata"]["name"]: one["metadata"].get("labels", {}) for one in self.list(world, "Node") if is_active(one)}
        nodes = [name for name, own in labels.items() if selector <= own.items()]
        pods = {one["spec"]["nodeName"]: one for one in self.list(world, "Pod", key[0]) if owner_name(one, "DaemonSet") == key[1] and is_active(one)}
        for node in sorted(set(pods) - set(nodes)):
            self.delete(world, pods.pop(node), grace=None if node in labels else 0)
        refused = pod_refusal(world.store, self.cluster, key[0], daemonset["spec"]["template"]["spec"])
        for node in nodes:
            if node not in pods and not refused and (created := self._create_pod(world, daemonset, node)) is not None:
                pods[node] = created
        ready = sum(is_ready(one) for one in pods.values())
        numbers = {"desiredNumberScheduled": len(nodes), "currentNumberScheduled": len(pods), "numberReady": ready, "numberAvailable": ready}
        status = {"observedGeneration": daemonset["metadata"]["generation"], "updatedNumberScheduled": len(pods), "numberMisscheduled": 0, **numbers}
        self.set_status(world, daemonset, status)
        return now + _RETRY if refused else None

    def _create_pod(self, world: Simulation, daemonset: Object, node: str) -> Object | None:
        name, template = daemonset["metadata"]["name"], daemonset["spec"]["template"]
        suffix = _hash(f"{daemonset['metadata']['uid']}:{node}:{world.now}", 5)
        metadata = {**template["metadata"], "name": f"{name}-{suffix}", "labels": dict(template["metadata"]["labels"])}
        spec = {"restartPolicy": "Always", "terminationGracePeriodSeconds": 30, **template["spec"], "nodeName": node}
        return self.create_owned(world, daemonset, "Pod", metadata, spec=spec, status={"phase": "Pending"})
