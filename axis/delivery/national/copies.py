"""Advance the state of one office's copy of an incoming package.

An office's assignment here and its registration at the national axis change at different times, in
either order. Only the received list shows which system that axis offers a copy to. A copy that
leaves the list without an accepted confirmation may therefore have gone to another system.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from functools import cached_property
from typing import Final
from uuid import UUID

from axis.delivery.model.document import is_change
from axis.delivery.model.values import Delivery, Package
from axis.delivery.national.doubts import (
    NO_COPY_DOUBTS,
    OVERTAKEN_DOUBT,
    UNANSWERED_CONFIRMATION_DOUBT,
)
from axis.delivery.national.records import CopyCustody, CopyState, OfficeCopy, ReceivedItem
from axis.delivery.transport.causes import DUPLICATE_CAUSE, UNWANTED_COPY_CAUSE, LinkCause
from axis.delivery.transport.states import FINAL_STATES
from axis.directory.moves import (
    has_moved_back,
    is_moving,
    is_outside_code,
    is_outside_office,
    list_code_keys,
)
from axis.directory.snapshot import Directory
from axis.errors import AxisError, Refusal

NOT_SERVED_CODE: Final = "peer.not-served"
LEFT_CODE: Final = "peer.left-to-other-axis"
#: The reasons for which a copy waits only for the other half of a move.
MOVE_CODES: Final = frozenset({NOT_SERVED_CODE, LEFT_CODE})
#: The states of a copy that the other axis has been told of, and that its office lacks.
UNDELIVERED_COPY_STATES: Final = frozenset(
    {CopyState.FAILED, CopyState.STRANDED, CopyState.HANDED_BACK}
)
DOUBTFUL_CUSTODY: Final = frozenset({CopyCustody.UNANSWERED, CopyCustody.GONE, CopyCustody.UNKNOWN})

_CUSTODY_IF_UNLISTED: Final = {
    CopyCustody.OFFERED: CopyCustody.GONE,
    CopyCustody.REPORTING: CopyCustody.UNANSWERED,
}
#: The relay may need this long to see a change of the directory.
_DIRECTORY_DELAY: Final = timedelta(seconds=10)


@dataclass(frozen=True)
class PackageRoutes:
    """What has become of a package at this axis."""

    directory: Directory
    now: datetime
    package: Package | None = None
    deliveries: Sequence[Delivery] = ()
    #: the failed deliveries that the sender has neither withdrawn nor replaced
    failed: Collection[UUID] = ()

    @cached_property
    def _by_key(self) -> dict[str, list[Delivery]]:
        found = defaultdict(list)
        for delivery in self.deliveries:
            for key in {delivery.office_id, *self._list_keys([delivery.address])}:
                found[key].append(delivery)
        return found

    def _list_keys(self, codes: Iterable[str]) -> set[str]:
        return list_code_keys(self.directory, codes, self.now)

    def select(self, *codes: str) -> list[Delivery]:
        """Return the deliveries that some codes of the other axis stand for. "" means all."""
        if "" in codes:
            return list(self.deliveries)
        found = {d.id: d for key in self._list_keys(codes) for d in self._by_key.get(key, ())}
        return sorted(found.values(), key=lambda delivery: delivery.position)

    def select_ids(self, codes: Iterable[str]) -> set[UUID]:
        """Return the ids of the deliveries that :meth:`select` finds."""
        return {delivery.id for delivery in self.select(*codes)}

    def is_outside(self, code: str) -> bool:
        """Return whether a code leads to an office that another axis serves."""
        return is_outside_code(self.directory, code, self.now)

    def serves(self, code: str) -> bool:
        """Return whether an office needs nothing more from the other axis."""
        package, listed = self.package, self.select(code)
        if package is None or not package.accepted:
            return False
        if listed or not code:
            return not code or any(map(self._has_reached, listed))
        # A change or a status reaches only the offices that it still concerns.
        return (
            (is_change(package) or package.status_code is not None)
            and self.directory.find(code, self.now) is not None
            and not self.is_outside(code)
            and not is_outside_code(self.directory, code, self.now - _DIRECTORY_DELAY)
        )

    def reaches_locally(self, delivery: Delivery) -> bool:
        """Return whether a delivery has ended, or will end, at a system of this axis."""
        has_left = is_outside_office(self.directory, delivery.office_id, self.now)
        is_decided = delivery.fetched_at is not None or delivery.state in FINAL_STATES
        return not self.directory.is_peer(delivery.system_id) and (is_decided or not has_left)

    def _has_reached(self, delivery: Delivery) -> bool:
        is_done = delivery.confirmed_at is not None or delivery.carried_by is not None
        is_here = not is_outside_office(self.directory, delivery.office_id, self.now)
        return self.reaches_locally(delivery) or (is_done and is_here)


def observe_copy(copy: OfficeCopy, *, is_listed: bool) -> OfficeCopy:
    """Apply a complete received list to a copy. Such a list may keep confirmed rows."""
    if not is_listed:
        return replace(copy, custody=_CUSTODY_IF_UNLISTED.get(copy.custody, copy.custody))
    if copy.custody in {CopyCustody.TAKEN, CopyCustody.OFFERED}:
        return copy
    is_needed = copy.state not in {CopyState.ROUTED, CopyState.FAILED, CopyState.REFUSED}
    return replace(restart_copy(copy) if is_needed else copy, custody=CopyCustody.OFFERED)


def needs_report(copy: OfficeCopy) -> bool:
    """Return whether the other axis must still be told what has become of a copy."""
    is_listed = copy.custody in {CopyCustody.OFFERED, CopyCustody.REPORTING}
    if copy.state is CopyState.REFUSED:
        return copy.is_rejected and is_listed
    if copy.state is CopyState.ROUTED and (copy.is_rejected or copy.custody is CopyCustody.GONE):
        return True
    return copy.state in {CopyState.ROUTED, CopyState.FAILED} and is_listed


def restart_copy(copy: OfficeCopy) -> OfficeCopy:
    """Return a copy that is submitted in the next round."""
    return replace(copy, state=CopyState.WAITING, problem=None)


def review_copy(
    copy: OfficeCopy,
    record: ReceivedItem | None,
    routes: PackageRoutes,
    failures: Sequence[Delivery],
) -> OfficeCopy:
    """Let a copy follow the directory, and the failed deliveries for which it answers."""
    if copy.state is CopyState.REFUSED:
        since = copy.refused_at or routes.now
        if all((delivery.ended_at or since) <= since for delivery in failures):
            return copy
    elif copy.state is CopyState.LEFT:
        return copy
    is_unconfirmed = copy.custody in {CopyCustody.OFFERED, CopyCustody.GONE}
    if copy.state is CopyState.WAITING:
        return _review_waiting_copy(copy, record, routes)
    if is_unconfirmed and not routes.serves(copy.code):
        return _review_waiting_copy(restart_copy(copy), record, routes)
    if failures:
        return _review_failed_copy(copy, routes, failures)
    is_report_failing = copy.state is CopyState.ROUTED and needs_report(copy)
    return copy if is_report_failing else replace(copy, state=CopyState.ROUTED, problem=None)


def _review_waiting_copy(
    copy: OfficeCopy, record: ReceivedItem | None, routes: PackageRoutes
) -> OfficeCopy:
    reason, is_gone = copy.problem and copy.problem.code, copy.custody is CopyCustody.GONE
    if is_gone and record and record.is_own:  # the sent list shows the outcome
        return _leave(copy)
    if not routes.is_outside(copy.code):
        was_outside = record and is_outside_code(routes.directory, copy.code, record.submitted_at)
        return restart_copy(copy) if reason in MOVE_CODES and was_outside else copy
    if copy.custody is CopyCustody.OFFERED:
        return copy
    if is_gone and reason in {None, NOT_SERVED_CODE}:
        return _leave(copy) if has_moved_back(routes.directory, copy.code, routes.now) else copy
    # The other axis may have dropped it while it was held for another reason.
    return replace(copy, problem=AxisError(LEFT_CODE, address=copy.code).refusal)


def _leave(copy: OfficeCopy) -> OfficeCopy:
    return replace(copy, state=CopyState.LEFT, problem=build_not_served(copy))


def _review_failed_copy(
    copy: OfficeCopy, routes: PackageRoutes, failures: Sequence[Delivery]
) -> OfficeCopy:
    addresses = ", ".join(delivery.address for delivery in failures)
    if causes := [d.held_reason for d in failures if d.held_reason != LinkCause.RETURNED]:
        error = AxisError("peer.not-delivered-here", address=addresses, cause=causes[0])
        return replace(copy, state=CopyState.FAILED, problem=error.refusal)
    if not any(routes.is_outside(delivery.address) for delivery in failures):
        return restart_copy(copy)  # its office has moved here again
    state = copy.state if copy.state is CopyState.HANDED_BACK else CopyState.STRANDED
    return replace(copy, state=state, problem=AxisError(LEFT_CODE, address=addresses).refusal)


def build_not_served(copy: OfficeCopy) -> Refusal:
    """Return the reason why a valid package has no delivery for a copy."""
    if copy.problem and copy.problem.code == LEFT_CODE:
        return copy.problem
    return AxisError(NOT_SERVED_CODE, address=copy.code).refusal


def list_copy_doubts(
    copy: OfficeCopy, routes: PackageRoutes, link_id: str
) -> Iterator[tuple[Delivery, str]]:
    """Yield the deliveries whose office may also get a copy through another system."""
    is_doubtful = copy.custody in DOUBTFUL_CUSTODY
    for delivery in routes.select(copy.code):
        is_local = _is_stopped(delivery) or routes.reaches_locally(delivery)
        if copy.state is CopyState.STRANDED and delivery.held_reason == LinkCause.RETURNED:
            # It is offered again, although the office may have it or a later change by now.
            known = None if delivery.doubt in NO_COPY_DOUBTS else delivery.doubt
            yield delivery, DUPLICATE_CAUSE if is_doubtful else known or OVERTAKEN_DOUBT
        elif delivery.carried_by or not (is_doubtful and is_local):
            continue
        elif copy.custody is not CopyCustody.UNANSWERED or is_moving(
            routes.directory, delivery.office_id, link_id, routes.now, routes.now
        ):
            yield delivery, name_extra_copy(delivery)
        elif delivery.doubt in {*NO_COPY_DOUBTS, OVERTAKEN_DOUBT}:
            yield delivery, UNANSWERED_CONFIRMATION_DOUBT


def name_extra_copy(delivery: Delivery) -> str:
    """Return the doubt about a delivery whose office may get the package in another way."""
    return UNWANTED_COPY_CAUSE if _is_stopped(delivery) else DUPLICATE_CAUSE


def _is_stopped(delivery: Delivery) -> bool:
    return delivery.ended_at is not None and delivery.fetched_at is None
