"""The key and the issuer of ServiceAccount tokens in the files for Talos (facts/talos#secrets).

The key is a secret, so it does not leave this package, and no error quotes it.
"""

import base64
import re
from collections.abc import Mapping, Sequence

lazy from cryptography.exceptions import UnsupportedAlgorithm
lazy from cryptography.hazmat.primitives import serialization

from portkey_migrate.core import yaml_writer
from portkey_migrate.core.model import value_at
from portkey_migrate.systems.k3s.token_signer import ISSUER
from portkey_migrate.systems.talos.documents import Document, documents
from portkey_migrate.systems.talos.flags import API_SERVER

#: The key in the secrets of a cluster.
IN_SECRETS = "certs.k8sserviceaccount.key"
_PRIVATE_KEY = re.compile(r"-----BEGIN [A-Z ]*PRIVATE KEY-----[^-]+-----END [A-Z ]*PRIVATE KEY-----")
_OWN_DOCUMENT = "KubeServiceAccountConfig"  # from Talos 1.14 on


def first_key(text: str) -> str:
    """The first RSA or ECDSA key of a PEM file, in the form that each version of Talos reads; "" if it has none."""
    found = _PRIVATE_KEY.search(text)
    try:
        key = serialization.load_pem_private_key(found[0].encode() if found else b"", None)
        return key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption()).decode()
    except ValueError, TypeError, UnsupportedAlgorithm:
        return ""


def with_key(secrets: str, key: str) -> str:
    """The output of `talosctl gen secrets` with another key."""
    (bundle,) = documents(secrets)
    bundle["certs"]["k8sserviceaccount"] = {"key": base64.b64encode(key.encode()).decode()}
    return yaml_writer.document(bundle)


def key_in(found: Sequence[Document]) -> str | None:
    """The key of the last of these documents that has one: secrets, patches or a configuration. None: there is none."""
    for document in reversed(found):
        if document.get("kind") == _OWN_DOCUMENT and (text := value_at(document, "issuer.privateKey")):
            return first_key(str(text))
        if encoded := value_at(document, IN_SECRETS) or value_at(document, "cluster.serviceAccount.key"):
            try:
                return first_key(base64.b64decode(str(encoded)).decode())
            except ValueError:
                return ""
    return None


def issuer_in(found: Sequence[Document]) -> str:
    """The issuer that these documents set; "" if they leave it to Talos. A flag wins over the document."""
    of_documents = [value_at(document, "issuer.issuerURL") for document in found if document.get("kind") == _OWN_DOCUMENT]
    places = (value_at(document, "extraArgs" if document.get("kind") == API_SERVER.kind else API_SERVER.place) for document in found)
    named = [*filter(None, (*of_documents, *(value_at(place, ISSUER) for place in places)))]
    last = named[-1] if named else ""
    return str(last[0] if isinstance(last, list) else last)


def patch(flags: Mapping[str, str]) -> Document:
    return {"cluster": {"apiServer": {"extraArgs": dict(flags)}}}
