"""Account for the packages that are under way on a VXP link while an office moves.

An office's assignment here and its registration at the national axis change at different times, in
either order. Only the lists of that axis show which system it gives a package to.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis.delivery.causes import DUPLICATE_CAUSE, UNWANTED_COPY_CAUSE, LinkCause
from axis.delivery.document_set import DocumentSet
from axis.delivery.link_outcomes import record_link_note
from axis.delivery.moves import take_over_delivery
from axis.delivery.rerouting import find_current_route
from axis.delivery.values import Delivery
from axis.directory.codes import list_code_spellings
from axis.directory.moves import (
    REGISTRATION_PERIOD,
    find_last_time_outside,
    is_outside_office,
    list_code_keys,
)
from axis.directory.snapshot import Directory
from axis.ledger.entry import EntrySealer
from axis.services.documents.events import load_documents, save_link_event
from axis.store.deliveries import list_package_deliveries
from axis.store.directory import load_latest_directory
from axis.store.ledger import list_package_entries
from axis.store.packages import find_packages
from axis.store.peers import select_peers
from axis.store.routing import load_routing_facts
from axis.store.vxp_links import SendRecord, find_first_upload_time, mark_upload_checked
from axis.store.vxp_received import (
    ReceivedItem,
    has_received_for,
    select_items_by_meaning,
)

#: The other axis may need this long to list all recipients of a package.
LISTING_DELAY: Final = timedelta(seconds=30)
#: A local office's copy that has not come back after this long goes to another system.
_RETURN_PATIENCE: Final = timedelta(hours=1)
_TIME_RESOLUTION: Final = timedelta(seconds=1)  #: of the other axis's lists


def find_former_office(connection: sa.Connection, item: ReceivedItem, now: datetime) -> str | None:
    """Return the id of a download's sender, if it is local but has sent it before its move.

    Its former system can send until the national axis has shown the new registration. An office
    that has never been assigned to the link has moved when the link was added.
    """
    directory = load_latest_directory(connection)
    office, sent_at = directory.find(item.sender, now), item.created_at or now
    if office is None or not (system := directory.get_office_system(office.office_id, now)):
        return None
    if directory.is_peer(system.system_id):
        return None
    moved_at = find_last_time_outside(directory, [office.office_id], [item.system_id], now)
    if moved_at is None:
        added = (p.added_at for p in select_peers(connection) if p.system_id == item.system_id)
        return office.office_id if any(sent_at + _TIME_RESOLUTION <= at for at in added) else None
    if sent_at <= moved_at:
        return office.office_id
    link_id, codes = item.system_id, list_code_spellings(item.sender)
    uploaded_at = find_first_upload_time(
        connection, link_id, office.office_id, moved_at, is_certain=True
    )
    is_registered = sent_at > min(moved_at + REGISTRATION_PERIOD, uploaded_at or sent_at)
    if is_registered or has_received_for(connection, link_id, codes, moved_at, sent_at):
        return None
    return office.office_id


def select_listed(
    directory: Directory, deliveries: Sequence[Delivery], codes: Collection[str], now: datetime
) -> list[Delivery]:
    """Return the deliveries that some codes of the other axis stand for. No code means all."""
    keys = list_code_keys(directory, codes, now)
    return [
        delivery
        for delivery in deliveries
        if not codes
        or delivery.office_id in keys
        or not keys.isdisjoint(list_code_keys(directory, [delivery.address], now))
    ]


def list_outside_deliveries(
    connection: sa.Connection, deliveries: Sequence[Delivery], link_id: str, at: datetime
) -> list[Delivery]:
    """Return the deliveries of a link, and those that its offices got before they moved back."""
    directory = load_latest_directory(connection)
    return [
        delivery
        for delivery in deliveries
        if delivery.system_id == link_id or directory.can_act_for(link_id, delivery.office_id, at)
    ]


def take_over_returned_package(
    connection: sa.Connection, sealer: EntrySealer, item: ReceivedItem, now: datetime
) -> None:
    """Deliver our own package to the listed offices that have moved here since it was uploaded."""
    directory = load_latest_directory(connection)
    linked = [
        delivery
        for delivery in list_package_deliveries(connection, [item.package_id])
        if delivery.system_id == item.system_id
    ]
    if not (listed := select_listed(directory, linked, item.recipients, now)):
        return
    documents = load_documents(connection, sealer, [item.package_id])
    facts = load_routing_facts(connection, listed)[item.package_id]
    for before in (documents.get_delivery(delivery.id) for delivery in listed):
        route = find_current_route(before, directory, now, facts)
        is_local = not is_outside_office(directory, route.delivery.office_id, now)
        if is_local and before.system_id == item.system_id and not documents.purged:
            after = take_over_delivery(documents, before, route, now)
            if after.status_code and after.system_id != item.system_id:
                record_link_note(documents, after, DUPLICATE_CAUSE, now)
    save_link_event(connection, documents, now, screened=[delivery.id for delivery in listed])


def record_second_copies(
    connection: sa.Connection,
    sealer: EntrySealer,
    items: Sequence[ReceivedItem],
    doubtful: Collection[str],
    now: datetime,
) -> None:
    """Record the offices whose other system may have fetched a package before it was confirmed.

    These are the offices that have moved back, and all offices of the ``doubtful`` ids.
    """
    directory = load_latest_directory(connection)
    for item in items:
        outside = list_code_keys(directory, item.recipients, now)
        outside = {key for key in outside if is_outside_office(directory, key, now)}
        is_known = find_packages(connection, [item.package_id]) if outside else None
        if not (is_known or item.doc_id in doubtful):
            continue
        documents = load_documents(connection, sealer, [item.package_id])
        deliveries = documents.list_deliveries([documents.packages[item.package_id]])
        for delivery in select_listed(directory, deliveries, item.recipients, now):
            has_left = delivery.office_id in outside and delivery.fetched_at is not None
            is_local = delivery.system_id != item.system_id
            is_at_risk = is_local and (has_left or item.doc_id in doubtful)
            # A national package is handed back, although its office may have fetched it there.
            is_national = documents.packages[item.package_id].system_id == item.system_id
            is_at_risk |= is_national and delivery.office_id in outside
            if is_at_risk and not has_copy_note(connection, delivery):
                record_link_note(documents, delivery, DUPLICATE_CAUSE, now)
        save_link_event(connection, documents, now)


def has_copy_note(connection: sa.Connection, delivery: Delivery) -> bool:
    """Return whether a delivery's last ledger entry records a possible extra copy."""
    return any(
        json.loads(entry.leaf).get("reason") in {DUPLICATE_CAUSE, UNWANTED_COPY_CAUSE}
        for entry in list_package_entries(connection, [delivery.package_id])
        if entry.entry_id == delivery.last_entry
    )


