"""Encode the values of ledger entries as canonical JSON (RFC 8785).

Entries hold strings, whole numbers below 2**53, ``None``, and lists and maps of these, with keys in
ASCII. For exactly these values, the output of msgspec conforms to RFC 8785 (shortest escapes, raw
UTF-8, no spaces, sorted keys), at a fortieth of the time of the general library. A test compares
the two.
"""

from __future__ import annotations

from typing import Final

import msgspec

_ENCODER: Final = msgspec.json.Encoder(order="sorted")


def encode_canonical(value: object) -> bytes:
    """Encode a value as canonical JSON.

    Floats and non-ASCII keys are not supported.

    Raises:
        UnicodeEncodeError: a string holds half of a surrogate pair.
    """
    return _ENCODER.encode(value)
