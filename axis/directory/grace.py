"""Determine which offices may sign under a code, including during a grace period.

The current holder of a code may sign under it, and so may its previous holder for a grace period. A
merged office keeps its certificate and its system for some weeks, to send unfinished documents
under its old name. After the grace period, the error names the successor and the closing date.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime, timedelta

from axis.directory.records import Record, code_at, standing_at
from axis.directory.resolution import successors
from axis.directory.snapshot import Directory
from axis.directory.values import FOREVER, State, micros, moment
from axis.errors import AxisError


@dataclass(frozen=True, slots=True, kw_only=True)
class Signatory:
    """An office that may sign under an office code at a given time."""

    office_id: str
    closed_at: datetime | None = None  #: when the office closed; None if it is active
    #: the time from which it may no longer sign; None if no end is known
    until: datetime | None = None


def signatories(
    directory: Directory, code: str, at: datetime, grace: timedelta
) -> tuple[Signatory, ...]:
    """Return the offices that may sign under ``code`` at the time ``at``.

    The holder of the code comes first, followed by offices in their grace period. The caller admits
    the package if the certificate and the system belong to one of them. The result is empty if no
    office has or ever had the code.

    Raises:
        AxisError: ``sender.closed``: the last office with this code closed more than ``grace`` ago.
    """
    t = micros(at)
    signing_offices: list[Signatory] = []
    ended: list[tuple[datetime, Record]] = []
    for fact in reversed(directory.holders(code)):
        record = directory.record(fact.office_id)
        if (
            record is None
            or fact.start > t
            or any(s.office_id == fact.office_id for s in signing_offices)
        ):
            continue
        status = standing_at(record, t)
        if status is not None and status.state == State.ACTIVE:
            end = moment(status.end) if status.end < FOREVER else None
            signatory = Signatory(office_id=record.office_id, until=end + grace if end else None)
            if fact.start <= t < fact.end:
                signing_offices.insert(0, signatory)
            else:  # its code was changed: the old code stays valid for the grace period
                changed = moment(fact.end)
                if changed is not None and at < changed + grace:
                    signing_offices.append(
                        Signatory(office_id=record.office_id, until=changed + grace)
                    )
        elif status is not None and status.state == State.CLOSED:
            closed = moment(status.start)
            if closed is None:
                continue
            if at < closed + grace:
                until = closed + grace
                signing_offices.append(
                    Signatory(office_id=record.office_id, closed_at=closed, until=until)
                )
            else:
                ended.append((closed, record))
    if not signing_offices and ended:
        closed, record = max(ended, key=lambda pair: pair[0])
        raise AxisError(
            "sender.closed",
            code=code,
            closed_at=_day(closed),
            until=_day(closed + grace),
            successor=_successors(directory, record, t),
        )
    return tuple(signing_offices)


def _successors(directory: Directory, record: Record, t: int) -> str:
    codes = []
    for fact in successors(record, t):
        successor = directory.record(fact.successor_id or "")
        if successor is not None:
            codes.append(code_at(successor, t))
    return ", ".join(codes) or "–"


def _day(at: datetime) -> str:
    return at.isoformat().replace("+00:00", "Z")
