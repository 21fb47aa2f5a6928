"""Create status reports about received documents, requested by a file or a command.

Staff create a file ``03.txt`` in the document's folder in ``inbox``; its text becomes the status's
description. The agent replaces it with ``trang-thai-03-da-gui.txt``. If the status cannot be sent,
the agent adds ``trang-thai-03-bi-tu-choi.txt`` with the reason.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime
from itertools import chain
from pathlib import Path
from typing import Any, Final
from uuid import uuid4

import msgspec

from adapters.agent import staff_notes
from adapters.agent.arrivals import find_answer, list_incoming_changes
from adapters.agent.compose import build_staff_note, save_package
from adapters.agent.document_folders import FolderScanner, read_folder_id
from adapters.agent.folders import AgentFolders, write_file_atomically
from adapters.agent.register import DocumentRegister, ReportedStatus
from adapters.agent.spool import OPEN_JOB_STATES, AgentSpool, SendJob, SourceFile, SpooledDelivery
from adapters.client.digests import hash_content
from axis.envelope.dates import format_edxml_time, parse_date
from axis.envelope.values import (
    DocumentEnvelope,
    DocumentId,
    EnvelopeOrganization,
    OrganId,
    ResponseFor,
    StaffInfo,
    StatusCode,
    StatusEnvelope,
)
from axis.envelope.writer import encode_package
from axis.errors import AxisError, Lang
from axis.formats.decoding import decode_text
from axis.formats.spelling import list_number_spellings
from axis.trust.sign import Signer, sign_package

log = logging.getLogger(__name__)

#: Windows hides the extension, so staff may add it twice.
_STATUS_FILE_PATTERN: Final = re.compile(r"(0[1-6]|13|15|16)\.txt(?:\.txt)?", re.IGNORECASE)
#: Names reserved for staff; a received attachment never gets such a name.
STATUS_FILE_NAMES: Final = tuple(
    f"{code}{end}" for code in StatusCode for end in (".txt", ".txt.txt")
)
MAX_COMMENT_LENGTH: Final = 2000
_MAX_FILE_BYTES: Final = 1024 * 1024


def extract_status_fields(envelope: DocumentEnvelope, *, reporter: str) -> dict[str, Any]:
    """Extract the document fields that are needed to report its status later.

    The fields are stored in the spool.
    """
    date = envelope.promulgation_info.promulgation_date
    return {
        "reporter": reporter,
        "to": str(envelope.sender.organ_id),
        "sign": envelope.code.sign,
        "date": date.raw if date else None,
        "document_id": str(envelope.document_id),
    }


def name_unambiguously(spool: AgentSpool, delivery: SpooledDelivery) -> SpooledDelivery:
    """Return a delivery whose statuses name its package, if its DocumentId is ambiguous."""
    register = DocumentRegister(spool)
    entry = register.find(delivery.entry_id)
    if entry is None or not delivery.about:
        return delivery
    own = entry.summary
    # The axis applies an answer to the latest open request about the document that it names.
    has_later_request = own.is_change and any(
        other.at > entry.at and not (other.is_withdrawal and entry.is_withdrawal)
        for target in register.list_targets(entry.id)
        if target.summary.document_id == own.document_id
        for other in list_incoming_changes(spool, target)
        if not find_answer(spool, other)
    )
    is_shared = own.is_document and any(
        other.is_document
        and other.sender.code == own.sender.code
        and other.identity != own.identity
        for other in (each.summary for each in register.find_documents("in", own.document_id))
    )
    if has_later_request or is_shared:
        about = delivery.about | {"document_id": delivery.facts["package_id"]}
        return msgspec.structs.replace(delivery, about=about)
    return delivery


def create_status_job(
    delivery: SpooledDelivery,
    code: StatusCode,
    places: AgentFolders,
    signer: Signer | None,
    *,
    now: datetime,
    said: str | None = None,
    source: SourceFile | None = None,
    job_id: str | None = None,
    office_name: str | None = None,
) -> SendJob:
    """Build, sign and save a status report package and return its send job.

    Without a signer, the package is saved unsigned, and the sending thread signs it.

    Raises:
        AxisError: ``agent.not-a-document``: the delivery is a status itself.
        TokenUnavailableError: it cannot be signed now.
        EnvelopeError: ``envelope.unwritable-text``: the text has a character that XML does not
            allow.
    """
    about = delivery.about
    if not about:
        raise AxisError("agent.not-a-document", name=delivery.target or delivery.id)
    envelope = StatusEnvelope(
        sender=EnvelopeOrganization(
            organ_id=OrganId(about["reporter"]), organ_name=office_name or about["reporter"]
        ),
        response_for=ResponseFor(
            organ_id=OrganId(about["to"]),
            code=about["sign"],
            promulgation_date=parse_date(about["date"]) if about["date"] else None,
            document_id=DocumentId(about["document_id"]) if about["document_id"] else None,
        ),
        status_code=code,
        description=said or None,
        timestamp=format_edxml_time(now),
        staff_info=StaffInfo(),  # existing receivers require the element
    )
    package = encode_package(envelope)
    digest = save_package(sign_package(package, signer) if signer else package, places)
    return SendJob(
        id=job_id or uuid4().hex,
        state="ready" if signer else "taken",
        name=code.value,
        sources=(source,) if source else (),
        sha256=digest if signer else None,
        came=None if signer else digest,
        made_at=now.isoformat(),
        report_of=delivery.id,
    )


def queue_status_job(spool: AgentSpool, job: SendJob, comment: str | None) -> None:
    """Save the job for a status that staff have reported, and update the incoming register.

    Status 03 gives the document its incoming number, however it was reported, unless a restore has
    made the next number unknown.
    """
    register, code = DocumentRegister(spool), StatusCode(job.name)
    at = datetime.fromisoformat(job.made_at)
    with spool.transaction():
        delivery = spool.find(SpooledDelivery, str(job.report_of))
        entry_id = delivery.entry_id if delivery else str(job.report_of)
        spool.put(job)
        register.add_status(
            entry_id, ReportedStatus(id=job.id, code=code, at=at, comment=comment or "")
        )
        register.mark_read(entry_id)
        entry = register.find(entry_id)
        if code is StatusCode.REGISTERED and entry and register.find_next_number(entry.year):
            register.assign_number(entry_id)


def find_delivery(spool: AgentSpool, name: str) -> SpooledDelivery:
    """Find a received delivery by its folder name, its id or its document number.

    Raises:
        AxisError: ``agent.unknown``: no delivery matches, or more than one.
    """
    path = name.strip().replace("\\", "/")
    wanted = path.rstrip("/").rpartition("/")[2] if "inbox/" in path else name.strip()
    by_id = spool.find(SpooledDelivery, wanted)
    found = {by_id.id: by_id} if by_id else {}
    for field in ("target", "about.sign", "about.document_id"):
        found |= {
            delivery.id: delivery
            for delivery in spool.list_by_field(SpooledDelivery, field, wanted)
        }
    for typed in () if found else list_number_spellings(wanted):
        found |= {
            each.id: each for each in spool.list_by_field(SpooledDelivery, "about.sign", typed)
        }
    if len(found) != 1:
        raise AxisError("agent.unknown", name=name)
    return next(iter(found.values()))


class StatusFileScanner:
    """A scanner for the files that staff put in ``inbox`` to report a document's status."""

    def __init__(
        self, places: AgentFolders, spool: AgentSpool, *, settle_s: float, lang: Lang
    ) -> None:
        self._places = places
        self._spool = spool
        self._settle_s = settle_s
        self._lang = lang
        self._folders = FolderScanner(places.home, _list_status_files, ("sent", "rejected"))

    def scan(self, now_s: float) -> Iterator[tuple[SpooledDelivery, StatusCode, str, SourceFile]]:
        """Yield the status reports that staff have newly requested.

        ``now_s`` is in seconds since the epoch.
        """
        if not self._folders.is_due:
            return
        busy = {
            (job.report_of, Path(source.path).name)
            for job in self._spool.list_due(SendJob, OPEN_JOB_STATES, float("inf"))
            for source in job.sources
        }
        for path, code in chain.from_iterable(self._folders.scan(now_s).values()):
            try:
                if now_s - path.stat().st_mtime < self._settle_s:
                    continue
                if delivery := find_folder_delivery(self._places, self._spool, path.parent):
                    if (delivery.id, path.name) not in busy:
                        source = SourceFile(
                            path=str(path.relative_to(self._places.home)),
                            sha256=hash_content(path).sha256.hex(),
                        )
                        yield delivery, code, _read_status_text(path), source
                elif self._places.inbox in path.parents[:2]:  # elsewhere, it is the staff's own
                    error = AxisError("agent.status-file", name=path.name, folder=path.parent.name)
                    self.write_refusal(path, code, error)
            except OSError as error:
                log.warning("could not read a status file", extra={"why": error.strerror})

    def write_refusal(self, path: Path, code: StatusCode, error: AxisError) -> None:
        """Write a file that explains why a status request was refused.

        The explanation is saved next to the request file. It is rewritten only if the request file
        changes.
        """
        text = path.with_name(f"trang-thai-{code}-bi-tu-choi.txt")
        if not text.exists() or text.stat().st_mtime < path.stat().st_mtime:
            note = build_staff_note(error, self._lang)
            with suppress(PermissionError):  # it is open, and the next scan writes it
                write_file_atomically(
                    text, staff_notes.render_refusal_note(note, self._lang, head="unreported")
                )


