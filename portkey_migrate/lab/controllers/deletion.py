"""Effects of a DELETE: a Namespace's content, the children of a deleted owner, and claims and volumes that are in use.

These are three controllers of the real controller-manager.

Reproduces facts/kubernetes#finalizers-and-owners, facts/kubernetes#deleted-namespaces and facts/kubernetes#claims-in-use.
"""

from collections import Counter
from collections.abc import Iterable

from portkey_migrate.lab.controllers.controller import Controller, Key
from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.objects.store import Object, has_ended
from portkey_migrate.lab.storage.volumes import claims
from portkey_migrate.lab.world import Simulation

#: Seconds until a Namespace is handled again. Measured: a simple one was gone after 5.1 s, one with a finalizer 4.1 s after that was removed
#: (facts/kubernetes#deleted-namespaces).
_NAMESPACE_INTERVAL = 5.0
_FIRST_DELAY = 0.05


class Namespaces(Controller):
    """Deletes the content of a Terminating Namespace, then removes it. Reports what prevents that."""

    name = "namespace-controller"
    kinds = frozenset({"Namespace"})

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if new is not None and "deletionTimestamp" in new["metadata"] and (old is None or "deletionTimestamp" not in old["metadata"]):
            yield (new["metadata"]["name"],), _FIRST_DELAY

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        namespace = self.get(world, "Namespace", "", key[0])
        if namespace is None or "deletionTimestamp" not in namespace["metadata"]:
            return None
        objects = [obj for kind in KINDS.values() if kind.namespaced and kind.stored for obj in self.list(world, kind.kind, key[0])]
        for obj in objects:
            if "deletionTimestamp" not in obj["metadata"]:
                self.delete(world, obj)
        first = not namespace.get("status", {}).get("conditions")
        if not first and not objects:
            self.replace(world, {**namespace, "spec": {**namespace.get("spec", {}), "finalizers": []}})
            return None
        held = Counter(name for obj in objects for name in obj["metadata"].get("finalizers", ()))
        message = ", ".join(f"{name} in {count} resource instances" for name, count in sorted(held.items()))
        conditions = [{"type": "NamespaceFinalizersRemaining", "status": str(bool(held)), "message": message}]
        self.patch(world, namespace, {"status": {"phase": "Terminating", "conditions": conditions}})
        return now + _NAMESPACE_INTERVAL


class GarbageCollector(Controller):
    """Deletes objects whose owners are all gone."""

    name = "generic-garbage-collector"
    kinds = frozenset(kind.kind for kind in KINDS.values() if kind.stored)

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        metadata = obj["metadata"]
        if new is None and metadata["uid"] in world.store.children[self.cluster]:
            yield (metadata["uid"],), self._delay(world)
        for owner in metadata.get("ownerReferences", ()):
            if owner["kind"] not in KINDS:
                continue
            owner_namespace = metadata.get("namespace", "") if KINDS[owner["kind"]].namespaced else ""
            owner_object = world.store.objects[self.cluster][owner["kind"]].get((owner_namespace, owner["name"]))
            if old is None and (owner_object is None or owner_object["metadata"]["uid"] != owner["uid"]):
                yield (owner["uid"],), self._delay(world)  # created without an existing owner

    def _delay(self, world: Simulation) -> float:
        return world.rng(f"{self.cluster}/garbage").uniform(0.02, 0.1)

    def handle_key(self, world: Simulation, now: float, key: Key) -> None:
        for child in self._children(world, key[0]):
            owners = [one for one in child["metadata"].get("ownerReferences", ()) if one["uid"] != key[0]]
            if owners:
                self.replace(world, {**child, "metadata": {**child["metadata"], "ownerReferences": owners}})
            elif "deletionTimestamp" not in child["metadata"]:
                self.delete(world, child)

    def _children(self, world: Simulation, uid: str) -> list[Object]:
        keys = sorted(world.store.children[self.cluster].get(uid, ()))
        return [world.store.objects[self.cluster][kind][namespace, name] for kind, namespace, name in keys]


class Protection(Controller):
    """Keeps a deleted claim while a Pod uses it, and a deleted volume while it is bound. Both are removed 0.05 s later."""

    name = "pvc-protection-controller"
    kinds = frozenset({"PersistentVolumeClaim", "PersistentVolume", "Pod"})

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        metadata = obj["metadata"]
        if kind == "Pod":
            for claim in claims(obj) if new is None or has_ended(new) else ():
                yield ("PersistentVolumeClaim", metadata["namespace"], claim), 0.03
        elif new is not None and "deletionTimestamp" in metadata:
            yield (kind, metadata.get("namespace", ""), metadata["name"]), 0.03

    def handle_key(self, world: Simulation, now: float, key: Key) -> None:
        kind, namespace, name = key
        obj = self.get(world, kind, namespace, name)
        if obj is None or "deletionTimestamp" not in obj["metadata"]:
            return
        if kind == "PersistentVolume":
            in_use, finalizer = obj.get("status", {}).get("phase") == "Bound", "kubernetes.io/pv-protection"
        else:
            in_use, finalizer = self._is_used(world, namespace, name), "kubernetes.io/pvc-protection"
        if not in_use:
            finalizers = [one for one in obj["metadata"].get("finalizers", ()) if one != finalizer]
            self.replace(world, {**obj, "metadata": {**obj["metadata"], "finalizers": finalizers}})

    def _is_used(self, world: Simulation, namespace: str, name: str) -> bool:
        """A Pod without a node uses nothing (measured)."""
        return any(name in claims(pod) for pod in self.list(world, "Pod", namespace) if pod["spec"].get("nodeName") and not has_ended(pod))
