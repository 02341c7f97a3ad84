"""The cluster of tests that only read: a change or a wait fails the test. Tests that send changes use `toy_system.py`."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from portkey_migrate.core.errors import NotServed, Unreachable
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import BARE_KINDS, kind_name_of


class ReadOnlySystem:
    def kubectl(self):
        return ("kubectl", "--context", "home")

    def watch(self, kind: str, namespace: str, since: str, timeout: float) -> None:
        raise AssertionError("a check never waits")

    def send(self, change: Change, seen: Observation, token: str) -> str:
        raise AssertionError("a check changes nothing")

    def manual_commands(self, change: Change) -> Any:
        raise AssertionError("a check changes nothing")


class FakeCluster(ReadOnlySystem):
    """A cluster that answers from the manifests in `objects`, which a test may change.

    It replaces `Kube` and not the API server, so its lists have the `kind` that `Kube` adds.
    """

    def __init__(self, manifests: Iterable[dict[str, Any]] = ()) -> None:
        self.objects: dict[tuple[str, str, str], dict[str, Any]] = {}  # by kind, namespace and name
        self.unserved: set[str] = set()  # kinds that the cluster does not know
        self.hidden: set[str] = set()  # kinds that the role of `migrate` may not list
        self.only_listed: set[str] = set()  # kinds that it may list, but not get
        self.put(*manifests)

    def require_answer(self) -> None:
        """It always answers."""

    def refusal_of_fields(self, _ref: Ref, _fields: Any) -> str:
        """Its kinds have no schema."""
        return ""

    def put(self, *manifests: dict[str, Any]) -> None:
        """A manifest without `apiVersion` has the name of its kind in `kind`."""
        for manifest in manifests:
            key = ObjectKey.of(manifest)
            self.objects[key if "apiVersion" in manifest else key._replace(kind=manifest["kind"])] = manifest

    def read(self, ref: Ref) -> Observation:
        self._require_served(ref.kind)
        if ref.kind in self.only_listed:
            raise Unreachable(f"the cluster refused the request for {ref.kind} {ref.name}", status=403)
        manifest = self.objects.get((ref.kind, ref.namespace, ref.name))
        if manifest is None:
            return Observation(None)
        return Observation(manifest, "1", manifest["metadata"].get("uid", ""), "deletionTimestamp" in manifest["metadata"])

    def list(self, kind: str, namespace: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        self._require_served(kind)
        return [
            manifest
            for (its_kind, its_namespace, _), manifest in sorted(self.objects.items())
            if its_kind == kind and namespace in ("", its_namespace)
        ], "1"

    def definitions(self):
        return self.list("CustomResourceDefinition")[0]

    def all_objects(self, in_parallel: object) -> Mapping[str, Any]:
        served = [manifest for manifest in self.objects.values() if manifest["kind"] not in self.unserved]
        return all_objects(served, dict.fromkeys(self.hidden, "forbidden"))

    def _require_served(self, kind: str) -> None:
        if kind in self.unserved:
            raise NotServed(f"the cluster serves no {kind}", why="install what brings it")


def all_objects(manifests, unread=None):
    """What a cluster answers when it is asked for all its objects. A manifest with a bare kind needs no `apiVersion`."""
    objects = [{"apiVersion": f"{BARE_KINDS.get(manifest['kind'], '')}/v1".lstrip("/"), **manifest} for manifest in manifests]
    return {"kinds": {kind_name_of(found): "namespace" in found["metadata"] for found in objects}, "objects": objects, "unread": unread or {}}
