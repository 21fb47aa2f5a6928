"""Decide what a VXP link does with each id of the other axis.

That axis may use one id for several offices, and a report applies to all of them. Each office
therefore gets its copy on its own, and the id is confirmed when no listed office waits any more.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from typing import Final
from uuid import UUID

from axis.delivery.model.values import Delivery
from axis.delivery.national.copies import (
    MOVE_CODES,
    UNDELIVERED_COPY_STATES,
    PackageRoutes,
    list_copy_doubts,
    needs_report,
    observe_copy,
    restart_copy,
    review_copy,
)
from axis.delivery.national.doubts import NO_COPY_DOUBTS
from axis.delivery.national.records import (
    CopyCustody,
    CopyState,
    HeldState,
    LinkDownload,
    ListedItem,
    OfficeCopy,
)
from axis.delivery.transport.causes import DUPLICATE_CAUSE, FAILURE_CAUSES, LinkCause
from axis.delivery.transport.states import FINAL_STATES
from axis.directory.moves import REGISTRATION_PERIOD, is_moving
from axis.errors import Refusal

#: The reasons for which a package could not be downloaded or confirmed.
TRANSFER_CODES: Final = frozenset({"peer.no-answer", "peer.refused"})


def change_copies(
    download: LinkDownload,
    change: Callable[[OfficeCopy], OfficeCopy],
    states: Collection[CopyState] = frozenset(CopyState),
) -> LinkDownload:
    """Return a download in which the copies in some states have been changed."""
    copies = (change(copy) if copy.state in states else copy for copy in download.copies)
    return replace(download, copies=tuple(copies))


# --- the beginning of a round ---


def observe_download(download: LinkDownload, item: ListedItem | None) -> LinkDownload:
    """Apply an id's entry in a complete received list, or its absence."""
    if item is None:
        return change_copies(download, lambda copy: observe_copy(copy, is_listed=False))
    codes, known = dict.fromkeys(item.recipients or ("",)), {c.code: c for c in download.copies}
    is_same = item.sender == download.sender and item.created_at in {None, download.created_at}
    if download.record and not is_same:  # the id may have been used again, which its bytes show
        download = replace(download, kept=None)
        for code in codes.keys() & known.keys():
            known[code] = OfficeCopy(code=code, sent_at=known[code].sent_at)
    copies = [observe_copy(copy, is_listed=code in codes) for code, copy in known.items()]
    return replace(
        download,
        sender=item.sender,
        created_at=item.created_at or download.created_at,
        copies=(*copies, *(OfficeCopy(code=code) for code in codes if code not in known)),
        is_listed=True,
    )


def review_downloads(
    downloads: Sequence[LinkDownload], routes: PackageRoutes
) -> tuple[list[LinkDownload], dict[UUID, str]]:
    """Let all ids of one package, oldest first, follow its deliveries and the directory.

    Return them, and the new doubts by delivery.
    """
    reviewed, doubts = [], dict.fromkeys(_list_unlisted_movers(downloads, routes), DUPLICATE_CAUSE)
    downloads, failures = _assign_failures(downloads, routes)
    for before in downloads:
        copies = tuple(
            review_copy(copy, before.record, routes, failures[before.doc_id, copy.code])
            for copy in before.copies
        )
        download = replace(before, copies=copies)
        if record := download.record:
            is_watched = _may_change(download, record.submitted_at, routes)
            record = replace(record, is_settled=True, is_watched=is_watched)
        reviewed.append(replace(download, record=record))
        for copy in copies:
            for delivery, doubt in list_copy_doubts(copy, routes, download.system_id):
                if doubt == DUPLICATE_CAUSE or delivery not in doubts:
                    doubts[delivery] = doubt
    return reviewed, {d.id: doubt for d, doubt in doubts.items() if d.doubt != doubt}


def _list_unlisted_movers(
    downloads: Sequence[LinkDownload], routes: PackageRoutes
) -> list[Delivery]:
    """Return what an update has given to added offices, whose other system may have it already."""
    link_id, directory = downloads[0].system_id, routes.directory
    if routes.package is None or routes.package.system_id != link_id:
        return []
    listed = {d.id for d in routes.select(*(c.code for each in downloads for c in each.copies))}
    return [
        d
        for d in routes.deliveries
        if d.id not in listed and d.doubt in NO_COPY_DOUBTS
        if d.ended_at is None and routes.reaches_locally(d)
        if is_moving(directory, d.office_id, link_id, routes.package.received_at, routes.now)
    ]


