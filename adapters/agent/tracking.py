"""Track the deliveries of sent documents, and notify staff of failures after acceptance.

``ket-qua.txt`` in the document's folder in ``sent`` shows the current state of every recipient.
Staff rarely open that folder again, so a failed delivery also gets a note in ``rejected``.
"""

from __future__ import annotations

import hashlib
import logging
import math
import sys
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, Final
from uuid import UUID

from msgspec.structs import replace

from adapters.agent import staff_notes
from adapters.agent.compose import build_staff_note
from adapters.agent.document_folders import find_job_folder
from adapters.agent.file_names import make_safe_file_name
from adapters.agent.folders import (
    AgentFolders,
    find_unused_name,
    remove_path,
    write_file_atomically,
)
from adapters.agent.register import DocumentRegister
from adapters.agent.settings import AgentSettings
from adapters.agent.spool import AgentSpool, SendJob, SpooledDelivery, StaffNote
from adapters.client import Client, Receipt
from adapters.client.errors import ProblemError
from adapters.client.values import RecipientStatus, Submission
from axis.bilingual import localize
from axis.delivery.transport.states import FINAL_STATES, DeliveryState
from axis.envelope.values import StatusCode
from axis.errors import AxisError, Lang

log = logging.getLogger(__name__)

RESULT_FILE_NAME: Final = "ket-qua.txt"
_REASON_FILE_NAME: Final = "ly-do.txt"
_FAILED_STATES: Final = frozenset(
    {DeliveryState.REFUSED, DeliveryState.EXPIRED, DeliveryState.UNDELIVERABLE}
)
_BLOCKED_STATES: Final = frozenset({DeliveryState.HELD, DeliveryState.PARKED})
#: Maximum number of recipients shown by name, because each name needs a request.
_MAX_NAMED_RECIPIENTS: Final = 50
#: Maximum number of packages that one check asks about.
_MAX_PACKAGES_PER_CHECK: Final = 100
#: The axis can reopen a delivery, so an ended one is checked again after this time (s) or later.
_RECHECK_S: Final = 3600.0
#: Age of a document after which only its pending deliveries are tracked.
_MAXIMUM_AGE: Final = timedelta(days=30)
_TRACKED_FIELDS: Final = (
    *("told", "shown_states", "notice", "recipients", "document_state", "tracked_at"),
)


def fetch_office_names(
    client: Client, spool: AgentSpool, codes: Sequence[str]
) -> Mapping[str, str]:
    """Fetch and cache the names of the given offices.

    At most ``_MAX_NAMED_RECIPIENTS`` names are fetched.
    """
    names = {}
    for code in codes[:_MAX_NAMED_RECIPIENTS]:
        with suppress(ProblemError):
            name = (client.office(code).get("office") or {}).get("name")
            if name:
                names[code] = str(name)
                if name != spool.find_office_name(code):
                    spool.save_office_name(code, name)
    return names


def find_office_names(client: Client, spool: AgentSpool, codes: Sequence[str]) -> dict[str, str]:
    """Return the cached names of offices, and fetch the missing ones."""
    known = {code: spool.find_office_name(code) for code in codes[:_MAX_NAMED_RECIPIENTS]}
    fetched = fetch_office_names(client, spool, [c for c, name in known.items() if name is None])
    return {code: name or fetched.get(code, "") for code, name in known.items()}


def find_accepted_package(client: Client, job: SendJob) -> Submission | None:
    """Return the state of a job's package, or None if the axis no longer knows its acceptance."""
    try:
        sent = client.verdict(UUID(job.package_id))
    except ProblemError as error:
        if error.code != "package.unknown":
            raise
        return None
    return sent if sent.state == "accepted" else None


def describe_package(spool: AgentSpool, job: SendJob, lang: Lang) -> str:
    """Return the number of a job's document, or name a status together with its document."""
    entry = DocumentRegister(spool).find(job.report_of or job.id)
    sign = entry.summary.sign if entry else ""
    if job.report_of is None:
        return sign or job.name
    noun = localize("status", context="package").in_language(lang)
    return f"{noun} {job.name} [{sign or job.report_of}]"


