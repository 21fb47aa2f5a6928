"""Exception classes for signatures, certificates, revocation data and signing keys."""

from __future__ import annotations

from axis.errors import AxisError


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
