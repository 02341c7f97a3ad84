"""Stores the objects of the clusters, their versions and history, and the ledger of all writes.

The API (`api/`) and the controllers write through the same functions, so every change has a line in the ledger. Objects are plain JSON dicts
that are never changed in place: a write replaces the dict, so references to the old one stay valid. That makes history, watches and copies
cheap. This module does not handle HTTP, users or permissions.
"""

import hashlib
import random
import uuid
from bisect import bisect_right
from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime
from typing import Any, NamedTuple, Protocol

from portkey_migrate.lab.calls import JOURNAL_COPY, OWN_LEASE
from portkey_migrate.lab.objects.kinds import KINDS

Object = dict[str, Any]


class Writer(NamedTuple):
    """Who writes. `token`: `transition.row#attempt` of `migrate`. The ledger keeps the object before and after only for writes of a session."""

    actor: str
    session: str = ""
    token: str = ""
    verb: str = ""  # the verb as in RBAC; "" for the store's default


class Event(NamedTuple):
    """One change of one object, as a watch reports it."""

    version: int
    type: str  # ADDED, MODIFIED or DELETED
    kind: str
    namespace: str
    name: str
    object: Object  # after the change; for DELETED, the last state with the version of the deletion
    old: Object | None  # before the change


class NotFoundError(Exception):
    """The object does not exist."""


class AlreadyExistsError(Exception):
    """An object of that name exists: `args[0]`."""


class StaleError(Exception):
    """The object has another uid than the deletion expected."""


class CompactedError(Exception):
    """The history does not go back that far. `args[0]` is the oldest version for a watch."""


