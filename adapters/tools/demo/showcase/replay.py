"""Run the services of the relay, scheduler and notary in one process, with a simulated clock."""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from adapters.tools.demo.showcase.documents import OutgoingPackage
from axis import VIETNAM_TIMEZONE
from axis.broker.notices import IntakeNotice
from axis.delivery.admission.context import ReferenceData
from axis.delivery.model.ids import derive_package_id
from axis.delivery.transport.states import DeliveryEvent
from axis.directory.reach import LastSystemActivity
from axis.envelope.limits import PackageLimits
from axis.errors import AxisError
from axis.services.attachments.inspection.guard import AttachmentGuard
from axis.services.attachments.inspection.signatures import SignatureChecker
from axis.services.certificates.trust_source import open_trust_folder
from axis.services.deliveries.due import DeliveryScheduler
from axis.services.deliveries.mailbox_batch import DeliveryStepRequest, apply_step_requests
from axis.services.installation.resources import open_sealer
from axis.services.packages.commit import RecordedBatch, commit_batch
from axis.services.packages.reference_data import ReferenceDataCache
from axis.services.packages.validation import validate_inspected_package
from axis.services.packages.verdicts import ValidatedPackage
from axis.services.reports.statistics.counting import HourlyAggregator
from axis.services.search.indexing import SearchIndexer
from axis.services.systems.calls import record_last_requests
from axis.services.systems.connection_checks import send_due_checks
from axis.settings import Settings
from axis.store.bodies import DiskBodyStore
from axis.workers.notary.term import ActiveNotary
from axis.workers.relay.inspectors import PackageInspectors
from axis.workers.scheduler.reports import ReportScheduler

_API: Final = "rest"
#: The hours after the noon deadline and the close of the day, when reminders and reports are due.
_SCHEDULER_HOURS: Final = (13, 18)
_VALIDATION_TIME: Final = timedelta(milliseconds=120)


class ReplayedAxis:
    """An installation without servers whose time is ``now``. The caller only moves it forward."""

    def __init__(self, engine: sa.Engine, settings: Settings, start: datetime) -> None:
        self.engine, self.settings, self.now = engine, settings, start
        self.sealer = open_sealer(settings)
        self._bodies = DiskBodyStore(settings.path(settings.bodies.path))
        limits = PackageLimits()
        self._reference = ReferenceDataCache(
            engine, limits=limits, trust=open_trust_folder(settings)
        )
        self._inspectors = PackageInspectors(
            processes=0, limits=limits, second_opinion=False, signxml=settings.trust.require_signxml
        )
        self._checker = SignatureChecker(
            engine=engine,
            settings=settings,
            bodies=self._bodies,
            trust=self._reference.trust,
            clock=self._get_time,
        )
        self._guard = AttachmentGuard(self._checker)
        self._scheduler = DeliveryScheduler(
            engine=engine, settings=settings.clock, sealer=self.sealer, clock=self._get_time
        )
        self._reports = ReportScheduler(engine=engine, settings=settings, clock=self._get_time)
        # The notary compares the clock with a timer, which must follow the simulated time too.
        self._notary = ActiveNotary(
            engine,
            settings,
            holder="showcase",
            now=self._get_time,
            elapsed=lambda: (self.now - start) / timedelta(seconds=1),
        )

    def close(self) -> None:
        """Stop the process that reads PDF files."""
        self._checker.close()

    def submit(self, packages: Sequence[OutgoingPackage]) -> RecordedBatch:
        """Store, validate and record packages as one batch of the relay."""
        reference = self._reference.get_current()
        return commit_batch(
            self.engine,
            [self._validate(package, reference) for package in packages],
            redelivered=(),
            sealer=self.sealer,
            clock=self._get_time,
            types=reference.types,
        )

    def apply_step(
        self, deliveries: Iterable[tuple[str, UUID]], step: DeliveryEvent, why: str | None = None
    ) -> None:
        """Fetch, confirm or refuse deliveries, each given as a system id and a delivery id.

        Raises:
            AxisError: a delivery does not allow the step.
        """
        requests = [
            DeliveryStepRequest(delivery_id=delivery_id, system_id=system_id, step=step, why=why)
            for system_id, delivery_id in deliveries
        ]
        for result in apply_step_requests(self.engine, self.sealer, requests, now=self.now):
            if isinstance(result, AxisError):
                raise result

    def record_activity(self, system_ids: Collection[str]) -> None:
        """Record that systems are connected now, and that they answer connection checks."""
        activity = LastSystemActivity(
            at=self.now, door=_API, answers_checks=True, answered_at=self.now
        )
        record_last_requests(self.engine, dict.fromkeys(system_ids, activity))

    def check_attachments(self) -> None:
        """Verify the signatures of new PDF files."""
        while self._checker.check_next(self.sealer):
            pass

    def run_hourly_jobs(self) -> None:
        """Sample the backlog and sign a checkpoint. At certain hours, also run the scheduler."""
        if self.now.astimezone(VIETNAM_TIMEZONE).hour in _SCHEDULER_HOURS:
            self._run_scheduler()
        HourlyAggregator(self.engine).run_round(self.now, most=0)
        self._notary.run_round()

    def catch_up(self) -> None:
        """Run all jobs that are due, and build the search index and the hourly statistics."""
        self._run_scheduler()
        self._notary.run_round()
        indexer, aggregator = SearchIndexer(self.engine), HourlyAggregator(self.engine)
        while indexer.run_round(self.now) + aggregator.run_round(self.now, most=1000):
            pass

    def _run_scheduler(self) -> None:
        self._scheduler.run_round()
        send_due_checks(self.engine, self.settings.clock, now=self.now)
        while self._reports.run_round():
            pass

    def _store(self, content: bytes) -> bytes:
        """Store content and return its digest. Waiting for the disk would double the start time."""
        digest = hashlib.sha256(content).digest()
        path = self._bodies.get_path(digest)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
        return digest

    def _get_time(self) -> datetime:
        return self.now

    def _validate(self, package: OutgoingPackage, reference: ReferenceData) -> ValidatedPackage:
        digest = self._store(package.content)
        notice = IntakeNotice(
            package_id=derive_package_id(package.system_id, digest),
            system_id=package.system_id,
            digest=digest.hex(),
            size_bytes=len(package.content),
            door=_API,
            received_at=self.now - _VALIDATION_TIME,
        )
        (inspected,) = self._inspectors.inspect_packages([package.content], reference.types)
        validated = validate_inspected_package(notice, inspected, reference, now=self.now)
        if validated.admission is None:
            return validated
        policy = self._guard.choose_policy(reference.blocked, is_upgraded=reference.is_upgraded)
        admission = self._guard.inspect(
            validated.admission, lambda: package.content, package.system_id, policy
        )
        return replace(validated, admission=admission)
