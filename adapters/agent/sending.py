"""Send documents from ``outbox`` to the axis and file them in ``sent`` or ``rejected``.

Each step is recorded in the spool before the next one starts, so the agent can resume after a
crash:

1. Build and save the package, then add the job to the spool, which commits the agent to sending it.
   A package from a local eOffice is already in the spool, and is signed in this step.
2. Upload detached attachments.
3. Submit the package, and record the verdict in the spool.
4. Fetch and verify receipts, and create the result folder.
5. Remove the source files from ``outbox``, and mark the job as done.
"""

from __future__ import annotations

import errno
import logging
import math
import os
import shutil
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from adapters.agent import staff_notes
from adapters.agent.catch_up import fetch_sent_attachments
from adapters.agent.compose import (
    build_staff_note,
    create_send_job,
    queue_send_job,
    save_package,
    sign_if_unsigned,
)
from adapters.agent.document_folders import find_delivery_folder, find_job_folder
from adapters.agent.file_names import format_local_date, make_safe_file_name
from adapters.agent.folders import (
    AgentFolders,
    create_folder_atomically,
    discard_path,
    find_unused_name,
    remove_path,
    write_file_atomically,
)
from adapters.agent.notes import NOTE_SUFFIX, sync_outbox_notes
from adapters.agent.outbox import (
    ATTACHMENT_WAIT_S,
    SENT_PACKAGE_NAME,
    BlockedOutboxItem,
    OutboxItem,
    OutboxScanner,
    is_generated_by_agent,
    is_ignored_file,
)
from adapters.agent.register import DocumentRegister
from adapters.agent.repairs import offer_repair, suggest_office_codes
from adapters.agent.reporting import (
    StatusFileScanner,
    create_status_job,
    name_unambiguously,
    queue_status_job,
)
from adapters.agent.resubmission import PackageResubmitter
from adapters.agent.retry import compute_retry_time, is_permanent_error
from adapters.agent.settings import AgentSettings
from adapters.agent.spool import (
    CHECK_REQUESTED,
    OPEN_JOB_STATES,
    AgentSpool,
    SendJob,
    SpooledDelivery,
)
from adapters.agent.tracking import (
    RESULT_FILE_NAME,
    fetch_office_names,
    find_accepted_package,
    list_open_refusals,
    name_receipts,
)
from adapters.client import Client
from adapters.client.digests import hash_content
from adapters.client.errors import ProblemError
from axis.envelope.values import StatusCode
from axis.errors import AxisError, FaultCategory
from axis.trust.sign import Signer

log = logging.getLogger(__name__)

_UNSUBMITTED_STATES: Final = ("taken", "ready")
#: Errors after which the recovery state is checked without waiting for the usual interval.
_RESTORE_SYMPTOMS: Final = (
    *("client.unreachable", "client.ledger-gap", "intake.busy", "agent.package-unknown"),
)


