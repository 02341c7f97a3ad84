"""A Pod template that starts from the images which the nodes have, and the owner's template from which it was made.

An annotation of the template has each replaced value. So the owner's template can be restored without the journal, and a Pod shows why it differs.
"""

import json
from collections.abc import Collection, Iterator, Mapping, Sequence
from copy import deepcopy
from typing import Any, NamedTuple

from portkey_migrate.core.cluster.workloads import containers_of
from portkey_migrate.core.model import value_at

Template = Mapping[str, Any]

_REPLACED = "portkey-migrate.io/replaced-for-one-start"
_HIGHEST_WEIGHT = 100


class Replacement(NamedTuple):
    """One field of a Pod's spec, with the value of the owner and the one for a start without a registry."""

    container: str  # "": it is a field of the Pod
    field: str
    own: Any
    local: Any


def replacements(spec: Mapping[str, Any], digests: Mapping[str, str], nodes: Sequence[str], lasting: Collection[str] = ()) -> Iterator[Replacement]:
    """`digests`: by image with a tag, the digest to start. `nodes`: those that have the images. `lasting`: the images that keep it."""
    for container in containers_of(spec):
        image = container.get("image", "")
        policy = container.get("imagePullPolicy")
        if policy == "Always":
            yield Replacement(container["name"], "imagePullPolicy", policy, "IfNotPresent")
        tag = image.partition("@")[0]
        if image in lasting and tag in digests and keeps_old_build(container):
            pinned = f"{tag}@{digests[tag]}"
            yield Replacement(container["name"], "image", pinned, pinned)
        elif policy != "Never" and "@" not in image and image in digests:
            yield Replacement(container["name"], "image", image, f"{image}@{digests[image]}")
    if nodes:
        yield Replacement("", "affinity", spec.get("affinity"), preferring(spec, nodes)["affinity"])


def keeps_old_build(container: Mapping[str, Any]) -> bool:
    """Whether a container would start the build of a registry that its node has, also if its tag names a newer one by now."""
    policy = container.get("imagePullPolicy")
    return policy != "Never" and (policy != "Always" or "@" in container["image"])


def preferring(spec: Mapping[str, Any], nodes: Sequence[str]) -> dict[str, Any]:
    """The spec of a Pod that prefers these nodes. A required node could leave it without any. A term for a field takes only one value."""
    if not nodes:
        return dict(spec)
    affinity = deepcopy(spec.get("affinity") or {})
    terms = affinity.setdefault("nodeAffinity", {}).setdefault("preferredDuringSchedulingIgnoredDuringExecution", [])
    for node in nodes:
        terms.append({"weight": _HIGHEST_WEIGHT, "preference": {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]}})
    return {**spec, "affinity": affinity}


def is_local(template: Template | None) -> bool:
    """Whether a template, or a Pod that was made from it, has replaced values."""
    return _REPLACED in (value_at(template, "metadata.annotations") or {})


def local_template(own: Template, replaced: Sequence[Replacement], key: str) -> dict[str, Any]:
    """The key of the transition gives each such template another hash, and so its ReplicaSet a free name."""
    template = deepcopy(dict(own))
    for replacement in replaced:
        _place_of(replacement, template)[replacement.field] = replacement.local
    template["metadata"].setdefault("annotations", {})[_REPLACED] = json.dumps({"by": key, "fields": replaced}, sort_keys=True)
    return template


def own_template(local: Template) -> dict[str, Any]:
    """A value that the owner has changed meanwhile stays."""
    template = deepcopy(dict(local))
    if not is_local(template):
        return template
    record = json.loads(template["metadata"]["annotations"].pop(_REPLACED))
    if not template["metadata"]["annotations"]:
        del template["metadata"]["annotations"]
    for replacement in map(Replacement._make, record["fields"]):
        place = _place_of(replacement, template)
        if place.get(replacement.field) != replacement.local:
            continue
        if replacement.own is None:
            del place[replacement.field]
        else:
            place[replacement.field] = replacement.own
    return template


def with_own_template(workload: Mapping[str, Any]) -> Mapping[str, Any]:
    """A workload as its owner has defined it."""
    template = value_at(workload, "spec.template")
    return {**workload, "spec": {**workload["spec"], "template": own_template(template)}} if is_local(template) else workload


def _place_of(replacement: Replacement, template: Template) -> Any:
    if not replacement.container:
        return template["spec"]
    return next((container for container in containers_of(template["spec"]) if container["name"] == replacement.container), {})
