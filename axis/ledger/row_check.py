"""Verify individual ledger rows by recomputing each column.

Every column follows from the entry's bytes, its index, or the values of its commitments, so every
modified bit causes a contradiction. A row that was replaced as a whole, consistently, is found
through the tree, because its leaf hash is not the signed one.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from enum import StrEnum
from typing import NamedTuple

from axis.errors import AxisError
from axis.ledger.entry import StoredLedgerEntry, parse_leaf
from axis.ledger.opening import verify_leaf_opening


class LedgerFindingKind(StrEnum):
    """The kinds of integrity failure in ledger rows, tiles and checkpoints."""

    MISSING = "missing"  #: the row is missing
    DOUBLED = "doubled"  #: there are several rows with this index
    LEAF = "leaf"  #: the entry is not the signed one
    LEAF_HASH = "leaf-hash"  #: the column is not the hash of the entry
    MALFORMED = "malformed"  #: the entry is not in a form that this version writes
    ENTRY_ID = "entry-id"  #: the column is not the id in the entry
    OPENING = "opening"  #: salt or values do not match the commitments
    PACKAGE_ID = "package-id"  #: the column does not match the committed value
    DELIVERY_ID = "delivery-id"  #: the column does not match the committed value
    BODY = "body"  #: the stored package bytes differ from the accepted ones
    BODY_MISSING = "body-missing"  #: the package bytes are missing, although they were not purged
    TILE = "tile"  #: the published tile is not the signed one
    CHECKPOINT = "checkpoint"  #: a recorded checkpoint does not match the rows, or is not signed
    UNSIGNED = "unsigned"  #: some rows up to ``until`` do not match the signed root


class LedgerFinding(NamedTuple):
    """An integrity failure in the ledger and the index at which it was found."""

    at: int  #: row index, or the size of a checkpoint
    wrong: LedgerFindingKind
    until: int | None = None  #: if only a range is known: the index after its end


#: A ledger row as a tuple: index, entry id, package id, delivery id (ids as text), leaf, leaf hash,
#: salt and opening. Creating an object for each row would cost as much as the hashing.
LedgerRowTuple = tuple[int, str, str, str | None, bytes, bytes, bytes, bytes]


def to_row_tuple(row: StoredLedgerEntry) -> LedgerRowTuple:
    """Convert a stored ledger entry to the tuple that ``check_ledger_rows`` expects.

    A missing index becomes -1.
    """
    return (
        -1 if row.leaf_index is None else row.leaf_index,
        str(row.entry_id),
        str(row.package_id),
        None if row.delivery_id is None else str(row.delivery_id),
        row.leaf,
        row.leaf_hash,
        row.salt,
        row.opening,
    )


def check_ledger_rows(
    rows: Iterable[LedgerRowTuple], start: int, stop: int
) -> tuple[list[LedgerFinding], list[bytes | None]]:
    """Verify each ledger row with an index in ``[start, stop)``.

    Returns:
        The findings by index, and the leaf hash for each index; None if there is no row.
    """
    findings: list[LedgerFinding] = []
    hashes: list[bytes | None] = [None] * (stop - start)
    sha256 = hashlib.sha256
    for index, entry_id, package_id, delivery_id, leaf, leaf_hash, salt, opening in rows:
        if not start <= index < stop:
            continue
        if hashes[index - start] is not None:
            findings.append(LedgerFinding(index, LedgerFindingKind.DOUBLED))
            continue
        digest = sha256(b"\x00" + leaf).digest()  # inlined for speed: merkle.leaf_hash
        hashes[index - start] = digest
        if digest != leaf_hash:
            findings.append(LedgerFinding(index, LedgerFindingKind.LEAF_HASH))
        try:
            parsed = parse_leaf(leaf)
        except AxisError:
            findings.append(LedgerFinding(index, LedgerFindingKind.MALFORMED))
            continue
        if parsed.id != entry_id:
            findings.append(LedgerFinding(index, LedgerFindingKind.ENTRY_ID))
        try:
            values = verify_leaf_opening(parsed, salt, opening)
        except AxisError:
            findings.append(LedgerFinding(index, LedgerFindingKind.OPENING))
            continue
        if values.get("package") != package_id:
            findings.append(LedgerFinding(index, LedgerFindingKind.PACKAGE_ID))
        if values.get("delivery") != delivery_id:
            findings.append(LedgerFinding(index, LedgerFindingKind.DELIVERY_ID))
    findings.extend(
        LedgerFinding(start + place, LedgerFindingKind.MISSING)
        for place, digest in enumerate(hashes)
        if digest is None
    )
    return sorted(findings), hashes
