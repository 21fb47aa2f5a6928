"""Read the extensions of certificates and CRLs, tolerating malformed ones that are not needed.

``cryptography`` parses all extensions at once and fails if any of them is malformed. Real
authorities do issue such certificates: those of the Government's first generation have an empty
issuerAltName.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection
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
    """The well-formed extensions, and the identifiers of the malformed ones that were skipped."""

    readable: x509.Extensions
    skipped: frozenset[x509.ObjectIdentifier] = frozenset()


def read_extensions(
    signed: x509.Certificate | x509.CertificateRevocationList,
    required: Collection[x509.ObjectIdentifier],
) -> ParsedExtensions:
    """Return the extensions, without malformed ones that are neither critical nor ``required``.

    An extension that occurs twice counts as malformed.

    Raises:
        ValueError: a critical or required extension is malformed.
    """
    try:
        return ParsedExtensions(signed.extensions)
    except _PARSE_ERRORS:
        pass
    encoded, parse = _separate(signed)
    if len(encoded) > _MAX_EXTENSIONS:
        raise MalformedExtensionError(f"it has more than {_MAX_EXTENSIONS} extensions")
    oids = [x509.ObjectIdentifier(read_oid(read_children(element)[0])) for element in encoded]
    counts = Counter(oids)
    readable: list[x509.Extension[x509.ExtensionType]] = []
    skipped = set()
    for oid, element in zip(oids, encoded, strict=True):
        parsed = parse(element) if counts[oid] == 1 else None
        is_critical = len(read_children(element)) > 2  # DER omits the flag when it is false
        if parsed is not None:
            readable += parsed
        elif is_critical or oid in required:
            raise MalformedExtensionError(f"its extension {oid.dotted_string} is malformed")
        else:
            skipped.add(oid)
    return ParsedExtensions(x509.Extensions(readable), frozenset(skipped))


def _separate(
    signed: x509.Certificate | x509.CertificateRevocationList,
) -> tuple[list[bytes], Callable[[bytes], x509.Extensions | None]]:
    """Return the encoded extensions, and a function that parses one of them by itself.

    The function builds a copy of ``signed`` that has only this extension. The signature of the
    copy is invalid, so the copy never leaves this module.
    """
    is_certificate = isinstance(signed, x509.Certificate)
    load = x509.load_der_x509_certificate if is_certificate else x509.load_der_x509_crl
    body, *signature = read_children(signed.public_bytes(Encoding.DER))
    *fields, tagged = read_children(body)

    def parse(element: bytes) -> x509.Extensions | None:
        alone = encode_element(tagged[0], encode_element(SEQUENCE, element))
        copy = encode_element(SEQUENCE, encode_element(SEQUENCE, *fields, alone), *signature)
        try:
            return load(copy).extensions
        except _PARSE_ERRORS:
            return None

    return read_children(read_children(tagged)[0]), parse
