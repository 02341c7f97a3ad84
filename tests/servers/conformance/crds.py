"""Small custom resource definitions for the real server. They contain only the fields that the lab validates.

The tests compare how the server handles any custom resource: generations, the status subresource and patches. This does not need the
definitions of the real projects.
"""

from typing import Any

_ANY_OBJECT: dict[str, Any] = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
_OPERATION = {**_ANY_OBJECT, "properties": {"sync": _ANY_OBJECT}}


def definition_of(kind: str, group: str, version: str, *, status: bool, required: tuple[str, ...] = (), **properties: Any) -> dict[str, Any]:
    plural = kind.lower() + "s"
    schema = {
        "type": "object",
        "properties": {"spec": _ANY_OBJECT, "status": _ANY_OBJECT, **properties},
        **({"required": list(required)} if required else {}),
    }
    version_entry: dict[str, Any] = {"name": version, "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    if status:
        version_entry["subresources"] = {"status": {}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{group}"},
        "spec": {
            "group": group,
            "names": {"kind": kind, "listKind": f"{kind}List", "plural": plural, "singular": kind.lower()},
            "scope": "Namespaced",
            "versions": [version_entry],
        },
    }


DEFINITIONS = (
    definition_of("Application", "argoproj.io", "v1alpha1", status=False, required=("spec",), operation=_OPERATION),
    definition_of("ReplicationSource", "volsync.backube", "v1alpha1", status=True),
)
