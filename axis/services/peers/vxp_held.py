"""Keep the incoming packages of a VXP link that have not reached their offices.

Only an operator gives a package up, because its sender cannot see this axis and ``fail`` is
final. All functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

import random
from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.backoff import RetryPolicy, compute_backoff
from axis.delivery.causes import FAILURE_CAUSES, LinkCause
from axis.delivery.ids import derive_package_id
from axis.delivery.states import FINAL_STATES
from axis.delivery.values import Delivery, Package
from axis.directory.codes import list_code_spellings
from axis.directory.moves import has_moved_back, is_outside_code
from axis.errors import AxisError, Refusal
from axis.services.peers.vxp_receiving import NOT_SERVED_CODE, ListedItem
from axis.services.search.unrouted import (
    describe_remedy,
    list_unrouted_packages,
    read_package_header,
)
from axis.settings import Settings
from axis.store.deliveries import list_package_deliveries
from axis.store.delivery_search import DeliveryFilter, FailureScope, select_deliveries
from axis.store.directory import load_latest_directory
from axis.store.engine import transaction
from axis.store.packages import find_packages
from axis.store.vxp_links import (
    CLOSED_HELD_STATES,
    HeldItem,
    HeldState,
    delete_held_items,
    save_held_item,
    select_held_items,
)
from axis.store.vxp_received import (
    ReceivedItem,
    find_received_items,
    select_watched_items,
    update_received_items,
)

__all__ = ["HeldItem", "HeldState", "describe_remedy"]

#: The retry intervals for a package that cannot be accepted at the moment.
HOLD_RETRY_POLICY: Final = RetryPolicy(first=timedelta(seconds=5), most=timedelta(minutes=15))
LEFT_CODE: Final = "peer.left-to-other-axis"
#: This exceeds the number of deliveries of any package.
_MAX_DELIVERIES: Final = 100_000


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

    With ``settings``, its number and subject are recorded too, so that searches find it quickly.
    """
    was_waiting = before is not None and before.refusal.code == NOT_SERVED_CODE
    if refusal.code == NOT_SERVED_CODE and not (is_listed or was_waiting):
        refusal = AxisError(LEFT_CODE, address=refusal.facts["address"]).refusal
    tries = before.tries + 1 if before else 1
    wait = compute_backoff(tries, HOLD_RETRY_POLICY, chance=random.random())  # noqa: S311  spreads retries
    digest = digest or (before.digest if before else None)
    header = before.header if before and before.digest == digest else None
    if header is None and digest and settings:
        header = read_package_header(engine, settings, digest)[0] or None
    held = HeldItem(
        header=header,
        system_id=system_id,
        doc_id=item.doc_id,
        sender=item.sender,
        recipients=", ".join(item.recipients),
        refusal=refusal,
        tries=tries,
        since=before.since if before else now,
        again_at=now + wait,
        digest=digest,
        package_id=derive_package_id(system_id, digest) if digest else None,
    )
    with transaction(engine) as connection:
        save_held_item(connection, held)


def forget_held_items(engine: sa.Engine, system_id: str, doc_ids: Sequence[str]) -> None:
    """Forget packages that have been accepted."""
    if doc_ids:
        with transaction(engine) as connection:
            delete_held_items(connection, system_id, doc_ids)


def schedule_retry(engine: sa.Engine, items: Sequence[HeldItem], now: datetime) -> None:
    """Make the link submit packages again in its next round, as if their senders had done so."""
    with transaction(engine) as connection:
        for item in items:
            _make_due(connection, item, now)


def _make_due(connection: sa.Connection, item: HeldItem, now: datetime) -> None:
    save_held_item(connection, replace(item, state=HeldState.HELD, tries=0, again_at=now))
    if item.state is not HeldState.HELD:
        again = {"is_settled": False, "is_new_copy": False, "seen_at": now}
        update_received_items(connection, item.system_id, [item.doc_id], **again)


def record_refusal(engine: sa.Engine, item: HeldItem, now: datetime) -> None:
    """Record that an operator has given a package up. It can still be tried again."""
    with transaction(engine) as connection:
        save_held_item(connection, replace(item, state=HeldState.REFUSED, again_at=now))


def list_items_to_hand_back(engine: sa.Engine, system_id: str, now: datetime) -> list[HeldItem]:
    """Return the confirmed packages that offices have not fetched before they moved back."""
    with transaction(engine) as connection:
        items = [
            item
            for item in select_held_items(connection, system_id)
            if item.state is HeldState.UNDELIVERED and item.refusal.code == LEFT_CODE
            if not item.tries
        ]
        records = find_received_items(connection, system_id, (item.doc_id for item in items))
        directory = load_latest_directory(connection)
    # The other axis would offer an id that is also for other offices to all of them again.
    return [
        item
        for item in items
        if (codes := records[item.doc_id].recipients)
        if all(is_outside_code(directory, code, now) for code in codes)
        if len(codes) <= len(item.recipients.split(", "))
    ]


def record_hand_back(engine: sa.Engine, item: HeldItem, now: datetime) -> None:
    """Record that the other axis was asked to offer a package again. Only its list proves that."""
    with transaction(engine) as connection:
        save_held_item(connection, replace(item, tries=1))
        again = {"is_settled": False, "is_new_copy": False, "seen_at": now, "reported_at": now}
        update_received_items(connection, item.system_id, [item.doc_id], **again)


