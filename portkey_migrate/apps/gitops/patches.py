"""The patches of Kustomize that keep an object, or its request for an IP address, away from Talos. Flux and Helm both apply them."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain

from portkey_migrate.apps.gitops.folder import json_pointer
from portkey_migrate.core import yaml_writer
from portkey_migrate.core.model import unflatten
from portkey_migrate.inspection.assignment.objects import Object

#: Kustomize applies it to each object of the patch's target, whatever kind and name it has itself (facts/flux#patches).
DELETION = "{$patch: delete, apiVersion: v1, kind: Any, metadata: {name: any}}"
REMOVED = "removed-by-migrate"


def name_pattern(name: str) -> str:
    """The target of a patch takes a name as a regular expression."""
    return re.escape(name).replace("\\-", "-")


def removals(target: Mapping[str, str], paths: Sequence[str]) -> Iterator[Object]:
    """The patches that remove these fields from an object.

    Kustomize turns a null annotation of a merge patch into the text "null". A JSON patch fails if it removes what the object no longer has, so
    it adds the annotation first.
    """
    annotations = [path for path in paths if path.startswith("metadata.annotations.")]
    if fields := [path for path in paths if path not in annotations]:
        patch = unflatten({"apiVersion": "v1", "kind": "Any", "metadata.name": "any", **dict.fromkeys(fields)})
        yield {"target": dict(target), "patch": yaml_writer.value(patch)}
    if annotations:
        pairs = (({"op": "add", "path": path, "value": REMOVED}, {"op": "remove", "path": path}) for path in map(json_pointer, annotations))
        yield {"target": dict(target), "patch": json.dumps([*chain.from_iterable(pairs)])}
