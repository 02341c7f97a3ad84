"""Keeps the status of PodDisruptionBudgets and ResourceQuotas, which the API server enforces.

Reproduces facts/kubernetes#drains-and-disruption-budgets, facts/kubernetes#quota-of-zero-pods and facts/simplifications#kubernetes-api.
"""

from collections.abc import Iterable

from portkey_migrate.lab.api.admission import quota_names, used_amounts
from portkey_migrate.lab.controllers.controller import Controller, Key, ObjectController, is_active, is_ready, key_of, labels_match, owner_name
from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.objects.store import Object
from portkey_migrate.lab.world import Simulation

# ---- disruption budgets ----
# PodDisruptionBudget: how many Pods may be evicted. A DELETE or a scale does not check it.


class DisruptionBudgets(ObjectController):
    name = "disruption-controller"
    kinds = frozenset({"PodDisruptionBudget", "Pod"})
    subject = "PodDisruptionBudget"

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind == "PodDisruptionBudget":
            if new is not None:
                yield key_of(obj), 0.02
            return
        for budget in self.list(world, "PodDisruptionBudget", obj["metadata"]["namespace"]):
            yield key_of(budget), 0.02

    def handle_object(self, world: Simulation, now: float, key: Key, budget: Object) -> None:
        selector = (budget["spec"].get("selector") or {}).get("matchLabels")
        pods = [one for one in self.list(world, "Pod", key[0]) if labels_match(one["metadata"].get("labels", {}), selector)]
        live = [one for one in pods if is_active(one)]
        healthy = sum(is_ready(one) for one in live)
        # A number counts existing Pods. A percentage, or maxUnavailable, refers to the replicas of their controllers (measured).
        expected = len(pods) if isinstance(budget["spec"].get("minAvailable"), int) else self._expected(world, key[0], live)
        desired = _desired(budget["spec"], expected)
        status = {
            "currentHealthy": healthy,
            "desiredHealthy": desired,
            "disruptionsAllowed": max(healthy - desired, 0) if expected else 0,
            "expectedPods": expected,
            "observedGeneration": budget["metadata"].get("generation", 1),
        }
        if status != {field: budget.get("status", {}).get(field) for field in status} or budget["status"].get("disruptedPods"):
            self.replace(world, {**budget, "status": status})

    def _expected(self, world: Simulation, namespace: str, live: list[Object]) -> int:
        """The replicas of the Pods' controllers, not the number of existing Pods."""
        names = {("ReplicaSet", owner_name(one, "ReplicaSet")) for one in live} | {("StatefulSet", owner_name(one, "StatefulSet")) for one in live}
        owners = (self.get(world, kind, namespace, name) for kind, name in sorted((kind, name) for kind, name in names if name))
        return sum(int(one["spec"].get("replicas", 1)) for one in owners if one is not None)


def _desired(spec: Object, expected: int) -> int:
    if "minAvailable" in spec:
        return _number(spec["minAvailable"], expected)
    return max(expected - _number(spec.get("maxUnavailable", 0), expected), 0)


def _number(value: object, expected: int) -> int:
    text = str(value)
    return -(-expected * int(text[:-1]) // 100) if text.endswith("%") else int(text)


# ---- quotas ----
# ResourceQuota: what it counts.


class Quotas(Controller):
    """Updates status.hard and status.used, 7-15 ms after the spec."""

    name = "resourcequota-controller"
    kinds = frozenset(kind.kind for kind in KINDS.values() if kind.namespaced and kind.stored)

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind == "ResourceQuota":
            counting = [obj]
        elif old is None or new is None:
            names = set(quota_names(kind))
            counting = [one for one in self.list(world, "ResourceQuota", obj["metadata"]["namespace"]) if names & set(one["spec"].get("hard", {}))]
        else:
            return
        for quota in counting:
            yield key_of(quota), world.rng(f"{self.cluster}/quotas").uniform(0.007, 0.015)

    def handle_key(self, world: Simulation, now: float, key: Key) -> None:
        quota = self.get(world, "ResourceQuota", *key)
        if quota is None:
            return
        hard = quota["spec"].get("hard", {})
        status: Object = {"hard": dict(hard), "used": used_amounts(world.store, self.cluster, quota)}
        self.set_status(world, quota, status)
