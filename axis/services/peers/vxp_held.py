"""Keep the incoming packages of a VXP link that have not reached their offices.

Only an operator gives a package up, because its sender cannot see this axis and ``fail`` is
final. All functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from datetime import datetime
from functools import partial

import sqlalchemy as sa

from axis.delivery.model.values import Package
from axis.delivery.national.downloads import (
    observe_download,
    record_problem,
    refuse_download,
    retry_download,
)
from axis.delivery.national.records import HeldItem, HeldState, LinkDownload, ListedItem
from axis.errors import AxisError, Refusal
from axis.services.peers.vxp_downloads import load_downloads, save_downloads, write_downloads
from axis.services.search.unrouted import describe_remedy, list_unrouted_packages
from axis.settings import Settings
from axis.store.engine import transaction
from axis.store.packages import find_packages
from axis.store.vxp_links import delete_held_items, select_held_items

__all__ = ["HeldItem", "HeldState", "describe_remedy"]


def list_held_items(
    engine: sa.Engine, system_id: str | None = None, *, with_refused: bool = False
) -> list[HeldItem]:
    """Return the incoming packages that have not reached their offices, oldest first."""
    with transaction(engine) as connection:
        return select_held_items(connection, system_id, with_refused=with_refused)


def require_held_item(engine: sa.Engine, system_id: str, doc_id: str) -> HeldItem:
    """Return a held or refused package.

    Raises:
        AxisError: ``peer.not-held``: the link has none with this id.
    """
    for item in list_held_items(engine, system_id, with_refused=True):
        if item.doc_id == doc_id:
            return item
    raise AxisError("peer.not-held", system_id=system_id, doc_id=doc_id)


def hold_item(
    engine: sa.Engine,
    system_id: str,
    item: ListedItem,
    refusal: Refusal,
    before: HeldItem | None,
    *,
    now: datetime,
    digest: bytes | None = None,
    is_listed: bool = True,
    settings: Settings | None = None,
) -> None:
    """Record why a package is left unconfirmed, its stored bytes, and when to try it again.

    This function is part of the released API. The link uses :func:`save_downloads`.
    """
    new = LinkDownload(system_id=system_id, doc_id=item.doc_id, sender=item.sender, held=before)
    kept = digest or (before.digest if before else None)
    download = replace(observe_download(new, item), kept=kept, is_listed=is_listed)
    with transaction(engine) as connection:
        held = [record_problem(download, refusal)]
        saved = write_downloads(connection, held, now, stored={}, is_tried=True)
    if settings:
        save_downloads(engine, settings, saved, now)


def forget_held_items(engine: sa.Engine, system_id: str, doc_ids: Sequence[str]) -> None:
    """Forget packages that have been accepted."""
    if doc_ids:
        with transaction(engine) as connection:
            delete_held_items(connection, system_id, doc_ids)


def schedule_retry(engine: sa.Engine, items: Sequence[HeldItem], now: datetime) -> None:
    """Make the link submit packages again in its next round, as if their senders had done so."""
    _change_items(engine, items, retry_download, now)


def record_refusal(
    engine: sa.Engine, item: HeldItem, now: datetime, *, is_reported: bool = True
) -> None:
    """Record that an operator has given a package up. It can still be tried again."""
    _change_items(engine, [item], partial(refuse_download, is_reported=is_reported), now)


def _change_items(
    engine: sa.Engine,
    items: Sequence[HeldItem],
    change: Callable[[LinkDownload, datetime], LinkDownload],
    now: datetime,
) -> None:
    with transaction(engine) as connection:
        for system_id in sorted({item.system_id for item in items}):
            ids = [item.doc_id for item in items if item.system_id == system_id]
            stored = load_downloads(connection, system_id, ids)
            changed = [change(download, now) for download in stored.values()]
            write_downloads(connection, changed, now, stored=stored)


def list_held_with_packages(
    engine: sa.Engine,
    settings: Settings,
    system_id: str | None = None,
    *,
    with_refused: bool = False,
) -> list[tuple[HeldItem, Package | None]]:
    """Return the held items, each with its package's header if that is known."""
    items = list_held_items(engine, system_id, with_refused=with_refused)
    unrouted = list_unrouted_packages(engine, settings, is_brief=True) if items else []
    known = {each.package.id: each.package for each in unrouted}
    with transaction(engine) as connection:
        known |= find_packages(connection, {item.package_id for item in items if item.package_id})
    return [(item, known.get(item.package_id) if item.package_id else None) for item in items]
