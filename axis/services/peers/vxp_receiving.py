"""Submit the packages that a VXP link has downloaded, and record their effects.

A copy counts as routed only if the relay has committed the effect of this very download. All
functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterable, AsyncIterator, Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from functools import partial
from typing import Final

import sqlalchemy as sa

from axis.delivery.model.status_rules import SENDER_STATUSES
from axis.delivery.model.values import Package
from axis.delivery.national.downloads import must_wait_behind
from axis.delivery.national.records import LinkDownload, ReceivedItem
from axis.delivery.national.submissions import (
    KnownPackages,
    ReadDownload,
    apply_verdict,
    plan_submissions,
)
from axis.delivery.transport.causes import VXP_LINK_DOOR
from axis.directory.moves import is_outside_office
from axis.envelope.limits import PackageLimits
from axis.envelope.meaning import list_differences
from axis.envelope.values import DocumentEnvelope, StatusEnvelope
from axis.errors import AxisError
from axis.services.installation.resources import open_sealer
from axis.services.packages.intake_connection import PackageSubmitter
from axis.services.packages.peer_headers import PeerHeaders, format_download_name
from axis.services.peers.vxp_downloads import load_package_routes, write_downloads
from axis.services.peers.vxp_identity import read_envelope
from axis.services.peers.vxp_moves import find_former_office, take_over_returned_package
from axis.settings import Settings
from axis.store.bodies import BodyStore
from axis.store.directory import load_latest_directory
from axis.store.engine import transaction
from axis.store.packages import find_packages, find_packages_by_reference
from axis.store.recovery import find_lost_period
from axis.store.signature_policies import select_signature_policies
from axis.store.vxp_links import find_first_upload_time, list_similar_packages, select_send_records
from axis.store.vxp_received import find_received_items, select_items_by_meaning
from axis.trust.registry import SignaturePolicy

#: Besides the sender, number and subject, a copy of our own package has these fields unchanged.
_IDENTIFYING_FIELDS: Final = frozenset(
    {"To", "StatusCode", "Bussiness/BussinessDocType", "Attachment/ContentTransferEncoded"}
)
_VERDICT_TIMEOUT_S: Final = 60.0
_FIRST_POLL_S: Final = 0.02
_MAX_UPLOAD_TIME: Final = timedelta(hours=1)
_REPAIR_PATIENCE: Final = timedelta(days=1)


@dataclass(frozen=True, slots=True)
class DownloadedFile:
    """An id with its bytes."""

    read: ReadDownload
    chunks: AsyncIterable[bytes]
    #: the digest and the bytes that were downloaded, if the package has been converted
    original: tuple[bytes, AsyncIterable[bytes]] | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class DownloadSubmitter:
    """A service that takes one link's downloads through the relay."""

    engine: sa.Engine
    settings: Settings
    bodies: BodyStore
    system_id: str
    submit: PackageSubmitter
    clock: Callable[[], datetime]

    async def submit_files(self, files: Sequence[DownloadedFile]) -> list[LinkDownload]:
        """Submit packages in order, and return their ids as the caller must save them.

        Raises:
            AxisError: the intake is busy or unavailable; submit all of them again.
        """
        results: list[LinkDownload] = []
        while files:
            count, planned, submissions = await asyncio.to_thread(self._record_plan, files)
            batch, files = {each.read.digests[0]: each for each in files[:count]}, files[count:]
            for record, headers in submissions:
                await self._publish(record, headers, batch.get(record.digest))
            verdicts = await self._wait_for_verdicts([record.doc_id for record, _ in submissions])
            results += await asyncio.to_thread(self._apply_verdicts, planned, verdicts)
        return results

    def _record_plan(
        self, files: Sequence[DownloadedFile]
    ) -> tuple[int, list[LinkDownload], list[tuple[ReceivedItem, PeerHeaders]]]:
        """Return the number of files in the next batch, its stored ids and its submissions."""
        reads, now = [each.read for each in files], self.clock()
        with transaction(self.engine) as connection:
            directory, known = load_latest_directory(connection), self._load(connection, reads)
            planned, submissions = plan_submissions(reads, known, directory, now)
            saved = write_downloads(connection, planned, now)
            if len(saved) < len(planned):  # an operator has acted, so the next round plans again
                return len(files), [], []
            headers = []
            for record, codes, routed_at in submissions:
                former = _vouch_for_sender(connection, self.bodies, self.settings, record)
                at = record.created_at or record.seen_at
                headers.append(
                    (record, PeerHeaders(codes, routed_at, former_office=former, sent_at=at))
                )
        return len(planned), saved, headers

    def _load(self, connection: sa.Connection, reads: Sequence[ReadDownload]) -> KnownPackages:
        keys = {key for read in reads for key in (*read.digests, read.meaning)}
        sent = select_send_records(connection, self.system_id, digests=keys)
        records = select_items_by_meaning(connection, self.system_id, keys)
        received = defaultdict(list)
        for record in records:
            received[record.meaning].append(record)
        packages = find_packages(connection, {record.package_id for record in records})
        return KnownPackages(
            uploads={key: r.package_id for r in sent for key in (r.digest, r.meaning) if key},
            received=received,
            accepted={key for key, package in packages.items() if package.accepted},
            stored=set(filter(self.bodies.has, {record.digest for record in records})),
        )

    async def _publish(
        self, record: ReceivedItem, headers: PeerHeaders, file: DownloadedFile | None
    ) -> None:
        submit = partial(self.submit, system_id=self.system_id, door=VXP_LINK_DOOR, peer=headers)
        source, original = file.original if file and file.original else (None, None)
        if original is not None:  # it is recorded as a refused package, and is thus kept
            await submit(original, now=self.clock())
        chunks = file.chunks if file else _read_body(self.bodies, record.digest)
        await submit(chunks, now=self.clock(), relayed=format_download_name(record.doc_id, source))

    async def _wait_for_verdicts(self, doc_ids: Sequence[str]) -> dict[bytes, ReceivedItem]:
        """Return the submitted records by meaning, when the relay has marked them or time is up."""

        def read() -> Collection[ReceivedItem]:
            with transaction(self.engine) as connection:
                return find_received_items(connection, self.system_id, doc_ids).values()

        elapsed = asyncio.get_running_loop().time
        began, found = elapsed(), None
        while doc_ids and not (found and all(record.decided_at for record in found)):
            if (waited_s := elapsed() - began) >= _VERDICT_TIMEOUT_S:
                break
            await asyncio.sleep(max(_FIRST_POLL_S, waited_s / 4))
            found = await asyncio.to_thread(read)
        return {record.meaning: record for record in found or ()}

    def _apply_verdicts(
        self, downloads: Sequence[LinkDownload], verdicts: Mapping[bytes, ReceivedItem]
    ) -> list[LinkDownload]:
        now, decided = self.clock(), []
        submitted = [(each, each.record) for each in downloads if each.record]
        with transaction(self.engine) as connection:
            packages = find_packages(connection, {record.package_id for _, record in submitted})
            for download, stored in submitted:
                verdict = stored if stored.decided_at else verdicts.get(stored.meaning, stored)
                record = replace(stored, decided_at=verdict.decided_at, refusal=verdict.refusal)
                package = packages.get(record.package_id)
                if (
                    package
                    and not package.accepted
                    and (own := _find_own_package(connection, self.bodies, self.settings, package))
                ):
                    record = replace(record, package_id=own.id, refusal=None)
                if record.is_own:
                    waiting = replace(record, recipients=tuple(c.code for c in download.waiting))
                    take_over_returned_package(connection, open_sealer(self.settings), waiting, now)
                decided.append((replace(download, record=record), record.package_id))
            routes = load_package_routes(connection, {key for _, key in decided}, now)
        return [apply_verdict(download, routes[key]) for download, key in decided]


