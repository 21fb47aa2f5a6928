"""Record the confirmation of a VXP link's downloads, and the second copies that a delay can cause.

All functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from datetime import datetime

import sqlalchemy as sa

from axis.directory.moves import REGISTRATION_PERIOD
from axis.services.installation.resources import open_sealer
from axis.services.peers.vxp_moves import record_second_copies
from axis.services.peers.vxp_receiving import ListedItem
from axis.settings import Settings
from axis.store.engine import transaction
from axis.store.vxp_received import (
    find_received_items,
    select_unconfirmed_items,
    update_received_items,
)


def record_departures(
    engine: sa.Engine,
    settings: Settings,
    system_id: str,
    listed: Sequence[ListedItem],
    now: datetime,
) -> None:
    """Record the second copies of offices that have moved back before a download was confirmed."""
    places = {(item.doc_id, code) for item in listed for code in item.recipients}
    with transaction(engine) as connection:
        departed = [
            replace(record, recipients=codes)
            for record in select_unconfirmed_items(connection, system_id)
            if (codes := tuple(c for c in record.recipients if (record.doc_id, c) not in places))
        ]
        if departed:
            record_second_copies(connection, open_sealer(settings), departed, (), now)
        old = [record.doc_id for record in departed if now - record.seen_at > REGISTRATION_PERIOD]
        update_received_items(connection, system_id, old, reported_at=now)


def record_confirmations(
    engine: sa.Engine,
    settings: Settings,
    system_id: str,
    doc_ids: Collection[str],
    *,
    late: Collection[str],
    doubtful: Collection[str],
    now: datetime,
) -> None:
    """Record that ``done`` has been reported to the other axis.

    The ``late`` ids were settled in an earlier round, and the ``doubtful`` ones were not listed.
    """
    with transaction(engine) as connection:
        known = find_received_items(connection, system_id, {*late, *doubtful} & set(doc_ids))
        if first := [r for r in known.values() if r.reported_at is None or r.doc_id in doubtful]:
            record_second_copies(connection, open_sealer(settings), first, doubtful, now)
        update_received_items(connection, system_id, doc_ids, reported_at=now)