def is_unreported_failure(delivery: Delivery) -> bool:
    """Return whether a delivery has failed in a way that a national sender cannot see."""
    return (
        delivery.held_reason in FAILURE_CAUSES
        and delivery.ended_at is not None
        and delivery.held_reason != LinkCause.MISSED  # that is for a local sender to correct
        and not delivery.status_code
    )


def _assign_failures(
    downloads: Sequence[LinkDownload], routes: PackageRoutes
) -> tuple[list[LinkDownload], Mapping[tuple[str, str], list[Delivery]]]:
    """Assign each failed delivery to the latest copy for its office, by id and code."""
    failures, (*earlier, last) = defaultdict(list), downloads
    failed = [d for d in routes.deliveries if d.id in routes.failed and is_unreported_failure(d)]
    owners = {
        delivery.id: (download.doc_id, copy.code)
        for download in (downloads if failed else ())
        for copy in download.copies
        for delivery in routes.select(copy.code)
    }
    for delivery in failed:
        if delivery.id not in owners:  # an update or a redirection has given it to this office
            copy = OfficeCopy(
                code=delivery.address, state=CopyState.HANDED_BACK, custody=CopyCustody.TAKEN
            )
            last = replace(last, copies=(*last.copies, copy))
        failures[owners.get(delivery.id, (last.doc_id, delivery.address))].append(delivery)
    return [*earlier, last], failures


def _may_change(download: LinkDownload, since: datetime, routes: PackageRoutes) -> bool:
    # An office's assignment can follow its registration, and then explains a missing answer.
    is_unanswered = any(copy.custody is CopyCustody.UNANSWERED for copy in download.copies)
    return (
        is_open(download)
        or any(delivery.state not in FINAL_STATES for delivery in routes.deliveries)
        or (is_unanswered and routes.now - since < REGISTRATION_PERIOD)
    )


def is_open(download: LinkDownload) -> bool:
    """Return whether the link or the operator must still act on an id."""
    states = {CopyState.WAITING, *UNDELIVERED_COPY_STATES}
    return any(copy.state in states or needs_report(copy) for copy in download.copies)


def sort_downloads(downloads: Iterable[LinkDownload]) -> list[LinkDownload]:
    """Sort ids by age. One without a usable time stays behind its predecessor."""
    timed, last = [], datetime.min.replace(tzinfo=UTC)
    for download in downloads:
        last = download.created_at or last
        timed.append((last, download))
    return [download for _, download in sorted(timed, key=lambda pair: pair[0])]


def is_due(download: LinkDownload, now: datetime) -> bool:
    """Return whether an id is submitted or confirmed in this round."""
    held, waiting = download.held, download.waiting
    if any(copy.problem is None for copy in waiting):
        return True
    is_postponed = held is not None and held.state is HeldState.HELD and held.again_at > now
    return not is_postponed and bool(waiting or choose_report(download, now))


def list_obstacles(download: LinkDownload) -> set[str]:
    """Return the reasons for which the sender's later changes may have to wait behind an id.

    A copy that the other axis neither lists nor gives out may never come, so nothing waits for it.
    """
    held = (c for c in download.copies if c.state in {CopyState.WAITING, CopyState.ROUTED})
    problems = {(copy.problem.code, copy.custody) for copy in held if copy.problem}
    return {code for code, _ in problems - {("peer.refused", CopyCustody.GONE)}} - MOVE_CODES


def must_wait_behind(obstacles: Collection[str], *, is_document_known: bool) -> bool:
    """Return whether a change waits for its sender's earlier packages.

    A package that could not be downloaded or confirmed may be a copy of a known document.
    """
    return not is_document_known or not TRANSFER_CODES.isdisjoint(obstacles)


