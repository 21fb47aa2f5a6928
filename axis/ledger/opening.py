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
from axis.ledger.commitments import COMMITMENTS, SALT_SLICES, commitment, field_salt, field_salts
from axis.ledger.entry import LEAF_FIELDS, VERSION, Leaf, parse_leaf
from axis.structs import describe_json_error

_ENCODER: Final = msgspec.json.Encoder()
_OPENING: Final = msgspec.json.Decoder(dict[str, str])


def open_entry(leaf: bytes, salt: bytes, opening: bytes) -> Mapping[str, str]:
    """Return the committed values of an entry, after checking them against its commitments.

    Raises:
        AxisError: ``ledger.entry-malformed``: the entry or the opening cannot be read.
        AxisError: ``ledger.opening-mismatch``: a value does not match its commitment, is missing,
            or has no commitment.
    """
    return open_leaf(parse_leaf(leaf), salt, opening)


def open_leaf(leaf: Leaf, salt: bytes, opening: bytes) -> Mapping[str, str]:
    """Verify and return the committed values of an already parsed ledger entry.

    This behaves like :func:`open_entry`.
    """
    try:
        values = _OPENING.decode(opening)
    except (msgspec.DecodeError, UnicodeError) as error:
        raise AxisError(
            "ledger.entry-malformed", reason=f"opening: {describe_json_error(error)}"
        ) from error
    # The fast encoder does not sort keys, so its output is canonical only if the names are in
    # order. ``_shape`` checks the order.
    shape = _shape(tuple(values))
    if shape is None or _ENCODER.encode(values) != opening or shape.absent(leaf) != shape.unset:
        return _open_by_field(leaf, salt, opening, values)
    sha256, encode, salts = hashlib.sha256, _ENCODER.encode, field_salts(salt)
    present = shape.present(leaf)
    for (name, cut), opened, sealed in zip(shape.names, values.values(), present, strict=True):
        # inlined: commitment(field_salt(salt, name), name, value); the inner loop of verification
        if sealed != "sha256:" + sha256(encode((salts[cut], name, opened))).hexdigest():
            raise AxisError("ledger.opening-mismatch", name=name)
    return values


def _open_by_field(
    leaf: Leaf, salt: bytes, opening: bytes, values: Mapping[str, str]
) -> Mapping[str, str]:
    if encode_canonical(values) != opening:
        raise AxisError("ledger.entry-malformed", reason="the opening is not in canonical form")
    for name in COMMITMENTS:
        expected = getattr(leaf, LEAF_FIELDS[name])
        value = values.get(name)
        if value is None:
            if expected is not msgspec.UNSET:
                raise AxisError("ledger.opening-mismatch", name=name)
        elif commitment(field_salt(salt, name), name, value) != expected:
            raise AxisError("ledger.opening-mismatch", name=name)
    unknown = values.keys() - set(COMMITMENTS)
    if unknown:
        raise AxisError("ledger.opening-mismatch", name=min(unknown))
    return values


class _Shape(NamedTuple):
    """Accessors for the commitments that are present in and absent from an opening."""

    names: tuple[tuple[str, slice], ...]
    present: Callable[[Leaf], tuple[object, ...]]
    absent: Callable[[Leaf], tuple[object, ...]]
    unset: tuple[object, ...]  #: the expected result of ``absent``


@lru_cache(maxsize=256)
def _shape(names: tuple[str, ...]) -> _Shape | None:
    """Return the accessors for these commitment names, or None if the fast path cannot be used.

    The names must be known and in sorted order.
    """
    if len(names) < 2 or not set(names) <= set(COMMITMENTS) or list(names) != sorted(names):
        return None
    others = [attribute for name, attribute in LEAF_FIELDS.items() if name not in names]
    return _Shape(
        tuple((name, SALT_SLICES[name]) for name in names),
        attrgetter(*(LEAF_FIELDS[name] for name in names)),
        attrgetter("v", "v", *others),  # two extra names ensure that the result is always a tuple
        (VERSION, VERSION, *[msgspec.UNSET] * len(others)),
    )
