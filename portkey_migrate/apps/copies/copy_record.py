"""What the journal knows of an object that a task has copied: an HMAC of what its owner has declared on each cluster."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import flatten
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.objects.address_requests import requests_of
from portkey_migrate.inspection.objects.object_rules import cleaned, comparable
from portkey_migrate.systems.kube import kube_of

#: The kind of the step that copies an object of the platform.
COPY_STEP = "platform-object"


@dataclass(frozen=True)
class Record:
    """An original and its copy, when a task has last written the copy."""

    ignored: ClassVar[tuple[str, ...]] = ()  # how the paths begin in which the two may differ

    source: str
    target: str
    version: str  # the `resourceVersion` on K3s
    healthy: Sequence[str] = ()  # the conditions that held on K3s
    step: str = COPY_STEP  # the kind of the step that has written it

    def has_content(self, key: ObjectKey, side: str, manifest: Object, context: Context) -> bool:
        """Whether the original or the copy is unchanged since this record."""
        return digest_of_declared(key, manifest, context) == self.digest_on(side)

    def digest_on(self, side: str) -> str:
        return self.source if side == "source" else self.target


def digest_of_declared(key: ObjectKey, manifest: Object, context: Context) -> str:
    return kube_of(context, "target").mac(json.dumps(declared(key, manifest), sort_keys=True))


def declared(key: ObjectKey, manifest: Object) -> dict[str, Any]:
    requests = requests_of(manifest, moves_at_once=False)
    content = comparable(key.kind, cleaned(key.kind, manifest))
    return _without_authorities({path: value for path, value in content.items() if path not in requests})


def _without_authorities(content: Mapping[str, Any]) -> dict[str, Any]:
    """The controllers of each cluster write their own CA into a webhook."""
    webhooks = [_without_authorities(flatten(webhook)) for webhook in content.get("webhooks") or ()]
    return {path: value for path, value in content.items() if not path.endswith("caBundle")} | ({"webhooks": webhooks} if webhooks else {})
