"""Take the checkpoints and repair reports of systems, and tell them what to resubmit."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Final, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.gap import GapStatement
from axis.ledger.logs import parse_log_number
from axis.services.ledger.receipts import ReceiptSource
from axis.services.ledger.rollback import find_stop, record_contradiction, record_objection
from axis.services.recovery.items import find_missing_digests, make_item
from axis.settings import Settings
from axis.store.engine import open_read_connection, transaction
from axis.store.recovery import (
    ItemKind,
    find_held_checkpoint,
    insert_items,
    save_held_checkpoint,
    save_item,
    select_contradictions,
    select_gaps,
    select_items,
)

#: The maximum number of lost documents that are listed for one system and gap.
MAX_LOST_DOCUMENTS: Final = 1000


class SignedGap(NamedTuple):
    """A gap as one system sees it."""

    statement: GapStatement
    receipt: str
    is_repaired: bool  #: the system itself has reported its repair


class SystemRecovery(NamedTuple):
    """What one system must know after a restore."""

    is_stopped: bool
    gaps: Sequence[SignedGap]
    missing: Mapping[UUID, bytes]  #: the digests of its packages whose content is lost


def load_system_recovery(
    source: ReceiptSource, settings: Settings, system_id: str
) -> SystemRecovery:
    """Return the signed gaps, and the content that a system must submit again."""
    with open_read_connection(source.engine) as connection:
        is_stopped, gaps = find_stop(connection) is not None, select_gaps(connection)
        items = select_items(connection, system_id=system_id, with_closed=True)
    # An operator's closing does not count, because an agent that returns later still resubmits.
    repaired = {item.log for item in items if item.closed_by == _name_system(system_id)}
    receipts = source.iter_receipts(entry for _, entry in gaps)
    signed = [
        SignedGap(gap, str(receipt.proof), gap.log in repaired)
        for (gap, _), receipt in zip(gaps, receipts, strict=True)
        if receipt.proof is not None
    ]
    return SystemRecovery(is_stopped, signed, find_missing_digests(source.engine, settings, items))


def present_checkpoint(
    engine: sa.Engine, settings: Settings, system_id: str, note: str, now: datetime
) -> None:
    """Compare a system's checkpoint with the database, and stop the axis if they contradict."""
    with transaction(engine) as connection:
        held, source = find_held_checkpoint(connection, system_id), _name_system(system_id)
        signed = record_contradiction(
            connection, settings, note, source=source, common=held, now=now
        )
        if signed and (position := (parse_log_number(signed.origin), signed.size)) > held:
            save_held_checkpoint(connection, system_id, *position)
        if signed is None:
            _stop_unless_stated(connection, note, source, held, now)


def _stop_unless_stated(
    connection: sa.Connection, note: str, source: str, held: tuple[int, int], now: datetime
) -> None:
    """Stop the axis again if a checkpoint of a closed log proves a fork before every stated gap."""
    gaps = [gap for gap, _ in select_gaps(connection)]
    for found in select_contradictions(connection) if gaps else ():
        at = found.log, found.size
        is_stated = any(g.covers(found.log) and (g.common_log, g.common_size) < at for g in gaps)
        if found.note == note and found.log < gaps[-1].log and not is_stated:
            common = held if held < at else (0, 0)
            record_objection(connection, gaps[-1].log, found.size, source, now, common)


def report_repair(
    engine: sa.Engine, system_id: str, log: int, lost: Sequence[str], now: datetime
) -> None:
    """Record that a system has resubmitted everything from a gap, except the ``lost`` documents.

    Raises:
        AxisError: ``recovery.item-unknown``: the ledger has no such gap.
    """
    with transaction(engine) as connection:
        if log not in {gap.log for gap, _ in select_gaps(connection)}:
            raise AxisError("recovery.item-unknown", name=str(log))
        items = select_items(connection, system_id=system_id, with_closed=True)
        listed = {i.subject for i in items if i.log == log and i.kind == ItemKind.DOCUMENT}
        new = [text for text in lost if text not in listed][: MAX_LOST_DOCUMENTS - len(listed)]
        insert_items(connection, [make_item(ItemKind.DOCUMENT, system_id, log, t) for t in new])
        report = make_item(ItemKind.SYSTEM, system_id, log)
        by = _name_system(system_id)
        save_item(connection, report._replace(closed_at=now, closed_by=by, why="resubmitted"))


def _name_system(system_id: str) -> str:
    return f"system {system_id}"
