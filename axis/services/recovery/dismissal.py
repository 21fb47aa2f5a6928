"""Dismiss a stop that the checkpoint of a copy has caused, although this axis has lost nothing.

The copy has signed a second history under the same origin, so the log is closed as after a loss.
The statement has the form of a gap, which makes the copy's visitors resubmit their packages.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Final

import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.gap import GapStatement
from axis.ledger.logs import get_log_year
from axis.services.ledger.rollback import (
    SYSTEM_PREFIX,
    find_signed_position,
    list_contradicting_checkpoints,
)
from axis.services.ledger.stops import RESTORE_SOURCE, find_own_evidence, list_open_contradictions
from axis.services.recovery.items import make_item
from axis.services.recovery.stop import (
    MAX_NAMED_CHECKPOINTS,
    choose_next_log,
    collect_contradictions,
    start_segment,
)
from axis.settings import Settings
from axis.store.checkpoints import find_last_checkpoint
from axis.store.contradictions import Contradiction
from axis.store.engine import open_read_connection, transaction
from axis.store.ledger import claim_notary_role, list_logs
from axis.store.records import select_record, upsert_record
from axis.store.recovery import ItemKind, insert_items, select_losses

#: The record that maps each dismissed checkpoint to the log that begins with its dismissal.
DISMISSED_RECORD: Final = "dismissed checkpoints"


def describe_evidence(found: Sequence[Contradiction]) -> list[str]:
    """Return each source with its checkpoint. An approval is valid only for this list."""
    return sorted(f"{c.source}: {at}" for c in found for at in list_contradicting_checkpoints([c]))


def plan_dismissal(engine: sa.Engine, settings: Settings, now: datetime) -> list[str]:
    """Check that the stop can be dismissed, and return its evidence.

    Raises:
        AxisError: ``recovery.not-stopped``: there is no stop.
        AxisError: ``recovery.not-dismissible``: this machine itself shows a loss or a restore.
    """
    collect_contradictions(engine, settings, now)
    with open_read_connection(engine) as connection:
        found = list_open_contradictions(connection)
        _build_statement(connection, settings, found, now)
    return describe_evidence(found)


def dismiss_stop(engine: sa.Engine, settings: Settings, *, who: str, now: datetime) -> GapStatement:
    """Record the dismissal, and ask the systems that presented the checkpoints to resubmit.

    The approved command of ``who`` must be on record. Everything is one transaction.

    Raises:
        AxisError: ``admin.request-lapsed``: the evidence is no longer the approved one.
    """
    with transaction(engine) as connection:
        claim_notary_role(connection, "recovery", now)
        found = list_open_contradictions(connection)
        gap = _build_statement(connection, settings, found, now)
        action = start_segment(connection, settings, gap, who=who, command="recovery dismiss")
        if action.arguments.get("stop") != describe_evidence(found):
            raise AxisError("admin.request-lapsed")
        dismissed = select_record(connection, DISMISSED_RECORD)
        dismissed |= {str(at): gap.log for at in list_contradicting_checkpoints(found)}
        upsert_record(connection, DISMISSED_RECORD, dismissed)
        for source in {c.source for c in found if c.source.startswith(SYSTEM_PREFIX)}:
            system_id = source.removeprefix(SYSTEM_PREFIX)
            insert_items(connection, [make_item(ItemKind.SYSTEM, system_id, gap.log)])
    return gap


def _build_statement(
    connection: sa.Connection, settings: Settings, found: Sequence[Contradiction], now: datetime
) -> GapStatement:
    if not found:
        raise AxisError("recovery.not-stopped")
    if own := find_own_evidence(found):
        raise AxisError("recovery.not-dismissible", where=own.source)
    known, logs = list_contradicting_checkpoints(found), list_logs(connection) or [now.year]
    if any(at.log < gap.log for gap in select_losses(connection) for at in known):
        raise AxisError("recovery.not-dismissible", where=RESTORE_SOURCE)  # its gap began too late
    # A client accepts its disagreement only about the logs from ``common_log`` on.
    first = max((log for log in logs if log <= min(known).log), default=logs[0])
    common = find_last_checkpoint(connection, first)
    kept = find_last_checkpoint(connection, find_signed_position(connection)[0])
    log, size = min((c.common_log, c.common_size) for c in found)
    shared = find_last_checkpoint(connection, log, below=size)
    return GapStatement(
        log=choose_next_log(settings, logs, found, now),
        common_log=first,
        common_size=common.size if common else 0,
        since=shared.signed_at if shared else datetime(get_log_year(logs[0]), 1, 1, tzinfo=UTC),
        until=now,
        kept=f"{kept.log} {kept.size} {kept.root.hex()}" if kept else "",
        known=tuple(map(str, known[:MAX_NAMED_CHECKPOINTS])),
        is_dismissal=True,
    )
