"""Parse signatures quickly if their structure was already checked against the profile.

Signatures made by the same program differ only in their values. A form is the canonical signature
without its values (digests, signature value, certificate). Whether the profile allows a signature
depends only on its form, on the Id, and on the values being strict Base64 of the right length. So
accepted forms are cached, and only the values remain to be read. Any other signature gets the full
check, which also produces the errors.
"""

from __future__ import annotations

import binascii
import re
from dataclasses import dataclass
from typing import Final

from lxml import etree

from axis.trust.algorithms import DIGEST_BYTES, SignatureMethod
from axis.trust.canonical import canonicalize_element
from axis.trust.profile import (
    ParsedReference,
    ParsedSignature,
    find_signature,
    parse_signature_element,
    refuse_extra_id_attributes,
)
from axis.trust.values import SignatureShape

_VALUE_ELEMENT: Final = re.compile(
    rb"<((?:[\w.-]+:)?(?:DigestValue|SignatureValue|X509Certificate))>([^<]*)"
)
_URI: Final = re.compile(rb' URI="([^"]*)"')
_MAX_CACHED_FORMS: Final = 256  #: maximum number of cached forms
_MAX_FORM_BYTES: Final = 16 * 1024  #: bytes above which a form is not cached
_MAX_VALUE_BYTES: Final = 16_384


@dataclass(frozen=True, slots=True)
class _SignatureForm:
    """The cached properties that all XML signatures with the same structure share."""

    shape: SignatureShape
    algorithm: str
    method: SignatureMethod
    #: (URI, digest name) of the references, the content first
    references: tuple[tuple[str, str], ...]


_FORM_CACHE: Final[dict[bytes, _SignatureForm]] = {}


def parse_signature_cached(root: etree._Element) -> ParsedSignature:
    """Parse a package's signature and check it against the signature profile, with caching.

    The result is the same as that of :func:`axis.trust.profile.check_signature_profile`.

    Raises:
        AxisError: as raised by :func:`axis.trust.profile.check_signature_profile`.
    """
    envelope, signature = find_signature(root)
    form, values = _split_form(canonicalize_element(signature))
    known = _FORM_CACHE.get(form)
    if known is not None:
        claim = _parse_known_form(known, values, root, envelope, signature)
        if claim is not None:
            return claim
    claim = parse_signature_element(root, envelope, signature)
    if len(form) <= _MAX_FORM_BYTES and _has_expected_order(form, values, claim):
        if len(_FORM_CACHE) >= _MAX_CACHED_FORMS:
            _FORM_CACHE.clear()
        references = (claim.content, *claim.attachments)
        _FORM_CACHE[form] = _SignatureForm(
            claim.shape,
            claim.algorithm,
            claim.method,
            tuple((reference.uri, reference.digest_name) for reference in references),
        )
    return claim


def _split_form(written: bytes) -> tuple[bytes, list[bytes]]:
    """Split a canonical XML signature into its fixed structure and its variable values."""
    pieces = _VALUE_ELEMENT.split(written)
    return b"\0".join(pieces[0::3] + pieces[1::3]), pieces[2::3]


def _has_expected_order(form: bytes, values: list[bytes], claim: ParsedSignature) -> bool:
    """Return whether the values extracted from a signature are in the expected order.

    They must match the parsed signature, with the content digest first.
    """
    uris = _URI.findall(form)
    return (
        len(values) == 3 + len(claim.attachments)
        and len(uris) == 1 + len(claim.attachments)
        and uris[0].decode() == claim.content.uri
    )


def _parse_known_form(
    form: _SignatureForm,
    values: list[bytes],
    root: etree._Element,
    envelope: etree._Element,
    signature: etree._Element,
) -> ParsedSignature | None:
    """Parse a signature whose structure is already cached.

    The result is None if its values are invalid.
    """
    decoded = [_decode_strict_base64(value) for value in values]
    digests, value, certificate = decoded[:-2], decoded[-2], decoded[-1]
    if value is None or certificate is None or len(value) > 1024:
        return None
    references = []
    for (uri, digest_name), digest in zip(form.references, digests, strict=True):
        if digest is None or len(digest) != DIGEST_BYTES[digest_name]:
            return None
        references.append(ParsedReference(uri=uri, digest_name=digest_name, digest=digest))
    if form.shape is SignatureShape.MANIFEST:
        if form.references[0][0] != f"#{envelope.get('Id')}":
            return None
        refuse_extra_id_attributes(root)
    return ParsedSignature(
        shape=form.shape,
        signature=signature,
        signed_info=signature[0],
        envelope=envelope,
        algorithm=form.algorithm,
        method=form.method,
        value=value,
        certificate_der=certificate,
        content=references[0],
        attachments=tuple(references[1:]),
    )


def _decode_strict_base64(text: bytes) -> bytes | None:
    """Decode Base64 text strictly, ignoring white space.

    The result is None if the encoding is not canonical.
    """
    packed = b"".join(text.split())
    try:
        value = binascii.a2b_base64(packed, strict_mode=True)
    except binascii.Error:
        return None
    if not value or len(value) > _MAX_VALUE_BYTES:
        return None
    return value if binascii.b2a_base64(value, newline=False) == packed else None
