"""Records what a move needs to know so that the app arrives as it ran: the versions of its objects, its tags, and what Helm manages."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from portkey_migrate.core.cluster.workloads import BUILT_IN, containers_of, pod_spec
from portkey_migrate.core.model import AppInventory, Member, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.objects.object_rules import cleaned, comparable, digest_of, rule_of
from portkey_migrate.inspection.workloads.images import digest

_RELEASE = r"metadata.annotations.meta\.helm\.sh/release-name"
_OF_FLUX = r"metadata.labels.helm\.toolkit\.fluxcd\.io/name"


def with_arrival(inventory: AppInventory, objects: Mapping[ObjectKey, Mapping[str, Any]]) -> AppInventory:
    """Talos has an installed app from elsewhere, so nothing is recorded for it."""
    if inventory.installed:
        return inventory
    keys = map(ObjectKey.parse, dict.fromkeys((*inventory.owned, *inventory.shared, *inventory.objects)))
    manifests = {key: manifest for key in keys if (manifest := objects.get(key)) is not None}
    return replace(
        inventory,
        members=tuple(replace(member, tagged_images=_tagged_images(member, objects)) for member in inventory.members),
        versions=tuple((str(key), version_of(key, manifest, inventory)) for key, manifest in manifests.items() if rule_of(key.kind).is_copied),
        helm_objects=tuple(str(key) for key, manifest in manifests.items() if _is_upgraded_by_helm(key, manifest)),
    )


def version_of(key: ObjectKey, manifest: Mapping[str, Any], inventory: AppInventory) -> str:
    """A text that changes with the content of an object. It reveals nothing of a Secret or of an unknown custom resource.

    A member is compared by its content in any case, because each stop and start changes its generation.
    """
    kind = key.kind
    if kind == "Secret" or ("." in kind and not any(member.stopped and member.ref("") == key.ref("") for member in inventory.members)):
        return f"{value_at(manifest, 'metadata.uid')}/{value_at(manifest, 'metadata.resourceVersion' if kind == 'Secret' else 'metadata.generation')}"
    return digest_of(comparable(kind, cleaned(kind, manifest)))


def _tagged_images(member: Member, objects: Mapping[ObjectKey, Mapping[str, Any]]) -> tuple[str, ...]:
    pods = pod_spec(member.kind, objects.get(ObjectKey(member.kind, member.namespace, member.name))) if member.kind in BUILT_IN else {}
    images = (str(container.get("image", "")) for container in containers_of(pods))
    return tuple(dict.fromkeys(image for image in images if image and not digest(image)))


def _is_upgraded_by_helm(key: ObjectKey, manifest: Mapping[str, Any]) -> bool:
    """Flux takes fields from other managers by itself."""
    arrives = rule_of(key.kind).is_copied or key.kind == "PersistentVolumeClaim"
    return arrives and bool(value_at(manifest, _RELEASE)) and not value_at(manifest, _OF_FLUX)
