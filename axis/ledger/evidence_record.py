"""Encode and verify RFC 4998 evidence records, which outlive the certificates of their timestamps.

A record here has one chain and no hash tree. Its first token covers the data, and each further
token covers the exact bytes of the token before it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from datetime import datetime
from typing import Final, NamedTuple

from asn1crypto import cms, parser
from cryptography import x509

from axis.errors import AxisError
from axis.ledger.timestamp import verify_timestamp_response

_VERSION: Final = bytes.fromhex("020101")
_SHA256_LIST: Final = bytes.fromhex("300d300b0609608648016503040201")
_GRANTED: Final = bytes.fromhex("3003020100")
_CONTEXT: Final = 2


class TokenFacts(NamedTuple):
    """The time of a timestamp token, and the certificates in it as DER."""

    at: datetime
    signer: bytes
    expires_at: datetime  #: of the signer's certificate
    certificates: Sequence[bytes]


def encode_evidence_record(tokens: Iterable[bytes]) -> bytes:
    """Return the record of some timestamp tokens, oldest first."""
    return _join(_VERSION, _SHA256_LIST, _join(_join(*map(_join, tokens))))


def parse_evidence_record(record: bytes) -> list[bytes]:
    """Return the tokens of a record that :func:`encode_evidence_record` has made.

    Raises:
        AxisError: ``ledger.timestamp``: it is not such a record.
    """
    try:
        (chain,) = _split(_split(record)[2])
        tokens = [_split(each)[0] for each in _split(chain)]
    except (ValueError, IndexError):
        tokens = []
    if not tokens or encode_evidence_record(tokens) != record:
        raise AxisError("ledger.timestamp", reason="the evidence record cannot be read")
    return tokens


def verify_evidence_record(
    record: bytes,
    content: bytes,
    roots: Sequence[x509.Certificate],
    repair: Callable[[bytes], bytes] = bytes,
) -> datetime:
    """Return the time at which the content existed. Revocation is not checked.

    Raises:
        AxisError: ``ledger.timestamp``: a token is invalid, or it was renewed too late.
    """
    tokens = parse_evidence_record(record)
    times = [
        verify_timestamp_response(_join(_GRANTED, token), covered, roots, repair=repair)
        for covered, token in zip([content, *tokens], tokens, strict=False)
    ]
    for token, renewed_at in zip(tokens, times[1:], strict=False):
        if read_token(token).expires_at < renewed_at:
            raise AxisError("ledger.timestamp", reason="a timestamp was renewed after its expiry")
    return times[0]


def read_token(token: bytes) -> TokenFacts:
    """Return the facts of a verified token."""
    signed = cms.ContentInfo.load(token)["content"]
    certificates = [each.chosen for each in signed["certificates"]]
    name = signed["signer_infos"][0]["sid"]
    signer = next(
        each
        for each in certificates
        if name.native == each.key_identifier
        or (name.name == "issuer_and_serial_number" and _is_named(each, name.chosen))
    )
    info = _split(bytes(signed["encap_content_info"]["content"]))
    at = cms.GeneralizedTime.load(info[4]).native
    return TokenFacts(at, signer.dump(), signer.not_valid_after, [c.dump() for c in certificates])


def _is_named(certificate: cms.Certificate, name: cms.IssuerAndSerialNumber) -> bool:
    is_same = certificate.serial_number == name["serial_number"].native
    return bool(is_same and certificate.issuer == name["issuer"])


def add_validation_data(
    token: bytes, certificates: Iterable[bytes], crls: Iterable[bytes]
) -> bytes:
    """Return a token with these certificates and CRLs in its unsigned fields.

    A token must not be changed any more once another token covers it.
    """
    kind, content = _split(token)
    fields = _split(_split(content)[0])
    extras = [
        parser.emit(_CONTEXT, 1, tag, b"".join(sorted(set(values))))
        for tag, values in enumerate((list(certificates), list(crls)))
        if values
    ]
    return _join(kind, parser.emit(_CONTEXT, 1, 0, _join(*fields[:3], *extras, fields[-1])))


def _join(*parts: bytes) -> bytes:
    return bytes(parser.emit(0, 1, 16, b"".join(parts)))


def _split(value: bytes) -> list[bytes]:
    rest, parts = parser.parse(value, strict=True)[4], []
    while rest:
        length = parser.peek(rest)
        parts.append(rest[:length])
        rest = rest[length:]
    return parts
