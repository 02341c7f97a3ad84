"""DaemonSet → one Pod on each node that its node selector matches, also on nodes that take no other Pods.

Reproduces facts/kubernetes#daemonsets and facts/simplifications#workloads.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from typing import TYPE_CHECKING

from portkey_migrate.lab.api.pod_security import pod_refusal
from portkey_migrate.lab.controllers import Controller, Key, Object, is_active, is_ready, key_of, new_or_old, owner_name, owner_reference

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

_ALPHABET = "bcdfghjklmnpqrstvwxz2456789"
_RETRY = 10.0  # seconds until Pods that were refused are tried again


class DaemonSets(Controller):
    name = "daemonset-controller"
    kinds = frozenset({"DaemonSet", "Pod", "Node"})

    def affected_keys(self, world: Simulation, kind: str, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        obj = new_or_old(old, new)
        if kind == "DaemonSet":
            yield key_of(obj), world.latency("controller", f"{self.cluster}/daemonsets")
        elif kind == "Node":
            if old is None or new is None:
                for one in self.list(world, "DaemonSet"):
                    yield key_of(one), 0.05
        elif daemonset := owner_name(obj, "DaemonSet"):
            yield (obj["metadata"]["namespace"], daemonset), 0.01

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        daemonset = self.get(world, "DaemonSet", *key)
        if daemonset is None or not is_active(daemonset):
            return None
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
        if status != daemonset.get("status"):
            self.replace(world, {**daemonset, "status": status})
        return now + _RETRY if refused else None

    def _create_pod(self, world: Simulation, daemonset: Object, node: str) -> Object | None:
        name, template = daemonset["metadata"]["name"], daemonset["spec"]["template"]
        digest = hashlib.sha256(f"{daemonset['metadata']['uid']}:{node}:{world.now}".encode()).digest()
        suffix = "".join(_ALPHABET[byte % len(_ALPHABET)] for byte in digest[:5])
        metadata = {"name": f"{name}-{suffix}", "namespace": daemonset["metadata"]["namespace"], "labels": dict(template["metadata"]["labels"])}
        spec = {"restartPolicy": "Always", "terminationGracePeriodSeconds": 30, **template["spec"], "nodeName": node}
        pod = {"metadata": {**metadata, "ownerReferences": [owner_reference(daemonset)]}, "spec": spec, "status": {"phase": "Pending"}}
        return self.create(world, "Pod", pod)
