"""Synchronise the directory with the office list of the national axis."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from datetime import datetime
from functools import partial
from typing import Final

import msgspec
import sqlalchemy as sa

from axis.directory.national_changes import (
    DifferenceReason,
    OfficeDifference,
    OfficeListContext,
    plan_listed_offices,
)
from axis.directory.national_list import (
    ListedOffice,
    clean_office_list,
    list_codes,
    list_unknown_codes,
)
from axis.directory.values import to_micros
from axis.errors import AxisError
from axis.services.peers.links import OfficeListState, UnappliedDifferences, get_office_list_state
from axis.store.directory import load_latest_directory
from axis.store.directory_changes import update_directory
from axis.store.directory_groups import load_office_groups
from axis.store.engine import transaction
from axis.store.peers import PeerRecord, select_offices_freed_after, select_peers
from axis.store.vxp_codes import save_listed_codes
from axis.store.vxp_links import find_latest_refusal_time, save_office_list_state, select_held_items
from axis.trust.roles import requires_approval

#: A list with a smaller share of the last list's offices is taken to be incomplete.
MIN_LIST_SHARE: Final = 0.9
#: Each change has at most this many offices, because relays read it before their next batch.
OFFICES_PER_CHANGE: Final = 2000
#: The stored result names at most this many offices for each reason.
MAX_REPORTED_CODES: Final = 100
#: Refusals after which a newer office list may help.
_DIRECTORY_CODES: Final = frozenset({"sender.unknown-office", "sender.not-of-system"})


def load_link(engine: sa.Engine, system_id: str) -> PeerRecord:
    """Read a link's current record from the database."""
    with transaction(engine) as connection:
        return next(p for p in select_peers(connection) if p.system_id == system_id)


def load_office_list_state(engine: sa.Engine, system_id: str) -> OfficeListState:
    """Read the result of a link's last synchronisation from the database."""
    return get_office_list_state(load_link(engine, system_id))


def list_waiting_times(engine: sa.Engine, system_id: str) -> list[datetime]:
    """Return since when packages are held or refused for a reason that a newer list may settle."""
    with transaction(engine) as connection:
        held = select_held_items(connection, system_id)
        times = [item.since for item in held if item.refusal.code in _DIRECTORY_CODES]
        return list(filter(None, (*times, find_latest_refusal_time(connection, system_id))))


def record_office_list_failure(
    engine: sa.Engine, system_id: str, why: str, now: datetime, key: str = ""
) -> None:
    """Record that the list could not be read or was not applied."""
    last = load_office_list_state(engine, system_id)
    with transaction(engine) as connection:
        state = msgspec.structs.replace(last, tried_at=now, failure=why[:500], failed_key=key)
        save_office_list_state(connection, system_id, state)


def request_office_list(engine: sa.Engine, system_id: str, *, accept_short: bool) -> None:
    """Make the link synchronise the list in its next round."""
    last = load_office_list_state(engine, system_id)
    state = msgspec.structs.replace(
        last, tried_at=None, offices=0 if accept_short else last.offices
    )
    with transaction(engine) as connection:
        save_office_list_state(connection, system_id, state)


def apply_office_list(
    engine: sa.Engine,
    system_id: str,
    listed: Sequence[ListedOffice],
    *,
    by: str,
    clock: Callable[[], datetime],
    accept_short: bool = False,
    two_persons: Collection[str] = (),
) -> OfficeListState:
    """Bring a list into the directory in several changes. The next run completes a partial one.

    If ``two_persons`` protects assignments, the link takes over only the offices that had no system
    when it was added, because its approver has seen no others.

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
        is_limited = requires_approval(["system assign"], two_persons)
        later_ids = select_offices_freed_after(connection, system_id) if is_limited else frozenset()
    context = OfficeListContext.build(directory, rows, system_id=system_id, groups=groups, now=now)
    context = replace(context, unapproved_ids=later_ids)
    added, changed, differences = _apply_rows(engine, rows, context, by=by, clock=clock)
    t = to_micros(now)
    linked = (r for r in directory.iter_records() if r.actings and context.is_outside(r, t))
    differences += [
        OfficeDifference(code, DifferenceReason.NOT_LISTED)
        for code in list_unknown_codes(linked, context.listed, now)
    ]
    examples: dict[str, list[str]] = {}
    for code, reason in sorted(set(differences)):
        examples.setdefault(reason.value, []).append(code)
    state = OfficeListState(
        tried_at=now,
        synced_at=now,
        offices=len(rows),
        added=added,
        changed=changed,
        unknown=tuple(list_unknown_codes(context.local, context.listed, now)),
        unapplied=tuple(
            UnappliedDifferences(
                reason=reason, count=len(codes), codes=tuple(codes[:MAX_REPORTED_CODES])
            )
            for reason, codes in sorted(examples.items())
        ),
    )
    with transaction(engine) as connection:
        save_office_list_state(connection, system_id, state)
        save_listed_codes(connection, system_id, list_codes(listed))
    return state


def _apply_rows(
    engine: sa.Engine,
    rows: Sequence[ListedOffice],
    context: OfficeListContext,
    *,
    by: str,
    clock: Callable[[], datetime],
) -> tuple[int, int, list[OfficeDifference]]:
    """Return the numbers of added and changed offices, and the differences that remain."""
    added, changed = 0, set[str]()
    remaining: dict[ListedOffice, Sequence[OfficeDifference]] = {}
    while rows:
        has_changed = False
        for start in range(0, len(rows), OFFICES_PER_CHANGE):
            plan = partial(
                plan_listed_offices, rows=rows[start : start + OFFICES_PER_CHANGE], context=context
            )
            done, _ = update_directory(engine, plan, kind="import", by=by, at=clock())
            added, has_changed = added + done.added, has_changed or bool(done.change)
            changed |= done.changed_codes
            remaining |= done.differences
        # A later row may have removed an obstacle, for example by moving an office out of the way.
        rows = list(remaining) if has_changed else []
        remaining = {} if rows else remaining
    return added, len(changed), [each for found in remaining.values() for each in found]
