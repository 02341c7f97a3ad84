"""The filter for secrets in plain text: for plans, for what goes into Git, and for all that is quoted on a screen or in a log."""

import re
from collections.abc import Collection, Iterator, Mapping
from enum import IntEnum
from typing import Any

HIDDEN = "***"


class Certainty(IntEnum):
    """How sure it is that a match is a secret. Each level also has the consequences of those before it.

    A new pattern is at most LIKELY, so that a plan which has loaded goes on loading.
    """

    POSSIBLE = 1  # hidden in messages and logs. It can be prose, or a name such as `token-server:v1`
    LIKELY = 2  # kept out of Git, and a warning in a plan
    SURE_IN_A_VALUE = 3  # an error in a value of a plan
    SURE = 4  # an error also in a comment, which Git keeps as well


_NAMES = ("password", "passwd", "passphrase", "pwd", "secret", "token", "api[_-]?key", "access[_-]?key", "private[_-]?key", "secret[_-]?key")
_NAME = f"(?:{'|'.join(_NAMES)})"
#: The first two letters of the names. In front of a pattern, they rule out most positions of a text at once.
_AT_NAME = f"(?=[{''.join(name[0] for name in _NAMES)}][{''.join(name[1] for name in _NAMES)}])"
#: The end of the name of an operator. In a message, its tag or its error follows.
_OPERATOR = r"(?:(?<=sealed-)|(?<=external-))secrets(?:-controller|-webhook|-cert-controller)?:"
#: `existingSecret` and Longhorn's `backupTargetCredentialSecret` hold the name of a Secret. The key "1password" is the name of a product.
_NO_REFERENCE = '(?<!existing)(?<!targetcredential)(?!(?<="1)password")'
_QUOTE = r"""\\?["']"""  # also that of JSON inside JSON
_QUOTED = rf"(?P<quote>{_QUOTE})(?:(?!(?P=quote))(?:\\.|[^\\\n]))*(?P=quote)"
_LITERAL = r"""(?P<secret>(?![$<{\[(/~*])[^\s"'\\,;}\]]{4,})"""  # no variable, placeholder or path
_IS = rf"(?:{_QUOTE})?\s*[=:]\s*"

#: Each pattern has a piece of text (lower case) that every match contains, because searching for that first is much faster.
#: If it has a group `secret`, the rest of a match stays readable.
_SHAPES = {
    Certainty.SURE: (
        ("pve", r"PVE(?:API|Auth)\w*=\S+"),  # Proxmox VE: an API token, a cookie
        ("!", r"\b[\w.+-]+@[\w-]+![\w.-]+[=:\s]+[0-9a-f]{8}-[0-9a-f-]{27}"),  # user@realm!id=uuid
        ("-----begin", r"-----BEGIN [A-Z0-9 ]*-----"),
        ("bearer", r"\bBearer\s+(?P<secret>[\w.~+/=-]{8,})"),
        ("eyj", r"\beyJ[\w-]{8,}\.[\w-]{8,}(?:\.[\w-]+)?"),  # a JWT: service accounts, OIDC
        ("gh", r"\bgh[pousr]_\w{8,}"),
        ("github_pat_", r"\bgithub_pat_\w{8,}"),
        ("glpat-", r"\bglpat-[\w-]{8,}"),
        ("xox", r"\bxox[abprs]-[\w-]{8,}"),
        ("hvs.", r"\bhvs\.[\w-]{8,}"),
        ("secret-key-", r"AGE-SECRET-KEY-\w{8,}"),
        ("k10", r"\bK10[0-9a-f]{40,}\S*"),  # the token with which nodes join a K3s cluster
        ("akia", r"\bAKIA[0-9A-Z]{16}\b"),
        ("://", r"\b[a-z][a-z0-9+.-]*://(?P<secret>[^\s/:@]*:[^\s/@]+)@"),  # a URL with a password
    ),
    Certainty.SURE_IN_A_VALUE: (("", r"\b(?:password|passwd|passphrase|token|secret|api[-_]?key)\s*[:=]\s*(?P<secret>[^\s,;}\]]{4,})"),),
    Certainty.LIKELY: (
        ("=", rf"{_AT_NAME}{_NO_REFERENCE}{_NAME} ?= ?(?:{_QUOTE})?{_LITERAL}"),  # PGPASSWORD=…; a chart's `existingSecret` is a name
        ('"', rf"{_AT_NAME}{_NO_REFERENCE}{_NAME}{_QUOTE}: ?{_QUOTE}{_LITERAL}"),  # JSON
        (": ", rf"(?<![a-z0-9]){_NAME}: +(?:{_QUOTE})?{_LITERAL}"),
        ("basic", rf"authorization{_IS}(?:{_QUOTE})?basic +{_LITERAL}"),
        ("cookie", r"""\bcookie: *(?P<secret>[\w.-]+=[^\s"';]+(?:; *[\w.-]+=[^\s"';]+)*)"""),
    ),
    Certainty.POSSIBLE: (
        ("://", r"://(?P<secret>[^\s/]*)@"),
        ("", r"""\b(?:bearer|basic)\s+(?P<secret>[^\s"',;]+)"""),
        ("", rf"(?!{_OPERATOR})(?:{_NAME}|credential|authorization|cookie)[\w.-]*{_IS}(?P<secret>{_QUOTED}|(?:bearer|basic)\s+\S+|\S+)"),
        ("eyj", r"\beyJ[\w-]{8,}\.[\w-]+(?:\.[\w-]*)?"),
    ),
}
#: A long word with upper case, lower case and digits is taken for a key, a token or base64.
_LONG = 32
#: The lasting name of a device has its model and its serial, so it is matched whole and left alone.
_RUN = re.compile(rf"(?P<device>/dev/\w+/by-[\w/.:+-]+)|[A-Za-z0-9+/_=-]{{{_LONG},}}")
#: A part of a path, or of an object's name such as `HTTPRoute/media/jellyfin-4k`. A random key mixes cases and digits within a part.
_WORD = re.compile(r"[A-Z]?[a-z0-9]*|[A-Z][A-Za-z]*|[A-Z0-9]+")
_KEY = re.compile(
    r"(?:^|[-. ])(?:password|passwd|passphrase|pwd|token|secret|api-?key|private-?key|access-?key|credentials?|authorization)$", re.IGNORECASE
)
_CAMEL = re.compile(r"(?<=[a-z])(?=[A-Z])")
_KEY_ENDINGS = ("password", "passwd", "passphrase", "pwd", "token", "secret", "key", "credential", "credentials", "authorization")