def name_receipts(receipts: Sequence[Receipt], folder: Path | None = None) -> dict[str, bytes]:
    """Return the receipts that a folder lacks by file name. No earlier receipt is overwritten."""
    files = {}
    for number, receipt in enumerate(receipts, 1):
        event, proof = receipt.event.rsplit("/", 1)[-1].rsplit(":", 1)[-1], receipt.proof.encode()
        entry = b"\n".join(proof.split(b"\n", 3)[:3])  # the rest depends on the checkpoint
        for suffix in ("", f"-{hashlib.sha256(entry).hexdigest()[:8]}"):
            name = f"bien-nhan-{number:02}-{event}{suffix}.tlog-proof"
            if folder is None or not (folder / name).exists():
                files[name] = proof
            if name in files or (folder and (folder / name).read_bytes().startswith(entry)):
                break
    return files


def _list_needing_delivery(sent: Submission) -> list[RecipientStatus]:
    """Return the recipients, except those for which a change has taken effect without them."""
    settled = {
        code
        for recipient in (sent.document["recipients"] if sent.document else ())
        for request in recipient["requests"]
        if (request["package_id"], request["kind"], request["outcome"])
        == (str(sent.package_id), "recall", "stopped")
        for code in recipient["addresses"]
    }
    return [each for each in sent.recipients if each.address not in settled]


def list_recipient_states(sent: Submission) -> tuple[dict[str, Any], ...]:
    """Return a package's deliveries in the form in which its send job keeps them."""
    return tuple(
        {
            "delivery_id": str(each.delivery_id),
            "address": each.address,
            "state": each.state,
            "reason": each.held_reason,
            "why": each.why,
            "doubt": each.doubt,
            "status_code": each.status_code,
            "confirmed_at": each.confirmed_at.isoformat() if each.confirmed_at else None,
        }
        for each in sent.recipients
    )


def _is_delivered(states: Mapping[str, int]) -> bool:
    return set(states) == {DeliveryState.CONFIRMED}


def _has_new_cause(job: SendJob, sent: Submission) -> bool:
    """Return whether an outcome has changed. Several outcomes of a link have the same state."""
    known = {
        each["delivery_id"]: (each.get("reason"), each.get("doubt")) for each in job.recipients
    }
    return any(
        known.get(str(each.delivery_id)) not in {None, (each.held_reason, each.doubt)}
        for each in sent.recipients
    )


def list_undelivered_jobs(places: AgentFolders, spool: AgentSpool) -> list[SendJob]:
    """Return the completed send jobs that have a blocked or failed delivery.

    A failed delivery counts only while its failure notice is in ``rejected``.
    """
    # Jobs that are no longer tracked are due at infinity.
    return [
        job
        for job in spool.list_due(SendJob, ("done",), sys.float_info.max)
        if job.package_id is not None
        and job.told is not None
        and (job.notice is None or (places.rejected / job.notice).exists())
    ]


def list_open_refusals(places: AgentFolders, spool: AgentSpool, now: datetime) -> list[SendJob]:
    """Return the recent refused jobs that are still in ``rejected``, or are unreported statuses."""

    def is_open(job: SendJob) -> bool:
        if job.report_of is None:
            return job.target is not None and (places.rejected / job.target).exists()
        others = spool.list_by_field(SendJob, "report_of", job.report_of)
        return all(each.is_refused or each.made_at < job.made_at for each in others)

    since = (now - _MAXIMUM_AGE).isoformat()
    return [job for job in spool.list_refused_jobs() if job.made_at > since and is_open(job)]


