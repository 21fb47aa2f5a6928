"""Decide which package a download is submitted as, and what the relay's verdict means for it.

The other axis rebuilds packages. A download with the meaning of an earlier package is therefore a
resubmission of that package, whatever its bytes are.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from typing import Final, NamedTuple
from uuid import UUID

from axis.delivery.model.ids import derive_package_id
from axis.delivery.national.copies import PackageRoutes, build_not_served
from axis.delivery.national.downloads import change_copies
from axis.delivery.national.records import (
    CopyCustody,
    CopyState,
    LinkDownload,
    OfficeCopy,
    ReceivedItem,
)
from axis.directory.codes import list_code_spellings
from axis.directory.moves import REGISTRATION_PERIOD, is_outside_code
from axis.directory.snapshot import Directory
from axis.errors import AxisError

#: The sending time of an office's first copy of a known package, which starts no delivery again.
LONG_AGO: Final = datetime(2000, 1, 1, tzinfo=UTC)
_TIME_RESOLUTION: Final = timedelta(seconds=1)  #: of the other axis's lists


class ReadDownload(NamedTuple):
    """An id whose bytes have been read."""

    download: LinkDownload
    digests: Sequence[bytes]  #: of the bytes, and of them without a line break that was appended
    meaning: bytes  #: the digest that all copies of the package have in common


@dataclass(frozen=True, slots=True, kw_only=True)
class KnownPackages:
    """What a link has recorded about the packages that it has just read."""

    uploads: Mapping[bytes, UUID]  #: its own packages, by the digests of their bytes and meanings
    received: Mapping[bytes, Sequence[ReceivedItem]]  #: by meaning, oldest first
    accepted: Collection[UUID]
    stored: Collection[bytes]  #: the digests of those that are in the body store


class PlannedSubmission(NamedTuple):
    """One submission, which stands for all waiting copies of a package."""

    record: ReceivedItem  #: the relay marks this one
    codes: tuple[str, ...] | None  #: None means all local addressees
    sent_at: datetime


def plan_submissions(
    reads: Iterable[ReadDownload], known: KnownPackages, directory: Directory, now: datetime
) -> tuple[list[LinkDownload], list[PlannedSubmission]]:
    """Return the first ids that can be validated together, with their records, and what to submit.

    The records must be stored first, so that a crash leaves each id with the same package.
    """
    planned, submissions = [], dict[bytes, PlannedSubmission]()
    batch: dict[bytes, list[ReceivedItem]] = defaultdict(list)
    resubmitting = set[str]()
    for read in reads:
        download, together = _date_copies(read, known, now), batch[read.meaning]
        codes = tuple(copy.code for copy in download.waiting)
        sent_at = max(copy.sent_at or now for copy in download.waiting)
        digest = together[0].digest if together else _choose_bytes(read, known)
        own_id = next(filter(None, map(known.uploads.get, (*read.digests, read.meaning))), None)
        is_needless = own_id or all(is_outside_code(directory, code, now) for code in codes)
        record = ReceivedItem(
            system_id=download.system_id,
            doc_id=download.doc_id,
            sender=download.sender,
            recipients=tuple(filter(None, codes)),
            created_at=download.created_at,
            meaning=read.meaning,
            digest=digest,
            package_id=own_id or derive_package_id(download.system_id, digest),
            seen_at=download.record.seen_at if download.record else now,
            is_new_copy=sent_at == LONG_AGO,
            submitted_at=now,
            decided_at=now if is_needless else None,
            is_watched=True,
        )
        # A second copy for an office may have been sent after a recall, so it keeps its place.
        if any(_lists(r, codes) or r.is_new_copy != record.is_new_copy for r in together):
            break
        # Within a batch, the relay may apply a new change before an earlier resubmission.
        if record.package_id in known.accepted:
            resubmitting.add(download.sender)
        elif download.sender in resubmitting:
            break
        together.append(record)
        planned.append(replace(download, record=record))
        if not is_needless:
            first = submissions.get(read.meaning, PlannedSubmission(record, (), sent_at))
            listed = None if "" in codes else (*(first.codes or ()), *codes)
            submissions[read.meaning] = first._replace(
                codes=listed, sent_at=max(sent_at, first.sent_at)
            )
    return planned, list(submissions.values())


def _date_copies(read: ReadDownload, known: KnownPackages, now: datetime) -> LinkDownload:
    """Decide once for each copy whether the sender has sent the package to its office again."""
    download, earlier = read.download, known.received.get(read.meaning, ())
    if download.record and download.record.meaning != read.meaning:  # it is another package
        copies = tuple(replace(copy, sent_at=None) for copy in download.waiting)
        download = replace(download, record=None, copies=copies)
    others = [record for record in earlier if record.doc_id != download.doc_id]

    def date(copy: OfficeCopy) -> OfficeCopy:
        is_first = bool(earlier) and not any(_lists(record, [copy.code]) for record in others)
        return replace(copy, sent_at=copy.sent_at or (LONG_AGO if is_first else now))

    return change_copies(download, date, {CopyState.WAITING})


def _lists(record: ReceivedItem, codes: Collection[str]) -> bool:
    spellings = {spelling for code in codes for spelling in list_code_spellings(code)}
    return not (spellings and record.recipients) or not spellings.isdisjoint(record.recipients)


def _choose_bytes(read: ReadDownload, known: KnownPackages) -> bytes:
    """Prefer the bytes of an accepted copy, and then those of one that awaits its verdict."""
    stored = [r for r in known.received.get(read.meaning, ()) if r.digest in known.stored]
    usable = [r.digest for r in stored if r.package_id in known.accepted]
    return [*usable, *(r.digest for r in stored if r.decided_at is None), read.digests[0]][0]


def apply_verdict(download: LinkDownload, routes: PackageRoutes) -> LinkDownload:
    """Let the waiting copies of an id follow the verdict in its record."""
    record, package = download.record, routes.package
    assert record is not None  # noqa: S101  every submitted id has one
    why = record.refusal or (package.refusal if package and not package.accepted else None)
    why = why if record.decided_at else AxisError("peer.not-validated").refusal

    def settle(copy: OfficeCopy) -> OfficeCopy:
        if is_outside := routes.is_outside(copy.code):
            # What the sender has sent again is for the system that the office uses now.
            since = LONG_AGO if record.is_own else copy.sent_at or LONG_AGO
            is_outside = all(d.routed_at < since for d in routes.select(copy.code))
            is_outside |= copy.custody is not CopyCustody.OFFERED
        elif why:
            return replace(copy, problem=why)
        if is_outside or not routes.serves(copy.code):
            return replace(copy, problem=build_not_served(copy))
        return replace(copy, state=CopyState.ROUTED, problem=None)

    return change_copies(download, settle, {CopyState.WAITING})


def is_sent_before_move(
    sent_at: datetime, *, moved_at: datetime | None, linked_at: datetime, is_registered: bool
) -> bool:
    """Return whether a local office may have sent a package through its former system.

    That system can send until the national axis has shown the new registration. An office that has
    never been assigned to the link has moved when the link was added.
    """
    if moved_at is None:
        return sent_at + _TIME_RESOLUTION <= linked_at
    return sent_at <= moved_at or (sent_at <= moved_at + REGISTRATION_PERIOD and not is_registered)