def is_secret_key(name: str) -> bool:
    """Whether the value of a key with this name is a secret."""
    return bool(_KEY.search(_CAMEL.sub("-", name.strip()).replace("_", "-"))) and not name.endswith("backupTargetCredentialSecret")


def may_have_secret_keys(text: str) -> bool:
    """A fast test of a whole file. If it is false, the keys need not be checked one by one."""
    lower = text.lower()
    return any(word in lower and re.search(rf"{word}[\"']?\s*:", lower) for word in _KEY_ENDINGS)


def matches(text: str, certainty: Certainty) -> Iterator[re.Match[str]]:
    """The matches of exactly this certainty."""
    lower = text.lower()
    for piece, shape in _SHAPES[certainty]:
        if piece in lower:
            yield from re.finditer(shape, text, re.IGNORECASE)
    if certainty is Certainty.SURE and any(len(word) >= _LONG for word in text.split()):
        for match in _RUN.finditer(text):
            is_path = match["device"] or ("/" in match[0] and all(map(_WORD.fullmatch, re.split(r"[/_-]", match[0]))))
            if not is_path and re.search(r"[a-z]", match[0]) and re.search(r"[A-Z]", match[0]) and re.search(r"\d", match[0]):
                yield match


def has_secret(text: str, at_least: Certainty = Certainty.LIKELY) -> bool:
    """Whether a value contains a secret."""
    return any(any(matches(text, certainty)) for certainty in Certainty if certainty >= at_least)


def looks_secret(value: Any, public_keys: Collection[str] = ()) -> bool:
    """Whether nested values or manifests have a Secret, a key such as `password`, a variable of such a name, or a text like a token."""
    if isinstance(value, Mapping):
        pairs = (*value.items(), (value.get("name"), value.get("value")))
        is_named = any(is_secret_key(str(key)) and text and not isinstance(text, (bool, Mapping)) for key, text in pairs)
        searched = [inner for key, inner in value.items() if key not in public_keys]
        return is_named or value.get("kind") == "Secret" or looks_secret(searched, public_keys)
    if isinstance(value, list):
        return any(looks_secret(inner, public_keys) for inner in value)
    return isinstance(value, str) and has_secret(value)


def hide(text: str) -> str:
    """The text with one mark in place of each possible secret, also where several patterns overlap."""
    spans: list[tuple[int, int]] = []
    for certainty in Certainty:
        spans += [match.span(match.re.groupindex.get("secret", 0)) for match in matches(text, certainty)]
    parts: list[str] = []
    position = 0
    for start, end in sorted(spans):
        if start >= position:
            parts += [text[position:start], HIDDEN]
        position = max(position, end)
    return "".join(parts) + text[position:]
