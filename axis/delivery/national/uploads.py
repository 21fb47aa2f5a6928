"""Decide whether a VXP link uploads a package, and what a failed upload means.

The other axis keeps every upload, and delivers it to all recipients that the package names. It may
also refuse the whole package because of one of them.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from enum import Enum, auto
from typing import Final, NamedTuple
from uuid import UUID

from axis.delivery.model.document import is_update
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.values import Delivery, Package
from axis.delivery.national.copies import PackageRoutes
from axis.delivery.national.doubts import NO_COPY_DOUBTS, OVERTAKEN_DOUBT, UNNAMED_DOUBT
from axis.delivery.national.outcomes import (
    record_failed_upload,
    record_link_failure,
    record_lost_answer,
)
from axis.delivery.national.records import CopyState, OfficeCopy, SendRecord
from axis.delivery.transport.causes import DUPLICATE_CAUSE, UNWANTED_COPY_CAUSE, LinkCause
from axis.delivery.transport.states import DeliveryState
from axis.directory.codes import list_code_spellings
from axis.directory.moves import has_moved_back, is_outside_office
from axis.directory.national_list import get_code_key
from axis.envelope.values import STATUS_MESSAGE_TYPE
from axis.errors import AxisError

#: The tolerated difference between our clock and that of the other axis.
MAX_CLOCK_SKEW: Final = timedelta(minutes=10)
#: For this long, an operator can have an addressee corrected that keeps a package from the others.
_MAX_BLOCKING_TIME: Final = timedelta(days=1)


class SentRow(NamedTuple):
    """A row of the other axis's sent list. Fields that it leaves empty match any package."""

    doc_id: str
    sender: str
    recipient: str
    sign: str
    subject: str
    sent_at: datetime | None
    is_waiting: bool = False  #: no system has confirmed this copy

    def fits(self, package: Package) -> bool:
        """Return whether the row may be about a package."""
        subject = " ".join((package.subject or "").split())
        return (
            self.sender in list_code_spellings(package.sender or "")
            and self.sign in {"", package.sign}
            and (
                package.kind == STATUS_MESSAGE_TYPE
                or " ".join(self.subject.split()) in {"", subject}
            )
        )


# --- before an upload ---


def may_list_upload(package: Package, rows: Sequence[SentRow], until: datetime) -> bool:
    """Return whether the sent list has an upload before a time, or cannot rule one out."""
    earlier = (row for row in rows if not row.sent_at or row.sent_at <= until + MAX_CLOCK_SKEW)
    return not rows or any(row.fits(package) for row in earlier)


def list_candidate_rows(
    package: Package, last: SendRecord, rows: Iterable[SentRow]
) -> list[SentRow]:
    """Return the rows that may belong to an attempt that got no answer."""
    since = last.started_at - MAX_CLOCK_SKEW
    until = last.started_at + 3 * MAX_CLOCK_SKEW  # an upload can be slow
    if last.doc_id and last.duplicates > 1:  # an unknown row may be one of its own earlier copies
        return []
    return [r for r in rows if r.sent_at and since <= r.sent_at <= until and r.fits(package)]


def identify_upload(
    package: Package, rows: Iterable[SentRow], addresses: Iterable[str], rivals: Collection[Package]
) -> str | None:
    """Return the DocId of the first candidate row that leaves no doubt.

    A wrong match would lose the package. A row therefore does not count if a rival, which is
    another package with an unknown copy, fits it too. Without a number or a subject, it must name
    one of the outside addresses, because the packages of a check are not recorded.
    """
    outside = {code for address in addresses for code in list_code_spellings(address)}
    has_subject = package.kind != STATUS_MESSAGE_TYPE
    return next(
        (
            row.doc_id
            for row in rows
            if row.sign or (has_subject and row.subject.strip()) or row.recipient in outside
            if not any(other.kind == package.kind and row.fits(other) for other in rivals)
        ),
        None,
    )


