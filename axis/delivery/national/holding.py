"""Derive the stored records of an incoming id from its copies, and the copies from the records."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final

from axis.delivery.model.ids import derive_package_id
from axis.delivery.national.copies import DOUBTFUL_CUSTODY, LEFT_CODE, UNDELIVERED_COPY_STATES
from axis.delivery.national.downloads import is_open
from axis.delivery.national.records import (
    CopyCustody,
    CopyState,
    HeldItem,
    HeldState,
    LinkDownload,
    OfficeCopy,
    ReceivedItem,
)
from axis.delivery.national.submissions import LONG_AGO
from axis.delivery.transport.backoff import RetryPolicy, compute_backoff
from axis.directory.codes import list_code_spellings

#: The retry intervals for a package that cannot be accepted at the moment.
HOLD_RETRY_POLICY: Final = RetryPolicy(first=timedelta(seconds=5), most=timedelta(minutes=15))


def build_record(download: LinkDownload) -> ReceivedItem | None:
    """Return the record that stores the copies of an id."""
    if (record := download.record) is None:
        return None
    copies = download.copies
    return replace(
        record,
        copies=copies,
        recipients=tuple(copy.code for copy in copies if copy.code),
        is_settled=record.is_settled
        and not (is_open(download) or any(c.custody in DOUBTFUL_CUSTODY for c in copies)),
        is_watched=record.is_watched or is_open(download),
    )


def build_held_item(
    download: LinkDownload, now: datetime, *, chance: float | None = None
) -> HeldItem | None:
    """Return what the operator sees of an id, if anything.

    After an attempt, ``chance`` is a random number from 0 to 1 that spreads the next one.
    """
    before, record = download.held, download.record
    state, shown = _select_shown_copies(download)
    refusal = next((c.problem for c in shown if c.problem), before.refusal if before else None)
    if not shown or refusal is None:
        return None
    undelivered = [copy for copy in shown if copy.state in UNDELIVERED_COPY_STATES]
    digest = record.digest if record and undelivered else download.kept
    same = before if before and before.state is state else None
    tries, again_at = (same.tries, same.again_at) if same else (0, now)
    if chance is not None and state is HeldState.HELD:
        tries += 1
        again_at = now + compute_backoff(tries, HOLD_RETRY_POLICY, chance=chance)
    return HeldItem(
        system_id=download.system_id,
        doc_id=download.doc_id,
        sender=download.sender,
        recipients=", ".join(filter(None, map(_name_offices, shown))),
        refusal=refusal,
        tries=tries,
        since=before.since if before else now,
        again_at=again_at,
        state=state,
        digest=digest,
        package_id=derive_package_id(download.system_id, digest) if digest else None,
        header=before.header if before and before.digest == digest else None,
    )


def _select_shown_copies(download: LinkDownload) -> tuple[HeldState, list[OfficeCopy]]:
    def select(*states: CopyState) -> list[OfficeCopy]:
        return [copy for copy in download.copies if copy.state in states]

    undelivered = select(*UNDELIVERED_COPY_STATES)
    if held := download.waiting + [copy for copy in select(CopyState.ROUTED) if copy.problem]:
        return HeldState.HELD, held + undelivered
    if undelivered:
        return HeldState.UNDELIVERED, undelivered
    if refused := select(CopyState.REFUSED):
        return HeldState.REFUSED, refused
    return HeldState.RETURNED, select(CopyState.LEFT)


def _name_offices(copy: OfficeCopy) -> str:
    """Return a copy's code, or the addresses of its failed deliveries."""
    is_failed = copy.state in UNDELIVERED_COPY_STATES
    return str(copy.problem.facts["address"]) if is_failed and copy.problem else copy.code


def restore_download(record: ReceivedItem | None, held: HeldItem | None) -> LinkDownload:
    """Return an id from its stored records, of which it has at least one."""
    known = record or held
    assert known is not None  # noqa: S101
    return LinkDownload(
        system_id=known.system_id,
        doc_id=known.doc_id,
        sender=known.sender,
        created_at=record.created_at if record else None,
        copies=record.copies if record and record.copies else _infer_copies(record, held),
        record=record,
        held=held,
        kept=held.digest if held else None,
    )


def _infer_copies(record: ReceivedItem | None, held: HeldItem | None) -> tuple[OfficeCopy, ...]:
    """Return the copies of an id that has not been read yet, or that release 1.1.0 has stored."""
    sent_at = (LONG_AGO if record.is_new_copy else record.seen_at) if record else None
    shown = other = OfficeCopy(code="", sent_at=sent_at)
    if record and record.is_settled:
        custody = CopyCustody.TAKEN if record.reported_at else CopyCustody.REPORTING
        shown = other = replace(other, state=CopyState.ROUTED, custody=custody)
    if held:
        shown = replace(shown, problem=held.refusal)
        if held.state is HeldState.REFUSED:
            shown = replace(shown, state=CopyState.REFUSED, refused_at=held.again_at)
            shown = replace(shown, custody=CopyCustody.TAKEN, is_rejected=True)
        elif held.state is HeldState.RETURNED:
            shown = replace(shown, state=CopyState.LEFT, custody=CopyCustody.GONE)
        elif held.state is HeldState.UNDELIVERED and held.tries and held.refusal.code == LEFT_CODE:
            shown = replace(shown, state=CopyState.HANDED_BACK, custody=CopyCustody.UNKNOWN)
        elif held.state is HeldState.UNDELIVERED:
            shown = replace(shown, state=CopyState.FAILED)
    names = held.recipients.split(", ") if held else []
    codes = record.recipients or ("",) if record else names
    listed = {code for code in codes if not list_code_spellings(code).isdisjoint(names)} or codes
    return tuple(replace(shown if code in listed else other, code=code) for code in codes)
