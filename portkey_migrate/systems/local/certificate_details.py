"""Reads the names and the validity of a certificate. `ssl` shows them only for one that it has verified."""

lazy from cryptography import x509

from portkey_migrate.core.model.answers import Certificate


def details_of(der: bytes) -> Certificate | None:
    """None if there is no certificate, or if it cannot be parsed."""
    if not der:
        return None
    try:
        certificate = x509.load_der_x509_certificate(der)
        extensions = (extension.value for extension in certificate.extensions)
        names = [name for value in extensions if isinstance(value, x509.SubjectAlternativeName) for name in value.get_values_for_type(x509.DNSName)]
        kinds = (x509.NameOID.ORGANIZATION_NAME, x509.NameOID.COMMON_NAME)
        issuer = next((str(part.value) for kind in kinds for part in certificate.issuer.get_attributes_for_oid(kind)), "")
        validity = certificate.not_valid_before_utc, certificate.not_valid_after_utc
        return Certificate(tuple(names), issuer, *validity, is_self_signed=certificate.issuer == certificate.subject)
    except ValueError, x509.DuplicateExtension, x509.InvalidVersion, x509.UnsupportedGeneralNameType:
        return None
