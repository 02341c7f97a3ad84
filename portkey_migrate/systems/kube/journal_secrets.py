"""Keeps the encrypted copy of the journal in Secrets of one cluster.

The first Secret has the key and the first part, and names the others. These have two sets of names that take turns. A new copy fills the set that
is not in use, and then replaces the first Secret in one request. So a kill or a delayed duplicate never damages the copy that is there.
"""

import base64
import re
from collections.abc import Mapping
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any

from portkey_migrate.core.cluster.names import JOURNAL_SECRET, OWN_NAMESPACE
from portkey_migrate.core.errors import Conflict, NoReply, SendRefused
from portkey_migrate.systems.kube.catalog import url
lazy from portkey_migrate.systems.kube.api import Kube

PART_SIZE = 1000 * 1024  # bytes; a Secret holds 1024 KiB
_FURTHER_PARTS = 7  # a role has to name each Secret
_SETS = ("a", "b")
NAMES = (JOURNAL_SECRET, *(f"{JOURNAL_SECRET}-{set_}{number}" for set_ in _SETS for number in range(1, _FURTHER_PARTS + 1)))
_KEY, _PART = "key.age", "part"
_JOURNAL, _POSITION, _PARTS = (f"portkey-migrate.io/{name}" for name in ("journal", "position", "parts"))
_NUMBERS = re.compile(r"[0-9]{1,18}(\.[0-9]{1,18})*")
_TIMEOUT = 10.0


@dataclass(frozen=True)
class StoredCopy:
    """A copy as its place has it. Only what is inside `content` is authenticated."""

    lineage: str
    position: tuple[int, ...]
    identity: bytes
    content: bytes


def parse_position(text: str) -> tuple[int, ...]:
    return tuple(map(int, text.split("."))) if _NUMBERS.fullmatch(text) else (0,)


def position_text(position: tuple[int, ...]) -> str:
    return ".".join(map(str, position))


class JournalSecrets:
    """Its methods raise `SendRefused` if our role does not allow a request, and another `SendError` if the cluster does not answer."""

    def __init__(self, kube: Kube) -> None:
        self._kube = kube

    def read(self) -> StoredCopy | None:
        first = self._call("GET", JOURNAL_SECRET)
        if first is None:
            return None
        parts = (first, *(self._call("GET", name) for name in _further_parts(first)))
        content = b"".join(_value(part, _PART) for part in parts)
        return StoredCopy(_annotation(first, _JOURNAL), parse_position(_annotation(first, _POSITION)), _value(first, _KEY), content)

    def write(self, copy: StoredCopy) -> None:
        """Replaces neither the copy of another journal nor a newer one."""
        first = self._call("GET", JOURNAL_SECRET)
        if first is not None and _annotation(first, _JOURNAL) != copy.lineage:
            raise SendRefused(0, "AlreadyExists", f"Secret {OWN_NAMESPACE}/{JOURNAL_SECRET} has another journal. Delete it if that migration is over")
        if first is not None and parse_position(_annotation(first, _POSITION)) > copy.position:
            raise SendRefused(0, "Newer", "it has a newer copy")
        parts = [copy.content[start : start + PART_SIZE] for start in range(0, len(copy.content), PART_SIZE)]
        if len(parts) > _FURTHER_PARTS + 1:
            raise SendRefused(0, "TooLarge", f"the copy needs more than {_FURTHER_PARTS + 1} Secrets")
        in_use = _further_parts(first) if first is not None else []
        free = next(set_ for set_ in _SETS if f"{JOURNAL_SECRET}-{set_}1" not in in_use)
        names = [f"{JOURNAL_SECRET}-{free}{number}" for number in range(1, len(parts))]
        for name, part in zip(names, parts[1:], strict=True):
            self._put(name, self._call("GET", name), {}, {_PART: part})
        annotations = {_JOURNAL: copy.lineage, _POSITION: position_text(copy.position), _PARTS: " ".join(names)}
        self._put(JOURNAL_SECRET, first, annotations, {_KEY: copy.identity, _PART: parts[0]})

    def delete(self, lineage: str) -> None:
        """Deletes the copy of this journal. The first Secret goes last, so that the next command goes on after a kill."""
        first = self._call("GET", JOURNAL_SECRET)
        if first is not None and _annotation(first, _JOURNAL) == lineage:
            for name in reversed(NAMES):
                self._call("DELETE", name)

    def _put(self, name: str, old: Mapping[str, Any] | None, annotations: Mapping[str, str], values: Mapping[str, bytes]) -> None:
        data = {key: base64.b64encode(value).decode() for key, value in values.items()}
        if old is None:
            written = self._call(
                "POST", "", {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "annotations": annotations}, "data": data}
            )
        else:
            metadata = {"resourceVersion": old["metadata"]["resourceVersion"], "annotations": annotations}
            written = self._call("PATCH", name, {"metadata": metadata, "data": data})
        if written is None:
            raise Conflict(f"Secret {name} was deleted")

    def _call(self, method: str, name: str, body: Mapping[str, Any] | None = None) -> Mapping[str, Any] | None:
        """The object, or None if it does not exist."""
        reply = self._kube.call_once(method, url("Secret", OWN_NAMESPACE, name), body, _TIMEOUT)
        if reply.ok or reply.status == HTTPStatus.NOT_FOUND:
            return reply.json if reply.ok else None
        if reply.status == HTTPStatus.FORBIDDEN:
            raise SendRefused(0, reply.reason, f"the role may not {method} Secret {OWN_NAMESPACE}/{JOURNAL_SECRET}; `migrate roles` prints the rules")
        raise NoReply(f"{reply.status} {reply.reason}".strip())


def _annotation(secret: Mapping[str, Any], name: str) -> str:
    return str((secret["metadata"].get("annotations") or {}).get(name, ""))


def _further_parts(first: Mapping[str, Any]) -> list[str]:
    return [name for name in _annotation(first, _PARTS).split() if name in NAMES]


def _value(secret: Mapping[str, Any] | None, key: str) -> bytes:
    return base64.b64decode(((secret or {}).get("data") or {}).get(key) or "")
