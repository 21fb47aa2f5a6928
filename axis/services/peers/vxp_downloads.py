"""Load, review and save the state of the ids that a VXP link has been offered.

All functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

import random
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.values import Delivery
from axis.delivery.national.copies import PackageRoutes
from axis.delivery.national.downloads import (
    is_unreported_failure,
    observe_download,
    review_downloads,
    sort_downloads,
)
from axis.delivery.national.holding import build_held_item, build_record, restore_download
from axis.delivery.national.outcomes import record_link_note
from axis.delivery.national.records import HeldItem, HeldState, LinkDownload, ListedItem
from axis.ledger.entry import EntrySealer
from axis.services.installation.resources import open_sealer
from axis.services.search.unrouted import read_package_header
from axis.settings import Settings
from axis.store.deliveries import list_package_deliveries, lock_deliveries
from axis.store.delivery_changes import save_changes
from axis.store.delivery_filter import DeliveryFilter, FailureScope
from axis.store.delivery_search import select_deliveries
from axis.store.directory import load_latest_directory
from axis.store.engine import transaction
from axis.store.packages import find_packages
from axis.store.vxp_links import (
    delete_held_items,
    lock_held_items,
    save_held_item,
    select_held_items,
)
from axis.store.vxp_received import (
    find_received_items,
    save_received_items,
    select_items_by_package,
    select_watched_items,
)


def review_link(
    engine: sa.Engine,
    settings: Settings,
    system_id: str,
    listed: Sequence[ListedItem] | None,
    now: datetime,
) -> list[LinkDownload]:
    """Bring every id that may need attention up to date, and return them, oldest first.

    ``listed`` is the complete received list, or None if it could not be read.
    """
    items = {item.doc_id: item for item in listed or ()}
    with transaction(engine) as connection:
        known = _load_active_downloads(connection, system_id, items)
        downloads = {key: each for key, each in known.items() if key not in items}
        for key, item in items.items():
            new = LinkDownload(system_id=system_id, doc_id=key, sender=item.sender)
            downloads[key] = known.get(key, new)
        if listed is not None:
            downloads = {k: observe_download(each, items.get(k)) for k, each in downloads.items()}
        groups: dict[UUID | None, list[LinkDownload]] = defaultdict(list)
        for each in map(downloads.__getitem__, known):
            groups[each.record.package_id if each.record else None].append(each)
        doubts: dict[UUID, str] = {}
        for package_id, routes in load_package_routes(connection, groups, now).items():
            failed = _list_open_failures(connection, routes, system_id)
            reviewed, found = review_downloads(groups[package_id], replace(routes, failed=failed))
            downloads |= {each.doc_id: each for each in reviewed}
            doubts |= found
        if doubts:
            record_doubts(connection, open_sealer(settings), doubts, now)
        return sort_downloads(write_downloads(connection, downloads.values(), now, stored=known))


def _load_active_downloads(
    connection: sa.Connection, system_id: str, listed: Iterable[str]
) -> dict[str, LinkDownload]:
    """Return the listed, held and watched ids, with all other ids of their packages."""
    ids = {*listed, *(item.doc_id for item in select_held_items(connection, system_id))}
    active = select_watched_items(connection, system_id)
    active += find_received_items(connection, system_id, ids).values()
    packages = {record.package_id for record in active}
    ids |= {record.doc_id for record in select_items_by_package(connection, system_id, packages)}
    return load_downloads(connection, system_id, ids)


def load_downloads(
    connection: sa.Connection, system_id: str, doc_ids: Collection[str]
) -> dict[str, LinkDownload]:
    """Return the known ones among some ids, in the order in which they were first read."""
    held = lock_held_items(connection, system_id, doc_ids)
    records = find_received_items(connection, system_id, doc_ids)
    return {key: restore_download(records.get(key), held.get(key)) for key in (*records, *held)}


def load_package_routes(
    connection: sa.Connection, package_ids: Collection[UUID | None], now: datetime
) -> dict[UUID | None, PackageRoutes]:
    """Return what has become of each package, which may have no verdict."""
    if not package_ids:
        return {}
    directory = load_latest_directory(connection)
    packages = find_packages(connection, set(filter(None, package_ids)))
    deliveries: dict[UUID | None, list[Delivery]] = defaultdict(list)
    for delivery in list_package_deliveries(connection, list(packages)):
        deliveries[delivery.package_id].append(delivery)
    return {
        key: PackageRoutes(directory, now, packages.get(key) if key else None, deliveries[key])
        for key in package_ids
    }


def load_routes(connection: sa.Connection, package_id: UUID, now: datetime) -> PackageRoutes:
    """Return what has become of one package."""
    return load_package_routes(connection, [package_id], now)[package_id]


def _list_open_failures(
    connection: sa.Connection, routes: PackageRoutes, link_id: str
) -> set[UUID]:
    """Return the failures of a national package. A local sender sees those of its own."""
    package, deliveries = routes.package, routes.deliveries
    if not (
        package and package.system_id == link_id and any(map(is_unreported_failure, deliveries))
    ):
        return set()
    chosen = DeliveryFilter(package_id=package.id, failures=FailureScope(with_cancelled=True))
    return {m.delivery.id for m in select_deliveries(connection, chosen, limit=len(deliveries))}


def record_doubts(
    connection: sa.Connection, sealer: EntrySealer, doubts: Mapping[UUID, str], now: datetime
) -> None:
    """Record doubts, which are given by delivery."""
    if doubts:
        documents = DocumentSet(sealer)
        for delivery in lock_deliveries(connection, doubts).values():
            record_link_note(documents, delivery, doubts[delivery.id], now)
        save_changes(connection, documents.changes)


def write_downloads(
    connection: sa.Connection,
    downloads: Iterable[LinkDownload],
    now: datetime,
    *,
    stored: Mapping[str, LinkDownload] | None = None,
    is_tried: bool = False,
) -> list[LinkDownload]:
    """Store ids of one link, and return them as stored.

    ``stored`` has the ids as this transaction has loaded them. Without it, an id on which an
    operator has acted since it was loaded is left out. ``is_tried`` postpones the next attempt.
    """
    if stored is None:
        downloads = _select_unchanged(connection, list(downloads))
    saved, records = [], []
    for download in downloads:
        chance = random.random() if is_tried else None  # noqa: S311  spreads retries
        record, held = build_record(download), build_held_item(download, now, chance=chance)
        before = stored.get(download.doc_id) if stored else None
        if record and not (before and before.record == record):
            records.append(record)
        if held and not (before and before.held == held):
            save_held_item(connection, held)
        elif download.held and not held:
            delete_held_items(connection, download.system_id, [download.doc_id])
        saved.append(replace(download, record=record, held=held))
    save_received_items(connection, records)
    return saved


def _select_unchanged(
    connection: sa.Connection, downloads: Sequence[LinkDownload]
) -> list[LinkDownload]:
    def get_version(item: HeldItem | None) -> object:
        return item and (item.state, item.again_at)

    ids = [each.doc_id for each in downloads if each.held]
    current = lock_held_items(connection, downloads[0].system_id, ids) if ids else {}
    return [d for d in downloads if get_version(d.held) == get_version(current.get(d.doc_id))]


def save_downloads(
    engine: sa.Engine,
    settings: Settings,
    downloads: Sequence[LinkDownload],
    now: datetime,
    *,
    is_tried: bool = False,
) -> list[LinkDownload]:
    """Store ids as :func:`write_downloads` does, with the headers by which searches find them."""
    completed = list(downloads)
    for place, download in enumerate(downloads):
        held = download.held
        if held and held.digest and held.header is None and held.state is HeldState.HELD:
            header = read_package_header(engine, settings, held.digest)[0] or None
            completed[place] = replace(download, held=replace(held, header=header))
    with transaction(engine) as connection:
        return write_downloads(connection, completed, now, is_tried=is_tried)
