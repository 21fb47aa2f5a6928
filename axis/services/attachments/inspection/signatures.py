"""Produce the signature report of each distinct PDF file, and record it for its packages."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import partial
from typing import Final

import msgspec
import sqlalchemy as sa

from axis.ledger.entry import Entry, Sealer
from axis.ledger.events import Event
from axis.services.attachments.inspection.contents import AttachmentContents
from axis.services.attachments.inspection.pdf_process import PdfReaderProcess
from axis.services.certificates.revocation import fetch_ocsp_responses
from axis.services.certificates.trust_source import TrustSource
from axis.settings import Settings
from axis.store import attachments as store
from axis.store.bodies import Bodies
from axis.store.bodies.errors import BodyCorruptError, BodyMissingError
from axis.store.detached_attachments import parts_of_packages
from axis.store.engine import reading, transaction
from axis.store.ledger import append
from axis.trust.pdf.validation import PdfValidator, ValidatedPdf, list_certificates
from axis.trust.pdf.values import MAX_PDF_BYTES, PdfFacts, SignatureReason, SignatureReport

#: Results that may change when an authority is installed or revocation data arrives.
_TEMPORARY: Final = frozenset(
    {SignatureReason.UNTRUSTED, SignatureReason.REVOCATION_UNKNOWN, SignatureReason.UNAVAILABLE}
)
#: A temporary result is checked again at growing intervals, during the day after its arrival.
_FIRST_RETRY: Final = timedelta(minutes=10)
_RETRY_PERIOD: Final = timedelta(days=1)
#: A check that is interrupted by a crash or an outage is repeated after this time.
_LEASE: Final = timedelta(minutes=1)


@dataclass(slots=True, kw_only=True)
class SignatureChecker:
    """A checker for the signatures of PDF attachments.

    It owns a child process, so call :meth:`close` after use.
    """

    engine: sa.Engine
    settings: Settings
    bodies: Bodies
    trust: TrustSource
    clock: Callable[[], datetime]
    _reader: PdfReaderProcess = field(default_factory=PdfReaderProcess)

    def close(self) -> None:
        """End the child process."""
        self._reader.close()

    def check_next(self, sealer: Sealer) -> bool:
        """Check the attachment that has been due longest, and return False if none is due.

        Raises:
            AxisError: the database, the body store or the child process is unavailable.
        """
        with reading(self.engine) as connection:
            row = store.find_due_check(connection, now=self.clock())
        if row is None:
            return False
        # The lease keeps a file that makes this check fail from blocking the others.
        with transaction(self.engine) as connection:
            store.schedule_check(connection, row, row.report_id, self.clock() + _LEASE)
            parts = parts_of_packages(connection, [row.package_id]).get(row.package_id, ())
        read_package = partial(self.bodies.read, row.package_sha256)
        contents = AttachmentContents(self.bodies, read_package, {p.content_id for p in parts})
        read = partial(contents.stream, row.content_id, row.sha256)
        self._record(row, self.obtain_report(row.sha256, row.size_bytes, read), sealer)
        return True

    def obtain_report(
        self, sha256: bytes, size_bytes: int, read: Callable[[], Iterator[bytes]]
    ) -> store.StoredReport:
        """Return a file's signature report, checking the file unless a final one is stored.

        Raises:
            AxisError: the database, the body store or the child process is unavailable.
        """
        with reading(self.engine) as connection:
            known = store.find_latest_report(connection, sha256)
        if known is not None and known.report.reason not in _TEMPORARY:
            return known
        validated = self._validate(self._read_facts(size_bytes, read))
        if known is not None and known.report.reason is validated.report.reason:
            return known
        with transaction(self.engine) as connection:
            report = _name_offices(connection, validated.report)
            return store.add_report(connection, sha256, report, validated.evidence)

    def _read_facts(self, size_bytes: int, read: Callable[[], Iterator[bytes]]) -> PdfFacts:
        if size_bytes > MAX_PDF_BYTES:
            return PdfFacts(reasons=(SignatureReason.TOO_LARGE,))
        try:
            return self._reader.read(b"".join(read()))
        except (BodyMissingError, BodyCorruptError):
            return PdfFacts(reasons=(SignatureReason.UNAVAILABLE,))

    def _validate(self, facts: PdfFacts) -> ValidatedPdf:
        check_revocation = self.settings.attachments.check_revocation
        if check_revocation and facts.signatures:
            signers, carried = list_certificates(facts)
            fetch_ocsp_responses(
                self.trust, self.settings, signers, carried=carried, clock=self.clock
            )
        validator = PdfValidator(self.trust.current(), check_revocation=check_revocation)
        return validator.validate(facts, now=self.clock())

    def _record(self, row: store.DueCheck, stored: store.StoredReport, sealer: Sealer) -> None:
        now, report = self.clock(), stored.report
        retry_at = now + max(_FIRST_RETRY, 3 * (now - row.accepted_at))
        retries = report.reason in _TEMPORARY and retry_at < row.accepted_at + _RETRY_PERIOD
        entry = Entry(
            event=Event.ATTACHMENT_CHECK,
            at=now,
            package_id=row.package_id,
            occurrence=f"{row.position} {stored.id.hex()}",
            prev=sealer.entry_id(Event.SUBMISSION_ACCEPTANCE, row.package_id),
            reason=report.reason.value,
            facts={"result": report.status.value, "report": stored.id.hex()},
            body_sha256=row.package_sha256,
            parts=(row.sha256,),
        )
        with transaction(self.engine) as connection:
            if store.schedule_check(connection, row, stored.id, retry_at if retries else None):
                append(connection, [sealer.seal(entry)])


def _name_offices(connection: sa.Connection, report: SignatureReport) -> SignatureReport:
    """Add to a signature report the office to which each signer's certificate belongs."""
    signatures = []
    for signature in report.signatures:
        office = None
        if signature.intact and signature.certificate_sha256 is not None:
            digest = bytes.fromhex(signature.certificate_sha256)
            office = store.find_seal_office(connection, digest, at=report.checked_at)
        changes = {"office": office, "office_seal": True} if office else {}
        signatures.append(msgspec.structs.replace(signature, **changes))
    return msgspec.structs.replace(report, signatures=tuple(signatures))
