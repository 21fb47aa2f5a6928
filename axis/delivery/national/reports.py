"""Apply what the other axis's lists show about an upload to the deliveries of its package."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Final, NamedTuple
from uuid import UUID

from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.values import Delivery, Package
from axis.delivery.national.copies import PackageRoutes, name_extra_copy
from axis.delivery.national.doubts import NO_COPY_DOUBTS, OVERTAKEN_DOUBT
from axis.delivery.national.moves import follow_unwanted_copy
from axis.delivery.national.outcomes import apply_link_report, is_only_reported, record_link_note
from axis.delivery.national.records import OfficeCopy, SendRecord
from axis.delivery.national.uploads import list_outside_deliveries, list_taken_codes
from axis.delivery.transport.causes import FAILED_LINK_CAUSES, LinkCause
from axis.delivery.transport.states import OPEN_STATES
from axis.directory.codes import list_code_spellings
from axis.directory.moves import is_moving, is_outside_office

#: The other axis may need this long to list all recipients of a package.
LISTING_DELAY: Final = timedelta(seconds=30)
#: A local office's copy that has not come back after this long goes to another system.
_RETURN_PATIENCE: Final = timedelta(hours=1)
_MAX_POLL_INTERVAL: Final = timedelta(hours=1)
#: A reported outcome is polled for this long, at growing intervals, because it may be corrected.
_CORRECTION_PERIOD: Final = timedelta(days=7)
_MIN_RECHECK_INTERVAL: Final = timedelta(minutes=1)

#: An outcome in the sent list, with the other axis's description.
LinkReport = tuple[LinkCause, str]


class PolledUpload(NamedTuple):
    """An upload, and what is known about it."""

    link_id: str
    delivery_ids: Sequence[UUID]
    sent_at: datetime
    accepted_at: datetime
    rows: Mapping[str, LinkReport]  #: its sent list by code, where "" stands for all recipients
    returned: Sequence[OfficeCopy]  #: its copies in the received list


def apply_sent_list(
    documents: DocumentSet, routes: PackageRoutes, upload: PolledUpload
) -> dict[UUID, datetime | None]:
    """Apply the rows of one upload, and return when to ask again about each delivery.

    A recipient without a row was missed, unless a row has a code that may be its own. It is not
    sent again, because that would only duplicate the package.
    """
    now, rows, link_id = routes.now, upload.rows, upload.link_id
    offices = {code: o.office_id for code in rows if (o := routes.directory.find(code, now))}
    by_key = {offices[code]: rows[code] for code in offices} | dict(rows)
    keys, age = {key for d in routes.deliveries for key in _list_keys(d)}, now - upload.accepted_at
    is_complete = bool(rows) and all(code in keys or offices.get(code) in keys for code in rows)
    is_missed = is_complete and age >= LISTING_DELAY
    absent = rows.get("") or (LinkCause.MISSED if is_missed else None, "")
    # The sent list also shows the link's own confirmation of a copy that has come back.
    taken = {d.id for d in routes.select(*filter(None, list_taken_codes(upload.returned)))}
    unwanted = [
        delivery.id
        for delivery in list_outside_deliveries(routes, link_id, upload.sent_at)
        if delivery.id not in taken and not by_key.keys().isdisjoint(_list_keys(delivery))
        if follow_unwanted_copy(documents, delivery, link_id, upload.sent_at, now)
    ]
    polls: dict[UUID, datetime | None] = dict.fromkeys((*upload.delivery_ids, *unwanted))
    for delivery in map(documents.get_delivery, polls):
        if delivery.system_id == link_id:
            cause, why = next(filter(None, map(by_key.get, _list_keys(delivery))), absent)
            if delivery.doubt in NO_COPY_DOUBTS and _may_be_overtaken(documents, delivery):
                record_link_note(documents, delivery, OVERTAKEN_DOUBT, now)
            apply_link_report(documents, documents.get_delivery(delivery.id), cause, now, why)
            package = documents.packages[delivery.package_id]
            wait = _compute_poll_interval(documents.get_delivery(delivery.id), package, age)
            polls[delivery.id] = None if wait is None else now + wait
    return polls


def _may_be_overtaken(documents: DocumentSet, delivery: Delivery) -> bool:
    """Return whether an office has fetched a change here while the package was under way."""
    changes = (request.package_id for request in documents.list_requests_about(delivery))
    return any(
        notice.system_id != delivery.system_id
        and notice.fetched_at is not None
        and (delivery.held_reason != LinkCause.REPORTED)
        for notice in filter(
            None, (documents.find_delivery_to(k, delivery.address) for k in changes)
        )
    )


def _compute_poll_interval(
    delivery: Delivery, package: Package, age: timedelta
) -> timedelta | None:
    """Return when to ask again. The report about a document may be corrected later."""
    if delivery.state in OPEN_STATES:
        # A recipient that the list lacks counts as missed from LISTING_DELAY on.
        return min(age, LISTING_DELAY - age if age < LISTING_DELAY else _MAX_POLL_INTERVAL)
    may_change = delivery.held_reason in {*FAILED_LINK_CAUSES, "given-up", "by-operator"} or (
        is_only_reported(delivery) and package.status_code is None
    )
    return max(3 * age, _MIN_RECHECK_INTERVAL) if may_change and age < _CORRECTION_PERIOD else None


def _list_keys(delivery: Delivery) -> tuple[str, ...]:
    return delivery.address, *list_code_spellings(delivery.address), delivery.office_id


def judge_local_copies(
    routes: PackageRoutes,
    upload: SendRecord,
    returned: Iterable[OfficeCopy],
    rows: Mapping[str, LinkReport],
    *,
    is_final: bool,
) -> dict[UUID, str] | None:
    """Return the doubts about the local offices whose copies of an upload have not come back.

    The result is None if one may still come. A copy that has come back has a state of its own.
    """
    directory, at, now = routes.directory, upload.started_at, routes.now
    is_listed = now - at >= LISTING_DELAY and not upload.is_uncertain
    seen = routes.select_ids(c.code for c in returned)
    reached = routes.select_ids(rows if rows and is_listed else [""])
    absent = [
        delivery
        for delivery in routes.deliveries
        if delivery.id in reached and delivery.id not in seen and not delivery.carried_by
        if not (directory.is_peer(delivery.system_id) and delivery.fetched_at)
        if not is_outside_office(directory, delivery.office_id, at)
    ]
    fetched = routes.select_ids(
        code for code, (cause, _) in rows.items() if cause is LinkCause.REPORTED
    )
    is_certain = all(
        d.id in fetched
        or (is_listed and is_moving(directory, d.office_id, upload.system_id, at, now))
        for d in absent
    )
    if not (is_certain or is_final or now - at >= _RETURN_PATIENCE):
        return None
    return {delivery.id: name_extra_copy(delivery) for delivery in absent}
