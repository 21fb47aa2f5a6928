"""Compare the stored bytes of accepted packages with the digests in the ledger."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

import msgspec
import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.entry import parse_leaf
from axis.ledger.events import LedgerEvent
from axis.ledger.row_check import LedgerFinding, LedgerFindingKind, LedgerRowTuple
from axis.store.bodies import BodyStore
from axis.store.bodies.errors import BodyCorruptError, BodyMissingError
from axis.store.retention import filter_purged_digests

_DIGEST_PREFIX: Final = "sha256:"


def find_damaged_bodies(
    connection: sa.Connection, bodies: BodyStore, rows: Iterable[LedgerRowTuple]
) -> list[LedgerFinding]:
    """Report each accepted package whose stored content is missing or corrupt.

    Each body is read and hashed, except purged ones. The rows themselves are checked elsewhere
    (:func:`axis.ledger.row_check.check_ledger_rows`).
    """
    accepted = dict(_iter_accepted_digests(rows))
    purged = filter_purged_digests(connection, set(accepted.values()))
    findings = []
    for index, digest in accepted.items():
        if digest in purged:
            continue
        try:
            bodies.check(digest)
        except BodyMissingError:
            findings.append(LedgerFinding(index, LedgerFindingKind.BODY_MISSING))
        except BodyCorruptError:
            findings.append(LedgerFinding(index, LedgerFindingKind.BODY))
    return findings


def _iter_accepted_digests(rows: Iterable[LedgerRowTuple]) -> Iterable[tuple[int, bytes]]:
    for index, _, _, _, leaf, _, _, opening in rows:
        try:
            event = parse_leaf(leaf).event
            body = msgspec.json.decode(opening, type=dict[str, str]).get("body", "")
        except (AxisError, msgspec.DecodeError):
            continue
        if event == LedgerEvent.SUBMISSION_ACCEPTANCE and body.startswith(_DIGEST_PREFIX):
            yield index, bytes.fromhex(body.removeprefix(_DIGEST_PREFIX))
