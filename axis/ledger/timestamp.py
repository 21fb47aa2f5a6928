"""Request and verify RFC 3161 timestamps, which certify when a checkpoint existed.

The time stamp covers the signed note exactly as stored in the database, so that ``openssl ts
-verify -data checkpoint -in token.tsr`` checks it too. One time stamp covers every entry under the
checkpoint.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from typing import Any, NamedTuple, cast

from cryptography import x509
from rfc3161_client import (
    HashAlgorithm,
    TimestampRequestBuilder,
    TimeStampResponse,
    VerificationError,
    VerifierBuilder,
    decode_timestamp_response,
)

from axis.errors import AxisError


class TimestampRequest(NamedTuple):
    """An RFC 3161 timestamp request and the nonce that the response must repeat."""

    body: bytes  #: TimeStampReq, DER
    nonce: int | None


class _AttributeOverlay:
    """A proxy that overrides some attributes of an immutable object."""

    def __init__(self, original: object, **replaced: object) -> None:
        self._original = original
        vars(self).update(replaced)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._original, name)


def build_timestamp_request(content: bytes) -> TimestampRequest:
    """Build an RFC 3161 timestamp request for the SHA-256 hash of ``content``.

    The request asks the timestamp authority to include its certificate.
    """
    request = (
        TimestampRequestBuilder()
        .data(content)
        .hash_algorithm(HashAlgorithm.SHA256)
        .nonce(nonce=True)
        .cert_request(cert_request=True)
        .build()
    )
    return TimestampRequest(request.as_bytes(), request.nonce)


def verify_timestamp_response(
    token: bytes,
    content: bytes,
    roots: Sequence[x509.Certificate],
    *,
    nonce: int | None = None,
    repair: Callable[[bytes], bytes] = bytes,
) -> datetime:
    """Verify a timestamp response for ``content`` and return the certified time.

    Args:
        token: TimeStampResp, DER.
        content: the bytes; for a checkpoint, its signed note.
        roots: the trust anchors for the authority's certificate.
        nonce: the nonce of the request; None for a stored response.
        repair: returns a certificate of the response in a form that a strict parser can read.
            The library reads the signer's purpose from this copy, and verifies the signature and
            the path with the original bytes.

    Raises:
        AxisError: ``ledger.timestamp``: the timestamp was not granted, covers other bytes, or is
            not from a trusted authority.
    """
    builder = VerifierBuilder(roots=list(roots), nonce=nonce)
    try:
        response = decode_timestamp_response(token)
        certificates = {repair(der) for der in response.signed_data.certificates}
        signed_data = _AttributeOverlay(response.signed_data, certificates=certificates)
        readable = cast("TimeStampResponse", _AttributeOverlay(response, signed_data=signed_data))
        builder.build().verify_message(readable, content)
        at: datetime = response.tst_info.gen_time
    except VerificationError as error:
        raise AxisError(
            "ledger.timestamp",
            reason="the timestamp was not granted, covers other data or is not from a trusted "
            "authority",
        ) from error
    except (ValueError, TypeError, x509.InvalidVersion) as error:
        raise AxisError(
            "ledger.timestamp", reason="the data is not a valid RFC 3161 timestamp response"
        ) from error
    return at if at.tzinfo else at.replace(tzinfo=UTC)


def extract_timestamp_token(answer: bytes) -> bytes:
    """Extract the DER-encoded TimeStampToken from a verified timestamp response."""
    token: bytes = decode_timestamp_response(answer).time_stamp_token()
    return token
