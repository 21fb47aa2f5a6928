"""Read the extensions of certificates and CRLs, tolerating malformed ones that are not needed.

``cryptography`` parses all extensions at once and fails if any of them is malformed. Real
authorities do issue such certificates: those of the Government's first generation have an empty
issuerAltName.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from axis.trust.der import SEQUENCE, encode_element, read_children, read_oid

_PARSE_ERRORS: Final = (
    ValueError,
    TypeError,
    x509.DuplicateExtension,
    x509.UnsupportedGeneralNameType,
)
_MAX_EXTENSIONS: Final = 64  #: limits the work for a certificate that anybody can send


class MalformedExtensionError(ValueError):
    """An extension that is critical or required cannot be parsed."""


@dataclass(frozen=True, slots=True)
class ParsedExtensions:
    """The parsed X.509 extensions and the OIDs of those skipped as malformed."""

    readable: x509.Extensions
    skipped: frozenset[x509.ObjectIdentifier] = frozenset()


def read_extensions(
    signed: x509.Certificate | x509.CertificateRevocationList,
    required: Collection[x509.ObjectIdentifier],
) -> ParsedExtensions:
    """Parse the extensions of a certificate or CRL.

    Malformed extensions are skipped unless they are critical or listed in ``required``. An
    extension that occurs twice counts as malformed.

    Raises:
        ValueError: a critical or required extension is malformed.
    """
    try:
        return ParsedExtensions(signed.extensions)
    except _PARSE_ERRORS:
        pass
    is_certificate = isinstance(signed, x509.Certificate)
    load = x509.load_der_x509_certificate if is_certificate else x509.load_der_x509_crl
    der = signed.public_bytes(Encoding.DER)
    encoded = _list_encoded_extensions(der)
    if len(encoded) > _MAX_EXTENSIONS:
        raise MalformedExtensionError(f"the certificate has more than {_MAX_EXTENSIONS} extensions")
    oids = [_read_extension_oid(element) for element in encoded]
    counts = Counter(oids)
    readable: list[x509.Extension[x509.ExtensionType]] = []
    skipped = set()
    for oid, element in zip(oids, encoded, strict=True):
        parsed = None
        with suppress(*_PARSE_ERRORS):
            parsed = load(_replace_extensions(der, [element])).extensions
        is_critical = len(read_children(element)) > 2  # DER omits the flag when it is false
        if parsed is not None and counts[oid] == 1:
            readable += parsed
        elif is_critical or oid in required:
            raise MalformedExtensionError(f"the extension {oid.dotted_string} is malformed")
        else:
            skipped.add(oid)
    return ParsedExtensions(x509.Extensions(readable), frozenset(skipped))


def strip_malformed_extensions(der: bytes) -> bytes:
    """Remove malformed non-critical extensions so that strict parsers accept a certificate.

    The signature of a changed copy is invalid, so the original must be used to verify the path.

    Raises:
        ValueError: it is not a certificate, or a critical extension is malformed.
    """
    certificate = x509.load_der_x509_certificate(der)
    skipped = read_extensions(certificate, required=()).skipped
    if not skipped:
        return der
    return _replace_extensions(
        der, [e for e in _list_encoded_extensions(der) if _read_extension_oid(e) not in skipped]
    )


def _list_encoded_extensions(der: bytes) -> list[bytes]:
    """Return the DER-encoded extensions of a certificate or CRL.

    The input must have at least one extension.
    """
    tagged = read_children(read_children(der)[0])[-1]
    return read_children(read_children(tagged)[0])


def _read_extension_oid(extension: bytes) -> x509.ObjectIdentifier:
    return x509.ObjectIdentifier(read_oid(read_children(extension)[0]))


def _replace_extensions(der: bytes, extensions: Sequence[bytes]) -> bytes:
    """Return a copy of a certificate or CRL with its extensions replaced.

    The signature of the copy is no longer valid.
    """
    body, *signature = read_children(der)
    *fields, tagged = read_children(body)
    if extensions:
        fields.append(encode_element(tagged[0], encode_element(SEQUENCE, *extensions)))
    return encode_element(SEQUENCE, encode_element(SEQUENCE, *fields), *signature)