def record_problem(download: LinkDownload, why: Refusal | None) -> LinkDownload:
    """Record why the waiting copies of an id have had no effect. None means that they need none."""
    state = CopyState.WAITING if why else CopyState.ROUTED
    return change_copies(
        download, lambda copy: replace(copy, state=state, problem=why), {CopyState.WAITING}
    )


# --- reports to the other axis ---


def choose_report(download: LinkDownload, now: datetime) -> str | None:
    """Return ``done`` or ``fail`` if an id must be reported. Only an operator decides ``fail``."""
    if any(copy.custody is CopyCustody.OFFERED for copy in download.waiting):
        return None
    # A list may keep confirmed rows, so a confirmation is repeated less and less often.
    is_routed = any(copy.state is CopyState.ROUTED for copy in download.copies)
    record = download.record if download.is_listed and is_routed else None
    is_repeated = record and (at := record.reported_at) and now - at >= at - record.seen_at
    if not (is_repeated or any(map(needs_report, download.copies))):
        return None
    is_failed = any(c.is_rejected and c.state is not CopyState.ROUTED for c in download.copies)
    return "fail" if is_failed else "done"


def begin_report(download: LinkDownload) -> LinkDownload:
    """Return an id as it must be stored before a report is sent."""

    def begin(copy: OfficeCopy) -> OfficeCopy:
        if copy.custody is CopyCustody.OFFERED:
            return replace(copy, custody=CopyCustody.REPORTING)
        is_affected = copy.custody is CopyCustody.GONE and copy.state is not CopyState.LEFT
        return replace(copy, custody=CopyCustody.UNKNOWN) if is_affected else copy

    return change_copies(download, begin)


def finish_report(download: LinkDownload, why: Refusal | None, now: datetime) -> LinkDownload:
    """Apply the answer to a report. The other axis may refuse an id that it no longer lists."""
    is_needed = any(map(needs_report, download.copies))
    if why and is_needed and (download.is_listed or why.code != "peer.refused"):
        return change_copies(download, lambda copy: replace(copy, problem=why), {CopyState.ROUTED})

    def finish(copy: OfficeCopy) -> OfficeCopy:
        if copy.custody is CopyCustody.REPORTING:
            copy = replace(copy, custody=CopyCustody.TAKEN)
        is_routed = copy.state is CopyState.ROUTED
        return replace(copy, problem=None, is_rejected=False) if is_routed else copy

    record = download.record and replace(download.record, reported_at=now)
    return replace(change_copies(download, finish), record=record)


def needs_hand_back(download: LinkDownload) -> bool:
    """Return whether to ask for an id again. The other axis would offer it to all its offices."""
    return all(copy.state is CopyState.STRANDED and copy.code for copy in download.copies)


def begin_hand_back(download: LinkDownload) -> LinkDownload:
    """Return an id as it must be stored before the other axis is asked to offer it again."""
    return change_copies(download, lambda copy: replace(copy, custody=CopyCustody.UNKNOWN))


def finish_hand_back(download: LinkDownload) -> LinkDownload:
    """Record that the other axis has answered. Only its list proves that it offers an id again."""
    return change_copies(download, lambda copy: replace(copy, state=CopyState.HANDED_BACK))


# --- the operator ---


def retry_download(download: LinkDownload, now: datetime) -> LinkDownload:
    """Submit the copies that the operator sees again, as if their sender had resent them."""
    states = {CopyState.FAILED} if is_open(download) else {CopyState.REFUSED, CopyState.LEFT}
    download = change_copies(download, lambda c: replace(restart_copy(c), sent_at=now), states)
    return replace(download, held=download.held and replace(download.held, tries=0, again_at=now))


def refuse_download(download: LinkDownload, now: datetime, *, is_reported: bool) -> LinkDownload:
    """Give up the copies that the operator sees. ``is_reported`` says that ``fail`` was sent."""

    def refuse(copy: OfficeCopy) -> OfficeCopy:
        if copy.problem is None and copy.state is CopyState.ROUTED:
            return copy
        is_rejected = copy.is_rejected or is_reported
        return replace(copy, state=CopyState.REFUSED, refused_at=now, is_rejected=is_rejected)

    states = set(CopyState) - ({CopyState.LEFT} if is_open(download) else set())
    return change_copies(begin_report(download) if is_reported else download, refuse, states)
