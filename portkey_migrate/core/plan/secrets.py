"""Finds secrets in plain text, and hides them in messages. Comments are searched too, because Git keeps them as well."""

from __future__ import annotations

import re
from collections.abc import Iterator

HIDDEN = "(not shown)"

#: Patterns of secrets, each with a piece of text (lower case) that every match contains. Searching for the piece first is much faster.
_SHAPES = tuple(
    (piece, re.compile(shape, re.IGNORECASE))
    for piece, shape in (
        ("pve", r"PVE(?:API|Auth)\w*=\S+"),  # Proxmox VE: an API token, a cookie
        ("!", r"\b[\w.+-]+@[\w-]+![\w.-]+[=:\s]+[0-9a-f]{8}-[0-9a-f-]{27}"),  # user@realm!id=uuid
        ("-----begin", r"-----BEGIN [A-Z0-9 ]*-----"),
        ("bearer", r"\bBearer\s+[\w.~+/=-]{8,}"),
        ("eyj", r"\beyJ[\w-]{8,}\.[\w-]{8,}(?:\.[\w-]+)?"),  # a JWT: service accounts, OIDC
        ("gh", r"\bgh[pousr]_\w{8,}"),
        ("github_pat_", r"\bgithub_pat_\w{8,}"),
        ("glpat-", r"\bglpat-[\w-]{8,}"),
        ("xox", r"\bxox[abprs]-[\w-]{8,}"),
        ("hvs.", r"\bhvs\.[\w-]{8,}"),
        ("secret-key-", r"AGE-SECRET-KEY-\w{8,}"),
        ("k10", r"\bK10[0-9a-f]{40,}\S*"),  # the token with which nodes join a K3s cluster
        ("akia", r"\bAKIA[0-9A-Z]{16}\b"),
        ("://", r"\b[a-z][a-z0-9+.-]*://[^\s/:@]*:[^\s/@]+@"),  # a URL with a password
    )
)
#: A long word with upper case, lower case and digits is taken for a key, a token or base64.
_LONG = 32
#: The lasting name of a device has its model and its serial, so it is matched whole and left alone.
_RUN = re.compile(rf"(?P<device>/dev/\w+/by-[\w/.:+-]+)|[A-Za-z0-9+/_=-]{{{_LONG},}}")
#: A part of a path, or of an object's name such as `HTTPRoute/media/jellyfin-4k`. A random key mixes cases and digits within a part.
_WORD = re.compile(r"[A-Z]?[a-z0-9_-]*|[A-Z][A-Za-z]*")
_KEY = re.compile(
    r"(?:^|[-. ])(?:password|passwd|passphrase|pwd|token|secret|api-?key|private-?key|access-?key|credentials?|authorization)$", re.IGNORECASE
)
_CAMEL = re.compile(r"(?<=[a-z])(?=[A-Z])")
_KEY_ENDINGS = ("password", "passwd", "passphrase", "pwd", "token", "secret", "key", "credential", "credentials", "authorization")
#: `password: hunter2` inside a text. Not for whole files, because each YAML key with such a name would match.
_LABELLED = re.compile(r"\b(?:password|passwd|passphrase|token|secret|api[-_]?key)\s*[:=]\s*(?!\s|$)[^\s,;}\]]{4,}", re.IGNORECASE)


def is_secret_key(name: str) -> bool:
    """Whether the value of a key with this name is a secret."""
    return bool(_KEY.search(_CAMEL.sub("-", name.strip()).replace("_", "-")))


def may_have_secret_keys(text: str) -> bool:
    """A fast test of a whole file. If it is false, the keys need not be checked one by one."""
    lower = text.lower()
    return any(word in lower and re.search(rf"{word}[\"']?\s*:", lower) for word in _KEY_ENDINGS)


def spans(text: str) -> Iterator[tuple[int, int]]:
    """The start and end of each secret that has a known pattern."""
    lower = text.lower()
    for piece, shape in _SHAPES:
        if piece in lower:
            yield from (match.span() for match in shape.finditer(text))
    if any(len(word) >= _LONG for word in text.split()):
        for match in _RUN.finditer(text):
            is_path = match["device"] or ("/" in match[0] and all(map(_WORD.fullmatch, match[0].split("/"))))
            if not is_path and re.search(r"[a-z]", match[0]) and re.search(r"[A-Z]", match[0]) and re.search(r"\d", match[0]):
                yield match.span()


def has_secret(text: str) -> bool:
    """Whether a value contains a secret."""
    return any(spans(text)) or bool(_LABELLED.search(text))


def hide(text: str) -> str:
    """The text without its secrets. Each fault passes through here before it is shown."""
    for start, end in sorted({*spans(text), *(match.span() for match in _LABELLED.finditer(text))}, reverse=True):
        text = f"{text[:start]}{HIDDEN}{text[end:]}"
    return text
