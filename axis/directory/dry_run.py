"""Preview the effects of a reorganisation plan on a copy of the directory; nothing is recorded.

The preview lists the offices that lose codes, the systems that gain or lose offices, the
undelivered documents that will be redirected or held, and the certificates of offices that close.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta

from axis.directory.errors import RecipientUnknownError
from axis.directory.records import Record, code_at, in_force, name_at, office_at, standing_at
from axis.directory.snapshot import Directory
from axis.directory.values import Held, Served, State, micros, moment


@dataclass(frozen=True, slots=True, kw_only=True)
class LostCode:
    """A code that an office loses in a reorganisation."""

    code: str
    name: str
    served_by: str | None  #: the code that receives its documents afterwards; None if they are held


@dataclass(frozen=True, slots=True, kw_only=True)
class Rehoming:
    """An office that moves to another system, or loses its system, in a reorganisation."""

    code: str
    name: str
    before: str | None
    after: str | None


@dataclass(frozen=True, slots=True, kw_only=True)
class Undelivered:
    """An undelivered document that a reorganisation may affect.

    The caller reads these from the deliveries in the database.
    """

    delivery_id: str
    address: str  #: the address as written by the sender
    office_id: str  #: the receiving office until now


@dataclass(frozen=True, slots=True, kw_only=True)
class Redirection:
    """The effect of a reorganisation on an undelivered document."""

    delivery_id: str
    address: str
    outcome: str  #: ``redirected``, ``held`` or ``unknown``
    to: str | None


@dataclass(frozen=True, slots=True, kw_only=True)
class CertificateHeld:
    """A certificate and the office that it is bound to.

    The caller reads these from the certificate registry.
    """

    certificate: str
    office_id: str


@dataclass(frozen=True, slots=True, kw_only=True)
class ExpiringName:
    """A certificate that may no longer sign after ``until``, because its office closes."""

    certificate: str
    code: str
    name: str
    until: datetime


@dataclass(frozen=True, slots=True, kw_only=True)
class Rehearsal:
    """The previewed effects of a reorganisation plan."""

    lost_codes: tuple[LostCode, ...]
    rehomed: tuple[Rehoming, ...]
    idle_systems: tuple[str, ...]  #: systems left without an office; their queues must be emptied
    redirections: tuple[Redirection, ...]
    expiring: tuple[ExpiringName, ...]


def rehearse(
    before: Directory,
    after: Directory,
    *,
    on: datetime,
    grace: timedelta,
    undelivered: Iterable[Undelivered] = (),
    certificates: Iterable[CertificateHeld] = (),
) -> Rehearsal:
    """Compare the directory before and after a reorganisation plan, at the time ``on``."""
    t = micros(on)
    touched = [
        (old, new) for new in after.records() if (old := before.record(new.office_id)) != new
    ]
    rehomed = tuple(_rehomed(before, after, touched, on))
    lost = tuple(
        lost for old, new in touched if old is not None for lost in _lost(after, old, new, on, t)
    )
    return Rehearsal(
        lost_codes=lost,
        rehomed=rehomed,
        idle_systems=_idle(before, after, on),
        redirections=tuple(_redirections(after, undelivered, on)),
        expiring=tuple(_expiring(after, certificates, t, grace)),
    )


def _lost(after: Directory, old: Record, new: Record, on: datetime, t: int) -> Iterator[LostCode]:
    kept = {fact.code for fact in new.codes if fact.start <= t < fact.end}
    for fact in old.codes:
        if fact.start <= t < fact.end and fact.code not in kept:
            resolved = after.resolve(fact.code, on)
            served = resolved.code if isinstance(resolved, Served) else None
            yield LostCode(code=fact.code, name=name_at(old, t), served_by=served)


def _rehomed(
    before: Directory,
    after: Directory,
    touched: Iterable[tuple[Record | None, Record]],
    on: datetime,
) -> Iterator[Rehoming]:
    t = micros(on)
    for old, new in touched:
        status = standing_at(new, t)
        is_operating = status is not None and status.state != State.CLOSED
        was = before.system_of(new.office_id, on) if old else None
        now = after.system_of(new.office_id, on) if is_operating else None
        if (was and was.system_id) != (now and now.system_id):
            yield Rehoming(
                code=code_at(new, t) if is_operating else code_at(new, t - 1),
                name=name_at(new, t),
                before=was.system_id if was else None,
                after=now.system_id if now else None,
            )


def _idle(before: Directory, after: Directory, on: datetime) -> tuple[str, ...]:
    return tuple(sorted(_busy(before, on) - _busy(after, on)))


def _busy(directory: Directory, on: datetime) -> set[str]:
    t = micros(on)
    busy = set()
    for record in directory.records():
        acting = in_force(record.actings, t)
        if acting is not None and office_at(record, t).state != State.CLOSED:
            busy.add(acting.system_id)
    return busy


def _redirections(
    after: Directory, undelivered: Iterable[Undelivered], on: datetime
) -> Iterator[Redirection]:
    for delivery in undelivered:
        try:
            resolved = after.resolve(delivery.address, on)
        except RecipientUnknownError:
            outcome, to = "unknown", None
        else:
            if isinstance(resolved, Held):
                outcome, to = "held", None
            elif resolved.office_id == delivery.office_id:
                continue
            else:
                outcome, to = "redirected", resolved.code
        yield Redirection(
            delivery_id=delivery.delivery_id, address=delivery.address, outcome=outcome, to=to
        )


def _expiring(
    after: Directory, certificates: Iterable[CertificateHeld], t: int, grace: timedelta
) -> Iterator[ExpiringName]:
    for held in certificates:
        record = after.record(held.office_id)
        status = standing_at(record, t) if record else None
        if record is None or status is None or status.state != State.CLOSED:
            continue
        ended = moment(status.start)
        if ended is None:
            continue
        yield ExpiringName(
            certificate=held.certificate,
            code=code_at(record, status.start - 1),
            name=name_at(record, status.start - 1),
            until=ended + grace,
        )
