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

from axis import VIETNAM_TIMEZONE
from axis.delivery.model.change_set import DeliveryChanges
from axis.delivery.model.values import Delivery
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.routing import route_delivery
from axis.delivery.transport.states import ENDED_STATES
from axis.delivery.workdays import WorkdayCalendar, compute_delivery_deadline
from axis.directory.records import find_valid_fact
from axis.directory.snapshot import Directory
from axis.directory.values import to_micros
from axis.envelope.types.registry import TypeRegistry
from axis.ledger.entry import EntrySealer, LedgerEntry
from axis.ledger.events import LedgerEvent
from axis.settings import SchedulerSettings
from axis.store.assignments import OfficeAssignment, list_due_assignments
from axis.store.deliveries import lock_deliveries
from axis.store.delivery_changes import save_changes
from axis.store.due_work import has_deliveries_older_than
from axis.store.engine import transaction
from axis.store.reminders import find_reminder_times, lock_deliveries_to_remind, save_reminders

log = logging.getLogger(__name__)

KIND_REMIND: Final = "remind"
KIND_ESCALATE: Final = "escalate"
KIND_DUE_SOON: Final = "due-soon"  #: a reply is due soon
BATCH_SIZE: Final = 500


def _choose_due_reminder_kind(
    request: OfficeAssignment, known: Mapping[str, datetime], days: WorkdayCalendar, before: int
) -> str | None:
    """Return which deadline reminder to send for a request, or None if already sent.

    A postponed due date gets a reminder of its own, unless the last one was at most ``before``
    working days before it.
    """
    assert request.due_at is not None  # noqa: S101  callers pass requests with a due date
    reminded = {kind: at for kind, at in known.items() if kind.startswith("due")}
    if not reminded:
        return KIND_DUE_SOON
    kind = f"due {request.due_at.astimezone(VIETNAM_TIMEZONE):%Y-%m-%d}"
    latest = max(reminded.values())
    is_known = kind in reminded or days.add_working_days(latest, before) >= request.due_at
    return None if is_known else kind


@dataclass(frozen=True, slots=True, kw_only=True)
class ReminderSender:
    """The scheduler task that sends reminders and escalations."""

    engine: sa.Engine
    settings: SchedulerSettings
    sealer: EntrySealer
    clock: Callable[[], datetime]
    days: WorkdayCalendar = field(default_factory=WorkdayCalendar)

    def run_round(self, directory: Directory, types: TypeRegistry) -> int:
        """Send the reminders and escalations that are due and return how many were sent.

        Raises:
            DatabaseUnavailableError: the next round does the rest.
        """
        wait = timedelta(hours=self.settings.escalate_hours)
        late = sum(
            self._remind_late(kind, lane, extra_delay, directory)
            for kind, extra_delay in ((KIND_REMIND, timedelta(0)), (KIND_ESCALATE, wait))
            for lane in PriorityLane
        )
        return late + self._remind_due_soon(directory, types)

    def _remind_due_soon(self, directory: Directory, types: TypeRegistry) -> int:
        """Remind offices of unanswered requests whose deadline is approaching."""
        now, count = self.clock(), 0
        with transaction(self.engine) as connection:
            for rules in types.reminding():
                assert rules.deadline is not None  # noqa: S101  reminders need a deadline
                before = rules.deadline.remind_days
                until = self.days.add_working_days(now, before)
                due = list_due_assignments(connection, rules, since=now, until=until, as_of=now)
                unanswered = {
                    request.delivery_id: request
                    for request in due
                    if request.answered_at is None and request.state not in ENDED_STATES
                }
                known = find_reminder_times(connection, unanswered)
                kinds: dict[str, set[UUID]] = {}
                for delivery_id, request in unanswered.items():
                    kind = _choose_due_reminder_kind(
                        request, known.get(delivery_id, {}), self.days, before
                    )
                    if kind is not None:
                        kinds.setdefault(kind, set()).add(delivery_id)
                for kind, delivery_ids in sorted(kinds.items()):
                    late = lock_deliveries(connection, delivery_ids)
                    ordered = sorted(
                        late.values(), key=lambda delivery: (delivery.package_id, delivery.address)
                    )
                    count += self._record_reminders(
                        connection, ordered, kind, KIND_DUE_SOON, directory, now
                    )
        return count

    def _remind_late(
        self, kind: str, lane: PriorityLane, extra_delay: timedelta, directory: Directory
    ) -> int:
        now = self.clock()
        express = timedelta(minutes=self.settings.late_express_minutes)
        # Deliveries routed after this cannot be late; for the others, working days decide.
        earliest = express if lane is PriorityLane.EXPRESS else timedelta(hours=12)
        before = now - earliest - extra_delay
        with transaction(self.engine) as connection:
            if not has_deliveries_older_than(connection, before):
                return 0
            late = [
                delivery
                for delivery in lock_deliveries_to_remind(
                    connection, kind, lane, before=before, limit=BATCH_SIZE
                )
                if compute_delivery_deadline(
                    lane, delivery.routed_at, express=express, days=self.days
                )
                + extra_delay
                <= now
            ]
            return self._record_reminders(connection, late, kind, f"late-{kind}", directory, now)

    def _record_reminders(
        self,
        connection: sa.Connection,
        late: Sequence[Delivery],
        kind: str,
        reason: str,
        directory: Directory,
        now: datetime,
    ) -> int:
        reminders, changes = [], DeliveryChanges()
        for delivery in late:
            contact = self._find_contact_email(delivery, kind, directory, now)
            entry = self.sealer.seal(
                LedgerEntry(
                    event=LedgerEvent.DEADLINE_REMINDER,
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
            changes.update(replace(delivery, last_entry=entry.entry_id), entry)
            reminders.append((delivery.id, contact))
        save_changes(connection, changes)
        save_reminders(connection, reminders, kind=kind, at=now)
        for delivery_id, contact in reminders:
            log.warning(
                "a deadline is approaching or has passed",
                extra={"delivery": str(delivery_id), "kind": kind, "contact": contact},
            )
        return len(reminders)

    def _find_contact_email(
        self, delivery: Delivery, kind: str, directory: Directory, now: datetime
    ) -> str:
        """Return the email address that should receive a reminder or escalation.

        Escalations always go to the operator's contact. If the office merged since, its successor
        is reminded.
        """
        record = None
        if kind != KIND_ESCALATE:
            route = route_delivery(delivery, directory, now)
            record = directory.get_record(route.delivery.office_id)
        contact = find_valid_fact(record.contacts, to_micros(now)) if record else None
        return (contact.email if contact else "") or self.settings.contact
