"""Submit the packages that a VXP link has downloaded, and decide what to tell the other axis.

A package is confirmed only if every office for which it was listed has a delivery here. All
functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

import random
from collections.abc import AsyncIterable, Callable, Collection, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.admission.admit import VXP_LINK_DOOR
from axis.delivery.backoff import RetryPolicy, compute_backoff
from axis.delivery.document import is_change
from axis.delivery.status_rules import SENDER_STATUSES
from axis.delivery.values import Package
from axis.directory.snapshot import Directory
from axis.directory.values import HeldAddress
from axis.envelope.limits import PackageLimits
from axis.envelope.package import parse_package
from axis.envelope.values import DocumentEnvelope, Envelope, StatusEnvelope
from axis.errors import AxisError, Refusal
from axis.services.packages.peer_headers import PeerHeaders
from axis.services.packages.sending import send_packages
from axis.services.packages.waiting import is_stale_refusal
from axis.settings import Settings
from axis.store.bodies import open_configured_body_store
from axis.store.deliveries import list_package_deliveries
from axis.store.directory import load_latest_directory
from axis.store.engine import transaction
from axis.store.packages import find_packages, find_packages_by_reference
from axis.store.trust import select_signature_policies
from axis.store.vxp_links import (
    HeldItem,
    delete_held_items,
    find_sent_package_id,
    save_held_item,
    select_held_items,
    select_send_records,
)
from axis.trust.registry import SignaturePolicy

#: The retry intervals for a package that cannot be accepted at the moment.
HOLD_RETRY_POLICY: Final = RetryPolicy(first=timedelta(seconds=5), most=timedelta(minutes=15))
_TRANSFER_CODES: Final = frozenset({"peer.no-answer", "peer.refused"})
_VERDICT_TIMEOUT_S: Final = 60.0
_LONG_AGO: Final = datetime(2000, 1, 1, tzinfo=UTC)


@dataclass(frozen=True, slots=True, kw_only=True)
class ListedItem:
    """An entry of the other axis's list of unconfirmed packages."""

    doc_id: str
    sender: str
    recipients: tuple[str, ...]
    created_at: datetime | None


@dataclass(frozen=True, slots=True)
class DownloadedItem:
    """A listed package with its bytes."""

    item: ListedItem
    digests: Collection[bytes]  #: of the bytes, with and without a line break that was appended
    chunks: AsyncIterable[bytes]
    #: it was accepted in an earlier round, so it must not reopen a delivery that has ended since
    is_repeated: bool = False


def accept_downloads(
    engine: sa.Engine,
    settings: Settings,
    system_id: str,
    downloads: Sequence[DownloadedItem],
    *,
    clock: Callable[[], datetime],
) -> list[Refusal | None]:
    """Submit packages in order, and return for each the reason why it must not be confirmed.

    Raises:
        AxisError: the intake is busy or unavailable; submit all of them again.
    """
    seen = set[tuple[bytes, str]]()
    for place, each in enumerate(downloads):
        copies = {(key, code) for key in each.digests for code in each.item.recipients or ("",)}
        if not seen.isdisjoint(copies):  # it may have been sent again after a recall
            accept = partial(accept_downloads, engine, settings, system_id, clock=clock)
            return accept(downloads[:place]) + accept(downloads[place:])
        seen |= copies
    with transaction(engine) as connection:
        records = select_send_records(connection, system_id, digests=[key for key, _ in seen])
    sent = {record.digest: record.package_id for record in records}
    own = [next((sent[key] for key in each.digests if key in sent), None) for each in downloads]
    new = [each for each, package_id in zip(downloads, own, strict=True) if package_id is None]
    since = clock()
    headers = [
        PeerHeaders(each.item.recipients or None, _LONG_AGO if each.is_repeated else None)
        for each in new
    ]
    packages = [(system_id, each.chunks) for each in new]
    verdicts = iter(
        send_packages(
            engine,
            settings,
            packages,
            timeout_s=_VERDICT_TIMEOUT_S,
            clock=clock,
            door=VXP_LINK_DOOR,
            headers=headers,
        )
        if new
        else ()
    )
    with transaction(engine) as connection:
        directory = load_latest_directory(connection)

        def judge(item: ListedItem, own_id: UUID | None) -> Refusal | None:
            package = None if own_id else next(verdicts)[1]
            if package is not None and package.refusal and not is_stale_refusal(package, since):
                # Our own package, with changed bytes, is refused for its signature or its sender.
                own_id = find_sent_package_id(connection, system_id, package)
                if own_id is None or not _has_same_content(connection, settings, own_id, package):
                    return package.refusal
            if own_id is not None:
                package = find_packages(connection, [own_id])[own_id]
            if package is None or not package.accepted:
                return AxisError("peer.not-validated").refusal
            return _find_missed_recipient(connection, directory, package, item, clock())

        return [judge(each.item, own_id) for each, own_id in zip(downloads, own, strict=True)]


