"""Replaces secrets in a text with `***`: the values of Secrets, and what looks like a credential."""

from __future__ import annotations

import base64
import binascii
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

MASK = "***"
_SHORTEST = 4  # characters; a shorter value such as `1` or `db` is only replaced where it is a whole word

#: In this order: `Authorization: Bearer abc` needs the second pattern before the third.
_CREDENTIALS = (
    (re.compile(r"(://)[^\s/]*@"), rf"\1{MASK}@"),
    (re.compile(r"(?i)\b(bearer|basic)\s+[^\s\"',;]+"), rf"\1 {MASK}"),
    (
        re.compile(
            r"""(?ix) ( (?:password|passwd|passphrase|pwd|secret|token|api[_-]?key|access[_-]?key|private[_-]?key|credentials?|authorization|cookie)
            [\w.-]* \\?["']? \s* [=:] \s* )
            (?: (?P<quote>\\?["']) (?:(?!(?P=quote))(?:\\.|[^\\\n]))* (?P=quote) | (?:bearer|basic)\s+\S+ | \S+ )"""
        ),
        rf"\1{MASK}",
    ),
    (re.compile(r"\beyJ[\w-]{8,}\.[\w-]+(?:\.[\w-]*)?"), MASK),  # a JSON web token
)


def masked_text(text: str, secrets: Iterable[Mapping[str, Any]]) -> str:
    """The text without the values of these Secrets, their lines and their base64 forms, and without obvious credentials."""
    values = {form for secret in secrets for stored in (secret.get("data") or {}).values() for form in _forms(str(stored or "")) if form in text}
    for value in sorted(values, key=lambda value: (-len(value), value)):  # a value can be a part of another one
        text = text.replace(value, MASK) if len(value) >= _SHORTEST else re.sub(rf"(?<!\w){re.escape(value)}(?!\w)", MASK, text)
    for pattern, replacement in _CREDENTIALS:
        text = pattern.sub(replacement, text)
    return text


def _forms(stored: str) -> Iterator[str]:
    """How a value can appear in a text. `stored`: its base64 form, as in the field `data` of a Secret."""
    try:
        raw = base64.b64decode(stored, validate=True)
    except (binascii.Error, ValueError):
        raw = stored.encode()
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
