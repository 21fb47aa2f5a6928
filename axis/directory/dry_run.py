"""Preview the effects of a reorganisation plan on a copy of the directory; nothing is recorded.

The preview lists the offices that lose codes, the systems that gain or lose offices, the
undelivered documents that will be redirected or held, and the certificates of offices that close.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta

from axis.directory.errors import RecipientUnknownError
from axis.directory.records import (
    OfficeRecord,
    find_valid_fact,
    get_code_at,
    get_name_at,
    get_office_at,
    get_status_at,
)
from axis.directory.snapshot import Directory
from axis.directory.values import HeldAddress, OfficeState, ResolvedAddress, from_micros, to_micros


@dataclass(frozen=True, slots=True, kw_only=True)
class LostOfficeCode:
    """A code that an office loses in a reorganisation."""

    code: str
    name: str
    served_by: str | None  #: the code that receives its documents afterwards; None if they are held


@dataclass(frozen=True, slots=True, kw_only=True)
class SystemReassignment:
    """A change in an office's eOffice system that results from a reorganisation.

    The office either moves to another system or is left without one.
    """

    code: str
    name: str
    before: str | None
    after: str | None


@dataclass(frozen=True, slots=True, kw_only=True)
class UndeliveredDocument:
    """An undelivered document that a reorganisation may affect.

    The caller reads these from the deliveries in the database.
    """

    delivery_id: str
    address: str  #: the address as written by the sender
    office_id: str  #: the receiving office until now


@dataclass(frozen=True, slots=True, kw_only=True)
class RedirectionPreview:
    """The effect of a reorganisation on an undelivered document."""

    delivery_id: str
    address: str
    outcome: str  #: ``redirected``, ``held`` or ``unknown``
    to: str | None


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeCertificateRef:
    """A certificate and the office that it is bound to.

    The caller reads these from the certificate registry.
    """

    certificate: str
    office_id: str


@dataclass(frozen=True, slots=True, kw_only=True)
class ClosingOfficeCertificate:
    """A certificate that will no longer be accepted because its office is closing.

    It cannot be used for signing after ``until``.
    """

    certificate: str
    code: str
    name: str
    until: datetime


@dataclass(frozen=True, slots=True, kw_only=True)
class ReorganisationPreview:
    """The previewed effects of a reorganisation plan."""

    lost_codes: tuple[LostOfficeCode, ...]
    rehomed: tuple[SystemReassignment, ...]
    idle_systems: tuple[str, ...]  #: systems left without an office; their queues must be emptied
    redirections: tuple[RedirectionPreview, ...]
    expiring: tuple[ClosingOfficeCertificate, ...]


def preview_reorganisation(
    before: Directory,
    after: Directory,
    *,
    on: datetime,
    grace: timedelta,
    undelivered: Iterable[UndeliveredDocument] = (),
    certificates: Iterable[OfficeCertificateRef] = (),
) -> ReorganisationPreview:
    """Preview a reorganisation by comparing the directory before and after it.

    The comparison is made at the time ``on``.
    """
    t = to_micros(on)
    touched = [
        (old, new)
        for new in after.iter_records()
        if (old := before.get_record(new.office_id)) != new
    ]
    rehomed = tuple(_iter_reassignments(before, after, touched, on))
    lost = tuple(
        lost
        for old, new in touched
        if old is not None
        for lost in _iter_lost_codes(after, old, new, on, t)
    )
    return ReorganisationPreview(
        lost_codes=lost,
        rehomed=rehomed,
        idle_systems=_list_idle_systems(before, after, on),
        redirections=tuple(_iter_redirections(after, undelivered, on)),
        expiring=tuple(_iter_expiring_certificates(after, certificates, t, grace)),
    )


def _iter_lost_codes(
    after: Directory, old: OfficeRecord, new: OfficeRecord, on: datetime, t: int
) -> Iterator[LostOfficeCode]:
    kept = {fact.code for fact in new.codes if fact.start <= t < fact.end}
    for fact in old.codes:
        if fact.start <= t < fact.end and fact.code not in kept:
            resolved = after.resolve(fact.code, on)
            served = resolved.code if isinstance(resolved, ResolvedAddress) else None
            yield LostOfficeCode(code=fact.code, name=get_name_at(old, t), served_by=served)


def _iter_reassignments(
    before: Directory,
    after: Directory,
    touched: Iterable[tuple[OfficeRecord | None, OfficeRecord]],
    on: datetime,
) -> Iterator[SystemReassignment]:
    t = to_micros(on)
    for old, new in touched:
        status = get_status_at(new, t)
        is_operating = status is not None and status.state != OfficeState.CLOSED
        was = before.get_office_system(new.office_id, on) if old else None
        now = after.get_office_system(new.office_id, on) if is_operating else None
        if (was and was.system_id) != (now and now.system_id):
            yield SystemReassignment(
                code=get_code_at(new, t) if is_operating else get_code_at(new, t - 1),
                name=get_name_at(new, t),
                before=was.system_id if was else None,
                after=now.system_id if now else None,
            )


def _list_idle_systems(before: Directory, after: Directory, on: datetime) -> tuple[str, ...]:
    return tuple(sorted(_find_systems_in_use(before, on) - _find_systems_in_use(after, on)))


def _find_systems_in_use(directory: Directory, on: datetime) -> set[str]:
    t = to_micros(on)
    busy = set()
    for record in directory.iter_records():
        acting = find_valid_fact(record.actings, t)
        if acting is not None and get_office_at(record, t).state != OfficeState.CLOSED:
            busy.add(acting.system_id)
    return busy


def _iter_redirections(
    after: Directory, undelivered: Iterable[UndeliveredDocument], on: datetime
) -> Iterator[RedirectionPreview]:
    for delivery in undelivered:
        try:
            resolved = after.resolve(delivery.address, on)
        except RecipientUnknownError:
            outcome, to = "unknown", None
        else:
            if isinstance(resolved, HeldAddress):
                outcome, to = "held", None
            elif resolved.office_id == delivery.office_id:
                continue
            else:
                outcome, to = "redirected", resolved.code
        yield RedirectionPreview(
            delivery_id=delivery.delivery_id, address=delivery.address, outcome=outcome, to=to
        )


def _iter_expiring_certificates(
    after: Directory, certificates: Iterable[OfficeCertificateRef], t: int, grace: timedelta
) -> Iterator[ClosingOfficeCertificate]:
    for held in certificates:
        record = after.get_record(held.office_id)
        status = get_status_at(record, t) if record else None
        if record is None or status is None or status.state != OfficeState.CLOSED:
            continue
        ended = from_micros(status.start)
        if ended is None:
            continue
        yield ClosingOfficeCertificate(
            certificate=held.certificate,
            code=get_code_at(record, status.start - 1),
            name=get_name_at(record, status.start - 1),
            until=ended + grace,
        )