def list_taken_codes(returned: Iterable[OfficeCopy]) -> list[str]:
    """Return the codes of the returned copies that the link has confirmed, or is about to."""
    return [c.code for c in returned if c.problem is None or c.state is CopyState.ROUTED]


def can_reuse_upload(
    last: SendRecord,
    wanted: Sequence[Delivery],
    routes: PackageRoutes,
    returned: Iterable[OfficeCopy],
    rows: Iterable[SentRow],
    preceding: Iterable[SendRecord],
) -> bool:
    """Return whether the last upload, which has the given rows, will reach the wanted offices.

    An answered upload serves only offices that have moved back, and whose copies still wait there.
    It must also be later than the uploads of all ``preceding`` packages.
    """
    ids, named = {delivery.id for delivery in wanted}, [row for row in rows if row.recipient]
    moved = {d.id for d in wanted if has_moved_back(routes.directory, d.address, routes.now)}
    if ids & routes.select_ids(code for code in list_taken_codes(returned) if code or moved):
        return False
    if last.is_uncertain:
        return not named or moved <= routes.select_ids(row.recipient for row in named)
    if any(other.may_have_copy and other.started_at > last.started_at for other in preceding):
        return False
    return bool(moved) and ids <= routes.select_ids(
        row.recipient for row in named if row.is_waiting
    )


class UploadPlan(NamedTuple):
    """What must be recorded before an upload."""

    duplicates: int
    doubts: Mapping[UUID, str]  #: by delivery
    is_partial: bool  #: its outside recipients may differ from those that it names
    is_outside_only: bool  #: no copy of it should come back


def plan_upload(
    routes: PackageRoutes,
    wanted: Collection[UUID],
    link_id: str,
    last: SendRecord | None,
    *,
    is_forgotten: bool,
    is_restored: bool,
    named: Sequence[str] = (),
) -> UploadPlan:
    """Plan an upload for some deliveries, with every copy that it may cause besides those.

    With ``is_restored``, the package may be older than a restore, which may have lost its recall.
    With ``is_forgotten``, that restore may also have lost an upload of it. ``named`` has the
    addressees of an update, whose list of receivers may concern further offices.
    """
    is_repeated = is_forgotten or (last is not None and last.may_have_copy)
    # The copies that were recorded for a refused attempt have not been made yet.
    is_noted = last is not None and last.is_refused
    outside = list_outside_deliveries(routes, link_id, routes.now)
    doubts = {
        d.id: DUPLICATE_CAUSE
        if d.fetched_at and (is_repeated or d.system_id != link_id)
        else UNWANTED_COPY_CAUSE
        for d in outside
        if (is_repeated or d.id not in wanted) and not d.carried_by
        if not is_noted or (d.doubt in NO_COPY_DOUBTS and d.held_reason != LinkCause.UNSENDABLE)
    }
    if is_restored:
        plain = (d.id for d in outside if d.id in wanted and d.doubt in NO_COPY_DOUBTS)
        doubts = dict.fromkeys(plain, OVERTAKEN_DOUBT) | doubts
    if named:
        unnamed = set(wanted) - routes.select_ids(named)
        plain = (d.id for d in outside if d.id in unnamed and d.doubt is None)
        doubts = dict.fromkeys(plain, UNNAMED_DOUBT) | doubts
    return UploadPlan(
        duplicates=(last.duplicates if last else 0) + (is_repeated and not is_noted),
        doubts=doubts,
        is_partial=(routes.package is not None and is_update(routes.package))
        or any(d.redirect_of or not (d.carried_by or d.id in wanted) for d in outside),
        is_outside_only=len(outside) == len(routes.deliveries),
    )


def list_outside_deliveries(routes: PackageRoutes, link_id: str, at: datetime) -> list[Delivery]:
    """Return the deliveries of a link, and those that its offices got before they moved back."""
    return [
        d
        for d in routes.deliveries
        if d.system_id == link_id or routes.directory.can_act_for(link_id, d.office_id, at)
    ]


