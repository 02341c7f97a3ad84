"""StatefulSet → Pods, one after the other. Their claims stay when they are deleted.

Reproduces facts/kubernetes#claims-of-a-statefulset and facts/simplifications#workloads.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from portkey_migrate.lab.controllers import Controller, Key, Object, is_active, is_ready, key_of, new_or_old, owner_name, owner_reference
from portkey_migrate.lab.controllers.admission import next_pod, refusal
from portkey_migrate.lab.environment import with_server_defaults

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation


class StatefulSets(Controller):
    """Creates Pods in order and deletes them in reverse order, each only when the one before is ready or gone."""

    name = "statefulset-controller"
    kinds = frozenset({"StatefulSet", "Pod"})

    def affected_keys(self, world: Simulation, kind: str, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        obj = new_or_old(old, new)
        if kind == "StatefulSet":
            yield key_of(obj), world.latency("controller", f"{self.cluster}/statefulsets")
        elif statefulset := owner_name(obj, "StatefulSet"):
            yield (obj["metadata"]["namespace"], statefulset), 0.02

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        statefulset = self.get(world, "StatefulSet", *key)
        if statefulset is None or not is_active(statefulset):
            return None
        replicas = int(statefulset["spec"].get("replicas", 1))
        pods = {one["metadata"]["name"]: one for one in self.list(world, "Pod", key[0]) if owner_name(one, "StatefulSet") == key[1]}
        retry_time = self._step(world, now, statefulset, replicas, pods)
        ready_count = sum(is_ready(one) and is_active(one) for one in pods.values())
        status: Object = {"observedGeneration": statefulset["metadata"]["generation"], "replicas": len(pods)}
        status |= {field: ready_count for field in ("readyReplicas", "availableReplicas", "currentReplicas", "updatedReplicas") if ready_count}
        if status != statefulset.get("status"):
            self.replace(world, {**statefulset, "status": status})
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
        return self.create(
            world,
            "Pod",
            {
                "metadata": {"name": name, "namespace": namespace, "labels": labels, "ownerReferences": [owner_reference(statefulset)]},
                "spec": spec,
                "status": {"phase": "Pending", "qosClass": "BestEffort"},
            },
        )
