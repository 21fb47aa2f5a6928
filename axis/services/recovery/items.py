"""Keep the list of what may be missing after a restore."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from datetime import UTC, datetime
from typing import Any, Final
from uuid import NAMESPACE_URL, UUID, uuid4, uuid5

import sqlalchemy as sa

from axis.delivery.transport.operator_actions import ActionRequest
from axis.delivery.transport.states import FINAL_STATES, OperatorAction
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.deliveries.actions import apply_operator_action
from axis.settings import Settings
from axis.store.bodies import open_configured_body_store
from axis.store.deliveries import list_package_deliveries
from axis.store.detached_attachments import select_detached_attachments
from axis.store.directory import find_office_names
from axis.store.engine import open_read_connection, transaction
from axis.store.packages import find_packages
from axis.store.recovery import (
    ItemKind,
    RecoveryItem,
    insert_items,
    save_item,
    select_items,
    select_stored_packages,
)

#: A restore loses the newest content, so a quick scan ends after this many intact packages.
RECENT_PACKAGES: Final = 2000
_BATCH_SIZE: Final = 200


def make_item(kind: ItemKind, system_id: str, log: int | None, subject: str = "") -> RecoveryItem:
    """Return an open item. The same facts always give the same ID."""
    item_id = uuid5(NAMESPACE_URL, f"{kind} {system_id} {log} {subject}")
    return RecoveryItem(item_id, kind.value, system_id, log, subject)


def iter_lost_content(
    engine: sa.Engine, settings: Settings, *, intact: int | None
) -> Iterator[RecoveryItem]:
    """Yield the packages without content, newest first, until ``intact`` in a row have theirs."""
    before, count = None, 0
    while intact is None or count < intact:
        with open_read_connection(engine) as connection:
            rows = select_stored_packages(connection, before=before, limit=_BATCH_SIZE)
        if not rows:
            return
        lost = _select_incomplete(engine, settings, rows)
        yield from (make_item(ItemKind.CONTENT, row.system_id, None, str(row.id)) for row in lost)
        before, count = (rows[-1].decided_at, rows[-1].id), 0 if lost else count + len(rows)


def record_lost_content(engine: sa.Engine, settings: Settings, *, intact: int | None) -> None:
    """Add the packages without content to the list. See :func:`iter_lost_content`."""
    if lost := list(iter_lost_content(engine, settings, intact=intact)):
        with transaction(engine) as connection:
            insert_items(connection, lost)


def list_items(
    engine: sa.Engine,
    settings: Settings,
    *,
    system_id: str | None = None,
    with_closed: bool = False,
) -> list[RecoveryItem]:
    """Return the list, without the content that has been resubmitted or purged since."""
    with open_read_connection(engine) as connection:
        items = select_items(connection, system_id=system_id, with_closed=with_closed)
    missing = set(map(str, find_missing_digests(engine, settings, items)))
    return [i for i in items if i.kind != ItemKind.CONTENT or i.closed_at or i.subject in missing]


def describe_lost_content(
    engine: sa.Engine, items: Sequence[RecoveryItem]
) -> dict[str, dict[str, str | None]]:
    """Return the number and the sender of each package without content, by its item's subject."""
    ids = [UUID(item.subject) for item in items if item.kind == ItemKind.CONTENT]
    with open_read_connection(engine) as connection:
        packages = find_packages(connection, ids)
        codes = {package.sender or "" for package in packages.values()}
        names = find_office_names(connection, codes, at=datetime.now(UTC))
    return {
        str(key): {
            "sign": package.sign or package.document_id,
            "status_code": package.status_code,
            "sender": package.sender,
            "sender_name": names.get(package.sender or ""),
        }
        for key, package in packages.items()
    }


def find_missing_digests(
    engine: sa.Engine, settings: Settings, items: Sequence[RecoveryItem]
) -> dict[UUID, bytes]:
    """Return the digest of each package whose item is open and whose content is still missing."""
    ids = [UUID(i.subject) for i in items if i.kind == ItemKind.CONTENT and not i.closed_at]
    missing: dict[UUID, bytes] = {}
    for start in range(0, len(ids), _BATCH_SIZE):
        with open_read_connection(engine) as connection:
            rows = select_stored_packages(connection, ids=ids[start : start + _BATCH_SIZE])
        missing |= {row.id: bytes(row.digest) for row in _select_incomplete(engine, settings, rows)}
    return missing


def select_open_items(
    engine: sa.Engine, settings: Settings, ids: Collection[UUID]
) -> list[RecoveryItem]:
    """Return the items with the given IDs, or raise ``recovery.item-unknown``."""
    items = {item.id: item for item in list_items(engine, settings)}
    if unknown := [str(each) for each in ids if each not in items]:
        raise AxisError("recovery.item-unknown", name=unknown[0])
    return [items[each] for each in ids]


def close_listed_items(
    engine: sa.Engine,
    settings: Settings,
    sealer: EntrySealer,
    ids: Collection[UUID],
    *,
    who: str,
    why: str,
    now: datetime,
) -> None:
    """Close items with a reason. Deliveries without content end, which notifies their senders.

    Raises:
        AxisError: ``recovery.item-unknown``: an item is not open. Nothing was changed.
    """
    items = select_open_items(engine, settings, ids)
    packages = [UUID(item.subject) for item in items if item.kind == ItemKind.CONTENT]
    with open_read_connection(engine) as connection:
        deliveries = list_package_deliveries(connection, packages)
    if pending := [delivery.id for delivery in deliveries if delivery.state not in FINAL_STATES]:
        order = ActionRequest(act=OperatorAction.GIVE_UP, who=who, why=why)
        chosen = {"ids": [str(each) for each in pending]}
        apply_operator_action(
            engine, sealer, order, pending, chosen=chosen, act_id=uuid4(), now=now
        )
    with transaction(engine) as connection:
        for item in items:
            save_item(connection, item._replace(closed_at=now, closed_by=who, why=why))


def _select_incomplete(
    engine: sa.Engine, settings: Settings, rows: Sequence[sa.Row[Any, Any, Any, Any]]
) -> list[sa.Row[Any, Any, Any, Any]]:
    bodies = open_configured_body_store(settings)
    with open_read_connection(engine) as connection:
        parts = select_detached_attachments(connection, [row.id for row in rows])
    return [
        row
        for row in rows
        if not all(map(bodies.has, [row.digest, *(p.digest for p in parts.get(row.id, ()))]))
    ]
