"""Read certificates from PEM, DER, P7B and P12 files and from signatures, with a cache.

Nothing here checks whether a certificate can be trusted.
"""

from __future__ import annotations

import hashlib
import re
from dataclasses import dataclass
from datetime import datetime
from functools import lru_cache
from pathlib import Path
from typing import Final, cast

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, pkcs7, pkcs12

from axis.errors import AxisError
from axis.formats.bounded import read_file
from axis.formats.file_types import is_web_page
from axis.trust.algorithms import PublicKey, describe_key, is_strong_key
from axis.trust.extensions import read_extensions
from axis.trust.names import hide_identity_numbers
from axis.trust.pem import decode_pem_text, describe_file_content, read_pem_blocks

MAX_CERTIFICATE_BYTES: Final = 16_384  #: maximum size of a certificate
#: The labels of PEM blocks that contain certificates. Plain DER and base64 have no label.
_CERTIFICATE_LABELS: Final = frozenset(
    {"", "CERTIFICATE", "TRUSTED CERTIFICATE", "X509 CERTIFICATE", "PKCS7", "CMS"}
)
#: Private keys and P12 files are sequences that start with a version number. Certificates and P7B
#: files start with a sequence or an object identifier.
_KEY_FILE_START: Final = re.compile(
    rb"\x30(?:[\x00-\x80]|\x81.|\x82..|\x83...|\x84....)\x02\x01[\x00-\x03]", re.DOTALL
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Certificate:
    """A parsed certificate with its fingerprints and key."""

    der: bytes
    sha256: bytes  #: SHA-256 of the DER (32 bytes)
    spki_sha256: bytes  #: SHA-256 of the SubjectPublicKeyInfo (32 bytes)
    key: PublicKey
    x509: x509.Certificate

    @property
    def subject(self) -> str:
        """The subject name in RFC 4514 format, for display only."""
        return format_subject(self.x509)

    @property
    def issuer(self) -> str:
        """The issuer name in RFC 4514 format, for display only."""
        return format_issuer(self.x509)

    @property
    def serial(self) -> str:
        """The serial number in hexadecimal."""
        return f"{self.x509.serial_number:x}"

    @property
    def not_before(self) -> datetime:
        """The start of the certificate's validity period."""
        return self.x509.not_valid_before_utc

    @property
    def not_after(self) -> datetime:
        """The inclusive end of the certificate's validity period."""
        return self.x509.not_valid_after_utc


@lru_cache(maxsize=8192)
def parse_der_certificate(der: bytes) -> Certificate:
    """Parse a DER-encoded certificate and cache the result.

    Raises:
        AxisError: ``certificate.unreadable``: the bytes are not a certificate.
        AxisError: ``certificate.weak-key``: the key is too small or of a kind that may not sign.
    """
    if len(der) > MAX_CERTIFICATE_BYTES:
        raise AxisError(
            "certificate.unreadable",
            source="X509Certificate",
            reason=f"the certificate is larger than {MAX_CERTIFICATE_BYTES} bytes",
        )
    try:
        parsed = x509.load_der_x509_certificate(der)
        key = parsed.public_key()
        spki = key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
        _ = parsed.not_valid_before_utc, parsed.not_valid_after_utc, parsed.serial_number
    except (ValueError, TypeError, UnsupportedAlgorithm, x509.InvalidVersion) as error:
        raise AxisError(
            "certificate.unreadable",
            source="X509Certificate",
            reason="the data is not a valid X.509 certificate",
        ) from error
    if not is_strong_key(key):
        raise AxisError("certificate.weak-key", got=describe_key(key))
    return Certificate(
        der=der,
        sha256=hashlib.sha256(der).digest(),
        spki_sha256=hashlib.sha256(spki).digest(),
        key=cast("PublicKey", key),
        x509=parsed,
    )


def format_subject(certificate: x509.Certificate) -> str:
    """Format a certificate's subject for display, masking personal ID numbers.

    The result is ``?`` if the subject cannot be read.
    """
    try:
        return hide_identity_numbers(certificate.subject.rfc4514_string())
    except ValueError:
        return "?"


def format_issuer(signed: x509.Certificate | x509.CertificateRevocationList) -> str:
    """Format the issuer name for display, masking personal ID numbers.

    The result is ``?`` if the issuer cannot be read.
    """
    try:
        return hide_identity_numbers(signed.issuer.rfc4514_string())
    except ValueError:
        return "?"


def get_common_name(subject: str) -> str:
    """Return the common name of an RFC 4514 name, or the whole name if it has none."""
    try:
        names = x509.Name.from_rfc4514_string(subject).get_attributes_for_oid(
            x509.NameOID.COMMON_NAME
        )
    except ValueError:
        return subject
    return str(names[0].value) if names else subject


def parse_certificates(
    data: bytes, *, source: str, password: bytes | None = None
) -> list[x509.Certificate]:
    """Return all certificates in a PEM, DER, P7B or P12 file.

    For a P12 file, the owner's certificate comes first.

    Raises:
        AxisError: ``certificate.unreadable``: the data has none of these formats, or contains no
            certificate.
    """
    problem = "no certificate found"
    try:
        blocks = [block for block in read_pem_blocks(data) if block.label in _CERTIFICATE_LABELS]
        if certificates := [found for block in blocks for found in _read_block(block.der)]:
            return certificates
    except (ValueError, TypeError, UnsupportedAlgorithm, x509.InvalidVersion):
        problem = "the file is damaged or is not a certificate file"
    try:
        bundle = pkcs12.load_pkcs12(data, password)
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        if data[:1] == b"\x30" and "password" in str(error).lower():
            exact = "certificate.password"
            raise AxisError("certificate.unreadable", source=source, problem=exact) from error
        raise _build_no_certificate_error(data, source, problem) from error
    owner = [bundle.cert.certificate] if bundle.cert else []
    certificates = owner + [additional.certificate for additional in bundle.additional_certs]
    if not certificates:
        raise _build_no_certificate_error(data, source, problem)
    return certificates


def _build_no_certificate_error(data: bytes, source: str, reason: str) -> AxisError:
    """Build the error for a file that contains no certificate.

    The error names the file type if it is known.
    """
    kind = describe_file_content(data)
    is_known = kind is not None and kind not in _CERTIFICATE_LABELS
    exact = "certificate.other-file" if is_known else "certificate.damaged"
    if is_web_page(data):
        exact = "certificate.saved-web-page"
    return AxisError(
        "certificate.unreadable", source=source, problem=exact, kind=kind, reason=reason
    )


def _read_block(der: bytes) -> list[x509.Certificate]:
    """Parse DER data as either a single certificate or a P7B bundle.

    Windows labels P7B data as a certificate too.
    """
    try:
        return [x509.load_der_x509_certificate(der)]
    except ValueError as error:
        try:
            return pkcs7.load_der_pkcs7_certificates(der)
        except (ValueError, UnsupportedAlgorithm):
            raise error from None


def load_certificate(path: Path, *, password: bytes | None = None) -> Certificate:
    """Load the end-entity certificate from a file.

    Raises:
        AxisError: ``certificate.unreadable`` or ``certificate.weak-key``, as for
            :func:`parse_leaf_certificate`.
    """
    try:
        data = read_file(path)
    except OSError as error:
        reason = error.strerror or "unreadable"
        raise AxisError("certificate.unreadable", source=str(path), reason=reason) from error
    return parse_leaf_certificate(data, source=str(path), password=password)


def parse_leaf_certificate(
    data: bytes, *, source: str, password: bytes | None = None
) -> Certificate:
    """Return the end-entity certificate in a file, ignoring CA certificates.

    Raises:
        AxisError: ``certificate.unreadable``: there is not exactly one end-entity certificate.
        AxisError: ``certificate.weak-key``: its key is too weak.
    """
    certificates = parse_certificates(data, source=source, password=password)
    own_certificates = [
        certificate for certificate in certificates if not _is_authority(certificate)
    ] or certificates
    if len(own_certificates) > 1:
        raise AxisError(
            "certificate.unreadable",
            source=source,
            problem="certificate.several",
            count=len(own_certificates),
        )
    return parse_der_certificate(own_certificates[0].public_bytes(Encoding.DER))


def refuse_private_keys(data: bytes, *, source: str) -> None:
    """Check that a file contains no private key. A P12 file is refused without being opened.

    Raises:
        AxisError: ``certificate.private-key``: the file contains a key, or is a P12 file.
    """
    parts = (data, *(block.der for block in read_pem_blocks(data)))
    if "PRIVATE KEY" in (decode_pem_text(data) or "") or any(map(_KEY_FILE_START.match, parts)):
        raise AxisError("certificate.private-key", source=source)


def parse_leaf_certificates(
    data: bytes, *, source: str, password: bytes | None = None
) -> list[Certificate | AxisError]:
    """Return all end-entity certificates in a file.

    Each unusable certificate is replaced by an error. In a PEM file, one damaged certificate does
    not hide the others.
    """
    blocks = [block.der for block in read_pem_blocks(data) if block.label in _CERTIFICATE_LABELS]
    found: list[Certificate | AxisError] = []
    authorities: list[Certificate | AxisError] = []
    for block in blocks if len(blocks) > 1 else [data]:
        try:
            parsed = parse_certificates(block, source=source, password=password)
        except AxisError as error:
            found.append(error)
            continue
        for certificate in parsed:
            kind = authorities if _is_authority(certificate) else found
            try:
                kind.append(parse_der_certificate(certificate.public_bytes(Encoding.DER)))
            except AxisError as error:
                kind.append(error)
    return found or authorities


def _is_authority(certificate: x509.Certificate) -> bool:
    try:
        extensions = read_extensions(certificate, required=()).readable
        return extensions.get_extension_for_class(x509.BasicConstraints).value.ca
    except (x509.ExtensionNotFound, ValueError):
        return False
