"""Parse the HTTP headers of package submissions."""

from __future__ import annotations

import base64
import binascii
import hashlib
import re
from typing import Final

from adapters.gateway.request import RestRequest
from axis.delivery.model.restores import REPAIR_ROUTED_AT
from axis.errors import AxisError
from axis.services.packages.peer_headers import PeerHeaders, parse_peer_headers

_IDEMPOTENCY_KEY_PATTERN: Final = re.compile(
    r'[\x21\x23-\x7e]{1,255}|"[\x20\x21\x23-\x7e]{1,253}"', re.ASCII
)
_RELAYED_PATTERN: Final = re.compile(r"[A-Za-z0-9._/-]{1,200} [0-9a-f-]{36}", re.ASCII)
_DIGEST_PATTERN: Final = re.compile(r"(sha-256|sha-512)=:([A-Za-z0-9+/=]{1,100}):", re.ASCII)


def get_verdict_wait_s(call: RestRequest) -> float:
    """Return how many seconds the caller wants to wait for a verdict (Prefer, RFC 7240).

    Raises:
        AxisError: ``http.header``: the header cannot be read.
    """
    max_wait_s = call.installation.settings.gateway.wait_s
    if call.get_preference("respond-async") is not None:
        return 0.0
    wanted = call.get_preference("wait")
    if wanted is None:
        return max_wait_s
    if not re.fullmatch(r"[0-9]{1,6}", wanted, re.ASCII):
        raise AxisError(
            "http.header", name="Prefer", reason="wait must be a whole number of seconds"
        )
    return min(float(wanted), max_wait_s)


def get_idempotency_key(call: RestRequest) -> str | None:
    """Return the submission's idempotency key, or None.

    Raises:
        AxisError: ``http.header``: it is too long or has characters that are not visible ASCII.
    """
    value = call.get_header("idempotency-key")
    if value is not None and not _IDEMPOTENCY_KEY_PATTERN.fullmatch(value):
        raise AxisError(
            "http.header",
            name="Idempotency-Key",
            reason="expected 1 to 255 visible ASCII characters",
        )
    return value


def get_routing_headers(call: RestRequest) -> PeerHeaders:
    """Return what the headers of a peer and the Axis-Repair header say about a submission.

    Raises:
        AxisError: ``http.header``: Axis-Repair is neither ``true`` nor ``false``.
    """
    details, repair = parse_peer_headers(call.get_header), call.get_header("axis-repair")
    if repair not in (None, "true", "false"):
        raise AxisError("http.header", name="Axis-Repair", reason="expected true or false")
    return details._replace(routed_at=REPAIR_ROUTED_AT) if repair == "true" else details


def get_relayed_entry(call: RestRequest) -> str | None:
    """Return the Axis-Relayed header, or None.

    The header identifies the ledger entry of the peer that forwarded the package.

    Raises:
        AxisError: ``http.header``: it is not a log's origin and an entry's id.
    """
    value = call.get_header("axis-relayed")
    if value is not None and not _RELAYED_PATTERN.fullmatch(value):
        raise AxisError(
            "http.header",
            name="Axis-Relayed",
            reason="expected a ledger origin and an entry ID, separated by a space",
        )
    return value


class ContentDigestVerifier:
    """Verifies a request body against its optional Content-Digest header (RFC 9530)."""

    def __init__(self, call: RestRequest) -> None:
        """Parse the Content-Digest header of a request.

        Raises:
            AxisError: ``http.header``: it has no supported digest.
        """
        self._announced = _parse_content_digest(call)
        is_sha512 = self._announced is not None and self._announced[0] == "sha-512"
        self._sha512 = hashlib.sha512() if is_sha512 else None

    def feed(self, piece: bytes) -> None:
        """Add a chunk of the request body to the digest."""
        if self._sha512 is not None:
            self._sha512.update(piece)

    def check(self, sha256: bytes) -> None:
        """Check that the complete request body matches the Content-Digest header.

        The caller passes the body's SHA-256, which it computes anyway.

        Raises:
            AxisError: ``http.digest-mismatch``: the received bytes differ from those sent.
        """
        if self._announced is None:
            return
        algorithm, expected = self._announced
        got = sha256 if self._sha512 is None else self._sha512.digest()
        if got != expected:
            raise AxisError(
                "http.digest-mismatch",
                algorithm=algorithm,
                expected=expected.hex(),
                got=got.hex(),
            )


def _parse_content_digest(call: RestRequest) -> tuple[str, bytes] | None:
    """Parse the first supported digest in the Content-Digest header."""
    header = call.get_header("content-digest")
    if header is None:
        return None
    for item in header.split(","):
        found = _DIGEST_PATTERN.fullmatch(item.strip())
        if found is None:
            continue
        try:
            value = base64.b64decode(found[2], validate=True)
        except binascii.Error:
            continue
        if len(value) == (32 if found[1] == "sha-256" else 64):
            return found[1], value
    raise AxisError(
        "http.header",
        name="Content-Digest",
        reason="expected sha-256=:…: or sha-512=:…: with a Base64-encoded digest",
    )
