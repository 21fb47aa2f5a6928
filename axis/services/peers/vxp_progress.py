"""Record what the sent list of a VXP link reports about the packages that were handed over."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.causes import FAILED_LINK_CAUSES, LinkCause
from axis.delivery.link_outcomes import apply_link_report, is_only_reported
from axis.delivery.moves import follow_unwanted_copy
from axis.delivery.states import OPEN_STATES
from axis.delivery.values import Delivery, Package
from axis.directory.codes import list_code_spellings
from axis.ledger.entry import EntrySealer
from axis.services.documents.events import load_documents, save_link_event
from axis.services.packages.peer_headers import DOC_ID_PREFIX
from axis.services.peers.vxp_moves import (
    LISTING_DELAY,
    check_local_copies,
    list_outside_deliveries,
    list_returned_codes,
    select_listed,
)
from axis.store.deliveries import find_deliveries_with_bodies
from axis.store.directory import load_latest_directory
from axis.store.documents import LoadDepth, LoadScope
from axis.store.engine import transaction
from axis.store.packages import find_packages
from axis.store.peers import ForwardedDelivery, mark_deliveries_polled, save_forwarded_deliveries
from axis.store.vxp_links import select_send_records

_MAX_POLL_INTERVAL: Final = timedelta(hours=1)
#: A reported outcome is polled for this long, at growing intervals, because it may be corrected.
_CORRECTION_PERIOD: Final = timedelta(days=7)
_MIN_RECHECK_INTERVAL: Final = timedelta(minutes=1)

#: An outcome in the sent list, with the other axis's description.
LinkReport = tuple[LinkCause, str]


def describe_forwarded(engine: sa.Engine, forwarded: ForwardedDelivery) -> tuple[str, str | None]:
    """Return the DocId and the message type of a forwarded delivery's package."""
    with transaction(engine) as connection:
        (found,) = find_deliveries_with_bodies(connection, [forwarded.delivery_id]).values()
        (package,) = find_packages(connection, [found.delivery.package_id]).values()
    return forwarded.entry.removeprefix(DOC_ID_PREFIX), package.kind


def record_reported_states(
    engine: sa.Engine,
    sealer: EntrySealer,
    forwarded: Sequence[ForwardedDelivery],
    states: Mapping[str, LinkReport],
    *,
    now: datetime,
) -> int:
    """Apply the rows of one upload, given by code, and count the deliveries that change.

    The code "" stands for all recipients. A recipient without a row was missed, unless a row has a
    code that may be its own. It is not sent again, because that would only duplicate the package.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    first, age = forwarded[0], now - forwarded[0].accepted_at
    with transaction(engine) as connection:
        (found,) = find_deliveries_with_bodies(connection, [first.delivery_id]).values()
        package_id, directory = found.delivery.package_id, load_latest_directory(connection)
        scope = LoadScope(depth=LoadDepth.RECIPIENTS)
        documents = load_documents(connection, sealer, [package_id], scope)
        offices = {code: o.office_id for code in states if (o := directory.find(code, now))}
        by_key = {offices[code]: states[code] for code in offices} | dict(states)
        package = documents.packages[package_id]
        siblings = documents.list_deliveries([package])
        keys = {key for delivery in siblings for key in _list_keys(delivery)}
        is_complete = bool(states) and all(c in keys or offices.get(c) in keys for c in states)
        is_missed = is_complete and age >= LISTING_DELAY
        absent = states.get("") or (LinkCause.MISSED if is_missed else None, "")
        uploads = select_send_records(connection, first.system_id, package_ids=[package_id])
        sent_at = min([first.accepted_at, *(upload.started_at for upload in uploads)])
        # The sent list also shows the link's own confirmation of a copy that has come back.
        returned = [c for upload in uploads for c in list_returned_codes(connection, upload) or ()]
        confirmed = select_listed(directory, siblings, returned, now) if returned else ()
        taken = {delivery.id for delivery in confirmed}
        copies = [
            replace(first, delivery_id=delivery.id)
            for delivery in list_outside_deliveries(connection, siblings, first.system_id, sent_at)
            if delivery.id not in taken and not by_key.keys().isdisjoint(_list_keys(delivery))
            if follow_unwanted_copy(documents, delivery, first.system_id, sent_at, now)
        ]
        rows = {code: cause for code, (cause, _) in states.items() if code}
        awaits_copies = any(
            check_local_copies(connection, documents, upload, rows, now)
            for upload in uploads
            if not upload.is_checked
        )
        changed, polls = 0, defaultdict[datetime | None, list[UUID]](list)
        for item in (*forwarded, *copies):
            before = documents.get_delivery(item.delivery_id)
            cause, why = next(filter(None, map(by_key.get, _list_keys(before))), absent)
            if is_ours := before.system_id == item.system_id:
                apply_link_report(documents, before, cause, now, why)
            after = documents.get_delivery(item.delivery_id)
            wait = _compute_poll_interval(after, package, age) if is_ours else None
            wait = min(age, _MAX_POLL_INTERVAL) if awaits_copies and item is first else wait
            polls[None if wait is None else now + wait].append(after.id)
            changed += after != before
        save_link_event(connection, documents, now)
        if copies:
            save_forwarded_deliveries(connection, copies)
        for again, ids in polls.items():
            mark_deliveries_polled(connection, ids, at=now, again=again)
    return changed


def _compute_poll_interval(
    delivery: Delivery, package: Package, age: timedelta
) -> timedelta | None:
    """Return when to ask again. The report about a document may be corrected later."""
    if delivery.state in OPEN_STATES:
        return min(age, _MAX_POLL_INTERVAL)
    may_change = delivery.held_reason in FAILED_LINK_CAUSES or (
        is_only_reported(delivery) and package.status_code is None
    )
    return max(3 * age, _MIN_RECHECK_INTERVAL) if may_change and age < _CORRECTION_PERIOD else None


def _list_keys(delivery: Delivery) -> tuple[str, ...]:
    return delivery.address, *list_code_spellings(delivery.address), delivery.office_id
