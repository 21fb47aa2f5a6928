"""Verify the disclosed values of a ledger entry against its commitments.

This runs once per entry when a log is verified, so there is a fast path for correct entries; only
incorrect ones are checked field by field, to name the wrong value.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Mapping
from functools import lru_cache
from operator import attrgetter
from typing import Final, NamedTuple

import msgspec

from axis.errors import AxisError
from axis.ledger.canonical import encode_canonical
from axis.ledger.commitments import (
    COMMITMENT_NAMES,
    SALT_SLICES,
    compute_commitment,
    derive_field_salt,
    derive_field_salts,
)
from axis.ledger.entry import ENTRY_VERSION, LEAF_FIELDS, LedgerLeaf, parse_leaf
from axis.structs import describe_json_error

_ENCODER: Final = msgspec.json.Encoder()
_OPENING_DECODER: Final = msgspec.json.Decoder(dict[str, str])


def verify_entry_opening(leaf: bytes, salt: bytes, opening: bytes) -> Mapping[str, str]:
    """Verify a ledger entry's disclosed values against its commitments and return them.

    Raises:
        AxisError: ``ledger.entry-malformed``: the entry or the opening cannot be read.
        AxisError: ``ledger.opening-mismatch``: a value does not match its commitment, is missing,
            or has no commitment.
    """
    return verify_leaf_opening(parse_leaf(leaf), salt, opening)


def verify_leaf_opening(leaf: LedgerLeaf, salt: bytes, opening: bytes) -> Mapping[str, str]:
    """Verify a parsed entry's disclosed values against its commitments and return them.

    This behaves like :func:`verify_entry_opening`.
    """
    try:
        values = _OPENING_DECODER.decode(opening)
    except (msgspec.DecodeError, UnicodeError) as error:
        raise AxisError(
            "ledger.entry-malformed",
            reason=f"invalid commitment opening: {describe_json_error(error)}",
        ) from error
    # The fast encoder does not sort keys, so its output is canonical only if the names are in
    # order. ``_shape`` checks the order.
    shape = _get_opening_layout(tuple(values))
    if shape is None or _ENCODER.encode(values) != opening or shape.absent(leaf) != shape.unset:
        return _verify_field_by_field(leaf, salt, opening, values)
    sha256, encode, salts = hashlib.sha256, _ENCODER.encode, derive_field_salts(salt)
    present = shape.present(leaf)
    for (name, cut), opened, sealed in zip(shape.names, values.values(), present, strict=True):
        # inlined: commitment(field_salt(salt, name), name, value); the inner loop of verification
        if sealed != "sha256:" + sha256(encode((salts[cut], name, opened))).hexdigest():
            raise AxisError("ledger.opening-mismatch", name=name)
    return values


def _verify_field_by_field(
    leaf: LedgerLeaf, salt: bytes, opening: bytes, values: Mapping[str, str]
) -> Mapping[str, str]:
    if encode_canonical(values) != opening:
        raise AxisError(
            "ledger.entry-malformed", reason="the commitment opening is not in canonical form"
        )
    for name in COMMITMENT_NAMES:
        expected = getattr(leaf, LEAF_FIELDS[name])
        value = values.get(name)
        if value is None:
            if expected is not msgspec.UNSET:
                raise AxisError("ledger.opening-mismatch", name=name)
        elif compute_commitment(derive_field_salt(salt, name), name, value) != expected:
            raise AxisError("ledger.opening-mismatch", name=name)
    unknown = values.keys() - set(COMMITMENT_NAMES)
    if unknown:
        raise AxisError("ledger.opening-mismatch", name=min(unknown))
    return values


class _OpeningLayout(NamedTuple):
    """Precomputed getters for a ledger entry's disclosed and absent commitment fields."""

    names: tuple[tuple[str, slice], ...]
    present: Callable[[LedgerLeaf], tuple[object, ...]]
    absent: Callable[[LedgerLeaf], tuple[object, ...]]
    unset: tuple[object, ...]  #: the expected result of ``absent``


@lru_cache(maxsize=256)
def _get_opening_layout(names: tuple[str, ...]) -> _OpeningLayout | None:
    """Return precomputed getters for the given commitment fields, or None if unsupported.

    The names must be known and in sorted order.
    """
    if len(names) < 2 or not set(names) <= set(COMMITMENT_NAMES) or list(names) != sorted(names):
        return None
    others = [attribute for name, attribute in LEAF_FIELDS.items() if name not in names]
    return _OpeningLayout(
        tuple((name, SALT_SLICES[name]) for name in names),
        attrgetter(*(LEAF_FIELDS[name] for name in names)),
        attrgetter("v", "v", *others),  # two extra names ensure that the result is always a tuple
        (ENTRY_VERSION, ENTRY_VERSION, *[msgspec.UNSET] * len(others)),
    )
