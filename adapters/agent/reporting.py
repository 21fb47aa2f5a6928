"""Create status reports about received documents, requested by a file or a command.

Staff create a file ``03.txt`` in the document's folder in ``inbox``; its text becomes the status's
description. The agent replaces it with ``trang-thai-03-da-gui.txt``. If the status cannot be sent,
the agent adds ``trang-thai-03-bi-tu-choi.txt`` with the reason.
"""

from __future__ import annotations

import logging
import os
import re
from collections.abc import Iterator
from datetime import datetime
from operator import itemgetter
from pathlib import Path
from typing import Any, Final
from uuid import uuid4

from adapters.agent import staff_notes
from adapters.agent.compose import keep_package, told_of
from adapters.agent.folders import Places, keep
from adapters.agent.spool import OPEN_JOBS, Delivery, Job, Source, Spool
from adapters.client.digests import measure
from axis.envelope.dates import parse_date, write_time
from axis.envelope.values import (
    DocumentEnvelope,
    DocumentId,
    OrganId,
    Organization,
    ResponseFor,
    StaffInfo,
    StatusCode,
    StatusEnvelope,
)
from axis.envelope.writer import encode
from axis.errors import AxisError, Lang
from axis.formats.decoding import decode
from axis.formats.spelling import number_spellings
from axis.trust.sign import Signer, sign

log = logging.getLogger(__name__)

#: Windows hides the extension, so staff may add it twice.
_FILE: Final = re.compile(r"(0[1-6]|13|15|16)\.txt(?:\.txt)?", re.IGNORECASE)
#: Names reserved for staff; a received attachment never gets such a name.
FILES: Final = tuple(f"{code}{end}" for code in StatusCode for end in (".txt", ".txt.txt"))
_DELIVERY: Final = re.compile(r"^(?:Mã giao nhận|Delivery): ([0-9a-f-]{36})\s*$", re.MULTILINE)
_MOST_TEXT: Final = 2000
_MOST_BYTES: Final = 1024 * 1024
#: A folder changed less than this time (s) ago may change again without a new time stamp.
_FRESH_S: Final = 5.0


def about_of(envelope: DocumentEnvelope, *, reporter: str) -> dict[str, Any]:
    """Extract the document fields that a later status report needs, for the spool."""
    date = envelope.promulgation_info.promulgation_date
    return {
        "reporter": reporter,
        "to": str(envelope.sender.organ_id),
        "sign": envelope.code.sign,
        "date": date.raw if date else None,
        "document_id": str(envelope.document_id),
    }


