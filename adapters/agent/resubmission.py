"""Queue the packages again that a restored axis has lost, and report the repair.

A resubmitted job is ``ready`` again, so the sender's own steps make it safe against crashes.
"""

from __future__ import annotations

import logging
import math
import time
from collections.abc import Iterator
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

from msgspec.structs import replace

from adapters.agent.catch_up import PERIODS_KEY, SYSTEM_KEY, WARNINGS_KEY, add_to_list, read_list
from adapters.agent.compose import build_staff_note
from adapters.agent.document_folders import find_job_folder
from adapters.agent.folders import AgentFolders, remove_path
from adapters.agent.register import DocumentRegister
from adapters.agent.retry import compute_retry_time
from adapters.agent.settings import AgentSettings
from adapters.agent.spool import CHECK_REQUESTED, LAST_GAP, AgentSpool, SendJob
from adapters.agent.spool_files import restore_spool_file
from adapters.agent.tracking import describe_package, find_accepted_package
from adapters.client import Client
from adapters.client.errors import get_message_and_hint
from adapters.client.values import LedgerGap, RecoveryState
from axis import VIETNAM_TIMEZONE
from axis.delivery.model.ids import derive_package_id
from axis.errors import AxisError, FaultCategory

log = logging.getLogger(__name__)

#: Packages that the axis accepted this long before a gap, by its own clock, are checked too.
_MARGIN: Final = timedelta(days=7)
#: How long (s) sent packages are kept, and how long a status waits for another office's repair.
_KEEP_COPIES_S: Final = 30 * 86400.0
_WAIT_FOR_OTHERS_S: Final = 14 * 86400.0
#: Refusals of a status whose document is missing, or whose request or predecessor is.
_NO_DOCUMENT_CODES: Final = ("status.unknown-document", "status.not-addressed")
_OUT_OF_ORDER_CODES: Final = ("status.no-request", "status.before-registration")
_LOST, _WAIT_UNTIL = "recovery lost", "recovery wait until"


