"""Verify the HMAC-SHA256 signature that VXP clients compute over their headers.

``sign-header`` is a JSON object of the headers, ``hash-header`` is the HMAC over its exact text
with a shared secret, and ``sign-header-key`` is the list of names. The HMAC is verified first. Then
every listed name must be in the object and equal the header that was sent, because otherwise a
caller could sign one set of headers and send another. Unsigned headers are ignored. The timestamp
proves nothing, because clients reuse one for days.
"""

from __future__ import annotations

import hashlib
import hmac
import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from axis.errors import AxisError

HEADER_PREFIX: Final = "XroadVnpt-"
_SIGNED_NAMES_HEADER: Final = b"xroadvnpt-sign-header-key"
_SIGNED_TEXT_HEADER: Final = b"xroadvnpt-sign-header"
_HMAC_HEADER: Final = b"xroadvnpt-hash-header"
_SYSTEM_ID_HEADER: Final = b"xroadvnpt-systemid"

#: The longest accepted name or value.
MAX_VALUE_LENGTH: Final = 512

RawHeaders = Iterable[tuple[bytes, bytes]]
#: A function that returns a system's valid secrets as ``(id, secret)``.
SecretLookup = Callable[[str], Sequence[tuple[str, bytes]]]


@dataclass(frozen=True, slots=True, kw_only=True)
class SignedParameters:
    """The signed header parameters of a VXP request, and the id of the signing system."""

    system_id: str
    secret_id: str
    values: Mapping[str, tuple[str, ...]]  #: distinct values by parameter name in lower case

    def get_optional(self, name: str, *, most: int = MAX_VALUE_LENGTH) -> str | None:
        """Return an optional signed parameter, or None if it was not sent.

        Raises:
            AxisError: ``vxp.parameter-twice``: it has two values.
            AxisError: ``vxp.parameter``: it is too long or has control characters.
        """
        values = self.values.get(name.lower(), ())
        if len(values) > 1:
            raise AxisError(
                "vxp.parameter-twice", name=name, first=values[0][:64], second=values[1][:64]
            )
        if not values or not values[0]:
            return None
        if len(values[0]) > most or not values[0].isprintable():
            raise AxisError(
                "vxp.parameter", name=name, reason=f"expected at most {most} printable characters"
            )
        return values[0]

    def get_required(self, name: str) -> str:
        """Return a required signed parameter.

        Raises:
            AxisError: ``vxp.parameter``: it was not sent.
            AxisError: ``vxp.parameter-twice``: it has two values.
        """
        value = self.get_optional(name)
        if value is None:
            raise AxisError("vxp.parameter", name=name, reason="a value is required")
        return value


def verify_signed_headers(headers: RawHeaders, secrets: SecretLookup) -> SignedParameters:
    """Verify the signature of VXP request headers, and return the signed parameters.

    Raises:
        AxisError: ``access.denied``: no secret of the system matches. All causes give the same
            response.
        AxisError: ``vxp.headers-differ``: the HMAC is valid, but the headers differ from the signed
            ones.
    """
    found: dict[bytes, list[bytes]] = {}
    for name, value in headers:
        found.setdefault(name.lower(), []).append(value)
    text, given = (
        _require_single_header(found, _SIGNED_TEXT_HEADER),
        _require_single_header(found, _HMAC_HEADER),
    )
    system_id = _require_single_header(found, _SYSTEM_ID_HEADER).decode("latin-1")
    # 1. Verify the HMAC over the exact bytes.
    secret_id = _find_matching_secret(text, given, secrets(system_id))
    # 2. Only now parse the text, so that errors reveal nothing to callers without a secret.
    claimed = _parse_signed_headers(text)
    names = _require_single_header(found, _SIGNED_NAMES_HEADER).decode("latin-1").split(";")
    if len(set(names)) != len(names) or {HEADER_PREFIX + name for name in names} != claimed.keys():
        raise AxisError(
            "vxp.headers-differ",
            name="XroadVnpt-sign-header-key",
            reason="it lists different header names from XroadVnpt-sign-header",
        )
    # 3. Compare it with every header sent under a signed name, in any letter case.
    values: dict[str, list[str]] = {}
    for key, signed in claimed.items():
        values.setdefault(key.lower(), []).append(signed.strip())
    for key, expected in values.items():
        sent = [_decode_header(value) for value in found.get(key.encode("latin-1", "replace"), ())]
        if sorted(sent) != sorted(expected):
            raise AxisError(
                "vxp.headers-differ",
                name=key[:64],
                reason="the value sent differs from the signed value",
            )
    if [system_id.strip()] != values.get(_SYSTEM_ID_HEADER.decode(), []):
        raise AxisError(
            "vxp.headers-differ",
            name="XroadVnpt-systemid",
            reason="the header is not covered by the signature",
        )
    start = len(HEADER_PREFIX)
    return SignedParameters(
        system_id=system_id,
        secret_id=secret_id,
        values={key[start:]: tuple(sorted(set(expected))) for key, expected in values.items()},
    )


def compute_header_hmac(secret: bytes, text: bytes) -> str:
    """Compute the HMAC-SHA256 of a ``sign-header`` value.

    The result has 64 lower-case hexadecimal digits and is sent as ``hash-header``.
    """
    return hmac.new(secret, text, hashlib.sha256).hexdigest()


def _find_matching_secret(text: bytes, given: bytes, secrets: Sequence[tuple[str, bytes]]) -> str:
    right = None
    # An additional dummy secret, so that an unknown system takes as long as a wrong secret.
    for secret_id, secret in (*secrets, ("", b"\x00" * 32)):
        same = hmac.compare_digest(
            compute_header_hmac(secret, text).encode(), given.strip().lower()
        )
        if same and secret_id:
            right = secret_id
    if right is None:
        raise AxisError("access.denied")
    return right


def _require_single_header(found: Mapping[bytes, list[bytes]], name: bytes) -> bytes:
    values = found.get(name, [])
    if len(values) != 1:
        raise AxisError("access.denied")
    return values[0]


def _parse_signed_headers(text: bytes) -> dict[str, str]:
    def unique(pairs: list[tuple[str, object]]) -> dict[str, object]:
        if len({name for name, _ in pairs}) != len(pairs):
            raise ValueError("duplicate header name")
        return dict(pairs)

    try:
        headers = json.loads(_decode_header(text), object_pairs_hook=unique)
    except (ValueError, RecursionError) as error:
        raise AxisError(
            "vxp.headers-differ", name="XroadVnpt-sign-header", reason="the value is not valid JSON"
        ) from error
    if not isinstance(headers, dict) or not all(
        isinstance(value, str) for value in headers.values()
    ):
        raise AxisError(
            "vxp.headers-differ",
            name="XroadVnpt-sign-header",
            reason="expected a JSON object with string values",
        )
    return headers


def _decode_header(value: bytes) -> str:
    """Decode a header value as UTF-8, falling back to Latin-1."""
    try:
        return value.decode("utf-8").strip()
    except UnicodeDecodeError:
        return value.decode("latin-1").strip()
