"""Tell whether an office is connected, and what is waiting for it.

The functions raise ``DatabaseUnavailableError`` if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from axis.delivery.selection import Selection
from axis.directory.reach import SystemReachability
from axis.directory.selection import build_office_set
from axis.directory.values import Office, OfficeState
from axis.services.deliveries.stuck import DeliveryFilter, compute_late_thresholds
from axis.services.deliveries.totals import DeliveryCount, DeliveryGrouping, count_stuck_deliveries
from axis.services.offices.locations import get_office_snapshot
from axis.services.search.unrouted import UnroutedPackage
from axis.services.status.recipients import OfficeCard, RecipientReporter
from axis.services.systems.reachability import ReachabilityQuery, load_connections
from axis.store.directory import load_directory_part
from axis.store.engine import read_transaction


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeStatus:
    """The connection, backlog and contact of an office."""

    office: Office
    card: OfficeCard
    successors: Sequence[str]  #: the codes of those of a closed office
    system_id: str | None
    reach: SystemReachability | None  #: None unless the office is active
    heard_at: datetime | None
    incoming: DeliveryFilter  #: selects its unconfirmed and recently failed deliveries
    waiting: DeliveryCount  #: the totals of these
    needing: int  #: how many of them are overdue, held or failed
    cancelled: int  #: its deliveries that an operator has recently cancelled
    outgoing: int  #: the deliveries of its own documents that are overdue, held or failed

    @property
    def is_well(self) -> bool:
        """Whether the office can receive, and nothing for it needs attention."""
        is_cut_off = self.reach in {SystemReachability.SILENT, SystemReachability.NO_SYSTEM}
        is_suspended = self.office.state == OfficeState.SUSPENDED
        return not (is_cut_off or is_suspended or self.needing)


def load_office_status(
    reporter: RecipientReporter, office: Office, unrouted: Sequence[UnroutedPackage]
) -> OfficeStatus:
    """Return the status of an office."""
    engine, settings, now = reporter.engine, reporter.settings, reporter.now
    ids = frozenset({office.office_id})
    with read_transaction(engine) as connection:
        directory = load_directory_part(connection, ids)
    query = ReachabilityQuery(clock=settings.clock, now=now, directory=directory, office_ids=ids)
    connections = load_connections(engine, query)
    seen = next(iter(connections.list_offices(connections.groups)), None)
    offices, late = build_office_set(directory, ids), compute_late_thresholds(settings, now)
    incoming = DeliveryFilter(selection=Selection(recipients=offices))

    def count(chosen: DeliveryFilter) -> DeliveryCount:
        by = DeliveryGrouping.CAUSE
        return count_stuck_deliveries(engine, chosen, settings, by, now=now, unrouted=unrouted).all

    return OfficeStatus(
        office=office,
        card=replace(reporter, directory=directory).look_up([(office.office_id, office.code)])[0],
        successors=get_office_snapshot(directory, office.office_id, at=now).successors,
        system_id=seen.system_id if seen else None,
        reach=seen.reach if seen else None,
        heard_at=seen.heard_at if seen else None,
        incoming=incoming,
        waiting=count(incoming),
        needing=count(replace(incoming, in_need=late)).deliveries,
        cancelled=count(
            replace(incoming, selection=replace(incoming.selection, causes=frozenset({"given-up"})))
        ).deliveries,
        outgoing=count(
            DeliveryFilter(selection=Selection(senders=offices), in_need=late)
        ).deliveries,
    )
