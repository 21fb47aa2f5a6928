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
from axis.services.ledger.rollback import (
    SYSTEM_PREFIX,
    CheckpointName,
    authenticate_checkpoint,
    record_contradiction,
)
from axis.services.ledger.stops import find_first_open_log, find_stop
from axis.services.recovery.dismissal import DISMISSED_RECORD
from axis.services.recovery.items import find_missing_digests, make_item
from axis.settings import Settings
from axis.store.contradictions import Contradiction, insert_contradiction
from axis.store.engine import open_read_connection, transaction
from axis.store.ledger import find_latest_log
from axis.store.records import select_record
from axis.store.recovery import (
    ItemKind,
    find_held_checkpoint,
    insert_items,
    save_held_checkpoint,
    save_item,
    select_gaps,
    select_items,
    select_losses,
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
    # A dismissal concerns only the systems that have visited the copy.
    listed = {item.log for item in items}
    gaps = [(gap, entry) for gap, entry in gaps if not gap.is_dismissal or gap.log in listed]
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
        if signed is None and (other := authenticate_checkpoint(connection, settings, note)):
            name = CheckpointName(parse_log_number(other.origin), other.size, other.root)
            if log := select_record(connection, DISMISSED_RECORD).get(str(name)):
                insert_items(connection, [make_item(ItemKind.SYSTEM, system_id, log)])
            elif _is_unexplained(connection, name):  # only a row of the open log stops the axis
                log, common = find_latest_log(connection) or 0, held if held < name[:2] else (0, 0)
                found = Contradiction(log, name.size, source, None, note, now, *common)
                insert_contradiction(connection, found)


def _is_unexplained(connection: sa.Connection, name: CheckpointName) -> bool:
    """Return whether a contradicting checkpoint is of a closed log, and in no stated gap."""
    return name.log < find_first_open_log(connection) and not any(
        gap.covers(name.log) and (gap.common_log, gap.common_size) < name[:2]
        for gap in select_losses(connection)
    )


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
    return SYSTEM_PREFIX + system_id
