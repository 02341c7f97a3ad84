"""A sequence of requests as data, with placeholders for values that only the responses of a server contain.

    GET /api/v1/namespaces/{ns}/configmaps/a
    PATCH /api/v1/namespaces/{ns}/configmaps/a
      {"metadata": {"resourceVersion": "<rv configmaps/a 1>"}}

`{ns}` is the namespace of the run. `<rv KEY N>` is the version of an object N changes ago, and `<uid KEY N>` is its UID. `<token configmaps N>`
is a continue token of a list, and `<list configmaps N>` is the version of a list. N counts back from the newest one. Each server gets these
values from its own responses, so a script has the same meaning on both.
"""

import json
import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

_PLACEHOLDER = re.compile(r"<(rv|uid|token|list)(?: ([^ <>]*[a-z][^ <>]*))?(?: (\d+))?>")
_UNKNOWN = {"rv": "1", "uid": "00000000-0000-4000-8000-000000000000", "token": "bm90aGluZw", "list": "1"}
MERGE, JSON = "application/merge-patch+json", "application/json"


@dataclass(frozen=True)
class Step:
    """One request. WATCH opens a watch whose events are compared at the end of the script. SETTLE waits for the controllers."""

    method: str
    path: str
    body: Any = None
    content: str = JSON

    @property
    def text(self) -> str:
        body = "" if self.body is None else "\n  " + (self.body if isinstance(self.body, str) else json.dumps(self.body, sort_keys=True))
        return f"{self.method} {self.path}{'' if self.content == JSON else f'   ({self.content})'}{body}"


@dataclass(frozen=True)
class Script:
    """A named sequence of steps. With `controllers`, both servers run their controllers."""

    name: str
    steps: tuple[Step, ...]
    controllers: bool = False
    why: str = ""

    @property
    def text(self) -> str:
        return "\n".join(step.text for step in self.steps)


def _load_step(entry: dict[str, Any]) -> Step:
    method, _, path = str(entry["do"]).partition(" ")
    return Step(method, path, entry.get("body"), entry.get("content", JSON))


def load(path: Path) -> Script:
    document = yaml.safe_load(path.read_text())
    steps = tuple(_load_step(entry) for entry in document["steps"])
    return Script(path.stem, steps, bool(document.get("controllers")), document["why"])


@dataclass
class Memory:
    """Values from the responses of one server in one run."""

    versions: dict[str, list[str]] = field(default_factory=dict)
    uids: dict[str, list[str]] = field(default_factory=dict)
    ordinals: dict[str, dict[str, int]] = field(default_factory=dict)  # the number of the object's change, by version
    content: dict[str, Any] = field(default_factory=dict)  # the last state of each object, without its version
    tokens: dict[str, list[str]] = field(default_factory=dict)
    lists: dict[str, list[str]] = field(default_factory=dict)

    def learn(self, resource: str, body: Any) -> None:  # noqa: C901 - one branch for each kind of value
        """Store the values of a response: an object or a list."""
        if not isinstance(body, dict) or not isinstance(body.get("metadata"), dict):
            return
        if isinstance(body.get("items"), list):
            for item in body["items"]:
                self.learn(resource, item)
            if version := body["metadata"].get("resourceVersion"):
                self.lists.setdefault(resource, []).append(version)
            if token := body["metadata"].get("continue"):
                self.tokens.setdefault(resource, []).append(token)
            return
        metadata, key = body["metadata"], f"{resource}/{body['metadata'].get('name', '')}"
        if not metadata.get("uid") or not metadata.get("resourceVersion") or body.get("kind") == "Status":
            return
        uids, versions = self.uids.setdefault(key, []), self.versions.setdefault(key, [])
        if metadata["uid"] not in uids:
            uids.append(metadata["uid"])
        if metadata["resourceVersion"] not in self.ordinals.setdefault(key, {}):
            if self._is_unchanged(key, body) and versions:
                # A new version without a change: the real server has recorded the owner of a field, which the lab does not do.
                self.ordinals[key][metadata["resourceVersion"]] = self.ordinals[key][versions[-1]]
                versions[-1] = metadata["resourceVersion"]
            else:
                self.ordinals[key][metadata["resourceVersion"]] = len(versions)
                versions.append(metadata["resourceVersion"])
        if body.get("kind") != "Scale":
            self.content[key] = _without_version(body)

    def _is_unchanged(self, key: str, body: dict[str, Any]) -> bool:
        previous = self.content.get(key)
        if previous is None:
            return False
        if body.get("kind") == "Scale":
            return bool(previous.get("spec", {}).get("replicas", 0) == body["spec"].get("replicas", 0))
        return bool(previous == _without_version(body))

    def fill(self, text: str) -> str:
        return _PLACEHOLDER.sub(self._value, text)

    def _value(self, match: re.Match[str]) -> str:
        kind, key, steps_back = match.group(1), match.group(2) or "", int(match.group(3) or 0)
        values = {
            "rv": self.versions.get(key, []),
            "uid": self.uids.get(key, []),
            "token": self.tokens.get(key, []),
            "list": self.lists.get(key, []),
        }[kind]
        return values[-1 - steps_back] if steps_back < len(values) else _UNKNOWN[kind]


def _without_version(body: dict[str, Any]) -> dict[str, Any]:
    metadata = {key: value for key, value in body["metadata"].items() if key not in ("resourceVersion", "managedFields")}
    return {**{key: value for key, value in body.items() if key not in ("kind", "apiVersion")}, "metadata": metadata}


def resource_of(path: str) -> str:
    """The plural of the kind in a path. A `/scale` has the versions of its object."""
    parts = path.partition("?")[0].strip("/").split("/")
    rest = parts[2:] if parts[0] == "api" else parts[3:]
    if rest[:1] == ["namespaces"] and len(rest) > 2 and rest[2] not in ("status", "finalize"):
        rest = rest[2:]
    return rest[0] if rest else ""