def list_returned_codes(connection: sa.Connection, upload: SendRecord) -> list[str] | None:
    """Return the codes for which an upload has come back and is not held, or None for all."""
    keys = list(filter(None, (upload.digest, upload.meaning)))
    items = [
        item
        for item in select_items_by_meaning(connection, upload.system_id, keys)
        if item.refusal is None and item.seen_at >= upload.started_at
    ]
    if any(not item.recipients for item in items):
        return None
    return [code for item in items for code in item.recipients]


def check_local_copies(
    connection: sa.Connection,
    documents: DocumentSet,
    upload: SendRecord,
    rows: Mapping[str, LinkCause],
    now: datetime,
    *,
    is_final: bool = False,
) -> bool:
    """Record the local offices that get an upload through another system as well.

    ``rows`` is the upload's sent list, by code. Return whether that must be read again. With
    ``is_final``, every copy that has not come back is recorded now.
    """
    directory, age = load_latest_directory(connection), now - upload.started_at
    local = [
        delivery
        for delivery in documents.list_deliveries([documents.packages[upload.package_id]])
        if not directory.is_peer(delivery.system_id) and not delivery.carried_by
        if not is_outside_office(directory, delivery.office_id, upload.started_at)
    ]

    def select(codes: Collection[str]) -> set[Delivery]:
        return set(select_listed(directory, local, codes, now)) if codes else set()

    def is_moving(delivery: Delivery) -> bool:
        at = find_last_time_outside(directory, [delivery.office_id], [upload.system_id], now)
        return at is not None and upload.started_at <= at + REGISTRATION_PERIOD

    returned = list_returned_codes(connection, upload) if local else None
    absent = set() if returned is None else set(local) - select(returned)
    absent &= select(rows) if rows else absent
    certain = select([code for code, cause in rows.items() if cause is LinkCause.REPORTED])
    certain |= {delivery for delivery in absent if age >= LISTING_DELAY and is_moving(delivery)}
    if absent - certain and age < _RETURN_PATIENCE and not is_final:
        return True
    for delivery in (delivery for delivery in local if delivery in absent):
        record_link_note(documents, delivery, DUPLICATE_CAUSE, now)
    if local:
        mark_upload_checked(connection, upload)
    return False