# --- after a failed upload ---


class RefusedParty(Enum):
    """Whom the other axis's error number blames."""

    SENDER = auto()
    RECIPIENT = auto()


@dataclass(frozen=True, slots=True, kw_only=True)
class UploadFailure:
    """Why a package was not handed over."""

    cause: LinkCause
    why: str
    is_absent: bool  #: no copy of it can exist at the other axis
    party: RefusedParty | None = None


def find_lasting_obstacles(
    routes: PackageRoutes,
    wanted: Sequence[Delivery],
    party: RefusedParty | None,
    named: Sequence[str],
    delisted: Collection[str],
    has_followers: bool,
) -> dict[UUID, AxisError]:
    """Return the refused deliveries that no retry can hand over, with the reasons.

    ``named`` has the package's addresses, and ``delisted`` the keys of the codes that have left
    the national list. The deliveries to those codes end first. The others get one more attempt
    without them, which succeeds if the other axis obeys the header ``to``. ``has_followers`` says
    that later packages of the document wait.
    """
    directory, package = routes.directory, routes.package
    has_left = package and is_outside_office(directory, package.sender_office or "", routes.now)
    if package and has_left and party is not RefusedParty.RECIPIENT:
        return {d.id: AxisError("peer.sender-moved", sender=package.sender) for d in wanted}
    if party is RefusedParty.SENDER:
        return {}
    if gone := [d for d in wanted if get_code_key(d.address) in delisted]:
        return {d.id: AxisError("recipient.delisted", address=d.address) for d in gone}
    given_up = {d.address for d in routes.deliveries if d.held_reason in {"given-up", "redirected"}}
    for code in named:
        if not directory.get_code_holders(code):
            return {
                d.id: AxisError("recipient.local-group", group=code, address=d.address)
                for d in wanted
            }
        if get_code_key(code) in delisted or (party and code in given_up):
            return {d.id: AxisError("peer.blocked-by-addressee", address=code) for d in wanted}
    # The other axis does not say whom it refuses, so the sender must write to each on its own.
    is_recalled = any(d.state is DeliveryState.RECALLED for d in routes.deliveries)
    is_overdue = any(routes.now - d.routed_at > _MAX_BLOCKING_TIME for d in wanted)
    if party and (len(named) > 1 or has_followers) and (is_recalled or is_overdue):
        return {d.id: AxisError("peer.addressee-refused") for d in wanted}
    return {}


def apply_upload_failure(
    documents: DocumentSet,
    deliveries: Iterable[Delivery],
    failure: UploadFailure,
    now: datetime,
    *,
    obstacles: Mapping[UUID, AxisError],
    listed: Collection[UUID],
) -> None:
    """Give the deliveries of a failed upload their outcome.

    For a national package, ``listed`` has the deliveries for which the other axis has had a copy.
    """
    cause, why = failure.cause, failure.why
    for delivery in deliveries:
        is_added = cause is LinkCause.RETURNED and documents.is_added_copy(delivery)
        if error := obstacles.get(delivery.id):
            # The ledger has one text for all readers, who include clerks and operators.
            say, advise = error.refusal.text, error.refusal.hint
            text = f"{error.code}: {say('vi')}; {advise('vi')} ({say()}; {advise()})"
            record_link_failure(documents, delivery, LinkCause.UNSENDABLE, now, text)
        elif is_added and delivery.id not in listed:
            record_link_failure(documents, delivery, LinkCause.MISSED, now, None)
        elif cause is LinkCause.UNKNOWN:
            record_lost_answer(documents, delivery, now, why)
        elif cause in {LinkCause.REFUSED, LinkCause.WAITING}:
            given = why if cause is LinkCause.REFUSED else None
            record_failed_upload(
                documents, delivery, now, refusal=given, is_absent=failure.is_absent
            )
        else:
            record_link_failure(documents, delivery, cause, now, why)