def timestamp(now: float) -> str:
    """A time as Kubernetes writes it: whole seconds, UTC."""
    return datetime.fromtimestamp(int(now), UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def has_ended(pod: Object) -> bool:
    return pod.get("status", {}).get("phase") in ("Succeeded", "Failed")


def merge_patch(into: Any, patch: Any) -> Any:
    """A merge patch (RFC 7386): null removes a key, objects are merged, anything else is replaced. Neither argument is changed."""
    if not isinstance(patch, dict):
        return patch
    out = dict(into) if isinstance(into, dict) else {}
    for key, value in patch.items():
        if value is None:
            out.pop(key, None)
        else:
            out[key] = merge_patch(out.get(key), value)
    return out


# ---- store ----


#: cluster, kind, namespace, name, old (None: created), new (None: deleted)
Listener = Callable[[str, str, str, str, Object | None, Object | None], None]
#: (object, now) → (the object at that time, the next time at which it will differ, or None)
TimeDependent = Callable[[Object, float], tuple[Object, float | None]]

#: Changes kept for watches, for each cluster. The real cache kept more than 1,500 (facts/kubernetes#watches); older ones get a 410.
HISTORY = 4096
#: The default grace period of a Pod.
GRACE = 30
#: Metadata that an update cannot change.
_OF_THE_SERVER = ("uid", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds", "generation", "resourceVersion", "name", "namespace")
#: Metadata that counts for the generation of a kind (measured).
_COUNTED_METADATA = {"Deployment": "annotations", "EndpointSlice": "labels"}


class Clock(Protocol):
    """The simulation, as far as the store needs it."""

    @property
    def now(self) -> float: ...


def _without_secrets(kind: str, obj: Object | None) -> Object | None:
    """The object for the ledger: values of a Secret are hashed, so that printing the ledger shows none."""
    if kind != "Secret" or obj is None or not obj.get("data"):
        return obj
    return {**obj, "data": {key: "sha256:" + hashlib.sha256(str(value).encode()).hexdigest() for key, value in obj["data"].items()}}


class Store:
    """Objects by (cluster, kind, namespace, name). Picklable, so listeners are bound methods and not closures."""

    traces_journal_copies = False  # True: the requests for the copy of the journal take time, are in the ledger, and are crash points

    def __init__(self, clock: Clock, rng: random.Random) -> None:
        self.clock = clock
        self.rng = rng
        self.objects: dict[str, dict[str, dict[tuple[str, str], Object]]] = {}
        self.versions: dict[str, int] = {}
        self.history: dict[str, list[Event]] = {}
        self.oldest_version: dict[str, int] = {}  # the oldest version from which a watch may start
        self.children: dict[str, dict[str, dict[tuple[str, str, str], None]]] = {}  # cluster → owner's uid → (kind, namespace, name)
        self._sorted: dict[tuple[str, str], dict[str, list[tuple[str, str]]]] = {}  # cluster and kind → namespace → keys; see `list`
        self.ledger: list[dict[str, Any]] = []
        self.listeners: list[Listener] = []
        self.needs_definitions: set[str] = set()  # clusters that serve a custom resource only while its CustomResourceDefinition exists
        self.missing_groups: dict[str, frozenset[str]] = {}  # cluster → API groups that are not installed there
        self.pod_security: dict[str, str] = {}  # cluster → the profile that Pod Security enforces in a Namespace without a label
        self.time_dependent: dict[str, TimeDependent] = {}  # kinds whose objects change only with time (Leases): updated when they are read

    # ---- reads ----

    def add_cluster(self, cluster: str) -> None:
        self.objects[cluster] = {kind: {} for kind in KINDS}
        self.versions[cluster] = 100  # not "1", which a client could mistake for a special value
        self.history[cluster] = []
        self.oldest_version[cluster] = 100
        self.children[cluster] = {}
        self._sorted.clear()

    def serves(self, cluster: str, kind: str) -> bool:
        """Whether the API server of a cluster knows this kind."""
        known = KINDS[kind]
        if known.group in self.missing_groups.get(cluster, ()):
            return False
        return not known.crd or cluster not in self.needs_definitions or ("", known.qualified) in self.objects[cluster]["CustomResourceDefinition"]

    def get(self, cluster: str, kind: str, namespace: str, name: str) -> Object | None:
        obj = self.objects[cluster][kind].get((namespace, name))
        if obj is not None and kind in self.time_dependent:
            return self._refresh(cluster, kind, obj)
        return obj

    def list(self, cluster: str, kind: str, namespace: str = "") -> list[Object]:
        """Sorted by namespace and name. Do not change the returned objects."""
        shelf, known = self.objects[cluster][kind], self._sorted.setdefault((cluster, kind), {})
        if namespace not in known:
            known[namespace] = sorted(shelf) if not namespace else sorted(key for key in shelf if key[0] == namespace)
        names = known[namespace]
        if kind in self.time_dependent:
            return [self._refresh(cluster, kind, shelf[key]) for key in names]
        return [shelf[key] for key in names]

    def changes(self, cluster: str, since: int) -> Sequence[Event]:
        """All changes after a version, oldest first. Raises `CompactedError`."""
        if since < self.oldest_version[cluster]:
            raise CompactedError(self.oldest_version[cluster])
        log = self.history[cluster]
        return log[bisect_right(log, since, key=lambda event: event.version) :]

    def next_timed_change(self, cluster: str, kind: str, namespace: str = "") -> float | None:
        """The next time at which an object changes only with time. An open watch has to be woken then."""
        if kind not in self.time_dependent:
            return None
        moments = [self.time_dependent[kind](obj, self.clock.now)[1] for obj in self.list(cluster, kind, namespace)]
        return min((moment for moment in moments if moment is not None), default=None)

    # ---- writes ----

    def create(self, cluster: str, kind: str, obj: Object, by: Writer, *, uid: str = "", dry: bool = False) -> Object:
        """Stores a new object and returns it with uid, time and version. `dry`: returns the same without a version and stores nothing.

        Raises `AlreadyExistsError`.
        """
        given_metadata = obj.get("metadata", {})
        namespace, name = given_metadata.get("namespace", ""), given_metadata["name"]
        existing = self.objects[cluster][kind].get((namespace, name))
        if existing is not None:
            raise AlreadyExistsError(existing)
        metadata = {
            key: value
            for key, value in _without_empty_parts(given_metadata).items()
            if key not in ("resourceVersion", "deletionTimestamp", "deletionGracePeriodSeconds", "selfLink")
        }
        metadata["uid"] = uid or str(uuid.UUID(int=self.rng.getrandbits(128), version=4))  # the replay of a release gives its own
        metadata["creationTimestamp"] = timestamp(self.clock.now)
        if KINDS[kind].counts:
            metadata["generation"] = 1
        new = {"apiVersion": KINDS[kind].api_version, "kind": kind, **obj, "metadata": metadata}
        if dry:
            return new
        return self._store(cluster, kind, None, new, by, "create", 201)

    def replace(self, cluster: str, kind: str, obj: Object, by: Writer, *, dry: bool = False) -> Object:
        """Replaces an object. Fields of the server (uid, times, generation) stay, and equal content changes nothing.

        A deleted object is removed together with its last finalizer. Raises `NotFoundError`.
        """
        metadata = obj["metadata"]
        namespace, name = metadata.get("namespace", ""), metadata["name"]
        old = self._checked_object(cluster, kind, namespace, name)
        return self._replace(cluster, kind, old, obj, by, "update", dry=dry)

    def patch(self, cluster: str, kind: str, namespace: str, name: str, patch: Mapping[str, Any], by: Writer) -> Object:
        """Merges a patch into the whole object, including its status. Raises `NotFoundError`."""
        old = self._checked_object(cluster, kind, namespace, name)
        return self._replace(cluster, kind, old, merge_patch(old, dict(patch)), by, "patch", dry=False)

    def delete(
        self,
        cluster: str,
        kind: str,
        namespace: str,
        name: str,
        by: Writer,
        *,
        uid: str = "",
        grace: int | None = None,
        dry: bool = False,
    ) -> Object:
        """Removes an object, or marks it as deleted while finalizers, a Pod's grace period or a Namespace's content keep it.

        Returns its new state. Raises `NotFoundError` and `StaleError`.
        """
        old = self._checked_object(cluster, kind, namespace, name, uid)
        metadata = old["metadata"]
        if kind == "Pod" and grace is None and metadata.get("deletionTimestamp"):  # a repeated request without a time keeps the first one
            seconds = int(metadata.get("deletionGracePeriodSeconds", 0))
        else:
            seconds = self._grace_seconds(kind, old, grace)
        new_metadata = dict(metadata)
        if "deletionTimestamp" not in metadata or seconds < metadata.get("deletionGracePeriodSeconds", 0):  # a later request can only shorten it
            new_metadata |= {"deletionTimestamp": timestamp(self.clock.now + seconds), "deletionGracePeriodSeconds": seconds}
        new = {**old, "metadata": new_metadata}
        if kind == "Namespace":
            new["status"] = {**old.get("status", {}), "phase": "Terminating"}
            new_metadata.pop("deletionGracePeriodSeconds", None)  # a Namespace ends when it is empty, not at a certain time
        if KINDS[kind].counts and "deletionTimestamp" not in metadata:
            new_metadata["generation"] = metadata.get("generation", 1) + 1
        remains = bool(metadata.get("finalizers")) or seconds > 0 or (kind == "Namespace" and bool(old.get("spec", {}).get("finalizers")))
        marked = remains or kind == "Pod"  # a watch reports a Pod that is removed at once as marked, other kinds in their last state (measured)
        if dry:
            return new if marked else old
        if not remains:
            return self._store(cluster, kind, old, None, by, "delete", 200, last=new if marked else None)
        if old == new:
            self.record(cluster, kind, namespace, name, by._replace(verb=by.verb or "delete"), 200)
            return old
        return self._store(cluster, kind, old, new, by, "delete", 200)

    def record(self, cluster: str, kind: str, namespace: str, name: str, by: Writer, status: int, *, changed: bool = False, **more: Any) -> None:
        """Adds a mutating request to the ledger, also one that was refused or found its object as requested."""
        if (kind, namespace, name) == ("Lease", *OWN_LEASE):
            return  # a command that takes it has changed nothing yet
        if (kind, namespace) == ("Secret", OWN_LEASE[0]) and name.startswith(JOURNAL_COPY) and not self.traces_journal_copies:
            return
        place = {"cluster": cluster, "kind": kind, "namespace": namespace, "name": name}
        self.ledger.append({"t": self.clock.now, **place, **by._asdict(), "changed": changed, "status": status, **more})

    def restore(self, cluster: str, objects: Mapping[str, Mapping[tuple[str, str], Object]], by: Writer) -> None:
        """Gives a cluster the objects that it had earlier, by kind. Unlike those of a real etcd, their versions do not go back."""
        for kind, shelf in self.objects[cluster].items():
            earlier = objects.get(kind, {})
            for key, obj in list(shelf.items()):
                if key not in earlier or earlier[key]["metadata"]["uid"] != obj["metadata"]["uid"]:
                    self._store(cluster, kind, obj, None, by, "delete", 200)
            for key, obj in earlier.items():
                if shelf.get(key) is not obj:
                    self._store(cluster, kind, shelf.get(key), obj, by, "restore", 200)

    # ---- private ----

    def _checked_object(self, cluster: str, kind: str, namespace: str, name: str, uid: str = "") -> Object:
        old = self.get(cluster, kind, namespace, name)
        if old is None:
            raise NotFoundError((kind, namespace, name))
        if uid and old["metadata"]["uid"] != uid:
            raise StaleError(old)
        return old

    @staticmethod
    def _grace_seconds(kind: str, old: Object, requested: int | None) -> int:
        """Seconds between a Pod's deletion and its end. A Pod without a node, or one that has ended, is removed at once, as other kinds are."""
        if kind != "Pod" or not old.get("spec", {}).get("nodeName") or has_ended(old):
            return 0
        return int(old.get("spec", {}).get("terminationGracePeriodSeconds", GRACE)) if requested is None else requested

    def _replace(self, cluster: str, kind: str, old: Object, obj: Object, by: Writer, verb: str, *, dry: bool) -> Object:
        old_metadata = old["metadata"]
        metadata = {key: value for key, value in obj["metadata"].items() if key in old_metadata or key not in _OF_THE_SERVER}
        metadata |= {key: old_metadata[key] for key in _OF_THE_SERVER if key in old_metadata}
        metadata = _without_empty_parts(metadata)
        new = {**obj, "apiVersion": old["apiVersion"], "kind": kind, "metadata": metadata}
        if old == new:
            if not dry:
                self.record(cluster, kind, old_metadata.get("namespace", ""), old_metadata["name"], by._replace(verb=by.verb or verb), 200)
            return old
        table = KINDS[kind]
        if table.counts:
            ignored_fields = {"metadata", "status"} if not table.crd or "status" in table.subresources else {"metadata"}
            counted_metadata = _COUNTED_METADATA.get(kind, "")
            metadata_counts = old_metadata.get(counted_metadata) != metadata.get(counted_metadata)
            old_fields, new_fields = ({key: value for key, value in one.items() if key not in ignored_fields} for one in (old, new))
            if metadata_counts or old_fields != new_fields:
                metadata["generation"] = old_metadata.get("generation", 1) + 1
        if dry:
            return new
        if self._can_be_removed(kind, new):
            deleted = self._store(cluster, kind, old, None, by, verb, 200, last=new)
            # The response shows the last stored version.
            return {**deleted, "metadata": {**deleted["metadata"], "resourceVersion": old_metadata["resourceVersion"]}}
        return self._store(cluster, kind, old, new, by, verb, 200)

    @staticmethod
    def _can_be_removed(kind: str, new: Object) -> bool:
        """Marked as deleted, with nothing left that prevents the removal. A Pod is removed only by a DELETE with grace 0 from its node."""
        metadata = new["metadata"]
        if "deletionTimestamp" not in metadata or metadata.get("finalizers"):
            return False
        if kind == "Namespace":
            return not new.get("spec", {}).get("finalizers")
        return not metadata.get("deletionGracePeriodSeconds")

    def _store(
        self, cluster: str, kind: str, old: Object | None, new: Object | None, by: Writer, verb: str, status: int, last: Object | None = None
    ) -> Object:
        """The only function that changes an object."""
        self.versions[cluster] = version = self.versions[cluster] + 1
        base: Object = new if new is not None else (last or old or {})
        stored = {**base, "metadata": {**base["metadata"], "resourceVersion": str(version)}}
        namespace, name = stored["metadata"].get("namespace", ""), stored["metadata"]["name"]
        shelf = self.objects[cluster][kind]
        if old is None or new is None:
            for listed in ("", namespace):
                self._sorted.get((cluster, kind), {}).pop(listed, None)
        if new is None:
            del shelf[namespace, name]
        else:
            shelf[namespace, name] = stored
        self._update_owners(cluster, (kind, namespace, name), old, None if new is None else stored)
        self._add_to_history(
            cluster, Event(version, "DELETED" if new is None else "MODIFIED" if old is not None else "ADDED", kind, namespace, name, stored, old)
        )
        objects = {"before": _without_secrets(kind, old), "after": _without_secrets(kind, None if new is None else stored)} if by.session else {}
        self.record(cluster, kind, namespace, name, by._replace(verb=by.verb or verb), status, changed=True, **objects)
        for listener in self.listeners:
            listener(cluster, kind, namespace, name, old, None if new is None else stored)
        return stored

    def _update_owners(self, cluster: str, key: tuple[str, str, str], old: Object | None, new: Object | None) -> None:
        before = () if old is None else old["metadata"].get("ownerReferences", ())
        after = () if new is None else new["metadata"].get("ownerReferences", ())
        if before is not after and before != after:
            children = self.children[cluster]
            for owner in before:
                own_children = children.get(owner["uid"], {})
                own_children.pop(key, None)
                if not own_children:
                    children.pop(owner["uid"], None)
            for owner in after:
                children.setdefault(owner["uid"], {})[key] = None

    def _refresh(self, cluster: str, kind: str, obj: Object) -> Object:
        """Updates an object that changes only with time when it is read: a new version, but no line in the ledger, and nothing is woken."""
        new, _ = self.time_dependent[kind](obj, self.clock.now)
        if new is obj or new == obj:
            return obj
        self.versions[cluster] = version = self.versions[cluster] + 1
        stored = {**new, "metadata": {**new["metadata"], "resourceVersion": str(version)}}
        namespace, name = stored["metadata"].get("namespace", ""), stored["metadata"]["name"]
        self.objects[cluster][kind][namespace, name] = stored
        self._add_to_history(cluster, Event(version, "MODIFIED", kind, namespace, name, stored, obj))
        return stored

    def _add_to_history(self, cluster: str, event: Event) -> None:
        log = self.history[cluster]
        log.append(event)
        if len(log) > HISTORY + HISTORY // 4:
            self.oldest_version[cluster] = log[-HISTORY - 1].version
            del log[:-HISTORY]


def _without_empty_parts(metadata: Mapping[str, Any]) -> Object:
    return {key: value for key, value in metadata.items() if value or key not in ("finalizers", "ownerReferences", "labels", "annotations")}
