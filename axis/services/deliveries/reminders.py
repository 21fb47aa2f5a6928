"""Remind recipients of late deliveries, and escalate to the operator's contact.

A reminder is written to the ledger and to the log, once for each delivery and kind. A reminder that
a reply is due soon is written once for each due date. This module sends no mail, so a mail
forwarder must read the log.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.lanes import Lane
from axis.delivery.routing import route_now
from axis.delivery.states import OVER
from axis.delivery.values import Delivery
from axis.delivery.workdays import VIETNAM, Workdays, due_at
from axis.directory.records import in_force
from axis.directory.snapshot import Directory
from axis.directory.values import micros
from axis.envelope.types.registry import TypeRegistry
from axis.ledger.entry import Entry, Sealer
from axis.ledger.events import Event
from axis.settings import ClockSettings
from axis.store.assignments import Assignment, due_between
from axis.store.deliveries import lock_deliveries, save_deliveries
from axis.store.engine import transaction
from axis.store.ledger import append
from axis.store.reminders import add_reminders, reminders_of, unreminded

log = logging.getLogger(__name__)

REMIND: Final = "remind"
ESCALATE: Final = "escalate"
DUE: Final = "due-soon"  #: a reply is due soon
CHUNK: Final = 500


def _kind_due(
    request: Assignment, known: Mapping[str, datetime], days: Workdays, before: int
) -> str | None:
    """Return the reminder kind for a due date, or None if that reminder was already sent.

    A postponed due date gets a reminder of its own, unless the last one was at most ``before``
    working days before it.
    """
    assert request.due_at is not None  # noqa: S101  callers pass requests with a due date
    reminded = {kind: at for kind, at in known.items() if kind.startswith("due")}
    if not reminded:
        return DUE
    kind = f"due {request.due_at.astimezone(VIETNAM):%Y-%m-%d}"
    latest = max(reminded.values())
    is_known = kind in reminded or days.later(latest, before) >= request.due_at
    return None if is_known else kind


@dataclass(frozen=True, slots=True, kw_only=True)
class Reminders:
    """The scheduler task that sends reminders and escalations."""

    engine: sa.Engine
    settings: ClockSettings
    sealer: Sealer
    clock: Callable[[], datetime]
    days: Workdays = field(default_factory=Workdays)

    def round(self, directory: Directory, types: TypeRegistry) -> int:
        """Send the reminders and escalations that are due, and return their number.

        Raises:
            DatabaseUnavailableError: the next round does the rest.
        """
        wait = timedelta(hours=self.settings.escalate_hours)
        late = sum(
            self._remind_late(kind, lane, extra_delay, directory)
            for kind, extra_delay in ((REMIND, timedelta(0)), (ESCALATE, wait))
            for lane in Lane
        )
        return late + self._remind_due_soon(directory, types)

    def _remind_due_soon(self, directory: Directory, types: TypeRegistry) -> int:
        """Remind offices that have not answered a request that is due soon."""
        now, count = self.clock(), 0
        with transaction(self.engine) as connection:
            for rules in types.reminding():
                assert rules.deadline is not None  # noqa: S101  reminders need a deadline
                before = rules.deadline.remind_days
                until = self.days.later(now, before)
                due = due_between(connection, rules, since=now, until=until, as_of=now)
                unanswered = {
                    request.delivery_id: request
                    for request in due
                    if request.answered_at is None and request.state not in OVER
                }
                known = reminders_of(connection, unanswered)
                kinds: dict[str, set[UUID]] = {}
                for delivery_id, request in unanswered.items():
                    kind = _kind_due(request, known.get(delivery_id, {}), self.days, before)
                    if kind is not None:
                        kinds.setdefault(kind, set()).add(delivery_id)
                for kind, delivery_ids in sorted(kinds.items()):
                    late = lock_deliveries(connection, delivery_ids)
                    ordered = sorted(
                        late.values(), key=lambda delivery: (delivery.package_id, delivery.address)
                    )
                    count += self._record(connection, ordered, kind, DUE, directory, now)
        return count

    def _remind_late(self, kind: str, lane: Lane, extra_delay: timedelta, directory: Directory) -> int:
        now = self.clock()
        express = timedelta(minutes=self.settings.late_express_minutes)
        # Deliveries routed after this cannot be late; for the others, working days decide.
        earliest = express if lane is Lane.EXPRESS else timedelta(hours=12)
        with transaction(self.engine) as connection:
            late = [
                delivery
                for delivery in unreminded(
                    connection, kind, lane, before=now - earliest - extra_delay, limit=CHUNK
                )
                if due_at(lane, delivery.routed_at, express=express, days=self.days) + extra_delay <= now
            ]
            return self._record(connection, late, kind, f"late-{kind}", directory, now)

    def _record(
        self,
        connection: sa.Connection,
        late: Sequence[Delivery],
        kind: str,
        reason: str,
        directory: Directory,
        now: datetime,
    ) -> int:
        reminders, saved, entries = [], [], []
        for delivery in late:
            contact = self._contact(delivery, kind, directory, now)
            entry = self.sealer.seal(
                Entry(
                    event=Event.DEADLINE_REMINDER,
                    at=now,
                    package_id=delivery.package_id,
                    delivery_id=delivery.id,
                    # repeated if the delivery is resent
                    occurrence=f"{kind} {delivery.last_entry}",
                    prev=delivery.last_entry,
                    reason=reason,
                    recipient=delivery.address,
                    who=contact or None,
                )
            )
            entries.append(entry)
            saved.append(replace(delivery, last_entry=entry.entry_id))
            reminders.append((delivery.id, contact))
        append(connection, entries)
        save_deliveries(connection, saved)
        add_reminders(connection, reminders, kind=kind, at=now)
        for delivery_id, contact in reminders:
            log.warning(
                "a deadline is near or over",
                extra={"delivery": str(delivery_id), "kind": kind, "contact": contact},
            )
        return len(reminders)

    def _contact(self, delivery: Delivery, kind: str, directory: Directory, now: datetime) -> str:
        """Return the e-mail address to remind: the office's, or the operator's contact.

        Escalations always go to the operator's contact. If the office merged since, its successor
        is reminded.
        """
        record = None
        if kind != ESCALATE:
            route = route_now(delivery, directory, now)
            record = directory.record(route.delivery.office_id)
        contact = in_force(record.contacts, micros(now)) if record else None
        return (contact.email if contact else "") or self.settings.contact
