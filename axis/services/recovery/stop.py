"""Stop the axis after a restore, and start a new segment of the ledger to resume service."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from datetime import UTC, datetime
from functools import reduce
from typing import Final

import sqlalchemy as sa

from axis.directory.values import SystemState
from axis.drill import DRILL_SEGMENT
from axis.errors import AxisError
from axis.ledger.gap import GapStatement, build_gap_entry
from axis.ledger.logs import get_log_year, get_segment, make_log_number
from axis.ledger.note import ED25519, VerifierKey
from axis.services.ledger.cosigning import record_witness_objections
from axis.services.ledger.rollback import (
    find_rollback,
    find_signed_position,
    iter_checkpoint_files,
    list_contradicting_checkpoints,
    record_contradicting_files,
    record_divergence,
    record_objection,
)
from axis.services.ledger.signing import get_log_origin, load_named_signer
from axis.services.ledger.stops import RESTORE_SOURCE, list_open_contradictions
from axis.services.recovery.items import RECENT_PACKAGES, make_item, record_lost_content
from axis.services.recovery.revocations import synchronize_record
from axis.settings import Settings
from axis.store.administrators import AdminAction, select_admin_actions
from axis.store.checkpoints import (
    KeyRecord,
    find_last_checkpoint,
    insert_key_record,
    select_key_records,
)
from axis.store.contradictions import Contradiction
from axis.store.directory import load_latest_directory
from axis.store.engine import open_read_connection, transaction
from axis.store.grants import end_sessions_and_requests
from axis.store.ledger import (
    claim_notary_role,
    find_latest_log,
    insert_log,
    list_logs,
)
from axis.store.peers import select_peers
from axis.store.recovery import (
    ItemKind,
    find_position_before,
    insert_items,
    mark_possible_duplicates,
    mark_stops_unknown,
)

#: The maximum number of contradicting checkpoints that a statement names. All stay in the database.
MAX_NAMED_CHECKPOINTS: Final = 20


def record_restore(
    engine: sa.Engine, settings: Settings, *, is_proven: bool, now: datetime
) -> bool:
    """Compare a restored database with all known checkpoints, and return whether it is stopped.

    A gap is assumed unless ``is_proven`` says that this machine's checkpoint files are current.
    Recorded revocations are applied again, and all sessions and open requests end.
    """
    synchronize_record(engine, settings)
    with transaction(engine) as connection:
        end_sessions_and_requests(connection, now)
    if not is_proven:
        with transaction(engine) as connection:
            log = find_latest_log(connection) or now.year
            size = last.size if (last := find_last_checkpoint(connection, log)) else 0
            record_objection(connection, log, size, RESTORE_SOURCE, now)
    contradictions = collect_contradictions(engine, settings, now)
    record_lost_content(engine, settings, intact=RECENT_PACKAGES)
    return bool(contradictions)


def collect_contradictions(
    engine: sa.Engine, settings: Settings, now: datetime
) -> list[Contradiction]:
    """Check the files and the witnesses, and return everything that stops the axis."""
    record_contradicting_files(engine, settings, now)
    record_witness_objections(engine, settings, now)
    with open_read_connection(engine) as connection:
        return list_open_contradictions(connection)


def plan_gap(
    engine: sa.Engine, settings: Settings, *, since: datetime | None, now: datetime
) -> GapStatement:
    """Return the statement that would resume service.

    ``since`` is the time of the restored backup or snapshot, if the administrator knows it.

    Raises:
        AxisError: ``recovery.not-stopped``: nothing shows a loss, and ``since`` is not given.
        AxisError: ``recovery.from-disproved``: the histories had parted before ``since``.
    """
    record_divergence(engine, settings, now)
    found = collect_contradictions(engine, settings, now)
    if not found and since is None:
        raise find_rollback(engine, settings) or AxisError("recovery.not-stopped")
    with open_read_connection(engine) as connection:
        logs = list_logs(connection) or [now.year]
        # Each source gives a lower bound, but no shared checkpoint can lie beyond a proven fork.
        known = list_contradicting_checkpoints(found)
        forks = [name[:2] for name in known]
        stated = [find_position_before(connection, since)] if since else []
        if since and forks and stated[0] >= min(forks):
            log, size = min(forks)
            raise AxisError(
                "recovery.from-disproved", time=since.isoformat(), log=str(log), size=size
            )
        bounds = sorted(((c.common_log, c.common_size) for c in found), reverse=True)
        log, size = next(b for b in (*stated, *bounds, (0, 0)) if all(b < fork for fork in forks))
        common = find_last_checkpoint(connection, log, below=size)
        kept = find_last_checkpoint(connection, find_signed_position(connection)[0])
    return GapStatement(
        log=choose_next_log(settings, logs, found, now),
        common_log=common.log if common else logs[0],
        common_size=common.size if common else 0,
        since=common.signed_at if common else datetime(get_log_year(logs[0]), 1, 1, tzinfo=UTC),
        until=now,
        kept=f"{kept.log} {kept.size} {kept.root.hex()}" if kept else "",
        known=tuple(map(str, known[:MAX_NAMED_CHECKPOINTS])),
    )


def identify_stop(engine: sa.Engine, settings: Settings, now: datetime) -> list[str]:
    """Return the first evidence of the present stop, if any. Later checkpoints do not change it."""
    record_divergence(engine, settings, now)
    found = sorted((c.found_at, c.source) for c in collect_contradictions(engine, settings, now))
    return [f"{source}: {at.isoformat()}" for at, source in found[:1]]


def choose_next_log(
    settings: Settings, logs: Sequence[int], found: Sequence[Contradiction], now: datetime
) -> int:
    """Return the first log of a segment that no known history has used."""
    segment = get_segment(max([*logs, *(c.log for c in found)])) + 1
    return make_log_number(now.year, max(segment, DRILL_SEGMENT if settings.is_drill else 0))


def start_segment(
    connection: sa.Connection, settings: Settings, gap: GapStatement, *, who: str, command: str
) -> AdminAction:
    """Open the log that begins with a statement, and return the approved command behind it."""
    found = list_open_contradictions(connection)
    newest = max([find_latest_log(connection) or 0, *(c.log for c in found)])
    actions = select_admin_actions(connection, who=who, command=command, limit=1)
    if get_segment(newest) >= get_segment(gap.log) or not (actions and actions[0].approved_by):
        raise AxisError("admin.request-lapsed")
    origin = get_log_origin(settings, gap.log)
    names, why = f"{who}, {actions[0].approved_by}", actions[0].why or ""
    insert_log(connection, gap.log, build_gap_entry(gap, origin, who=names, why=why))
    return actions[0]


def resume_service(engine: sa.Engine, settings: Settings, gap: GapStatement, *, who: str) -> None:
    """Close the damaged logs, start the new segment, and list the systems that must resubmit.

    The approved command of ``who`` must be on record. Everything is one transaction.

    Raises:
        AxisError: ``ledger.key-retired``: this machine has a key that the ledger never had.
        AxisError: ``admin.request-lapsed``: the gap is no longer the one that was planned.
    """
    with transaction(engine) as connection:
        claim_notary_role(connection, "recovery", gap.until)
        found = list_open_contradictions(connection)
        start_segment(connection, settings, gap, who=who, command="recovery resume")
        _record_lost_key_changes(connection, settings, found, gap.until)
        links = {peer.system_id for peer in select_peers(connection)}
        insert_items(
            connection,
            [
                make_item(ItemKind.LINK if name in links else ItemKind.SYSTEM, name, gap.log)
                for name, system in load_latest_directory(connection).get_systems().items()
                if system.state is not SystemState.CLOSED
            ],
        )
        # An axis that ran on before the loss was noticed may have repeated forgotten uploads,
        # and stopped deliveries whose fetches it had forgotten.
        mark_possible_duplicates(connection, gap.since)
        mark_stops_unknown(connection, gap.since)


def _record_lost_key_changes(
    connection: sa.Connection, settings: Settings, found: Sequence[Contradiction], now: datetime
) -> None:
    """Record the key changes of the period again. Every later checkpoint has their handovers."""
    records = select_key_records(connection)
    texts = [note for *_, note in iter_checkpoint_files(settings)] + [c.note or "" for c in found]
    texts.insert(0, "\n".join(record.handover or "" for record in records))
    name, own = settings.notary.origin, []
    with suppress(AxisError):  # a lost key is replaced afterwards
        own.append(load_named_signer(settings, name).verifier.public)
    # The recorded key leads to planned changes, and only this machine's key to the others.
    known = [record.public for record in records] or list(own)
    for public in (*known[-1:], *own):
        key = reduce(VerifierKey.follow, texts, VerifierKey(name=name, kind=ED25519, public=public))
        for handover in key.handovers:
            if handover.retired == known[-1]:
                known.append(handover.successor)
                insert_key_record(connection, KeyRecord(handover.successor, now, handover.line))
    if not set(own) <= set(known):
        raise AxisError("ledger.key-retired")
