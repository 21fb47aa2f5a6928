"""Submit the packages that a VXP link has downloaded, and decide what to tell the other axis.

A package is confirmed only if the relay has committed the effect of this very download, and every
office for which it was listed has a delivery here. A copy with the meaning of an earlier package is
a resubmission of that package, whatever its bytes are. All functions raise
DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import AsyncIterable, AsyncIterator, Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis.delivery.causes import VXP_LINK_DOOR
from axis.delivery.document import is_change
from axis.delivery.ids import derive_package_id
from axis.delivery.states import FINAL_STATES
from axis.delivery.status_rules import SENDER_STATUSES
from axis.delivery.values import Delivery, Package
from axis.directory.codes import list_code_spellings
from axis.directory.moves import is_outside_code, is_outside_office
from axis.directory.snapshot import Directory
from axis.envelope.limits import PackageLimits
from axis.envelope.meaning import list_differences
from axis.envelope.package import parse_package
from axis.envelope.values import DocumentEnvelope, Envelope, StatusEnvelope
from axis.errors import AxisError, Refusal
from axis.services.installation.resources import open_sealer
from axis.services.packages.peer_headers import PeerHeaders, format_download_name
from axis.services.packages.sending import send_packages
from axis.services.peers.vxp_moves import (
    find_former_office,
    select_listed,
    take_over_returned_package,
)
from axis.settings import Settings
from axis.store.bodies import BodyStore, open_configured_body_store
from axis.store.deliveries import list_package_deliveries
from axis.store.directory import load_latest_directory
from axis.store.engine import transaction
from axis.store.packages import find_packages, find_packages_by_reference
from axis.store.trust import select_signature_policies
from axis.store.vxp_links import find_first_upload_time, find_sent_package_id, select_send_records
from axis.store.vxp_received import (
    ReceivedItem,
    find_received_items,
    save_received_items,
    select_items_by_meaning,
)
from axis.trust.registry import SignaturePolicy

NOT_SERVED_CODE: Final = "peer.not-served"
TRANSFER_CODES: Final = frozenset({"peer.no-answer", "peer.refused"})
#: Besides the sender, number and subject, a copy of our own package has these fields unchanged.
_IDENTIFYING_FIELDS: Final = frozenset(
    {"To", "StatusCode", "Bussiness/BussinessDocType", "Attachment/ContentTransferEncoded"}
)
_VERDICT_TIMEOUT_S: Final = 60.0
_POLL_INTERVAL_S: Final = 0.05
#: The relay may need this long to see a change of the directory.
_DIRECTORY_DELAY: Final = timedelta(seconds=10)
_MAX_UPLOAD_TIME: Final = timedelta(hours=1)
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
    digests: Sequence[bytes]  #: of the bytes, and of them without a line break that was appended
    chunks: AsyncIterable[bytes]
    #: it was accepted in an earlier round, so it must not reopen a delivery that has ended since
    is_repeated: bool = False
    meaning: bytes | None = None
    #: the digest and the bytes that were downloaded, if the package has been converted
    original: tuple[bytes, AsyncIterable[bytes]] | None = None

    @property
    def identity(self) -> bytes:
        """The digest that all copies of the package have in common."""
        return self.meaning or self.digests[-1]


def find_settled_items(
    engine: sa.Engine, system_id: str, items: Sequence[ListedItem]
) -> dict[str, ReceivedItem]:
    """Return the records of the listed packages that have already had their effect."""
    with transaction(engine) as connection:
        known = find_received_items(connection, system_id, (item.doc_id for item in items))
    return {
        item.doc_id: record
        for item in items
        if (record := known.get(item.doc_id)) and record.is_settled
        if record.sender == item.sender and item.created_at in {None, record.created_at}
        if set(item.recipients) <= set(record.recipients)
    }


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
    if not downloads:
        return []
    bodies = open_configured_body_store(settings)
    # 1. Record each id before it is submitted, so that a crash leaves it with the same package.
    with transaction(engine) as connection:
        records = _plan_submissions(connection, bodies, system_id, downloads, clock())
        save_received_items(connection, records)
        groups: dict[bytes, list[ReceivedItem]] = defaultdict(list)
        for record in (record for record in records if record.decided_at is None):
            groups[record.meaning].append(record)
        headers = [
            _build_headers(group, _vouch_for_sender(connection, bodies, settings, group[0]))
            for group in groups.values()
        ]
    # 2. Submit each package once for all its copies. The relay marks the first of them.
    firsts = [group[0] for group in groups.values()]
    by_digest = {each.digests[0]: each for each in downloads[: len(records)]}
    submissions: list[tuple[AsyncIterable[bytes], PeerHeaders, str | None]] = []
    for record, header in zip(firsts, headers, strict=True):
        each = by_digest.get(record.digest)
        source, original = each.original if each and each.original else (None, None)
        if original is not None:  # it is recorded as a refused package, and is thus kept
            submissions.append((original, header, None))
        chunks = each.chunks if each else _read_body(bodies, record.digest)
        submissions.append((chunks, header, format_download_name(record.doc_id, source)))
    until = time.monotonic() + _VERDICT_TIMEOUT_S
    if firsts:
        send_packages(
            engine,
            settings,
            [(system_id, chunks) for chunks, _, _ in submissions],
            timeout_s=_VERDICT_TIMEOUT_S,
            clock=clock,
            door=VXP_LINK_DOOR,
            headers=[header for _, header, _ in submissions],
            relayed=[name for _, _, name in submissions],
        )
    verdicts = {r.meaning: r for r in _wait_for_decisions(engine, system_id, firsts, until)}
    # 3. Record the effects. Only then may the packages be confirmed.
    with transaction(engine) as connection:
        directory, results = load_latest_directory(connection), []
        for record in records:
            verdict = record if record.decided_at else verdicts.get(record.meaning, record)
            decided = replace(record, decided_at=verdict.decided_at, refusal=verdict.refusal)
            results.append(_settle(connection, bodies, settings, directory, decided, clock()))
        # A verdict that comes late must not be overwritten.
        save_received_items(connection, [record for record in results if record.decided_at])
    rest = accept_downloads(engine, settings, system_id, downloads[len(records) :], clock=clock)
    return [record.refusal for record in results] + rest


def _plan_submissions(
    connection: sa.Connection,
    bodies: BodyStore,
    system_id: str,
    downloads: Sequence[DownloadedItem],
    now: datetime,
) -> list[ReceivedItem]:
    """Return the records of the first downloads, as far as these can be validated together."""
    keys = {key for each in downloads for key in (*each.digests, each.identity)}
    sent = select_send_records(connection, system_id, digests=keys)
    own = {key: record for record in sent for key in (record.digest, record.meaning)}
    history: dict[bytes, list[ReceivedItem]] = defaultdict(list)
    for record in select_items_by_meaning(connection, system_id, keys):
        history[record.meaning].append(record)
    packages = find_packages(connection, {r.package_id for rs in history.values() for r in rs})
    directory, records = load_latest_directory(connection), list[ReceivedItem]()
    for each in downloads:
        item, copies = each.item, history[each.identity]
        before = next((r for r in copies if r.doc_id == item.doc_id), None)
        usable = dict.fromkeys(
            r.digest
            for r in sorted(copies, key=lambda r: r.decided_at is None)
            if r.decided_at is None
            or (r.package_id in packages and packages[r.package_id].accepted)
        )
        together = [r for r in records if r.meaning == each.identity]
        digest = (
            together[0].digest if together else next(filter(bodies.has, usable), each.digests[0])
        )
        is_new_copy = bool(copies) and not any(_shares_recipient(r, item) for r in copies)
        # An outside office for which an id is no longer listed gets it from the other axis.
        former = [
            code
            for code in (before.recipients if before else ())
            if not (item.recipients and is_outside_code(directory, code, now))
        ]
        record = ReceivedItem(
            system_id=system_id,
            doc_id=item.doc_id,
            sender=item.sender,
            recipients=tuple(dict.fromkeys((*former, *item.recipients))),
            created_at=item.created_at or (before.created_at if before else None),
            meaning=each.identity,
            digest=digest,
            package_id=derive_package_id(system_id, digest),
            seen_at=before.seen_at if before else now,
            is_new_copy=before.is_new_copy if before else is_new_copy or each.is_repeated,
            submitted_at=now,
            is_watched=True,
        )
        # A second copy for an office may have been sent after a recall, so it keeps its place.
        if any(_shares_recipient(r, item) or r.is_new_copy != record.is_new_copy for r in together):
            break
        if ours := next(filter(None, map(own.get, (*each.digests, each.identity))), None):
            record = replace(record, package_id=ours.package_id, decided_at=now)
        elif item.recipients and all(is_outside_code(directory, c, now) for c in item.recipients):
            why = AxisError(NOT_SERVED_CODE, address=item.recipients[0]).refusal
            record = replace(record, decided_at=now, refusal=why)
        records.append(record)
    return records


def _shares_recipient(record: ReceivedItem, item: ListedItem) -> bool:
    codes = {spelling for code in item.recipients for spelling in list_code_spellings(code)}
    return not (codes and record.recipients) or not codes.isdisjoint(record.recipients)


def _vouch_for_sender(
    connection: sa.Connection, bodies: BodyStore, settings: Settings, item: ReceivedItem
) -> str | None:
    """Return the local office that has sent a download before its move, if there is one."""
    office_id = find_former_office(connection, item, item.submitted_at)
    since = (item.created_at or item.seen_at) - _MAX_UPLOAD_TIME
    if not office_id or not find_first_upload_time(
        connection, item.system_id, office_id, since, is_certain=False
    ):
        return office_id
    # It may be a changed copy of our own package, which is recognised only after a refusal.
    known = find_packages(connection, [item.package_id]).get(item.package_id)
    is_other = known and (
        known.accepted or not _find_own_package(connection, bodies, settings, known)
    )
    return office_id if is_other else None


def _build_headers(copies: Sequence[ReceivedItem], former: str | None) -> PeerHeaders:
    """Say for whom a package is submitted, and whether that may start a delivery again."""
    first = copies[0]
    routed_at = _LONG_AGO if first.is_new_copy else max(copy.seen_at for copy in copies)
    codes = [code for copy in copies for code in copy.recipients]
    is_for_all = any(not copy.recipients for copy in copies)
    return PeerHeaders(None if is_for_all else tuple(codes), routed_at, former_office=former)


async def _read_body(bodies: BodyStore, digest: bytes) -> AsyncIterator[bytes]:
    for chunk in bodies.stream(digest):
        yield chunk


def _wait_for_decisions(
    engine: sa.Engine, system_id: str, records: Sequence[ReceivedItem], until: float
) -> Iterable[ReceivedItem]:
    """Wait for the relay. The verdict on a package may be that of an earlier submission."""
    while True:
        with transaction(engine) as connection:
            found = find_received_items(connection, system_id, (r.doc_id for r in records)).values()
        if all(record.decided_at for record in found) or time.monotonic() >= until:
            return found
        time.sleep(_POLL_INTERVAL_S)


def _settle(
    connection: sa.Connection,
    bodies: BodyStore,
    settings: Settings,
    directory: Directory,
    record: ReceivedItem,
    now: datetime,
) -> ReceivedItem:
    """Return a record as settled, or with the reason why it must not be confirmed."""
    if record.decided_at is None:
        return replace(record, refusal=AxisError("peer.not-validated").refusal)
    if record.refusal and record.refusal.code == NOT_SERVED_CODE:
        return record
    package = find_packages(connection, [record.package_id])[record.package_id]
    if not package.accepted:
        own = _find_own_package(connection, bodies, settings, package)
        if own is None:
            return replace(record, refusal=package.refusal)
        package, record = own, replace(record, package_id=own.id, refusal=None)
    if package.system_id != record.system_id:
        take_over_returned_package(connection, open_sealer(settings), record, now)
    why = record.refusal or _find_missed_recipient(connection, directory, package, record, now)
    return replace(record, refusal=why, is_settled=why is None)


def _find_own_package(
    connection: sa.Connection, bodies: BodyStore, settings: Settings, refused: Package
) -> Package | None:
    """Return the package of ours that a refused one is a copy of, although its meaning is new.

    Release 1.0.0 has recorded no meanings, and the other axis drops values that it cannot read.
    """
    own_id = find_sent_package_id(connection, refused.system_id, refused)
    if own_id is None:
        return None
    own = find_packages(connection, [own_id])[own_id]
    limits = PackageLimits(package_bytes=settings.limits.package_bytes)
    try:
        fields = list_differences(bodies.read(own.digest), bodies.read(refused.digest), limits)
    except AxisError:
        return None
    return own if _IDENTIFYING_FIELDS.isdisjoint(fields) else None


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
    return not known or not TRANSFER_CODES.isdisjoint(earlier)


def _find_missed_recipient(
    connection: sa.Connection,
    directory: Directory,
    package: Package,
    item: ReceivedItem,
    now: datetime,
) -> Refusal | None:
    def has_reached(delivery: Delivery) -> bool:
        is_local = not directory.is_peer(delivery.system_id)
        if is_outside_office(directory, delivery.office_id, now):
            return is_local and (delivery.fetched_at is not None or delivery.state in FINAL_STATES)
        return is_local or delivery.confirmed_at is not None or delivery.carried_by is not None

    deliveries = list_package_deliveries(connection, [package.id])
    for code in item.recipients:
        listed = select_listed(directory, deliveries, [code], now)
        # A change or a status reaches only the offices that it still concerns.
        may_skip = (
            (is_change(package) or package.status_code is not None)
            and not listed
            and directory.find(code, now) is not None
            and not any(
                is_outside_code(directory, code, at) for at in (now, now - _DIRECTORY_DELAY)
            )
        )
        if not (may_skip or any(map(has_reached, listed))):
            return AxisError(NOT_SERVED_CODE, address=code).refusal
    return None


def accepts_weak_signatures(engine: sa.Engine, system_id: str, now: datetime) -> bool:
    """Return whether a link has the permission to submit unsigned packages."""
    with transaction(engine) as connection:
        return any(
            found.system_id == system_id and now < found.until
            for found in select_signature_policies(connection)
            if found.policy is SignaturePolicy.LEGACY_UNSIGNED
        )
