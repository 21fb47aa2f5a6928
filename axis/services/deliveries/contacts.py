"""List the offices that have pending deliveries, with their contact details."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime

import sqlalchemy as sa

from axis.directory.snapshot import Directory
from axis.directory.values import ContactFact
from axis.services.deliveries.stuck import DeliveryFilter, build_report_filter
from axis.services.reports.locations import OfficeSnapshot, find_office_contact, get_office_snapshot
from axis.settings import Settings
from axis.store.delivery_search import DeliveryCount, count_by_office
from axis.store.engine import transaction


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeBacklog:
    """An office with unconfirmed deliveries."""

    place: OfficeSnapshot
    count: DeliveryCount
    contact: ContactFact | None
    contact_of: str = ""  #: the name of the contact's office, which may be a parent office


def list_office_backlogs(
    engine: sa.Engine,
    chosen: DeliveryFilter,
    settings: Settings,
    *,
    directory: Directory,
    now: datetime,
) -> list[OfficeBacklog]:
    """Return the offices that have matching deliveries, ordered by province and code.

    An office without its own contact uses the contact of its nearest parent office. An empty filter
    selects the deliveries that need an operator's attention.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    chosen = build_report_filter(chosen, settings, now)
    with transaction(engine) as connection:
        counts = count_by_office(connection, chosen)
    offices = [_build_office_backlog(directory, count, now) for count in counts]
    return sorted(offices, key=lambda office: (office.place.province, office.place.code))


def _build_office_backlog(
    directory: Directory, count: DeliveryCount, now: datetime
) -> OfficeBacklog:
    place = get_office_snapshot(directory, count.key or "", at=now)
    contact = find_office_contact(directory, place, now)
    name = get_office_snapshot(directory, contact.office_id, at=now).name if contact else ""
    return OfficeBacklog(place=place, count=count, contact=contact, contact_of=name)
