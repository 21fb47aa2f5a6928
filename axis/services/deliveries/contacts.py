"""List the offices that have pending deliveries, with their contact details."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

import sqlalchemy as sa

from axis.directory.snapshot import Directory
from axis.directory.values import ContactFact
from axis.services.deliveries.stuck import DeliveryFilter
from axis.services.deliveries.totals import DeliveryGrouping, count_stuck_deliveries
from axis.services.offices.locations import OfficeSnapshot, get_office_snapshot
from axis.services.search.unrouted import UnroutedPackage
from axis.settings import Settings
from axis.store.delivery_counts import DeliveryCount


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
    unrouted: Sequence[UnroutedPackage] = (),
) -> list[OfficeBacklog]:
    """Return the offices that have matching deliveries, ordered by province and code.

    An office without its own contact uses the contact of its nearest parent office. An empty filter
    selects the deliveries that need an operator's attention.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    by = DeliveryGrouping.OFFICE
    totals = count_stuck_deliveries(
        engine, chosen, settings, by, now=now, directory=directory, is_brief=True, unrouted=unrouted
    )
    offices = [
        OfficeBacklog(
            place=get_office_snapshot(directory, group.count.key, at=now),
            count=group.count,
            contact=group.contact,
            contact_of=group.contact_of,
        )
        for group in totals.groups
        if group.count.key is not None
    ]
    return sorted(offices, key=lambda office: (office.place.province, office.place.code))