def find_folder_delivery(
    places: AgentFolders, spool: AgentSpool, folder: Path
) -> SpooledDelivery | None:
    """Find the delivery that a folder belongs to, by its content or else by its name."""
    if key := read_folder_id(folder):
        if delivery := spool.find(SpooledDelivery, key):
            return delivery
        found = spool.list_by_field(SpooledDelivery, "facts.sha256", key)
    else:
        is_in_place = folder.parent == places.inbox
        found = spool.list_by_field(SpooledDelivery, "target", folder.name) if is_in_place else []
    shown = (each for each in found if each.state != "suspect")
    return max(shown, key=lambda each: each.target == folder.name, default=None)


def scan_status_files(
    places: AgentFolders, spool: AgentSpool, *, now_s: float, settle_s: float, lang: Lang = "vi"
) -> Iterator[tuple[SpooledDelivery, StatusCode, str, SourceFile]]:
    """Yield the status requests in ``inbox`` that have no send job yet."""
    return StatusFileScanner(places, spool, settle_s=settle_s, lang=lang).scan(now_s)


def _list_status_files(folder: Path) -> list[tuple[Path, StatusCode]]:
    found = []
    for path in sorted(folder.iterdir()):
        name = _STATUS_FILE_PATTERN.fullmatch(path.name)
        if name is not None and path.is_file() and not path.is_symlink():
            found.append((path, StatusCode(name[1])))
    return found


def _read_status_text(path: Path) -> str:
    """Read a text file, detecting its encoding and truncating long text."""
    with path.open("rb") as file:
        data = file.read(_MAX_FILE_BYTES)
    try:
        text = decode_text(data).text
    except ValueError:
        text = data.decode("utf-8", "replace")
    return text.strip()[:MAX_COMMENT_LENGTH]
