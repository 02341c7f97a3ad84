"""Keeps the values of Secrets inside this package. Callers get an HMAC of each value. When a Secret is copied, its values are read again.

Each journal has its own HMAC key, so only the HMACs of one journal can be compared (facts/certificates-and-secrets#equal-secrets).
"""

import base64
import hashlib
import hmac
import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from copy import deepcopy
from functools import reduce
from typing import Any

from portkey_migrate.core.cluster.names import LAST_APPLIED
from portkey_migrate.core.errors import SendRefused
from portkey_migrate.core.model import escape_key, split_path
from portkey_migrate.core.plan.secrets import HIDDEN, hide
lazy from portkey_migrate.systems.kube import certificates

_PREFIX = "hmac:"
#: A field that a masked Secret has if it holds a CA.
IS_AUTHORITY = "isAuthority"


def masked(key: bytes, thing: Mapping[str, Any]) -> dict[str, Any]:
    """A Secret with an HMAC in place of each value."""
    meta = {name: value for name, value in thing.get("metadata", {}).items() if name != "managedFields"}
    if LAST_APPLIED in meta.get("annotations", {}):
        meta["annotations"] = {name: value for name, value in meta["annotations"].items() if name != LAST_APPLIED}
    out = {name: value for name, value in thing.items() if name not in ("data", "stringData", "metadata")}
    data = thing.get("data") or {}
    if "ca.key" in data or ("tls.crt" in data and certificates.is_authority(_decoded(data["tls.crt"] or ""))):
        out[IS_AUTHORITY] = True
    return {**out, "metadata": meta, "data": {name: _mac(key, value) for name, value in data.items()}}


def is_masked(text: str) -> bool:
    """Whether a text has an HMAC in place of a value."""
    return _PREFIX in text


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
    return _PREFIX + hmac.new(key, _decoded(value or ""), hashlib.sha256).hexdigest()


def _decoded(stored: str) -> bytes:
    try:
        return base64.b64decode(stored, validate=True)
    except ValueError:
        return stored.encode()


# ---- secrets in a text ----

_SHORTEST = 4  # characters; a shorter value such as `1` or `db` is only replaced where it is a whole word


def masked_text(text: str, secrets: Iterable[Mapping[str, Any]]) -> str:
    """The text without the values of these Secrets, their lines and their base64 forms, and without obvious credentials."""
    values = {form for secret in secrets for stored in (secret.get("data") or {}).values() for form in _forms(str(stored or "")) if form in text}
    for value in sorted(values, key=lambda value: (-len(value), value)):  # a value can be a part of another one
        text = text.replace(value, HIDDEN) if len(value) >= _SHORTEST else re.sub(rf"(?<!\w){re.escape(value)}(?!\w)", HIDDEN, text)
    return hide(text)


def _forms(stored: str) -> Iterator[str]:
    """How a value can appear in a text. `stored`: its base64 form, as in the field `data` of a Secret."""
    raw = _decoded(stored)
    for value in {raw, raw.strip()} - {b""}:
        for encoded in (base64.b64encode(value), base64.urlsafe_b64encode(value)):
            yield encoded.decode()
            if len(encoded.rstrip(b"=")) >= _SHORTEST:
                yield encoded.rstrip(b"=").decode()
    whole = raw.decode("utf-8", "replace").strip()
    if whole:
        yield whole
    for line in whole.splitlines():  # a key or a configuration file: a log shows single lines or values of it
        parts = [line.strip(), *re.findall(r"^\s*[\w.\"'-]+\s*[=:]\s*(.+)$", line), *re.findall(r"://[^\s/:]*:([^\s/]+)@", line)]
        yield from (part for part in (part.strip(" \t\"',;") for part in parts) if len(part) >= _SHORTEST)


# ---- unknown custom resources ----
# Their content can hold secrets, so it stays out of the journal. A change has a digest of the content in its place. The content is read again when
# the change is sent.


def resource_digest(key: bytes, original: Mapping[str, Any] | None, annotations: Sequence[str]) -> str:
    """An HMAC of the content and of these annotations."""
    return mac(key, json.dumps(_content(original or {}, annotations), sort_keys=True))


def mac(key: bytes, text: str) -> str:
    return f"hmac:{hmac.new(key, text.encode(), hashlib.sha256).hexdigest()}"


def filled_resource(key: bytes, recorded: Mapping[str, Any], original: Mapping[str, Any] | None, copy_of: str) -> dict[str, Any]:
    """The fields to send. `recorded`: {digest, annotations, without}. Raises `SendRefused` if the original has changed since it was read."""
    if original is None or resource_digest(key, original, recorded["annotations"]) != recorded["digest"]:
        raise SendRefused(0, "ObjectChanged", f"{copy_of} has changed since the change was recorded")
    content = deepcopy(_content(original, recorded["annotations"]))  # the change can set fields inside it
    for path in recorded.get("without", ()):
        *parents, last = split_path(path)
        holder = reduce(lambda inner, field: inner.get(field) or {}, parents, content)
        holder.pop(last, None)
    return content


def _content(original: Mapping[str, Any], annotations: Sequence[str]) -> dict[str, Any]:
    values = (original.get("metadata") or {}).get("annotations") or {}
    content = {escape_key(key): value for key, value in original.items() if key not in ("apiVersion", "kind", "metadata", "status")}
    return content | {f"metadata.annotations.{escape_key(name)}": values.get(name) for name in annotations}
