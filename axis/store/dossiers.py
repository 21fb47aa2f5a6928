"""Store the history of each dossier, and the rights to synchronize dossiers with the Portal."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable
from datetime import datetime
from typing import Any, Final, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.dossiers import (
    PORTAL_DOOR,
    CallState,
    DossierGrant,
    DossierStep,
    RecordedCall,
    to_dossier_key,
)
from axis.delivery.model.values import Package
from axis.delivery.transport.states import ENDED_STATES, DeliveryState
from axis.envelope.basics import PORTAL_CALL_TYPE
from axis.store.bulk import insert_rows
from axis.store.deliveries import UNFINISHED_STATE_VALUES
from axis.store.packages import row_to_package
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.types import DOSSIER_CALL, DOSSIER_GRANT, MESSAGE, STORY

#: Keeps a query below the databases' limits on the number of parameters.
_MAX_CODES_PER_QUERY: Final = 5000
_FIELDS: Final = ("package_id", "digest", "step", "content_id", "received_at", "destination")
_CURRENT_DELIVERY: Final = (DELIVERY.c.package_id == PACKAGE.c.id) & (
    DELIVERY.c.state != DeliveryState.REDIRECTED.value
)
_HISTORY: Final[sa.CompoundSelect[*tuple[Any, ...]]] = sa.union_all(
    sa.select(DOSSIER_CALL, PACKAGE.c.accepted, DELIVERY.c.state)
    .outerjoin(PACKAGE, PACKAGE.c.id == DOSSIER_CALL.c.package_id)
    .outerjoin(DELIVERY, _CURRENT_DELIVERY)
    .where(DOSSIER_CALL.c.dossier.in_(sa.bindparam("keys", expanding=True))),
    # the calls that a peer or an earlier release has received
    sa.select(
        *(STORY.c.key, PACKAGE.c.id, PACKAGE.c.digest, MESSAGE.c.step, PACKAGE.c.document_id),
        *(PACKAGE.c.decided_at, DELIVERY.c.address, PACKAGE.c.sender_office, sa.null()),
        *(PACKAGE.c.accepted, DELIVERY.c.state),
    )
    .join(PACKAGE, PACKAGE.c.id == STORY.c.package_id)
    .join(MESSAGE, MESSAGE.c.package_id == PACKAGE.c.id)
    .join(DELIVERY, _CURRENT_DELIVERY)
    .where(STORY.c.type == PORTAL_CALL_TYPE, STORY.c.key.in_(sa.bindparam("codes", expanding=True)))
    .where(~sa.exists().where(DOSSIER_CALL.c.package_id == PACKAGE.c.id)),
)


def select_dossier_histories(
    connection: sa.Connection, codes: Collection[str]
) -> dict[str, list[RecordedCall]]:
    """Return all calls about each dossier, oldest first. Codes that differ in case share a list."""
    wanted, found = sorted(codes), defaultdict[str, dict[UUID, RecordedCall]](dict)
    for start in range(0, len(wanted), _MAX_CODES_PER_QUERY):
        chunk = wanted[start : start + _MAX_CODES_PER_QUERY]
        keys = list(map(to_dossier_key, chunk))
        for row in connection.execute(_HISTORY, {"keys": keys, "codes": list({*chunk, *keys})}):
            found[to_dossier_key(row.dossier)][row.package_id] = _row_to_call(row)
    ordered = defaultdict[str, list[RecordedCall]](list)
    for key, calls in found.items():
        ordered[key] = sorted(calls.values(), key=lambda call: call.received_at)
    return {code: ordered[to_dossier_key(code)] for code in wanted}


def _row_to_call(row: sa.Row[Any]) -> RecordedCall:
    state = CallState.STORED if row.accepted is None else CallState.WAITING
    if row.state == DeliveryState.CONFIRMED or row.has_arrived:
        state = CallState.ARRIVED
    elif row.accepted is False or row.state in ENDED_STATES:
        state = CallState.FAILED
    values = {name: getattr(row, name) for name in _FIELDS}
    values["step"] = DossierStep(row.step)
    return RecordedCall(**values, owner_id=row.owner_id, state=state)


def insert_dossier_calls(
    connection: sa.Connection, calls: Iterable[tuple[str, RecordedCall]]
) -> None:
    """Add calls to the histories of the dossiers with the given codes."""
    rows = {
        (key := to_dossier_key(code), call.package_id): {n: getattr(call, n) for n in _FIELDS}
        | {"dossier": key, "owner_id": call.owner_id, "step": call.step.value}
        for code, call in calls
    }
    insert_rows(connection, DOSSIER_CALL, list(rows.values()))


def mark_dossiers_arrived(
    connection: sa.Connection, package_id: UUID, codes: Iterable[str]
) -> None:
    """Record that the receiver has accepted some dossiers of a call."""
    c = DOSSIER_CALL.c
    same = c.package_id == package_id, c.dossier.in_(list(map(to_dossier_key, codes)))
    connection.execute(sa.update(DOSSIER_CALL).where(*same).values(has_arrived=True))


def select_refused_calls(connection: sa.Connection, since: datetime, limit: int) -> list[Package]:
    """Return the calls that the relay refused after their senders were told success."""
    c = DOSSIER_CALL.c
    query = sa.select(PACKAGE).where(
        sa.not_(PACKAGE.c.accepted),
        PACKAGE.c.decided_at >= since,
        PACKAGE.c.door == PORTAL_DOOR,
        sa.exists().where(c.package_id == PACKAGE.c.id, c.received_at >= since),
    )
    rows = connection.execute(query.order_by(PACKAGE.c.decided_at).limit(limit))
    return [row_to_package(row) for row in rows]


class WaitingCall(NamedTuple):
    """A call that its receiver has not confirmed yet."""

    delivery_id: UUID
    package_id: UUID
    sender_system: str
    state: DeliveryState
    first_dossier: str
    address: str = ""


def select_waiting_calls(
    connection: sa.Connection, system_id: str, *, limit: int
) -> list[WaitingCall]:
    """Return a system's oldest unfinished calls from each sender, parked ones included."""
    place = sa.func.row_number().over(
        partition_by=PACKAGE.c.system_id, order_by=PACKAGE.c.received_at
    )
    columns = DELIVERY.c.id, DELIVERY.c.package_id, PACKAGE.c.system_id, DELIVERY.c.state
    ranked = (
        sa.select(*columns, PACKAGE.c.sign, DELIVERY.c.address, place.label("place"))
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(
            DELIVERY.c.state.in_(UNFINISHED_STATE_VALUES),
            DELIVERY.c.system_id == system_id,
            PACKAGE.c.kind == PORTAL_CALL_TYPE,
        )
        .subquery()
    )
    query = sa.select(ranked).where(ranked.c.place <= limit).order_by(ranked.c.place)
    return [
        WaitingCall(
            row.id,
            row.package_id,
            row.system_id,
            DeliveryState(row.state),
            row.sign or "",
            row.address,
        )
        for row in connection.execute(query)
    ]


def select_dossier_grants(
    connection: sa.Connection, system_ids: Collection[str] | None = None
) -> list[DossierGrant]:
    """Return the grants of some systems or of all."""
    query = sa.select(DOSSIER_GRANT).order_by(*DOSSIER_GRANT.primary_key)
    if system_ids is not None:
        query = query.where(DOSSIER_GRANT.c.system_id.in_(system_ids))
    return [DossierGrant(*row) for row in connection.execute(query)]


def save_dossier_grant(connection: sa.Connection, grant: DossierGrant, *, is_granted: bool) -> None:
    """Record or remove a grant."""
    c = DOSSIER_GRANT.c
    same = c.system_id == grant.system_id, c.office_id == grant.office_id
    connection.execute(sa.delete(DOSSIER_GRANT).where(*same))
    if is_granted:
        connection.execute(sa.insert(DOSSIER_GRANT).values(grant._asdict()))
