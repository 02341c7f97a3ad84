"""ResourceQuota: what it counts.

Reproduces facts/kubernetes#quota-of-zero-pods and facts/simplifications#kubernetes-api.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from portkey_migrate.lab.api.quota import quota_names, used_amounts
from portkey_migrate.lab.controllers import Controller, Key, Object, key_of, new_or_old
from portkey_migrate.lab.objects.kinds import KINDS

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation


class Quotas(Controller):
    """Updates status.hard and status.used, 7-15 ms after the spec."""

    name = "resourcequota-controller"
    kinds = frozenset(kind.kind for kind in KINDS.values() if kind.namespaced and kind.stored)

    def affected_keys(self, world: Simulation, kind: str, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        obj = new_or_old(old, new)
        if kind == "ResourceQuota":
            counting = [obj]
        elif old is None or new is None:
            names = set(quota_names(kind))
            counting = [one for one in self.list(world, "ResourceQuota", obj["metadata"]["namespace"]) if names & set(one["spec"].get("hard", {}))]
        else:
            return
        for quota in counting:
            yield key_of(quota), world.rng(f"{self.cluster}/quotas").uniform(0.007, 0.015)

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        del now
        quota = self.get(world, "ResourceQuota", *key)
        if quota is None:
            return None
        hard = quota["spec"].get("hard", {})
        status: Object = {"hard": dict(hard), "used": used_amounts(world.store, self.cluster, quota)}
        if status != quota.get("status"):
            self.replace(world, {**quota, "status": status})
        return None
