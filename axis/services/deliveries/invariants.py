"""Check documents against the delivery invariants, and keep an alarm for each violation.

The check only reads documents, and takes no lock. It follows the ledger, which records every change
of a delivery. After a crash, the documents of the interrupted batch are checked again.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from hashlib import blake2b
from itertools import groupby
from typing import Final, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.invariant_names import DeliveryInvariant
from axis.delivery.invariants import (
    CORRECTION_TIME,
    INVARIANT_LABELS,
    InvariantViolation,
    find_violations,
)
from axis.delivery.model.document_set import DocumentSet
from axis.directory.inheritance import find_written_office
from axis.directory.snapshot import Directory
from axis.errors import AxisError, FaultCategory, Refusal
from axis.store import invariants as store
from axis.store.alarms import AlarmRecord, mark_alarms_ended, save_alarm, select_subject_alarms
from axis.store.directory import load_latest_directory
from axis.store.documents import LoadScope, load_document_set
from axis.store.engine import read_snapshot, read_transaction, transaction
from axis.store.errors import DatabaseUnavailableError, SchemaOutdatedError

log = logging.getLogger(__name__)

CHECK_INTERVAL_S: Final = 60.0
VIOLATION_CODE: Final = "delivery.invariant"
FAILURE_CODE: Final = "delivery.unchecked"
_FAILURE_NAME: Final = "unchecked"  #: in a subject, in place of an invariant
_BATCH_ENTRIES: Final = 5000
_BATCH_S: Final = 0.5
#: A document is not checked again for this long for each of its recipients.
_PAUSE_PER_RECIPIENT: Final = timedelta(seconds=0.25)


class DocumentVerdict(NamedTuple):
    """The result of checking one document."""

    problems: list[Refusal]  #: one for each broken invariant, however many offices it concerns
    recipients: int = 0
    is_final: bool = True  #: False if the scheduler may still correct a misdelivery


def check_document(engine: sa.Engine, document_id: UUID, now: datetime) -> DocumentVerdict:
    """Check one document as it is stored now. A failure of the check is a problem too.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    try:
        return _judge_document(engine, document_id, now)
    except (DatabaseUnavailableError, SchemaOutdatedError):
        raise
    except Exception as error:  # one damaged document must not keep the others from being checked
        log.exception("could not check a document", extra={"id": str(document_id)})
        subject, reason = f"{document_id}/{_FAILURE_NAME}", type(error).__name__
        failure = AxisError(
            FAILURE_CODE, subject=subject, document=str(document_id), occurrence=reason
        )
        return DocumentVerdict([failure.refusal])


def _judge_document(engine: sa.Engine, document_id: UUID, now: datetime) -> DocumentVerdict:
    documents = DocumentSet()
    with read_snapshot(engine) as connection:
        directory = load_latest_directory(connection)
        changed_at = store.find_directory_change_time(connection, directory.version) or now
        load_document_set(connection, documents, [document_id], LoadScope(is_locked=False))
    document = documents.documents.get(document_id)
    if document is None or documents.list_orphans():  # the migration has not reached all of it
        return DocumentVerdict([])
    # Nothing may happen to the document later, so look ahead for a misdelivery that would remain.
    violations = find_violations(documents, document, directory, now + 2 * CORRECTION_TIME)
    # After a reorganisation, the plan differs until the scheduler has followed the directory.
    is_reorganised = any(
        find_written_office(directory, d.address, now) != d.office_id
        for d in documents.list_deliveries(documents.packages.values())
    )
    is_recent = is_reorganised and now - changed_at < CORRECTION_TIME
    recent = {v for v in violations if is_recent and v.invariant is not DeliveryInvariant.ONCE}
    recent.update(
        violation
        for violation in violations
        if violation.invariant is DeliveryInvariant.RIGHT_OFFICE
        if now - max(changed_at, documents.get_delivery(violation.delivery_id).fetched_at or now)
        < CORRECTION_TIME
    )
    groups = groupby((v for v in violations if v not in recent), key=lambda v: v.invariant)
    problems = [_describe(documents, directory, list(same), now) for _, same in groups]
    return DocumentVerdict(problems, len(document.recipients), is_final=not recent)


def _describe(
    documents: DocumentSet, directory: Directory, same: list[InvariantViolation], now: datetime
) -> Refusal:
    first, label = same[0], INVARIANT_LABELS[same[0].invariant]
    office = directory.get_office(first.office_id, now)
    deliveries = [documents.get_delivery(violation.delivery_id) for violation in same]
    return AxisError(
        VIOLATION_CODE,
        subject=f"{first.document_id}/{first.invariant}",
        document=str(documents.list_packages(documents.documents[first.document_id])[0].id),
        office=office.code if office else deliveries[0].address,
        count=len(same),
        delivery=str(first.delivery_id),
        invariant=first.invariant.value,
        label_en=label.en,
        label_vi=label.vi,
        occurrence=blake2b(
            " ".join(f"{d.id} {d.routed_at.timestamp()}" for d in deliveries).encode(),
            digest_size=8,
        ).hexdigest(),
    ).refusal


