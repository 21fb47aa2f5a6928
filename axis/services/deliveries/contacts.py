"""List the offices that have pending deliveries, with their contact details."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime

import sqlalchemy as sa

from axis.directory.records import in_force
from axis.directory.snapshot import Directory
from axis.directory.values import ContactFact, micros
from axis.services.deliveries.stuck import Filter, in_need
from axis.services.reports.locations import Place, place_of
from axis.settings import ClockSettings
from axis.store.delivery_search import Count, count_by_office
from axis.store.engine import transaction


@dataclass(frozen=True, slots=True, kw_only=True)
class WaitingOffice:
    """An office with unconfirmed deliveries."""

    place: Place
    count: Count
    contact: ContactFact | None
    contact_of: str = ""  #: the name of the contact's office, which may be a parent office


def waiting_offices(
    engine: sa.Engine, chosen: Filter, clock: ClockSettings, *, directory: Directory, now: datetime
) -> list[WaitingOffice]:
    """Return the offices of the deliveries that match a filter, by province and code.

    An office without its own contact uses the contact of its nearest parent office. An empty filter
    selects the deliveries that need an operator's attention.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    if not chosen.facts():
        chosen = Filter(in_need=in_need(clock, now))
    with transaction(engine) as connection:
        counts = count_by_office(connection, chosen)
    offices = [_office(directory, count, now) for count in counts]
    return sorted(offices, key=lambda office: (office.place.province, office.place.code))


def _office(directory: Directory, count: Count, now: datetime) -> WaitingOffice:
    place = place_of(directory, count.key or "", at=now)
    contact = contact_for(directory, place, now)
    name = place_of(directory, contact.office_id, at=now).name if contact else ""
    return WaitingOffice(place=place, count=count, contact=contact, contact_of=name)


def contact_for(directory: Directory, place: Place, at: datetime) -> ContactFact | None:
    """Return the contact details of an office, or else of its nearest parent office."""
    for office_id in (place.office_id, *place.above):
        record = directory.record(office_id)
        contact = in_force(record.contacts, micros(at)) if record else None
        if contact is not None and (contact.phone or contact.email):
            return contact
    return None