def report_job(
    delivery: Delivery,
    code: StatusCode,
    places: Places,
    signer: Signer,
    *,
    now: datetime,
    said: str | None = None,
    source: Source | None = None,
    job_id: str | None = None,
    office_name: str | None = None,
) -> Job:
    """Sign and save the package of a status report, and return its send job.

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
        sender=Organization(
            organ_id=OrganId(about["reporter"]), organ_name=office_name or about["reporter"]
        ),
        response_for=ResponseFor(
            organ_id=OrganId(about["to"]),
            code=about["sign"],
            promulgation_date=parse_date(about["date"]) if about["date"] else None,
            document_id=DocumentId(about["document_id"]),
        ),
        status_code=code,
        description=said or None,
        timestamp=write_time(now),
        staff_info=StaffInfo(),  # existing receivers require the element
    )
    return Job(
        id=job_id or uuid4().hex,
        name=code.value,
        sources=(source,) if source else (),
        sha256=keep_package(sign(encode(envelope), signer), places),
        made_at=now.isoformat(),
        report_of=delivery.id,
    )


def find_delivery(spool: Spool, name: str) -> Delivery:
    """Find a received delivery by folder name, id, or the document's number and notation.

    Raises:
        AxisError: ``agent.unknown``: no delivery matches, or more than one.
    """
    wanted = name.strip().rstrip("/").rpartition("/")[2] if "inbox/" in name else name.strip()
    by_id = spool.find(Delivery, wanted)
    found = {by_id.id: by_id} if by_id else {}
    for field in ("target", "about.sign", "about.document_id"):
        found |= {delivery.id: delivery for delivery in spool.having(Delivery, field, wanted)}
    for typed in () if found else number_spellings(wanted):
        found |= {each.id: each for each in spool.having(Delivery, "about.sign", typed)}
    if len(found) != 1:
        raise AxisError("agent.unknown", name=name)
    return next(iter(found.values()))


class StatusFiles:
    """A scanner for status request files in the document folders of ``inbox``."""

    def __init__(self, places: Places, spool: Spool, *, settle_s: float, lang: Lang) -> None:
        self._places = places
        self._spool = spool
        self._settle_s = settle_s
        self._lang = lang
        self._without: dict[str, int] = {}  #: modification times of folders without a request file

    def look(self, now_s: float) -> Iterator[tuple[Delivery, StatusCode, str, Source]]:
        """Yield the new status requests.

        ``now_s`` is in seconds since the epoch.
        """
        busy = {
            source.path
            for job in self._spool.due(Job, OPEN_JOBS, float("inf"))
            for source in job.sources
        }
        for path, code in self._files(now_s):
            try:
                if now_s - path.stat().st_mtime < self._settle_s:
                    continue
                source = Source(
                    path=str(path.relative_to(self._places.home)), sha256=measure(path).sha256.hex()
                )
                if source.path in busy:
                    continue
                delivery = self._delivery_of(path.parent)
                if delivery is not None:
                    yield delivery, code, _read(path), source
                else:
                    error = AxisError("agent.status-file", name=path.name, folder=path.parent.name)
                    self.refuse(path, code, error)
            except OSError as error:
                log.warning("a status file cannot be read now", extra={"why": error.strerror})

    def refuse(self, path: Path, code: StatusCode, error: AxisError) -> None:
        """Write the reason for a refusal next to the request file, once per file change."""
        text = path.with_name(f"trang-thai-{code}-bi-tu-choi.txt")
        if not text.exists() or text.stat().st_mtime < path.stat().st_mtime:
            note = told_of(error, self._lang)
            keep(text, staff_notes.refused(note, self._lang, head="unreported"))

    def _files(self, now_s: float) -> Iterator[tuple[Path, StatusCode]]:
        """Yield request files in ``inbox`` and in its subfolders that have changed."""
        inbox = self._places.inbox
        yield from _status_files(inbox)
        with os.scandir(inbox) as entries:
            folders = [
                (entry.name, entry) for entry in entries if entry.is_dir(follow_symlinks=False)
            ]
        self._without = {name: self._without[name] for name, _ in folders if name in self._without}
        for name, entry in sorted(folders, key=itemgetter(0)):
            try:
                changed = entry.stat().st_mtime_ns
                if self._without.get(name) == changed:
                    continue
                found = _status_files(inbox / name)
            except OSError:
                continue  # removed, or not readable
            if not found and now_s - changed / 1e9 > _FRESH_S:
                self._without[name] = changed
            yield from found

    def _delivery_of(self, folder: Path) -> Delivery | None:
        """Find the delivery of a folder by its name or, if renamed, by its information file."""
        if folder == self._places.inbox:
            return None
        named = self._spool.having(Delivery, "target", folder.name)
        shown = [delivery for delivery in named if delivery.state != "suspect"]
        if shown:
            return shown[0]
        try:
            text = (folder / "thong-tin.txt").read_text(encoding="utf-8-sig", errors="replace")
        except OSError:
            return None
        found = _DELIVERY.search(text)
        return self._spool.find(Delivery, found[1]) if found else None


def report_files(
    places: Places, spool: Spool, *, now_s: float, settle_s: float, lang: Lang = "vi"
) -> Iterator[tuple[Delivery, StatusCode, str, Source]]:
    """Yield the status requests in ``inbox`` that have no send job yet."""
    return StatusFiles(places, spool, settle_s=settle_s, lang=lang).look(now_s)


def _status_files(folder: Path) -> list[tuple[Path, StatusCode]]:
    found = []
    for path in sorted(folder.iterdir()):
        name = _FILE.fullmatch(path.name)
        if name is not None and path.is_file() and not path.is_symlink():
            found.append((path, StatusCode(name[1])))
    return found


def _read(path: Path) -> str:
    """Read a text file, detecting its encoding and truncating long text."""
    with path.open("rb") as file:
        data = file.read(_MOST_BYTES)
    try:
        text = decode(data).text
    except ValueError:
        text = data.decode("utf-8", "replace")
    return text.strip()[:_MOST_TEXT]
