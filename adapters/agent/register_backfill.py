"""Add the documents to the registers that an agent without registers sent or received."""

from __future__ import annotations

import threading
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from adapters.agent.attachment_notes import INFO_FILE_NAME
from adapters.agent.compose import read_saved_envelope
from adapters.agent.document_folders import find_delivery_folder, find_job_folder
from adapters.agent.folders import AgentFolders
from adapters.agent.outbox import SENT_PACKAGE_NAME
from adapters.agent.register import DocumentRegister, RegisterEntry, ReportedStatus
from adapters.agent.spool import AgentSpool, SendJob, SpooledDelivery
from adapters.agent.staff_notes import read_noted_weakness
from adapters.agent.summary import DocumentSummary, NamedOffice, summarize_envelope
from axis.envelope.values import StatusCode, StatusEnvelope
from axis.errors import AxisError
from axis.formats.bounded import read_file
from axis.trust.weaknesses import WEAKNESS_LABELS

_DONE_KEY: Final = "registers are complete"
_MARKED_KEY: Final = "weak packages are marked"
_SHOWN_STATES: Final = frozenset({"shown", "offered", "agreed", "confirmed", "stored", "done"})


def backfill_registers(spool: AgentSpool, places: AgentFolders, stop: threading.Event) -> None:
    """Index the whole spool once. An interrupted run continues at the next start.

    Earlier incoming documents count as read, and get no incoming number. If staff have removed a
    document's folder, its entry has only the details that the spool knows.
    """
    if spool.get_value(_DONE_KEY):
        return
    register = DocumentRegister(spool)
    for delivery in spool.iter_all(SpooledDelivery):
        if stop.is_set():
            return
        is_missing = delivery.state in _SHOWN_STATES and not register.find(delivery.entry_id)
        if delivery.target and is_missing:
            folder = find_delivery_folder(places, delivery) or places.inbox / delivery.target
            _add_delivery(register, delivery, folder)
    for job in spool.iter_all(SendJob):
        if stop.is_set():
            return
        if job.report_of is not None and job.name != StatusCode.ARRIVED:
            at = datetime.fromisoformat(job.made_at)
            status = ReportedStatus(id=job.id, code=StatusCode(job.name), at=at)
            register.add_status(job.report_of, status)
        elif job.report_of is None and not register.find(job.id):
            with spool.transaction():
                _add_job(register, job, places)
    spool.set_value(_DONE_KEY, "yes")


def backfill_weaknesses(spool: AgentSpool, places: AgentFolders, stop: threading.Event) -> None:
    """Mark the weak packages once for which an earlier release recorded this only in the folder."""
    if spool.get_value(_MARKED_KEY):
        return
    register = DocumentRegister(spool)
    for delivery in spool.iter_all(SpooledDelivery):
        if stop.is_set():
            return
        try:
            note = read_file(
                (find_delivery_folder(places, delivery) or places.inbox) / INFO_FILE_NAME
            )
        except (OSError, AxisError):  # staff have removed the folder
            continue
        if (weak := read_noted_weakness(note)) in WEAKNESS_LABELS:
            with spool.transaction():
                if entry := register.find(delivery.entry_id):
                    register.save_and_link(replace(entry, weak=weak))
    spool.set_value(_MARKED_KEY, "yes")


def _add_delivery(register: DocumentRegister, delivery: SpooledDelivery, folder: Path) -> None:
    facts, envelope = delivery.facts, read_saved_envelope(folder / "goi-tin.edxml")
    known = DocumentSummary(
        action=(facts.get("business_type") or "new") if delivery.about else "message",
        sender=NamedOffice(facts.get("from") or ""),
        document_id=facts.get("document_id") or "",
        sign=facts.get("sign") or "",
        subject=facts.get("subject") or "",
    )
    summary = summarize_envelope(envelope) if envelope else known
    at = datetime.fromisoformat(facts["routed_at"]) if facts.get("routed_at") else datetime.now(UTC)
    register.add(
        RegisterEntry(id=delivery.entry_id, direction="in", at=at, summary=summary, is_read=True)
    )


def _add_job(register: DocumentRegister, job: SendJob, places: AgentFolders) -> None:
    folder = find_job_folder(places, job) or places.sent / (job.target or "")
    saved = places.bytes / (job.sha256 or job.came or job.id)
    envelope = read_saved_envelope(saved) or read_saved_envelope(folder / SENT_PACKAGE_NAME)
    known = DocumentSummary(document_id=job.document_id or "", subject=job.name)
    register.add_job(job, summarize_envelope(envelope) if envelope else known)
    for path in sorted(folder.glob("trang-thai-*.edxml")) if job.target else ():
        if isinstance(status := read_saved_envelope(path), StatusEnvelope):
            at = datetime.fromtimestamp(path.stat().st_mtime, UTC)
            register.add_received_status(f"{job.id} {path.name}", status, at)
    if job.state == "done":  # the folders have reported its problems already
        register.dismiss_problems(job.id)