def _has_same_content(
    connection: sa.Connection, settings: Settings, own_id: UUID, other: Package
) -> bool:
    """Return whether two packages have the same header and attachments."""
    bodies, own = open_configured_body_store(settings), find_packages(connection, [own_id])[own_id]
    first, second = (_read_envelope(partial(bodies.read, p.digest), settings) for p in (own, other))
    return first is not None and first == second


def _read_envelope(read: Callable[[], bytes], settings: Settings) -> Envelope | None:
    limits = PackageLimits(package_bytes=settings.limits.package_bytes)
    try:
        return parse_package(read(), limits, lean=True).envelope
    except AxisError:
        return None


def must_wait_for_earlier(
    engine: sa.Engine, settings: Settings, read: Callable[[], bytes], earlier: Collection[str]
) -> bool:
    """Return whether a package changes a document that may be among its sender's held packages.

    ``earlier`` has the codes of the reasons for which those packages are held.
    """
    match _read_envelope(read, settings):
        case DocumentEnvelope(is_change=True) as change:
            references: list[str | None] = [change.business.document_id]
        case StatusEnvelope(status_code=code) as status if code in SENDER_STATUSES:
            references = [status.response_for.document_id, status.response_for.code]
        case _:
            return False
    with transaction(engine) as connection:
        known = [
            p
            for r in references
            if r
            for p in find_packages_by_reference(connection, r)
            if p.accepted
        ]
    # A package that could not be downloaded or confirmed may be a copy of a known document.
    return not known or not _TRANSFER_CODES.isdisjoint(earlier)


def _find_missed_recipient(
    connection: sa.Connection,
    directory: Directory,
    package: Package,
    item: ListedItem,
    now: datetime,
) -> Refusal | None:
    deliveries = list_package_deliveries(connection, [package.id])
    local = [delivery for delivery in deliveries if not directory.is_peer(delivery.system_id)]
    reached = {key for delivery in local for key in (delivery.address, delivery.office_id)}
    for code in (code for code in item.recipients if code not in reached):
        try:
            resolved = directory.resolve(code, now)
        except AxisError:
            return AxisError("peer.not-served", address=code).refusal
        system = directory.get_office_system(resolved.office_id, now)
        is_local = isinstance(resolved, HeldAddress) or not directory.is_peer(
            system.system_id if system else None
        )
        # A change or a status reaches only the offices that it still concerns.
        may_skip = is_local and (is_change(package) or package.status_code is not None)
        if resolved.office_id not in reached and not may_skip:
            return AxisError("peer.not-served", address=code).refusal
    return None


def accepts_weak_signatures(engine: sa.Engine, system_id: str, now: datetime) -> bool:
    """Return whether a link has the permission to submit unsigned packages."""
    with transaction(engine) as connection:
        return any(
            found.system_id == system_id and now < found.until
            for found in select_signature_policies(connection)
            if found.policy is SignaturePolicy.LEGACY_UNSIGNED
        )


def list_held_items(engine: sa.Engine, system_id: str | None = None) -> list[HeldItem]:
    """Return the incoming packages that are left unconfirmed, oldest first."""
    with transaction(engine) as connection:
        return select_held_items(connection, system_id)


def hold_item(
    engine: sa.Engine,
    system_id: str,
    item: ListedItem,
    refusal: Refusal,
    before: HeldItem | None,
    *,
    now: datetime,
) -> None:
    """Record why a package is left unconfirmed, and when to try it again."""
    tries = before.tries + 1 if before else 1
    wait = compute_backoff(tries, HOLD_RETRY_POLICY, chance=random.random())  # noqa: S311  spreads retries
    held = HeldItem(
        system_id=system_id,
        doc_id=item.doc_id,
        sender=item.sender,
        recipients=", ".join(item.recipients)[:500],
        refusal=refusal,
        tries=tries,
        since=before.since if before else now,
        again_at=now + wait,
    )
    with transaction(engine) as connection:
        save_held_item(connection, held)


def forget_held_items(engine: sa.Engine, system_id: str, doc_ids: Sequence[str]) -> None:
    """Forget packages that the other axis no longer lists."""
    if doc_ids:
        with transaction(engine) as connection:
            delete_held_items(connection, system_id, doc_ids)
