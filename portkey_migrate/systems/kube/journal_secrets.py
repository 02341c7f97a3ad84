"""Keeps the encrypted copy of the journal in Secrets of one cluster.

The first Secret has the key and the first part, and names the others. These have two sets of names that take turns. A new copy fills the set that
is not in use, and then replaces the first Secret in one request. So a kill or a delayed duplicate never damages the copy that is there.
The large files have two sets of their own, which a copy leaves alone unless these files have changed.
"""

import base64
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any

from portkey_migrate.core.cluster.names import JOURNAL_SECRET, OWN_NAMESPACE
from portkey_migrate.core.errors import Conflict, NoReply, SendRefused
from portkey_migrate.systems.kube.catalog import url
lazy from portkey_migrate.systems.kube.api import Kube

PART_SIZE = 1000 * 1024  # bytes; a Secret holds 1024 KiB
#: A role has to name each Secret.
_PART_SETS = tuple(tuple(f"{JOURNAL_SECRET}-{set_}{number}" for number in range(1, 8)) for set_ in "ab")
_FILE_SETS = tuple(tuple(f"{JOURNAL_SECRET}-{set_}{number}" for number in range(1, 33)) for set_ in "cd")
NAMES = (JOURNAL_SECRET, *(name for names in (*_PART_SETS, *_FILE_SETS) for name in names))
_KEY, _PART = "key.age", "part"
_JOURNAL, _POSITION, _PARTS, _FILES, _FILES_ID = (f"portkey-migrate.io/{name}" for name in ("journal", "position", "parts", "files", "files-id"))
_NUMBERS = re.compile(r"[0-9]{1,18}(\.[0-9]{1,18})*")
TOO_LARGE = "TooLarge"  # the reason of a refusal
_TIMEOUT = 10.0


def holds_a_copy(kind: str, namespace: str, name: str) -> bool:
    """Whether an object is one of the Secrets with the copy of a journal."""
    return (kind, namespace) == ("Secret", OWN_NAMESPACE) and name in NAMES


@dataclass(frozen=True)
class StoredCopy:
    """A copy as its place has it. Only what is inside `content` is authenticated."""

    lineage: str
    position: tuple[int, ...]
    identity: bytes
    content: bytes
    files: bytes = b""  # the large files, encrypted like `content`
    files_id: str = ""  # the same for the same files and the same key


def parse_position(text: str) -> tuple[int, ...]:
    return tuple(map(int, text.split("."))) if _NUMBERS.fullmatch(text) else (0,)


def position_text(position: tuple[int, ...]) -> str:
    return ".".join(map(str, position))


class JournalSecrets:
    """Its methods raise `SendRefused` if our role does not allow a request, and another `SendError` if the cluster does not answer."""

    def __init__(self, kube: Kube) -> None:
        self._kube = kube

    def read(self, *, with_files: bool = False) -> StoredCopy | None:
        first = self._call("GET", JOURNAL_SECRET)
        if first is None:
            return None
        content = _value(first, _PART) + self._joined(_names(first, _PARTS))
        files = self._joined(_names(first, _FILES)) if with_files else b""
        position = parse_position(_annotation(first, _POSITION))
        return StoredCopy(_annotation(first, _JOURNAL), position, _value(first, _KEY), content, files, _annotation(first, _FILES_ID))

    def write(self, copy: StoredCopy) -> None:
        """Replaces neither the copy of another journal nor a newer one."""
        first = self._call("GET", JOURNAL_SECRET)
        if first is not None and _annotation(first, _JOURNAL) != copy.lineage:
            raise SendRefused(0, "AlreadyExists", f"Secret {OWN_NAMESPACE}/{JOURNAL_SECRET} has another journal. Delete it if that migration is over")
        if first is not None and parse_position(_annotation(first, _POSITION)) > copy.position:
            raise SendRefused(0, "Newer", "it has a newer copy")
        annotations = {_JOURNAL: copy.lineage, _POSITION: position_text(copy.position)}
        if copy.files_id != _annotation(first, _FILES_ID):
            annotations |= {_FILES_ID: copy.files_id, _FILES: self._fill(_FILE_SETS, _names(first, _FILES), copy.files, "its large files")}
        annotations[_PARTS] = self._fill(_PART_SETS, _names(first, _PARTS), copy.content[PART_SIZE:], "its further parts")
        self._put(JOURNAL_SECRET, first, annotations, {_KEY: copy.identity, _PART: copy.content[:PART_SIZE]})

    def delete(self, lineage: str) -> None:
        """Deletes the copy of this journal. The first Secret goes last, so that the next command goes on after a kill."""
        first = self._call("GET", JOURNAL_SECRET)
        if first is not None and _annotation(first, _JOURNAL) == lineage:
            for names in (*_FILE_SETS, *_PART_SETS, [JOURNAL_SECRET]):
                for name in names:
                    self._call("DELETE", name)

    def _joined(self, names: Sequence[str]) -> bytes:
        return b"".join(_value(self._call("GET", name), _PART) for name in names)

    def _fill(self, sets: Sequence[Sequence[str]], in_use: Sequence[str], content: bytes, what: str) -> str:
        """Writes the content into the set that is not in use. Returns the names of its Secrets, for an annotation."""
        parts = [content[start : start + PART_SIZE] for start in range(0, len(content), PART_SIZE)]
        free = next(names for names in sets if names[0] not in in_use)
        if len(parts) > len(free):
            raise SendRefused(0, TOO_LARGE, f"{what} need {len(parts)} Secrets, and the limit is {len(free)}")
        for name, part in zip(free, parts, strict=False):
            self._put(name, self._call("GET", name), {}, {_PART: part})
        return " ".join(free[: len(parts)])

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


def _annotation(secret: Mapping[str, Any] | None, name: str) -> str:
    return str((secret["metadata"].get("annotations") or {}).get(name, "")) if secret is not None else ""


def _names(first: Mapping[str, Any] | None, annotation: str) -> list[str]:
    return [name for name in _annotation(first, annotation).split() if name in NAMES]


def _value(secret: Mapping[str, Any] | None, key: str) -> bytes:
    return base64.b64decode(((secret or {}).get("data") or {}).get(key) or "")
