"""ReplicaSet → Pods, with the quota's refusal and the back-off after it.

Reproduces facts/kubernetes#back-off-after-a-quota, facts/kubernetes#scaling-to-zero and facts/simplifications#workloads.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from typing import TYPE_CHECKING

from portkey_migrate.lab.api.pods import with_pod_defaults
from portkey_migrate.lab.controllers import (
    Controller,
    Key,
    Object,
    is_active,
    is_ready,
    key_of,
    new_or_old,
    owner_name,
    owner_reference,
    updated_conditions,
)
from portkey_migrate.lab.controllers.admission import next_pod, refusal
from portkey_migrate.lab.objects.store import timestamp

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation


_ALPHABET = "bcdfghjklmnpqrstvwxz2456789"
#: client-go's limiter for each item: 5 ms · 2^n, at most 1000 s. After refusals for 120 s, the next attempt is at 163.8 s: 44 s late, as measured.
#: See facts/kubernetes#back-off-after-a-quota.
_FIRST_BACK_OFF, _MAX_BACK_OFF = 0.005, 1000.0


class ReplicaSets(Controller):
    """Creates and deletes Pods until their number is as requested. Terminating Pods do not count."""

    name = "replicaset-controller"
    kinds = frozenset({"ReplicaSet", "Pod"})

    def __init__(self, cluster: str) -> None:
        super().__init__(cluster)
        self.failures: dict[Key, int] = {}
        self.pods_created: dict[Key, int] = {}  # number of Pods created so far, for the next name

    def affected_keys(self, world: Simulation, kind: str, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        obj = new_or_old(old, new)
        if kind == "ReplicaSet":
            # Its own status updates do not end its back-off.
            if old is None or new is None or old["spec"] != new["spec"]:
                yield key_of(obj), world.latency("controller", f"{self.cluster}/replicasets")
        else:
            replicaset = owner_name(obj, "ReplicaSet")
            if replicaset:
                yield (obj["metadata"]["namespace"], replicaset), 0.01

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        rs = self.get(world, "ReplicaSet", *key)
        if rs is None or not is_active(rs):
            self.failures.pop(key, None)
            return None
        pods = [pod for pod in self.list(world, "Pod", key[0]) if owner_name(pod, "ReplicaSet") == key[1]]
        live = [pod for pod in pods if is_active(pod)]
        replicas, refused = int(rs["spec"]["replicas"]), ""
        for pod in sorted(live, key=lambda pod: (is_ready(pod), bool(pod["spec"].get("nodeName")), pod["metadata"]["name"]))[
            : max(len(live) - replicas, 0)
        ]:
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
        digest = hashlib.sha256(f"{world.seed}:{self.cluster}:{key[0]}/{key[1]}:{n}".encode()).digest()
        suffix = "".join(_ALPHABET[byte % len(_ALPHABET)] for byte in digest[:5])
        template = rs["spec"]["template"]
        return self.create(
            world,
            "Pod",
            {
                "metadata": {
                    **{part: dict(template["metadata"][part]) for part in ("labels", "annotations") if template["metadata"].get(part)},
                    "name": f"{key[1]}-{suffix}",
                    "generateName": f"{key[1]}-",
                    "namespace": key[0],
                    "ownerReferences": [owner_reference(rs)],
                },
                "spec": with_pod_defaults(template["spec"], alone=True),
                "status": {"phase": "Pending", "qosClass": "BestEffort"},
            },
        )

    def _write_status(self, world: Simulation, now: float, rs: Object, live: list[Object], refused: str) -> None:
        ready_count = sum(is_ready(pod) for pod in live)
        counted = {"fullyLabeledReplicas": len(live), "readyReplicas": ready_count, "availableReplicas": ready_count}
        status: Object = {"observedGeneration": rs["metadata"]["generation"], "replicas": len(live), **{f: n for f, n in counted.items() if n}}
        failure = {
            "type": "ReplicaFailure",
            "status": "True",
            "reason": "FailedCreate",
            "message": f'pods "{rs["metadata"]["name"]}-" is forbidden: {refused}',
        }
        new_conditions = updated_conditions(rs, *([failure] if refused else ()), drop=() if refused else ("ReplicaFailure",), time=timestamp(now))
        if new_conditions:
            status["conditions"] = new_conditions
        if status != rs.get("status"):
            self.replace(world, {**rs, "status": status})
