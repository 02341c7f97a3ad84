"""Lists all objects of a cluster, with one paged LIST for each kind."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import TYPE_CHECKING, Any

from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import value_at
from portkey_migrate.systems.kube.catalog import NOT_LISTED, Kind
from portkey_migrate.systems.kube.mentions import MENTIONS, Mentions

if TYPE_CHECKING:
    from portkey_migrate.systems.kube.reader import Reader


Manifest = Mapping[str, Any]
#: Requests only metadata if the server supports it, so that no values of Secrets are sent.
METADATA = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json"
#: They describe a moment, and no cluster needs those of another one.
PASSING = frozenset({"Event", "Event.events.k8s.io", "Lease", "ControllerRevision"})
#: Their content is secret or large, and does not tell to which app they belong.
ONLY_METADATA = frozenset({"Secret", "ReplicaSet", "CustomResourceDefinition"})
LEFT_OUT = PASSING | {"Endpoints"}
#: The kinds of which `all_objects` has nothing, or only metadata.
INCOMPLETE = LEFT_OUT | ONLY_METADATA
#: Kubernetes creates and deletes these with other objects. EndpointSlices are not included, because a user can create one without a Service.
DEPENDENT_KINDS = frozenset({"events", "events.events.k8s.io", "endpoints"})
_LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
_PAGE_SIZE = "500"


@dataclass
class Listing:
    """The objects of a cluster by kind."""

    kinds: Mapping[str, Kind]  # all that the cluster serves
    objects: dict[str, list[Manifest]] = field(default_factory=dict)
    unread: dict[str, str] = field(default_factory=dict)  # kind, or `*.GROUP` → why it was not listed


def list_everything(
    kube: Reader, *, without: Collection[str], only_metadata: Collection[str] = (), keep: Callable[[Kind, Manifest], Manifest]
) -> Listing:
    """`keep` returns what is kept of an object. It is called page by page, so that the rest does not add up in memory."""
    served = kube.catalog.all()
    listing = Listing(served.kinds)
    for group, service in served.silent.items():
        if not group.endswith("metrics.k8s.io"):  # these APIs store nothing
            listing.unread[f"*.{group}"] = f"the API service {service} does not answer"
    for name, kind in served.kinds.items():
        if not kind.is_stored or name in without:
            continue
        try:
            items = _pages(kube, kube.catalog.remembered(name), METADATA if name in only_metadata else "application/json")
            listing.objects[name] = [keep(kube.catalog.remembered(name), item) for item in items]
        except Unreachable as error:
            if not error.status:
                kube.get("/version", "its version")  # raises if the whole cluster is silent, and not only a webhook of this kind
            listing.unread[name] = "forbidden" if error.status == HTTPStatus.FORBIDDEN else error.why
    return listing


def add_mentions(kube: Reader, listing: Listing) -> None:
    """Gives the Secrets of a listing what their values mention. This is one more LIST, which leaves out the large Secrets of Helm."""
    if not listing.objects.get("Secret"):
        return
    mentions = Mentions(listing.objects)
    secrets = _pages(kube, kube.catalog.remembered("Secret"), "application/json", NOT_LISTED["Secret"])
    found = {_place(secret): {MENTIONS: mentioned} for secret in secrets if (mentioned := mentions.of(secret))}
    listing.objects["Secret"] = [{**secret, **found.get(_place(secret), {})} for secret in listing.objects["Secret"]]


def _place(manifest: Manifest) -> tuple[str, str]:
    return manifest["metadata"]["namespace"], manifest["metadata"]["name"]


def _pages(kube: Reader, kind: Kind, accept: str, fields: str = "") -> Iterator[Manifest]:
    query = {"limit": _PAGE_SIZE, **({"fieldSelector": fields} if fields else {})}
    while True:
        reply = kube.get(kind.path(), f"all {kind.argument}", query, accept)
        if not reply.ok:
            return  # its definition was deleted a moment ago, and its objects with it
        page = reply.json
        yield from page.get("items") or []
        if not (more := value_at(page, "metadata.continue")):
            return
        query = {**query, "continue": str(more)}


def reduced(kind: Kind, item: Manifest) -> Manifest:
    """An object with its kind, which the items of a list can lack, and without the parts that are secret or large."""
    metadata = {key: value for key, value in item["metadata"].items() if key != "managedFields"}
    if _LAST_APPLIED in (metadata.get("annotations") or {}):
        metadata["annotations"] = {key: value for key, value in metadata["annotations"].items() if key != _LAST_APPLIED}
    if kind.name in ONLY_METADATA:
        content = {}
    elif "." in kind.name:  # scanners store reports of megabytes beside `spec`
        content = {key: item[key] for key in ("spec", "status") if key in item}
    else:
        content = {key: value for key, value in item.items() if key != "binaryData"}
    return {**content, "apiVersion": kind.api_version, "kind": kind.kind, "metadata": metadata}
