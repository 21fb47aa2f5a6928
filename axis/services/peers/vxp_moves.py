"""Account for the packages that are under way on a VXP link while an office moves."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime

import sqlalchemy as sa

from axis.delivery.national.holding import restore_download
from axis.delivery.national.moves import take_over_deliveries
from axis.delivery.national.records import OfficeCopy, ReceivedItem, SendRecord
from axis.delivery.national.reports import LISTING_DELAY, LinkReport, judge_local_copies
from axis.delivery.national.submissions import is_sent_before_move
from axis.directory.codes import list_code_spellings
from axis.directory.moves import find_last_time_outside
from axis.ledger.entry import EntrySealer
from axis.services.documents.events import load_documents, save_link_event
from axis.services.installation.resources import open_sealer
from axis.services.peers.vxp_downloads import load_routes, record_doubts
from axis.settings import Settings
from axis.store.directory import load_latest_directory
from axis.store.engine import transaction
from axis.store.peers import select_peers
from axis.store.routing import load_routing_facts
from axis.store.vxp_links import (
    find_first_upload_time,
    mark_upload_checked,
    select_unchecked_uploads,
)
from axis.store.vxp_received import has_received_for, select_items_by_package


def find_former_office(connection: sa.Connection, item: ReceivedItem, now: datetime) -> str | None:
    """Return the id of a download's sender, if it is local but has sent it before its move."""
    directory, link_id = load_latest_directory(connection), item.system_id
    office, sent_at = directory.find(item.sender, now), item.created_at or now
    system = directory.get_office_system(office.office_id, now) if office else None
    if office is None or system is None or directory.is_peer(system.system_id):
        return None
    key, is_registered = office.office_id, False
    if moved_at := find_last_time_outside(directory, [key], [link_id], now):
        uploaded_at = find_first_upload_time(connection, link_id, key, moved_at, is_certain=True)
        is_registered = (uploaded_at or sent_at) < sent_at or has_received_for(
            connection, link_id, list_code_spellings(item.sender), moved_at, sent_at
        )
    linked_at = next(p.added_at for p in select_peers(connection) if p.system_id == link_id)
    is_earlier = is_sent_before_move(
        sent_at, moved_at=moved_at, linked_at=linked_at, is_registered=is_registered
    )
    return key if is_earlier else None


def take_over_returned_package(
    connection: sa.Connection, sealer: EntrySealer, item: ReceivedItem, now: datetime
) -> None:
    """Deliver our own package to the listed offices that have moved here since it was uploaded."""
    routes = load_routes(connection, item.package_id, now)
    if listed := [d for d in routes.select(*item.recipients) if d.system_id == item.system_id]:
        documents = load_documents(connection, sealer, [item.package_id])
        facts, ids = load_routing_facts(connection, listed)[item.package_id], [d.id for d in listed]
        take_over_deliveries(documents, ids, routes.directory, facts, now)
        save_link_event(connection, documents, now, screened=ids)


def list_returned_copies(
    connection: sa.Connection, upload: SendRecord, *, of_all_attempts: bool = False
) -> list[OfficeCopy]:
    """Return the copies of a package that the link has been offered since an upload began."""
    items = select_items_by_package(connection, upload.system_id, [upload.package_id])
    later = (item for item in items if of_all_attempts or item.seen_at >= upload.started_at)
    return [copy for item in later for copy in restore_download(item, None).copies]


def check_local_copies(
    connection: sa.Connection,
    sealer: EntrySealer,
    upload: SendRecord,
    rows: Mapping[str, LinkReport],
    now: datetime,
    *,
    is_final: bool = False,
) -> None:
    """Record the local offices that may get an upload through another system as well.

    ``rows`` is its sent list, if known. With ``is_final``, no copy is awaited any longer.
    """
    routes, returned = (
        load_routes(connection, upload.package_id, now),
        list_returned_copies(connection, upload),
    )
    if (
        doubts := judge_local_copies(routes, upload, returned, rows, is_final=is_final)
    ) is not None:
        record_doubts(connection, sealer, doubts, now)
        mark_upload_checked(connection, upload)


def check_uploads(
    engine: sa.Engine, settings: Settings, system_id: str, listed_at: datetime
) -> None:
    """Check the uploads whose copies for local offices should have been in a received list."""
    with transaction(engine) as connection:
        uploads = select_unchecked_uploads(connection, system_id, listed_at - LISTING_DELAY)
    for upload in uploads:
        with transaction(engine) as connection:
            check_local_copies(connection, open_sealer(settings), upload, {}, listed_at)
