"""Create and parse one-time codes, and verify enrollment requests.

A request identifies a public key by a certificate request (PKCS#10) or by a certificate that the
office already has. Its proof is a signature by that key over the code and the time, so the code
alone or an old request is not enough to collect credentials.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
import re
import secrets
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final, cast

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from axis.errors import AxisError
from axis.trust.access.tokens import GeneratedToken, PresentedToken
from axis.trust.algorithms import (
    SIGNATURE_METHODS,
    PublicKey,
    describe_key,
    is_key_compatible,
    is_strong_key,
    is_valid_signature,
)
from axis.trust.certificates import Certificate, parse_leaf_certificate

_CODE_PATTERN: Final = re.compile(r"axe_([0-9a-f]{12})_([A-Za-z0-9_-]{32})", re.ASCII)
#: The largest accepted difference between the clocks of office and axis.
MAX_ENROLLMENT_CLOCK_SKEW: Final = timedelta(minutes=10)


@dataclass(frozen=True, slots=True, kw_only=True)
class VerifiedEnrollmentRequest:
    """An enrollment request whose sender has proved that it holds the private key."""

    spki: bytes  #: the public key, DER
    token_digest: bytes | None  #: digest of the office's own token; None if the axis creates it
    certificate: Certificate | None
    request_pem: str | None


def generate_enrollment_code() -> GeneratedToken:
    """Generate a one-time enrollment code with 192 random bits.

    The text of the code is kept only in the enrollment bundle.
    """
    code_id = secrets.token_hex(6)
    secret = secrets.token_urlsafe(24)
    return GeneratedToken(
        code_id, f"axe_{code_id}_{secret}", hashlib.sha256(secret.encode()).digest()
    )


def parse_enrollment_code(text: str) -> PresentedToken:
    """Parse a one-time enrollment code into its id and the digest of its secret.

    Raises:
        AxisError: ``enrollment.unknown``: the code is malformed.
    """
    found = _CODE_PATTERN.fullmatch(text)
    if found is None:
        raise AxisError("enrollment.unknown")
    return PresentedToken(found[1], hashlib.sha256(found[2].encode()).digest())


def compute_key_fingerprint(spki: bytes) -> str:
    """Return a short key fingerprint that can be compared over the telephone.

    It consists of the first 20 hex digits of the key's SHA-256 digest.
    """
    digits = hashlib.sha256(spki).hexdigest()[:20]
    return "-".join(digits[at : at + 4] for at in range(0, 20, 4))


def build_proof_payload(code: str, at: str, token_sha256: str = "") -> bytes:
    """Return the bytes that an enrolling office signs to prove that it holds its private key.

    Without a token digest, the format is that of older agents.
    """
    if token_sha256:
        return f"axis enrolment v2\n{code}\n{at}\n{token_sha256}\n".encode()
    return f"axis enrolment v1\n{code}\n{at}\n".encode()


def verify_enrollment_request(
    *,
    code: str,
    at: str,
    proof: str,
    algorithm: str,
    request: str | None,
    certificate: str | None,
    token_sha256: str = "",
    now: datetime,
) -> VerifiedEnrollmentRequest:
    """Parse an enrollment request and verify that its sender holds the private key.

    Args:
        code: the one-time code, or the token to renew.
        at: when the proof was made, ISO 8601.
        proof: Base64 of the signature over :func:`build_proof_payload`.
        algorithm: the XML Signature URI of the signature method.
        request: a certificate request (PEM), or None with a certificate.
        certificate: a certificate (PEM), or None with a request.
        token_sha256: SHA-256 (hex) of the secret part of the token that the office made.
        now: the current time.

    Raises:
        AxisError: ``enrollment.request``: the request is malformed or too old, or the proof was not
            made with the key.
        AxisError: the certificate cannot be used.
    """
    try:
        signed_at = datetime.fromisoformat(at)
        value = base64.b64decode(proof, validate=True)
        token_digest = _parse_digest(token_sha256) if token_sha256 else None
    except (ValueError, binascii.Error) as error:
        raise AxisError(
            "enrollment.request", reason="the timestamp, proof or digest is malformed"
        ) from error
    if signed_at.tzinfo is None or abs(signed_at - now) > MAX_ENROLLMENT_CLOCK_SKEW:
        raise AxisError(
            "enrollment.request",
            reason=f"the request time {at} is too far from the current time {now.isoformat()}",
        )
    known = (
        parse_leaf_certificate(certificate.encode(), source="certificate") if certificate else None
    )
    key: object = known.key if known else _read_csr_public_key(request)
    if not is_strong_key(key):
        raise AxisError("enrollment.request", reason=f"{describe_key(key)} is not allowed")
    public = cast("PublicKey", key)
    method = SIGNATURE_METHODS.get(algorithm)
    if method is None or not is_key_compatible(method, public):
        raise AxisError(
            "enrollment.request",
            reason="the proof's signature algorithm does not match the key type",
        )
    if not is_valid_signature(method, public, value, build_proof_payload(code, at, token_sha256)):
        raise AxisError(
            "enrollment.request", reason="the proof was not signed with the submitted key"
        )
    return VerifiedEnrollmentRequest(
        spki=public.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo),
        token_digest=token_digest,
        certificate=known,
        request_pem=None if known else request,
    )


def _parse_digest(text: str) -> bytes:
    digest = bytes.fromhex(text)
    if len(digest) != hashlib.sha256().digest_size or digest.hex() != text:
        raise ValueError(text)
    return digest


def _read_csr_public_key(request: str | None) -> object:
    try:
        read = x509.load_pem_x509_csr((request or "").encode())
        if not read.is_signature_valid:
            raise AxisError(
                "enrollment.request",
                reason="the certificate signing request has an invalid signature",
            )
        return read.public_key()
    except (ValueError, TypeError, UnsupportedAlgorithm, x509.InvalidVersion) as error:
        raise AxisError(
            "enrollment.request", reason="the certificate signing request is missing or malformed"
        ) from error