def _vouch_for_sender(
    connection: sa.Connection, bodies: BodyStore, settings: Settings, item: ReceivedItem
) -> str | None:
    """Return the local office that has sent a download before its move, if there is one."""
    now, sent_at = item.submitted_at, item.created_at or item.seen_at
    if (office_id := find_former_office(connection, item, now)) is None:
        return None
    gap = find_lost_period(connection, ())
    if gap and gap.since - _MAX_UPLOAD_TIME <= sent_at <= gap.until:
        was_outside = is_outside_office(load_latest_directory(connection), office_id, sent_at)
        if not was_outside and now < gap.until + _REPAIR_PATIENCE:
            return None  # it may be an upload that the restore has lost, and that awaits its repair
    elif not find_first_upload_time(
        connection, item.system_id, office_id, sent_at - _MAX_UPLOAD_TIME, is_certain=False
    ):
        return office_id
    # It may be a changed copy of our own package, which is recognised only after a refusal.
    known = find_packages(connection, [item.package_id]).get(item.package_id)
    is_other = known and (
        known.accepted or not _find_own_package(connection, bodies, settings, known)
    )
    return office_id if is_other else None


async def _read_body(bodies: BodyStore, digest: bytes) -> AsyncIterator[bytes]:
    chunks = iter(await asyncio.to_thread(bodies.stream, digest))
    while chunk := await asyncio.to_thread(next, chunks, b""):
        yield chunk


def _find_own_package(
    connection: sa.Connection, bodies: BodyStore, settings: Settings, refused: Package
) -> Package | None:
    """Return the package of ours that a refused one is a copy of, although its meaning is new.

    A restore loses meanings, release 1.0.0 has recorded none, and the other axis drops the values
    that it cannot read.
    """
    limits = PackageLimits(package_bytes=settings.limits.package_bytes)
    for key in list_similar_packages(connection, refused.system_id, refused):
        own = find_packages(connection, [key])[key]
        with suppress(AxisError):
            fields = list_differences(bodies.read(own.digest), bodies.read(refused.digest), limits)
            if _IDENTIFYING_FIELDS.isdisjoint(fields):
                return own
    return None


def must_wait_for_earlier(
    engine: sa.Engine, settings: Settings, read: Callable[[], bytes], earlier: Collection[str]
) -> bool:
    """Return whether a package changes a document that may be among its sender's held packages.

    ``earlier`` has the codes of the reasons for which those packages are held.
    """
    match read_envelope(read, settings.limits.package_bytes):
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
    return must_wait_behind(earlier, is_document_known=bool(known))


def accepts_weak_signatures(engine: sa.Engine, system_id: str, now: datetime) -> bool:
    """Return whether a link has the permission to submit unsigned packages."""
    with transaction(engine) as connection:
        return any(
            found.system_id == system_id and now < found.until
            for found in select_signature_policies(connection)
            if found.policy is SignaturePolicy.LEGACY_UNSIGNED
        )
