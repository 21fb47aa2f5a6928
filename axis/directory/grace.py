"""Determine which offices may sign under a code, including during a grace period.

The current holder of a code may sign under it, and so may its previous holder for a grace period. A
merged office keeps its certificate and its system for some weeks, to send unfinished documents
under its old name. After the grace period, the error names the successor and the closing date.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime, timedelta

from axis.directory.records import OfficeRecord, get_code_at, get_status_at
from axis.directory.resolution import list_successions
from axis.directory.snapshot import Directory
from axis.directory.values import MAX_TIMESTAMP, OfficeState, from_micros, to_micros
from axis.errors import AxisError


@dataclass(frozen=True, slots=True, kw_only=True)
class SigningOffice:
    """An office that is allowed to sign documents with a particular office code."""

    office_id: str
    closed_at: datetime | None = None  #: when the office closed; None if it is active
    #: the time from which it may no longer sign; None if no end is known
    until: datetime | None = None


def list_signing_offices(
    directory: Directory, code: str, at: datetime, grace: timedelta
) -> tuple[SigningOffice, ...]:
    """Return the offices that may sign documents with an office code at the given time.

    The holder of the code comes first, followed by offices in their grace period. The caller admits
    the package if the certificate and the system belong to one of them. The result is empty if no
    office has or ever had the code.

    Raises:
        AxisError: ``sender.closed``: the last office with this code closed more than ``grace`` ago.
    """
    t = to_micros(at)
    signing_offices: list[SigningOffice] = []
    ended: list[tuple[datetime, OfficeRecord]] = []
    for fact in reversed(directory.get_code_holders(code)):
        record = directory.get_record(fact.office_id)
        if (
            record is None
            or fact.start > t
            or any(s.office_id == fact.office_id for s in signing_offices)
        ):
            continue
        status = get_status_at(record, t)
        if status is not None and status.state == OfficeState.ACTIVE:
            end = from_micros(status.end) if status.end < MAX_TIMESTAMP else None
            signatory = SigningOffice(
                office_id=record.office_id, until=end + grace if end else None
            )
            if fact.start <= t < fact.end:
                signing_offices.insert(0, signatory)
            else:  # its code was changed: the old code stays valid for the grace period
                changed = from_micros(fact.end)
                if changed is not None and at < changed + grace:
                    signing_offices.append(
                        SigningOffice(office_id=record.office_id, until=changed + grace)
                    )
        elif status is not None and status.state == OfficeState.CLOSED:
            closed = from_micros(status.start)
            if closed is None:
                continue
            if at < closed + grace:
                until = closed + grace
                signing_offices.append(
                    SigningOffice(office_id=record.office_id, closed_at=closed, until=until)
                )
            else:
                ended.append((closed, record))
    if not signing_offices and ended:
        closed, record = max(ended, key=lambda pair: pair[0])
        raise AxisError(
            "sender.closed",
            code=code,
            closed_at=_format_timestamp(closed),
            until=_format_timestamp(closed + grace),
            successor=_format_successor_codes(directory, record, t),
        )
    return tuple(signing_offices)


def _format_successor_codes(directory: Directory, record: OfficeRecord, t: int) -> str:
    codes = []
    for fact in list_successions(record, t):
        successor = directory.get_record(fact.successor_id or "")
        if successor is not None:
            codes.append(get_code_at(successor, t))
    return ", ".join(codes) or "–"


def _format_timestamp(at: datetime) -> str:
    return at.isoformat().replace("+00:00", "Z")
