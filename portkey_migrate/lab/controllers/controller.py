"""What all controllers share: the work queue, and functions that read objects.

A controller has a work queue. A change of one of its kinds adds keys, each with the time at which it is due, and `reconcile` handles the keys
that are due. Nothing else wakes it, so a period without changes costs nothing. Controllers are picklable and write through the store under
their names.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, ClassVar

from portkey_migrate.lab.objects.store import AlreadyExistsError, NotFoundError, Object, Writer, timestamp

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

Key = tuple[str, ...]


@dataclass
class Controller:
    """One controller of one cluster. A subclass defines which keys a change concerns (`affected_keys`) and how to handle one (`handle_key`)."""

    cluster: str
    due: dict[Key, float] = field(default_factory=dict)
    delays: dict[Key, float] = field(default_factory=dict)  # work that has begun → when it ends

    name = ""
    kinds: ClassVar[Collection[str]] = frozenset()
    needs_api = True

    def __post_init__(self) -> None:
        self.by = Writer(self.name)  # the writer's name in the ledger
        self.name = f"{self.cluster}/{self.name}"  # in the simulation

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        """The keys that a change concerns, each with the seconds after which it is due. `obj`: the new object, or the one that was deleted."""
        raise NotImplementedError

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        """Handles one key. Returns when to handle it again even if nothing changes."""
        raise NotImplementedError

    def enqueue(self, key: Key, when: float) -> None:
        """Adds a key that is due at `when`, or earlier if it already is."""
        self.due[key] = min(when, self.due.get(key, when))

    def notice(self, world: Simulation, kind: str, old: Object | None, new: Object | None) -> None:
        """Adds the keys of a change of one of its kinds, and has the controller woken when the first one is due."""
        for key, later in self.affected_keys(world, kind, new or old or {}, old, new):
            self.enqueue(key, world.now + later)
        if self.due:
            world.wake(self.name, min(self.due.values()))

    def reconcile(self, world: Simulation, now: float) -> float | None:
        """Handles all keys that are due, ordered by time and name. Returns when the next one is due.

        Without its API a controller stands still. It is woken when the API answers again.
        """
        if self.needs_api and self.cluster in world.silent_clusters:
            return None
        for _, key in sorted((when, key) for key, when in self.due.items() if when <= now):
            if self.due.get(key, now + 1) > now:
                continue  # an earlier key has postponed it
            del self.due[key]
            next_time = self.handle_key(world, now, key)
            if next_time is not None:
                self.enqueue(key, next_time)
        return min(self.due.values(), default=None)

    # ---- helpers for all controllers ----

    def busy_until(self, world: Simulation, work: Key, seconds: float) -> float | None:
        """The end of work that takes `seconds` from the first call. None when it has ended: the next call begins it again."""
        end = self.delays.setdefault(work, world.now + seconds)
        if world.now < end:
            return end
        del self.delays[work]
        return None

    def get(self, world: Simulation, kind: str, namespace: str, name: str) -> Object | None:
        return world.store.get(self.cluster, kind, namespace, name)

    def list(self, world: Simulation, kind: str, namespace: str = "") -> Iterable[Object]:
        return world.store.list(self.cluster, kind, namespace)

    def create(self, world: Simulation, kind: str, obj: Object) -> Object | None:
        """Returns None if an object of that name exists, or the namespace is being deleted: a controller then tries again and does not fail."""
        namespace = obj["metadata"].get("namespace", "")
        if namespace and not is_active(self.get(world, "Namespace", "", namespace)):
            return None
        try:
            return world.store.create(self.cluster, kind, obj, self.by)
        except AlreadyExistsError:
            return None

    def create_owned(self, world: Simulation, owner: Object, kind: str, metadata: Object, **fields: Any) -> Object | None:
        """Creates an object in the namespace of its controlling owner."""
        owned = {**metadata, "namespace": owner["metadata"]["namespace"], "ownerReferences": [owner_reference(owner)]}
        return self.create(world, kind, {"metadata": owned, **fields})

    def set_status(self, world: Simulation, obj: Object, status: Object) -> None:
        if status != obj.get("status"):
            self.replace(world, {**obj, "status": status})

    def set_conditions(self, world: Simulation, obj: Object, *conditions: Object) -> None:
        self.set_status(world, obj, {**obj.get("status", {}), "conditions": updated_conditions(obj, *conditions, time=timestamp(world.now))})

    def patch(self, world: Simulation, obj: Object, patch: Mapping[str, Any]) -> Object:
        metadata = obj["metadata"]
        return world.store.patch(self.cluster, obj["kind"], metadata.get("namespace", ""), metadata["name"], patch, self.by)

    def replace(self, world: Simulation, obj: Object) -> Object:
        return world.store.replace(self.cluster, obj["kind"], obj, self.by)

    def delete(self, world: Simulation, obj: Object, grace: int | None = None) -> None:
        metadata = obj["metadata"]
        with suppress(NotFoundError):
            world.store.delete(self.cluster, obj["kind"], metadata.get("namespace", ""), metadata["name"], self.by, uid=metadata["uid"], grace=grace)


class ObjectController(Controller):
    """Has one key for each object of the kind `subject`: its namespace and name. It leaves alone those that are being deleted."""

    subject = ""

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        obj = self.get(world, self.subject, *key)
        return self.handle_object(world, now, key, obj) if obj is not None and is_active(obj) else None

    def handle_object(self, world: Simulation, now: float, key: Key, obj: Object, /) -> float | None:
        """Returns when to handle the object again even if nothing changes."""
        raise NotImplementedError


def key_of(obj: Object) -> Key:
    return (obj["metadata"].get("namespace", ""), obj["metadata"]["name"])


def is_active(obj: Object | None) -> bool:
    """It exists and is not being deleted."""
    return obj is not None and "deletionTimestamp" not in obj["metadata"]


def owner_name(obj: Object, kind: str) -> str | None:
    """The name of the controlling owner of that kind."""
    for one in obj["metadata"].get("ownerReferences", ()):
        if one.get("controller") and one["kind"] == kind:
            return str(one["name"])
    return None


def owner_reference(obj: Object) -> Object:
    """An ownerReference that names this object as the controller."""
    metadata = obj["metadata"]
    return {
        "apiVersion": obj["apiVersion"],
        "kind": obj["kind"],
        "name": metadata["name"],
        "uid": metadata["uid"],
        "controller": True,
        "blockOwnerDeletion": True,
    }


def labels_match(labels: Mapping[str, str], selector: Mapping[str, str] | None) -> bool:
    """Whether the labels match an equality selector. No selector matches nothing."""
    return bool(selector) and all(labels.get(key) == value for key, value in (selector or {}).items())


def is_ready(pod: Object) -> bool:
    """Whether its Ready condition is True. It may be Terminating."""
    return any(one["type"] == "Ready" and one["status"] == "True" for one in pod.get("status", {}).get("conditions", ()))


def updated_conditions(obj: Object, *new: Object, drop: Iterable[str] = (), time: str) -> list[Object]:
    """The object's conditions with the given ones replaced, sorted by type. The time changes only if the status does."""
    by_type = {one["type"]: one for one in obj.get("status", {}).get("conditions", ())}
    for one in new:
        previous = by_type.get(one["type"], {})
        since = previous.get("lastTransitionTime", time) if previous.get("status") == one["status"] else time
        by_type[one["type"]] = {**one, "lastTransitionTime": since}
    for name in drop:
        by_type.pop(name, None)
    return [by_type[name] for name in sorted(by_type)]


