"""Exception classes for signatures, certificates, revocation data and signing keys."""

from __future__ import annotations

from typing import Final

from axis.errors import AxisError
from axis.formats.file_types import is_web_page

#: The signer is not known to be good, but nothing speaks against it.
UNKNOWN_SIGNER_CODES: Final = frozenset(
    {
        "certificate.no-anchors",
        "certificate.no-issuer",
        "certificate.no-path",
        "certificate.not-for-office",
        "certificate.root-not-trusted",
        "certificate.unregistered",
        "client.no-trust",
    }
)


class UnsignedPackageError(AxisError):
    """The package carries no XML signature."""

    code = "signature.missing"


class CertificateRevokedError(AxisError):
    """A certificate in the path was revoked (ETSI REVOKED)."""

    code = "certificate.revoked"


class NoCertificatePathError(AxisError):
    """No path leads from the certificate to a trust anchor (ETSI NO_CERTIFICATE_CHAIN_FOUND)."""

    code = "certificate.no-path"


class CertificateNotBoundError(AxisError):
    """The certificate is not authorised to sign for the sending office."""

    code = "certificate.not-for-office"


class TokenUnavailableError(AxisError):
    """The hardware token that holds the signing key does not respond."""

    code = "key.token-unavailable"


def build_revocation_data_error(data: bytes, source: str, reason: str) -> AxisError:
    """Build the error for data that cannot be parsed as a CRL or an OCSP response."""
    exact = {"problem": "certificate.saved-web-page"} if is_web_page(data) else {}
    return AxisError("certificate.unreadable", place=None, source=source, reason=reason, **exact)
