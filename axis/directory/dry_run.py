"""Preview the effects of a reorganisation plan on a copy of the directory; nothing is recorded.

The preview lists the offices that lose codes, the systems that gain or lose offices, the
undelivered documents that will be redirected or held, and the certificates of offices that close.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from enum import StrEnum

from axis.directory.errors import RecipientUnknownError
from axis.directory.records import (
    OfficeRecord,
    find_valid_fact,
    get_code_at,
    get_name_at,
    get_status_at,
)
from axis.directory.snapshot import Directory
from axis.directory.values import (
    HeldAddress,
    OfficeState,
    ResolvedAddress,
    SplitRuleKind,
    from_micros,
    to_micros,
)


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


class DeliveryOutlook(StrEnum):
    """The way in which a pending delivery continues."""

    ROUTED = "routed"
    BY_RULE = "by-rule"  #: the document's type or subunit decides among the successors
    HELD = "held"
    NO_SYSTEM = "no-system"  #: held until the receiving office has a connected system


@dataclass(frozen=True, slots=True, kw_only=True)
class ReroutedDeliveries:
    """The pending deliveries of one office that continue differently after a change."""

    office_id: str
    outlook: DeliveryOutlook
    to_office_id: str | None  #: the receiving office after the change, if it is known
    count: int


def preview_pending_deliveries(
    before: Directory, after: Directory, pending: Mapping[tuple[str, str], int], on: datetime
) -> tuple[ReroutedDeliveries, ...]:
    """Return the pending deliveries that a change reroutes, holds or releases at the time ``on``.

    ``pending`` counts the deliveries by receiving office and written address.
    """
    counts: Counter[tuple[str, DeliveryOutlook, str | None]] = Counter()
    for (office_id, address), count in pending.items():
        old, new = (_predict_route(d, office_id, address, on) for d in (before, after))
        if old != new:
            counts[office_id, *new] += count
    return tuple(
        ReroutedDeliveries(office_id=office_id, outlook=outlook, to_office_id=to, count=count)
        for (office_id, outlook, to), count in counts.most_common()
    )


def _predict_route(
    directory: Directory, office_id: str, address: str, on: datetime
) -> tuple[DeliveryOutlook, str | None]:
    try:
        resolved = directory.resolve_through(address, office_id, on)
    except RecipientUnknownError:
        return DeliveryOutlook.HELD, None
    record, t = directory.get_record(office_id), to_micros(on)
    kinds = {rule.kind for rule in (record.rules if record else ()) if rule.start <= t < rule.end}
    if resolved.by_rule and kinds & {SplitRuleKind.SUBUNIT, SplitRuleKind.DOCUMENT_TYPE}:
        return DeliveryOutlook.BY_RULE, None
    if isinstance(resolved, HeldAddress):
        return DeliveryOutlook.HELD, None
    system = directory.get_office_system(resolved.office_id, on)
    outlook = DeliveryOutlook.ROUTED if system and system.connected else DeliveryOutlook.NO_SYSTEM
    return outlook, resolved.office_id


def preview_reorganisation(
    before: Directory,
    after: Directory,
    *,
    on: datetime,
    grace: timedelta,
    undelivered: Iterable[UndeliveredDocument] = (),
    certificates: Iterable[OfficeCertificateRef] = (),
    office_ids: Iterable[str] | None = None,
) -> ReorganisationPreview:
    """Preview a reorganisation by comparing the directory before and after it.

    The comparison is made at the time ``on``. If the caller knows the ``office_ids`` that changed,
    the other offices are not compared.
    """
    t = to_micros(on)
    records = after.iter_records() if office_ids is None else map(after.get_record, office_ids)
    touched = [
        (old, new)
        for new in records
        if new is not None and (old := before.get_record(new.office_id)) != new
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
        idle_systems=_list_idle_systems(after, touched, t),
        redirections=tuple(_iter_redirections(after, undelivered, on)),
        expiring=tuple(_iter_expiring_certificates(after, certificates, t, grace)),
    )


def _iter_lost_codes(
    after: Directory, old: OfficeRecord, new: OfficeRecord, on: datetime, t: int
) -> Iterator[LostOfficeCode]:
    kept = {fact.code for fact in new.codes if fact.start <= t < fact.end}
    for fact in old.codes:
        if fact.start <= t < fact.end and fact.code not in kept:
            try:
                resolved = after.resolve(fact.code, on)
            except RecipientUnknownError:  # the change that assigned the code is being revoked
                resolved = None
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


def _list_idle_systems(
    after: Directory, touched: Iterable[tuple[OfficeRecord | None, OfficeRecord]], t: int
) -> tuple[str, ...]:
    idle = {system for old, _ in touched if old and (system := _find_system_in_use(old, t))}
    for record in after.iter_records():
        if not idle:
            break
        for acting in record.actings:
            if acting.system_id in idle:
                idle.discard(_find_system_in_use(record, t))
    return tuple(sorted(idle))


def _find_system_in_use(record: OfficeRecord, t: int) -> str:
    """Return the id of an office's system, or "" if it has none or is closed."""
    acting, status = find_valid_fact(record.actings, t), get_status_at(record, t)
    is_closed = status is not None and status.state == OfficeState.CLOSED
    return "" if acting is None or is_closed else acting.system_id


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