def exit_state(code: int, time: str) -> Object:
    """The state of a container that has ended with this status."""
    return {"terminated": {"exitCode": code, "reason": "Error" if code else "Completed", "finishedAt": time}}


def ended(pod: Object, code: int, time: str) -> Object:
    """The Pod after its containers have ended with this status."""
    conditions = [{"type": name, "status": "False", "reason": "PodCompleted"} for name in ("ContainersReady", "Ready")]
    containers = [{**one, "ready": False, "started": False, "state": exit_state(code, time)} for one in pod["status"].get("containerStatuses", ())]
    changes = {"phase": "Failed" if code else "Succeeded", "containerStatuses": containers}
    if init := pod["status"].get("initContainerStatuses"):  # the kubelet stops the sidecars
        stopped = {"ready": False, "started": False, "state": exit_state(0, time)}
        changes["initContainerStatuses"] = [{**status, **stopped} if "running" in status["state"] else status for status in init]
    return {**pod, "status": {**pod["status"], **changes, "conditions": updated_conditions(pod, *conditions, time=time)}}


def items_at(obj: Any, *path: str) -> Iterator[Any]:
    """The items of a list at a path inside an object; empty if there is none."""
    for key in path:
        obj = obj.get(key) if isinstance(obj, Mapping) else None
    yield from obj or ()
