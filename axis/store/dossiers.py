"""Find the calls that have synchronized dossiers with the National Public Service Portal."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.dossiers import RecordedCall
from axis.delivery.states import DeliveryState
from axis.envelope.basics import PORTAL_CALL_TYPE
from axis.store.deliveries import UNFINISHED_STATE_VALUES
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.types import STORY

#: The receiver has not got these calls, so their sender must be able to repeat them.
_FAILED_STATES: Final = (DeliveryState.REFUSED, DeliveryState.EXPIRED, DeliveryState.UNDELIVERABLE)
#: Keeps a query below the databases' limits on the number of parameters.
_MAX_CODES_PER_QUERY: Final = 5000

_RANKED_CALLS: Final = (
    sa.select(
        DELIVERY.c.office_id,
        STORY.c.key,
        PACKAGE.c.id,
        PACKAGE.c.digest,
        PACKAGE.c.sender,
        PACKAGE.c.document_id,
        PACKAGE.c.received_at,
        sa.func.row_number()
        .over(
            partition_by=(DELIVERY.c.office_id, STORY.c.key), order_by=PACKAGE.c.decided_at.desc()
        )
        .label("rank"),
    )
    .join(PACKAGE, PACKAGE.c.id == STORY.c.package_id)
    .join(DELIVERY, DELIVERY.c.package_id == PACKAGE.c.id)
    .where(
        STORY.c.type == PORTAL_CALL_TYPE,
        STORY.c.key.in_(sa.bindparam("codes", expanding=True)),
        DELIVERY.c.state.not_in([state.value for state in _FAILED_STATES]),
    )
    .subquery()
)
_LATEST_CALLS: Final = sa.select(_RANKED_CALLS).where(_RANKED_CALLS.c.rank == 1)


def select_latest_calls(
    connection: sa.Connection, codes: Collection[str]
) -> dict[str, dict[str, RecordedCall]]:
    """Return the latest accepted call about each dossier, by receiving office and dossier code."""
    wanted = sorted(codes)
    found: dict[str, dict[str, RecordedCall]] = {}
    for start in range(0, len(wanted), _MAX_CODES_PER_QUERY):
        chunk = wanted[start : start + _MAX_CODES_PER_QUERY]
        for row in connection.execute(_LATEST_CALLS, {"codes": chunk}):
            found.setdefault(row.office_id, {})[row.key] = RecordedCall(
                package_id=row.id,
                digest=row.digest,
                sender=row.sender,
                content_id=row.document_id,
                received_at=row.received_at,
            )
    return found


class WaitingCall(NamedTuple):
    """A call that its receiver has not confirmed yet."""

    delivery_id: UUID
    package_id: UUID
    sender_system: str
    state: DeliveryState


def select_waiting_calls(
    connection: sa.Connection, system_id: str, *, limit: int
) -> list[WaitingCall]:
    """Return a system's unfinished calls, parked ones included, in the order of acceptance."""
    query = (
        sa.select(DELIVERY.c.id, DELIVERY.c.package_id, PACKAGE.c.system_id, DELIVERY.c.state)
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(
            DELIVERY.c.state.in_(UNFINISHED_STATE_VALUES),
            DELIVERY.c.system_id == system_id,
            PACKAGE.c.kind == PORTAL_CALL_TYPE,
        )
        .order_by(PACKAGE.c.decided_at, PACKAGE.c.id)
        .limit(limit)
    )
    return [
        WaitingCall(row.id, row.package_id, row.system_id, DeliveryState(row.state))
        for row in connection.execute(query)
    ]
