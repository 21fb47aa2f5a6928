"""Derive what a change asks of an office that has not answered it (rule 7)."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime
from typing import Final

from axis.delivery.model.status_rules import ChangeKind, ChangeOutcome
from axis.delivery.rules.mailbox import SOON, WAITING_FATES, Attempt, Fate, has_given_back
from axis.delivery.rules.wishes import Change

_ABSENT_FATES: Final = frozenset({Fate.STOPPED, Fate.SUPERSEDED, Fate.GIVEN_BACK})


def find_telling_time(notice: Attempt | None) -> datetime | None:
    """Return a change's place in a mailbox, or None if it has been taken out or given back."""
    if notice is None or notice.fate in _ABSENT_FATES:
        return None
    return SOON if notice.fate in WAITING_FATES else notice.entered_at


def derive_outcome(
    change: Change, target: Attempt, attempts: Sequence[Attempt], told_at: datetime | None
) -> ChangeOutcome:
    """Return the outcome of a change for one delivery.

    Args:
        change: the change.
        target: the current attempt of a delivery that it concerns.
        attempts: all attempts for the same address.
        told_at: see :func:`find_telling_time`.
    """
    held = [a for a in attempts if a.delivery_id == target.delivery_id and a.may_be_held]
    if not change.is_withdrawal:
        is_coming = target.fate in {*WAITING_FATES, Fate.SUPERSEDED} and not target.is_returned
        copies = [attempt for attempt in held if attempt.fate is not Fate.GIVEN_BACK]
        copies += [target] if is_coming else []
        # What an update brings back is part of it, and not what it changes.
        if change.is_gift:
            copies = [copy for copy in copies if (copy.fetched_at or SOON) < change.statement.at]
        is_over = target.is_replaced and change.kind is ChangeKind.UPDATE
        is_over |= has_given_back(a for a in attempts if change.concerns(a.item))
        is_open = told_at and any(copy.entered_at < told_at for copy in copies)
        return ChangeOutcome.PENDING if is_open and not is_over else ChangeOutcome.MOOT
    if cancelled_at := change.find_cancellation(target.item):
        held = [attempt for attempt in held if (attempt.fetched_at or cancelled_at) < cancelled_at]
        if not held:
            return ChangeOutcome.STOPPED
    if not held:
        return ChangeOutcome.STOPPED if target.fate is Fate.STOPPED else ChangeOutcome.MOOT
    is_outdated = target.fate is Fate.GIVEN_BACK and any(
        other.entered_at > target.entered_at and other.fate is not Fate.GIVEN_BACK
        for other in attempts
        if isinstance(other.item, int) and change.concerns(other.item)
    )
    return ChangeOutcome.PENDING if told_at and not is_outdated else ChangeOutcome.MOOT