class PackageResubmitter:
    """The part of the sending thread that follows the recovery state of the axis."""

    def __init__(
        self, settings: AgentSettings, places: AgentFolders, spool: AgentSpool, client: Client
    ) -> None:
        self._settings = settings
        self._places = places
        self._spool = spool
        self._client = client
        self._register = DocumentRegister(spool)
        self._check_at, self._failures = -math.inf, 0
        self._state, self._system_id = RecoveryState(), ""
        self.obstacle: AxisError | None = None  #: why nothing can be submitted now

    def check_if_due(self) -> None:
        """Present the newest checkpoint, and queue the packages that the axis has lost.

        After an outage this comes before any submission, which must not overtake a lost package.
        """
        if time.monotonic() < self._check_at and not self._spool.get_value(CHECK_REQUESTED):
            return
        self._spool.set_value(CHECK_REQUESTED, None)
        obstacle, self.obstacle, wait_s = self.obstacle, None, self._settings.track_s
        try:
            self._check()
            self._failures = 0
        except (AxisError, OSError) as error:
            log.warning("could not check for lost packages", extra={"why": str(error)})
            if isinstance(error, AxisError) and error.fault is FaultCategory.OUTAGE:
                self.obstacle, self._failures = error, self._failures + 1
                wait_s = compute_retry_time(self._settings, self._failures, error) - time.time()
        self._check_at = time.monotonic() + wait_s
        if obstacle and not self.obstacle:
            self._spool.retry_now()

    def _check(self) -> None:
        spool, state = self._spool, self._client.recovery()
        self.obstacle = AxisError("agent.axis-stopped") if state.is_stopped else None
        if not self._system_id:  # backups record it, so that a restore notices another one
            self._system_id = self._client.me().system_id
            spool.set_value(SYSTEM_KEY, self._system_id)
        if new := [gap for gap in state.gaps if spool.get_value(gap.name) is None]:
            self._queue_lost_packages(new)
        for missing in set(state.missing) - set(self._state.missing):
            same = spool.list_by_field(SendJob, "sha256", missing.sha256)
            job = next((job for job in same if job.package_id and not job.is_lost), None)
            if job and find_accepted_package(self._client, job):
                self._queue_again(job)
        self._state = state
        for path in () if state.is_stopped else list(self._places.copies.iterdir()):
            if time.time() - path.stat().st_mtime > _KEEP_COPIES_S:
                remove_path(path)

    def _queue_lost_packages(self, gaps: list[LedgerGap]) -> None:
        """Queue each package of the period that the axis lacks. After a crash, this is repeated."""
        since, is_past, lost = min(gap.since for gap in gaps) - _MARGIN, False, []
        for job in self._spool.list_all(SendJob):
            # Jobs of earlier releases have no time. The first old one ends the search among them.
            is_old = job.accepted_at < since if job.accepted_at else is_past
            if job.state == "done" and job.package_id and not (is_old or job.is_lost):
                sent = find_accepted_package(self._client, job)
                if sent is None:
                    lost.append(job)
                elif not job.accepted_at and sent.decided_at:
                    is_past = sent.decided_at < since
        for job in reversed(lost):
            self._queue_again(job, is_resend=self._is_resend(job))
        self._report_lost_resends(gaps)
        with self._spool.transaction():
            for gap in gaps:
                self._spool.set_value(gap.name, "checked")
                self._warn_of_unknown_losses(gap)
            self._spool.set_value(LAST_GAP, gaps[-1].name)
            self._spool.set_value(_WAIT_UNTIL, str(time.time() + _WAIT_FOR_OTHERS_S))
            self._spool.retry_now()

    def _is_resend(self, job: SendJob) -> bool:
        """Return whether staff sent a document's file again after the axis had accepted it."""
        same = self._spool.list_by_field(SendJob, "sha256", job.sha256 or "")
        first = next((other for other in reversed(same) if other.package_id), job)
        return first.id != job.id and job.document_id is not None

    def _report_lost_resends(self, gaps: list[LedgerGap]) -> None:
        """Tell staff of the period's resends of packages that the axis still has.

        Nothing shows whether such a resend was lost, and repeating it could undo a later recall.
        """
        for job in self._spool.iter_all(SendJob):
            if job.state == "done" and job.package_id and job.made_at and not job.is_lost:
                at = datetime.fromisoformat(job.made_at)
                if any(gap.since <= at <= gap.until for gap in gaps) and self._is_resend(job):
                    self.give_up(job, AxisError("agent.resend-unknown"))

    def _warn_of_unknown_losses(self, gap: LedgerGap) -> None:
        """Tell staff and the operator about a period that a restore of the mailbox has lost too."""
        for backup_s, restore_s in read_list(self._spool, PERIODS_KEY):
            ends = max(backup_s, gap.since.timestamp()), min(restore_s, gap.until.timestamp())
            if ends[0] <= ends[1]:
                times = (datetime.fromtimestamp(end, VIETNAM_TIMEZONE) for end in ends)
                since, until = (f"{at:%d/%m/%Y %H:%M}" for at in times)
                warning = AxisError("agent.restored-gap", since=since, until=until)
                add_to_list(self._spool, WARNINGS_KEY, [warning.code, dict(warning.facts)])
                add_to_list(self._spool, _LOST, warning.refusal.text(self._settings.lang))

    def _queue_again(self, job: SendJob, *, is_resend: bool = False) -> None:
        if job.state != "done" or job.is_lost or not job.package_id or not job.sha256:
            return
        # Under another system id, the same bytes would be a second package for the recipients.
        own_id = derive_package_id(self._system_id, bytes.fromhex(job.sha256))
        if own_id != UUID(job.package_id) or not self._restore_file(job, job.sha256):
            self.give_up(job, AxisError("agent.no-copy"))
            return
        # An attachment without a copy may still be at the axis. If not, the package is refused.
        parts = tuple(part for part in job.parts if self._restore_file(job, part))
        with self._spool.transaction():
            job = self._spool.find(SendJob, job.id) or job
            again = replace(job, state="ready", is_resubmitted=True, sources=(), parts=parts)
            again = replace(again, is_resend=is_resend)
            self._spool.put(replace(again, tries=0, told=None, shown_states={"lost": 1}))

    def _restore_file(self, job: SendJob, digest: str) -> bool:
        """Put a package or an attachment back into the spool. Return False if there is no copy."""
        target, copy = self._places.bytes / digest, self._places.copies / digest
        folder = find_job_folder(self._places, job, force_scan=not copy.exists())
        return restore_spool_file(target, (copy, *(folder.glob("*") if folder else ())))

    def iter_in_order(self, due: list[SendJob]) -> Iterator[SendJob]:
        """Yield the due jobs, beginning with the resubmitted ones in their original order.

        While a resubmitted document waits, so do the later ones and all recalls and updates.
        """
        jobs, is_blocked = {job.id: job for job in due}, False
        for job in self._spool.list_resubmitted_jobs():
            if jobs.pop(job.id, None) and not is_blocked:
                yield job
            current = self._spool.find(SendJob, job.id) or job
            is_blocked |= current.state == "ready" and job.document_id is not None
        yield from (job for job in jobs.values() if not (is_blocked and self._is_change(job.id)))

    def _is_change(self, entry_id: str | None) -> bool:
        entry = self._register.find(entry_id or "")
        return entry is not None and entry.summary.is_change

    def is_premature(self, job: SendJob, error: AxisError) -> bool:
        """Return whether a status was refused only because another office's repair is pending."""
        is_in_order = job.is_resubmitted or self._is_change(job.report_of)
        is_in_order |= job.door == "vxp" and job.tries > 0  # it has overtaken a waiting status
        codes = (*_NO_DOCUMENT_CODES, *(_OUT_OF_ORDER_CODES if is_in_order else ()))
        return error.code in codes and time.time() < float(self._spool.get_value(_WAIT_UNTIL) or 0)

    def give_up(self, job: SendJob, cause: AxisError) -> None:
        """End a job as lost. The tracker then tells staff, and the next report names it."""
        lang = self._settings.lang
        name = describe_package(self._spool, job, lang)
        reason = get_message_and_hint(cause, lang)[0]
        code = "agent.status-lost" if job.report_of else "agent.package-lost"
        told = build_staff_note(AxisError(code, name=name, reason=reason), lang)
        with self._spool.transaction():
            add_to_list(self._spool, _LOST, f"{name} ({job.package_id})")
            self._spool.put(replace(job, state="done", is_lost=True, is_stale=True, told=told))
            self._register.refresh_rank(job.id)

    def report_if_due(self) -> None:
        """Report the repair once no document waits, and again if more packages turn out lost."""
        lost, gaps = read_list(self._spool, _LOST), self._state.gaps
        due = [gap for gap in gaps if not gap.is_repaired or (lost and gap is gaps[-1])]
        if due and not any(job.document_id for job in self._spool.list_resubmitted_jobs()):
            self._state = replace(self._state, gaps=[])  # after a failure, the next check retries
            for gap in due:
                self._client.report_repair(gap.log, lost if gap is gaps[-1] else ())
            self._spool.set_value(_LOST, None)
