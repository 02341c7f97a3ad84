"""Keeps the values of Secrets inside this package. Callers get an HMAC of each value. When a Secret is copied, its values are read again.

Each journal has its own HMAC key, so only the HMACs of one journal can be compared (facts/certificates-and-secrets#equal-secrets).
"""

from __future__ import annotations

import base64
import binascii
import hashlib
import hmac
from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.errors import SendRefused

_PREFIX = "hmac:"
#: `kubectl apply` stores the complete object in this annotation, with its values.
_LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"


def masked(key: bytes, thing: Mapping[str, Any]) -> dict[str, Any]:
    """A Secret with an HMAC in place of each value."""
    meta = {name: value for name, value in thing.get("metadata", {}).items() if name != "managedFields"}
    if _LAST_APPLIED in meta.get("annotations", {}):
        meta["annotations"] = {name: value for name, value in meta["annotations"].items() if name != _LAST_APPLIED}
    out = {name: value for name, value in thing.items() if name not in ("data", "stringData", "metadata")}
    return {**out, "metadata": meta, "data": {name: _mac(key, value) for name, value in (thing.get("data") or {}).items()}}


def filled(key: bytes, wanted: Mapping[str, Any], original: Mapping[str, Any] | None, copy_of: str) -> dict[str, Any]:
    """The data to send, with the original's values instead of the HMACs. Raises `SendRefused` if the original has changed since it was read."""
    values = (original or {}).get("data") or {}
    for name, value in wanted.items():
        if name not in values or not hmac.compare_digest(_mac(key, values[name]), str(value)):
            raise SendRefused(0, "SecretChanged", f"{copy_of or 'the Secret'}: key {name} has changed since the change was recorded")
    return {name: values[name] for name in wanted}


def with_suffixes(suffixes: Mapping[str, str], original: Mapping[str, Any] | None, copy_of: str) -> dict[str, str]:
    """The original's value of each key in `suffixes`, which is a path, with the suffix added to its last part."""
    values = (original or {}).get("data") or {}
    if missing := sorted(set(suffixes) - set(values)):
        raise SendRefused(0, "SecretChanged", f"{copy_of}: key {missing[0]} is gone since the change was recorded")
    paths = {name: base64.b64decode(values[name]).strip().rstrip(b"/") + suffix.encode() for name, suffix in suffixes.items()}
    return {name: base64.b64encode(path).decode() for name, path in paths.items()}


def _mac(key: bytes, value: str | None) -> str:
    try:
        raw = base64.b64decode(value or "", validate=True)
    except (binascii.Error, ValueError):
        raw = (value or "").encode()
    return _PREFIX + hmac.new(key, raw, hashlib.sha256).hexdigest()
