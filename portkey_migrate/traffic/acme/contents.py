"""The content of Traefik's file: for each resolver, its account and its certificates. It has private keys, so no message may quote it."""

import base64
import json
import re
from collections.abc import Mapping
from datetime import datetime
from typing import Any

from portkey_migrate.core.model.answers import Certificate
from portkey_migrate.systems.local.certificate_details import details_of

#: The accounts and certificates of a file, by the names of their resolvers.
Content = dict[str, Mapping[str, Any]]
_FIRST_OF_A_CHAIN = re.compile(rb"-----BEGIN CERTIFICATE-----([^-]+)-----END")


def parsed(text: str) -> Content | None:
    """None: it is no file of Traefik 2 or 3. Traefik creates it empty."""
    try:
        content = json.loads(text.strip() or "{}")
    except ValueError:
        return None
    return content if isinstance(content, dict) and all(isinstance(part, dict) for part in content.values()) else None


def valid_certificates(resolver: Mapping[str, Any], now: datetime) -> list[tuple[Mapping[str, Any], Certificate]]:
    """Each entry that has not expired. Traefik would try to renew the others, even if no route needs them any more."""
    entries = ((entry, _certificate(entry)) for entry in resolver.get("Certificates") or ())
    return [(entry, found) for entry, found in entries if found is not None and found.valid_until > now]


def newer(offered: Mapping[str, Any], own: Mapping[str, Any], now: datetime) -> list[tuple[Mapping[str, Any], Certificate]]:
    """The certificates of one resolver that another one lacks, or has with an earlier end."""
    ends = {_domain(entry): found.valid_until for entry, found in valid_certificates(own, now)}
    return [(entry, found) for entry, found in valid_certificates(offered, now) if found.valid_until > ends.get(_domain(entry), now)]


def merged(offered: Mapping[str, Any], own: Mapping[str, Any], now: datetime) -> Mapping[str, Any]:
    """A resolver with the newer certificates of another one. It takes that one's account, which a CAA record can demand, until it has ordered any."""
    entries = [*(own.get("Certificates") or ()), *(entry for entry, _ in newer(offered, own, now))]
    accounts = (own, offered) if own.get("Certificates") else (offered, own)
    account = next((resolver["Account"] for resolver in accounts if resolver.get("Account")), None)
    return {**own, "Account": account, "Certificates": [*{_domain(entry): entry for entry in entries}.values()]}


def _domain(entry: Mapping[str, Any]) -> str:
    """Traefik keeps one certificate for each list of names."""
    return json.dumps(entry.get("domain"), sort_keys=True)


def _certificate(entry: Mapping[str, Any]) -> Certificate | None:
    try:
        found = _FIRST_OF_A_CHAIN.search(base64.b64decode(entry.get("certificate") or ""))
        return details_of(base64.b64decode(found[1])) if found and entry.get("key") else None
    except ValueError:
        return None
