"""Objects that show that the storage of the target works: a Pod writes to a volume, and another one reads it, or a restored snapshot of it.

They are in a Namespace of their own, and are removed after the test.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from portkey_migrate.apps.objects.namespace import MakeNamespace
from portkey_migrate.apps.pods.helper_pods import failure_of_pod
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, is_default_class
from portkey_migrate.core.cluster.own_pods import STORAGE_TEST, helper_image, with_requests
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.items import Item, Recipe, undo
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Task, flatten, value_at
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok
from portkey_migrate.core.model.tasks import CopiedObjects
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import OnRollback, Step
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.workloads.pod_problems import explain
from portkey_migrate.systems.kube.clients import KUBECTL

NAMESPACE = "pm-storage-test"
#: The task that tests each storage of the target without a snapshot.
KEEPS_A_WRITE = "storage-keeps-a-write"
_SNAPSHOTS = "snapshot.storage.k8s.io"
#: How the names of provisioners end that create no volumes.
_WITHOUT_VOLUMES = ("/no-provisioner", "/bucket")


def classes_to_test(context: Context) -> CopiedObjects:
    """One StorageClass for each provisioner of the target: the default one, or the first by name."""
    classes = sorted(context.list("target", "StorageClass"), key=lambda found: (not is_default_class(found), found["metadata"]["name"]))
    chosen: dict[str, str] = {}
    for storage_class in classes:
        if not storage_class["provisioner"].endswith(_WITHOUT_VOLUMES):
            chosen.setdefault(storage_class["provisioner"], storage_class["metadata"]["name"])
    if not chosen:
        raise Blocked("Talos has no StorageClass that creates volumes", why="install its storage first")
    return CopiedObjects(tuple(f"StorageClass//{name}" for name in chosen.values()))


def _claim(source: Mapping[str, Any]) -> dict[str, Any]:
    return {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, **source}


def _pod(claim: str, command: str) -> dict[str, Any]:
    container = {"name": "main", "command": ["sh", "-ec", command], "volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": claim}}
    return {"restartPolicy": "Never", "terminationGracePeriodSeconds": 0, "containers": [container], "volumes": [volume]}


def _objects(key: str, storage_class: str = "") -> Mapping[str, tuple[str, dict[str, Any]]]:
    """The kind and the spec of each object by name, in the order in which they are created.

    `key`: the text that is written. Without `storage_class`, the default class is tested with a snapshot.
    """
    if storage_class:
        claim = f"written-{storage_class}"
        return {
            claim: ("PersistentVolumeClaim", _claim({"storageClassName": storage_class})),
            f"writer-{storage_class}": ("Pod", _pod(claim, f"echo {key} > /data/test; sync")),
            f"reader-{storage_class}": ("Pod", _pod(claim, f"grep -x {key} /data/test")),
        }
    restored = {"dataSource": {"apiGroup": _SNAPSHOTS, "kind": "VolumeSnapshot", "name": "snapshot"}}
    return {
        "written": ("PersistentVolumeClaim", _claim({})),
        "writer": ("Pod", _pod("written", f"echo {key} > /data/test; sync")),
        "snapshot": ("VolumeSnapshot", {"source": {"persistentVolumeClaimName": "written"}}),
        "restored": ("PersistentVolumeClaim", _claim(restored)),
        "reader": ("Pod", _pod("restored", f"grep -x {key} /data/test")),
    }


class MakeTestObject(Step):
    """Creates one object of the test, and waits until it has shown its result."""

    kind = "storage-test"
    name_format = "storage-test:{object}"
    title = Title("Test the storage", undo="Remove the test")
    timeout = 300.0  # a node may have to pull the image
    verbs = ("get", "create", "delete")
    object: str
    storage_class: str = ""

    def ref(self, context: Context) -> Ref:
        return Ref("target", _objects("", self.storage_class)[self.object][0], NAMESPACE, self.object)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {MADE_BY_FIELD: context.key}

    def sent_only(self, context: Context) -> Fields:
        """The spec is not compared, because the API server adds defaults to it."""
        kind, spec = _objects(context.key, self.storage_class)[self.object]
        if kind == "Pod":
            spec["containers"] = with_requests([{**container, "image": helper_image(context, STORAGE_TEST)} for container in spec["containers"]])
        return flatten(spec, "spec")

    def verify(self, change: Change, context: Context) -> CheckResult:
        seen = context.get(change.ref)
        if change.after is None or seen.object is None:
            return super().verify(change, context)
        status, watch = seen.object.get("status", {}), Ref("target", change.ref.kind, NAMESPACE, "")
        if change.ref.kind == "Pod":
            if status.get("phase") == "Failed":
                logs = Fix(to_copy=KUBECTL.line(context, "target", NAMESPACE, "logs", self.object))
                return block(f"{self.object}: the Pod has failed: it {failure_of_pod(seen.object).text}", logs)
            if status.get("phase") == "Succeeded":
                return ok("the Pod has succeeded")
            why = ": ".join(filter(None, (self._missing_volume(context), explain(context, change.ref, [seen.object])[0])))
            return not_yet(why or f"the Pod is {status.get('phase')}", watch=watch)
        if change.ref.kind == "VolumeSnapshot":
            why = value_at(status, "error.message") or "the snapshot is not ready"
            return ok("the snapshot is ready") if status.get("readyToUse") else not_yet(str(why), watch=watch)
        return ok("created")  # a claim can wait for its Pod

    def _missing_volume(self, context: Context) -> str:
        claim = context.get(MakeTestObject(object_names(self.storage_class)[0], self.storage_class).ref(context)).object
        if value_at(claim, "spec.volumeName"):
            return ""
        return f"{f'StorageClass {self.storage_class}' if self.storage_class else 'the default StorageClass'} has created no volume"


class DeleteVolumeWithClaim(Step):
    """Sets the reclaim policy Delete on the volume of a claim of the test. With Retain, its image would stay in Ceph."""

    kind = "storage-test-policy"
    name_format = "storage-test-policy:{claim}"
    on_rollback = OnRollback.NOTHING
    claim: str

    def ref(self, context: Context) -> Ref:
        claim = context.get(Ref("target", "PersistentVolumeClaim", NAMESPACE, self.claim)).object
        return Ref("target", "PersistentVolume", "", str(value_at(claim, "spec.volumeName") or f"{NAMESPACE}-none"))

    def rolls_back(self, begun: Mapping[str, Change]) -> bool:
        return MakeTestObject(self.claim).name in begun

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None if observed.object is None else {"spec.persistentVolumeReclaimPolicy": "Delete"}


class RemoveTestObject(Step):
    """Deletes one object of the test, and waits until its volume is gone too. "": the Namespace."""

    kind = "storage-test-remove"
    on_rollback = OnRollback.NOTHING
    timeout = 300.0
    verbs = ("get", "delete")
    object: str = ""
    storage_class: str = ""

    @property
    def name(self) -> str:
        return f"remove-storage-test:{self.object or 'namespace'}"

    def ref(self, context: Context) -> Ref:
        return MakeTestObject(self.object, self.storage_class).ref(context) if self.object else Ref("target", "Namespace", "", NAMESPACE)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        ours = observed.object is None or value_at(observed.object, MADE_BY_FIELD) == context.key
        return None if ours else {}

    def verify(self, change: Change, context: Context) -> CheckResult:
        policy = context.changes.get(DeleteVolumeWithClaim(self.object).name)
        for ref in (change.ref, *([policy.ref] if policy is not None else [])):
            if change.after is None and context.get(ref).object is not None:
                return not_yet(f"{ref} is not deleted yet", watch=Ref("target", ref.kind, ref.namespace, ""))
        return ok("deleted" if change.after is None else "it belongs to somebody else, so it is not deleted")


def object_names(storage_class: str = "") -> tuple[str, ...]:
    return tuple(_objects("", storage_class))


# ---- tasks ----
# `storage-carries-a-write` writes to a new volume, restores a snapshot of it, and reads it. `storage-keeps-a-write` needs no snapshots: it writes to
# a new volume of each storage, and reads it from a second Pod.


def _test_storage(task: Task, inventory: CopiedObjects | None) -> Recipe:
    tests = [item for storage_class in _classes(inventory) for item in _test(storage_class)]
    return {"done": [MakeNamespace(NAMESPACE), *tests, RemoveTestObject()]}


def _undo_test(task: Task, inventory: CopiedObjects | None) -> Recipe:
    classes = _classes(inventory)
    objects = [MakeTestObject(name, storage_class) for storage_class in classes for name in object_names(storage_class)]
    policies = [policy for storage_class in classes for policy in _policies(storage_class)]
    return {"todo": [*policies, *undo([MakeNamespace(NAMESPACE), *objects])]}


def _classes(inventory: CopiedObjects | None) -> Sequence[str]:
    """The names of the StorageClasses. "": the default one, with a snapshot."""
    return [name.rpartition("/")[2] for name in inventory.objects] if inventory else [""]


def _test(storage_class: str) -> list[Item]:
    names = object_names(storage_class)
    written, writer, *others = (MakeTestObject(name, storage_class) for name in names)
    first, *later = _policies(storage_class)  # a claim may get its volume only when its Pod starts
    return [written, writer, first, *others, *later, *(RemoveTestObject(name, storage_class) for name in reversed(names))]


def _policies(storage_class: str) -> list[DeleteVolumeWithClaim]:
    return [DeleteVolumeWithClaim(name) for name in object_names(storage_class) if name.startswith(("written", "restored"))]


STORAGE_TEST_TASKS = tuple(
    Method(
        name,
        _test_storage,
        _undo_test,
        words={"moves": moves, "back": "removes what the test has created"},
        kind="task",
    )
    for name, moves in (
        ("storage-carries-a-write", "writes to a new volume, restores a snapshot of it, and reads it"),
        (KEEPS_A_WRITE, "writes to a new volume on each storage backend, and reads it from another Pod"),
    )
)
