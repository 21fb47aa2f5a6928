"""Synchronise the directory with the office list of the national axis."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import datetime
from functools import partial
from typing import Final

import msgspec
import sqlalchemy as sa

from axis.directory.borders import find_province
from axis.directory.national_list import (
    ListedOffice,
    clean_office_list,
    list_local_offices,
    list_unknown_codes,
    plan_listed_offices,
)
from axis.directory.values import to_micros
from axis.errors import AxisError
from axis.store.directory import load_latest_directory
from axis.store.directory_changes import update_directory
from axis.store.directory_groups import load_office_groups
from axis.store.engine import transaction
from axis.store.peers import PeerRecord, select_peers
from axis.store.vxp_links import save_office_list_state
from axis.structs import prepare_struct_type

#: A list with a smaller share of the last list's offices is taken to be incomplete.
MIN_LIST_SHARE: Final = 0.9
#: Each change has at most this many offices, because relays read it before their next batch.
OFFICES_PER_CHANGE: Final = 2000


class OfficeListState(msgspec.Struct, frozen=True, kw_only=True):
    """The result of the last synchronisation."""

    tried_at: datetime | None = None
    failure: str | None = None  #: why that attempt changed nothing
    synced_at: datetime | None = None
    offices: int = 0
    added: int = 0
    changed: int = 0
    unknown: tuple[str, ...] = ()  #: the local offices that the list lacks


def get_office_list_state(peer: PeerRecord) -> OfficeListState:
    """Return the result of a link's last synchronisation."""
    return msgspec.convert(peer.office_list or {}, prepare_struct_type(OfficeListState))


def load_office_list_state(engine: sa.Engine, system_id: str) -> OfficeListState:
    """Read the result of a link's last synchronisation from the database."""
    with transaction(engine) as connection:
        return get_office_list_state(
            next(p for p in select_peers(connection) if p.system_id == system_id)
        )


def record_office_list_failure(engine: sa.Engine, system_id: str, why: str, now: datetime) -> None:
    """Record that the list could not be read or was not applied."""
    last = load_office_list_state(engine, system_id)
    with transaction(engine) as connection:
        state = msgspec.structs.replace(last, tried_at=now, failure=why[:500])
        save_office_list_state(connection, system_id, state)


def apply_office_list(
    engine: sa.Engine,
    system_id: str,
    listed: Sequence[ListedOffice],
    *,
    by: str,
    clock: Callable[[], datetime],
    accept_short: bool = False,
) -> OfficeListState:
    """Bring a list into the directory in several changes. The next run completes a partial one.

    Raises:
        AxisError: ``peer.office-list-short``: nothing was changed.
        DatabaseUnavailableError: the database cannot be reached.
    """
    rows, last, now = clean_office_list(listed), load_office_list_state(engine, system_id), clock()
    if not rows or (len(rows) < MIN_LIST_SHARE * last.offices and not accept_short):
        raise AxisError(
            "peer.office-list-short", got=len(rows), expected=last.offices, system_id=system_id
        )
    with transaction(engine) as connection:
        directory, groups = load_latest_directory(connection), load_office_groups(connection)
    local, t = list_local_offices(directory, now), to_micros(now)
    own = {find_province(directory, record.office_id, t, as_of=t) for record in local} - {""}
    added = changed = 0
    for start in range(0, len(rows), OFFICES_PER_CHANGE):
        plan = partial(
            plan_listed_offices,
            rows=rows[start : start + OFFICES_PER_CHANGE],
            system_id=system_id,
            own_provinces=own,
            is_group=groups.has_group,
            now=now,
        )
        done, _ = update_directory(engine, plan, kind="import", by=by, at=clock())
        added, changed = added + done.added, changed + done.changed
    state = OfficeListState(
        tried_at=now,
        synced_at=now,
        offices=len(rows),
        added=added,
        changed=changed,
        unknown=tuple(list_unknown_codes(local, rows, now)),
    )
    with transaction(engine) as connection:
        save_office_list_state(connection, system_id, state)
    return state
