"""What an unfinished copy of an earlier release has left in a volume. This is one file, because a ConfigMap has no directories."""

from __future__ import annotations

import json
import os
import stat
from collections.abc import Iterator
from typing import Any

from .tree import KEPT, KEPT_BESIDE_DATABASES, ROOT, WORK, Metadata, key_of

#: What was arriving when the copy stopped.
INCOMING = f"{WORK}/incoming".encode()
#: The originals as JSON, without their inodes.
LIST = f"{WORK}/before"
_KINDS = {"folder": stat.S_IFDIR, "file": stat.S_IFREG, "symlink": stat.S_IFLNK, "fifo": stat.S_IFIFO, "hardlink": stat.S_IFREG}

#: The fields of `kept.Original`.
_Original = tuple[bytes, bytes, bytes | None]


def read_list() -> tuple[str, Iterator[_Original]]:
    """The directory in which the copy has kept files, and the originals."""
    with open(LIST, "rb") as file:
        before = json.load(file)
    top = KEPT_BESIDE_DATABASES if any(entry[0] == "ibdata1" for entry in before["entries"]) else KEPT
    return f"{top}/{before['name']}", map(_original, before["entries"])


def _original(entry: list[Any]) -> _Original:
    path, kind, mode, uid, gid, mtime, size, link, attributes = entry
    values = {name: value.encode("latin-1") for name, value in attributes.items()}
    metadata = Metadata(_KINDS[kind] | mode, uid, gid, mtime, size, os.fsencode(link) if kind == "symlink" else b"", values)
    return _key(path), metadata.packed(), _key(link) if kind == "hardlink" else None


def _key(path: str) -> bytes:
    return ROOT if path == "." else key_of(os.fsencode(f"./{path}"))
