"""No GitOps engine: people apply the manifests with kubectl. Each app has one ConfigMap, `NAME-config`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar

from portkey_migrate.cluster.context import Context
from portkey_migrate.cluster.names import MADE_BY_FIELD
from portkey_migrate.errors import Blocked
from portkey_migrate.model import AppInventory, Change, Fields, Observation, Ref, flatten
from portkey_migrate.platforms import GitOps
from portkey_migrate.steps import Step
from portkey_migrate.steps.items import Item

#: Fields of a Service that its cluster has set.
_OF_THE_CLUSTER = ("clusterIP", "clusterIPs")


@dataclass(frozen=True)
class CopyObject(Step):
    """Creates an object on the target as it is on the source."""

    kind: ClassVar[str] = "copy-object"
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "delete")
    object_kind: str
    namespace: str
    object: str

    @property
    def name(self) -> str:
        return f"copy-object:target/{self.object_kind}/{self.object}"

    def ref(self, context: Context) -> Ref:
        return Ref("target", self.object_kind, self.namespace, self.object)

    def desired(self, observed: Observation, context: Context) -> Fields:
        original = context.get(Ref("source", self.object_kind, self.namespace, self.object)).object
        if original is None:
            raise Blocked(f"{self.object_kind} {self.object} is not on the source")
        content = {part: original[part] for part in ("data", "spec") if part in original}
        labels = flatten({"labels": original["metadata"].get("labels", {})}, "metadata")
        own = {path: value for path, value in flatten(content).items() if path.rpartition(".")[2] not in _OF_THE_CLUSTER}
        return {**own, **labels, MADE_BY_FIELD: context.key}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """Deletes the object, also if it was changed since, for example scaled."""
        return (Change(change.ref, before={MADE_BY_FIELD: context.key}, after=None),)


class Manual(GitOps):
    """People apply the manifests. Nothing reverts a change, so there is nothing to pause. On the target, a move copies the app's objects."""

    name = "manual"

    def create_app(self, inventory: AppInventory) -> list[Item]:
        objects = [("ConfigMap", one.namespace, f"{one.name}-config") for one in inventory.members]
        objects += [(one.kind, one.namespace, one.name) for one in inventory.members]
        objects += [(kind, host.namespace, name) for host in inventory.hosts for kind, name in (("Service", host.service), ("Ingress", host.ingress))]
        return [CopyObject(*place) for place in objects]

    def pause(self, inventory: AppInventory) -> list[Item]:
        return []

    def check_paused(self) -> list[Item]:
        return []

    def resume(self, inventory: AppInventory) -> list[Item]:
        return []
