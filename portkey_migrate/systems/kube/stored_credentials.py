"""Finds the CA of a cluster and the tokens of its ServiceAccounts in a text, and tells only that they are there (facts/kubernetes#token-reviews)."""

import base64
import json
import re
from collections.abc import Iterable, Iterator
from typing import Literal, TypedDict

from portkey_migrate.core.cluster.managed_fields import Object
from portkey_migrate.core.model import value_at

#: The field that a Secret with such a value has among all objects of K3s.
CREDENTIALS = "credentials"
ROOT_CA = "kube-root-ca.crt"

_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----([^-]+)-----END")
_LAYOUT = re.compile(r"\s|\\+[nr]")  # JSON writes a line break as an escape
_CLAIMS = re.compile(r"\.(eyJ[\w-]+)\.", re.ASCII)
_BASE64 = re.compile(r"(?<![A-Za-z0-9+/])[A-Za-z0-9+/]{60,}(?:\r?\n *[A-Za-z0-9+/]+)*")
_ACCOUNT_UIDS = (r"kubernetes\.io.serviceaccount.uid", r"kubernetes\.io/serviceaccount/service-account\.uid")
_ENCODINGS = 2  # the CA in a kubeconfig that is itself in base64


class Credential(TypedDict):
    kind: Literal["CA", "token"]
    expires: float  # seconds since 1970; 0: never


class StoredCredentials:
    """The credentials that only one cluster accepts."""

    def __init__(self, accounts: Iterable[Object], config_maps: Iterable[Object]) -> None:
        # All K3s clusters have the same issuer, so only the UID of its ServiceAccount tells whose token it is.
        self._accounts = {uid for account in accounts if (uid := account["metadata"].get("uid"))}
        bundles = (str(value_at(found, r"data.ca\.crt")) for found in config_maps if found["metadata"]["name"] == ROOT_CA)
        # The rest of a bundle is the owner's own chain, which other programs may trust.
        self._authorities = {authority for bundle in set(bundles) for authority in _certificates_in(bundle)[:1]}

    def in_secret(self, secret: Object) -> list[Credential]:
        return self.in_texts(_decoded(stored or "") for stored in (secret.get("data") or {}).values())

    def in_texts(self, texts: Iterable[str]) -> list[Credential]:
        return [credential for text in texts for form in _forms(text, _ENCODINGS) for credential in self._in_plain_text(form)]

    def _in_plain_text(self, text: str) -> Iterator[Credential]:
        if self._authorities.intersection(_certificates_in(text)):
            yield {"kind": "CA", "expires": 0}
        for encoded in _CLAIMS.findall(text):
            try:
                claims = json.loads(_decoded(encoded))
            except ValueError, RecursionError:
                continue
            if any(str(value_at(claims, path)) in self._accounts for path in _ACCOUNT_UIDS):
                expires = claims.get("exp")
                yield {"kind": "token", "expires": expires if isinstance(expires, int) else 0}


def _certificates_in(text: str) -> list[str]:
    return [_LAYOUT.sub("", body) for body in _CERTIFICATE.findall(text)]


def _forms(text: str, depth: int) -> Iterator[str]:
    """A text, and what its parts in base64 stand for."""
    yield text
    for encoded in _BASE64.findall(text) if depth else ():
        yield from _forms(_decoded(encoded), depth - 1)


def _decoded(encoded: str) -> str:
    """Both alphabets of base64, with any padding. A part of a longer text can end in a letter that does not belong to it."""
    letters = re.sub(r"[^A-Za-z0-9+/]", "", encoded.replace("-", "+").replace("_", "/"))
    whole = letters[:-1] if len(letters) % 4 == 1 else letters
    return base64.b64decode(whole + "=" * (-len(whole) % 4)).decode(errors="replace")
