"""Lists all objects in a namespace, of every kind that the server has at this moment. Deleting the namespace would delete them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from portkey_migrate.core.errors import Unreachable
from portkey_migrate.systems.kube.catalog import silent_service
from portkey_migrate.systems.kube.listings import METADATA

if TYPE_CHECKING:
    from portkey_migrate.systems.kube.kube_kinds import Kind
    from portkey_migrate.systems.kube.reader import Reader

#: Kubernetes creates and deletes these with other objects. EndpointSlices are not included, because a user can create one without a Service.
DEPENDENT_KINDS = frozenset({"events", "events.events.k8s.io", "endpoints"})
_FORBIDDEN = 403


def kinds(kube: Reader) -> Mapping[str, Any]:
    """The namespaced kinds that can be created and listed: {kinds: {"deployments.apps": {kind}}}."""
    return {"kinds": {resource: {"kind": kind.kind} for resource, kind in _namespaced_kinds(kube).items()}}


def _namespaced_kinds(kube: Reader) -> dict[str, Kind]:
    served = kube.catalog.all()
    if served.silent:
        raise silent_service(kube.side, min(served.silent.values()))
    by_resource = {f"{kind.resource}.{kind.group}".rstrip("."): kind for kind in served.kinds.values() if kind.namespaced and kind.is_stored}
    return {resource: kind for resource, kind in by_resource.items() if resource not in DEPENDENT_KINDS}


def contents(kube: Reader, *, namespace: str) -> Mapping[str, Any]:
    """{kinds, objects: [{kind, resource, metadata}], forbidden: [resource]}. Only the first page of each kind is read."""
    known = _namespaced_kinds(kube)
    objects, forbidden = [], []
    for resource, kind in known.items():
        try:
            reply = kube.get(kind.path(namespace), f"{resource} of {namespace}", {"limit": "500"}, METADATA)
        except Unreachable as error:
            if error.data.get("status") != _FORBIDDEN:
                raise Unreachable(f"{resource} of the {kube.side} cannot be listed: {error.why}") from error
            forbidden.append(resource)
            continue
        if not reply.ok:  # discovery has listed it just now
            raise Unreachable(f"{resource} of the {kube.side} cannot be listed: {reply.status}")
        objects += [{"kind": kind.kind, "resource": resource, "metadata": item["metadata"]} for item in reply.json.get("items") or []]
    return {"kinds": list(known), "objects": objects, "forbidden": forbidden}