class DeliveryTracker:
    """The agent's single-threaded worker that polls the delivery states of sent packages."""

    def __init__(
        self, settings: AgentSettings, places: AgentFolders, spool: AgentSpool, client: Client
    ) -> None:
        self._settings = settings
        self._places = places
        self._spool = spool
        self._client = client

    def refresh_office_name(self) -> None:
        """Fetch and cache this office's name so that packages can be built offline."""
        fetch_office_names(self._client, self._spool, [self._settings.office])

    def check(self, now: datetime) -> int:
        """Update the status files of sent packages and return how many packages changed.

        A job is saved after its files are written, so the files are written again after a crash.

        Raises:
            AxisError: the axis does not answer.
        """
        # Selecting first drops the automatic status 01 from tracking, which saves a request.
        if not (self._select_jobs(now) or self._spool.has_tracked_jobs()):
            return 0
        pending = {str(sent.package_id): sent for sent in self._client.sent(open_only=True)}
        self._resume_tracking(pending)
        changed = [
            job
            for job in self._select_jobs(now)
            if job.is_stale
            or (sent := pending.get(str(job.package_id))) is None
            or sent.recipient_states != job.shown_states
            or _has_new_cause(job, sent)
        ]
        for job in changed[-_MAX_PACKAGES_PER_CHECK:]:  # the newest first, if there is a backlog
            try:
                self._update_job(job, now)
            except OSError as error:  # a program may have a note open; continue with the others
                log.warning("could not write a note file", extra={"why": error.strerror})
        return len(changed[-_MAX_PACKAGES_PER_CHECK:])

    def _resume_tracking(self, pending: Mapping[str, Submission]) -> None:
        """Make the jobs due whose deliveries had ended, but of which one is pending again."""
        for name in {sent.document_id for sent in pending.values() if sent.document_id}:
            for job in self._spool.list_by_field(SendJob, "document_id", name):
                had_ended = job.shown_states and FINAL_STATES.issuperset(job.shown_states)
                if had_ended and job.package_id in pending:
                    DocumentRegister(self._spool).request_tracking(job.id)

    def _select_jobs(self, now: datetime) -> list[SendJob]:
        """Return the send jobs that are due for a delivery check.

        Jobs that no longer need checking are removed from tracking.
        """
        jobs = []
        with self._spool.transaction():
            for job in self._spool.list_due(SendJob, ("done",), now.timestamp()):
                is_automatic = job.name == StatusCode.ARRIVED and job.report_of and not job.sources
                is_recent = now - datetime.fromisoformat(job.made_at) < _MAXIMUM_AGE
                has_ended = FINAL_STATES.issuperset(job.shown_states)
                is_tracked = is_recent or job.is_stale or not has_ended
                is_shown = job.is_lost or job.notice or not is_automatic
                if job.package_id is not None and is_tracked and is_shown:
                    jobs.append(job)
                else:
                    self._spool.put(job, due=math.inf)
        return jobs

    def _update_job(self, job: SendJob, now: datetime) -> None:
        started_at, register = time.time(), DocumentRegister(self._spool)
        statuses = len(register.list_statuses(job.id))
        sent = find_accepted_package(self._client, job)
        if sent is None or (job.is_lost and not _is_delivered(sent.recipient_states)):
            with self._spool.transaction():  # the sending thread may be resubmitting it
                if self._spool.find(SendJob, job.id) == job:
                    is_settled = not job.is_lost and _is_delivered(job.shown_states)
                    job = job if is_settled else self._write_loss(job)
                    self._save_job(job, due=now.timestamp() + _RECHECK_S)
            return
        states = sent.recipient_states
        state = tuple(sent.document["recipients"]) if sent.document else ()
        if (states, state) != (job.shown_states, job.document_state) or _has_new_cause(job, sent):
            job = self._write_notes(job, sent)
        due = 0.0
        if FINAL_STATES.issuperset(states):
            age_s = (now - datetime.fromisoformat(job.made_at)).total_seconds()
            if not _FAILED_STATES.isdisjoint(states):
                due = now.timestamp() + _RECHECK_S
            else:
                due = math.inf if job.report_of else now.timestamp() + max(_RECHECK_S, age_s)
        with self._spool.transaction():
            for entry in register.list_related(job.id) if state != job.document_state else ():
                register.request_tracking(entry.id)
            tracked = {"document_state": state, "tracked_at": started_at}
            self._save_job(replace(job, recipients=list_recipient_states(sent), **tracked), due=due)
            if len(register.list_statuses(job.id)) != statuses:  # one has arrived meanwhile
                register.request_tracking(job.id)

    def _write_notes(self, job: SendJob, sent: Submission) -> SendJob:
        """Write a package's delivery states to files for staff and return the updated job."""
        lang = self._settings.lang
        recipients = _list_needing_delivery(sent)
        failed = [each for each in recipients if each.state in _FAILED_STATES]
        blocked = [each for each in recipients if each.state in _BLOCKED_STATES]
        codes = [each.address for each in (*failed, *blocked, *sent.recipients)]
        names = find_office_names(self._client, self._spool, codes)
        note = None
        if failed or blocked:
            failure = "agent.status-not-delivered" if job.report_of else "agent.not-delivered"
            error = AxisError(
                failure if failed else "agent.delivery-blocked",
                sign=sent.sign or job.name,
                recipients=staff_notes.format_recipients(failed or blocked, names, lang),
            )
            note = build_staff_note(error, lang)
        if not failed:
            job = self._withdraw_notice(job)
        elif note is not None and (note != job.told or job.notice is None):
            job = self._write_notice(job, note, "unreported" if job.report_of else "undelivered")
        if folder := find_job_folder(self._places, job):
            write_file_atomically(
                folder / RESULT_FILE_NAME,
                staff_notes.render_accepted_note(job, sent, names, lang, problem=note),
            )
        return replace(job, told=note, shown_states=sent.recipient_states)

    def _write_loss(self, job: SendJob) -> SendJob:
        """Tell staff that the axis has lost a package, and return the updated job."""
        lang = self._settings.lang
        name = describe_package(self._spool, job, lang)
        unknown = build_staff_note(AxisError("agent.package-unknown", name=name), lang)
        told = job.told if job.is_lost and job.told else unknown
        if job.shown_states == (states := {"failed" if job.is_lost else "unknown": 1}):
            return job  # staff may have removed the notice
        job = self._write_notice(job, told, head="lost")
        if folder := find_job_folder(self._places, job):
            text = staff_notes.render_refusal_note(told, lang, head="lost")
            write_file_atomically(folder / RESULT_FILE_NAME, text)
        failed = {"state": DeliveryState.UNDELIVERABLE.value} if job.is_lost else {}
        ended = tuple(r if r["state"] in FINAL_STATES else r | failed for r in job.recipients)
        return replace(job, told=told, shown_states=states, recipients=ended, document_state=())

    def _write_notice(self, job: SendJob, told: StaffNote, head: str) -> SendJob:
        if job.notice is None:
            # Record the name first, so that after a crash the folder is not created twice.
            job = replace(
                job, notice=find_unused_name(self._places.rejected, self._build_notice_name(job))
            )
            self._save_job(job, due=0.0)
        folder = self._places.rejected / str(job.notice)
        folder.mkdir(exist_ok=True)
        write_file_atomically(
            folder / _REASON_FILE_NAME,
            staff_notes.render_refusal_note(told, self._settings.lang, head=head),
        )
        return job

    def _build_notice_name(self, job: SendJob) -> str:
        name = job.target or job.name
        if job.report_of is not None:
            delivery = self._spool.find(SpooledDelivery, job.report_of)
            name = f"{delivery.target if delivery else ''} trang-thai {job.name}"
        name = make_safe_file_name(name, otherwise="van-ban", most=self._places.max_name_length)
        return f"{name} - khong giao duoc"

    def _withdraw_notice(self, job: SendJob) -> SendJob:
        if job.notice is not None:
            _remove_notice(self._places.rejected / job.notice)
        return replace(job, notice=None)

    def _save_job(self, job: SendJob, *, due: float) -> None:
        with self._spool.transaction():  # the VXP API saves other fields of the same job
            current = self._spool.find(SendJob, job.id) or job
            if current.state != "done" or current.is_lost != job.is_lost:
                return  # the sending thread has just found out that the axis has lost it
            tracked = {name: getattr(job, name) for name in _TRACKED_FIELDS}
            self._spool.put(replace(current, is_stale=False, **tracked), due=due)
            DocumentRegister(self._spool).refresh_rank(job.id)


def _remove_notice(folder: Path) -> None:
    """Remove a failure notice, and remove its folder if nothing else is in it."""
    with suppress(FileNotFoundError, NotADirectoryError):  # if it is open, the next check retries
        remove_path(folder / _REASON_FILE_NAME)
    with suppress(OSError):
        folder.rmdir()
