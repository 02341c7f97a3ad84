"""Keeps the content of an unknown custom resource out of the journal, because it can hold secrets.

A change has a digest of the content in its place. The content is read again when the change is sent.
"""

from __future__ import annotations

import hashlib
import hmac
import json
from collections.abc import Mapping, Sequence
from typing import Any

from portkey_migrate.core.errors import SendRefused
from portkey_migrate.core.model import escape_key


def digest(key: bytes, original: Mapping[str, Any] | None, annotations: Sequence[str]) -> str:
    """An HMAC of the content and of these annotations."""
    text = json.dumps(_content(original or {}, annotations), sort_keys=True)
    return f"hmac:{hmac.new(key, text.encode(), hashlib.sha256).hexdigest()}"


def filled(key: bytes, recorded: Mapping[str, Any], original: Mapping[str, Any] | None, copy_of: str) -> dict[str, Any]:
    """The fields to send. `recorded`: {digest, annotations}. Raises `SendRefused` if the original has changed since it was read."""
    if original is None or digest(key, original, recorded["annotations"]) != recorded["digest"]:
        raise SendRefused(0, "ObjectChanged", f"{copy_of} has changed since the change was recorded")
    return _content(original, recorded["annotations"])


def _content(original: Mapping[str, Any], annotations: Sequence[str]) -> dict[str, Any]:
    values = (original.get("metadata") or {}).get("annotations") or {}
    content = {escape_key(key): value for key, value in original.items() if key not in ("apiVersion", "kind", "metadata", "status")}
    return content | {f"metadata.annotations.{escape_key(name)}": values.get(name) for name in annotations}