def follow_moves(
    engine: sa.Engine, system_id: str, listed: Collection[str], now: datetime
) -> list[HeldItem]:
    """Update the held packages of offices that have moved, and return all items of a link.

    A package is due as soon as its office is served here, or if it is listed again. One that
    leaves the list unconfirmed has gone to the system of an office that has moved back.
    """
    with transaction(engine) as connection:
        items = select_held_items(connection, system_id, with_refused=True)
        moving = [item for item in items if item.refusal.code in {NOT_SERVED_CODE, LEFT_CODE}]
        moving = [item for item in moving if item.state is not HeldState.REFUSED]
        if not moving:
            return items
        records = find_received_items(connection, system_id, (item.doc_id for item in moving))
        packages = find_packages(connection, {record.package_id for record in records.values()})
        directory = load_latest_directory(connection)
        for item in (item for item in moving if item.doc_id in records):
            record, is_listed = records[item.doc_id], item.doc_id in listed
            package, code = packages.get(record.package_id), str(item.refusal.facts["address"])
            # The sent list shows the outcome of our own package.
            is_own = package is not None and package.system_id != system_id
            if item.state is not HeldState.HELD:
                if is_listed and not record.is_settled:
                    save_held_item(connection, replace(item, state=HeldState.HELD, again_at=now))
                elif (item.state, item.tries) == (HeldState.UNDELIVERED, 0) and not any(
                    is_outside_code(directory, each, now) for each in item.recipients.split(", ")
                ):
                    _make_due(connection, item, now)  # it has moved here again before a hand-back
            elif item.refusal.code == LEFT_CODE:
                continue
            elif not is_listed and (is_own or has_moved_back(directory, code, now)):
                save_held_item(connection, replace(item, state=HeldState.RETURNED, again_at=now))
            elif is_outside_code(directory, code, record.submitted_at) and not is_outside_code(
                directory, code, now
            ):
                save_held_item(connection, replace(item, again_at=now))
        return select_held_items(connection, system_id, with_refused=True)


def hold_undelivered_items(engine: sa.Engine, system_id: str, now: datetime) -> None:
    """Hold each confirmed package whose delivery has failed since, until that no longer matters."""
    with transaction(engine) as connection:
        copies: dict[UUID, list[ReceivedItem]] = defaultdict(list)
        own = []  # their local senders see the failures
        for record in select_watched_items(connection, system_id):
            if record.package_id != derive_package_id(system_id, record.digest):
                own += [record.doc_id] if record.reported_at else []
            elif record.is_settled or record.refusal or record.reported_at:
                copies[record.package_id].append(record)
        update_received_items(connection, system_id, own, is_watched=False)
        held = {i.doc_id: i for i in select_held_items(connection, system_id, with_refused=True)}
        obsolete = {key for key, item in held.items() if item.state is HeldState.UNDELIVERED}
        for package_id, records in copies.items():
            failures = _assign_failures(connection, records, held)
            for record in (record for record in records if record.doc_id in failures):
                before, item = (
                    held.get(record.doc_id),
                    _build_item(record, failures[record.doc_id], now),
                )
                obsolete.discard(record.doc_id)
                is_outdated = before is None or (
                    before.state is not HeldState.HELD
                    and (before.state, before.refusal) != (item.state, item.refusal)
                )
                if is_outdated:
                    save_held_item(connection, item)
            deliveries = list_package_deliveries(connection, [package_id])
            if not failures and all(delivery.state in FINAL_STATES for delivery in deliveries):
                ids = [record.doc_id for record in records if record.reported_at]
                update_received_items(connection, system_id, ids, is_watched=False)
        delete_held_items(connection, system_id, sorted(obsolete))


def _assign_failures(
    connection: sa.Connection, copies: Sequence[ReceivedItem], held: dict[str, HeldItem]
) -> dict[str, list[Delivery]]:
    """Return a package's failed deliveries by the id of the latest copy for their offices."""
    chosen = DeliveryFilter(
        package_id=copies[0].package_id, failures=FailureScope(with_cancelled=True)
    )
    owners = {s: c for c in copies for code in c.recipients for s in list_code_spellings(code)}
    failures: dict[str, list[Delivery]] = defaultdict(list)
    for match in select_deliveries(connection, chosen, limit=_MAX_DELIVERIES):
        delivery = match.delivery
        if (
            delivery.held_reason in FAILURE_CAUSES
            and delivery.ended_at
            and delivery.held_reason != LinkCause.MISSED  # that is for a local sender to correct
            and not delivery.status_code
        ):
            doc_id = owners.get(delivery.address, copies[-1]).doc_id
            item = held.get(doc_id)
            if not (
                item and item.state in CLOSED_HELD_STATES and item.again_at >= delivery.ended_at
            ):
                failures[doc_id].append(delivery)
    return failures


def _build_item(record: ReceivedItem, failed: Sequence[Delivery], now: datetime) -> HeldItem:
    addresses = ", ".join(delivery.address for delivery in failed)
    error = AxisError("peer.not-delivered-here", address=addresses, cause=failed[0].held_reason)
    if all(delivery.held_reason == LinkCause.RETURNED for delivery in failed):
        error = AxisError(LEFT_CODE, address=addresses)
    return HeldItem(
        system_id=record.system_id,
        doc_id=record.doc_id,
        sender=record.sender,
        recipients=addresses,
        refusal=error.refusal,
        tries=0,
        since=now,
        again_at=now,
        state=HeldState.UNDELIVERED,
        digest=record.digest,
        package_id=record.package_id,
    )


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
