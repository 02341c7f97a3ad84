"""Lists all objects of a cluster, with one paged LIST for each kind."""

import base64
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from http import HTTPStatus
from typing import Any

from portkey_migrate.core.cluster.names import LAST_APPLIED
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import unflatten, value_at
from portkey_migrate.systems.kube.catalog import NOT_LISTED, Kind
from portkey_migrate.systems.kube.mentions import MENTIONS, Mentions
from portkey_migrate.systems.kube.stored_credentials import CREDENTIALS, StoredCredentials
lazy from portkey_migrate.systems.kube.reader import Reader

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
#: An ending Pod and its CiliumEndpoint outlive the step that has deleted their workload. What owners of these kinds own does not keep a namespace
#: from being empty: such an owner is in the same namespace, so one that stays is listed itself.
LISTED_OWNERS = frozenset({"Deployment", "ReplicaSet", "Pod", "Service"})
_DEFINITION = "CustomResourceDefinition"
_CONVERTER = "conversion.webhook.clientConfig.service"
#: A field of a listed Secret of K3s that has only certificates and their keys.
IS_CERTIFICATE = "isCertificate"
_PEM = base64.b64encode(b"-----BEGI").decode()
_CERTIFICATE = base64.b64encode(b"-----BEGIN CERTIFICAT").decode()
_PAGE_SIZE = "500"
_CONNECTIONS = 3  # for the lists of all kinds. Each holds a page in the memory of the API server, which can be a small board


@dataclass
class Listing:
    """The objects of a cluster by kind."""

    kinds: Mapping[str, Kind]  # all that the cluster serves
    objects: dict[str, list[Manifest]] = field(default_factory=dict)
    unread: dict[str, str] = field(default_factory=dict)  # kind, or `*.GROUP` → why it was not listed


#: Runs jobs and returns their results in order, like `Context.in_parallel`.
InParallel = Callable[[Sequence[Callable[[], Listing]]], Sequence[Listing]]


def one_by_one(jobs: Sequence[Callable[[], Listing]]) -> Sequence[Listing]:
    return [job() for job in jobs]


def list_everything(
    kube: Reader,
    *,
    without: Collection[str],
    only_metadata: Collection[str] = (),
    keep: Callable[[Kind, Manifest], Manifest],
    in_parallel: InParallel = one_by_one,
) -> Listing:
    """`keep` returns what is kept of an object. It is called page by page, so that the rest does not add up in memory."""
    served = kube.catalog.all()
    listing = Listing(served.kinds)
    for group, service in served.silent.items():
        if not group.endswith("metrics.k8s.io"):  # these APIs store nothing
            listing.unread[f"*.{group}"] = f"the API service {service} does not answer"
    names = [name for name, kind in served.kinds.items() if kind.is_stored and name not in without]
    size = len(names) // _CONNECTIONS + 1

    def list_kinds(first: int) -> Listing:
        part = Listing(served.kinds)
        for name in names[first : first + size]:
            kind = kube.catalog.remembered(name)
            accept = METADATA if name in only_metadata else "application/json"
            for is_repeated in (False, True):
                try:
                    part.objects[name] = [keep(kind, item) for item in _pages(kube, kind, accept)]
                except Unreachable as error:
                    if not (error.status or error.fails_alone):
                        kube.require_answer()  # so a webhook of this kind hangs, or an outage has just ended
                        if not is_repeated:
                            continue
                    part.unread[name] = "forbidden" if error.status == HTTPStatus.FORBIDDEN else error.why
                break
        return part

    for part in in_parallel([partial(list_kinds, first) for first in range(0, len(names), size)]):
        listing.objects |= part.objects
        listing.unread |= part.unread
    return listing


def list_metadata(kube: Reader, name: str) -> list[Manifest]:
    """The objects of one kind, without their content. There are none if our role may not list them."""
    kind = kube.catalog.remembered(name)
    try:
        return [reduced(kind, item) for item in _pages(kube, kind, METADATA)]
    except Unreachable as error:
        if error.status != HTTPStatus.FORBIDDEN:
            raise
        return []


def add_mentions(kube: Reader, listing: Listing) -> None:
    """Gives the Secrets of a listing what their values mention, and their credentials. This is one more LIST, without the Secrets of Helm."""
    if not listing.objects.get("Secret"):
        return
    mentions = Mentions(listing.objects)
    credentials = StoredCredentials(listing.objects.get("ServiceAccount", ()), listing.objects.get("ConfigMap", ()))
    found = {}
    for secret in _pages(kube, kube.catalog.remembered("Secret"), "application/json", NOT_LISTED["Secret"]):
        fields = {MENTIONS: mentions.of(secret), IS_CERTIFICATE: _is_certificate(secret), CREDENTIALS: credentials.in_secret(secret)}
        found[_place(secret)] = {name: value for name, value in fields.items() if value}
    listing.objects["Secret"] = [{**secret, **found.get(_place(secret), {})} for secret in listing.objects["Secret"]]


def add_conversions(kube: Reader, listing: Listing) -> None:
    """Gives the CRDs of a listing the Service of their conversion webhook. Only those that `reduced` has marked are read, because they are large."""
    definitions = listing.objects.get(_DEFINITION, [])
    for number, definition in enumerate(definitions):
        if "spec" in definition:
            for whole in _pages(kube, kube.catalog.remembered(_DEFINITION), "application/json", f"metadata.name={definition['metadata']['name']}"):
                definitions[number] = {**definition, "spec": unflatten({_CONVERTER: value_at(whole["spec"], _CONVERTER)})}


def _has_conversion_webhook(definition: Manifest) -> bool:
    """The managed fields of an object are a part of its metadata, and show which fields it has."""
    entries = definition["metadata"].get("managedFields") or ()
    return any(value_at(entry, "fieldsV1.f:spec.f:conversion.f:webhook") is not None for entry in entries)


def _is_certificate(secret: Manifest) -> bool:
    """Whether each value is in PEM, and one is a certificate. The values are in base64."""
    values = [value for value in (secret.get("data") or {}).values() if value]
    return any(value.startswith(_CERTIFICATE) for value in values) and all(value.startswith(_PEM) for value in values)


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
    if item["metadata"].get("managedFields") and "ownerReferences" not in metadata:  # they tell an object of a controller from one of a person
        entries = item["metadata"]["managedFields"]
        is_claim = kind.name == "PersistentVolumeClaim"  # the whole entries show which fields the claim's manifest sets
        metadata["managedFields"] = entries if is_claim else [{"manager": entry.get("manager", "")} for entry in entries]
    if LAST_APPLIED in (metadata.get("annotations") or {}):
        metadata["annotations"] = {key: value for key, value in metadata["annotations"].items() if key != LAST_APPLIED}
    content: dict[str, Any]
    if kind.name in ONLY_METADATA:
        content = {"spec": {"conversion": {}}} if kind.name == _DEFINITION and _has_conversion_webhook(item) else {}
    elif "." in kind.name:  # scanners store reports of megabytes beside `spec`
        content = {key: item[key] for key in ("spec", "status", *(["value"] if kind.name == "Setting.longhorn.io" else [])) if key in item}
    else:
        content = {key: value for key, value in item.items() if key != "binaryData"}
    return {**content, "apiVersion": kind.api_version, "kind": kind.kind, "metadata": metadata}
