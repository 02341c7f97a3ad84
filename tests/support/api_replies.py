"""What a real API server omits from its replies, for the doubles of one. `tests/servers/conformance/test_homes.py` compares them."""

_ADDED_GROUPS = ("gateway.networking.k8s.io", "snapshot.storage.k8s.io")


def is_built_in(group):
    return "." not in group or (group.endswith(".k8s.io") and group not in _ADDED_GROUPS)


def as_served(manifest):
    """An object without empty metadata. One of a built-in kind has no empty lists either."""
    metadata = {key: value for key, value in manifest.get("metadata", {}).items() if value}
    served = {**manifest, "metadata": metadata}
    return served if _is_custom(manifest) else _without_empty_lists(served)


def as_item(manifest, accept=""):
    """An object as a list has it, for a request with this header Accept (facts/kubernetes#lists)."""
    served = as_served(manifest)
    if "as=PartialObjectMetadataList" in accept:
        return {"apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadata", "metadata": served["metadata"]}
    return served if _is_custom(manifest) else {key: value for key, value in served.items() if key not in ("apiVersion", "kind")}


def _is_custom(manifest):
    return not is_built_in(manifest.get("apiVersion", "v1").rpartition("/")[0])


def _without_empty_lists(value):
    if isinstance(value, dict):
        return {key: _without_empty_lists(part) for key, part in value.items() if part != []}
    return [_without_empty_lists(part) for part in value] if isinstance(value, list) else value
