"""Salted commitments, which hide the names of documents and parties in ledger entries.

A commitment is ``sha256:`` over the canonical JSON array ``[salt, name, value]``. The salts of all
commitments are cut from the output of SHAKE256 over the entry's salt, at fixed offsets, so that
disclosing one value with its salt reveals nothing about the others.
"""

from __future__ import annotations

import hashlib
from typing import Final

from axis.ledger.canonical import encode_canonical

#: The names of the commitments, in the order of their salts; add new ones only at the end.
COMMITMENT_NAMES: Final = (
    "body",
    "delivery",
    "doc",
    "from",
    "package",
    "parts",
    "served",
    "system",
    "to",
    "who",
    "why",
)

_SALT_HEX_DIGITS: Final = 32  #: hex digits of a salt, 128 bits
_TOTAL_SALT_BYTES: Final = len(COMMITMENT_NAMES) * _SALT_HEX_DIGITS // 2

#: The position of each name's salt in :func:`derive_field_salts`.
SALT_SLICES: Final = {
    name: slice(place * _SALT_HEX_DIGITS, (place + 1) * _SALT_HEX_DIGITS)
    for place, name in enumerate(COMMITMENT_NAMES)
}


def derive_field_salts(salt: bytes) -> str:
    """Derive the salts for all of an entry's commitments from its 32-byte salt.

    The salts are returned concatenated, as hex digits.
    """
    return hashlib.shake_256(salt).hexdigest(_TOTAL_SALT_BYTES)


def derive_field_salt(salt: bytes, name: str) -> str:
    """Derive the salt for one commitment from the entry's 32-byte salt.

    The result has 32 hex digits.
    """
    return derive_field_salts(salt)[SALT_SLICES[name]]


def compute_commitment(salt: str, name: str, value: str) -> str:
    """Return the salted SHA-256 commitment to a named value.

    The hash covers the canonical JSON array ``[salt, name, value]``.
    """
    return "sha256:" + hashlib.sha256(encode_canonical((salt, name, value))).hexdigest()