class OutboxSender:
    """The agent's single-threaded worker that sends the documents in the outbox."""

    def __init__(
        self,
        settings: AgentSettings,
        places: AgentFolders,
        spool: AgentSpool,
        client: Client,
        open_signer: Callable[[], Signer],
    ) -> None:
        self._settings = settings
        self._places = places
        self._spool = spool
        self._client = client
        self._open_signer = open_signer
        self._resubmitter = PackageResubmitter(settings, places, spool, client)
        self._blocked: list[BlockedOutboxItem] = []
        self._has_requeued_arrivals = False
        self._scanner = OutboxScanner(places.outbox, settle_s=settings.settle_s)
        self._statuses = StatusFileScanner(
            places, spool, settle_s=settings.settle_s, lang=settings.lang
        )

    def run_once(self, *, clock: float | None = None) -> int:
        """Scan the outbox, process all due jobs, and return the number of jobs that advanced."""
        progressed = self.queue_outbox_items(clock=clock) + self.process_due_jobs()
        self._write_notes()
        return progressed

    def queue_outbox_items(self, *, clock: float | None = None) -> int:
        """Create a send job for each outbox item that is ready to send.

        Every other item gets a note that explains the problem. This does not contact the server, so
        staff can see what is missing while large files are being sent.
        """
        progressed = 0
        now = time.monotonic() if clock is None else clock
        items, self._blocked = self._scanner.scan(
            now, busy=_list_busy_paths(self._places, self._spool)
        )
        for item in items:
            error = self._queue_item(item)
            if error is None:
                progressed += 1
            else:
                self._blocked.append(BlockedOutboxItem(name=item.name, error=error, is_due=True))
        progressed += self._queue_status_reports()
        self._write_notes()
        return progressed

    def process_due_jobs(self) -> int:
        """Process all send jobs that are due.

        Jobs with large files are processed last.
        """
        self._resubmitter.check_if_due()
        if not self._has_requeued_arrivals:  # a new key or certificate starts a new sender
            self._has_requeued_arrivals = True
            self._requeue_refused_arrivals()
        due = self._spool.list_due(SendJob, OPEN_JOB_STATES, time.time())
        jobs = self._resubmitter.iter_in_order(sorted(due, key=lambda job: bool(job.parts)))
        count = sum(self._process_job(job) for job in jobs if not self._awaits_earlier_status(job))
        with suppress(AxisError):  # the report is repeated after the next check
            self._resubmitter.report_if_due()
        return count

    def _requeue_refused_arrivals(self) -> None:
        """Queue each automatic status 01 again that was refused for the office's certificate."""
        now = datetime.now(UTC)
        for job in list_open_refusals(self._places, self._spool, now):
            delivery = self._spool.find(SpooledDelivery, str(job.report_of))
            is_about_certificate = job.told and job.told.code.startswith("certificate.")
            if delivery and job.id == delivery.arrival_job_id and is_about_certificate:
                unsigned = create_status_job(
                    name_unambiguously(self._spool, delivery),
                    StatusCode.ARRIVED,
                    self._places,
                    None,
                    now=datetime.fromisoformat(job.made_at),
                    job_id=job.id,
                    office_name=self._spool.find_office_name(self._settings.office),
                )
                self._spool.put(unsigned)

    def _awaits_earlier_status(self, job: SendJob) -> bool:
        """Return whether an earlier status about the same document has not been submitted yet.

        The axis refuses statuses that are out of order, and retries do not keep the order.
        """
        if job.report_of is None or job.state not in _UNSUBMITTED_STATES:
            return False
        others = self._spool.list_by_field(SendJob, "report_of", job.report_of)
        return any(
            each.state in _UNSUBMITTED_STATES and each.made_at < job.made_at for each in others
        )

    def _write_notes(self) -> None:
        """Write an explanatory note next to each item in ``outbox`` that is not sent yet."""
        lang = self._settings.lang
        notes: dict[str, bytes | None] = {}
        for files in self._blocked:
            if not files.is_due:
                notes[files.name] = None
            elif files.error.code == "agent.no-form":
                notes[files.name] = staff_notes.render_blank_form(
                    build_staff_note(files.error, lang), lang
                )
            else:
                note = build_staff_note(files.error, lang)
                notes[files.name] = staff_notes.render_refusal_note(note, lang, head="waiting")
        late = (datetime.now(UTC) - timedelta(seconds=ATTACHMENT_WAIT_S)).isoformat()
        for job in self._spool.list_due(SendJob, OPEN_JOB_STATES, math.inf):
            if job.sources and job.report_of is None and job.made_at < late:
                note = job.told or build_staff_note(AxisError("agent.sending", name=job.name), lang)
                heads = {"accepted": "sent", "refused": "refused"}
                head = heads.get(job.state, "waiting")
                notes[job.name] = staff_notes.render_refusal_note(note, lang, head=head)
        sync_outbox_notes(self._places.outbox, notes)

    def _queue_status_reports(self) -> int:
        """Create send jobs for the status request files in ``inbox``."""
        queued = 0
        for delivery, code, description, source in list(self._statuses.scan(time.time())):
            try:
                job = create_status_job(
                    name_unambiguously(self._spool, delivery),
                    code,
                    self._places,
                    self._open_signer(),
                    now=datetime.now(UTC),
                    said=description,
                    source=source,
                    office_name=self._spool.find_office_name(self._settings.office),
                )
            except AxisError as error:
                log.warning("could not queue a status report", extra={"code": error.code})
                if error.fault is FaultCategory.INPUT:
                    self._statuses.write_refusal(self._places.home / source.path, code, error)
                continue
            queue_status_job(self._spool, job, description)
            queued += 1
        return queued

    def _queue_item(self, item: OutboxItem) -> AxisError | None:
        """Create the send job for an outbox item (step 1), or return the blocking error.

        A crash during this step leaves only unreferenced bytes and the item itself.
        """
        try:
            job = create_send_job(
                item,
                self._settings,
                self._places,
                self._open_signer(),
                now=datetime.now(UTC),
                office_name=self._spool.find_office_name(self._settings.office),
            )
        except AxisError as error:
            log.warning("could not queue an outbox item", extra={"code": error.code})
            return error
        except Exception as error:  # one failed item must not stop the others
            log.exception("could not queue an outbox item", extra={"drop": item.name})
            if isinstance(error, OSError) and error.errno == errno.ENOSPC:
                free = shutil.disk_usage(self._places.home).free
                size = sum(path.stat().st_size for path in item.paths if path.exists())
                return AxisError("agent.no-room", got=free, expected=2 * size)
            reason = (error.strerror if isinstance(error, OSError) else None) or "–"
            return AxisError("agent.unreadable", name=item.name, reason=reason)
        queue_send_job(self._spool, self._places, job)
        return None

    def _process_job(self, job: SendJob) -> bool:
        try:
            if job.state == "taken":
                job = self._sign_job(job)
            if job.state == "ready":
                job = self._submit_job(job)
            if job.state in ("accepted", "refused"):
                self._finish_job(job)
        except AxisError as error:
            if self._resubmitter.is_premature(job, error):
                error = AxisError("agent.status-waits")
            elif job.state == "ready" and job.is_resubmitted and is_permanent_error(error):
                self._resubmitter.give_up(job, error)
                self._release_files(job)
                return True
            if job.state in _UNSUBMITTED_STATES and is_permanent_error(error):
                more = _format_other_errors(error)
                if job.sha256 is not None:
                    package = (self._places.bytes / job.sha256).read_bytes()
                    error = suggest_office_codes(error, package, self._client)
                reason = build_staff_note(error, self._settings.lang, more)
                job = replace(job, state="refused", told=reason)
                self._spool.put(job)
                return True
            self._schedule_retry(job, error)
            return False
        except Exception as error:  # one failed job must not stop the others
            log.exception("could not process a send job", extra={"job": job.id})
            self._schedule_retry(job, self._places.explain_file_error(error) or AxisError())
            return False
        return True

    def _sign_job(self, job: SendJob) -> SendJob:
        """Sign a package from the VXP API, or a status from the web mailbox (step 1).

        After a crash the package is signed again; the first signature was never sent.
        """
        assert job.came is not None  # noqa: S101  such a job has its original bytes
        package = sign_if_unsigned(
            (self._places.bytes / job.came).read_bytes(), self._open_signer()
        )
        job = replace(job, state="ready", sha256=save_package(package, self._places))
        self._spool.put(job)
        return job

    def _submit_job(self, job: SendJob) -> SendJob:
        assert job.sha256 is not None  # noqa: S101  only refused jobs have no package
        if self._resubmitter.obstacle is not None:
            raise self._resubmitter.obstacle.with_traceback(None)
        # 2. Upload the attachments. Completed uploads are kept, and the spool records partial ones.
        for part in job.parts:
            self._client.bring(self._places.bytes / part)
        # 3. Submit the package. If the response is lost, resubmitting the same bytes repeats it.
        is_repair = job.is_resubmitted and not job.is_resend
        submit = self._client.repair if is_repair else self._client.submit
        sent = submit(self._places.bytes / job.sha256, wait_s=self._settings.verdict_s)
        if sent.state != "accepted":
            raise AxisError("agent.not-judged", package_id=str(sent.package_id))
        job = replace(job, state="accepted", package_id=str(sent.package_id), told=None, tries=0)
        job = replace(job, accepted_at=sent.decided_at, is_stale=job.is_resubmitted)
        self._spool.put(job)
        return job

    def _finish_job(self, job: SendJob) -> None:
        """Create a job's result folder and remove its source files (steps 4 and 5)."""
        if job.report_of is not None:
            job = self._follow_status_file(job)
            self._write_status_result(job)
        else:
            files = self._collect_result_files(job)
            folder = self._places.sent if job.state == "accepted" else self._places.rejected
            filed = find_job_folder(self._places, job, force_scan=True)
            if not filed and (job.target is None or (folder / job.target).exists()):
                # Record the name first, so that after a crash the folder is not created twice.
                day = format_local_date(job.made_at)
                named = make_safe_file_name(
                    job.name, otherwise="van-ban", most=self._places.max_name_length
                )
                name = find_unused_name(folder, f"{day} {named.removeprefix(f'{day} ')}")
                job = replace(job, target=name)
                self._spool.put(job)
            assert job.target is not None  # noqa: S101  set above
            with ExitStack() as stack:
                if job.is_recovered and job.state == "accepted" and not filed:
                    files |= stack.enter_context(
                        fetch_sent_attachments(self._spool, self._places, self._client, job, files)
                    )
                create_folder_atomically(
                    filed or folder / job.target, files, making=self._places.staging
                )
        self._remove_source_files(job)
        reason = job.told if job.state == "refused" else None  # the problem has been resolved
        with self._spool.transaction():
            self._spool.put(replace(job, state="done", told=reason))
            DocumentRegister(self._spool).refresh_rank(job.id)
        self._release_files(job)

    def _release_files(self, job: SendJob) -> None:
        """Remove an ended job's files from the spool, but keep a copy of an accepted package."""
        for digest in {
            sha256 for sha256 in (job.sha256, job.came, *job.parts) if sha256 is not None
        }:
            with self._spool.transaction():  # the eOffice may submit the same file again now
                if not self._spool.is_file_needed(digest):
                    if digest == job.sha256 and job.state == "accepted":
                        with suppress(FileNotFoundError, PermissionError):  # ``sent`` has one too
                            (self._places.bytes / digest).replace(self._places.copies / digest)
                            os.utime(self._places.copies / digest)
                    discard_path(self._places.bytes / digest)

    def _collect_result_files(self, job: SendJob) -> dict[str, bytes | Path]:
        files: dict[str, bytes | Path] = {}
        earlier: dict[str, bytes | Path] = {}  # generated files in a resubmitted folder
        for source in job.sources:
            path = self._places.home / source.path
            if path.is_file() and hash_content(path).sha256.hex() == source.sha256:
                if is_generated_by_agent(path):
                    earlier[
                        make_safe_file_name(f"truoc-{path.name}", otherwise="tep", taken=earlier)
                    ] = path
                    continue
                # A note that was filled in is a form now.
                name = path.name.replace(NOTE_SUFFIX, ".toml")
                max_length = self._places.max_name_length
                files[make_safe_file_name(name, otherwise="tep", taken=files, most=max_length)] = (
                    path
                )
        if job.state == "refused":
            assert job.told is not None  # noqa: S101  a refusal has its reason
            files["ly-do.txt"] = staff_notes.render_refusal_note(
                job.told, self._settings.lang, job_id=job.id
            )
            if job.came is not None:
                files["goi-tin.edxml"] = self._places.bytes / job.came
            repaired = offer_repair(files, job.told, self._settings, self._open_signer)
            return earlier | files | repaired
        assert job.package_id is not None  # noqa: S101  an accepted job has one
        assert job.sha256 is not None  # noqa: S101  likewise
        if (sent := find_accepted_package(self._client, job)) is None:
            package_id = job.package_id if job.is_resubmitted else None
            self._spool.put(replace(job, state="ready", package_id=package_id))
            raise AxisError("agent.package-unknown", name=job.name)
        body = (self._places.bytes / job.sha256).read_bytes()
        receipts = self._client.receipts(sent, body=body)
        if folder := find_job_folder(self._places, job):
            for name, proof in name_receipts(receipts, folder).items():  # it was resubmitted
                write_file_atomically(folder / name, proof)
        files |= name_receipts(receipts)
        files[SENT_PACKAGE_NAME] = body
        codes = [recipient.address for recipient in sent.recipients]
        names = fetch_office_names(self._client, self._spool, codes)
        files[RESULT_FILE_NAME] = staff_notes.render_accepted_note(
            job, sent, names, self._settings.lang
        )
        return earlier | files

    def _follow_status_file(self, job: SendJob) -> SendJob:
        """Return a status job with the current path of its file, which must not be sent again."""
        if not job.sources or (path := self._places.home / job.sources[0].path).exists():
            return job
        delivery = self._spool.find(SpooledDelivery, str(job.report_of))
        folder = find_delivery_folder(self._places, delivery, path.parent.name, force_scan=True)
        moved = ((folder or path.parent) / path.name).relative_to(self._places.home)
        return replace(job, sources=(replace(job.sources[0], path=str(moved)),))

    def _write_status_result(self, job: SendJob) -> None:
        """Save the outcome of sending a status report in the document's folder."""
        folder = (self._places.home / job.sources[0].path).parent if job.sources else None
        delivery = self._spool.find(SpooledDelivery, str(job.report_of))
        if folder is None and job.name != StatusCode.ARRIVED:
            folder = find_delivery_folder(self._places, delivery)
        if folder is None or not folder.is_dir():
            return  # staff have removed it, or the agent created the report itself
        code = job.name
        if job.state == "accepted":
            entry = DocumentRegister(self._spool).find(delivery.entry_id) if delivery else None
            number = entry.number if entry and code == StatusCode.REGISTERED else None
            text = staff_notes.render_reported_note(code, number, self._settings.lang)
            write_file_atomically(folder / f"trang-thai-{code}-da-gui.txt", text)
        elif job.told is not None:
            text = staff_notes.render_refusal_note(job.told, self._settings.lang, head="unreported")
            write_file_atomically(folder / f"trang-thai-{code}-bi-tu-choi.txt", text)

    def _remove_source_files(self, job: SendJob) -> None:
        """Remove a job's source files, unless they have changed since they were sent."""
        folders = set()
        for source in job.sources:
            path = self._places.home / source.path
            if path.is_file() and hash_content(path).sha256.hex() == source.sha256:
                remove_path(path)
            folders |= {parent for parent in path.parents if self._places.outbox in parent.parents}
        for folder in sorted(folders, key=lambda folder: len(folder.parts), reverse=True):
            with suppress(OSError):  # it is gone, a program has a file open, or a new file appeared
                entries = list(folder.iterdir())
                if all(is_ignored_file(path) for path in entries):
                    for path in entries:
                        remove_path(path)
                    folder.rmdir()

    def _schedule_retry(self, job: SendJob, error: AxisError) -> None:
        job = (
            self._spool.find(SendJob, job.id) or job
        )  # keep the steps that were recorded meanwhile
        tries = job.tries + 1
        if error.code in _RESTORE_SYMPTOMS and error is not self._resubmitter.obstacle:
            self._spool.set_value(CHECK_REQUESTED, "1")
        reason = build_staff_note(error, self._settings.lang)
        self._spool.put(
            replace(job, tries=tries, told=reason if job.state != "refused" else job.told),
            due=compute_retry_time(self._settings, tries, error),
        )
        log.warning("a send job failed; will retry", extra={"code": error.code, "tries": tries})


def list_unsent_items(
    places: AgentFolders, spool: AgentSpool
) -> tuple[list[OutboxItem], list[BlockedOutboxItem]]:
    """Return the ready and the blocked outbox items that have no send job yet."""
    scanner, busy = OutboxScanner(places.outbox, settle_s=0), _list_busy_paths(places, spool)
    scanner.scan(0, busy=busy)
    return scanner.scan(math.inf, busy=busy)


def _list_busy_paths(places: AgentFolders, spool: AgentSpool) -> set[Path]:
    jobs = spool.list_due(SendJob, OPEN_JOB_STATES, math.inf)
    return {places.home / source.path for job in jobs for source in job.sources}


def _format_other_errors(error: AxisError) -> list[str]:
    if not isinstance(error, ProblemError):
        return []
    return [f"{detail.text} → {detail.hint}" for detail in error.problem.errors[1:]]