def _select_alarms(connection: sa.Connection, document_id: UUID) -> list[AlarmRecord]:
    subjects = [f"{document_id}/{name}" for name in (*DeliveryInvariant, _FAILURE_NAME)]
    return select_subject_alarms(connection, (VIOLATION_CODE, FAILURE_CODE), subjects)


def _omit_dismissed(problems: list[Refusal], alarms: list[AlarmRecord]) -> list[Refusal]:
    """Omit the problems whose alarm an operator has ended, unless they have changed since."""
    ended = {(alarm.subject, alarm.facts.get("occurrence")) for alarm in alarms if alarm.ended_at}
    return [p for p in problems if (p.facts["subject"], p.facts["occurrence"]) not in ended]


def list_reported_violations(connection: sa.Connection, document_id: UUID) -> list[Refusal]:
    """Return the violations of a document whose alarms are active."""
    alarms = _select_alarms(connection, document_id)
    return [_to_refusal(a) for a in alarms if a.code == VIOLATION_CODE and a.ended_at is None]


def _to_refusal(alarm: AlarmRecord, **changes: None) -> Refusal:
    return Refusal(code=alarm.code, fault=FaultCategory.AXIS, facts={**alarm.facts, **changes})


def iter_all_violations(engine: sa.Engine, now: datetime) -> Iterator[Refusal]:
    """Check every document that can break an invariant. This changes no alarm."""
    last, seen = None, set[UUID]()
    while True:
        with read_transaction(engine) as connection:
            page = store.list_package_summaries(connection, last, limit=_BATCH_ENTRIES)
            if not page:
                return
            ids = store.find_changed_documents(connection, [row.id for row in page]) - seen
        last = page[-1].id
        seen |= ids
        for key in sorted(ids):
            if problems := check_document(engine, key, now).problems:
                with read_transaction(engine) as connection:
                    alarms = _select_alarms(connection, key)
                yield from _omit_dismissed(problems, alarms)


@dataclass(slots=True, kw_only=True)
class InvariantChecker:
    """The scheduler's check of recently changed documents."""

    engine: sa.Engine
    clock: Callable[[], datetime]
    _paused_until: dict[UUID, datetime] = field(default_factory=dict)

    def check_batch(self) -> bool:
        """Check the next documents, and return whether more work is ready.

        Raises:
            DatabaseUnavailableError: the next batch repeats this one.
        """
        now, deadline = self.clock(), time.monotonic() + _BATCH_S
        self._paused_until = {key: at for key, at in self._paused_until.items() if at > now}
        with read_transaction(self.engine) as connection:
            if store.is_migration_running(connection):
                return False
            stored = store.find_check_progress(connection)
        if stored is None:  # from now on, the doctor notices if no batch succeeds
            self._save_progress(stored := store.CheckProgress(checked_at=now))
        position, due = stored.position, dict.fromkeys(stored.due)
        with read_transaction(self.engine) as connection:
            if due.keys() <= self._paused_until.keys():
                ids, position = store.list_ledger_packages(connection, position, _BATCH_ENTRIES)
                due |= dict.fromkeys(sorted(store.find_changed_documents(connection, ids)))
            has_more = store.find_next_position(connection, position) is not None
        for key in [key for key in due if key not in self._paused_until]:
            verdict = check_document(self.engine, key, now)
            self._update_alarms(key, verdict, now)
            pause = verdict.recipients * _PAUSE_PER_RECIPIENT
            self._paused_until[key] = now + (pause if verdict.is_final else CORRECTION_TIME)
            if verdict.is_final:
                del due[key]
            if time.monotonic() > deadline:
                break
        self._save_progress(store.CheckProgress(position=position, due=tuple(due), checked_at=now))
        return has_more or not due.keys() <= self._paused_until.keys()

    def _update_alarms(self, key: UUID, verdict: DocumentVerdict, now: datetime) -> None:
        with read_transaction(self.engine) as connection:
            alarms = _select_alarms(connection, key)
        found = {problem.facts["subject"] for problem in verdict.problems}
        is_complete = verdict.is_final and f"{key}/{_FAILURE_NAME}" not in found
        over = [a for a in alarms if is_complete and not a.ended_at and a.subject not in found]
        if not ((problems := _omit_dismissed(verdict.problems, alarms)) or over):
            return
        with transaction(self.engine) as connection:
            for problem in problems:
                save_alarm(connection, problem, str(problem.facts["subject"]), at=now)
            for alarm in over:  # without its occurrence, it does not count as dismissed
                save_alarm(connection, _to_refusal(alarm, occurrence=None), alarm.subject, at=now)
                mark_alarms_ended(connection, alarm.code, [alarm.subject], at=now)

    def _save_progress(self, progress: store.CheckProgress) -> None:
        with transaction(self.engine) as connection:
            store.save_check_progress(connection, progress)
