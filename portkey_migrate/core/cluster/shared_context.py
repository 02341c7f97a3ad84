"""Contexts that share what they read, for a command that changes nothing and looks at many subjects.

Each kind is listed once, and single objects are taken from the lists. A transition never uses these contexts: it has to see what has changed
since its last step. See docs/decisions/0071.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import OWNERS, by_owner
from portkey_migrate.core.errors import NotServed, Unreachable
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import Observation, Ref
from portkey_migrate.core.ports import System

_CLUSTERS = ("source", "target")
#: The name under which a context remembers all objects of a side (`inspection/assignment/objects.py`).
OBJECTS_OF = "objects of the {}"
_NOT_LISTED = ("Operation", "Drain", "Relay", "Template", "ClaimUsers", "VolumePlace", "Ownership")  # parts of other objects
_TOO_LARGE_TO_LIST = ("CustomResourceDefinition",)  # the schemas of an operator have megabytes
_HELM_REVISION = "sh.helm.release."  # starts the names of the Secrets that lists leave out


@dataclass
class SharedContext(Context):
    #: One list of each kind for all subjects. For a single subject, only its namespaces are read: Secrets of others are not needed.
    all_namespaces: bool = False
    _answers: dict[tuple[str, str, str], Any] = field(default_factory=dict)
    _refused: set[tuple[str, str]] = field(default_factory=set)  # lists of all namespaces that our role does not allow

    def refresh(self) -> Context:
        """Clears what all contexts have read."""
        self._answers.clear()
        return super().refresh()

    def get(self, ref: Ref) -> Observation:
        if ref.system not in _CLUSTERS or ref.kind in _NOT_LISTED:
            return super().get(ref)
        if ref.kind in _TOO_LARGE_TO_LIST or (ref.kind == "Secret" and ref.name.startswith(_HELM_REVISION)):
            return self.remembered(f"{ref.system} {ref.kind} named {ref.namespace}/{ref.name}", partial(super().get, ref))
        try:
            objects = self.list(ref.system, ref.kind, ref.namespace)
        except Unreachable as error:
            if not error.status:
                raise
            return super().get(ref)  # our role may read the object, but not list its kind
        by_name = self.remembered(f"{ref.system} {ref.kind} in {ref.namespace}", lambda: {one["metadata"]["name"]: one for one in objects})
        found = by_name.get(ref.name)
        if found is None:
            return Observation(None)
        meta = found["metadata"]
        return Observation(found, str(meta.get("resourceVersion", "")), str(meta.get("uid", "")), "deletionTimestamp" in meta)

    def exists(self, ref: Ref) -> bool:
        """The metadata of a Secret is enough for this, so no values are requested."""
        return (ref.kind, ref.namespace, ref.name) in self._remembered.get(OBJECTS_OF.format(ref.system), ()) or super().exists(ref)

    def list(self, system: str, kind: str, namespace: str = "") -> Sequence[Mapping[str, Any]]:
        """A cluster is asked once for a kind that it does not serve: each question makes it list all its kinds again."""
        missing = self.remembered("kinds that are not served", dict[tuple[str, str], NotServed])
        if (system, kind) in missing:
            raise missing[system, kind].with_traceback(None)
        try:
            return self._list(system, kind, namespace)
        except NotServed as error:
            missing[system, kind] = error
            raise

    def _list(self, system: str, kind: str, namespace: str) -> Sequence[Mapping[str, Any]]:
        if not self.all_namespaces or system not in _CLUSTERS or (system, kind) in self._refused:
            return super().list(system, kind, namespace)
        if (read := self._remembered.get(OBJECTS_OF.format(system))) is not None:
            read.require_served(system, kind)
            if read.has_whole(kind):
                objects: Sequence[Mapping[str, Any]] = read.list(kind, namespace)
                return objects
        if not namespace:
            return super().list(system, kind)
        try:
            everywhere = super().list(system, kind)
        except Unreachable as error:
            if not error.status:
                raise
            self._refused.add((system, kind))
            return super().list(system, kind, namespace)
        return self.remembered(f"{system} {kind} by namespace", lambda: _by_namespace(everywhere)).get(namespace, ())

    def _pods_beside(self, workload: Ref) -> Sequence[Mapping[str, Any]]:
        """Each app of a large namespace would otherwise look at the Pods of all others."""
        pods = super()._pods_beside(workload)
        if workload.kind not in OWNERS:
            return pods
        owned = self.remembered(f"{workload.system} Pods in {workload.namespace} by owner", lambda: by_owner(pods))
        return [*owned.get((workload.kind, workload.name), ()), *owned.get(("", ""), ())]

    def system(self, name: str) -> object:
        return _RememberingSystem(name, self.systems, self._answers)


@dataclass
class _RememberingSystem:
    """Stands for a system, and calls each of its methods only once with the same arguments."""

    _name: str
    _systems: Mapping[str, System]
    _answers: dict[tuple[str, str, str], Any]

    def __getattr__(self, name: str) -> Any:
        attribute = getattr(self._systems[self._name], name)
        return partial(self._answer, name) if callable(attribute) else attribute

    def can_i(self, **request: Any) -> Any:
        """The rules of our role save a request for each permission that they contain."""
        return self._answer("can_i", **{**request, "rules": self.rules()})

    def _answer(self, method: str, /, *arguments: Any, **keywords: Any) -> Any:
        call = (self._name, method, repr((arguments, sorted(keywords.items()))))
        if call not in self._answers:
            self._answers[call] = getattr(self._systems[self._name], method)(*arguments, **keywords)
        return self._answers[call]


def _by_namespace(objects: Sequence[Mapping[str, Any]]) -> Mapping[str, Sequence[Mapping[str, Any]]]:
    return grouped((manifest["metadata"].get("namespace", ""), manifest) for manifest in objects)


class SharedReads:
    """Creates contexts that share what they read."""

    def __init__(self, *, all_namespaces: bool) -> None:
        self._begin(all_namespaces=all_namespaces)

    def __call__(self, *arguments: Any, **fields: Any) -> Context:
        return self._new_context(*arguments, **fields)

    def widen(self) -> None:
        """From now on, each kind is listed once for all namespaces. For a command that turns to all apps."""
        if not self._new_context.keywords["all_namespaces"]:
            self._begin(all_namespaces=True)

    def _begin(self, *, all_namespaces: bool) -> None:
        self._new_context = partial(SharedContext, all_namespaces=all_namespaces, _lists={}, _remembered={}, _answers={}, _refused=set())
