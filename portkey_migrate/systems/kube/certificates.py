"""Creates the keys and certificates of entrances and relays at the moment at which their Secret is sent. No key leaves this package."""

import base64
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from portkey_migrate.core.errors import SendRefused

#: A migration has no known end, and a node without a battery starts with a wrong clock. The second date means "never" (RFC 5280, 4.1.2.5).
_VALID_FROM, _VALID_UNTIL = datetime(1970, 1, 2, tzinfo=UTC), datetime(9999, 12, 31, 23, 59, 59, tzinfo=UTC)
_AUTHORITY = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "portkey-migrate relays")])
#: A common name has at most 64 characters, which is too short for a Service and its namespace.
_PARTS = {"side": NameOID.ORGANIZATION_NAME, "namespace": NameOID.ORGANIZATIONAL_UNIT_NAME, "service": NameOID.COMMON_NAME}


def new_authority() -> dict[str, str]:
    """The data of the Secret with which all certificates of one migration are signed."""
    key = ec.generate_private_key(ec.SECP256R1())
    certificate = _unsigned(_AUTHORITY, key).add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True).sign(key, hashes.SHA256())
    return {"ca.crt": _encoded(certificate.public_bytes(serialization.Encoding.PEM)), "ca.key": _encoded(_pem(key))}


def issued(authority: Mapping[str, Any] | None, subject: Mapping[str, str], place: str) -> dict[str, str]:
    """The data of a Secret with a new key. `subject`: the `server-name` of an entrance, or the `side`, `namespace` and `service` of a relay."""
    data = (authority or {}).get("data") or {}
    try:
        signer = serialization.load_pem_private_key(base64.b64decode(data["ca.key"]), None)
    except KeyError, ValueError, TypeError:
        signer = None
    if not isinstance(signer, ec.EllipticCurvePrivateKey) or "ca.crt" not in data:
        raise SendRefused(0, "SecretChanged", f"Secret {place}, which signs the certificates of relays, was deleted or changed")
    key = ec.generate_private_key(ec.SECP256R1())
    if server_name := subject.get("server-name"):
        unsigned = _unsigned(x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, server_name)]), key)
        unsigned = unsigned.add_extension(x509.SubjectAlternativeName([x509.DNSName(server_name)]), critical=False)
    else:
        unsigned = _unsigned(x509.Name([x509.NameAttribute(oid, subject[part]) for part, oid in _PARTS.items()]), key)
    usage = ExtendedKeyUsageOID.SERVER_AUTH if server_name else ExtendedKeyUsageOID.CLIENT_AUTH
    certificate = unsigned.add_extension(x509.ExtendedKeyUsage([usage]), critical=False).sign(signer, hashes.SHA256())
    return {"tls.pem": _encoded(certificate.public_bytes(serialization.Encoding.PEM) + _pem(key)), "ca.crt": data["ca.crt"]}


def is_authority(chain: bytes) -> bool:
    """Whether the first certificate of a PEM file is that of a CA."""
    try:
        return x509.load_pem_x509_certificate(chain).extensions.get_extension_for_class(x509.BasicConstraints).value.ca
    except ValueError, x509.ExtensionNotFound, x509.DuplicateExtension, x509.InvalidVersion, x509.UnsupportedGeneralNameType:
        return False


def _unsigned(subject: x509.Name, key: ec.EllipticCurvePrivateKey) -> x509.CertificateBuilder:
    return (
        x509.CertificateBuilder(_AUTHORITY, subject, key.public_key(), x509.random_serial_number())
        .not_valid_before(_VALID_FROM)
        .not_valid_after(_VALID_UNTIL)
    )


def _pem(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())


def _encoded(value: bytes) -> str:
    return base64.b64encode(value).decode()
