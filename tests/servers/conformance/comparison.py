"""Compares two responses. UIDs, times, versions, addresses and tokens are replaced with placeholders. Everything else must be equal.

A version is replaced with the number of changes to its object, so the comparison detects a new version without a change.
"""

import re
from typing import Any, NamedTuple

from tests.servers.conformance.script import Memory

_TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z")
_ADDRESS = re.compile(r"10\.43\.\d+\.\d+")
_UID = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}")


class Result(NamedTuple):
    """A response in the form that is compared."""

    status: int
    reason: str
    body: Any

    @property
    def settled(self) -> Result:
        """The form that is compared if controllers run. The number of their writes can differ."""
        return Result(self.status, self.reason, _without_versions(self.body))


def to_result(status: int, body: Any, memory: Memory, resource: str) -> Result:
    if not isinstance(body, dict):
        return Result(status, "", "text")
    if body.get("kind") == "Status":
        details = body.get("details") or {}
        causes = sorted({(str(cause.get("reason", "")), str(cause.get("field", ""))) for cause in details.get("causes") or ()})
        return Result(
            status,
            str(body.get("reason", "")),
            {"of": details.get("kind", ""), "name": details.get("name", ""), "causes": causes} if status >= 400 and status != 405 else {},
        )
    return Result(status, "", normalize(body, memory, resource))


def select_fields(result: Result, paths: list[str]) -> Result:
    """The requested fields of the object, or of each item of a list. Names that a controller generates must not be among them."""
    if result.status >= 400:
        return result
    items = result.body["items"] if isinstance(result.body, dict) and "items" in result.body else [result.body]
    return result._replace(body=sorted(({path: _value_at(item, path) for path in paths} for item in items), key=repr))


def _value_at(value: Any, path: str) -> Any:
    for key in path.split("."):
        value = value.get(key) if isinstance(value, dict) else None
    return value


def events_to_result(events: list[dict[str, Any]], memory: Memory, resource: str) -> Result:
    reported = []
    for event in events:
        obj = event["object"]
        if event["type"] == "ERROR":
            reported.append(("ERROR", obj["code"], obj["reason"]))
        elif event["type"] != "BOOKMARK":
            memory.learn(resource, obj)
            normalized = normalize(obj, memory, resource)
            normalized["metadata"].pop("resourceVersion", None)
            # The real server marks a Pod before it deletes it at once, and reports a change of field ownership. The lab does neither.
            if reported and event["type"] in ("MODIFIED", "DELETED") and _is_repeated(reported[-1][1], normalized):
                if event["type"] == "MODIFIED" and reported[-1][1] == normalized:
                    continue
                if event["type"] == "DELETED" and reported[-1][0] == "MODIFIED":
                    reported.pop()
            reported.append((event["type"], normalized, 0))
    return Result(200, "", reported)


def _is_repeated(previous: Any, current: Any) -> bool:
    """Whether both events have the same object, or the first one only marks a Pod that is deleted at once."""
    if not isinstance(previous, dict) or previous["metadata"].get("name") != current["metadata"].get("name"):
        return False
    return bool(previous == current) or (previous.get("kind") == "Pod" and previous["metadata"].get("deletionGracePeriodSeconds") == 0)


def normalize(body: dict[str, Any], memory: Memory, resource: str) -> Any:
    if isinstance(body.get("items"), list):
        metadata = {key: value for key, value in body["metadata"].items() if key not in ("resourceVersion", "continue", "selfLink")}
        metadata["more"] = bool(body["metadata"].get("continue"))
        return {**body, "metadata": metadata, "items": [normalize(item, memory, resource) for item in body["items"]]}
    metadata = dict(body.get("metadata") or {})
    metadata.pop("managedFields", None)
    key = f"{resource}/{metadata.get('name', '')}"
    if "resourceVersion" in metadata:
        metadata["resourceVersion"] = f"change {memory.ordinals.get(key, {}).get(metadata['resourceVersion'], '?')}"
    if "uid" in metadata:
        uids = memory.uids.get(key, [])
        metadata["uid"] = f"uid {uids.index(metadata['uid'])}" if metadata["uid"] in uids else "uid"  # the UID of a dry run is not known
    return _with_placeholders({**body, "metadata": metadata})


def _with_placeholders(value: Any) -> Any:
    if isinstance(value, dict):
        return {
            key: _with_placeholders(_without_claim_version(key, item)) for key, item in value.items() if item is not None
        }  # Go writes some empty times as null, and omits others
    if isinstance(value, list):
        return [_with_placeholders(item) for item in value]
    if isinstance(value, str):
        return _ADDRESS.sub("<address>", _UID.sub("<uid>", _TIME.sub("<time>", value)))
    return value


def _without_claim_version(key: str, value: Any) -> Any:
    """Remove the version from a `claimRef`. Only the real binder sets it, and nothing reads it."""
    return {name: item for name, item in value.items() if name != "resourceVersion"} if key == "claimRef" and isinstance(value, dict) else value


def _without_versions(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _without_versions(item) for key, item in value.items() if key != "resourceVersion"}
    if isinstance(value, list):
        return [_without_versions(item) for item in value]
    return value


def differences(real: Any, lab: Any, path: str = "") -> list[str]:
    """The differences between two values, one in each line: path, real server, lab."""
    if isinstance(real, dict) and isinstance(lab, dict):
        lines = []
        for key in sorted({*real, *lab}):
            if key not in lab:
                lines.append(f"{path}.{key}: real {real[key]!r}, lab has none")
            elif key not in real:
                lines.append(f"{path}.{key}: real has none, lab {lab[key]!r}")
            else:
                lines += differences(real[key], lab[key], f"{path}.{key}")
        return lines
    if isinstance(real, (list, tuple)) and isinstance(lab, (list, tuple)) and len(real) == len(lab):
        return [
            line for n, (real_item, lab_item) in enumerate(zip(real, lab, strict=True)) for line in differences(real_item, lab_item, f"{path}[{n}]")
        ]
    return [] if real == lab else [f"{path}: real {real!r}, lab {lab!r}"]
